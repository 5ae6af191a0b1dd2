// See replica_state.h.

#include "range/replica/replica_state.h"

#include <glog/logging.h>

#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/text/reason.h"
#include "kv/pairs/fields.h"
#include "kv/range_state/slice.h"
#include "range/replica/damaged_values.h"
#include "range/replica/integrity_book.h"
#include "range/types/descriptor.h"

namespace rasputin::range {
namespace {

// A repair takes one round trip. The front end backs off from this time on.
constexpr consensus::Duration kRepairRetryAfter = std::chrono::milliseconds(5);
// A follower with more committed entries than this left to apply serves no changes.
constexpr uint64_t kEntriesBehindMax = 4096;

ReplicaId SelfIn(const RangeDescriptor& descriptor, StoreId store) {
  for (const auto& replica : descriptor.replicas()) {
    if (replica.store_id() == store.value()) return ReplicaId(replica.replica_id());
  }
  LOG(FATAL) << "store " << store << " is no member of range " << descriptor.range_id();
}

}  // namespace

ReplicaState::ReplicaState(ReplicaContext* shared, RangeDescriptor stored_descriptor,
                           const kv::AppliedState& stored)
    : context(shared),
      self(SelfIn(stored_descriptor, shared->store)),
      descriptor(std::move(stored_descriptor)),
      data(&descriptor, stored.version_floor),
      last_applied(stored),
      highest_version(stored.version_floor),
      log_failure(data.Load(shared->ports->engine)) {
  log_failure.Update(context->integrity->Load(range(), *context->ports->engine));
  data.SetTerm(stored.term);
  data.SetUnslicedKeysMax(2 * context->slice_rows);
  data.sessions().verifies = context->verifies_sessions;
  data.sessions().budget = context->session_budget;
  data.read_sets().SetMemory(&context->read_sets);
  const auto progress = kv::ReadSliceProgress(range().value(), *context->ports->engine);
  log_failure.Update(progress.status());
  if (progress.ok()) half_applied = consensus::Index(progress->index);
}

StoreId ReplicaState::LeaderStore() const {
  return group == nullptr ? StoreId() : group->core().leader_store_hint();
}

Response ReplicaState::NotLeader() const {
  Response response = Refuse(Outcome::kNotLeader, "no leader of the range has answered: try again");
  response.leader_store = LeaderStore();
  return response;
}

Response ReplicaState::Mismatch() const {
  Response response = Refuse(Outcome::kRangeMismatch, "");
  response.descriptors.push_back(descriptor);
  return response;
}

Response ReplicaState::RefuseHalted() const {
  Response response = NotLeader();
  response.message =
      absl::StrCat("store ", context->store.value(), " has ", api::PhraseOf(api::Reason::kHalted),
                   " its replica of range ", range().value(),
                   ": `rasputin doctor` says what to do; not executed");
  response.reason = api::Reason::kHalted;
  return response;
}

Response ReplicaState::RefuseUnreadable(const kv::ValueWatch& watch) {
  context->damaged->Meet(watch);
  return RefuseForValue(watch.key());
}

// Front ends of all versions repeat a request after kNotLeader, and turn to the leader if a
// follower says it.
Response ReplicaState::RefuseForValue(const std::string& key) const {
  if (Leads() && context->damaged->IsLost(key)) {
    return Refuse(
        Outcome::kDataLoss,
        absl::StrCat("a large value is damaged at every member of range ", range().value(),
                     apply_state.Is(ApplyState::kBlocked)
                         ? ", which cannot go on without it: put one of its bulk "
                           "files back, or restore the collection from a backup"
                         : ": set its key anew, while the collection keeps no history and has no "
                           "snapshot or subscriber"));
  }
  Response response = NotLeader();
  response.message = absl::StrCat(
      "store ", context->store.value(), " cannot read a large value of range ", range().value(),
      " and asks the other members for it: retry, and start those that are down; not executed");
  response.retry_after = kRepairRetryAfter;
  return response;
}

std::optional<Response> ReplicaState::RefuseChanges(const ClockReading& now, const Request& request,
                                                    bool leader_only) {
  if (apply_state.Is(ApplyState::kHalted)) return RefuseHalted();
  if (request.generation.value() != descriptor.generation()) return Mismatch();
  if (applied() < half_applied) return NotLeader();
  const consensus::Core& core = group->core();
  if (core.MayServeRead(now)) return std::nullopt;
  // A follower's changes are never wrong, but a subscriber must not wait where none will come.
  const StoreId leader = LeaderStore();
  const bool follows = leader.IsSet() && FindReplica(descriptor, self) != nullptr &&
                       !context->leases->HeldSupportFrom(leader).until.EndedForHolder(now) &&
                       core.commit_index().value() <= last_applied.index + kEntriesBehindMax;
  if (leader_only || !follows) return NotLeader();
  return std::nullopt;
}

void ReplicaState::RecordLoad(const ClockReading& now, const Request& request,
                              absl::string_view last_key, uint64_t bytes) {
  RequestWork work;
  work.operation = request.operation;
  work.writes = kv::IsWrite(request.operation);
  work.bytes = bytes;
  work.body = &request.body;
  work.collection_type = descriptor.collection_type();
  // Requests to the meta range have no keys.
  if (kv::FamilyOf(request.operation) != kv::Family::kMeta) {
    work.first_key = request.first_key;
    work.last_key = last_key;
  }
  if (request.operation == kv::Operation::kBatch ||
      request.operation == kv::Operation::kBatchRead) {
    const kv::BatchCount count = kv::CountOperations(request.body);
    work.operations = count.operations;
    work.writes = count.mutations > 0;
    work.batch = &request.body;
  }
  context->loads->OnRequest(now.boot, range(), work, &load);
}

}  // namespace rasputin::range
