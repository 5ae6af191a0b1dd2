// The refusal of a write that has to wait for an engine or for a new copy.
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
inline constexpr char kPacedForCopyText[] = "a new copy of the range is catching up at store ";

inline Response RefusePaced(StoreId store, consensus::Duration retry_after) {
  Response response =
      Refuse(Outcome::kOverloaded,
             absl::StrCat(kPacedText, store.value(),
                          ", so writes wait: write less, or give it a faster disk or more cores "
                          "(--compaction-threads); not executed, retry later"));
  response.retry_after = retry_after;
  return response;
}

inline Response RefuseForCopy(StoreId store, consensus::Duration retry_after) {
  Response response = Refuse(
      Outcome::kOverloaded,
      absl::StrCat(kPacedForCopyText, store.value(),
                   ", so writes wait: write less until it is done; not executed, retry later"));
  response.retry_after = retry_after;
  return response;
}

inline bool IsPaced(const Response& response) {
  return response.outcome == Outcome::kOverloaded &&
         (absl::StartsWith(response.message, kPacedText) ||
          absl::StartsWith(response.message, kPacedForCopyText));
}

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TYPES_PACED_H_
