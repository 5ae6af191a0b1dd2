// An in-memory log directory that fails the way disks do. Tests and the simulator use it.
//
// A crash may lose or tear any 512-byte sector that was written since the file's last sync. File
// names are durable at once, as SegmentDirectory requires. Injected damage is stored apart from the
// written bytes, so that a test can detect it and undo it. The contents after a crash depend only
// on the calls and the seed. The class does not model time: to simulate a stall, wait in the hook.
//
// The class is thread-safe. After a crash, every call on a file that was open before it fails.

#ifndef RASPUTIN_CONSENSUS_LOG_TESTING_MEMORY_DIRECTORY_H_
#define RASPUTIN_CONSENSUS_LOG_TESTING_MEMORY_DIRECTORY_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "consensus/log/segment_file.h"

namespace rasputin::consensus::log {

// The operation that the hook is called for.
enum class DiskOperation : uint8_t {
  kList = 1,
  kOpen = 2,
  kCreate = 3,
  kRename = 4,
  kRemove = 5,
  kReplace = 6,
  kReadFile = 7,
  kWrite = 8,
  kSync = 9,
  kRead = 10,
};

// What a crash does to the sectors that were written but not synced.
enum class CrashKind : uint8_t {
  // Only the process dies. Written data is kept and stays unsynced. Sectors that a failed sync did
  // not store may go back to their contents on the disk.
  kProcess = 1,
  kLoseAll = 2,     // No unsynced data reaches the disk.
  kAnySectors = 3,  // Each sector is independently old, new, or new up to some byte.
  kPrefix = 4,      // Each file keeps a prefix of its unsynced data.
};

class MemoryDirectory final : public SegmentDirectory {
 public:
  static constexpr uint64_t kSectorBytes = 512;

  MemoryDirectory();
  ~MemoryDirectory() override;

  absl::StatusOr<std::vector<std::string>> List() override;
  absl::StatusOr<std::unique_ptr<SegmentFile>> Open(const std::string& name) override;
  absl::StatusOr<std::unique_ptr<SegmentFile>> Create(const std::string& name,
                                                      uint64_t size_bytes) override;
  absl::Status Rename(const std::string& from, const std::string& to) override;
  absl::Status Remove(const std::string& name) override;
  absl::Status ReplaceFile(const std::string& name, absl::string_view content) override;
  absl::StatusOr<std::string> ReadFile(const std::string& name) override;
  absl::StatusOr<uint64_t> FreeBytes() override;

  // ---- Faults. A fault stays in effect until it is changed, unless its comment says otherwise.

  // Stops the machine or the process. The directory may be opened anew at once; the hook is kept.
  void Crash(CrashKind kind, uint64_t seed);
  // The hook runs before each operation and gets the file's name ("" for kList). If it returns an
  // error, the operation does nothing and returns that error. A null hook removes the hook.
  using Hook = std::function<absl::Status(DiskOperation operation, const std::string& name)>;
  void SetHook(Hook hook);
  // Limits the total size of all files. Beyond it, Create and ReplaceFile return
  // RESOURCE_EXHAUSTED.
  void SetCapacity(uint64_t bytes);
  // Makes the next sync fail the way it does on Linux. `seed` chooses which part of the data
  // reaches the disk. The rest stays readable, but no later sync stores it unless it is written
  // again.
  void FailNextSync(uint64_t seed);
  // Makes the next write report success without writing anything.
  void LoseNextWrite(bool lose = true);
  // Shifts the next write by `delta` bytes. The write is lost if it then lies outside the file.
  void MisdirectNextWrite(int64_t delta);
  // Flips bits of one byte durably. The file must exist and be longer than `offset`.
  void Damage(const std::string& name, uint64_t offset, uint8_t xor_mask = 1);
  // Cuts the file to `size_bytes`. The file must exist and be at least that long.
  void Truncate(const std::string& name, uint64_t size_bytes);
  // Returns whether any byte reads differently from how it was written. Flipped bits, truncation,
  // and lost or misdirected writes count as damage. Crashes do not.
  bool Damaged() const;
  // Undoes all damage.
  void Mend();

  // ---- Inspection.

  struct Stats {
    uint64_t writes = 0;
    uint64_t bytes_written = 0;
    uint64_t syncs = 0;
    uint64_t creates = 0;
    uint64_t renames = 0;
    uint64_t crashes = 0;
    uint64_t writes_astray = 0;  // Writes that were lost or misdirected.
    uint64_t sectors_lost = 0;   // Unsynced sectors that did not reach the disk.
    uint64_t sectors_torn = 0;   // Unsynced sectors that reached the disk in part.
    uint64_t sectors_kept = 0;   // Unsynced sectors that reached the disk whole.
    uint64_t syncs_failed = 0;
  };
  Stats stats() const;
  uint64_t UnsyncedSectors() const;
  // Copies the directory without its hook, open files and pending faults.
  std::unique_ptr<MemoryDirectory> Clone() const;
  // Hashes the names and contents of all files, including unsynced data.
  uint64_t Hash() const;

 private:
  struct FileState;
  class File;
  struct State;
  std::shared_ptr<State> state_;
};

}  // namespace rasputin::consensus::log

#endif  // RASPUTIN_CONSENSUS_LOG_TESTING_MEMORY_DIRECTORY_H_
