// See reader_lease.h.

#include "client/cli/archive/reader_lease.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "client/cli/archive/file_name.h"
#include "client/versions.h"

namespace rasputin::client::backup {
namespace {

constexpr std::chrono::milliseconds kReaderLease = std::chrono::minutes(10);

}  // namespace

ReaderLease::ReaderLease(storage::Storage* storage, uint64_t epoch, uint64_t checkpoint)
    : storage_(storage),
      epoch_(epoch),
      clock_lag_(checkpoint - std::min(checkpoint, LocalVersion())) {
  Renew();
  renewal_.emplace("backup-reader", kReaderLease / 10, [this] { Renew(); });
}

ReaderLease::~ReaderLease() {
  renewal_.reset();
  if (!name_.empty()) storage_->Remove({name_}).IgnoreError();
}

// A list of several pages finds at least one of the two files, because the new name sorts later.
void ReaderLease::Renew() {
  const FileName file{epoch_, FileName::Kind::kReader, 0,
                      LocalVersion() + clock_lag_ + VersionAtMs(kReaderLease.count())};
  std::string name = FileOfRun(file.NewRun(), 0);
  if (!storage_->Write(name, "").ok()) return;
  if (!name_.empty()) storage_->Remove({name_}).IgnoreError();
  name_ = std::move(name);
}

uint64_t LocalVersion() {
  return VersionAtMs(static_cast<uint64_t>(absl::ToUnixMillis(absl::Now())));
}

}  // namespace rasputin::client::backup
