// The front end takes any client's call at any node and brings it to the ranges concerned.
//
// It validates the call, finds the range, and submits to the local store or forwards to the
// leader's. It corrects stale routes within the call's deadline. It also carries out the calls of
// operators, and keeps the directory up to date for the ranges that this store leads. It is
// not responsible for sockets, peer frames or the meaning of operations (kv/, range/).
//
// The front end is deterministic: time is an argument, randomness comes from a seed, and effects
// leave through ports. It is not thread-safe and runs under the lock of its event loop. The owner
// must call Run after any input and after each turn of the store.

#ifndef RASPUTIN_SERVER_FRONT_FRONT_END_H_
#define RASPUTIN_SERVER_FRONT_FRONT_END_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "range/types/read_permit.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/backup/v1/backup.pb.h"
#include "rasputin/inspection/v1/inspection.pb.h"
#include "server/front/admission/front_counters.h"
#include "server/front/ports/ports.h"
#include "server/front/routing/front_options.h"

namespace rasputin::api {
class Router;
}

namespace rasputin::inspection::v1 {
class StoreHealth;
}

namespace rasputin::server {

class HeatRecorder;
class DirectoryFollower;
class SettingsFollower;
struct KeyspaceReport;
class WaitTally;

// The requests of clients that this store holds at present.
struct FrontLoad {
  uint64_t waiting_requests = 0;
  uint64_t held_requests = 0;  // Counts both waiting and running requests.
  uint64_t held_writes = 0;    // This many of them are writes.
  uint64_t held_bytes = 0;
  uint64_t tasks = 0;  // Counts the front end's tasks, also those that serve no client.
};

class FrontEnd {
 public:
  FrontEnd(const FrontOptions& options, const FrontPorts& ports);
  ~FrontEnd();  // Drops open calls unanswered. The store must not answer afterwards.

  // Starts a client's call. Its completion is called from Run, never from here.
  CallId Start(const ClockReading& now, ClientCall call);
  // Reports that the call's completion is ready for the next page.
  void Resume(CallId call);
  // Forgets a call whose client has gone, and cancels its tasks. Requests that were already sent
  // may still be executed.
  void Cancel(CallId call);
  // Tells the open calls where their unfinished requests are. Call it before a slow one is
  // cancelled.
  void ReportUnderWay(const ClockReading& now);

  // These two take the requests and replies that arrive from other stores.
  void OnForward(const ClockReading& now, StoreId from, ForwardRequest request);
  void OnForwardReply(const ClockReading& now, StoreId from, ForwardReply reply);
  // Reports that the connection to a store broke, so that no more replies will come. Unanswered
  // requests may or may not have arrived. `not_sent` holds the ids of those that certainly did not.
  void OnPeerBroken(const ClockReading& now, StoreId peer,
                    const std::vector<uint64_t>& not_sent = {});
  // Ends the calls that wait for another attempt, and repeats no later ones. It is for a stop.
  void StopRepeating(const ClockReading& now);

  // These three pass on the events of range::Observer. They may be called within the store's turn.
  void OnDescriptor(const range::RangeDescriptor& descriptor, bool leads);
  void OnLeader(RangeId range, StoreId leader);
  void OnRemoved(RangeId range);

  // Returns whether gets of the collection may be answered without the front end. It may be called
  // within the store's turn.
  bool AllowsDirectGets(const range::ReadPermit& permit) const;

  // Has the list of stores read soon. Call it when an unknown store appears or a connection ends.
  void LookForStores();

  // See ClusterRangeCalls::DescribeBriefly. `done` is called from Run.
  void DescribeRanges(std::vector<range::RangeDescriptor> ranges, Instant deadline,
                      std::function<void(std::vector<admin::v1::DescribeRangeResponse>)> done);

  // Starts a turn of the store. In each turn, Run submits a bounded amount of clients' work.
  void BeginTurn();
  // Handles the answers, retries and timeouts that are due, submits to the store and sends to
  // peers.
  void Run(const ClockReading& now);
  // Returns the earliest instant at which Run has work without further input. It may be in the
  // past.
  Instant NextDeadline() const;
  // Returns true if requests wait only for the next turn, which should then begin at once.
  bool WaitsForNextTurn() const;

  const FrontCounters& counters() const;
  FrontLoad load() const;

  // The rest serves server/status/inspection.
  const api::Router& router() const;
  const SettingsFollower& settings() const;
  const FrontOptions& options() const;  // They follow the settings.
  // Returns whether this process has read the whole directory.
  bool HasReadDirectory() const;
  void ReadDirectorySoon();
  const DirectoryFollower& directory() const;
  // Returns all known ranges, also those that the router has forgotten for lack of a leader.
  std::vector<range::RangeDescriptor> ListRanges() const;
  // Unlike the router, this also lists the collections that are being created or have lost ranges.
  std::vector<type::v1::Collection> ListCollections() const;
  admin::v1::StoreVersion DescribeVersion(const ClockReading& now) const;
  // Returns false unless this store leads the meta range.
  bool IsPlacementPaused(const ClockReading& now) const;
  std::vector<type::v1::Decision> NewestDecisions(size_t max) const;
  void CountWaits(const ClockReading& now, WaitTally* tally) const;
  const HeatRecorder& heat() const;
  std::vector<KeyspaceReport> ListKeyspaces() const;
  std::vector<uint64_t> ListNearQuota() const;  // See QuotaWatch::ListNearQuota.
  // See BackupWatch::List.
  std::vector<backup::v1::Backup> ListBackups(const ClockReading& now) const;
  // See SubscriberWatch::List.
  std::vector<inspection::v1::SubscriberLag> ListSubscriberLags() const;
  // See RollUpJob::ListLargeMetrics.
  std::vector<inspection::v1::LargeMetric> ListLargeMetrics(const ClockReading& now) const;
  void ReportIngestion(const ClockReading& now, inspection::v1::StoreHealth* health) const;
  // See GroupMonitor::Report.
  void ReportLogGroups(const ClockReading& now, inspection::v1::StoreHealth* health) const;

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_FRONT_END_H_
