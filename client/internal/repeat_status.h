// Judges the answer to a write that is repeated because its outcome was unknown.
//
// A refused repeat says nothing about the earlier attempt, so the outcome stays unknown. Only an
// invalid request is refused in every attempt. The functions are pure.

#ifndef RASPUTIN_CLIENT_INTERNAL_REPEAT_STATUS_H_
#define RASPUTIN_CLIENT_INTERNAL_REPEAT_STATUS_H_

#include <string>

#include "absl/status/status.h"

namespace rasputin::client {

// Returns what an unknown outcome may quote of a later error. The text ends before the first clause
// that denies the write or advises a repeat [L-6].
std::string CauseWithoutDenial(const absl::Status& status);

// Returns the status of the write, given that of its repeat.
absl::Status StatusOfRepeat(const absl::Status& status);

// Returns whether another attempt may succeed. It also understands results of StatusOfRepeat.
bool MayPass(const absl::Status& status);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_REPEAT_STATUS_H_
