// See request_rules.h.

#include "range/replica/request_rules.h"

#include <algorithm>
#include <chrono>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "api/text/amounts.h"
#include "api/text/reason.h"
#include "kv/engine/value_watch.h"
#include "kv/format/key.h"
#include "kv/range_state/session_table.h"
#include "kv/types/table.h"
#include "range/load/split_rules.h"
#include "range/replica/damaged_values.h"
#include "range/replica/future_versions.h"
#include "range/replica/refusals.h"
#include "range/types/descriptor.h"
#include "range/types/merge.h"
#include "rasputin/storage/v1/txn.pb.h"

namespace rasputin::range {
namespace {

using kv::Operation;

// A merge takes a few round trips.
constexpr consensus::Duration kFrozenRetryAfter = std::chrono::milliseconds(10);

// A resolve cannot be refused, and it reads the rows that it replaces if history is kept by then.
void ReadRowsToBeWritten(const kv::Command& prepare, const kv::IndexedBatch& rows) {
  storage::v1::TxnPart part;
  if (!part.ParseFromString(std::string(prepare.body))) return;
  for (const storage::v1::TxnParticipant& participant : part.participants()) {
    if (participant.has_write()) rows.Get(kv::kDataSpace + participant.key()).IgnoreError();
  }
}

}  // namespace

std::optional<Response> RefuseClosed(const ReplicaState& state, const Request& request) {
  const Operation operation = request.operation;
  if (IsFrozen(state.descriptor) && operation != Operation::kThaw &&
      operation != Operation::kFreeze) {
    Response response = state.NotLeader();
    response.message = absl::StrCat("the range is being merged into range ",
                                    state.descriptor.frozen_by().left_range_id(),
                                    ": retry in a moment; not executed");
    response.retry_after = kFrozenRetryAfter;
    return response;
  }
  // Keys of a dropped collection lie in a range of another one once that has absorbed them: a node
  // that still knows the collection by its name must not write there.
  const bool other_collection =
      !absl::StartsWith(request.first_key, CollectionPrefix(state.descriptor.collection_id()));
  // Checks, resolves and ends pass, because only the log can tell them that no lock is left.
  const bool needs_rows =
      kv::IsOfClients(operation) || kv::HasTrait(operation, kv::Trait::kNeedsRows);
  if (needs_rows && (state.descriptor.dropped() || other_collection) &&
      !IsRewind(operation, request.body)) {
    // A replica that lags may only have missed the split or the claim that created the collection.
    if ((other_collection || state.descriptor.vacant()) &&
        !state.group->core().MayServeRead(state.context->ports->clock->Now())) {
      return state.NotLeader();
    }
    // [T-92] Clients are told to try again.
    if (state.descriptor.replaced() && !other_collection)
      return Refuse(Outcome::kNotFound, api::PhraseOf(api::Reason::kReplaced),
                    api::Reason::kReplaced);
    return Refuse(Outcome::kNotFound, "the collection was dropped");
  }
  return std::nullopt;
}

std::optional<Response> RefuseBySize(const ReplicaState& state, const ClockReading& now,
                                     const Request& request) {
  if (state.load.meter == nullptr || now.boot >= state.load.meter->full_until) return std::nullopt;
  if (kv::GrowthOf(state.scope(), request.operation, request.body) == kv::Growth::kNone)
    return std::nullopt;
  // A refused request keeps the meter alive, because the limit would be lost with the meter.
  state.load.meter->last_request = std::max(state.load.meter->last_request, now.boot);
  const SizeCap& cap = state.load.meter->cap;
  Response response = Refuse(
      Outcome::kOverloaded,
      absl::StrCat("range ", state.range().value(), " holds ", api::SizeText(state.load.size_bytes),
                   ", its limit is ", api::SizeText(cap.bytes()), " (", SizeCap::kFactor, " times ",
                   cap.is_of_size() ? "what it held when that was set" : "its size threshold",
                   "): it takes no more data until it is split, which happens by itself; "
                   "deletions and reads go on; not executed"));
  response.retry_after = std::chrono::seconds(1);
  return response;
}

std::optional<Response> RefuseByClock(const ReplicaState& state, const kv::Command& command) {
  if (command.operation == kv::Operation::kPrepare || command.operation == kv::Operation::kClose) {
    if (const uint64_t limit = state.context->versions->Limit(); command.version > limit) {
      return RefuseAhead(state.context->store, command.version, state.context->versions->Now(),
                         limit);
    }
  }
  if (!command.session.has_value()) return std::nullopt;
  const uint64_t issued_ms = command.session->issued_at_ms;
  const uint64_t version_ms = command.version >> 16;
  const int64_t clock_ms = state.context->versions->wall_us() / 1000;
  if (issued_ms > version_ms + command.unconfirmed_ms + kv::kClockAheadMaxMs) {
    return Refuse(Outcome::kFailedPrecondition,
                  absl::StrCat("request_id.issued_at_ms is ", issued_ms - version_ms,
                               " ms ahead of the cluster; at most ", kv::kClockAheadMaxMs,
                               " ms are allowed: the client's clock says ", issued_ms,
                               ", that of store ", state.context->store.value(), " and its peers ",
                               clock_ms, "; set the one that is wrong; not executed"));
  }
  if (issued_ms + kv::kIssuedAgeMaxMs > version_ms) return std::nullopt;
  // A known client may repeat an older request. The batch for this lookup is never committed.
  kv::IndexedBatch scratch(state.context->ports->engine);
  const absl::StatusOr<kv::SessionTable::Admission> admission =
      kv::SessionTable::ForTrial(state.range().value(), command.version, &scratch)
          .Admit(*command.session);
  if (!admission.ok() || *admission != kv::SessionTable::Admission::kExpired) return std::nullopt;
  return Refuse(
      Outcome::kSessionExpired,
      absl::StrCat("the request_id is older than what is remembered (", kv::kIssuedAgeMaxMs / 60000,
                   " minutes): it was issued at ", issued_ms, " by the client's clock, now it is ",
                   version_ms, " in the range, ", clock_ms, " by the clock of store ",
                   state.context->store.value(),
                   " and its peers; whether it was executed is unknown: read before you repeat it "
                   "under another request_id; if it is new, set the clock that is wrong"));
}

// A logged command that needs a lost value would stop the whole range. So it is tried out first, on
// a batch that is never written.
std::optional<Response> RefuseByDamage(ReplicaState* state, const kv::Command& command) {
  if (!state->context->damaged->Touches(state->descriptor)) return std::nullopt;
  const bool reads_rows = kv::IsOfClients(command.operation) ||
                          command.operation == kv::Operation::kClose ||
                          kv::FamilyOf(command.operation) == kv::Family::kClientLeases;
  // While the engine stalls, the store refuses all writes anyway.
  if (!reads_rows || !state->IsWritten()) return std::nullopt;
  RangeData data(&state->descriptor, state->scope().floor);
  if (!data.Load(state->context->ports->engine).ok()) return std::nullopt;
  kv::IndexedBatch scratch(state->context->ports->engine);
  kv::ValueWatch watch;
  data.Apply(state->context->turn_began, state->group->core().term(), command, &scratch)
      .IgnoreError();
  if (command.operation == kv::Operation::kPrepare) ReadRowsToBeWritten(command, scratch);
  if (watch.failure().ok()) return std::nullopt;
  return state->RefuseUnreadable(watch);
}

}  // namespace rasputin::range
