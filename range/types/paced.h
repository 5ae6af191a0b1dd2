// The refusal of a write that has to wait for an engine or for a new copy.
//
// A front end repeats such a write until its deadline. The functions are pure.

#ifndef RASPUTIN_RANGE_TYPES_PACED_H_
#define RASPUTIN_RANGE_TYPES_PACED_H_

#include "absl/strings/str_cat.h"
#include "api/text/reason.h"
#include "consensus/core/types.h"
#include "range/types/request.h"

namespace rasputin::range {

inline Response RefusePaced(StoreId store, consensus::Duration retry_after) {
  Response response =
      Refuse(Outcome::kOverloaded,
             absl::StrCat(api::PhraseOf(api::Reason::kEngineBehind), store.value(),
                          ", so writes wait: write less, or give it a faster disk or more cores "
                          "(--compaction-threads); not executed, retry later"),
             api::Reason::kEngineBehind);
  response.retry_after = retry_after;
  return response;
}

inline Response RefuseForCopy(StoreId store, consensus::Duration retry_after) {
  Response response = Refuse(
      Outcome::kOverloaded,
      absl::StrCat(api::PhraseOf(api::Reason::kCopyBehind), store.value(),
                   ", so writes wait: write less until it is done; not executed, retry later"),
      api::Reason::kCopyBehind);
  response.retry_after = retry_after;
  return response;
}

inline bool IsPaced(const Response& response) {
  return response.outcome == Outcome::kOverloaded &&
         (response.reason == api::Reason::kEngineBehind ||
          response.reason == api::Reason::kCopyBehind);
}

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TYPES_PACED_H_
