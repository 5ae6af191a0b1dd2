// Which keys a command reads: START, END and --prefix, and how it goes on after it broke off.
//
// Pure functions of the line.

#ifndef RASPUTIN_CLIENT_CLI_SCAN_RANGE_H_
#define RASPUTIN_CLIENT_CLI_SCAN_RANGE_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "client/cli/context.h"
#include "client/prefix.h"
#include "rasputin/kv/v1/kv.pb.h"

namespace rasputin::client {

// Collection, start and end. START may stand beside --prefix if it begins with it: so a command
// that broke off goes on.
absl::StatusOr<kv::v1::ScanRequest> ScanRangeOf(const Context& context);

// What to do after `rows` rows, for people. No keys are named: the user has seen the last one.
std::string HowToGoOn(uint64_t rows);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_SCAN_RANGE_H_
