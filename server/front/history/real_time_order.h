// Delays answers until the versions that they show lie in the past of all clocks [T-26], and tells
// the other nodes when that option of a collection changes.
//
// The class does not find the versions in an answer, and is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_HISTORY_REAL_TIME_ORDER_H_
#define RASPUTIN_SERVER_FRONT_HISTORY_REAL_TIME_ORDER_H_

#include <cstdint>
#include <string>

#include "api/route/full_key.h"
#include "server/front/directory/meta_client.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

class RealTimeOrder : public FrontPart {
 public:
  RealTimeOrder(PartList* parts, const FrontOptions* options, StorePort* store, api::Router* router,
                Dispatcher* dispatcher, MetaClient* meta);

  // These return true if answers about the collection must wait, or if that is not known.
  bool AppliesTo(const type::v1::Collection& collection) const {
    return collection.options().real_time_order() ||
           (default_unknown_ && collection.id() == api::kDefaultCollectionId);
  }
  bool AppliesTo(uint64_t collection_id) const;

  // Returns how long an answer that shows `version` must still wait, which may be zero.
  Duration WaitFor(const ClockReading& now, uint64_t version) const;
  // Waits for that time.
  Task<> WhenPast(uint64_t version);
  // Returns the highest version that any clock within the distance may have given by now.
  uint64_t Latest(const ClockReading& now) const;

  // Ends when every store that answers in time knows the collection's present option. They are told
  // even if the task is cancelled.
  Task<> Announce(type::v1::Collection collection, Instant deadline);
  // Answers ForwardKind::kCollectionChanged.
  range::Response OnAnnounced(const absl::Cord& body);

 private:
  // Returns whether the store has confirmed the news by `until`.
  Task<bool> Tell(StoreId store, absl::Cord collection, Instant until);
  // Returns whether the router has learnt the present state of the collection.
  Task<bool> Read(std::string name);
  // Reads `default`, of which a node starts with the cluster's first record.
  Task<> ReadDefault();

  const FrontOptions* const options_;
  StorePort* const store_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
  bool default_unknown_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_HISTORY_REAL_TIME_ORDER_H_
