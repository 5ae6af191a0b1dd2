// Makes a file of zeros on a thread of its own, so that the log need not wait for a new segment.
//
// It writes and syncs in small steps with pauses, because a sync of the log waits for whatever the
// disk was given before. It avoids O_DIRECT, after which each small write of the log would have to
// read its page first. Errors are not reported: the owner then makes the file itself, and meets
// the error there. One thread at a time may use the object.

#ifndef RASPUTIN_SERVER_OS_DISK_BLANK_FILE_H_
#define RASPUTIN_SERVER_OS_DISK_BLANK_FILE_H_

#include <atomic>
#include <cstdint>
#include <string>
#include <thread>

namespace rasputin::server {

class BlankFile {
 public:
  // Begins to make the file `name` in the open `folder`, which must outlive the object. Without
  // `fills`, its blocks are only allocated, if the file system can do that.
  BlankFile(int folder, std::string name, uint64_t size_bytes, bool fills);
  // Removes the file unless it was renamed.
  ~BlankFile();

  uint64_t size_bytes() const { return size_bytes_; }
  // Finishes the file as if without `fills`, and renames it once it is durable. Returns whether all
  // of that worked. The caller syncs the folder. Call it at most once.
  bool FinishAs(const std::string& name);

 private:
  enum class Pace { kGentle, kHurried, kAbandoned };

  void Run();
  bool Fill(int file) const;

  const int folder_;
  const std::string name_;
  const uint64_t size_bytes_;
  std::atomic<Pace> pace_;
  bool durable_ = false;  // Belongs to the thread until it is joined.
  std::thread thread_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_OS_DISK_BLANK_FILE_H_
