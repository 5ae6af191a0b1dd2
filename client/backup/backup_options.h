// The settings of a backup, which all of its parts read.
//
// These are plain values.

#ifndef RASPUTIN_CLIENT_BACKUP_BACKUP_OPTIONS_H_
#define RASPUTIN_CLIENT_BACKUP_BACKUP_OPTIONS_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "client/backup/manifest.h"

namespace rasputin::client::backup {

struct BackupOptions {
  std::string folder;
  std::vector<std::string> collections;  // None means all that the user sees.
  // Records changes until `should_stop`. If the folder holds a backup, that is continued.
  bool follow = false;
  std::chrono::milliseconds mark_interval = std::chrono::seconds(1);
  // The snapshot outlasts an outage of about this length.
  std::chrono::milliseconds hold = std::chrono::minutes(5);
  uint64_t bytes_per_second_max = 0;  // Limits the copying of rows. 0 means no limit.

  // All of these must be set. They are called on the caller's thread.
  std::function<bool()> should_stop;
  std::function<void()> on_row;
  std::function<void(const Manifest&)> on_mark;  // A new last mark is durable.
  std::function<void(const std::string&)> on_note;
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_BACKUP_BACKUP_OPTIONS_H_
