// See blank_file.h.

#include "server/os/disk/blank_file.h"

#include <fcntl.h>
#include <pthread.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <utility>

namespace rasputin::server {
namespace {

constexpr uint64_t kBlankStepBytes = 256 << 10;
constexpr std::chrono::milliseconds kPause{2};

}  // namespace

BlankFile::BlankFile(int folder, std::string name, uint64_t size_bytes, bool fills)
    : folder_(folder),
      name_(std::move(name)),
      size_bytes_(size_bytes),
      pace_(fills ? Pace::kGentle : Pace::kHurried),
      thread_([this] { Run(); }) {}

BlankFile::~BlankFile() {
  pace_.store(Pace::kAbandoned);
  if (thread_.joinable()) thread_.join();
  unlinkat(folder_, name_.c_str(), 0);
}

bool BlankFile::FinishAs(const std::string& name) {
  pace_.store(Pace::kHurried);
  thread_.join();
  return durable_ && renameat(folder_, name_.c_str(), folder_, name.c_str()) == 0;
}

void BlankFile::Run() {
  pthread_setname_np(pthread_self(), "log-blank");
  const int file = openat(folder_, name_.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (file < 0) return;
  durable_ = Fill(file) && fsync(file) == 0;
  close(file);
  if (!durable_) unlinkat(folder_, name_.c_str(), 0);  // A full disk needs the space at once.
}

bool BlankFile::Fill(int file) const {
  const bool is_allocated = fallocate(file, 0, 0, static_cast<off_t>(size_bytes_)) == 0;
  if (!is_allocated && errno != EOPNOTSUPP) return false;
  const std::string zeros(kBlankStepBytes, '\0');
  for (uint64_t done = 0; done < size_bytes_;) {
    if (is_allocated && pace_.load() == Pace::kHurried) break;
    const ssize_t written =
        pwrite(file, zeros.data(), std::min(kBlankStepBytes, size_bytes_ - done),
               static_cast<off_t>(done));
    const Pace pace = pace_.load();
    if (written <= 0 || pace == Pace::kAbandoned) return false;
    done += static_cast<uint64_t>(written);
    if (pace == Pace::kHurried) continue;
    // A failed sync is reported only once, so a later one that succeeds would prove nothing.
    if (fdatasync(file) != 0) return false;
    std::this_thread::sleep_for(kPause);
  }
  return true;
}

}  // namespace rasputin::server
