// Lets a test fail the system calls that touch one real folder, and cut that folder's power.
//
// A program that links this library defines the file functions of the C library itself, so it also
// sees the calls of RocksDB. The calls that touch the folder run one at a time. Syncs do not reach
// the disk: they only decide what a power cut keeps. Only one object may exist at a time.

#ifndef RASPUTIN_SERVER_OS_DISK_TESTING_FAULTY_FOLDER_H_
#define RASPUTIN_SERVER_OS_DISK_TESTING_FAULTY_FOLDER_H_

#include <functional>
#include <string>

namespace rasputin::server {

struct FileCall {
  // kAllocates takes space for a name or for later writes. kOther changes nothing on the disk.
  enum class Kind { kOpens, kCreates, kAllocates, kWrites, kSyncs, kRemoves, kOther };

  std::string name;  // The function of the C library.
  Kind kind;
  std::string path;
};

// Says what a power cut leaves of the sectors that a file has changed since its last sync.
enum class Tear {
  kNone,         // The file is as it was at that sync.
  kOnlyFirst,    // The file has its full length, but only the first of them was written.
  kAllButFirst,  // The file has its full length, and all but the first were written.
};

class FaultyFolder {
 public:
  // Returns the errno with which the call fails, or 0. It runs in the calling thread. A write that
  // fails has written half of its bytes, and a close that fails has closed the file.
  using Fault = std::function<int(const FileCall&)>;
  // A Fault may return this for a pread, fread or pwrite, which then succeeds with a wrong first
  // byte. With kFlipsABit - n, byte n is the wrong one.
  static constexpr int kFlipsABit = -1;

  // `path` must be canonical. It need not exist yet.
  explicit FaultyFolder(const std::string& path);
  ~FaultyFolder();
  FaultyFolder(const FaultyFolder&) = delete;
  FaultyFolder& operator=(const FaultyFolder&) = delete;

  // `fault` may be null. On return, the earlier function is no longer running.
  void SetFault(Fault fault);
  // The next two functions may also be called by a Fault.
  bool HasUnsyncedBytes() const;
  // Copies the folder as a power cut would leave it now. All names survive.
  void CopyAfterPowerCut(Tear tear, const std::string& to) const;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_OS_DISK_TESTING_FAULTY_FOLDER_H_
