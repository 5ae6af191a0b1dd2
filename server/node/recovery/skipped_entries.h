// Opens the store's journal of crashes, and carries out --skip-entries.
//
// Each entry that an operator has skipped is written to the file AUDIT.

#ifndef RASPUTIN_SERVER_NODE_RECOVERY_SKIPPED_ENTRIES_H_
#define RASPUTIN_SERVER_NODE_RECOVERY_SKIPPED_ENTRIES_H_

#include <memory>
#include <string>

#include "consensus/log/segment_file.h"
#include "range/types/halt.h"
#include "server/os/flags/flags.h"

namespace rasputin::server {

// `log` is the folder at `log_path`, and must outlive the result.
std::unique_ptr<range::CrashJournal> OpenCrashJournal(const Flags& flags,
                                                      consensus::log::SegmentDirectory* log,
                                                      const std::string& log_path);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_RECOVERY_SKIPPED_ENTRIES_H_
