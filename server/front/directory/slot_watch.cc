// See slot_watch.h.

#include "server/front/directory/slot_watch.h"

#include <utility>

namespace rasputin::server {

bool SlotWatch::Run() {
  if (options_->on_keyspaces == nullptr || !follower_->has_tried()) return false;
  if (reported_.has_value() && changes_seen_ == router_->collections_changed()) return false;
  changes_seen_ = router_->collections_changed();
  std::vector<KeyspaceSlot> slots;
  router_->VisitCollections([&slots](const type::v1::Collection& collection) {
    if (collection.type() != type::v1::COLLECTION_TYPE_ETCD) return;
    const type::v1::KeyspaceOptions& options = collection.options().keyspace();
    slots.push_back(
        {collection.id(), collection.name(), options.slot_number(), options.request_bytes_max()});
  });
  if (reported_ == slots) return false;
  reported_ = slots;
  options_->on_keyspaces(std::move(slots));
  return true;
}

}  // namespace rasputin::server
