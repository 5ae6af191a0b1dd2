// Serves KvService: single keys, scans and batches.
//
// It reads a request once, without copying its values, and chooses one of three ways. A write that
// needs a commit goes to TxnCalls, and a small set to SetCombiner. Any other request goes alone and
// verbatim to its range, or through KvScan or KvBatch. A call of a single key becomes a task only
// if it must wait for its collection.
// The class is not responsible for the meaning of operations (kv/) or for retries
// (server/front/routing). It is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_KEYS_KV_CALLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_KEYS_KV_CALLS_H_

#include <cstdint>

#include "kv/pairs/fields.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "server/front/calls/call_table.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/history/protected_timestamps.h"
#include "server/front/routing/front_part.h"
#include "server/front/services/keys/kv_sender.h"
#include "server/front/services/keys/set_combiner.h"

namespace rasputin::server {

class InnerCalls;
class TxnCalls;

class KvCalls : public FrontPart {
 public:
  KvCalls(PartList* parts, const FrontOptions* options, FrontCounters* counters,
          api::Router* router, MetaClient* meta, ClusterVersion* version, CallTable* calls,
          KvSender* sender, SetCombiner* combiner, ProtectedTimestamps* protections,
          InnerCalls* inner, TxnCalls* txn_calls)
      : FrontPart(parts),
        options_(options),
        counters_(counters),
        router_(router),
        meta_(meta),
        version_(version),
        calls_(calls),
        sender_(sender),
        combiner_(combiner),
        protections_(protections),
        inner_(inner),
        txn_calls_(txn_calls) {}

  // Serves Get, Set, Cas, Delete, Scan and Batch. Only a scan may have the deadline Instant::max().
  void Start(const ClockReading& now, OpenCall call);

 private:
  // Serves a write that names a client lease [T-25], or has fields that no range accepts.
  void StartAsCommit(const ClockReading& now, OpenCall&& call, const kv::ParsedRequest& parsed,
                     const kv::ParsedCommitFields& commit);
  void StartAlone(const ClockReading& now, OpenCall&& call,
                  absl::StatusOr<kv::RequestFields> fields);
  // Begins the call once its collection is found.
  Task<> AwaitCollection(OpenCall call, kv::RequestFields fields);
  // Returns the deadline for a single answer that a call needs.
  Instant WaitUntil(const OpenCall& call) const;

  void Begin(const ClockReading& now, OpenCall&& call, kv::RequestFields&& fields,
             const type::v1::Collection& collection);
  void BeginScan(OpenCall call, uint64_t collection, bool read_index);
  Task<CallResult> Scan(OpenCall call, kv::v1::ScanRequest request, uint64_t collection,
                        bool read_index);
  Task<CallResult> Batch(OpenCall call, kv::RequestFields fields, uint64_t collection,
                         uint64_t renames);

  const FrontOptions* const options_;
  FrontCounters* const counters_;
  api::Router* const router_;
  MetaClient* const meta_;
  ClusterVersion* const version_;
  CallTable* const calls_;
  KvSender* const sender_;
  SetCombiner* const combiner_;
  ProtectedTimestamps* const protections_;
  InnerCalls* const inner_;
  TxnCalls* const txn_calls_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_KEYS_KV_CALLS_H_
