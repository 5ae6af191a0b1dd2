// Finds the idempotency keys whose writes a recovery may have lost [T-97].
//
// Nodes refuse such a row as an answer, because its ranges remember the recovery [T-40]. A restored
// range does not, so a backup must save the row without its value. The class is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_DISOWNED_WRITES_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_DISOWNED_WRITES_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace rasputin::client::backup {

class DisownedWrites {
 public:
  // Asks the cluster whether a range of the collection disowns the version.
  using Ask = std::function<absl::StatusOr<bool>(const std::string& collection, uint64_t version)>;

  explicit DisownedWrites(Ask ask) : ask_(std::move(ask)) {}

  // Rows come in the order of their hashes, so the questions grow with the logarithm of their
  // number.
  absl::StatusOr<bool> Concern(absl::string_view row, uint64_t version);

 private:
  struct Known {
    uint64_t disowned_up_to = 0;
    uint64_t owned_from = UINT64_MAX;
  };

  const Ask ask_;
  std::map<std::string, Known> known_;
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_DISOWNED_WRITES_H_
