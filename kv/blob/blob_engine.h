// An engine that keeps large values in blob files, and everything else in another engine [C-1].
//
// Its users see ordinary values. Their keys must lie below the key space `v`. It is deterministic
// if the other engine and the files are. The threading rules of Engine apply, and rows are staged
// by the writing thread. That thread must also call blob()->Run, or no space is ever freed.

#ifndef RASPUTIN_KV_BLOB_BLOB_ENGINE_H_
#define RASPUTIN_KV_BLOB_BLOB_ENGINE_H_

#include <cstdint>
#include <memory>

#include "absl/status/statusor.h"
#include "kv/blob/blob_files.h"
#include "kv/blob/blob_options.h"
#include "kv/engine/engine.h"

namespace rasputin::kv {

struct BlobCounts {
  uint64_t files = 0;
  uint64_t held_bytes = 0;  // Includes dead values that are not freed yet.
  uint64_t live_bytes = 0;
  uint64_t written_bytes = 0;
  uint64_t freed_bytes = 0;
  uint64_t checked_values = 0;  // The sweeper has looked at this many.
};

class BlobEngine : public Engine {
 public:
  // `rows` must outlive the result and have no unflushed writes, and nobody else may write to it.
  // Missing or damaged blob files are no error here.
  static absl::StatusOr<std::unique_ptr<BlobEngine>> Open(BlobOptions options, Engine* rows,
                                                          std::shared_ptr<BlobFiles> files);

  // Any thread may call it.
  virtual BlobCounts counts() const = 0;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_BLOB_BLOB_ENGINE_H_
