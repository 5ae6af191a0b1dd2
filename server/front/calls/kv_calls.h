// Serves KvService: single keys, scans and batches.
//
// It reads only the fields that routing needs, checks the limits, and sends the request verbatim to
// its range. Small sets go through SetCombiner. A scan goes from range to range, one page at a
// time. A batch is divided by range, and its results are joined again. The class is not responsible
// for the meaning of operations (kv/) or for retries (server/front/routing). It is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_KV_CALLS_H_
#define RASPUTIN_SERVER_FRONT_CALLS_KV_CALLS_H_

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/cord.h"
#include "kv/pairs/fields.h"
#include "kv/pairs/limits.h"
#include "kv/pairs/scan_page.h"
#include "server/front/calls/call_table.h"
#include "server/front/calls/set_combiner.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/directory/meta_client.h"
#include "server/front/history/holds.h"
#include "server/front/history/real_time_order.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

class TxnCalls;

class KvCalls {
 public:
  KvCalls(const FrontOptions& options, CallTable* calls, MetaClient* meta, Dispatcher* dispatcher,
          SetCombiner* combiner, const client::Router* router, FrontCounters* counters,
          ClusterVersion* cluster_version, Holds* holds, RealTimeOrder* order, TxnCalls* txn_calls);
  ~KvCalls();

  // Starts a call. Only a scan may have the deadline Instant::max(); it then lasts while pages
  // arrive.
  void Start(const ClockReading& now, CallId id, Method method, absl::Cord request,
             Instant deadline);
  // Reports that a scan's completion is ready for the next page.
  void Resume(const ClockReading& now, CallId id);
  void Cancel(CallId id);

 private:
  struct Scan;
  struct Batch;

  // Starts the call again once the cluster version is known to be in force.
  void StartAfterUpgrade(const ClockReading& now, uint32_t version, CallId id, Method method,
                         absl::Cord request, Instant deadline);
  void Begin(const ClockReading& now, CallId id, kv::Operation operation, absl::Cord request,
             kv::RequestFields&& fields, const type::v1::Collection& collection, Instant deadline);
  // Sends a call to its range. With `ordered` the answer waits for real-time order [T-26].
  void Send(const ClockReading& now, RangeCall&& call, bool ordered, Dispatcher::Done done);
  // Sends the request undivided. A batch is divided only if it turns out to span several ranges.
  void SendWhole(const ClockReading& now, CallId id, kv::Operation operation, absl::Cord request,
                 const kv::RequestFields& fields, uint64_t collection, bool ordered,
                 Instant deadline);

  // Returns the deadline for the next single answer of a call.
  Instant WaitUntil(const ClockReading& now, Instant deadline) const {
    return deadline == Instant::max() ? now.boot + page_wait_ : deadline;
  }
  void BeginScan(const ClockReading& now, CallId id, const absl::Cord& request,
                 const kv::RequestFields& fields, uint64_t collection, Instant deadline);
  // Holds the rest of the scan at its version. Without one it takes a snapshot, and then reads.
  void HoldScan(const ClockReading& now, CallId id);
  void NextPage(const ClockReading& now, CallId id);
  void OnPage(const ClockReading& now, CallId id, RangeAnswer answer);
  // Takes the page's keys out of the scan's bounds. Returns false if that was the last page.
  bool Advance(const kv::ScanPageSummary& read, const range::RangeDescriptor& range, Scan* scan,
               absl::Cord* page);
  void EndScan(CallId id, CallResult result);

  void BeginBatch(const ClockReading& now, CallId id, absl::Cord request,
                  const kv::RequestFields& fields, uint64_t collection, Instant deadline,
                  bool maybe_executed);
  // Groups the operations that are not yet sent by range, and sends them.
  void DivideBatch(const ClockReading& now, CallId id);
  void SendPart(const ClockReading& now, CallId id, std::vector<uint32_t> indexes);
  void OnPart(const ClockReading& now, CallId id, const std::vector<uint32_t>& indexes,
              RangeAnswer answer);
  void EndBatchIfComplete(CallId id);

  const kv::Limits limits_;
  const Duration page_wait_;  // Limits each page of a scan that has no deadline.
  const Duration snapshot_hold_;
  CallTable* const calls_;
  MetaClient* const meta_;
  Dispatcher* const dispatcher_;
  SetCombiner* const combiner_;
  const client::Router* const router_;
  FrontCounters* const counters_;
  ClusterVersion* const cluster_version_;
  Holds* const holds_;
  RealTimeOrder* const order_;
  TxnCalls* const txn_calls_;
  std::map<CallId, std::unique_ptr<Scan>> scans_;
  std::map<CallId, std::unique_ptr<Batch>> batches_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_KV_CALLS_H_
