// Says what follows from the error of one attempt, by the table of [L-5].
//
// AttemptJudge adds what depends on earlier attempts and on the time. The functions are pure.

#ifndef RASPUTIN_CLIENT_INTERNAL_ERROR_TABLE_H_
#define RASPUTIN_CLIENT_INTERNAL_ERROR_TABLE_H_

#include "api/route/retry_policy.h"
#include "client/status.h"

namespace rasputin::client {

// Unlike FailureOf, it speaks of one attempt, after whose timeout the call may still have time.
api::Failure FailureOfAttempt(const CallError& error);

// Returns whether calls that any node can answer should go to another node from now on.
bool MovesOn(const CallError& error);

// Returns whether the error counts towards an outage [L-23]. A conflict and a refusal of the
// request itself show that the cluster works.
bool IsSignOfOutage(const CallError& error);
// This is the cause of an outage in which no attempt can be sent.
inline constexpr char kNoConnection[] = "no connection could be made";

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_ERROR_TABLE_H_
