// Lets checkers see a simulated machine's rows with their separated values, and audits its files.
//
// It shares no code for reading with the blob engine. It sees through flipped bits, works while the
// process is dead, and never changes the run. It cannot be written to. Not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_BLOB_DISK_H_
#define RASPUTIN_TESTS_SIM_BLOB_DISK_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "kv/blob/testing/memory_blob_files.h"
#include "kv/engine/engine.h"
#include "tests/sim/random.h"

namespace rasputin::sim {

class BlobDisk final : public kv::Engine {
 public:
  // `rows` must outlive the object.
  explicit BlobDisk(const kv::Engine* rows) : rows_(rows) {}

  const std::shared_ptr<kv::MemoryBlobFiles>& files() const { return files_; }
  // Flips a bit in a value that a row names. Returns false if there is none.
  bool FlipBit(Random* random);

  // These count faults. The first must always be 0, and the others must become 0 in time.
  struct Audit {
    uint64_t rows_without_value = 0;
    uint64_t values_without_row = 0;
    uint64_t damaged_values = 0;
  };
  Audit TakeAudit() const;

  // Of a value that is not there, only the head is seen.
  absl::StatusOr<std::optional<std::string>> Get(absl::string_view key) const override;
  // It keeps the rows, but not their separated values, because that would change the run.
  std::shared_ptr<const kv::Engine> NewView() const override;
  std::unique_ptr<kv::EngineIterator> NewIterator(absl::string_view begin,
                                                  absl::string_view end) const override;
  uint64_t ApproximateBytes(absl::string_view begin, absl::string_view end) const override;

 private:
  class Iterator;

  absl::Status Write(const kv::EngineBatch&) override { return Refusal(); }
  absl::Status StartFlush() override { return Refusal(); }
  absl::StatusOr<std::optional<std::string>> GetPersisted(absl::string_view) const override {
    return Refusal();
  }
  uint64_t UnflushedBytes() const override { return rows_->UnflushedBytes(); }
  absl::StatusOr<std::unique_ptr<kv::EngineIngest>> NewIngest(std::vector<kv::KeySpan>) override {
    return Refusal();
  }
  absl::Status Ingest(kv::EngineIngest*) override { return Refusal(); }
  void SetBeforeFlush(std::function<absl::Status()>) override {}
  static absl::Status Refusal() {
    return absl::InternalError("checkers only read the newest rows");
  }

  static absl::string_view ValueOf(kv::MemoryBlobFiles* files, absl::string_view key,
                                   absl::string_view row);

  const kv::Engine* const rows_;
  std::shared_ptr<const kv::Engine> view_;  // In a view, it owns `rows_`.
  std::shared_ptr<kv::MemoryBlobFiles> files_ = std::make_shared<kv::MemoryBlobFiles>();
};

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_BLOB_DISK_H_
