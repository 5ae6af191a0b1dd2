// Follows the list of stores in the meta range, so that every node knows where every store is.
//
// It reads the list at the start, every FrontOptions::stores_period, and soon after an unknown
// store appears. It passes the list to the router and to StoresPort. If this store's row has
// outdated addresses or labels, it rewrites the row. It is not responsible for connections and is
// not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_DIRECTORY_STORE_WATCH_H_
#define RASPUTIN_SERVER_FRONT_DIRECTORY_STORE_WATCH_H_

#include <cstdint>
#include <vector>

#include "server/front/directory/cluster_version.h"
#include "server/front/directory/meta_client.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

class StoreWatch {
 public:
  // `port` may be null.
  StoreWatch(const FrontOptions& options, const storage::v1::StoreManifest& manifest,
             StoresPort* port, const ClusterVersion* cluster_version, MetaClient* meta,
             Dispatcher* dispatcher, client::Router* router);

  // Has the list read soon. Reads are at least a second apart.
  void ReadSoon() { due_ = period_ > Duration::zero(); }

  // Starts a read if one is due, and returns whether it did.
  bool Run(const ClockReading& now);
  bool HasWork() const { return due_ && !busy_ && !pausing_; }

 private:
  void OnRead(const ClockReading& now, bool succeeded,
              const std::vector<type::v1::StoreDescriptor>& stores);
  // Schedules a read after `wait`, unless another read starts before.
  void ScheduleRead(const ClockReading& now, Duration wait);
  // Returns what this store's row should hold.
  type::v1::StoreDescriptor OwnRow() const;
  // Returns true if the list has a row for this store and that row is outdated.
  bool MustRegister(const std::vector<type::v1::StoreDescriptor>& stores) const;
  void Register(const ClockReading& now);

  const Duration period_;
  const type::v1::StoreDescriptor own_;
  const uint64_t cluster_id_;
  StoresPort* const port_;
  const ClusterVersion* const cluster_version_;
  MetaClient* const meta_;
  Dispatcher* const dispatcher_;
  client::Router* const router_;
  bool due_;
  bool busy_ = false;     // A read or write is under way.
  bool pausing_ = false;  // The last read ended less than a second ago.
  uint64_t reads_ = 0;    // Lets a timer notice that a later read has made it obsolete.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_DIRECTORY_STORE_WATCH_H_
