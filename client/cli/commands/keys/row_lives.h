// Decides what an import does with a row that expires or has a client lease.
//
// No lease can be imported, because its holder does not know the new key. A lock and each of its
// waiters is such a key. Not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_ROW_LIVES_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_ROW_LIVES_H_

#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "client/cli/commands/keys/row_input.h"

namespace rasputin::client {

struct RowLife {
  bool is_written() const { return !has_expired && !is_left_for_lease; }

  uint64_t expires_after_ms = 0;  // It is 0 for a permanent key.
  bool has_expired = false;
  bool is_left_for_lease = false;
  bool loses_expiry = false;
  bool loses_lease = false;
};

class RowLives {
 public:
  struct Options {
    bool keeps_expiry = true;
    bool writes_leased = false;
    // Every row counts as one of `kv export`, so an `expires` that is no version is wrong.
    bool demands_lives = false;
    // Without this, a `lease_id` is taken for another program's data, such as a tenancy.
    bool knows_leases = true;
  };
  // Returns the milliseconds since 1970. It gets the key of the row.
  using Clock = std::function<uint64_t(const std::string&)>;

  RowLives(const Options& options, Clock clock) : options_(options), clock_(std::move(clock)) {}

  // An error means that the row's line is wrong.
  absl::StatusOr<RowLife> Judge(const InputRow& row) const;

 private:
  const Options options_;
  const Clock clock_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_ROW_LIVES_H_
