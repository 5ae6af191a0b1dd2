// Reads the records of a backup of any format, also while another command follows and prunes it.
//
// It reads each file once, however many collections share it, and its memory does not grow with the
// data. Errors are those of archive.h. The const methods are thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_ARCHIVE_BACKUP_READER_H_
#define RASPUTIN_CLIENT_CLI_ARCHIVE_BACKUP_READER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "absl/status/statusor.h"
#include "client/cli/archive/archive.h"
#include "client/cli/archive/manifest.h"
#include "client/cli/archive/reader_lease.h"
#include "client/cli/archive/record.h"

namespace rasputin::client::backup {

// It is told how many records have been read, and how many there are at most.
using OnRecord = std::function<void(uint64_t done, uint64_t total)>;

// How much a backup has of one collection.
struct Amount {
  void Add(const Piece& piece);

  uint64_t rows = 0;  // Those of its newest base.
  uint64_t changes = 0;
  uint64_t bytes = 0;  // Before compression.
};
using Amounts = std::map<uint64_t, Amount>;  // The key is the number of the collection.

// The next records of one collection. No object reaches over the end of a batch.
struct Batch {
  size_t index = 0;      // The collection's place in Replay::collections.
  uint64_t records = 0;  // There are at most this many.
  std::function<absl::Status(const TakeRecord&)> read;
};

// Says why collections cannot be read. The key is their place in Replay::collections.
using DamagedCollections = std::map<size_t, absl::Status>;

struct Replay {
  const Base* base = nullptr;
  uint64_t at = 0;
  std::vector<const SavedCollection*> collections;
  size_t threads = 1;  // This many collections may get a batch at the same time.
};

class BackupReader {
 public:
  // The archive must outlive the reader.
  static absl::StatusOr<BackupReader> Open(Archive* archive);
  // Reads all that the last restore point needs. This is for the writer, who takes no lease.
  static absl::Status CheckLastCheckpoint(Archive* archive, const Manifest& manifest,
                                          const TakeRecord& take);

  // Reads all that any restore point needs. This is for the writer too.
  static absl::Status CheckAll(Archive* archive, const Manifest& manifest, const TakeRecord& take);

  // See Index for these two.
  const absl::Status& damage() const { return damage_; }
  const absl::Status& spare() const { return spare_; }
  // It includes the retired collections.
  const Manifest& manifest() const { return manifest_; }
  // Returns the newest base from which a restore point can be reached.
  const Base& BaseFor(uint64_t at) const;
  // Returns how many records a replay passes at most, or 0 if it leaves out collections.
  uint64_t RecordsOf(const Replay& replay) const;

  // Passes the rows of each collection, and then its changes up to `replay.at`. Damage that hits
  // only other collections is no error. If `damaged` is given, a collection that is hit goes there,
  // and the others are read on. All collections need the shared files of the changelog.
  absl::Status Read(const Replay& replay, const std::function<absl::Status(const Batch&)>& take,
                    DamagedCollections* damaged = nullptr) const;
  // Reads all files.
  absl::StatusOr<Amounts> Verify(const OnRecord& on_checked) const;

 private:
  using TakePieces = std::function<absl::Status(archive::v1::Pieces*)>;

  explicit BackupReader(Archive* archive) : archive_(archive) {}

  // Passes the pieces that lead from a base to `at`.
  absl::Status ReadJournals(const Base& base, uint64_t at, const TakePieces& take) const;
  absl::Status ReadAll(const TakeRecord& take, Amounts* amounts) const;
  // Tells a file that was pruned meanwhile from one that is lost.
  absl::Status Explain(absl::Status status, const Base& base) const;

  Archive* archive_;
  Manifest manifest_;
  absl::Status damage_;
  absl::Status spare_;
  std::unique_ptr<ReaderLease> lease_;
};

// Passes all rows of a base that has a run.
absl::Status ReadBase(Archive* archive, const Base& base, const TakeRecord& take);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_ARCHIVE_BACKUP_READER_H_
