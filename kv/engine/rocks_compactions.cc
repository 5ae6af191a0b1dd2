// See rocks_compactions.h.

#include "kv/engine/rocks_compactions.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kv/engine/rocks_read_watch.h"
#include "kv/engine/rocks_status.h"
#include "kv/engine/rocks_verify.h"

namespace rasputin::kv {
namespace {

// A compaction is not divided, so the thread that announces it does all of its work.
struct OwnCompaction {
  std::optional<ReadWatch> watch;
  int job_id = 0;
  std::vector<std::string> outputs;  // These are the finished tables of that job.
};
thread_local OwnCompaction own_compaction;

class CompactionWatcher : public rocksdb::EventListener {
 public:
  void OnCompactionBegin(rocksdb::DB*, const rocksdb::CompactionJobInfo&) override {
    own_compaction.outputs.clear();
    own_compaction.watch.emplace();
  }

  // CompactFiles announces no beginning, and an empty output has no file.
  void OnTableFileCreated(const rocksdb::TableFileCreationInfo& table) override {
    if (std::exchange(own_compaction.job_id, table.job_id) != table.job_id) {
      own_compaction.outputs.clear();
    }
    if (table.status.ok() && table.file_size > 0) own_compaction.outputs.push_back(table.file_path);
  }

  void OnCompactionCompleted(rocksdb::DB*, const rocksdb::CompactionJobInfo&) override {
    own_compaction.watch.reset();
  }

  // The compaction has failed in any case. Without the error, RocksDB removes its outputs and goes
  // on.
  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* error) override {
    const std::vector<std::string> outputs = std::exchange(own_compaction.outputs, {});
    if (reason != rocksdb::BackgroundErrorReason::kCompaction) return;
    if (!error->IsCorruption() && !error->IsPathNotFound()) return;
    if (IsGlitch(ReadWatch::Judge(*error)) ||
        std::any_of(outputs.begin(), outputs.end(), IsSpoilt)) {
      *error = rocksdb::Status::OK();
    }
  }
};

}  // namespace

std::shared_ptr<rocksdb::EventListener> NewCompactionWatcher() {
  return std::make_shared<CompactionWatcher>();
}

}  // namespace rasputin::kv
