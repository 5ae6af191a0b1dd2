// What a fill of lost ranges needs to write beside clients.
//
// It writes only the last state of a key or an object, and only if there is none.

#ifndef RASPUTIN_CLIENT_BACKUP_LIVE_WRITES_H_
#define RASPUTIN_CLIENT_BACKUP_LIVE_WRITES_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "absl/status/status.h"
#include "client/archive/record.h"
#include "client/backup/record_lanes.h"
#include "client/backup/restore.h"
#include "client/client.h"

namespace rasputin::client::backup {

// Finds the last record of each key or object. It keeps the changed names in memory, and is not
// thread-safe.
class LastStates {
 public:
  // The same records must be passed to Survey, and then in the same order to Takes.
  void Survey(const Record& record, bool is_change);
  // Returns whether the record belongs to a last state, and that is no deletion.
  bool Takes(const Record& record);

 private:
  uint64_t surveyed_ = 0;
  uint64_t seen_ = 0;
  std::map<std::string, uint64_t> last_changes_;  // The number of the record, by key.
  bool takes_ = false;                            // That was the answer for the last key or head.
};

// Returns whether a key is left out because of its client lease. The waiter of a lock always is,
// because it would keep its place in the queue for ever [T-29].
bool GoesWithLease(const Record& record, const RestoreOptions& options);

// So many consecutive keys should go to one lane. All lanes together then have no more operations
// under way than a range remembers of one client.
inline constexpr int kAbsentKeysMax = 64;

// Sets the keys of a lane that are absent.
absl::Status SetAbsentKeys(Client* client, const std::string& collection,
                           const std::function<uint64_t()>& cluster_ms, const NextRecord& next);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_BACKUP_LIVE_WRITES_H_
