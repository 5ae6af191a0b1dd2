// See replica_proposer.h.

#include "range/replica/replica_proposer.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kv/collection_type.h"
#include "kv/range_state/session_table.h"
#include "kv/txn/txn_commands.h"
#include "kv/types/table.h"
#include "range/async/leader_only_window.h"
#include "range/replica/disk_rules.h"
#include "range/replica/future_versions.h"
#include "range/replica/member_change.h"
#include "range/replica/refusals.h"
#include "range/replica/request_rules.h"
#include "range/types/descriptor.h"
#include "range/types/merge.h"
#include "rasputin/storage/v1/history.pb.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range {
namespace {

using consensus::Index;
using consensus::Instant;
using consensus::ProposeStatus;
using kv::Operation;

// After a read that a follower might have served, commits are announced at once for this long.
constexpr consensus::Duration kFollowersReadFor = std::chrono::seconds(10);

// Nobody waits for the answer to a close on demand, because the reads watch the floor.
class Unawaited final : public Completion {
 public:
  void Done(Response) override {}
};
Unawaited unawaited;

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

// Returns the version above which the request asks its command to lie.
uint64_t VersionToExceed(const Request& request) {
  if (request.operation == kv::Operation::kResolve) {
    return kv::VersionToExceed(request.operation, request.body);
  }
  if (request.operation != kv::Operation::kClose) return 0;
  storage::v1::CloseCommand close;
  return close.ParseFromString(std::string(request.body)) && close.at() > 0 ? close.at() - 1 : 0;
}

// Returns whether the applied session table has seen none of the command's sequences.
bool IsNew(RangeId range, const kv::Command& command, const kv::LeaderOnlyAck& answer,
           kv::Engine* engine) {
  if (!command.session.has_value()) return true;
  kv::IndexedBatch scratch(engine);
  auto sessions = kv::SessionTable::ForTrial(range.value(), command.version, &scratch);
  std::string remembered;
  const std::vector<kv::RequestId> ids = IdsUsedBy(command, answer);
  return std::all_of(ids.begin(), ids.end(), [&](const kv::RequestId& id) {
    // An older request needs its client's row, which an earlier command may still drop.
    if (id.issued_at_ms + kv::kIssuedAgeMaxMs <= command.version >> 16) return false;
    const auto admission = sessions.Admit(id);
    if (!admission.ok() || *admission != kv::SessionTable::Admission::kAdmitted) return false;
    const auto lookup = sessions.Lookup(id.sequence, command.operation, &remembered);
    return lookup.ok() && *lookup == kv::SessionTable::LookupResult::kNew;
  });
}

}  // namespace

ReplicaProposer::ReplicaProposer(ReplicaState* state, Proposals* proposals)
    : state_(state), context_(state->context), proposals_(proposals) {}

ReplicaProposer::~ReplicaProposer() = default;

std::optional<Response> ReplicaProposer::Propose(const ClockReading& now, const Request& request,
                                                 Instant arrived, Instant waits_until,
                                                 std::vector<Answer>* answers) {
  consensus::Core& core = state_->group->core();
  if (!core.IsServingLeader(now)) return state_->NotLeader();
  if (MayLackOtherClocks(*context_, core.configuration())) return state_->NotLeader();
  if (auto refusal = RefuseBySeal(context_->store, state_->scope(), request.operation))
    return refusal;
  const std::optional<StoreId> full = FindNeededFullStore(*context_, now, core.configuration());
  if (auto refusal = RefuseByDisk(*context_, full, state_->scope(), request)) return refusal;
  if (std::optional<Response> refusal = RefuseBySize(*state_, now, request); refusal.has_value()) {
    return refusal;
  }
  if (absl::Status status = RaiseVersionFloor(); !status.ok()) {
    state_->log_failure = absl::Status(
        status.code(), absl::StrCat("the log of range ", state_->range().value(),
                                    " could not be read: the store stops: ", status.message()));
    return state_->NotLeader();
  }
  absl::StatusOr<kv::Command> command = MakeCommand(now, request);
  if (!command.ok()) {
    const Outcome outcome = absl::IsInvalidArgument(command.status())
                                ? Outcome::kInvalidArgument
                                : Outcome::kFailedPrecondition;
    return Refuse(outcome, std::string(command.status().message()));
  }
  command->frugal = command->bounded && full.has_value() && context_->history_yields;
  const LeaderVersions leader{state_->highest_version,
                              state_->last_applied.term == core.term().value(),
                              state_->applied() < rewinds_until_};
  if (auto refusal =
          MindFuture(*context_->versions, leader, state_->descriptor, state_->scope(), &*command))
    return refusal;
  if (std::optional<Response> refusal = RefuseByClock(*state_, *command); refusal.has_value()) {
    refusal->message += ClockAdvice(*context_->versions, state_->highest_version);
    return refusal;
  }
  if (std::optional<Response> refusal = RefuseByDamage(state_, *command)) return refusal;
  const consensus::ProposeResult result =
      request.early || leader_only_ != nullptr
          ? ProposeInWindow(now, request.early, &*command)
          : core.Propose(now, kv::EncodeCommand(*command), AnnouncementOf(now, *command));
  switch (result.status) {
    case consensus::ProposeStatus::kNotLeader:
      return state_->NotLeader();
    case consensus::ProposeStatus::kOverloaded:
      return Refuse(Outcome::kOverloaded, "the range has too many uncommitted writes; retry later");
    case consensus::ProposeStatus::kChangeUnderWay:
    case consensus::ProposeStatus::kNotReady:
    case consensus::ProposeStatus::kInvalid:
      LOG(FATAL) << "said of configurations only";
    case consensus::ProposeStatus::kAccepted:
      break;
  }
  state_->highest_version = std::max(state_->highest_version, command->version);
  if (IsRewind(command->operation, command->body)) rewinds_until_ = result.index;
  if (request.operation == kv::Operation::kFreeze) {
    waits_until = std::min(request.deadline, now.boot + 2 * context_->lease_duration);
  }
  request.completion->OnPhase(now.boot, Phase::kReplication);
  proposals_->Add({result.term, result.index, command->origin_sequence, request.operation,
                   request.completion, waits_until, arrived, request.body.size(), command->version},
                  answers);
  state_->RecordLoad(now, request, request.last_key, request.body.size());
  return std::nullopt;
}

absl::StatusOr<kv::Command> ReplicaProposer::MakeCommand(const ClockReading& now,
                                                         const Request& request) {
  kv::Command command;
  command.generation = state_->descriptor.generation();
  command.origin = context_->store.value();
  command.origin_sequence = context_->next_origin_sequence++;
  command.session = request.id;
  command.bounded = true;
  command.unconfirmed_ms = context_->versions->LoneJumpMs();
  command.unlimited = kv::IsOfKeyspaces(request.operation);
  command.fingerprinted = !command.unlimited;
  command.operation = request.operation;
  command.body = request.body;
  command.has_checksum = true;
  if (request.operation == kv::Operation::kSplit) {
    storage::v1::SplitCommand split;
    if (!split.ParseFromString(std::string(request.body))) {
      return absl::InvalidArgumentError("the split request does not parse");
    }
    if (absl::Status status = ValidateSplit(
            state_->descriptor, absl::string_view(split.split_key()), split.child_collection_id());
        !status.ok()) {
      return status;
    }
    if (ToConfiguration(state_->descriptor).IsJoint()) {
      return absl::FailedPreconditionError(
          "the members of the range are being changed: retry the split when that is done");
    }
    if (split.child_range_id() == 0) return absl::InvalidArgumentError("the child has no id");
    split.set_child_leader_replica_id(state_->self.value());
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
  command.version = context_->versions->Next(state_->highest_version);
  command.version = std::max(command.version, VersionToExceed(request) + 1);
  return command;
}

absl::Status ReplicaProposer::CheckMergeStep(const ClockReading& now, const Request& request) {
  const absl::StatusOr<RangeDescriptor> after =
      AfterMergeStep(state_->descriptor, request.operation, std::string(request.body));
  if (!after.ok()) return after.status();
  if (request.operation == Operation::kMergeBegin) {
    // After a split at the former bound, an old route shows an absorbed range as the neighbour.
    const uint64_t right = after->merge().right_range_id();
    const auto record = context_->ports->engine->Get(kv::AbsorbedKey(right));
    if (!record.ok()) return record.status();
    if (record->has_value()) {
      return absl::FailedPreconditionError(
          absl::StrCat("range ", right, " was absorbed already: look at the ranges again"));
    }
    // A store that skipped the merge by a snapshot may have a leftover in place of the record. No
    // freeze comes before its note, so a new note for an earlier generation is out of date.
    const ReplicaState* local = context_->find(RangeId(right));
    if (!state_->descriptor.has_merge() && local != nullptr && IsFrozen(local->descriptor) &&
        local->descriptor.generation() > after->merge().right_generation()) {
      return absl::FailedPreconditionError(
          absl::StrCat("range ", right, " is frozen already: look at the ranges again"));
    }
  }
  if (request.operation == Operation::kMerge) {
    // The version of the merge lies above all that the right range gave, and so do later ones.
    const uint64_t floor = FreezeOf(request.body).version_floor();
    state_->highest_version = std::max(state_->highest_version, floor);
  }
  if (request.operation != Operation::kFreeze) return absl::OkStatus();
  // No configuration may follow the freeze in the log. So none may be under way now, and
  // ChangeMembers begins none later.
  const consensus::Core& core = state_->group->core();
  if (proposals_->HasChange() || !(core.configuration() == ToConfiguration(state_->descriptor))) {
    return absl::FailedPreconditionError(
        "the members of the range are being changed: retry the merge when that is done");
  }
  // Every member has to have the freeze, so none may be away.
  for (const consensus::MemberProgress& member : core.ListProgress(now)) {
    if (member.supported && !member.needs_snapshot) continue;
    const consensus::Member* named = core.configuration().Find(member.id);
    return absl::FailedPreconditionError(
        absl::StrCat("store ", named == nullptr ? 0 : named->store.value(),
                     " is away or lags behind: a range is merged when all its replicas take part"));
  }
  return absl::OkStatus();
}

// A new leader's versions lie above every version of its log, committed or not: the next leader
// after a crash would otherwise give a smaller version to a later write.
absl::Status ReplicaProposer::RaiseVersionFloor() {
  const consensus::Core& core = state_->group->core();
  if (version_floor_term_ == core.term()) return absl::OkStatus();
  rewinds_until_ = Index();
  Index next = std::max(state_->applied(), context_->log->Start(state_->range()).index).Next();
  // Entries that have not reached the log all belong to this term, because a candidate accepts
  // none. They are the first, empty entry and commands whose versions this replica gave.
  const Index last = std::min(core.last_index(), context_->log->Last(state_->range()).index);
  while (next <= last) {
    absl::StatusOr<std::vector<consensus::Entry>> entries =
        context_->log->ReadEntries(state_->range(), next, last, 1 << 20);
    if (!entries.ok()) return entries.status();
    for (const consensus::Entry& entry : *entries) {
      if (entry.type != consensus::EntryType::kCommand) continue;
      absl::StatusOr<kv::Command> command = kv::DecodeCommand(entry.payload);
      if (!command.ok()) return command.status();
      state_->highest_version = std::max(state_->highest_version, command->version);
      if (IsRewind(command->operation, command->body)) rewinds_until_ = last;
    }
    next = entries->back().index.Next();
  }
  version_floor_term_ = core.term();
  return absl::OkStatus();
}

// Nobody waits for followers to apply a change of rows or locks, unless they have readers.
consensus::Announce ReplicaProposer::AnnouncementOf(const ClockReading& now,
                                                    const kv::Command& command) const {
  const bool on_items = kv::IsOfItems(command.operation);
  const bool on_rows = on_items || kv::IsOfKeys(command.operation);
  const bool has_readers = (on_items && kv::TypeOf(state_->scope()).IsReadAtFollowers()) ||
                           now.boot < followers_read_until_ ||
                           state_->data.window().IsOpen(command.version);
  return on_rows && !has_readers ? consensus::Announce::kLazily : consensus::Announce::kAtOnce;
}

void ReplicaProposer::OnStaleRead(const ClockReading& now) {
  followers_read_until_ = now.boot + kFollowersReadFor;
}

std::optional<Response> ReplicaProposer::CloseAt(const ClockReading& now, uint64_t version,
                                                 std::vector<Answer>* answers) {
  if (state_->scope().floor >= version) return std::nullopt;
  // Any command closes the range at its version. Those of earlier terms may be lost.
  const Proposal* last = proposals_->last();
  if (last != nullptr && state_->Leads() && last->term == state_->group->core().term()) {
    if (last->version >= version || last->completion == &unawaited) return std::nullopt;
  }
  storage::v1::CloseCommand close;
  close.set_at(version);
  Request request;
  request.operation = Operation::kClose;
  request.body = close.SerializeAsString();
  request.completion = &unawaited;
  std::optional<Response> refusal = Propose(now, request, now.boot, now.boot, answers);
  if (!refusal.has_value()) ++context_->closes_on_demand;
  return refusal;
}

absl::Status ReplicaProposer::ChangeMembers(const ClockReading& now, const ReplicaChange& change,
                                            Completion* completion, std::vector<Answer>* answers) {
  consensus::Core& core = state_->group->core();
  const consensus::Configuration& current = core.configuration();
  if (!state_->Leads()) return StatusOfChange(ProposeStatus::kNotLeader);
  if (IsMerging(state_->descriptor) || IsFrozen(state_->descriptor) || proposals_->HasMergeStep()) {
    return absl::UnavailableError(
        "the range is being merged with a neighbour: retry when that is done");
  }
  if (proposals_->HasChange() || current.IsJoint())
    return StatusOfChange(ProposeStatus::kChangeUnderWay);
  const absl::StatusOr<consensus::Configuration> target =
      ChangedMembers(state_->descriptor, current, change);
  if (!target.ok()) return target.status();
  // The change is done only if it is applied, because the core's configuration may be uncommitted.
  if (*target == current && current == ToConfiguration(state_->descriptor) &&
      core.IsServingLeader(now)) {
    Response response;
    response.descriptors.push_back(state_->descriptor);
    answers->push_back({completion, std::move(response)});
    return absl::OkStatus();
  }
  const consensus::ProposeResult result = core.ProposeConfiguration(now, *target);
  if (result.status != ProposeStatus::kAccepted) return StatusOfChange(result.status);
  proposals_->AddChange({result.term, result.index}, completion);
  return absl::OkStatus();
}

consensus::ProposeResult ReplicaProposer::ProposeInWindow(const ClockReading& now,
                                                          bool wants_leader_only,
                                                          kv::Command* command) {
  consensus::Core& core = state_->group->core();
  kv::Engine* const engine = context_->ports->engine;
  if (leader_only_ == nullptr || leader_only_->term() != core.term()) {
    EndLeaderOnlyWindow();
    leader_only_ = std::make_unique<LeaderOnlyWindow>(state_->range(), core.term(),
                                                      state_->applied(), context_->early);
  }
  std::optional<kv::LeaderOnlyAck> answer;
  // A lone voter is its own quorum.
  if (wants_leader_only && core.configuration().voters.size() > 1 &&
      kv::TypeOf(state_->scope()).Owns(command->operation)) {
    answer = kv::TypeOf(state_->scope()).AckLeaderOnly(state_->scope(), *command, *engine);
  }
  const bool is_leader_only =
      answer.has_value() && state_->IsWritten() && state_->scope().locks == nullptr &&
      leader_only_->Admits(now.boot, core.last_index(), *command, *answer) &&
      IsNew(state_->range(), *command, *answer, engine);
  leader_only_->Mark(is_leader_only ? answer->writes : 0, command);
  const consensus::ProposeResult result =
      core.Propose(now, kv::EncodeCommand(*command), AnnouncementOf(now, *command));
  if (result.status == consensus::ProposeStatus::kAccepted) {
    leader_only_->OnProposed(now.boot, result.index, *command, std::move(answer));
  }
  return result;
}

void ReplicaProposer::TendLeaderOnly(const ClockReading& now, std::vector<Answer>* answers) {
  if (leader_only_ == nullptr) return;
  const consensus::Core& core = state_->group->core();
  if (!state_->Leads() || core.term() != leader_only_->term()) return EndLeaderOnlyWindow();
  if (!core.MayServeRead(now)) return;
  const auto give = [&](consensus::Index index, std::string body) {
    proposals_->AckLeaderOnly(index, std::move(body), answers);
  };
  leader_only_->Answer(now.boot, core.commit_index(), state_->group->DurableIndex(), give);
}

consensus::Instant ReplicaProposer::LeaderOnlySince() const {
  return leader_only_ == nullptr ? consensus::Instant::max() : leader_only_->since();
}

void ReplicaProposer::EndLeaderOnlyWindow() {
  if (leader_only_ != nullptr) leader_only_->End();
  leader_only_.reset();
}

void ReplicaProposer::OnCommitted() {
  if (leader_only_ != nullptr) leader_only_->OnApplied(state_->applied());
}

}  // namespace rasputin::range
