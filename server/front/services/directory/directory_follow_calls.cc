// See directory_follow_calls.h.

#include "server/front/services/directory/directory_follow_calls.h"

#include <glog/logging.h>

#include <chrono>
#include <memory>
#include <string>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "server/front/calls/hidden_ranges.h"

namespace rasputin::server {
namespace {

// Cutting this much takes a few milliseconds. It then pauses, so that many new subscribers cannot
// keep the event loop from its other work.
constexpr size_t kCutBytesMax = 256 << 10;
constexpr Duration kCutPause = std::chrono::milliseconds(10);

}  // namespace

Task<CallResult> DirectoryFollowCalls::FollowRanges(OpenCall call,
                                                    admin::v1::FollowRangesRequest /*request*/) {
  follower_->OnSubscriberCount(++streams_);
  const absl::Cleanup unsubscribe = [this] {
    follower_->OnSubscriberCount(--streams_);
    if (streams_ == 0) copy_->ForgetSnapshot();
  };
  // The follower reads rarely while nobody subscribes. The first subscriber should not wait that
  // long.
  if (streams_ == 1) follower_->ReadSoon();
  while (!copy_->loaded()) co_await news_.Wait();

  Stream stream;
  stream.call = call.id;
  stream.caller = calls_->CallerOf(call.id);
  while (true) {
    const uint64_t version = co_await SendSnapshot(&stream);
    co_await SendChanges(&stream, version);
  }
}

bool DirectoryFollowCalls::Run() {
  if (streams_ == 0 || !copy_->loaded()) return false;
  if (offered_version_ == copy_->version() && offered_names_ == router_->collections_learnt()) {
    return false;
  }
  offered_version_ = copy_->version();
  offered_names_ = router_->collections_learnt();
  news_.NotifyAll();
  return true;
}

Task<uint64_t> DirectoryFollowCalls::SendSnapshot(Stream* stream) {
  const std::shared_ptr<const DirectoryCopy::Snapshot> snapshot = copy_->TakeSnapshot();
  for (const absl::Cord& page : snapshot->pages) co_await SendPage(stream, page, &snapshots_go_on_);
  co_return snapshot->version;
}

Task<> DirectoryFollowCalls::SendChanges(Stream* stream, uint64_t version) {
  while (!TakeNewNames(stream)) {
    if (version == copy_->version()) {
      co_await news_.Wait();
      continue;
    }
    const absl::Cord* page = copy_->PageAfter(version++);
    if (page == nullptr) co_return;
    co_await SendPage(stream, *page, &changes_go_on_);
  }
}

Task<> DirectoryFollowCalls::SendPage(Stream* stream, absl::Cord page, Condition* pause_ended) {
  if (!SeesAllRanges(stream->caller)) {
    while (cut_bytes_ >= kCutBytesMax) co_await pause_ended->Wait();
    cut_bytes_ += page.size();
    if (cut_bytes_ >= kCutBytesMax) tasks_.Spawn(EndPause());
    page = CutPage(page, stream);
  }
  if (!page.empty()) co_await calls_->Write(stream->call, std::move(page));
}

Task<> DirectoryFollowCalls::EndPause() {
  co_await Sleep(kCutPause);
  cut_bytes_ = 0;
  changes_go_on_.NotifyAll();
  snapshots_go_on_.NotifyAll();
}

absl::Cord DirectoryFollowCalls::CutPage(const absl::Cord& page, Stream* stream) const {
  admin::v1::FollowRangesResponse response;
  CHECK(response.ParseFromString(std::string(page))) << "this node has encoded it";
  google::protobuf::RepeatedPtrField<admin::v1::RangeRoute> all;
  all.Swap(response.mutable_routes());
  for (admin::v1::RangeRoute& route : all) {
    const uint64_t collection = route.range().collection_id();
    if (route.range().dropped()) {
      stream->unnamed.erase(collection);
    } else if (router_->CollectionName(collection) == nullptr) {
      stream->unnamed.insert(collection);
    }
    if (CutRange(stream->caller, *router_, route.mutable_range())) {
      response.add_routes()->Swap(&route);
    }
  }
  return absl::Cord(response.SerializeAsString());
}

bool DirectoryFollowCalls::TakeNewNames(Stream* stream) const {
  bool visible = false;
  for (auto next = stream->unnamed.begin(); next != stream->unnamed.end();) {
    const auto collection = next++;
    const std::string* name = router_->CollectionName(*collection);
    if (name == nullptr) continue;
    visible |= stream->caller->sight->ShowsCollection(*name);
    stream->unnamed.erase(collection);
  }
  return visible;
}

}  // namespace rasputin::server
