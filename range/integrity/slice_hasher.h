// Hashes the slices that this store's replicas owe to their leaders, and sends the digests.
//
// One job runs at a time, and the ranges take turns. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_INTEGRITY_SLICE_HASHER_H_
#define RASPUTIN_RANGE_INTEGRITY_SLICE_HASHER_H_

#include <functional>
#include <utility>

#include "range/state/outbox.h"
#include "range/state/replica_table.h"
#include "rasputin/storage/v1/repair.pb.h"

namespace rasputin::range {

class SliceHasher {
 public:
  // Takes the digests for which this store has asked itself.
  using OnOwn = std::function<void(const storage::v1::SliceDigest& digest)>;

  // Arguments passed by pointer must outlive the object.
  SliceHasher(ReplicaTable* replicas, Outbox* outbox, OnOwn on_own)
      : replicas_(replicas), outbox_(outbox), on_own_(std::move(on_own)) {}

  // Call this after applying, unless the engine stalls.
  void Run();

 private:
  class HashJob;

  ReplicaTable* const replicas_;
  Outbox* const outbox_;
  const OnOwn on_own_;
  bool is_hashing_ = false;
  RangeId last_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_INTEGRITY_SLICE_HASHER_H_
