// Runs a LogMember (log_member.h), and passes its deliveries to a handler.
//
// The handler runs on the calling thread. To process several partitions at once, run several
// members. A handler may take a part of a delivery, and the member may stop at the stream's end.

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
  // With false, the member leaves once it has read the records that were there at the start, apart
  // from the partitions of other members.
  bool follow = true;
  // The member goes on at the oldest record if its position is trimmed, instead of failing.
  bool skip_trimmed = false;
  // The partitions of a dead member are free after this long.
  std::chrono::milliseconds lease_ttl = std::chrono::seconds(10);
  // It has no effect, because the node shares the partitions.
  std::chrono::milliseconds balance_period = std::chrono::seconds(1);
  // A delivery has at most this many records, so that it fits into one commit. 0 means no limit.
  uint32_t limit = 500;
  // See LogMemberOptions.
  std::chrono::milliseconds processing_timeout{0};
  // It has no effect: that is up to the collection's option `no_record_isolation` [C-40].
  bool isolate_failures = false;
};

// Some records of one partition.
struct LogDelivery {
  // It names neither the history nor the true end of the partition.
  const log::v1::ReadResponse& records;
  // This is the position behind the records, with the conditions for setting it. A handler that has
  // taken only some of them lowers `next_offset`, and gets the rest next.
  txn::v1::LogPosition position;
  // The handler sets this if it has committed `position` itself (Transaction::SetPosition). Its
  // writes then happen exactly once. Otherwise the member sets the position after the handler, and
  // a crash in between has the records delivered again. They also come again if a commit with the
  // position has failed, or a transaction has met an outage [L-16].
  bool committed = false;
  // This many members have ended with the first of these records in hand.
  uint32_t failures = 0;
};

using LogHandler = std::function<absl::Status(LogDelivery* delivery)>;

// Delivers records until `wait` ends, which gives OK. It fails with the first error of `handler` or
// of a call; call it again then. Before it returns, it tries to leave the group.
absl::Status RunLogGroupMember(Client* client, Log* log, const LogGroupOptions& options,
                               const LogHandler& handler, const WaitOptions& wait = {});

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_LOG_GROUP_MEMBER_H_
