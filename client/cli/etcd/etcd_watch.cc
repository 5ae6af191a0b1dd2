// See etcd_watch.h.

#include "client/cli/etcd/etcd_watch.h"

#include <algorithm>
#include <string>
#include <utility>

#include "client/cli/etcd/etcd_source.h"

namespace rasputin::client::etcd {
namespace {

absl::Status ChangesAreGone() {
  return absl::OutOfRangeError("its latest changes have been compacted");
}

}  // namespace

EtcdWatch::EtcdWatch(EtcdLink* link, const Patience* patience, Take take)
    : link_(link), patience_(patience), take_(std::move(take)) {}

absl::Status EtcdWatch::Begin() {
  stream_.reset();
  reached_ = seen_ = 0;
  return Reach(1);
}

absl::Status EtcdWatch::Reach(int64_t revision) {
  absl::Status status;
  while (status.ok() && reached_ < std::max(revision, seen_)) status = TakeResponse(std::nullopt);
  return status;
}

absl::Status EtcdWatch::Listen(std::chrono::milliseconds time) {
  const auto until = std::chrono::steady_clock::now() + time;
  absl::Status status;
  while (status.ok() && time.count() > 0) {
    status = TakeResponse(time);
    time = std::chrono::ceil<std::chrono::milliseconds>(until - std::chrono::steady_clock::now());
  }
  return status;
}

absl::Status EtcdWatch::Open() {
  // A call finds a member that serves, and renews the login, which a stream cannot do.
  etcdserverpb::RangeRequest probe;
  probe.set_key(std::string(1, '\0'));
  probe.set_count_only(true);
  etcdserverpb::RangeResponse present;
  if (absl::Status status = link_->Call("KV/Range", probe, &present); !status.ok()) return status;
  etcdserverpb::WatchRequest request;
  etcdserverpb::WatchCreateRequest* const watch = request.mutable_create_request();
  watch->set_key(std::string(1, '\0'));
  watch->set_range_end(std::string(1, '\0'));
  // The watch begins one revision early, because older versions of etcd drop the deletions of the
  // compacted revision itself without a word.
  watch->set_start_revision(reached_);
  watch->set_prev_kv(true);
  watch->set_fragment(true);
  stream_ = link_->Open("Watch/Watch", request, /*leaves_open=*/true);
  connection_ = link_->connection();
  return absl::OkStatus();
}

absl::Status EtcdWatch::Receive(std::optional<std::chrono::milliseconds> wait,
                                etcdserverpb::WatchResponse* response) {
  response->Clear();
  if (stream_ == nullptr || connection_ != link_->connection()) {
    if (absl::Status status = Open(); !status.ok()) return status;
  }
  const absl::StatusOr<EtcdStream::Arrival> arrival =
      stream_->Next(response, wait.value_or(link_->timeout()));
  absl::Status status = arrival.status();
  if (absl::IsCancelled(status) || (status.ok() && *arrival == EtcdStream::Arrival::kEnd)) {
    status = absl::UnavailableError("the watch has ended");
  } else if (response->compact_revision() != 0) {
    status = ChangesAreGone();
  } else if (response->canceled()) {
    status = absl::UnavailableError("the watch was cancelled: " + response->cancel_reason());
  } else if (status.ok() && *arrival == EtcdStream::Arrival::kNothingYet && !wait.has_value()) {
    status = EtcdTimeoutError();
  }
  if (status.ok()) return status;
  stream_.reset();
  link_->MoveOn();
  return status;
}

absl::Status EtcdWatch::TakeResponse(std::optional<std::chrono::milliseconds> wait) {
  etcdserverpb::WatchResponse response;
  absl::Status status = patience_->Insist("etcd", [&] { return Receive(wait, &response); });
  if (!status.ok()) return absl::IsOutOfRange(status) ? status : SourceError(status);
  if (reached_ == 0 && response.created()) reached_ = seen_ = response.header().revision();
  int64_t revision = 0;
  for (mvccpb::Event& event : *response.mutable_events()) {
    revision = event.kv().mod_revision();
    if (revision <= reached_) continue;
    // Every revision has an event.
    if (revision > seen_ + 1) return ChangesAreGone();
    seen_ = revision;
    reached_ = revision - 1;
    if (status = take_(&event); !status.ok()) return status;
  }
  // Only a fragment can end within a revision.
  if (!response.fragment()) reached_ = std::max(reached_, revision);
  return absl::OkStatus();
}

}  // namespace rasputin::client::etcd
