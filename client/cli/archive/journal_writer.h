// Appends pieces to the journal of a followed backup, and makes its manifest durable.
//
// Few changes stay in the manifest, so that a quiet backup writes one file for each checkpoint and
// does not gather tiny ones. After an error the writer must not be used. It is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_ARCHIVE_JOURNAL_WRITER_H_
#define RASPUTIN_CLIENT_CLI_ARCHIVE_JOURNAL_WRITER_H_

#include <cstdint>

#include "absl/status/status.h"
#include "client/cli/archive/archive.h"
#include "client/cli/archive/manifest.h"
#include "client/cli/archive/publisher.h"

namespace rasputin::client::backup {

class JournalWriter {
 public:
  // Begins a run of its own, because a predecessor may have written behind the end of the last one.
  // The arguments must outlive the writer.
  JournalWriter(Archive* archive, Publisher* publisher, Manifest* manifest);

  absl::Status Append(Piece piece);
  // Call this before any piece reaches beyond the version of a new base.
  absl::Status BeginEpoch(uint64_t version);
  // Writes the manifest. Collections that have ended may leave it for a file.
  absl::Status Commit();

  uint64_t epoch() const { return epoch_; }

 private:
  archive::v1::Journal& journal() { return *manifest_->mutable_journals()->rbegin(); }
  void BeginRun();
  absl::Status FlushTail();
  absl::Status Retire();

  Archive* const archive_;
  Publisher* const publisher_;
  Manifest* const manifest_;
  uint64_t epoch_;
  uint64_t tail_bytes_;
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_ARCHIVE_JOURNAL_WRITER_H_
