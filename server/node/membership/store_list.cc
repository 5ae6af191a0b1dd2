// Implements the rules by which store_list.h chooses between addresses.

#include "server/node/membership/store_list.h"

#include <glog/logging.h>

#include <algorithm>
#include <set>
#include <utility>

#include "absl/status/status.h"
#include "rasputin/peer/v1/peer.pb.h"
#include "server/node/bootstrap/bootstrap_plan.h"

namespace rasputin::server {
namespace {

using consensus::StoreId;

// What a seed says about itself overrides the book. An outdated book may name only stores that have
// since been replaced at the same addresses, and then this node would never meet anybody.
void AddSeedsThatAnswer(const std::vector<std::string>& seeds, const Probes& probes,
                        uint64_t own_store, storage::v1::StoreBook* book) {
  for (const std::string& seed : seeds) {
    const auto found = probes.find(seed);
    if (found == probes.end() || found->second.cluster_id() != book->cluster_id()) continue;
    const peer::v1::ProbeResponse& probe = found->second;
    if (probe.store_id() == 0 || probe.store_id() == own_store) continue;
    auto* stores = book->mutable_stores();
    const auto gone = std::remove_if(stores->begin(), stores->end(), [&probe](const auto& store) {
      return store.store_id() == probe.store_id() || store.peer_address() == probe.peer_address();
    });
    stores->erase(gone, stores->end());
    type::v1::StoreDescriptor* store = stores->Add();
    store->set_store_id(probe.store_id());
    store->set_peer_address(probe.peer_address());
    store->set_client_address(probe.client_address());
  }
}

}  // namespace

StoreList::StoreList(const LocalStore* store, WorkScheduler* scheduler, Ports ports)
    : store_(store), scheduler_(scheduler), ports_(std::move(ports)) {}

storage::v1::StoreBook StoreList::Load(const std::vector<std::string>& seeds,
                                       const Probes& probes) {
  const storage::v1::StoreManifest manifest = *store_->manifest();
  storage::v1::StoreBook book = store_->ReadBook(manifest);
  known_ = book.known_collections();
  std::map<uint64_t, std::string> listed;
  for (const auto& store : book.stores()) listed[store.store_id()] = store.peer_address();
  AddSeedsThatAnswer(seeds, probes, manifest.store_id(), &book);
  for (const auto& store : book.stores()) {
    const StoreId id(store.store_id());
    if (store.store_id() == manifest.store_id() || IsForgotten(id)) continue;
    entries_[id] = {listed[store.store_id()], store.peer_address()};
  }
  return book;
}

void StoreList::Update(const std::vector<type::v1::StoreDescriptor>& stores) {
  const StoreId self(store_->manifest()->store_id());
  std::set<StoreId> listed;
  for (const auto& store : stores) {
    const StoreId id(store.store_id());
    listed.insert(id);
    if (id == self || IsForgotten(id)) continue;
    Entry& entry = entries_[id];
    if (entry.listed == store.peer_address()) continue;
    // The list may name a superseded twin, and a store that is connected does not greet again.
    if (!entry.listed.empty() && entry.used != store.peer_address() && ports_.reaches_us(id))
      continue;
    // An address that the store gave itself is newer than the first list that names the store.
    const bool list_is_newer = entry.used.empty() || !entry.listed.empty();
    entry.listed = store.peer_address();
    if (list_is_newer && entry.used != entry.listed) Connect(id, entry.listed);
  }
  for (auto it = entries_.begin(); it != entries_.end();) {
    if (listed.count(it->first) > 0) {
      ++it;
      continue;
    }
    LOG(INFO) << "Store " << it->first
              << " was taken off the list of stores. This node no longer tries to reach it. "
                 "event=store-removed";
    ports_.disconnect(it->first);
    it = entries_.erase(it);
  }
}

void StoreList::Save(const std::vector<type::v1::StoreDescriptor>& stores,
                     const type::v1::RangeDescriptor& meta_range,
                     const std::vector<type::v1::Collection>& served,
                     const std::map<std::string, type::v1::Setting>& settings,
                     const storage::v1::KnownCollections& known) {
  storage::v1::StoreBook book;
  book.set_cluster_id(store_->manifest()->cluster_id());
  *book.mutable_stores() = {stores.begin(), stores.end()};
  *book.mutable_meta_range() = meta_range;
  for (const type::v1::Collection& one : served) {
    if (one.type() == type::v1::COLLECTION_TYPE_ETCD) *book.add_keyspaces() = one;
  }
  if (known.change() != 0) known_ = known;
  *book.mutable_known_collections() = known_;
  for (const auto& [name, setting] : settings) *book.add_settings() = setting;
  std::string encoded = EncodeBook(book);
  if (encoded == saved_book_) return;
  // A failed write is not repeated until the list changes, because the cluster still has the list.
  const bool queued = scheduler_->Add([this, encoded, number = ++last_queued_] {
    const std::lock_guard<std::mutex> lock(write_mutex_);
    if (number < last_written_) return;
    last_written_ = number;
    const absl::Status status = store_->storage_dir()->WriteStores(encoded);
    if (!status.ok())
      LOG(WARNING) << "The list of stores is not saved: " << status.message()
                   << ". Check the disk. event=store-list-not-saved";
  });
  if (queued) saved_book_ = std::move(encoded);
}

void StoreList::OnAnnounced(StoreId store, const std::string& address) {
  if (address.empty() || IsForgotten(store)) return;
  const auto entry = entries_.find(store);
  if (entry == entries_.end() || entry->second.used != address) Connect(store, address);
}

std::map<uint64_t, std::string> StoreList::Addresses() const {
  std::map<uint64_t, std::string> addresses;
  for (const auto& [id, entry] : entries_) addresses[id.value()] = entry.used;
  return addresses;
}

bool StoreList::IsForgotten(StoreId store) const {
  const storage::v1::StoreManifest manifest = *store_->manifest();
  const auto& forgotten = manifest.forgotten_store_ids();
  return std::find(forgotten.begin(), forgotten.end(), store.value()) != forgotten.end();
}

void StoreList::Connect(StoreId store, const std::string& address) {
  LOG(INFO) << "Store " << store << " is at " << address << ". event=store-found";
  entries_[store].used = address;
  ports_.connect(store, address);
}

}  // namespace rasputin::server
