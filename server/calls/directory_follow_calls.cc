// See directory_follow_calls.h.

#include "server/calls/directory_follow_calls.h"

#include "rasputin/admin/v1/admin.pb.h"
#include "server/calls/admin_message.h"
#include "server/calls/call_status.h"

namespace rasputin::server {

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
  return woken_ || offered_version_ != copy_->version();
}

bool DirectoryFollowCalls::Run() {
  if (!HasWork()) return false;
  woken_ = false;
  offered_version_ = copy_->version();
  bool worked = false;
  for (auto& [id, stream] : streams_) worked |= SendPages(id, &stream);
  return worked;
}

bool DirectoryFollowCalls::SendPages(CallId id, Stream* stream) {
  bool worked = false;
  while (stream->ready) {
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
    stream->ready = calls_->Page(id, std::move(page));
  }
  return worked;
}

}  // namespace rasputin::server
