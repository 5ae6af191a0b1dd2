// See rocks_compactions.h.

#include "kv/engine/rocks_compactions.h"

#include <rocksdb/db.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "kv/engine/rocks_read_watch.h"
#include "kv/engine/rocks_status.h"
#include "kv/engine/rocks_verify.h"

namespace rasputin::kv {
namespace {

// What the threads of one compaction share. The team's mutex also protects the outputs.
struct CompactionJob {
  int id = 0;
  ReadWatch::Team team;
  std::vector<std::string> outputs;  // These are its finished tables.
  std::vector<std::string> unfinished;
};

// The thread that announces a compaction does its first part, and later installs the result. Each
// other part has a thread that ends with it.
struct OwnCompaction {
  std::shared_ptr<CompactionJob> job;
  std::optional<ReadWatch> watch;
};
thread_local OwnCompaction own_compaction;

class CompactionWatcher : public rocksdb::EventListener {
 public:
  void OnCompactionBegin(rocksdb::DB*, const rocksdb::CompactionJobInfo& info) override {
    Join(info.job_id);
    own_compaction.watch.emplace(&own_compaction.job->team);
  }

  // CompactFiles announces only this, and brings its own watch.
  void OnSubcompactionBegin(const rocksdb::SubcompactionJobInfo& info) override {
    if (own_compaction.watch.has_value()) return;
    Join(info.job_id);
    if (info.subcompaction_job_id > 0) own_compaction.watch.emplace(&own_compaction.job->team);
  }

  // An empty output has no file.
  void OnTableFileCreated(const rocksdb::TableFileCreationInfo& table) override {
    CompactionJob* const job = own_compaction.job.get();
    if (job == nullptr || job->id != table.job_id) return;
    const std::lock_guard<std::mutex> lock(job->team.mutex);
    if (table.status.ok() && table.file_size > 0) job->outputs.push_back(table.file_path);
    if (!table.status.ok()) job->unfinished.push_back(table.file_path);
  }

  void OnSubcompactionCompleted(const rocksdb::SubcompactionJobInfo& info) override {
    if (own_compaction.job == nullptr || !IsGlitch(ReadWatch::Judge(info.status))) return;
    const std::lock_guard<std::mutex> lock(own_compaction.job->team.mutex);
    own_compaction.job->team.has_misread = true;
  }

  // RocksDB removes the tables of a failed compaction only after its pause, just before the next
  // attempt. They would thus fill the disk all the time. No manifest lists them.
  void OnCompactionCompleted(rocksdb::DB* db, const rocksdb::CompactionJobInfo& info) override {
    own_compaction.watch.reset();
    const CompactionJob* const job = own_compaction.job.get();  // Its other threads have ended.
    if (job == nullptr || job->id != info.job_id) return;
    if (!absl::StrContains(info.status.ToString(), kNoRoomToCompact)) return;
    for (const auto* paths : {&job->outputs, &job->unfinished}) {
      for (const std::string& path : *paths) {
        if (absl::EndsWith(path, ".sst")) db->GetEnv()->DeleteFile(path).PermitUncheckedError();
      }
    }
  }

  // The compaction has failed in any case. Without the error, RocksDB removes its outputs and goes
  // on.
  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* error) override {
    CompactionJob* const job = own_compaction.job.get();  // Its other threads have ended.
    const bool has_misread = job != nullptr && std::exchange(job->team.has_misread, false);
    std::vector<std::string> outputs;
    if (job != nullptr) outputs.swap(job->outputs);
    if (reason != rocksdb::BackgroundErrorReason::kCompaction) return;
    if (!error->IsCorruption() && !error->IsPathNotFound()) return;
    if (has_misread || IsGlitch(ReadWatch::Judge(*error)) ||
        std::any_of(outputs.begin(), outputs.end(), IsSpoilt)) {
      *error = rocksdb::Status::OK();
    }
  }

 private:
  void Join(int job_id) {
    own_compaction.watch.reset();
    const std::lock_guard<std::mutex> lock(mutex_);
    for (auto it = jobs_.begin(); it != jobs_.end();) {
      it = it->second.expired() ? jobs_.erase(it) : std::next(it);
    }
    own_compaction.job = jobs_[job_id].lock();
    if (own_compaction.job != nullptr) return;
    jobs_[job_id] = own_compaction.job = std::make_shared<CompactionJob>();
    own_compaction.job->id = job_id;
  }

  std::mutex mutex_;
  std::map<int, std::weak_ptr<CompactionJob>> jobs_;
};

}  // namespace

std::shared_ptr<rocksdb::EventListener> NewCompactionWatcher() {
  return std::make_shared<CompactionWatcher>();
}

}  // namespace rasputin::kv
