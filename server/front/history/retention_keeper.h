// Brings `history_retention_ms` of a collection into the windows of its ranges [T-6].
//
// The meta range holds what is wanted. The node that changes it also changes the windows. In case
// that node dies, every store regularly compares the ranges that it leads with its cached
// collections, which costs no message. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_HISTORY_RETENTION_KEEPER_H_
#define RASPUTIN_SERVER_FRONT_HISTORY_RETENTION_KEEPER_H_

#include <cstdint>
#include <set>
#include <vector>

#include "server/front/directory/meta_client.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

class RangeCloser;

class RetentionKeeper {
 public:
  // All pointers must outlive the object.
  RetentionKeeper(const FrontOptions* options, const StorePort* store, MetaClient* meta,
                  Dispatcher* dispatcher, const client::Router* router, RangeCloser* closer);

  // Gives all ranges the retention of `collection`, or a newer one. It needs cluster version 3.
  void Apply(const ClockReading& now, const type::v1::Collection& collection, Instant deadline,
             Dispatcher::Done done);
  // The first call starts the regular comparisons.
  void Run(const ClockReading& now) {
    if (!started_) Start(now);
  }

 private:
  void Start(const ClockReading& now);
  void CheckSome(const ClockReading& now);
  void Check(const ClockReading& now, RangeId range);
  // Reads the collection, and applies it unless its retention is `present_ms`.
  void ApplyUnless(const ClockReading& now, const type::v1::Collection& collection,
                   uint64_t present_ms, Instant deadline, Dispatcher::Done done);

  const Duration period_;
  const StorePort* const store_;
  MetaClient* const meta_;
  Dispatcher* const dispatcher_;
  const client::Router* const router_;
  RangeCloser* const closer_;
  bool started_ = false;
  std::vector<LedRange> unchecked_;
  std::set<uint64_t> repairing_;  // These collections are being repaired.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_HISTORY_RETENTION_KEEPER_H_
