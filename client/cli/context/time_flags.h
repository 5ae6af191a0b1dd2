// Reads the flags that name a version or a long time.
//
// Errors are one sentence for the user, with the code INVALID_ARGUMENT. Of their
// surroundings, the functions read only the machine's time zone.

#ifndef RASPUTIN_CLIENT_CLI_CONTEXT_TIME_FLAGS_H_
#define RASPUTIN_CLIENT_CLI_CONTEXT_TIME_FLAGS_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "client/cli/syntax/command_line.h"

namespace rasputin::client {

// Reads a version, a time with its zone such as 2026-03-01T12:00:00Z or as `date` prints it, a day
// in UTC such as 2026-03-01, today or yesterday, now, or a time before `now_ms` such as -5m or "5m
// ago". Returns 0 if the flag is not given, and for --at and --after now, where the cluster's clock
// decides.
absl::StatusOr<uint64_t> VersionFlag(const CommandLine& line, const std::string& flag,
                                     uint64_t now_ms);
// Reads a time such as 500ms, 1h30m or 7d, of at most 100 years. Returns its milliseconds, or 0 if
// the flag has no value and no default.
absl::StatusOr<uint64_t> MillisecondsFlag(const CommandLine& line, const std::string& flag,
                                          bool may_be_zero = false);
// Reads the same forms from a text.
std::optional<uint64_t> ParseMilliseconds(absl::string_view typed);
// Reads a lease's time to live in milliseconds. A number alone counts seconds, as for etcdctl.
absl::StatusOr<uint64_t> LeaseTimeOf(const std::string& text, const std::string& what);
// Writes a time in a form that MillisecondsFlag reads.
std::string MillisecondsText(uint64_t ms);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_CONTEXT_TIME_FLAGS_H_
