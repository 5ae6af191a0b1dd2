// See store_watch.h.
//
// A store without a row was decommissioned. It does not write its row again, and the meta range
// would refuse that.

#include "server/front/directory/store_watch.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "server/front/directory/meta_client.h"

namespace rasputin::server {

using type::v1::StoreDescriptor;

namespace {

constexpr Duration kStoresReadDuration = std::chrono::seconds(5);
constexpr Duration kPauseAfterRead = std::chrono::seconds(1);

bool SameAddressesAndLabels(const StoreDescriptor& a, const StoreDescriptor& b) {
  using Labels = std::map<std::string, std::string>;
  return a.peer_address() == b.peer_address() && a.client_address() == b.client_address() &&
         a.etcd_port() == b.etcd_port() &&
         Labels(a.locality().begin(), a.locality().end()) ==
             Labels(b.locality().begin(), b.locality().end());
}

}  // namespace

StoreWatch::StoreWatch(PartList* parts, const FrontOptions* options, StorePort* store,
                       api::Router* router, MetaClient* meta, StoresPort* port)
    : FrontPart(parts),
      options_(options),
      store_(store),
      router_(router),
      meta_(meta),
      port_(port) {
  // The router has begun with the saved book, or else with the list in the manifest.
  store_->SetStores(router_->Stores());
  if (options_->stores_period > Duration::zero()) tasks_.Spawn(Watch());
}

Task<> StoreWatch::Watch() {
  while (true) {
    due_.Lower();
    auto stores = co_await meta_->ReadStores(now().boot + kStoresReadDuration);
    if (!stores.ok()) {
      co_await Sleep(kPauseAfterRead);
      continue;
    }
    const Instant read_at = now().boot;
    router_->ReplaceStores(*stores);
    store_->SetStores(*stores);
    if (port_ != nullptr) port_->OnStores(*stores, meta_->MetaRange());
    co_await Register(std::move(*stores));
    co_await SleepUntil(read_at + kPauseAfterRead);
    co_await due_.Wait(read_at + options_->stores_period);
  }
}

Task<> StoreWatch::Register(std::vector<StoreDescriptor> stores) {
  StoreDescriptor own = options_->own_store;
  if (own.store_id() == 0) co_return;
  const auto row = std::find_if(stores.begin(), stores.end(), [&own](const auto& store) {
    return store.store_id() == own.store_id();
  });
  if (row == stores.end() || SameAddressesAndLabels(*row, own)) co_return;
  storage::v1::MetaCommand command;
  *command.mutable_put_store()->mutable_store() = std::move(own);
  command.mutable_put_store()->set_cluster_id(store_->manifest().cluster_id());
  co_await meta_->Command(std::move(command), /*repeatable=*/true,
                          now().boot + kStoresReadDuration);
  ReadSoon();
}

}  // namespace rasputin::server
