// The settings of a backup, which all of its parts read.
//
// These are plain values.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_BACKUP_OPTIONS_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_BACKUP_OPTIONS_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "client/cli/archive/manifest.h"

namespace rasputin::client::backup {

struct BackupOptions {
  std::vector<std::string> collections;  // They are sorted. None means all that the user sees.
  // Records changes until `should_stop`. If the archive holds a backup, that is continued.
  bool follow = false;
  uint64_t window_ms = 0;        // A follower removes older restore points. With 0, it keeps all.
  bool shortens_window = false;  // A shorter window than before applies at once.
  std::chrono::milliseconds checkpoint_interval = std::chrono::seconds(1);
  // The snapshot outlasts an outage of about this length.
  std::chrono::milliseconds hold = std::chrono::minutes(5);
  uint64_t bytes_per_second_max = 0;  // Limits the copying of rows. 0 means no limit.

  // All functions must be set. Several threads call the first three.
  std::function<bool()> should_stop;
  std::function<void()> on_row;
  std::function<void(const std::string&)> on_note;
  // The archive holds no backup to continue. An error keeps a new one from beginning.
  std::function<absl::Status()> on_empty;
  // The archive is accepted and locked, and nothing has been copied yet.
  std::function<void(uint64_t cluster_id)> on_begin;
  // Comes before a manifest is written. It notes there which permissions the archive has.
  std::function<void(Manifest*)> save_permissions;
  std::function<void(const Manifest&)> on_checkpoint;  // A new last checkpoint is durable.
  // Says why the window is not kept although checkpoints go on, or gives OK when it is kept again.
  std::function<void(const absl::Status&)> on_problem;
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_BACKUP_OPTIONS_H_
