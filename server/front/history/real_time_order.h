// Delays answers until the versions that they show lie in the past of all clocks [T-26], and tells
// the other nodes when that option of a collection changes.
//
// The class does not find the versions in an answer, and is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_HISTORY_REAL_TIME_ORDER_H_
#define RASPUTIN_SERVER_FRONT_HISTORY_REAL_TIME_ORDER_H_

#include <cstdint>
#include <memory>

#include "client/route/full_key.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/directory/meta_client.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

class RealTimeOrder {
 public:
  // All pointers must outlive the object.
  RealTimeOrder(const FrontOptions* options, StorePort* store,
                const ClusterVersion* cluster_version, MetaClient* meta, Dispatcher* dispatcher,
                const client::Router* router);

  // These return true if answers about the collection must wait, or if that is not known.
  bool AppliesTo(const type::v1::Collection& collection) const {
    return collection.options().real_time_order() ||
           (default_unknown_ && collection.id() == client::kDefaultCollectionId);
  }
  bool AppliesTo(uint64_t collection_id) const;

  // Returns how long an answer that shows `version` must still wait, which may be zero.
  Duration WaitFor(const ClockReading& now, uint64_t version) const;
  // Calls `then` after that time, or at once.
  void WhenPast(const ClockReading& now, uint64_t version, Dispatcher::Timer then);
  // Returns the highest version that any clock within the distance may have given by now.
  uint64_t Latest(const ClockReading& now) const;

  // Calls `done` when every store that answers in time knows the collection's present option.
  void Announce(const ClockReading& now, const type::v1::Collection& collection, Instant deadline,
                Dispatcher::Timer done);
  // Answers ForwardKind::kCollectionChanged.
  range::Response OnAnnounced(const ClockReading& now, const absl::Cord& body);
  // The first call reads `default`, of which a node starts with the cluster's first record.
  void Run(const ClockReading& now) {
    if (default_unknown_ && !reading_) ReadDefault(now);
  }

 private:
  struct Announcement;

  void Tell(const ClockReading& now, const std::shared_ptr<Announcement>& news, StoreId store);
  void ReadDefault(const ClockReading& now);

  const FrontOptions* const options_;
  StorePort* const store_;
  MetaClient* const meta_;
  Dispatcher* const dispatcher_;
  const client::Router* const router_;
  bool default_unknown_;
  bool reading_ = false;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_HISTORY_REAL_TIME_ORDER_H_
