// See replica.h: proposing, and the callers that wait for their proposals.

#include "range/replica/replica.h"

#include <glog/logging.h>

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/text/amounts.h"
#include "kv/pairs/fields.h"
#include "kv/range_state/session_table.h"
#include "kv/txn/txn_commands.h"
#include "kv/types/table.h"
#include "range/async/early_window.h"
#include "range/changes/change_server.h"
#include "range/load/figures.h"
#include "range/load/split_rules.h"
#include "range/replica/damaged_values.h"
#include "range/replica/disk_rules.h"
#include "range/replica/future_versions.h"
#include "range/replica/integrity_book.h"
#include "range/replica/lock_queue.h"
#include "range/replica/refusals.h"
#include "range/types/descriptor.h"
#include "range/types/formats.h"
#include "range/types/merge.h"
#include "rasputin/storage/v1/history.pb.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range {
namespace {

using consensus::Index;
using consensus::Instant;

ReplicaId SelfIn(const RangeDescriptor& descriptor, StoreId store) {
  for (const auto& replica : descriptor.replicas()) {
    if (replica.store_id() == store.value()) return ReplicaId(replica.replica_id());
  }
  LOG(FATAL) << "store " << store << " is no member of range " << descriptor.range_id();
}

// [T-2] The clocks of peers come with their support, and a new leader may write before its lease.
// Counter-example: a store starts with a clock that is a year ahead while it is cut off. The
// network heals, and it wins an election before the first lease message arrives.
bool MayLackOtherClocks(const ReplicaContext& context, const consensus::Configuration& members) {
  if (context.versions->IsConfirmed()) return false;
  bool has_others = false;
  for (const consensus::Member& voter : members.voters) {
    if (voter.store == context.store) continue;
    if (context.leases->SupportFrom(voter.store).epoch.IsSet()) return false;
    has_others = true;
  }
  return has_others;
}

Response OutcomeUnknown() {
  return Refuse(Outcome::kOutcomeUnknown,
                "the leader lost its leadership before the write was committed: it may or may not "
                "take effect; read, or repeat it with a request id");
}

// Returns the version above which the request asks its command to lie.
uint64_t VersionToExceed(const Request& request) {
  if (request.operation == kv::Operation::kResolve) {
    return kv::VersionToExceed(request.operation, request.body);
  }
  if (request.operation != kv::Operation::kClose) return 0;
  storage::v1::CloseCommand close;
  return close.ParseFromString(std::string(request.body)) && close.at() > 0 ? close.at() - 1 : 0;
}

}  // namespace

Replica::Replica(ReplicaContext* context, RangeDescriptor descriptor,
                 const kv::AppliedState& applied)
    : context_(context),
      descriptor_(std::move(descriptor)),
      self_(SelfIn(descriptor_, context->store)),
      data_(&descriptor_, applied.version_floor),
      applied_(applied),
      highest_version_(applied.version_floor),
      log_failure_(data_.Load(context->ports->engine)) {
  log_failure_.Update(context->integrity->Load(range(), *context->ports->engine));
  data_.SetTerm(applied_.term);
  data_.SetUnslicedKeysMax(2 * context->slice_rows);
  data_.sessions().verifies = context->verifies_sessions;
  data_.sessions().budget = context->session_budget;
  const auto progress = kv::ReadSliceProgress(range().value(), *context->ports->engine);
  log_failure_.Update(progress.status());
  if (progress.ok()) half_applied_ = Index(progress->index);
  TellChangeServer();
}

Replica::~Replica() = default;

void Replica::TellChangeServer() {
  if (!data_.window().empty() || scope().changes != nullptr) context_->changes->OnApplied(this);
}

void Replica::Start(const consensus::CoreOptions& options, const consensus::HardState& hard_state,
                    bool leads_first_term, const ClockReading& now, Index committed) {
  CHECK(group_ == nullptr) << "range " << range() << " was started";
  logged_at_start_ = context_->log->Last(range()).index;
  suspected_ = JournalOfNext() != nullptr && JournalOfNext()->Suspects(range(), applied());
  consensus::CoreOptions own = options;
  own.range = range();
  own.self = self_;
  own.self_store = context_->store;
  // Replicas draw different timers from one configured seed.
  own.seed = options.seed * 1000003 + range().value() * 8191 + self_.value();
  consensus::InitialState initial;
  initial.hard_state = hard_state;
  initial.configuration = ToConfiguration(descriptor_);
  initial.applied = applied();
  initial.committed = replays_to_ = committed;
  initial.leads_first_term = leads_first_term;
  group_ = std::make_unique<consensus::Group>(own, initial, context_->log, context_->leases, now);
}

absl::StatusOr<Index> Replica::LastSplitInto(const std::function<bool(RangeId)>& is_wanted) const {
  Index found;
  std::set<RangeId> seen;
  const Index last = context_->log->Last(range()).index;
  for (Index next = applied().Next(); next <= last;) {
    absl::StatusOr<std::vector<consensus::Entry>> entries =
        context_->log->ReadEntries(range(), next, last, 1 << 20);
    if (!entries.ok()) return entries.status();
    for (const consensus::Entry& entry : *entries) {
      next = entry.index.Next();
      if (entry.type != consensus::EntryType::kCommand) continue;
      if (kv::PeekOperation(entry.payload) != kv::Operation::kSplit) continue;
      const absl::StatusOr<kv::Command> command = kv::DecodeCommand(entry.payload);
      if (!command.ok()) return command.status();
      storage::v1::SplitCommand split;
      if (!split.ParseFromString(std::string(command->body))) continue;
      // If several splits name the same child, the first one created it.
      const RangeId child(split.child_range_id());
      if (is_wanted(child) && seen.insert(child).second) found = entry.index;
    }
  }
  return found;
}

StoreId Replica::LeaderStore() const {
  return group_ == nullptr ? StoreId() : group_->core().leader_store_hint();
}

Response Replica::NotLeader() const {
  Response response = Refuse(Outcome::kNotLeader, "this store does not lead the range");
  response.leader_store = LeaderStore();
  return response;
}

Response Replica::Mismatch() const {
  Response response = Refuse(Outcome::kRangeMismatch, "");
  response.descriptors.push_back(descriptor_);
  return response;
}

// Half of the time is left for the answer. Otherwise the sender could not know at its deadline that
// the request was not executed.
Instant Replica::WaitDeadline(const ClockReading& now, const Request& request) const {
  return now.boot +
         (std::min(request.deadline, now.boot + 2 * context_->lock_wait_max) - now.boot) / 2;
}

void Replica::Submit(const ClockReading& now, Request request, std::vector<Answer>* answers) {
  CHECK(request.completion != nullptr);
  if (group_ == nullptr) {
    answers->push_back({request.completion, NotLeader()});
  } else if (halted_) {
    answers->push_back({request.completion, RefuseHalted()});
  } else if (blocked) {
    const std::string& key = context_->damaged->blocked().at(range()).key;
    answers->push_back({request.completion, RefuseForValue(key)});
  } else if (std::optional<Response> closed = RefuseClosed(request); closed.has_value()) {
    answers->push_back({request.completion, *std::move(closed)});
  } else if (kv::IsOfOtherType(scope(), request.operation)) {
    answers->push_back({request.completion, Refuse(Outcome::kInvalidArgument,
                                                   "the collection has another type than this call "
                                                   "needs: see `rasputin collection ls`")});
  } else if (now.boot >= request.deadline) {
    answers->push_back(
        {request.completion, Refuse(Outcome::kDeadlineExceeded,
                                    "the deadline passed before the request was taken up")});
  } else if (kv::HasTrait(request.operation, kv::Trait::kFeed)) {
    context_->changes->Submit(now, this, std::move(request));
  } else if (!kv::IsWrite(request.operation)) {
    SubmitRead(now, std::move(request), answers);
  } else if (MindsLocks(now) && Leads()) {
    SubmitAmongLocks(now, std::move(request), answers);
  } else if (auto refusal = Propose(now, request, now.boot, WaitDeadline(now, request), answers)) {
    answers->push_back({request.completion, *std::move(refusal)});
  }
  QueryBindingIfDue(now);
}

// A follower that gets requests asks whether its binding still holds, at most once per lease
// duration, because its leader's release may have been lost [H-11].
void Replica::QueryBindingIfDue(const ClockReading& now) {
  if (group_ == nullptr || group_->core().role() == consensus::Role::kLeader) return;
  if (now.boot < next_query_) return;
  next_query_ = now.boot + context_->lease_duration;
  group_->core().QueryBinding(now);
}

// Nobody waits for followers to apply a change of rows or locks, unless they have readers.
consensus::Announce Replica::AnnouncementOf(const ClockReading& now,
                                            const kv::Command& command) const {
  const bool on_items = kv::IsOfItems(command.operation);
  const bool on_rows = on_items || kv::IsOfKeys(command.operation);
  const bool has_readers = (on_items && kv::TypeOf(scope()).IsReadAtFollowers()) ||
                           now.boot < followers_read_until_ ||
                           data_.window().IsOpen(command.version);
  return on_rows && !has_readers ? consensus::Announce::kLazily : consensus::Announce::kAtOnce;
}

absl::StatusOr<kv::Command> Replica::MakeCommand(const ClockReading& now, const Request& request) {
  kv::Command command;
  command.generation = descriptor_.generation();
  command.origin = context_->store.value();
  command.origin_sequence = context_->next_origin_sequence++;
  command.session = request.id;
  command.bounded = context_->cluster_version >= kIntegrityClusterVersion;
  if (command.bounded) command.unconfirmed_ms = context_->versions->LoneJumpMs();
  command.unlimited = context_->cluster_version >= kKeyspaceUsersClusterVersion &&
                      kv::IsOfKeyspaces(request.operation);
  command.operation = request.operation;
  command.body = request.body;
  command.has_checksum = context_->cluster_version >= kIntegrityClusterVersion;
  if (request.operation == kv::Operation::kSplit) {
    storage::v1::SplitCommand split;
    if (!split.ParseFromString(std::string(request.body))) {
      return absl::InvalidArgumentError("the split request does not parse");
    }
    if (absl::Status status = ValidateSplit(descriptor_, absl::string_view(split.split_key()),
                                            split.child_collection_id());
        !status.ok()) {
      return status;
    }
    if (ToConfiguration(descriptor_).IsJoint()) {
      return absl::FailedPreconditionError(
          "the members of the range are being changed: retry the split when that is done");
    }
    if (split.child_range_id() == 0) return absl::InvalidArgumentError("the child has no id");
    split.set_child_leader_replica_id(self_.value());
    command.body = absl::Cord(split.SerializeAsString());
  }
  // A committed command that does not parse would stop every member. Protobuf writes text that is
  // not UTF-8, but refuses to read it.
  if (request.operation == kv::Operation::kMeta &&
      !storage::v1::MetaCommand().ParseFromString(std::string(request.body))) {
    return absl::InvalidArgumentError(
        "the command of the meta range does not parse, perhaps because of text that is not UTF-8");
  }
  if (IsMergeStep(request.operation)) {
    if (absl::Status status = CheckMergeStep(now, request); !status.ok()) return status;
  }
  command.version = context_->versions->Next(highest_version_);
  command.version = std::max(command.version, VersionToExceed(request) + 1);
  return command;
}

std::optional<Response> Replica::RefuseByClock(const kv::Command& command) const {
  if (command.operation == kv::Operation::kPrepare || command.operation == kv::Operation::kClose) {
    if (const uint64_t limit = context_->versions->Limit(); command.version > limit) {
      return RefuseAhead(context_->store, command.version, context_->versions->Now(), limit);
    }
  }
  if (!command.session.has_value()) return std::nullopt;
  const uint64_t issued_ms = command.session->issued_at_ms;
  const uint64_t version_ms = command.version >> 16;
  const int64_t clock_ms = context_->versions->wall_us() / 1000;
  if (issued_ms > version_ms + command.unconfirmed_ms + kv::kClockAheadMaxMs) {
    return Refuse(Outcome::kFailedPrecondition,
                  absl::StrCat("request_id.issued_at_ms is ", issued_ms - version_ms,
                               " ms ahead of the cluster; at most ", kv::kClockAheadMaxMs,
                               " ms are allowed: the client's clock says ", issued_ms,
                               ", that of store ", context_->store.value(), " and its peers ",
                               clock_ms, "; set the one that is wrong; not executed"));
  }
  if (issued_ms + kv::kIssuedAgeMaxMs > version_ms) return std::nullopt;
  // A known client may repeat an older request. The batch for this lookup is never committed.
  kv::IndexedBatch scratch(context_->ports->engine);
  const absl::StatusOr<kv::SessionTable::Admission> admission =
      kv::SessionTable::ForTrial(range().value(), command.version, &scratch)
          .Admit(*command.session);
  if (!admission.ok() || *admission != kv::SessionTable::Admission::kExpired) return std::nullopt;
  return Refuse(
      Outcome::kSessionExpired,
      absl::StrCat("the request_id is older than what is remembered (", kv::kIssuedAgeMaxMs / 60000,
                   " minutes): it was issued at ", issued_ms, " by the client's clock, now it is ",
                   version_ms, " in the range, ", clock_ms, " by the clock of store ",
                   context_->store.value(),
                   " and its peers; whether it was executed is unknown: read before you repeat it "
                   "under another request_id; if it is new, set the clock that is wrong"));
}

// A new leader's versions lie above every version of its log, committed or not: the next leader
// after a crash would otherwise give a smaller version to a later write.
absl::Status Replica::RaiseVersionFloor() {
  const consensus::Core& core = group_->core();
  if (version_floor_term_ == core.term()) return absl::OkStatus();
  rewinds_until_ = Index();
  Index next = std::max(applied(), context_->log->Start(range()).index).Next();
  // Entries that have not reached the log all belong to this term, because a candidate accepts
  // none. They are the first, empty entry and commands whose versions this replica gave.
  const Index last = std::min(core.last_index(), context_->log->Last(range()).index);
  while (next <= last) {
    absl::StatusOr<std::vector<consensus::Entry>> entries =
        context_->log->ReadEntries(range(), next, last, 1 << 20);
    if (!entries.ok()) return entries.status();
    for (const consensus::Entry& entry : *entries) {
      if (entry.type != consensus::EntryType::kCommand) continue;
      absl::StatusOr<kv::Command> command = kv::DecodeCommand(entry.payload);
      if (!command.ok()) return command.status();
      highest_version_ = std::max(highest_version_, command->version);
      if (IsRewind(command->operation, command->body)) rewinds_until_ = last;
    }
    next = entries->back().index.Next();
  }
  version_floor_term_ = core.term();
  return absl::OkStatus();
}

std::optional<Response> Replica::Propose(const ClockReading& now, const Request& request,
                                         Instant arrived, Instant waits_until,
                                         std::vector<Answer>* answers) {
  consensus::Core& core = group_->core();
  if (!core.IsServingLeader(now)) return NotLeader();
  if (MayLackOtherClocks(*context_, core.configuration())) return NotLeader();
  if (auto refusal = RefuseBySeal(context_->store, scope(), request.operation)) return refusal;
  const std::optional<StoreId> full = FindNeededFullStore(*context_, now, core.configuration());
  if (auto refusal = RefuseByDisk(*context_, full, scope(), request)) return refusal;
  if (std::optional<Response> refusal = RefuseBySize(now, request); refusal.has_value()) {
    return refusal;
  }
  if (absl::Status status = RaiseVersionFloor(); !status.ok()) {
    log_failure_ = absl::Status(
        status.code(), absl::StrCat("the log of range ", range().value(),
                                    " could not be read: the store stops: ", status.message()));
    return NotLeader();
  }
  absl::StatusOr<kv::Command> command = MakeCommand(now, request);
  if (!command.ok()) {
    const Outcome outcome = absl::IsInvalidArgument(command.status())
                                ? Outcome::kInvalidArgument
                                : Outcome::kFailedPrecondition;
    return Refuse(outcome, std::string(command.status().message()));
  }
  command->frugal = command->bounded && full.has_value() && context_->history_yields;
  const LeaderVersions leader{highest_version_, applied_.term == core.term().value(),
                              applied() < rewinds_until_};
  if (auto refusal = MindFuture(*context_->versions, leader, descriptor_, scope(), &*command))
    return refusal;
  if (std::optional<Response> refusal = RefuseByClock(*command); refusal.has_value()) {
    refusal->message += ClockAdvice(*context_->versions, highest_version_);
    return refusal;
  }
  if (std::optional<Response> refusal = RefuseByDamage(*command)) return refusal;
  const consensus::ProposeResult result =
      request.early || early_ != nullptr
          ? ProposeInWindow(now, request.early, &*command)
          : core.Propose(now, kv::EncodeCommand(*command), AnnouncementOf(now, *command));
  switch (result.status) {
    case consensus::ProposeStatus::kNotLeader:
      return NotLeader();
    case consensus::ProposeStatus::kOverloaded:
      return Refuse(Outcome::kOverloaded, "the range has too many uncommitted writes; retry later");
    case consensus::ProposeStatus::kChangeUnderWay:
    case consensus::ProposeStatus::kNotReady:
    case consensus::ProposeStatus::kInvalid:
      LOG(FATAL) << "said of configurations only";
    case consensus::ProposeStatus::kAccepted:
      break;
  }
  highest_version_ = std::max(highest_version_, command->version);
  if (IsRewind(command->operation, command->body)) rewinds_until_ = result.index;
  leadership_ended_.reset();
  // Our proposals from an earlier term at or after this index are no longer in this log. They may
  // still commit, if a member that holds them is elected before this term commits anything.
  while (waiters_.size() > waiters_head_ && waiters_.back().index >= result.index) {
    answers->push_back({waiters_.back().completion, OutcomeUnknown()});
    waiters_.pop_back();
  }
  if (request.operation == kv::Operation::kFreeze) waits_until = FreezeDeadline(now, request);
  waiters_.push_back({result.term, result.index, command->origin_sequence, request.operation,
                      request.completion, waits_until, arrived, request.body.size(),
                      command->version});
  RecordLoad(now, request, request.last_key, request.body.size());
  return std::nullopt;
}

void Replica::RecordLoad(const ClockReading& now, const Request& request,
                         absl::string_view last_key, uint64_t bytes) {
  RequestWork work;
  work.operation = request.operation;
  work.writes = kv::IsWrite(request.operation);
  work.bytes = bytes;
  // Requests to the meta range have no keys.
  if (kv::FamilyOf(request.operation) != kv::Family::kMeta) {
    work.first_key = request.first_key;
    work.last_key = last_key;
  }
  if (request.operation == kv::Operation::kBatch) {
    const kv::BatchCount count = kv::CountOperations(request.body);
    work.operations = count.operations;
    work.writes = count.mutations > 0;
    work.batch = &request.body;
  }
  context_->loads->OnRequest(now.boot, range(), work, &load);
}

std::optional<Response> Replica::RefuseBySize(const ClockReading& now, const Request& request) {
  if (load.meter == nullptr || now.boot >= load.meter->full_until) return std::nullopt;
  if (kv::GrowthOf(scope(), request.operation, request.body) == kv::Growth::kNone)
    return std::nullopt;
  // A refused request keeps the meter alive, because the limit would be lost with the meter.
  load.meter->last_request = std::max(load.meter->last_request, now.boot);
  const SizeCap& cap = load.meter->cap;
  Response response = Refuse(
      Outcome::kOverloaded,
      absl::StrCat("range ", range().value(), " holds ", api::SizeText(load.size_bytes),
                   ", its limit is ", api::SizeText(cap.bytes()), " (", SizeCap::kFactor, " times ",
                   cap.is_of_size() ? "what it held when that was set" : "its size threshold",
                   "): it takes no more data until it is split, which happens by itself; "
                   "deletions and reads go on; not executed"));
  response.retry_after = std::chrono::seconds(1);
  return response;
}

Instant Replica::WaiterDeadline(consensus::Duration timeout) const {
  Instant due = LocksDue();
  for (const PendingFreeze& freeze : freezes_) due = std::min(due, freeze.until);
  if (!HasWaiters() || group_ == nullptr || Leads()) return due;
  return leadership_ended_.has_value() ? *leadership_ended_ + timeout : Instant::min();
}

void Replica::ExpireWaiters(const ClockReading& now, consensus::Duration timeout,
                            std::vector<Answer>* answers) {
  if (!HasWaiters()) return;
  if (group_->core().role() == consensus::Role::kLeader) {
    leadership_ended_.reset();
    return;
  }
  if (!leadership_ended_.has_value()) leadership_ended_ = now.boot;
  if (now.boot < *leadership_ended_ + timeout) return;
  AbandonWaiters(answers);
}

void Replica::AbandonWaiters(std::vector<Answer>* answers) {
  for (; waiters_head_ < waiters_.size(); ++waiters_head_) {
    answers->push_back({waiters_[waiters_head_].completion, OutcomeUnknown()});
  }
  waiters_.clear();
  waiters_head_ = 0;
  if (change_.has_value()) answers->push_back({change_->completion, OutcomeUnknown()});
  change_.reset();
}

void Replica::Stop(std::vector<Answer>* answers) {
  EndEarlyWindow();
  AbandonWaiters(answers);
  EndLockQueue(NotLeader(), answers);
  for (PendingRequest& read : reads_) answers->push_back({read.request.completion, NotLeader()});
  for (const PendingFreeze& freeze : freezes_) answers->push_back({freeze.completion, NotLeader()});
  reads_.clear();
  freezes_.clear();
}

}  // namespace rasputin::range
