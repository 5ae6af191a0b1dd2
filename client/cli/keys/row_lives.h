// Decides what an import does with rows that expire or have a client lease, and tells of that.
//
// No lease can be imported, because its holder does not know the new key. A lock and each of its
// waiters is such a key. Not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_KEYS_ROW_LIVES_H_
#define RASPUTIN_CLIENT_CLI_KEYS_ROW_LIVES_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/cli/keys/remarked_lines.h"
#include "client/cli/keys/row_input.h"
#include "client/output/output.h"

namespace rasputin::client {

class RowLives {
 public:
  explicit RowLives(bool keeps_expiry) : keeps_expiry_(keeps_expiry) {}

  // Returns the row's `expires_after_ms`, which is 0 for a permanent one, or nothing if the row is
  // to be left out. An error means that its line is wrong.
  absl::StatusOr<std::optional<uint64_t>> Judge(const InputRow& row, uint64_t line,
                                                uint64_t now_ms);

  std::vector<std::string> Remarks() const;
  // Adds the counts that are not 0 to the result of the command.
  void AddCounts(Json* result) const;

 private:
  const bool keeps_expiry_;
  RemarkedLines leased_;
  RemarkedLines expiring_;  // If expiries are kept, this has only the rows that have expired.
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_KEYS_ROW_LIVES_H_
