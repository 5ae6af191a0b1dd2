// One member of a group of readers, which gives a delivery whenever its owner asks for the next.
//
// The node shares the partitions among the members (Log::Poll), and moves them only while their
// member asks. The member waits through outages, and joins again if its client lease is lost. A
// record comes at least once. Its effects happen exactly once if they are committed together with
// the delivery's position. Not thread-safe, but a Cancellation ends a wait from another thread.

#ifndef RASPUTIN_CLIENT_LOG_MEMBER_H_
#define RASPUTIN_CLIENT_LOG_MEMBER_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/call_options.h"
#include "client/cancellation.h"
#include "client/client.h"
#include "client/lease_keeper.h"
#include "client/log.h"
#include "google/protobuf/repeated_ptr_field.h"
#include "rasputin/log/v1/log.pb.h"
#include "rasputin/txn/v1/txn.pb.h"

namespace rasputin::client {

class PositionWatch;
class ProcessingTimer;

struct LogMemberOptions {
  std::string collection;
  std::string stream;
  std::string group;
  // The partitions of a dead member are free after this long.
  std::chrono::milliseconds ttl = std::chrono::seconds(10);
  // The member goes on at the oldest record if its position is trimmed, instead of failing.
  bool skip_trimmed = false;
  // A delivery has at most this many records. 0 means 500, which fit into one commit.
  uint32_t limit = 0;
  // If a delivery is in hand for longer, the member gives its partitions to the others [L-22]. That
  // delivery's position can no longer be committed, and Next joins again. 0 means no limit.
  std::chrono::milliseconds processing_timeout{0};
};

class LogMember {
 public:
  // Some records of one partition.
  struct Delivery {
    google::protobuf::RepeatedPtrField<log::v1::Batch> batches;
    // It names the partition, and lies behind the records. Pass it to Transaction::SetPosition.
    txn::v1::LogPosition position;
    // This many members have ended with the first of these records in hand.
    uint32_t failures = 0;
  };

  // The member joins with the first Next. It shares the connections of both arguments, and may
  // outlive them.
  LogMember(const Client& client, const Log& log, const LogMemberOptions& options);
  // Closes the member.
  ~LogMember();
  LogMember(const LogMember&) = delete;
  LogMember& operator=(const LogMember&) = delete;

  // Marks the former delivery as processed, and waits for the next. If a commit or a transaction
  // has got the former one's position, only that moves the group, so the records come again if it
  // has failed. They also do after a transaction that has met an outage [L-16]. Returns false if
  // `wait.until` came first, and may be called again then. OUT_OF_RANGE means that a position is
  // trimmed.
  absl::StatusOr<bool> Next(Delivery* delivery, const WaitOptions& wait = {});
  // Works like Next, but returns false or an error instead of polling if `may_poll` does. That gets
  // the member's lease, or 0 if it has none.
  absl::StatusOr<bool> NextWhile(const std::function<absl::StatusOr<bool>(uint64_t)>& may_poll,
                                 Delivery* delivery, const WaitOptions& wait = {});
  // Reports what was marked, and leaves the group. The last delivery is not marked, so it comes
  // again unless its position was committed. After an error, marked ones may come again too.
  absl::Status Close(const CallOptions& call = {});

 private:
  // Makes one call of Log::Poll, with a new lease if there is none.
  absl::Status Poll(const WaitOptions& wait);
  void HandOut(Delivery* delivery);
  // Forgets all that belongs to the lease.
  void DropLease();

  Client client_;
  Log log_;
  const std::chrono::milliseconds ttl_;
  const std::chrono::milliseconds processing_timeout_;
  std::unique_ptr<LeaseKeeper> lease_;
  log::v1::PollRequest request_;    // Its `processed` has the marks that no node has confirmed.
  log::v1::PollResponse response_;  // Its deliveries from `next_` on are still to be handed out.
  int next_ = 0;
  std::chrono::steady_clock::time_point polled_at_;
  std::optional<log::v1::Progress> in_hand_;
  std::unique_ptr<PositionWatch> position_watch_;  // It belongs to `in_hand_`.
  std::unique_ptr<ProcessingTimer> timer_;         // `lease_` must not change while it exists.
  bool closed_ = false;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_LOG_MEMBER_H_
