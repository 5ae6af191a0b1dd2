// Says when a call must be answered, so that the answer reaches its client before the deadline.
//
// The function is pure and thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_CALL_DEADLINE_H_
#define RASPUTIN_SERVER_FRONT_CALLS_CALL_DEADLINE_H_

#include <algorithm>

#include "server/front/routing/front_options.h"

namespace rasputin::server {

// Takes the reserve of FrontOptions::answer_reserve_max off a client's deadline.
inline Instant AnswerBy(const FrontOptions& options, Instant now, Instant deadline) {
  if (deadline <= now || deadline == Instant::max()) return deadline;
  return deadline - std::min((deadline - now) / 10, options.answer_reserve_max);
}

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_CALL_DEADLINE_H_
