// Brings `history_retention_ms` of a collection into the windows of its ranges [T-6].
//
// The meta range holds what is wanted. The node that changes it also changes the windows. In case
// that node dies, every store regularly compares the ranges that it leads with its cached
// collections, which costs no message. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_HISTORY_RETENTION_KEEPER_H_
#define RASPUTIN_SERVER_FRONT_HISTORY_RETENTION_KEEPER_H_

#include <cstdint>
#include <set>

#include "server/front/directory/meta_client.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

class RangeCloser;

class RetentionKeeper : public FrontPart {
 public:
  RetentionKeeper(PartList* parts, const FrontOptions* options, StorePort* store,
                  api::Router* router, MetaClient* meta, RangeCloser* closer);

  // Gives all ranges the retention of `collection`, or a newer one. It needs cluster version 3, and
  // goes on if the task is cancelled.
  Task<RangeAnswer> Apply(type::v1::Collection collection, Instant deadline);

 private:
  // Does the work of Apply.
  Task<RangeAnswer> Spread(type::v1::Collection collection, Instant deadline);
  Task<> KeepChecking();
  void Check(RangeId range);
  // Reads the collection, and applies it unless its retention is `present_ms`.
  Task<> Repair(type::v1::Collection cached, uint64_t present_ms);

  const FrontOptions* const options_;
  StorePort* const store_;
  api::Router* const router_;
  MetaClient* const meta_;
  RangeCloser* const closer_;
  std::set<uint64_t> repairing_;  // These collections are being repaired.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_HISTORY_RETENTION_KEEPER_H_
