// Finds and reads the files that --etcd-tls names for one keyspace.
//
// KeyspaceCredentials judges their content. Reading waits for the disk, and is thread-safe.

#ifndef RASPUTIN_SERVER_NET_TLS_KEYSPACE_FILES_H_
#define RASPUTIN_SERVER_NET_TLS_KEYSPACE_FILES_H_

#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "server/os/flags/flags.h"

namespace rasputin::server {

struct KeyspaceFiles {
  struct File {
    bool operator==(const File&) const = default;

    std::string path;
    std::string bytes;
  };

  bool operator==(const KeyspaceFiles&) const = default;

  File certificate;
  File key;                         // It is a secret.
  std::optional<File> authorities;  // Only KEYSPACE:ca=none leaves them out.
  std::optional<File> revocations;
};

// An error names the file, the cause and the remedy.
absl::StatusOr<KeyspaceFiles> ReadKeyspaceFiles(const KeyspaceTlsPaths& paths);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TLS_KEYSPACE_FILES_H_
