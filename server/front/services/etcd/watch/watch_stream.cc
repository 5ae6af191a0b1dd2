// See watch_stream.h.

#include "server/front/services/etcd/watch/watch_stream.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/restores/revision_rule.h"
#include "server/front/services/etcd/link/etcd_errors.h"

namespace rasputin::server {
namespace {

// This id marks a refused creation, and a progress of the whole stream.
constexpr int64_t kNoWatchId = -1;
constexpr Duration kWatchLeaderlessMax = std::chrono::seconds(6);
// A fragment has at most 1.5 MiB, with its header.
constexpr size_t kFragmentEventBytes = (3 << 19) - 128;
constexpr uint64_t kWatchResponseBytesMax = 2'000'000'000;  // Protobuf takes less than 2 GiB.
// Further requests for progress share the answer of the last one.
constexpr size_t kProgressRequestsMax = 16;
// A request or a response costs as much as examining this many events.
constexpr int64_t kWatchMessageSteps = 64;
// This many watches are examined for notices in one such step.
constexpr int kNoticedWatchesMax = 16;
// A long response is written in parts of this size.
constexpr size_t kWatchPartBytes = 256 << 10;
// No client means to wait for this many revisions.
constexpr uint64_t kRevisionsAheadMax = 100'000;

// etcd's proxy watches at a revision that none can reach.
bool IsFarAhead(uint64_t start, uint64_t revision) {
  return start > revision + kRevisionsAheadMax && start < 2 * api::kNamedRevisionMax;
}

}  // namespace

WatchStream::WatchStream(OpenCall call, std::shared_ptr<const type::v1::Collection> collection,
                         KeyspaceFeed* feed, std::function<void()> wake)
    : WatchContext(*feed),
      id_(call.id),
      completion_(call.completion),
      needs_leader_(call.needs_leader),
      collection_(std::move(collection)),
      feed_(feed),
      wake_(std::move(wake)),
      first_request_(std::move(call.request)) {}

WatchStream::~WatchStream() {
  for (auto& [id, watch] : watches_) feed_->Remove(&watch);
}

bool WatchStream::Dismantle(int64_t* steps) {
  for (; !watches_.empty() && *steps > 0; *steps -= kWatchMessageSteps) {
    feed_->Remove(&watches_.begin()->second);
    watches_.erase(watches_.begin());
  }
  return watches_.empty();
}

void WatchStream::Resume() {
  blocked_ = blocked_ && completion_->IsPageWaiting();
  may_have_input_ = true;
}

bool WatchStream::HasKeptPermissions() {
  const EtcdUserJudge::Standing standing = keyspaces_->etcd_users().Reconsider(id_, wake_);
  if (standing != EtcdUserJudge::Standing::kChanged)
    return standing == EtcdUserJudge::Standing::kSame;
  const auto is_allowed = [this](const Watches::value_type& entry) {
    return keyspaces_->MayRead(id_, *collection_, KeyspaceFeed::KeysOf(entry.second));
  };
  if (std::all_of(watches_.begin(), watches_.end(), is_allowed)) return true;
  failure_ = EtcdRefusal(EtcdError::kPermissionsChanged);
  return false;
}

void WatchStream::Run(int64_t* steps) {
  if (failure_.has_value() || !HasKeptPermissions()) return;
  while (!blocked_ && !failure_.has_value()) {
    if (*steps <= 0) return wake_();
    if (unsent_.empty()) unsent_batch_.reset();
    if (!unsent_.empty()) {
      Unsent next = unsent_.Pop();
      if (next.announced_bytes != 0) completion_->AnnounceResponse(next.announced_bytes);
      blocked_ = !completion_->Page(std::move(next.bytes));
    } else if (pieces_.has_value()) {
      if (!SendPiece(steps)) return;
    } else if (!EndWatchFarAhead() && !ExecuteRequest() && !SendProgress() && !SendNotices() &&
               !SendEvents(steps)) {
      return;
    }
    *steps -= kWatchMessageSteps;
  }
}

bool WatchStream::NeedsReview(const ClockReading& now, KeyspaceFeed* feed) {
  const LeaderProbe& probe = feed->probe();
  return feed->failure().has_value() ||
         (probe.is_leader_silent() && now.boot >= probe.leader_seen() + kWatchLeaderlessMax);
}

void WatchStream::Review(const ClockReading& now) {
  if (feed_->failure().has_value()) {
    failure_ = feed_->failure();
  } else if (needs_leader_ && NeedsReview(now, feed_)) {
    failure_ = EtcdRefusal(EtcdError::kNoLeader);
  }
}

bool WatchStream::SendNotices() {
  if (!notify_from_.has_value() || ceiling_.has_value()) return false;
  const uint64_t position = feed_->position();
  auto entry = watches_.lower_bound(*notify_from_);
  for (int i = 0; i < kNoticedWatchesMax && entry != watches_.end(); ++i, ++entry) {
    Watch& watch = entry->second;
    if (std::exchange(watch.is_idle, true) && watch.notifies &&
        watch.state == Watch::State::kParked && watch.next <= position + 1) {
      Send(NewResponse(entry->first, position));
    }
  }
  notify_from_ = entry == watches_.end() ? std::nullopt : std::optional(entry->first);
  return true;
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
    requests_.Push({});
    etcdserverpb::WatchRequest& request = requests_.back();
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
  const etcdserverpb::WatchRequest request = requests_.Pop();
  if (request.create_request().start_revision() != 0 && probe.is_leader_silent() &&
      !keyspaces_->MayReadStale(probe.probed_at(), id_, collection_->id())) {
    // After "no leader", etcd's Go client would end all its watches instead of resuming them.
    failure_ = EtcdRefusal(EtcdError::kTimeout);
  } else if (request.has_create_request()) {
    Create(request.create_request());
  } else if (request.has_cancel_request()) {
    const auto watch = watches_.find(request.cancel_request().watch_id());
    if (watch != watches_.end()) End(watch, Shown(), 0, "");
  } else if (request.has_progress_request() && !watches_.empty()) {
    if (progress_wanted_.size() < kProgressRequestsMax) progress_wanted_.Push(0);
    progress_wanted_.back() = probe.is_leader_silent() ? 0 : probe.revision();
  }
  return true;
}

std::string WatchStream::CheckCreation(const etcdserverpb::WatchCreateRequest& request,
                                       const storage::v1::KeyspaceInterval& keys) const {
  // Clients compare the first four texts.
  if (request.start_revision() < 0) return EtcdRefusal(EtcdError::kCompacted).message;
  if (!keyspaces_->MayRead(id_, *collection_, keys)) {
    return EtcdCancelReason(keyspaces_->DenialOf(id_));
  }
  if (!keys.end().empty() && keys.end() <= keys.start()) return "mvcc: watcher range is empty";
  if (request.watch_id() != 0 && watches_.count(request.watch_id()) != 0) {
    return "mvcc: duplicate watch ID provided on the WatchStream";
  }
  if (feed_->HasRoom()) return "";
  return absl::StrCat("the watches at this node take all of their ",
                      options_->etcd_watches_bytes_max,
                      " bytes: give the node more memory (--memory-bytes), watch at another "
                      "node, or watch fewer and wider intervals");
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
  const uint64_t compacted = Compacted();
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
  // The call's task keeps the time for notices.
  if (watch.notifies && notified_watches_++ == 0) calls_->Resume(id_);
  watch.wake = [this, id] {
    ready_.Push(id);
    wake_();
  };
  feed_->Add(keys, &watch);
  if (request.start_revision() != 0 && watch.next < compacted) return End(added, 0, compacted, "");
  if (IsFarAhead(watch.next, revision)) far_ahead_.insert(id);
  ready_.Push(id);
}

uint64_t WatchStream::Compacted() const {
  return std::max(feed_->probe().compacted(), keyspaces_->ReportOf(keyspace_).state.compacted());
}

// [E-16] Its client has seen a history that is lost, and would wait for days without an event.
bool WatchStream::EndWatchFarAhead() {
  if (far_ahead_.empty() || ceiling_.has_value()) return false;
  if (feed_->probe().is_leader_silent()) {  // The revision may be stale.
    const uint64_t next = feed_->advances() + 1;
    if (std::exchange(woken_at_advance_, next) != next) feed_->AwaitAdvance(wake_);
    return false;
  }
  const auto watch = watches_.find(far_ahead_.extract(far_ahead_.begin()).value());
  const uint64_t revision = std::max(feed_->probe().revision(), Shown());
  if (Compacted() >= api::kRevisionsSkipped && IsFarAhead(watch->second.next, revision))
    End(watch, 0, Compacted(), "");
  return true;
}

void WatchStream::End(Watches::iterator watch, uint64_t revision, uint64_t compacted,
                      std::string reason) {
  etcdserverpb::WatchResponse response = NewResponse(watch->first, revision);
  response.set_canceled(true);
  response.set_compact_revision(static_cast<int64_t>(compacted));
  response.set_cancel_reason(std::move(reason));
  Send(response);
  notified_watches_ -= watch->second.notifies;
  feed_->Remove(&watch->second);
  far_ahead_.erase(watch->first);
  watches_.erase(watch);
}

bool WatchStream::SendEvents(int64_t* steps) {
  if (ready_.empty()) return false;
  const int64_t id = ready_.Pop();
  const auto found = watches_.find(id);
  if (found == watches_.end() || found->second.state != Watch::State::kReady) return true;
  Watch& watch = found->second;
  if (ceiling_.has_value() && watch.next > *ceiling_) {
    deferred_.push_back(id);
    return true;
  }
  const std::shared_ptr<const WatchBatch> batch =
      feed_->Take(&watch, ceiling_.value_or(feed_->position()), steps);
  if (watch.state == Watch::State::kReady) ready_.Push(id);
  // The other watches do not wait for one that reads rows.
  if (watch.state == Watch::State::kLoading) LiftCeiling();
  if (batch == nullptr) return true;
  if (batch->ends_watch()) {
    // etcd names no revision in the header when it reports a compaction.
    End(found, batch->compacted != 0 ? 0 : watch.next - 1, batch->compacted, batch->refusal);
  } else if (batch->dropped_bytes != 0) {
    watch.is_idle = false;
    BeginPieces(id, watch, batch->dropped_bytes);
  } else if (!batch->events().empty()) {
    watch.is_idle = false;
    SendBatch(id, watch, *batch);
    unsent_batch_ = batch;
  }
  return true;
}

void WatchStream::BeginPieces(int64_t id, const Watch& watch, uint64_t bytes) {
  if (!watch.fragments && bytes > kWatchResponseBytesMax) {
    return End(watches_.find(id), watch.next - 1, 0,
               absl::StrCat("the events of revision ", watch.next, " have ", bytes,
                            " bytes, more than a message can hold: watch with `fragment`"));
  }
  if (!watch.fragments) Announce(NewResponse(id, watch.next), bytes);
  pieces_ = {id, bytes};
}

bool WatchStream::SendPiece(int64_t* steps) {
  Watch& watch = watches_.at(pieces_->id);
  if (watch.state != Watch::State::kReady) return false;
  const uint64_t revision = watch.next;
  unsent_batch_ = feed_->Take(&watch, feed_->position(), steps);
  if (unsent_batch_ == nullptr) return true;
  const WatchBatch& piece = *unsent_batch_;
  // A compaction may have taken events or previous values since they were measured.
  const uint64_t bytes = piece.events().size();
  if (piece.ends_watch() || bytes > pieces_->bytes_left ||
      (piece.next_piece == 0 && bytes != pieces_->bytes_left)) {
    failure_ = CallResult{absl::StatusCode::kUnavailable,
                          "a large revision was compacted while it was sent: watch again",
                          {},
                          {}};
    return true;
  }
  pieces_->bytes_left -= bytes;
  etcdserverpb::WatchResponse response = NewResponse(pieces_->id, revision);
  const std::vector<absl::Cord> parts = piece.Divide(kFragmentEventBytes);
  for (const absl::Cord& part : parts) {
    response.set_fragment(pieces_->bytes_left != 0 || &part != &parts.back());
    watch.fragments ? Send(response, part) : unsent_.Push({part});
  }
  if (piece.next_piece != 0) return true;
  if (watch.state == Watch::State::kReady) ready_.Push(pieces_->id);
  pieces_.reset();
  return true;
}

void WatchStream::SendBatch(int64_t id, const Watch& watch, const WatchBatch& batch) {
  etcdserverpb::WatchResponse response = NewResponse(id, batch.through);
  const size_t bytes = batch.events().size();
  if (bytes <= (watch.fragments ? kFragmentEventBytes : options_->etcd_whole_answer_bytes_max)) {
    return Send(response, batch.events());
  }
  if (!watch.fragments) {
    Announce(response, bytes);
    for (absl::Cord& part : batch.Divide(kWatchPartBytes)) unsent_.Push({std::move(part)});
    return;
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
  progress_wanted_.Pop();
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
    progress_wanted_.Clear();
  } else if (position < progress_wanted_.front() || highest_next > position + 1) {
    awaited_advance_ = feed_->advances() + 1;
    feed_->AwaitAdvance(wake_);
  } else {
    ceiling_ = position;
  }
}

void WatchStream::LiftCeiling() {
  ceiling_.reset();
  for (const int64_t id : deferred_) ready_.Push(id);
  deferred_.clear();
}

etcdserverpb::WatchResponse WatchStream::NewResponse(int64_t id, uint64_t revision) const {
  etcdserverpb::WatchResponse response;
  keyspaces_->FillHeader(keyspace_, revision, response.mutable_header());
  response.set_watch_id(id);
  return response;
}

void WatchStream::Send(const etcdserverpb::WatchResponse& response, const absl::Cord& events) {
  unsent_.Push({absl::Cord(response.SerializeAsString())});
  unsent_.back().bytes.Append(events);
}

void WatchStream::Announce(const etcdserverpb::WatchResponse& response, uint64_t event_bytes) {
  Send(response);
  unsent_.back().announced_bytes = unsent_.back().bytes.size() + event_bytes;
}

}  // namespace rasputin::server
