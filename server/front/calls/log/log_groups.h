// Serves the calls that change groups of readers. Each is one transaction [T-8].
//
// A claim and a membership are rows with a client lease [T-25], so they end with it. The number of
// a claim is the version of its row. The requests must be valid. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_LOG_LOG_GROUPS_H_
#define RASPUTIN_SERVER_FRONT_CALLS_LOG_LOG_GROUPS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "kv/format/command.h"
#include "rasputin/log/v1/log.pb.h"
#include "rasputin/storage/v1/log.pb.h"
#include "rasputin/storage/v1/txn.pb.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "server/front/calls/items.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/transactions/coordinator.h"

namespace rasputin::server {

class LeaseRanges;

class LogGroups {
 public:
  struct Call {
    CallId id = 0;
    Instant deadline;
    uint64_t collection = 0;
    std::optional<kv::RequestId> request_id;
  };

  // What a poll does with one partition.
  struct Change {
    uint64_t claim = 0;  // The member's claim has this number. With 0, it takes the partition.
    bool releases = false;
    bool had_suspicion = false;
    std::optional<storage::v1::LogSuspicion> suspicion;  // This replaces the row.
  };
  using Changes = std::map<uint32_t, Change>;

  // All pointers must outlive the object.
  LogGroups(Items* items, Coordinator* coordinator, LeaseRanges* leases,
            const ClusterVersion* version)
      : items_(items), coordinator_(coordinator), leases_(leases), version_(version) {}

  void Start(const ClockReading& now, const Call& call, const log::v1::SetPositionRequest& request);
  void Start(const ClockReading& now, const Call& call, const log::v1::JoinRequest& request);
  void Start(const ClockReading& now, const Call& call, const log::v1::ClaimRequest& request);
  void Start(const ClockReading& now, const Call& call, const log::v1::ReleaseRequest& request);
  // Makes all changes, or none if a claim is not as expected. The response does not say which.
  void ChangePartitions(const ClockReading& now, const Call& call,
                        const log::v1::PollRequest& member, const Changes& changes);

 private:
  // Encodes the client's response. Without such a function, that is empty.
  using Respond = std::function<std::string(const txn::v1::CommitResponse&)>;

  bool HasSuspicions() const;
  void Commit(const ClockReading& now, const Call& call, storage::v1::Transaction transaction,
              Respond respond);

  Items* const items_;
  Coordinator* const coordinator_;
  LeaseRanges* const leases_;
  const ClusterVersion* const version_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_LOG_LOG_GROUPS_H_
