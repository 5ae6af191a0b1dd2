// Runs a branch without writes and without locks.
//
// It is not responsible for trying again (job.h). Nothing here is thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_TRANSACTIONS_READING_H_
#define RASPUTIN_SERVER_FRONT_TRANSACTIONS_READING_H_

#include "server/front/transactions/attempt.h"
#include "server/front/transactions/commit_call.h"
#include "server/front/transactions/plan.h"

namespace rasputin::server {

// Finds the state at one version [T-16]. With `once`, each range is read only once. A failed
// comparison is then as certain as ever, but kDone is only a hint.
Task<AttemptResult> ReadWithoutLocks(Scheduler* scheduler, Dispatcher* dispatcher, Plan* plan,
                                     const AnswerWatch* watch, bool once, Instant deadline);

// Finds the state at one moment [T-96]. With kDone it fills in `interactive`, and the version of
// the votes is 0 unless that state is known to be the one at a version.
Task<AttemptResult> ReadInteractively(Scheduler* scheduler, Dispatcher* dispatcher, Plan* plan,
                                      const AnswerWatch* watch, InteractiveReads* interactive,
                                      Instant deadline);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TRANSACTIONS_READING_H_
