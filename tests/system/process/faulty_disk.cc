// See faulty_disk.h. Writes to a mounted image fail while the image is marked as immutable: the
// loop device then cannot write to it, and says so as a disk would.

#include "tests/system/process/faulty_disk.h"

#include <fcntl.h>
#include <glog/logging.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <unistd.h>

#include <utility>

#include "tests/harness/cluster/run_program.h"
#include "tests/system/process/small_disk.h"

// Before glibc 2.36, this header must follow <sys/mount.h>.
#include <linux/fs.h>

namespace rasputin::process {
namespace {

// False: not permitted or not supported.
bool SetImmutable(const std::string& path, bool immutable) {
  const int file = open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0) return false;
  int flags = 0;
  bool set = ioctl(file, FS_IOC_GETFLAGS, &flags) == 0;
  flags = immutable ? flags | FS_IMMUTABLE_FL : flags & ~FS_IMMUTABLE_FL;
  set = set && ioctl(file, FS_IOC_SETFLAGS, &flags) == 0;
  close(file);
  return set;
}

}  // namespace

FaultyDisk::FaultyDisk(std::string path, int mebibytes)
    : path_(std::move(path)), image_(path_ + ".image") {
  const int file = open(image_.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
  PCHECK(file >= 0) << image_;
  PCHECK(ftruncate(file, off_t{mebibytes} << 20) == 0);
  close(file);
  const ProgramResult made = RunProgram("PATH=$PATH:/usr/sbin mkfs.ext4 -q " + image_);
  mounted_ = made.code == 0 && HasMountsOfItsOwn() && Mount() && CanFail();
  if (!mounted_) LOG(WARNING) << "no faulty disk: " << made.output;
}

FaultyDisk::~FaultyDisk() {
  SetImmutable(image_, false);
  umount2(path_.c_str(), MNT_DETACH);
  unlink(image_.c_str());
}

// Nothing may be written to the journal while writes fail, but for what a test has synced.
bool FaultyDisk::Mount() {
  const ProgramResult mounted =
      RunProgram("mount -o loop,noatime,lazytime,commit=900 " + image_ + " " + path_);
  if (mounted.code != 0) LOG(WARNING) << mounted.output;
  return mounted.code == 0;
}

bool FaultyDisk::CanFail() {
  const std::string probe = path_ + "/probe";
  const int file = open(probe.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
  const bool written = file >= 0 && write(file, "1", 1) == 1 && fsync(file) == 0;
  const bool failed =
      written && SetImmutable(image_, true) && pwrite(file, "2", 1, 0) == 1 && fdatasync(file) != 0;
  if (file >= 0) close(file);
  const bool healed = SetImmutable(image_, false);
  unlink(probe.c_str());
  return failed && healed;
}

void FaultyDisk::FailWrites(bool fail) { CHECK(SetImmutable(image_, fail)) << image_; }

bool FaultyDisk::TakesFiles() const {
  const std::string probe = path_ + "/probe";
  const int file = open(probe.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
  if (file < 0) return false;
  close(file);
  return unlink(probe.c_str()) == 0;
}

void FaultyDisk::Restart() {
  PCHECK(umount2(path_.c_str(), 0) == 0) << path_;
  CHECK(Mount());
}

}  // namespace rasputin::process
