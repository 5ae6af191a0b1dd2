// See directory_follow_calls.h.

#include "server/front/calls/directory_follow_calls.h"

#include <glog/logging.h>

#include <chrono>
#include <string>
#include <utility>

#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/hidden_ranges.h"

namespace rasputin::server {
namespace {

// Cutting this much takes a few milliseconds. It then pauses, so that many new subscribers cannot
// keep the event loop from its other work.
constexpr size_t kCutBytesMax = 256 << 10;
constexpr Duration kCutPause = std::chrono::milliseconds(10);

}  // namespace

void DirectoryFollowCalls::Start(CallId id, const absl::Cord& request) {
  const auto wanted = DecodeRequest<admin::v1::FollowRangesRequest>(request);
  if (wanted.ok()) {
    streams_[id] = Stream();
    woken_ = true;
    follower_->OnSubscriberCount(streams_.size());
  } else {
    calls_->Finish(id, RefuseInvalid(wanted.status()));
  }
  // The follower reads rarely while nobody subscribes. The first subscriber should not wait that
  // long.
  if (streams_.size() == 1) follower_->ReadSoon();
}

void DirectoryFollowCalls::Resume(CallId id) {
  const auto it = streams_.find(id);
  if (it == streams_.end()) return;
  it->second.ready = true;
  woken_ = true;
}

void DirectoryFollowCalls::Cancel(CallId id) {
  streams_.erase(id);
  follower_->OnSubscriberCount(streams_.size());
  if (streams_.empty()) copy_->ForgetSnapshot();
}

bool DirectoryFollowCalls::HasWork() const {
  if (streams_.empty() || !copy_->loaded()) return false;
  return woken_ || offered_version_ != copy_->version() ||
         offered_names_ != router_->collections_learnt();
}

bool DirectoryFollowCalls::Run(const ClockReading& now) {
  if (!HasWork()) return false;
  woken_ = false;
  offered_version_ = copy_->version();
  offered_names_ = router_->collections_learnt();
  const bool paused = cut_bytes_ >= kCutBytesMax;
  bool worked = false;
  for (auto& [id, stream] : streams_) worked |= SendPages(id, &stream);
  if (!paused && cut_bytes_ >= kCutBytesMax) {
    dispatcher_->After(now, kCutPause, [this](const ClockReading&) {
      cut_bytes_ = 0;
      woken_ = true;
    });
  }
  return worked;
}

bool DirectoryFollowCalls::SendPages(CallId id, Stream* stream) {
  bool worked = false;
  const Caller* caller = calls_->CallerOf(id);
  const bool whole = SeesAllRanges(caller);
  while (stream->ready && (whole || cut_bytes_ < kCutBytesMax)) {
    if (stream->snapshot == nullptr && TakeNewNames(caller, stream)) stream->begun = false;
    if (!stream->begun) {
      stream->snapshot = copy_->TakeSnapshot();
      stream->next_page = 0;
      stream->begun = true;
    }
    absl::Cord page;
    if (stream->snapshot != nullptr) {
      page = stream->snapshot->pages[stream->next_page++];
      if (stream->next_page == stream->snapshot->pages.size()) {
        stream->version = stream->snapshot->version;
        stream->snapshot.reset();
      }
    } else if (stream->version == copy_->version()) {
      break;
    } else if (const absl::Cord* next = copy_->PageAfter(stream->version); next != nullptr) {
      page = *next;
      ++stream->version;
    } else {
      stream->begun = false;
      continue;
    }
    worked = true;
    if (!whole) page = CutPage(caller, page, stream);
    if (!page.empty()) stream->ready = calls_->Page(id, std::move(page));
  }
  return worked;
}

absl::Cord DirectoryFollowCalls::CutPage(const Caller* caller, const absl::Cord& page,
                                         Stream* stream) {
  cut_bytes_ += page.size();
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
    if (CutRange(caller, *router_, route.mutable_range())) response.add_routes()->Swap(&route);
  }
  return absl::Cord(response.SerializeAsString());
}

bool DirectoryFollowCalls::TakeNewNames(const Caller* caller, Stream* stream) const {
  bool visible = false;
  for (auto next = stream->unnamed.begin(); next != stream->unnamed.end();) {
    const auto collection = next++;
    const std::string* name = router_->CollectionName(*collection);
    if (name == nullptr) continue;
    visible |= caller->sight->ShowsCollection(*name);
    stream->unnamed.erase(collection);
  }
  return visible;
}

}  // namespace rasputin::server
