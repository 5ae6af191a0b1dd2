// Reads the flags --operations and --bytes, which give a user a limit, and shows such a limit.
//
// The class is a plain value.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_SECURITY_LIMIT_FLAGS_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_SECURITY_LIMIT_FLAGS_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "client/cli/context/context.h"
#include "client/cli/output/output.h"
#include "client/cli/syntax/command_line.h"
#include "rasputin/type/v1/rights.pb.h"

namespace rasputin::client {

class LimitFlags {
 public:
  absl::Status Read(const CommandLine& line);

  bool empty() const { return !operations_.has_value() && !bytes_.has_value(); }
  // Changes the rates that the flags name, and keeps the other.
  void ApplyTo(type::v1::User* user) const;
  // Warns of rates at which usual programs may run into their timeouts.
  void NoteIfLow(const Context& context) const;

 private:
  std::optional<uint64_t> operations_;
  std::optional<uint64_t> bytes_;
};

// These return "500 operations/s, 10.0 MiB/s" and an object, or "-" and null without a limit.
std::string LimitText(const type::v1::RateLimit& limit);
Json LimitJson(const type::v1::RateLimit& limit);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_SECURITY_LIMIT_FLAGS_H_
