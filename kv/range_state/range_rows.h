// Reads and writes the rows that belong to a range as a whole, such as its applied state.
//
// These rows lie in the key space `r` under the range id (see "Formats" in kv/README.md).
// Descriptors are opaque bytes here. The functions keep no state of their own.

#ifndef RASPUTIN_KV_RANGE_STATE_RANGE_ROWS_H_
#define RASPUTIN_KV_RANGE_STATE_RANGE_ROWS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "kv/engine/engine.h"
#include "kv/engine/indexed_batch.h"

namespace rasputin::kv {

// Records how far a range has applied its log. It is written in the same batch as the commands.
struct AppliedState {
  uint64_t index = 0;
  uint64_t term = 0;
  uint64_t version_floor = 0;  // The highest version applied here or inherited at a split.

  friend bool operator==(const AppliedState& a, const AppliedState& b) {
    return a.index == b.index && a.term == b.term && a.version_floor == b.version_floor;
  }
};

std::string EncodeAppliedState(const AppliedState& state);
// Returns DATA_LOSS if the row is malformed or has a newer format.
absl::StatusOr<AppliedState> DecodeAppliedState(absl::string_view row);

void WriteAppliedState(uint64_t range_id, const AppliedState& state, IndexedBatch* batch);
// Returns nullopt if the engine does not hold the range, and DATA_LOSS if the row is damaged.
absl::StatusOr<std::optional<AppliedState>> ReadAppliedState(uint64_t range_id,
                                                             const Engine& engine);
// Returns the flushed applied state. All fields are zero if none has been flushed yet.
absl::StatusOr<AppliedState> ReadPersistedAppliedState(uint64_t range_id, const Engine& engine);

void WriteDescriptor(uint64_t range_id, std::string encoded, IndexedBatch* batch);
// Returns the encoded descriptors of all ranges, ordered by range id.
absl::StatusOr<std::vector<std::string>> ListDescriptors(const Engine& engine);

// A tombstone holds the highest id of a replica of the range that was removed from this store. No
// replica with that id or a lower one may be created here again. The tombstone outlives the range.
std::string TombstoneKey(uint64_t range_id);
std::string EncodeTombstone(uint64_t replica_id);
// Returns {range id, replica id} for every tombstone, or DATA_LOSS if one is damaged.
absl::StatusOr<std::vector<std::pair<uint64_t, uint64_t>>> ListTombstones(const Engine& engine);

// This row holds the applied state of the removed replica, and outlives the range too.
std::string LastAppliedKey(uint64_t range_id);

// The absorbed row records that a merge absorbed the range. Its value is opaque here. Like the
// tombstone, it outlives the range.
std::string AbsorbedKey(uint64_t range_id);
void WriteAbsorbed(uint64_t range_id, std::string encoded, IndexedBatch* batch);
// Returns the values of all absorbed rows, ordered by range id.
absl::StatusOr<std::vector<std::string>> ListAbsorbed(const Engine& engine);
// Returns whether the range's absorbed row would survive a crash.
absl::StatusOr<bool> IsAbsorbedPersisted(uint64_t range_id, const Engine& engine);
// Returns the highest id of any range that was merged into this range's keys, or 0 if none was. The
// value is replicated state, and the child of a split inherits it.
absl::StatusOr<uint64_t> ReadHighestAbsorbed(uint64_t range_id, const IndexedBatch& batch);
void WriteHighestAbsorbed(uint64_t range_id, uint64_t absorbed_range_id, IndexedBatch* batch);

// Deletes the range-local rows of a range, except for those that outlive it.
void DeleteRangeRows(uint64_t range_id, IndexedBatch* batch);
// Deletes the range's sessions and all data between the full keys [start_key, end_key). An empty
// `end_key` is unbounded.
void DeleteRangeData(uint64_t range_id, const std::string& start_key, const std::string& end_key,
                     IndexedBatch* batch);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_RANGE_STATE_RANGE_ROWS_H_
