// Converts between RocksDB's statuses and slices and those of Abseil.

#ifndef RASPUTIN_KV_ENGINE_ROCKS_STATUS_H_
#define RASPUTIN_KV_ENGINE_ROCKS_STATUS_H_

#include <errno.h>
#include <rocksdb/io_status.h>
#include <rocksdb/slice.h>
#include <rocksdb/status.h>

#include <string>
#include <system_error>

#include "absl/status/status.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/text/reason.h"

namespace rasputin::kv {

// A compaction that gives up while it writes its tables fails with this text.
inline constexpr char kNoRoomToCompact[] = "the disk has no room for this compaction";

inline rocksdb::Slice ToSlice(absl::string_view view) { return {view.data(), view.size()}; }

// `what` names the action that failed. A stall or a full disk becomes RESOURCE_EXHAUSTED, and
// corruption becomes DATA_LOSS.
inline absl::Status ToStatus(const rocksdb::Status& status, absl::string_view what) {
  if (status.ok()) return absl::OkStatus();
  const std::string text = absl::StrCat(what, ": ", status.ToString());
  if (status.IsIncomplete() || status.IsNoSpace() || status.IsBusy()) {
    return absl::ResourceExhaustedError(text);
  }
  if (status.IsCorruption()) return absl::DataLossError(text);
  if (status.IsNotSupported() || status.IsInvalidArgument()) {
    return absl::FailedPreconditionError(text);
  }
  return absl::InternalError(text);
}

// Returns whether the errno `error_number` caused the failure. RocksDB rarely keeps the number, but
// it always ends its message with the errno's text.
inline bool IsCausedBy(const rocksdb::Status& status, int error_number) {
  if (status.ok() || status.getState() == nullptr) return false;
  return absl::EndsWith(status.getState(), std::generic_category().message(error_number));
}

inline bool LacksDescriptors(const rocksdb::Status& status) {
  return IsCausedBy(status, EMFILE) || IsCausedBy(status, ENFILE);
}

inline constexpr char kGlitchText[] =
    "the disk has transferred wrong bytes, but nothing is damaged: check the disk and the memory";
// Work that meets a glitch is tried so often before it fails.
inline constexpr int kGlitchAttempts = 3;

// Returns the error for a glitch (see reread.h). RocksDB repeats a compaction that ends with it.
inline rocksdb::IOStatus GlitchIn(const std::string& path) {
  rocksdb::IOStatus status = rocksdb::IOStatus::IOError(path, kGlitchText);
  status.SetRetryable(true);
  return status;
}

inline bool IsGlitch(const rocksdb::Status& status) {
  return absl::StrContains(absl::NullSafeStringView(status.getState()), kGlitchText);
}

// This is the whole message of a read that NoWait has refused.
inline constexpr char kNotInMemory[] = "the table is not in memory";

// Converts the status of a read. A missing table counts as damage too.
inline absl::Status ToReadStatus(const rocksdb::Status& status) {
  if (status.IsIOError() && absl::NullSafeStringView(status.getState()) == kNotInMemory) {
    return absl::UnavailableError(kNotInMemory);
  }
  const absl::Status read = ToStatus(status, api::PhraseOf(api::Reason::kEngineUnreadable));
  if (status.IsPathNotFound()) return absl::DataLossError(read.message());
  if (!LacksDescriptors(status)) return read;
  return absl::Status(read.code(), absl::StrCat(read.message(),
                                                ": nothing is damaged; let the process open more "
                                                "files (ulimit -n)"));
}

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_ROCKS_STATUS_H_
