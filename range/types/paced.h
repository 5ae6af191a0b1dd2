// The refusal of a write that has to wait for an engine.
//
// A front end repeats such a write until its deadline. It knows the refusal by its text. The
// functions are pure.

#ifndef RASPUTIN_RANGE_TYPES_PACED_H_
#define RASPUTIN_RANGE_TYPES_PACED_H_

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "consensus/core/types.h"
#include "range/types/request.h"

namespace rasputin::range {

inline constexpr char kPacedText[] = "flushes or compactions are behind at store ";

inline Response RefusePaced(StoreId store, consensus::Duration retry_after) {
  Response response =
      Refuse(Outcome::kOverloaded,
             absl::StrCat(kPacedText, store.value(),
                          ", so writes wait: write less, or give it a faster disk or more cores "
                          "(--compaction-threads); not executed, retry later"));
  response.retry_after = retry_after;
  return response;
}

inline bool IsPaced(const Response& response) {
  return response.outcome == Outcome::kOverloaded && absl::StartsWith(response.message, kPacedText);
}

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TYPES_PACED_H_
