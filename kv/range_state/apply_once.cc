// See apply_once.h.

#include "kv/range_state/apply_once.h"

#include <string>
#include <utility>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"

namespace rasputin::kv {
namespace {

std::optional<Outcome> RefuseCommand(OutcomeCode code, std::string message) {
  return Outcome{code, {}, std::move(message)};
}

std::optional<Outcome> SessionExpired() {
  return RefuseCommand(
      OutcomeCode::kSessionExpired,
      absl::StrCat("the request_id is older than what is remembered (", kIssuedAgeMaxMs / 60000,
                   " minutes, ", kSessionSlots,
                   " sequences per client, none below its acked_below): whether it was "
                   "executed is unknown"));
}

}  // namespace

// Two requests with one id can both be executed, at the same time or in ranges that merge later.
// Only one answer is kept then, so the refusal says nothing about earlier copies.
Outcome RefuseReusedId() {
  return {OutcomeCode::kInvalidArgument,
          {},
          "the request_id was used before for a request of another kind, or with other keys or "
          "values: choose a new random client_id at each start of your program, and a new sequence "
          "for each request. This call has changed nothing, but if it is a repeat, read whether an "
          "earlier copy was executed"};
}

absl::StatusOr<std::optional<Outcome>> AdmitSession(const RequestId& id, uint64_t version,
                                                    SessionTable* sessions) {
  const absl::StatusOr<SessionTable::Admission> admission = sessions->Admit(id);
  if (!admission.ok()) return admission.status();
  if (*admission == SessionTable::Admission::kAdmitted) return std::optional<Outcome>();
  if (*admission == SessionTable::Admission::kExpired) return SessionExpired();
  return RefuseCommand(
      OutcomeCode::kFailedPrecondition,
      absl::StrCat("request_id.issued_at_ms is ", id.issued_at_ms - (version >> 16),
                   " ms ahead of the cluster; at most ", kClockAheadMaxMs,
                   " ms are allowed: set the client's clock"));
}

absl::StatusOr<std::optional<Outcome>> AnswerRepeat(uint64_t sequence, Operation operation,
                                                    SessionTable* sessions, uint32_t fingerprint) {
  std::string remembered;
  const absl::StatusOr<SessionTable::LookupResult> lookup =
      sessions->Lookup(sequence, operation, &remembered, fingerprint);
  if (!lookup.ok()) return lookup.status();
  switch (*lookup) {
    case SessionTable::LookupResult::kNew:
      return std::optional<Outcome>();
    case SessionTable::LookupResult::kForgotten:
      return SessionExpired();
    case SessionTable::LookupResult::kMismatch:
      return std::optional<Outcome>(RefuseReusedId());
    case SessionTable::LookupResult::kRepeat:
      break;
  }
  return std::optional<Outcome>(Outcome{OutcomeCode::kOk, absl::Cord(std::move(remembered)), {}});
}

absl::StatusOr<Outcome> ApplyOnce(const RangeScope& scope, uint64_t version, Operation operation,
                                  const std::optional<RequestId>& id, IndexedBatch* batch,
                                  absl::FunctionRef<absl::StatusOr<Outcome>()> execute,
                                  uint32_t fingerprint) {
  if (!id.has_value()) return execute();
  SessionTable sessions(scope, version, batch);
  absl::StatusOr<std::optional<Outcome>> known = AdmitSession(*id, version, &sessions);
  if (known.ok() && !known->has_value())
    known = AnswerRepeat(id->sequence, operation, &sessions, fingerprint);
  if (!known.ok()) return known.status();
  if (known->has_value()) return **std::move(known);
  absl::StatusOr<Outcome> outcome = execute();
  if (outcome.ok() && outcome->code == OutcomeCode::kOk) {
    sessions.Remember(id->sequence, operation, outcome->response.Flatten(), fingerprint);
  }
  return outcome;
}

}  // namespace rasputin::kv
