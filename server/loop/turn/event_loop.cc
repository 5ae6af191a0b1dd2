// The turn, and what feeds it; see the header.

#include "server/loop/turn/event_loop.h"

#include <glog/logging.h>

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "api/text/reason.h"
#include "kv/engine/table_waits.h"
#include "rasputin/type/v1/comparison.pb.h"
#include "server/front/routing/forward_frame.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

// Rounds of store and front end in one turn; what is left is due at once in the next.
constexpr int kRoundsMax = 4;
constexpr std::chrono::milliseconds kRoundsTimeMax(20);
// A thread runs at most so many turns in a row, because its own sockets or syncs wait meanwhile.
constexpr int kTurnsInARowMax = 2;
constexpr char kRetired[] = "the store was taken off the list of stores";

}  // namespace

namespace wire = consensus::wire;

namespace {

const char* KindName(type::v1::DecisionKind kind) {
  return kind == type::v1::DECISION_KIND_SPLIT      ? "split"
         : kind == type::v1::DECISION_KIND_MERGE    ? "merge"
         : kind == type::v1::DECISION_KIND_REPLICAS ? "replicas"
         : kind == type::v1::DECISION_KIND_LEASE    ? "lease"
                                                    : "other";
}

const char* OutcomeName(type::v1::DecisionOutcome outcome) {
  return outcome == type::v1::DECISION_OUTCOME_NOT_TAKEN ? "not-taken"
         : outcome == type::v1::DECISION_OUTCOME_BEGUN   ? "begun"
         : outcome == type::v1::DECISION_OUTCOME_DONE    ? "done"
                                                         : "failed";
}

std::string SentenceOfDecision(const type::v1::Decision& decision) {
  const type::v1::DecisionKind kind = decision.kind();
  const type::v1::DecisionOutcome outcome = decision.outcome();
  const char* change = kind == type::v1::DECISION_KIND_SPLIT      ? "A split"
                       : kind == type::v1::DECISION_KIND_MERGE    ? "A merge"
                       : kind == type::v1::DECISION_KIND_REPLICAS ? "A change of the replicas"
                       : kind == type::v1::DECISION_KIND_LEASE    ? "A change of the leader"
                                                                  : "A change";
  const char* state = outcome == type::v1::DECISION_OUTCOME_NOT_TAKEN ? " is not made."
                      : outcome == type::v1::DECISION_OUTCOME_BEGUN   ? " has begun."
                      : outcome == type::v1::DECISION_OUTCOME_DONE    ? " is done."
                                                                      : " has failed.";
  if (decision.range_id() == 0) return absl::StrCat(change, state);
  return absl::StrCat(change, " of range ", decision.range_id(), state);
}

}  // namespace

EventLoop::EventLoop(MetricsRegistry* registry, EventRecorder* recorder, Fatal fatal)
    : recorder_(recorder),
      fatal_(std::move(fatal)),
      turn_seconds_(registry->AddHistogram("rasputin_turn_seconds",
                                           "Time that an iteration of the event loop took.")),
      turns_(registry->AddCounter("rasputin_turns_total", "Iterations of the event loop.")),
      disk_waits_(
          registry->AddCounter("rasputin_turn_disk_waits_total",
                               "Times that the event loop had to wait for a read from the disk.")),
      snapshots_(registry->AddCounter("rasputin_snapshots_installed_total",
                                      "Snapshots that replicas of this store have installed.")),
      comparisons_(registry->AddCounter(
          "rasputin_comparisons_total",
          "Comparisons of replicas that this store has completed as the range's leader.")),
      halts_(registry->AddCounter("rasputin_replica_halts_total",
                                  "Replicas of this store that have halted.")),
      registry_(registry),
      front_metrics_(registry) {}

EventLoop::~EventLoop() = default;

void EventLoop::SetExecutorHooks(std::function<void()> before_turn,
                                 std::function<void()> after_leaving) {
  before_turn_ = std::move(before_turn);
  after_leaving_ = std::move(after_leaving);
}

void EventLoop::Run(const std::function<void()>& feed) {
  turnstile_.Enter();
  NoteBegin();
  feed();
  RunTurnsAndLeave();
}

bool EventLoop::RunWithin(consensus::Duration wait, const std::function<void()>& feed) {
  if (!turnstile_.EnterWithin(wait)) return false;
  NoteBegin();
  feed();
  RunTurnsAndLeave();
  return true;
}

bool EventLoop::RunIfFree() {
  if (!turnstile_.TryEnterOrMark()) return false;
  NoteBegin();
  RunTurnsAndLeave();
  return true;
}

void EventLoop::NoteBegin() {
  turn_began_ns_.store(server::Now().time_since_epoch().count());
  turn_cpu_began_ = ThreadCpuTime();
}

void EventLoop::RunTurnsAndLeave() {
  for (int turns = 1;; ++turns) {
    before_turn_();
    Turn();
    turn_began_ns_.store(0);
    if (turnstile_.Leave()) break;
    if (turns == kTurnsInARowMax) {
      // The first executor runs the turn that the mark asked for.
      due_ns_.store(consensus::Instant::min().time_since_epoch().count());
      turnstile_.LeaveDespiteMark();
      break;
    }
    NoteBegin();
  }
  after_leaving_();
}

std::optional<consensus::Instant> EventLoop::BusySince() const {
  const int64_t began_ns = turn_began_ns_.load();
  if (began_ns == 0) return std::nullopt;
  return consensus::Instant(consensus::Duration(began_ns));
}

void EventLoop::PostDurable(consensus::log::Lsn durable) {
  std::lock_guard<std::mutex> lock(inbox_mutex_);
  durable_ = durable;
}

void EventLoop::PostPeerClock(StoreId peer, consensus::Instant received, uint64_t wall_us) {
  std::lock_guard<std::mutex> lock(inbox_mutex_);
  peer_clocks_[peer] = {received, wall_us};
}

void EventLoop::PostLeaseUpdates(std::vector<consensus::lease::LeaseUpdate> updates) {
  std::lock_guard<std::mutex> lock(inbox_mutex_);
  std::move(updates.begin(), updates.end(), std::back_inserter(lease_updates_));
}

void EventLoop::DrainInbox(const ClockReading& now) {
  consensus::log::Lsn durable;
  std::vector<consensus::lease::LeaseUpdate> updates;
  std::map<StoreId, PeerClock> clocks;
  {
    std::lock_guard<std::mutex> lock(inbox_mutex_);
    std::swap(durable, durable_);
    updates.swap(lease_updates_);
    clocks.swap(peer_clocks_);
  }
  for (const auto& [peer, clock] : clocks) {
    store_->OnPeerClock(peer, clock.received, clock.wall_us);
  }
  if (!updates.empty()) store_->OnLeaseUpdates(now, std::move(updates));
  if (durable.IsSet()) store_->OnLogDurable(now, durable);
}

consensus::Instant EventLoop::CallsStartAt() const {
  if (calls_.empty()) return consensus::Instant::max();
  if (shutting_down_) return consensus::Instant::min();
  return write_gate_.OpensAt(front_->load().held_writes, store_->log()->IsWriting());
}

void EventLoop::StartCalls(const ClockReading& now) {
  if (now.boot < CallsStartAt()) return;
  write_gate_.OnOpened(now.boot);
  for (const auto& [call, method] : calls_) {
    ClientCall client_call;
    client_call.method = method;
    client_call.request = call->TakeRequest();
    client_call.deadline = call->deadline();
    client_call.completion = call;
    client_call.caller = call->caller;
    client_call.keyspace = call->keyspace;
    client_call.needs_leader = call->needs_leader;
    client_call.etcd_user = call->etcd_user.get();
    call->tag = front_->Start(now, std::move(client_call));
  }
  calls_.clear();
}

void EventLoop::Turn() {
  if (store_ == nullptr) {
    due_ns_.store(consensus::Instant::max().time_since_epoch().count());
    return;
  }
  const ClockReading now = ReadClocks();
  const kv::TableWaits waits;
  DrainInbox(now);
  for (const auto& [store, link] : links_) {
    for (const wire::Transfer& sent : link->TakeAdvanced()) store_->OnTransfer(now, store, sent);
  }
  if (!messages_.empty()) {
    std::vector<consensus::Message> messages;
    messages.swap(messages_);
    store_->Step(now, std::move(messages));
  }
  permits_.Run(now, store_.get());
  front_->BeginTurn();
  StartCalls(now);
  if (look_for_stores_) front_->LookForStores();
  look_for_stores_ = false;
  front_->Run(now);
  for (int round = 0; round < kRoundsMax; ++round) {
    const absl::Status status = store_->RunTurn(now);
    if (!status.ok()) {
      fatal_(status);
      return;
    }
    if (store_->log()->HasPending()) hooks_.wake_log_writer();
    front_->Run(now);
    if (store_->NextDeadline() > now.boot && front_->NextDeadline() > now.boot) break;
    if (server::Now() - now.boot > kRoundsTimeMax) break;
  }
  if (const auto peers = store_->TakeLeasePeers()) hooks_.lease_peers(*peers);
  for (const auto& [store, link] : links_) {
    link->stream()->Tick(now.boot);
    link->Flush();
  }
  ending_links_.erase(std::remove_if(ending_links_.begin(), ending_links_.end(),
                                     [](const auto& link) { return link->stream()->Ended(); }),
                      ending_links_.end());
  if (shutting_down_) hands_over_.store(store_->IsHandingOver());
  digest_.Tick(now.boot);
  due_ns_.store(NextDeadline().time_since_epoch().count());
  store_->OnTurnCpu(now, ThreadCpuTime() - turn_cpu_began_);
  front_metrics_.Update(front_->counters(), front_->load());
  turns_->Increment();
  disk_waits_->Add(waits.count());
  turn_seconds_->Record(server::Now() - now.boot);
}

consensus::Instant EventLoop::NextDeadline() const {
  if (front_->WaitsForNextTurn()) return consensus::Instant::min();
  consensus::Instant at = std::min(store_->NextDeadline(), front_->NextDeadline());
  for (const auto& [store, link] : links_) at = std::min(at, link->stream()->NextDeadline());
  return std::min({at, CallsStartAt(), digest_.NextDeadline()});
}

void EventLoop::Attach(std::unique_ptr<range::Store> store, const FrontOptions& front_options,
                       std::map<StoreId, std::unique_ptr<ReplicateLink>> links, Hooks hooks) {
  CHECK(store_ == nullptr);
  store_ = std::move(store);
  links_ = std::move(links);
  hooks_ = std::move(hooks);
  store_port_ = std::make_unique<RangeStorePort>(store_.get());
  FrontPorts ports;
  ports.store = store_port_.get();
  ports.peers = this;
  ports.versions = hooks_.versions;
  ports.stores = this;
  ports.decisions = this;
  ports.permissions = hooks_.permissions;
  ports.workers = hooks_.workers;
  front_ = std::make_unique<FrontEnd>(front_options, ports);
  for (const range::RangeDescriptor& descriptor : early_descriptors_) {
    front_->OnDescriptor(descriptor, false);
  }
  early_descriptors_.clear();
}

void EventLoop::SetLink(StoreId store, std::unique_ptr<ReplicateLink> link) {
  DropLink(store);
  links_.emplace(store, std::move(link));
}

void EventLoop::DropLink(StoreId store) {
  const auto found = links_.find(store);
  if (found == links_.end()) return;
  found->second->Stop();
  ending_links_.push_back(std::move(found->second));
  links_.erase(found);
}

bool EventLoop::IsReachedBy(StoreId store) const {
  const auto newest = newest_inbound_.find(store);
  return newest != newest_inbound_.end() && inbound_.contains(newest->second);
}

std::vector<PeerContact> EventLoop::Contacts() const {
  std::vector<PeerContact> contacts;
  for (const auto& [store, link] : links_) {
    PeerContact contact;
    contact.store = store;
    contact.reaches_us = IsReachedBy(store);
    contact.is_reached = link->stream()->Up();
    contact.is_known_down = !contact.is_reached && link->nobody_listens();
    contact.sent_bytes = link->sent_bytes();
    contact.received_bytes = link->received_bytes();
    contacts.push_back(contact);
  }
  return contacts;
}

void EventLoop::Detach() {
  digest_.Flush();
  permits_.Clear();
  front_.reset();
  store_.reset();
}

void EventLoop::StartCall(ServerCall* call, Rpc method) {
  call->tag = kNoCall;
  calls_.emplace_back(call, method);
  write_gate_.OnCall(method);
}

void EventLoop::ResumeCall(ServerCall* call) {
  if (front_ != nullptr) front_->Resume(call->tag);
}

void EventLoop::CancelCall(ServerCall* call) {
  if (call->tag == kNoCall) {
    std::erase_if(calls_, [call](const auto& entry) { return entry.first == call; });
  } else if (front_ != nullptr) {
    front_->Cancel(call->tag);
  }
}

void EventLoop::OnPeerBroken(StoreId peer, const std::vector<uint64_t>& not_sent) {
  look_for_stores_ = true;  // It may come back elsewhere.
  if (front_ != nullptr) front_->OnPeerBroken(ReadClocks(), peer, not_sent);
}

void EventLoop::BeginShutdown() {
  if (store_ == nullptr) return;
  shutting_down_ = true;
  hands_over_.store(true);
  store_->BeginShutdown(ReadClocks());
}

void EventLoop::RefuseRequests() {
  if (store_ == nullptr) return;
  if (!shutting_down_) BeginShutdown();  // The node got its store after the stop had begun.
  hands_over_.store(true);
  store_->RefuseRequests();
  if (front_ != nullptr) front_->StopRepeating(ReadClocks());
}

ReplicateLink* EventLoop::LinkTo(StoreId store) {
  const auto found = links_.find(store);
  if (found != links_.end()) return found->second.get();
  look_for_stores_ = true;
  return nullptr;
}

void EventLoop::Send(StoreId to, std::vector<consensus::Message> messages) {
  ReplicateLink* link = LinkTo(to);
  if (link != nullptr) link->Send(std::move(messages));
}

void EventLoop::OnEvent(const consensus::Event& event) {
  recorder_->Record(event);
  digest_.OnEvent(event);
}

void EventLoop::OnDescriptor(const range::RangeDescriptor& descriptor, bool leads) {
  if (front_ == nullptr) {
    early_descriptors_.push_back(descriptor);
  } else {
    front_->OnDescriptor(descriptor, leads);
  }
}

void EventLoop::OnLeader(RangeId range, StoreId leader) {
  if (front_ != nullptr) front_->OnLeader(range, leader);
}

void EventLoop::OnRemoved(RangeId range) {
  digest_.OnRemoved(range);
  if (front_ != nullptr) front_->OnRemoved(range);
}

void EventLoop::OnDecision(const type::v1::Decision& decision) {
  const std::string kind = KindName(decision.kind());
  const std::string outcome = OutcomeName(decision.outcome());
  registry_
      ->AddCounter("rasputin_autopilot_decisions_total",
                   "Automatic decisions of this store about ranges, such as splits and merges.",
                   absl::StrCat("kind=\"", kind, "\",outcome=\"", outcome, "\""))
      ->Increment();
  // A store that returns gets thousands of leaderships back, so only their failures have lines.
  if (decision.kind() == type::v1::DECISION_KIND_LEASE) {
    if (decision.outcome() == type::v1::DECISION_OUTCOME_DONE) digest_.OnLeadershipBalanced();
    if (decision.outcome() != type::v1::DECISION_OUTCOME_FAILED && !VLOG_IS_ON(1)) return;
  }
  LOG(INFO) << SentenceOfDecision(decision) << " decision kind=" << kind << " outcome=" << outcome
            << " range=" << decision.range_id() << " reason=\"" << decision.reason()
            << "\" event=decision";
}

void EventLoop::OnInstalled(RangeId range, consensus::LogPosition position) {
  snapshots_->Increment();
  digest_.OnSnapshotInstalled();
  VLOG(1) << "This store has received a full copy of range " << range.value()
          << ". (snapshot-installed range=" << range.value() << " term=" << position.term.value()
          << " index=" << position.index.value() << ") event=snapshot-installed";
}

void EventLoop::OnLeaderOnlyLoss(const range::LeaderOnlyLoss& loss) {
  if (Now().boot >= early_losses_.shown_until) early_losses_ = {};
  (loss.certain ? early_losses_.lost : early_losses_.unknown) += loss.writes;
  early_losses_.shown_until = Now().boot + kEarlyLossShown;
  const std::string fields = absl::StrCat(
      " range=", loss.range.value(), VLOG_IS_ON(1) ? absl::StrCat(" term=", loss.term.value()) : "",
      " writes=", loss.writes, " after_version=", loss.after_version,
      " last_version=", loss.last_version);
  LOG_IF(WARNING, loss.certain) << "Writes that were answered early are lost. async-lost" << fields
                                << " event=async-lost";
  LOG_IF(WARNING, !loss.certain) << "Writes that were answered early may be lost. async-unknown"
                                 << fields << " event=async-unknown";
}

void EventLoop::OnHalt(const range::Halt& halt) {
  halts_->Increment();
  LOG(ERROR) << "The replica of range " << halt.range << " has halted before entry " << halt.index
             << ", because " << halt.reason
             << ". `rasputin doctor` says what to do. event=replica-halted";
}

void EventLoop::OnCompared(RangeId range, const type::v1::RangeComparison& verdict) {
  comparisons_->Increment();
  const bool outvotes = verdict.outcome() == type::v1::COMPARISON_OUTCOME_OUTVOTED;
  if (!outvotes && verdict.outcome() != type::v1::COMPARISON_OUTCOME_DISPUTED) return;
  std::string digests;
  for (const type::v1::ReplicaDigest& one : verdict.replicas()) {
    if (one.absent()) continue;
    absl::StrAppend(&digests, " Store ", one.store_id(), " has ", one.rows(),
                    " rows with the hash ", absl::Hex(one.hash(), absl::kZeroPad16),
                    one.outvoted() ? ", and gets a new copy." : ".");
  }
  LOG(ERROR) << "The replicas of range " << range << " differ." << digests
             << (verdict.trusted_store_id() != 0 ? " An operator has chosen the right one." : "")
             << " `rasputin doctor` says what to do. event=replicas-differ";
}

void EventLoop::OnReadPermit(const std::shared_ptr<const range::ReadPermit>& permit) {
  if (front_->AllowsDirectGets(*permit)) permits_.OnPermit(permit);
}

ClockReading EventLoop::Now() { return ReadClocks(); }

bool EventLoop::Forward(StoreId to, ForwardRequest request) {
  ReplicateLink* link = LinkTo(to);
  return link != nullptr && link->Send(std::move(request));
}

void EventLoop::Reply(StoreId to, ForwardReply reply) {
  ReplicateLink* link = LinkTo(to);
  if (link != nullptr) link->Send(reply);
}

bool EventLoop::IsHeldBack(StoreId to, uint64_t id) const {
  const auto link = links_.find(to);
  return link != links_.end() && link->second->IsHeldBack(id);
}

void EventLoop::OnStores(const std::vector<type::v1::StoreDescriptor>& stores,
                         const range::RangeDescriptor& meta_range) {
  hooks_.stores(stores, meta_range);
}

absl::Status EventLoop::Greet(uint64_t stream, const wire::Hello& hello) {
  // A range's configuration vouches for its members: the list of stores may be older, and is read
  // through a range that perhaps nobody can lead while these two do not speak to each other.
  const bool known = LinkTo(hello.store) != nullptr || store_->SharesRangeWith(hello.store);
  const absl::Status status =
      greetings_.Check(store_->manifest(), known, hello, server::Now(), hooks_.versions);
  if (!status.ok()) return status;
  inbound_[stream] = {hello.store, hello.known_version};
  newest_inbound_[hello.store] = stream;
  hooks_.greeted(hello.store, hello.peer_address);
  if (ReplicateLink* link = LinkTo(hello.store)) link->stream()->RetrySoon();
  return absl::OkStatus();
}

absl::Status EventLoop::OnFrame(uint64_t stream, bool first, const absl::Cord& frame) {
  if (store_ == nullptr) {
    return absl::FailedPreconditionError(api::PhraseOf(api::Reason::kNotJoined));
  }
  absl::StatusOr<wire::Frame> decoded = wire::DecodeFrame(frame);
  if (!decoded.ok()) return decoded.status();
  if (first) {
    if (!decoded->hello.has_value()) return absl::InvalidArgumentError("no greeting");
    const absl::Status status = Greet(stream, *decoded->hello);
    if (!status.ok()) return status;
  }
  Inbound& inbound = inbound_.at(stream);
  const StoreId from = inbound.store;
  if (links_.count(from) == 0) return absl::FailedPreconditionError(kRetired);
  links_.at(from)->OnReceived(frame.size());
  // A clone's greeting has turned the links to its address. The original must greet again, to get
  // them back or to hear that it was superseded [S-10].
  if (newest_inbound_[from] != stream) {
    return absl::FailedPreconditionError("a newer stream of the same store has replaced this one");
  }
  links_.at(from)->SetPeerVersion(inbound.known_version);
  const absl::StatusOr<std::vector<wire::Transfer>> advanced = inbound.joiner.Join(&*decoded);
  if (!advanced.ok()) return advanced.status();
  for (const wire::Transfer& received : *advanced) store_->OnTransfer(ReadClocks(), from, received);
  if (messages_.empty()) messages_.reserve(decoded->messages.size());
  for (consensus::Message& message : decoded->messages) {
    if (message.from_store == from) messages_.push_back(std::move(message));
  }
  if (decoded->requests.empty() && decoded->replies.empty()) return absl::OkStatus();
  const ClockReading now = ReadClocks();
  for (const wire::ForwardReply& reply : decoded->replies) {
    front_->OnForwardReply(now, from, FromFrame(reply));
  }
  for (wire::ForwardRequest& request : decoded->requests) {
    const uint64_t id = request.id;
    absl::StatusOr<ForwardRequest> converted = FromFrame(std::move(request));
    if (converted.ok()) {
      front_->OnForward(now, from, *std::move(converted));
    } else {
      ForwardReply refusal;
      refusal.id = id;
      refusal.response.outcome = range::Outcome::kInvalidArgument;
      refusal.response.message = std::string(converted.status().message());
      Reply(from, std::move(refusal));
    }
  }
  return absl::OkStatus();
}

void EventLoop::OnEnd(uint64_t stream) {
  const auto found = inbound_.find(stream);
  if (found == inbound_.end()) return;
  const StoreId store = found->second.store;
  inbound_.erase(found);
  // A stream that a newer one has replaced takes no replies with it that are still awaited.
  if (newest_inbound_[store] != stream) return;
  // The store may come back with another cluster version, as when an upgrade is rolled back.
  if (links_.contains(store)) links_.at(store)->SetPeerVersion(0);
  OnPeerBroken(store, {});
}

}  // namespace rasputin::server
