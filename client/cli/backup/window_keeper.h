// Keeps the window of a followed backup: takes new bases, removes what has grown too old, and
// has the files checked.
//
// All three run beside the follower, and are tried again after an error. A base counts only once it
// has been read back. The class is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_WINDOW_KEEPER_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_WINDOW_KEEPER_H_

#include <chrono>
#include <cstdint>
#include <future>
#include <optional>

#include "absl/status/statusor.h"
#include "client/cancellation.h"
#include "client/cli/archive/journal_writer.h"
#include "client/cli/backup/base_copy.h"
#include "client/cli/backup/file_checker.h"
#include "client/cli/backup/source.h"

namespace rasputin::client::backup {

// Removes what the command's window does not need, before anything new is saved. So a shorter
// window frees room in a place that is full.
absl::Status PruneAtStart(const BackupOptions& options, Archive* archive, Publisher* publisher,
                          Manifest* manifest);

class WindowKeeper {
 public:
  // The arguments must outlive the keeper.
  WindowKeeper(Source* source, Archive* archive, Manifest* manifest, JournalWriter* journal)
      : source_(source), archive_(archive), manifest_(manifest), journal_(journal) {}
  ~WindowKeeper() { ended_.Cancel(); }

  // Reports damage, and takes the next base as soon as possible.
  void DemandBase(const absl::Status& damage);
  bool demands_base() const { return !damage_.ok(); }
  // Changes the bases of the manifest. No piece may reach beyond `closed_at`.
  absl::Status BeforeCommit(uint64_t closed_at);
  // Removes what the manifest, which is durable now, needs no more, and checks what it needs.
  void AfterCommit();

 private:
  using Entries = google::protobuf::RepeatedPtrField<SavedCollection>;
  using Clock = std::chrono::steady_clock;

  void KeepPruning();
  void KeepChecking();
  void ReportProblem();
  bool ShouldStop() const { return ended_.cancelled() || source_->options().should_stop(); }
  // Returns a reader that does nothing, until the backup stops.
  TakeRecord UntilStop() const;
  void AdoptBase();
  absl::Status BeginBase(uint64_t version);
  absl::StatusOr<BaseCopy> CopyAndCheck(const Moment& moment, const Entries& all);
  // Returns false if a reader still needs some of the files.
  absl::StatusOr<bool> Prune(const Base& oldest, uint64_t checkpoint);
  // Keeps the outcome of a task in `problem`, and returns when the task may run again.
  Clock::time_point Note(const char* task, const absl::Status& outcome, absl::Status* problem);

  Source* const source_;
  Archive* const archive_;
  Manifest* const manifest_;
  JournalWriter* const journal_;
  absl::Status damage_;
  absl::Status noted_;  // The command has printed this warning.

  bool pruning_due_ = true;  // A killed command may have left some.

  Clock::time_point next_base_;
  Clock::time_point next_pruning_;
  absl::Status base_problem_;
  absl::Status pruning_problem_;
  std::optional<BaseCopy> finished_;  // It waits for a checkpoint above its `usable_from`.
  Cancellation ended_;
  std::future<absl::StatusOr<BaseCopy>> copying_;
  std::future<absl::StatusOr<bool>> pruning_;
  FileChecker checker_{archive_, UntilStop()};
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_WINDOW_KEEPER_H_
