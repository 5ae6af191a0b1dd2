// Answers the reads of objects, each with bounded work.
//
// The function is deterministic. An error status means an engine failure or damage [H-18].

#ifndef RASPUTIN_KV_OBJECT_OBJECT_READS_H_
#define RASPUTIN_KV_OBJECT_OBJECT_READS_H_

#include "absl/status/statusor.h"
#include "kv/engine/engine.h"
#include "kv/format/outcome.h"
#include "kv/range_state/range_scope.h"
#include "rasputin/storage/v1/object.pb.h"

namespace rasputin::kv {

// kNotFound says that the replica lacks the named version or chunk. Heads may also be refused as in
// ReadRowAt.
absl::StatusOr<Outcome> ReadObjects(const RangeScope& scope, const storage::v1::ObjectQuery& query,
                                    const Engine& engine);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_OBJECT_OBJECT_READS_H_
