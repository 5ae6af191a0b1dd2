// What an engine offers for the large values that it keeps in blob files: upkeep, room and repair.
//
// Engine::blob() returns it, and kv/blob implements it. State machines do not need it. Unless a
// method says otherwise, only the engine's writing thread may call it.

#ifndef RASPUTIN_KV_ENGINE_BLOB_VALUES_H_
#define RASPUTIN_KV_ENGINE_BLOB_VALUES_H_

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "kv/engine/engine.h"

namespace rasputin::kv {

struct DamagedValue {
  std::string key;    // The engine key, in the data or the history space.
  ValueHead name;     // It has a checksum.
  std::string where;  // Names file, offset and cause, but not the key. It may be logged.
};

class BlobValues {
 public:
  // An instant of any steady clock.
  using Time = std::chrono::nanoseconds;

  virtual ~BlobValues() = default;

  // Does a short slice of the work that frees dead values [C-4]. An error stops the store.
  virtual absl::Status Run(Time now) = 0;
  // Returns when Run is due, or Time::max() if there is nothing to do.
  virtual Time NextRun() const = 0;

  // Values of at least this size are separated [C-1].
  virtual uint64_t value_bytes_min() const = 0;
  // Returns true while so many bytes wait for a sync that further large values should wait too.
  virtual bool IsBehind() const = 0;
  // Returns true while values are being loaded for ValueWatch::Files::kIfInMemory.
  virtual bool IsLoading() const = 0;
  // Only a question about a piece looks at the disk, and only it can yield kScarce. Any thread may
  // call it.
  virtual DiskRoom Room(bool for_piece) const = 0;
  // Gives the reserve to the disk, because another of its writers has found it full.
  virtual void SpendReserve() = 0;
  // Returns true if the reserve was spent, and less than half of its space is still free.
  virtual bool ReserveIsLow() const = 0;
  // Returns true if the reserve was spent, and three quarters of it are left.
  virtual bool ReserveIsAmple() const = 0;
  // Returns false if the tombstones of further deletions would take the last third of the spent
  // reserve, which purges and drops need.
  virtual bool HasRoomForTombstones() = 0;

  // Lists, in key order, the values that reads have found damaged and that rows still name. It
  // costs nothing if there are none. At most 1,024 are remembered.
  virtual std::vector<DamagedValue> ListDamaged() = 0;
  // Returns true while the values of files that were missing or too short at the start are being
  // listed as damaged.
  virtual bool SeeksMissing() const = 0;
  virtual uint64_t missing_total() const = 0;  // Counts the values that this search has found.
  // Counts the distinct damaged values that were found since the start. Any thread may call it.
  virtual uint64_t damaged_total() const = 0;
  // Writes the value of `key` anew and changes its place. Returns false, and does nothing, unless
  // the row names a value with this size, beginning and checksum. Errors are those of
  // Engine::Write. An IndexedBatch may have pending edits meanwhile.
  virtual absl::StatusOr<bool> Rewrite(absl::string_view key, absl::string_view value) = 0;
  // Reads about one file's worth of values after `*last` from the disk itself, and returns their
  // size. `*last` is opaque, and empty at the beginning and the end of a pass. A damaged value is
  // listed and is no error, so DATA_LOSS means a damaged table. Any thread may call it.
  virtual absl::StatusOr<uint64_t> VerifyNext(std::string* last) = 0;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_BLOB_VALUES_H_
