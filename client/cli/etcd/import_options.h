// The settings and the result of an import, which all of its parts share.
//
// These are plain values.

#ifndef RASPUTIN_CLIENT_CLI_ETCD_IMPORT_OPTIONS_H_
#define RASPUTIN_CLIENT_CLI_ETCD_IMPORT_OPTIONS_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>

namespace rasputin::client::etcd {

enum class UsersWanted {
  kNo,
  kUnlessKeyspaceHasOwn,  // The import is refused if they would replace users of the keyspace.
  kYes,
};

struct ImportOptions {
  std::string keyspace;
  UsersWanted users = UsersWanted::kUnlessKeyspaceHasOwn;
  bool shows_certificate = false;  // A running etcd then counts as one that demands it.
  std::string scratch_folder;      // The files that an import keeps there have no names.
  bool needs_checksum = true;      // This concerns a snapshot file.

  // A running etcd may be written, and is followed until `should_finish`.
  bool follow = false;
  // Before such an import ends, etcd must not have been written for so long.
  std::chrono::milliseconds quiet_time{0};
  // It also waits for the next write of each program that has paused before.
  bool awaits_pauses = false;
  uint64_t revision_min = 0;  // The keyspace goes on here or above.

  // These must be set. They are called on the caller's thread.
  std::function<bool()> should_stop;
  // `what` is a phrase such as "keys imported". A total of 0 is not known.
  std::function<void(const char* what, uint64_t done, uint64_t total)> on_progress;
  std::function<void(const std::string&)> on_note;

  // These must be set with `follow`.
  std::function<void(uint64_t revision)> on_caught_up;
  // It is asked only while the import has caught up, and returns true once for each order.
  std::function<bool()> should_finish;
  // Writers have kept the import from finishing. Returns whether it shall go on following.
  std::function<bool()> on_still_written;
};

struct Imported {
  bool begun = false;     // The keyspace may have been changed.
  uint64_t revision = 0;  // The keys are those of this revision of the source.
  // This many have been brought along.
  uint64_t users = 0;
  uint64_t roles = 0;
  bool source_authenticates = false;
};

}  // namespace rasputin::client::etcd

#endif  // RASPUTIN_CLIENT_CLI_ETCD_IMPORT_OPTIONS_H_
