// Knows the address of every other store, and decides when to connect and disconnect.
//
// Addresses come from the list in the meta range and from the stores themselves. The list is saved
// on disk as a StoreBook, so that a restarted node finds the others without seeds. Stores that an
// operator declared lost are never connected.
//
// The class is not thread-safe. Load is called before the store is attached to the event loop, and
// all other methods are called inside the event loop.

#ifndef RASPUTIN_SERVER_NODE_MEMBERSHIP_STORE_LIST_H_
#define RASPUTIN_SERVER_NODE_MEMBERSHIP_STORE_LIST_H_

#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "consensus/core/types.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "rasputin/type/v1/range.pb.h"
#include "server/net/peer/probe_all.h"
#include "server/node/storage/local_store.h"
#include "server/os/background/work_scheduler.h"

namespace rasputin::server {

class StoreList {
 public:
  struct Ports {
    // Connects to a store, replacing any earlier connection to it.
    std::function<void(consensus::StoreId, const std::string& address)> connect;
    std::function<void(consensus::StoreId)> disconnect;
    // Returns whether the stream on which the store has last announced itself is still open.
    std::function<bool(consensus::StoreId)> reaches_us;
  };

  // The store and the scheduler must outlive this object. The methods need the store's manifest.
  StoreList(const LocalStore* store, WorkScheduler* scheduler, Ports ports);

  // Reads the saved list, corrects it by the answers of the seeds, and returns it. The caller makes
  // the first connections, to Addresses().
  storage::v1::StoreBook Load(const std::vector<std::string>& seeds, const Probes& probes);
  // Applies a list that was read from the meta range.
  void Update(const std::vector<type::v1::StoreDescriptor>& stores);
  // Writes that list to disk in the background, with the rest, if anything has changed. A node
  // serves the saved keyspaces after a restart without the meta range.
  void Save(const std::vector<type::v1::StoreDescriptor>& stores,
            const type::v1::RangeDescriptor& meta_range,
            const std::vector<type::v1::Collection>& served = {},
            const std::map<std::string, type::v1::Setting>& settings = {},
            const storage::v1::KnownCollections& known = {});
  // Applies the address that a store has given for itself.
  void OnAnnounced(consensus::StoreId store, const std::string& address);

  // Returns the peer addresses in use, by store id.
  std::map<uint64_t, std::string> Addresses() const;

 private:
  struct Entry {
    std::string listed;  // The list gives this address. It is empty until a list names the store.
    std::string used;    // The connection goes to this address.
  };

  bool IsForgotten(consensus::StoreId store) const;
  void Connect(consensus::StoreId store, const std::string& address);

  const LocalStore* const store_;
  WorkScheduler* const scheduler_;
  const Ports ports_;
  std::map<consensus::StoreId, Entry> entries_;
  storage::v1::KnownCollections known_;
  std::string saved_book_;
  uint64_t last_queued_ = 0;  // Numbers the books, because their tasks may run in any order.
  std::mutex write_mutex_;    // Protects the file, and `last_written_`.
  uint64_t last_written_ = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_MEMBERSHIP_STORE_LIST_H_
