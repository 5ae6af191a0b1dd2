// Serves the calls that change groups of readers. Each is one transaction [T-8], and a group's
// first one follows that of its baselines [C-59].
//
// A claim and a membership are rows with a client lease [T-25], so they end with it. The number of
// a claim is the version of its row. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_LOGS_LOG_GROUPS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_LOGS_LOG_GROUPS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "rasputin/log/v1/log.pb.h"
#include "rasputin/storage/v1/log.pb.h"
#include "rasputin/storage/v1/txn.pb.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "server/front/calls/items.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/services/logs/log_ranges.h"
#include "server/front/services/logs/log_requests.h"

namespace rasputin::server {

class Coordinator;
class LeaseRanges;

class LogGroups : public FrontPart {
 public:
  // What a poll does with one partition.
  struct Change {
    uint64_t claim = 0;  // The member's claim has this number. With 0, it takes the partition.
    bool releases = false;
    bool had_suspicion = false;
    std::optional<storage::v1::LogSuspicion> suspicion;  // This replaces the row.
  };
  using Changes = std::map<uint32_t, Change>;

  LogGroups(PartList* parts, api::Router* router, ClusterVersion* version, CallTable* calls,
            Items* items, LogRanges* ranges, Coordinator* coordinator, LeaseRanges* leases)
      : FrontPart(parts),
        router_(router),
        version_(version),
        calls_(calls),
        items_(items),
        ranges_(ranges),
        coordinator_(coordinator),
        leases_(leases) {}

  Task<CallResult> SetPosition(OpenCall open);
  Task<CallResult> Join(OpenCall open);
  Task<CallResult> Claim(OpenCall open);
  Task<CallResult> Release(OpenCall open);
  // Makes all changes, or none if a claim is not as expected. The partitions in `suspicions` must
  // also still have these encoded rows.
  Task<RefusalOr<txn::v1::CommitResponse>> ChangePartitions(
      const LogCall& call, const log::v1::PollRequest& member, const Changes& changes,
      const std::map<uint32_t, std::string>& suspicions);

  // Returns whether the cluster version allows baselines.
  bool StoresBaselines() const;
  // [C-59] Gives the group a baseline in each partition that lacks one. It needs that version, and
  // uses only the collection, options and deadline of `call`.
  Task<CallResult> Begin(LogCall call, std::string stream, std::string group);

 private:
  // Begins the group unless it has a baseline in the partition of the request.
  template <typename Request>
  Task<CallResult> BeginIfNew(const LogCall* call, const Request* request);
  Task<CallResult> SetBaseline(const LogCall* call, const log::v1::SetPositionRequest* request);
  // [C-61] Adds the write of the baseline that goes with the position 0.
  Task<CallResult> AddRewind(const LogCall* call, const log::v1::SetPositionRequest* request,
                             storage::v1::Transaction* transaction);
  Task<RefusalOr<txn::v1::CommitResponse>> Commit(LogCall call,
                                                  storage::v1::Transaction transaction);
  // The result has no body.
  Task<CallResult> CommitSilently(LogCall call, storage::v1::Transaction transaction);

  api::Router* const router_;
  ClusterVersion* const version_;
  CallTable* const calls_;
  Items* const items_;
  LogRanges* const ranges_;
  Coordinator* const coordinator_;
  LeaseRanges* const leases_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_LOGS_LOG_GROUPS_H_
