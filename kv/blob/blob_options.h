// The settings of an engine with blob files.
//
// They are plain values. The simulator makes them tiny.

#ifndef RASPUTIN_KV_BLOB_BLOB_OPTIONS_H_
#define RASPUTIN_KV_BLOB_BLOB_OPTIONS_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

namespace rasputin::kv {

struct BlobOptions {
  uint64_t store_id = 0;  // It is written to the header of each file.
  // An offline tool sets this to false, so that it begins no blob files in a store without any.
  bool may_separate = true;
  // Is told once, in any thread, where a damaged value lies. It may be null.
  std::function<void(const std::string& where)> on_damage;

  uint64_t value_bytes_min = 32 << 10;  // Values of at least this size are separated [C-1].
  // Values begin at multiples of this, so that a hole frees whole blocks. It must never change for
  // existing files.
  uint64_t block_bytes = 4096;
  // A file ends when it has reached this size or age [C-3].
  uint64_t file_bytes = 64 << 20;
  std::chrono::nanoseconds file_age_max = std::chrono::hours(1);
  uint64_t unsynced_bytes_max = 64 << 20;  // See BlobValues::IsBehind.
  uint64_t sample_bytes_max = 32 << 20;    // The memory of the SizeSample.
  // The memory of the AppendQueue, which the files need to know too. 0 means no queue.
  uint64_t queue_bytes = 16 << 20;

  std::chrono::nanoseconds sweep_interval = std::chrono::seconds(1);
  uint64_t sweep_values = 256;  // One slice of sweeping looks at this many values.
  // This many dead bytes are worth a flush at once. Fewer wait for five intervals.
  uint64_t sweep_flush_bytes = 64 << 20;
  uint64_t sweep_memory_bytes = 4 << 20;  // Limits each of the sweeper's lists.

  // Pieces are refused below this much free space [C-8]. The default is 1 GiB, or a tenth of a
  // smaller disk.
  std::optional<uint64_t> free_bytes_min;
  uint64_t reserve_bytes_max = 256 << 20;
  uint64_t reserve_spent_bytes = 0;  // The caller has spent this reserve to open the tables.
  // Staging a value fails if it would leave less than this free.
  uint64_t staging_leaves_free_bytes = 256 << 20;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_BLOB_BLOB_OPTIONS_H_
