// A real file system on a disk that can be made to fail: ext4 in a file, mounted where a test wants
// it.
//
// The kernel's own page cache is what is tested with it: after a failed sync it holds what the disk
// does not. Needs root, loop devices, and a file system below that can make files immutable;
// without them `mounted()` is false and the test must skip, loudly. Mounts are as in small_disk.h.
// Not thread-safe.

#ifndef RASPUTIN_TESTS_SYSTEM_PROCESS_FAULTY_DISK_H_
#define RASPUTIN_TESTS_SYSTEM_PROCESS_FAULTY_DISK_H_

#include <string>

namespace rasputin::process {

class FaultyDisk {
 public:
  // `path`: an existing, empty directory; beside it lies the file, `path`.image.
  FaultyDisk(std::string path, int mebibytes);
  ~FaultyDisk();  // Unmounts; what is on it is gone.
  FaultyDisk(const FaultyDisk&) = delete;
  FaultyDisk& operator=(const FaultyDisk&) = delete;

  bool mounted() const { return mounted_; }
  // From now on every write to the disk gives an error (EIO), or no write does.
  void FailWrites(bool fail);
  // False: the file system met the failure in its own journal, and refuses every change until
  // Restart.
  bool TakesFiles() const;
  // What is in memory only is gone, as when the machine restarts. Nobody may have a file open.
  void Restart();

 private:
  bool Mount();
  bool CanFail();

  const std::string path_;
  const std::string image_;
  bool mounted_ = false;
};

}  // namespace rasputin::process

#endif  // RASPUTIN_TESTS_SYSTEM_PROCESS_FAULTY_DISK_H_
