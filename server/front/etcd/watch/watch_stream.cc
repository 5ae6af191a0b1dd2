// See watch_stream.h.

#include "server/front/etcd/watch/watch_stream.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "server/front/etcd/link/etcd_errors.h"

namespace rasputin::server {
namespace {

// This id marks a refused creation, and a progress of the whole stream.
constexpr int64_t kNoWatchId = -1;
constexpr Duration kWatchNotifyPeriod = std::chrono::seconds(5);
constexpr Duration kWatchLeaderlessMax = std::chrono::seconds(6);
// A fragment has at most 1.5 MiB, with its header.
constexpr size_t kFragmentEventBytes = (3 << 19) - 128;
// Further requests for progress share the answer of the last one.
constexpr size_t kProgressRequestsMax = 16;
// A request or a response costs as much as examining so many events.
constexpr int64_t kWatchMessageSteps = 64;

}  // namespace

WatchStream::WatchStream(const ClockReading& now, KeyspaceCall call, KeyspaceFeed* feed,
                         std::function<void()> wake)
    : WatchContext(*feed),
      id_(call.id),
      completion_(call.completion),
      deadline_(call.deadline),
      needs_leader_(call.needs_leader),
      collection_(std::move(call.collection)),
      feed_(feed),
      wake_(std::move(wake)),
      first_request_(std::move(call.request)),
      notify_at_(now.boot + kWatchNotifyPeriod) {}

WatchStream::~WatchStream() {
  for (auto& [id, watch] : watches_) feed_->Remove(&watch);
}

void WatchStream::Resume() {
  blocked_ = blocked_ && completion_->IsPageWaiting();
  may_have_input_ = true;
}

void WatchStream::Run(int64_t* steps) {
  while (!blocked_ && !failure_.has_value()) {
    if (*steps <= 0) return wake_();
    if (!unsent_.empty()) {
      blocked_ = !completion_->Page(std::move(unsent_.front()));
      unsent_.pop_front();
    } else if (!ExecuteRequest() && !SendProgress() && !SendEvents(steps)) {
      return;
    }
    *steps -= kWatchMessageSteps;
  }
}

void WatchStream::Tick(const ClockReading& now) {
  if (feed_->failure().has_value()) {
    failure_ = feed_->failure();
  } else if (now.boot >= deadline_) {
    failure_ = CallResult{absl::StatusCode::kDeadlineExceeded, "context deadline exceeded", {}, {}};
  } else if (needs_leader_ && feed_->probe().is_leader_silent() &&
             now.boot >= feed_->probe().leader_seen() + kWatchLeaderlessMax) {
    failure_ = EtcdRefusal(EtcdError::kNoLeader);
  }
  if (now.boot < notify_at_ || !unsent_.empty() || ceiling_.has_value()) return;
  notify_at_ = now.boot + kWatchNotifyPeriod;
  const uint64_t position = feed_->position();
  for (auto& [id, watch] : watches_) {
    if (std::exchange(watch.is_idle, true) && watch.notifies &&
        watch.state == Watch::State::kParked && watch.next <= position + 1) {
      Send(NewResponse(id, position));
    }
  }
  if (!unsent_.empty()) wake_();
}

void WatchStream::TakeRequests() {
  CallInput input;
  if (first_request_.has_value()) {
    input.messages.push_back(*std::exchange(first_request_, std::nullopt));
  } else {
    input = completion_->TakeInput();
  }
  input_ended_ = input.ended;  // The watches go on.
  may_have_input_ = !input.messages.empty();
  bool needs_state = false;
  for (const absl::Cord& message : input.messages) {
    etcdserverpb::WatchRequest& request = requests_.emplace_back();
    failure_ = ParseEtcdRequest(message, &request);
    if (failure_.has_value()) return;
    needs_state |= request.has_create_request() || request.has_progress_request();
  }
  shown_ = Shown();
  ticket_ = needs_state ? feed_->probe().Ask(wake_) : 0;
}

bool WatchStream::ExecuteRequest() {
  if (requests_.empty()) {
    if (input_ended_ || !may_have_input_) return false;
    TakeRequests();
    return true;
  }
  const LeaderProbe& probe = feed_->probe();
  if (ceiling_.has_value() || !probe.IsAnswered(ticket_)) return false;
  if (ticket_ != 0 && probe.failure().has_value()) {
    failure_ = probe.failure();
    return true;
  }
  const etcdserverpb::WatchRequest& request = requests_.front();
  if (request.has_create_request()) {
    Create(request.create_request());
  } else if (request.has_cancel_request()) {
    const auto watch = watches_.find(request.cancel_request().watch_id());
    if (watch != watches_.end()) End(watch, Shown(), 0, "");
  } else if (request.has_progress_request() && !watches_.empty()) {
    if (progress_wanted_.size() == kProgressRequestsMax) progress_wanted_.pop_back();
    progress_wanted_.push_back(probe.is_leader_silent() ? 0 : probe.revision());
  }
  requests_.pop_front();
  return true;
}

std::string WatchStream::CheckCreation(const etcdserverpb::WatchCreateRequest& request,
                                       const storage::v1::KeyspaceInterval& keys) const {
  // Clients compare the first four texts.
  if (request.start_revision() < 0) return EtcdRefusal(EtcdError::kCompacted).message;
  if (!keyspaces_->MayRead(id_, collection_, keys)) {
    return absl::StrCat("rpc error: code = PermissionDenied desc = ",
                        EtcdRefusal(EtcdError::kPermissionDenied).message);
  }
  if (!keys.end().empty() && keys.end() <= keys.start()) return "mvcc: watcher range is empty";
  if (request.watch_id() != 0 && watches_.count(request.watch_id()) != 0) {
    return "mvcc: duplicate watch ID provided on the WatchStream";
  }
  if (counters().watches < limits().watches_max && !IsMemoryFull()) return "";
  return absl::StrCat("this node has reached its limit of ", limits().watches_max, " watches or ",
                      limits().memory_bytes,
                      " bytes for them: watch at another node, or fewer and wider intervals");
}

void WatchStream::Create(const etcdserverpb::WatchCreateRequest& request) {
  const uint64_t revision = std::max(feed_->probe().revision(), shown_);
  const storage::v1::KeyspaceInterval keys = IntervalOfKeys(
      request.key().empty() ? std::string(1, '\0') : request.key(), request.range_end());
  etcdserverpb::WatchResponse response = NewResponse(kNoWatchId, revision);
  response.set_created(true);
  response.set_cancel_reason(CheckCreation(request, keys));
  response.set_canceled(!response.cancel_reason().empty());
  if (response.canceled()) return Send(response);

  int64_t id = request.watch_id();
  if (id == 0) {
    while (watches_.count(next_id_) != 0) ++next_id_;
    id = next_id_++;
  }
  response.set_watch_id(id);
  Send(response);
  const uint64_t compacted =
      std::max(feed_->probe().compacted(), keyspaces_->ReportOf(keyspace_).state.compacted());
  const auto added = watches_.try_emplace(id).first;
  Watch& watch = added->second;
  watch.next = request.start_revision() == 0 ? revision + 1 : request.start_revision();
  for (const int filter : request.filters()) {
    if (filter == etcdserverpb::WatchCreateRequest::NOPUT) watch.view.puts = false;
    if (filter == etcdserverpb::WatchCreateRequest::NODELETE) watch.view.deletions = false;
  }
  // What the events of the compacted revision replace lies below it, and etcd does not show that.
  if (request.prev_kv()) {
    watch.view.previous_from = request.start_revision() == 0 ? 0 : compacted + 1;
  }
  watch.fragments = request.fragment();
  watch.notifies = request.progress_notify();
  watch.wake = [this, id] {
    ready_.push_back(id);
    wake_();
  };
  feed_->Add(keys, &watch);
  if (request.start_revision() != 0 && watch.next < compacted) return End(added, 0, compacted, "");
  ready_.push_back(id);
}

void WatchStream::End(Watches::iterator watch, uint64_t revision, uint64_t compacted,
                      std::string reason) {
  etcdserverpb::WatchResponse response = NewResponse(watch->first, revision);
  response.set_canceled(true);
  response.set_compact_revision(static_cast<int64_t>(compacted));
  response.set_cancel_reason(std::move(reason));
  Send(response);
  feed_->Remove(&watch->second);
  watches_.erase(watch);
}

bool WatchStream::SendEvents(int64_t* steps) {
  if (ready_.empty()) return false;
  const int64_t id = ready_.front();
  ready_.pop_front();
  const auto found = watches_.find(id);
  if (found == watches_.end() || found->second.state != Watch::State::kReady) return true;
  Watch& watch = found->second;
  if (ceiling_.has_value() && watch.next > *ceiling_) {
    deferred_.push_back(id);
    return true;
  }
  const std::shared_ptr<const WatchBatch> batch =
      feed_->Take(&watch, ceiling_.value_or(feed_->position()), steps);
  if (watch.state == Watch::State::kReady) ready_.push_back(id);
  // The other watches do not wait for one that reads rows.
  if (watch.state == Watch::State::kLoading) LiftCeiling();
  if (batch == nullptr) return true;
  if (batch->ends_watch()) {
    // etcd names no revision in the header when it reports a compaction.
    End(found, batch->compacted != 0 ? 0 : watch.next - 1, batch->compacted, batch->refusal);
  } else if (!batch->events().empty()) {
    watch.is_idle = false;
    SendBatch(id, watch, *batch);
  }
  return true;
}

void WatchStream::SendBatch(int64_t id, const Watch& watch, const WatchBatch& batch) {
  etcdserverpb::WatchResponse response = NewResponse(id, batch.through);
  if (!watch.fragments || batch.events().size() <= kFragmentEventBytes) {
    return Send(response, batch.events());
  }
  const std::vector<absl::Cord> parts = batch.Divide(kFragmentEventBytes);
  for (const absl::Cord& part : parts) {
    response.set_fragment(&part != &parts.back());
    Send(response, part);
  }
}

bool WatchStream::SendProgress() {
  if (!progress_wanted_.empty() && !ceiling_.has_value() && feed_->advances() >= awaited_advance_) {
    PrepareProgress();
  }
  if (!ceiling_.has_value() || !ready_.empty()) return false;
  Send(NewResponse(kNoWatchId, *ceiling_));
  progress_wanted_.pop_front();
  LiftCeiling();
  return true;
}

void WatchStream::PrepareProgress() {
  const uint64_t position = feed_->position();
  const auto last = watches_.find(last_loading_);
  if (last != watches_.end() && last->second.state == Watch::State::kLoading) return;
  uint64_t highest_next = 0;
  for (const auto& [id, watch] : watches_) {
    highest_next = std::max(highest_next, watch.next);
    if (watch.state != Watch::State::kLoading) continue;
    last_loading_ = id;
    return;
  }
  // A client would resume a watch of the future behind the progress, and so get too many events.
  if (watches_.empty() || highest_next > std::max(Shown(), position) + 1) {
    progress_wanted_.clear();
  } else if (position < progress_wanted_.front() || highest_next > position + 1) {
    awaited_advance_ = feed_->advances() + 1;
    feed_->AwaitAdvance(wake_);
  } else {
    ceiling_ = position;
  }
}

void WatchStream::LiftCeiling() {
  ceiling_.reset();
  ready_.insert(ready_.end(), deferred_.begin(), deferred_.end());
  deferred_.clear();
}

etcdserverpb::WatchResponse WatchStream::NewResponse(int64_t id, uint64_t revision) const {
  etcdserverpb::WatchResponse response;
  keyspaces_->FillHeader(keyspace_, revision, response.mutable_header());
  response.set_watch_id(id);
  return response;
}

void WatchStream::Send(const etcdserverpb::WatchResponse& response, const absl::Cord& events) {
  unsent_.emplace_back(response.SerializeAsString()).Append(events);
}

}  // namespace rasputin::server
