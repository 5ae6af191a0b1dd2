// Reads a stream as one member of a group, and shares its partitions with the other members.
//
// A member claims free partitions up to its share, and gives a surplus one up between two
// deliveries. The others do not stop for that. Its claims end with its client lease [T-25]. Each
// claimed partition has a thread. log_member.h has a member that needs none.

#ifndef RASPUTIN_CLIENT_LOG_GROUP_MEMBER_H_
#define RASPUTIN_CLIENT_LOG_GROUP_MEMBER_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>

#include "absl/status/status.h"
#include "client/cancellation.h"
#include "client/client.h"
#include "client/log.h"
#include "rasputin/log/v1/log.pb.h"
#include "rasputin/txn/v1/txn.pb.h"

namespace rasputin::client {

struct LogGroupOptions {
  std::string collection;
  std::string stream;
  std::string group;
  // With false, the member reads each free partition to its end, one after the other, and leaves.
  bool follow = true;
  // The member goes on at the oldest record if its position is trimmed, instead of failing.
  bool skip_trimmed = false;
  // The partitions of a dead member are free after this long.
  std::chrono::milliseconds lease_ttl = std::chrono::seconds(10);
  // The member looks for new members and free partitions this often.
  std::chrono::milliseconds balance_period = std::chrono::seconds(1);
  // A delivery has at most this many records, so that it fits into one commit. 0 means no limit.
  uint32_t limit = 500;
  // If a handler runs for longer, the member gives its partitions to the others, and fails with
  // DEADLINE_EXCEEDED once its handlers have returned [L-22]. 0 means no limit.
  std::chrono::milliseconds processing_timeout{0};
  // The cluster singles out a record at which members keep ending, and pauses only its partition
  // [C-40]. For that, the member takes new deliveries only when all its handlers have returned.
  // Without `follow`, it reads its share of the partitions at once, and waits through their pauses.
  // Deliveries then name neither the history nor the true end of the partition.
  bool isolate_failures = false;
};

// Some records of one partition.
struct LogDelivery {
  const log::v1::ReadResponse& records;
  // This is the position behind the records, with the conditions for setting it. A handler that has
  // taken only some of them lowers `next_offset`.
  txn::v1::LogPosition position;
  // The handler sets this if it has committed `position` itself (Transaction::SetPosition). Its
  // writes then happen exactly once. Otherwise the member sets the position after the handler, and
  // a crash in between has the records delivered again. If a commit with the position has failed,
  // or a transaction has met an outage, the member fails instead [L-16].
  bool committed = false;
  // With `isolate_failures`, so many members have ended with this one record in hand.
  uint32_t failures = 0;
};

// It is called in order for each partition, but for several partitions at once.
using LogHandler = std::function<absl::Status(LogDelivery* delivery)>;

// Delivers records until `wait` ends, which gives OK. It fails with the first error of `handler` or
// of a call, or when the lease may be lost; call it again then. Before it returns, all handlers
// have returned and it has tried to leave the group.
absl::Status RunLogGroupMember(Client* client, Log* log, const LogGroupOptions& options,
                               const LogHandler& handler, const WaitOptions& wait = {});

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_LOG_GROUP_MEMBER_H_
