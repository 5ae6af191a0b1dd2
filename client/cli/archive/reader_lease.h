// Keeps a backup from removing the files that a restore or a check is reading.
//
// The lease is an empty file, whose name says when it ends. A reader who may not write goes on
// without it. The class is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_ARCHIVE_READER_LEASE_H_
#define RASPUTIN_CLIENT_CLI_ARCHIVE_READER_LEASE_H_

#include <cstdint>
#include <optional>
#include <string>

#include "client/cli/archive/threads.h"
#include "client/cli/storage/storage.h"

namespace rasputin::client::backup {

class ReaderLease {
 public:
  // Keeps the files from `epoch` on. The storage must outlive the lease. `checkpoint` is the newest
  // restore point, which shows if this machine's clock is behind.
  ReaderLease(storage::Storage* storage, uint64_t epoch, uint64_t checkpoint);
  ~ReaderLease();

 private:
  void Renew();

  storage::Storage* const storage_;
  const uint64_t epoch_;
  const uint64_t clock_lag_;
  std::string name_;
  std::optional<Periodic> renewal_;
};

// Returns the time of this machine as a version.
uint64_t LocalVersion();

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_ARCHIVE_READER_LEASE_H_
