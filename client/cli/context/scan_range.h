// Which keys a command reads: START, END and --prefix, and how it goes on after it broke off.
//
// The functions keep no state.

#ifndef RASPUTIN_CLIENT_CLI_CONTEXT_SCAN_RANGE_H_
#define RASPUTIN_CLIENT_CLI_CONTEXT_SCAN_RANGE_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "client/cli/context/context.h"
#include "client/prefix.h"
#include "rasputin/kv/v1/kv.pb.h"

namespace rasputin::client {

// Which state a command reads, by --at, --stale and --at-least. All are 0 for the newest.
struct ReadState {
  uint64_t at = 0;
  uint64_t staleness_max_ms = 0;
  uint64_t at_least_version = 0;
};
absl::StatusOr<ReadState> ReadStateOf(const CommandLine& line);

// Collection, start, end and state. START may stand beside --prefix if it begins with it: so a
// command that broke off goes on.
absl::StatusOr<kv::v1::ScanRequest> ScanRangeOf(const Context& context, size_t first_operand = 0);
// Has the nodes count the keys of a scan, and shows the progress.
absl::StatusOr<uint64_t> CountKeysOf(const Context& context, kv::v1::ScanRequest request,
                                     uint64_t* read_version);

// Explains the error of a scan, and returns its exit code.
int FailScan(const Context& context, const absl::Status& error);
// What to do after `rows` rows, for people. No keys are named: the user has seen the last one.
std::string HowToGoOn(uint64_t rows, bool reverse = false);
// Names the version of a scan with --snapshot or --stale on the error stream.
void NoteReadVersion(const Context& context, uint64_t read_version);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_CONTEXT_SCAN_RANGE_H_
