// See slot_watch.h.

#include "server/front/directory/slot_watch.h"

#include <utility>

namespace rasputin::server {

void SlotWatch::Run() {
  if (options_->on_keyspaces == nullptr || !follower_->knows_collections()) return;
  if (reported_.has_value() && changes_seen_ == router_->collections_changed()) return;
  changes_seen_ = router_->collections_changed();
  std::vector<KeyspaceSlot> slots;
  router_->VisitCollections([&slots](const type::v1::Collection& collection) {
    if (collection.type() != type::v1::COLLECTION_TYPE_ETCD) return;
    const type::v1::KeyspaceOptions& options = collection.options().keyspace();
    slots.push_back(
        {collection.id(), collection.name(), options.slot_number(), options.request_bytes_max()});
  });
  if (reported_ == slots) return;
  reported_ = slots;
  options_->on_keyspaces(std::move(slots));
}

}  // namespace rasputin::server
