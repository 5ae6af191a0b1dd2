// Finds the highest version that an answer of KvService shows, and waits until it is past [T-26].
//
// The caller decides whether the collection asks for that. The function is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_KV_ORDERED_ANSWER_H_
#define RASPUTIN_SERVER_FRONT_CALLS_KV_ORDERED_ANSWER_H_

#include "kv/format/command.h"
#include "server/front/history/real_time_order.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

// Returns a callback that passes a range's answer to `done` after that wait. Errors do not wait.
Dispatcher::Done InRealTimeOrder(RealTimeOrder* order, kv::Operation operation,
                                 Dispatcher::Done done);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_KV_ORDERED_ANSWER_H_
