// Decides whether the node is cut off from other stores that may be serving without it.
//
// That is so if most nodes have a silent store, and the leader of the meta range cannot be
// reached through any other store either. A store is not silent, but *down*, from the time that its
// machine refuses a connection until it is heard again. So the survivors of a cluster whose other
// nodes have ended stay ready. They cannot tell machines without power from a broken network.
//
// Look is for one thread at a time, and Text for any.

#ifndef RASPUTIN_SERVER_STATUS_HEALTH_ISOLATION_H_
#define RASPUTIN_SERVER_STATUS_HEALTH_ISOLATION_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "consensus/core/types.h"
#include "range/types/siblings.h"
#include "server/loop/turn/arrival.h"

namespace rasputin::server {

class Isolation {
 public:
  // A pause of this node or an election may look the same for so long.
  static constexpr consensus::Duration kPatience = std::chrono::seconds(3);

  struct View {
    std::vector<PeerContact> peers;
    std::vector<consensus::StoreId> supporting;  // These support this store's lease. It is sorted.
    range::Siblings siblings{};
  };
  struct Ports {
    // Returns nullopt if the store is busy.
    std::function<std::optional<View>()> view;
    // Returns whether the meta range's leader answers. It may block, and is called only in doubt.
    std::function<bool()> reaches_meta_range;
  };

  explicit Isolation(Ports ports) : ports_(std::move(ports)) {}

  void Look(consensus::Instant now);
  // Returns a sentence for the user, or an empty string if the node is not cut off.
  std::string Text() const;

 private:
  std::vector<uint64_t> ListSilent(const View& view);
  void SetText(std::string text);

  const Ports ports_;
  // These have supported the lease. That shows their silence within a lease, and not only when a
  // connection times out.
  std::set<consensus::StoreId> partners_;
  std::set<consensus::StoreId> down_;
  std::optional<consensus::Instant> in_doubt_since_;

  mutable std::mutex mutex_;  // Guards the text.
  std::string text_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_HEALTH_ISOLATION_H_
