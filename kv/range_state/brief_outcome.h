// Takes the values out of a remembered response [H-22].
//
// The function is pure, and accepts any bytes.

#ifndef RASPUTIN_KV_RANGE_STATE_BRIEF_OUTCOME_H_
#define RASPUTIN_KV_RANGE_STATE_BRIEF_OUTCOME_H_

#include <string>

#include "absl/strings/string_view.h"
#include "kv/format/command.h"

namespace rasputin::kv {

// Returns the response of a compare-and-set, a delete or a commit with `value_omitted` in place of
// each value. Other responses stay as they are.
std::string BriefOutcome(Operation kind, absl::string_view outcome);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_RANGE_STATE_BRIEF_OUTCOME_H_
