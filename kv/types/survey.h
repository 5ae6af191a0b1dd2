// Finds the size and the split keys of a range of any type.
//
// The functions change nothing. An error status means an engine failure or damage [H-18].

#ifndef RASPUTIN_KV_TYPES_SURVEY_H_
#define RASPUTIN_KV_TYPES_SURVEY_H_

#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "kv/engine/engine.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/outcome.h"
#include "kv/range_state/range_scope.h"

namespace rasputin::kv {

// [E-17] Takes a CollectionType, and returns whether one range holds all of such a collection.
bool IsNeverSplit(int id);

// [C-9] Returns `user_key` if the type allows a range to begin there, or else such a key nearby.
// `user_key` is any string within the range. The result may lie outside of it.
absl::StatusOr<std::string> NearestSplitKey(const RangeScope& scope, absl::string_view user_key,
                                            const IndexedBatch& rows);

// Answers an encoded storage.v1.SurveyRead. If the type keeps count of its bytes, an estimate and a
// count both give that number.
absl::StatusOr<Outcome> Survey(const RangeScope& scope, const absl::Cord& request, Engine* engine);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TYPES_SURVEY_H_
