// See refusals.h.

#include "range/replica/refusals.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/text/reason.h"
#include "kv/format/key.h"

namespace rasputin::range {

Response RefuseLocked(consensus::Duration retry_after) {
  Response response = Refuse(Outcome::kLocked,
                             "locks of transactions stood in the way; not executed, try again; "
                             "`rasputin explain` shows the locks of a key's range");
  response.retry_after = retry_after;
  return response;
}

Response RefuseAhead(StoreId store, uint64_t version, uint64_t clock, uint64_t limit) {
  constexpr uint64_t kRetryAfterMaxMs = 3'600'000;
  Response response =
      Refuse(Outcome::kClocksDiffer,
             absl::StrCat("version ", version, " is ", (version - clock) >> 16,
                          " ms ahead of the clock of store ", store.value(), ": ",
                          api::PhraseOf(api::Reason::kVersionAhead),
                          ", set the clock that is wrong and try again; not executed"),
             api::Reason::kVersionAhead);
  response.retry_after =
      std::chrono::milliseconds(std::min(((version - limit) >> 16) + 1, kRetryAfterMaxMs));
  return response;
}

Response ToResponse(const kv::Outcome& outcome) {
  Response response;
  response.body = outcome.response;
  response.message = outcome.message;
  response.reason = outcome.reason;
  switch (outcome.code) {
    case kv::OutcomeCode::kOk:
      response.outcome = Outcome::kOk;
      break;
    case kv::OutcomeCode::kInvalidArgument:
      response.outcome = Outcome::kInvalidArgument;
      break;
    case kv::OutcomeCode::kSessionExpired:
      response.outcome = Outcome::kSessionExpired;
      break;
    case kv::OutcomeCode::kResourceExhausted:
      response.outcome = Outcome::kOverloaded;
      break;
    case kv::OutcomeCode::kFailedPrecondition:
      response.outcome = Outcome::kFailedPrecondition;
      break;
    case kv::OutcomeCode::kNotFound:
      response.outcome = Outcome::kNotFound;
      break;
    case kv::OutcomeCode::kAlreadyExists:
      response.outcome = Outcome::kAlreadyExists;
      break;
    case kv::OutcomeCode::kLocked:
      response.outcome = Outcome::kLocked;
      break;
    case kv::OutcomeCode::kHistoryGone: {
      response.outcome = Outcome::kHistoryGone;
      std::string horizon;
      kv::AppendFixed64(outcome.version, &horizon);
      response.body = horizon;
      break;
    }
    case kv::OutcomeCode::kNotClosed:
    case kv::OutcomeCode::kTooLong:
      response.outcome = Outcome::kNotLeader;
      break;
  }
  return response;
}

std::optional<Response> RefuseBySeal(consensus::StoreId leader, const kv::RangeScope& scope,
                                     kv::Operation operation) {
  if (scope.window == nullptr || !scope.window->IsSealed() || !kv::IsOfClients(operation))
    return std::nullopt;
  Response response = Refuse(Outcome::kNotLeader,
                             "a restore has sealed the collection: try again, and see `rasputin "
                             "doctor` if this lasts; not executed");
  response.leader_store = leader;
  response.retry_after = std::chrono::milliseconds(100);
  return response;
}

}  // namespace rasputin::range
