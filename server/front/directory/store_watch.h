// Follows the list of stores in the meta range, so that every node knows where every store is.
//
// It reads the list at the start, every FrontOptions::stores_period, and soon after an unknown
// store appears. It passes the list to the router, the store and StoresPort. If this store's row
// has outdated addresses or labels, it rewrites the row. It is not responsible for connections and
// is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_DIRECTORY_STORE_WATCH_H_
#define RASPUTIN_SERVER_FRONT_DIRECTORY_STORE_WATCH_H_

#include <vector>

#include "server/front/directory/meta_client.h"
#include "server/front/routing/front_part.h"
#include "server/front/tasks/condition.h"

namespace rasputin::server {

class StoreWatch : public FrontPart {
 public:
  // `port` may be null.
  StoreWatch(PartList* parts, const FrontOptions* options, StorePort* store, api::Router* router,
             MetaClient* meta, StoresPort* port);

  // Has the list read soon. Reads are at least a second apart.
  void ReadSoon() { due_.Raise(); }

 private:
  Task<> Watch();
  // Rewrites this store's row if the list has one and it is outdated.
  Task<> Register(std::vector<type::v1::StoreDescriptor> stores);

  const FrontOptions* const options_;
  StorePort* const store_;
  api::Router* const router_;
  MetaClient* const meta_;
  StoresPort* const port_;
  Wakeup due_{scheduler_};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_DIRECTORY_STORE_WATCH_H_
