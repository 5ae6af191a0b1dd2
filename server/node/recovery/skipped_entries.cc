// See skipped_entries.h.

#include "server/node/recovery/skipped_entries.h"

#include <glog/logging.h>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "api/version/commit.h"
#include "api/version/version.h"
#include "server/node/recovery/audit_file.h"
#include "server/os/clock/clock.h"
#include "server/os/disk/crash_files.h"

namespace rasputin::server {

std::unique_ptr<range::CrashJournal> OpenCrashJournal(const Flags& flags,
                                                      consensus::log::SegmentDirectory* log,
                                                      const std::string& log_path) {
  const std::string setting =
      absl::StrCat(api::Version(), "/", api::Commit(), "/", flags.memory_bytes);
  auto journal =
      std::make_unique<CrashFiles>(log, log_path, absl::StrReplaceAll(setting, {{" ", "-"}}));
  for (const auto& [range, index] : flags.skip_entries) {
    const std::string entry = absl::StrCat("entry ", index, " of range ", range);
    const absl::Status status = journal->Skip(consensus::RangeId(range), consensus::Index(index));
    if (!status.ok()) {
      LOG(WARNING) << "The flag --skip-entries does nothing for " << entry << ": "
                   << status.message() << ". event=entry-not-skipped";
      continue;
    }
    LOG(WARNING) << "This store skips " << entry
                 << ", as an operator has asked. event=entry-skipped";
    AuditFile(flags.storage_dir).Append(ReadClocks().wall_us, "SKIPPED " + entry).IgnoreError();
  }
  return journal;
}

}  // namespace rasputin::server
