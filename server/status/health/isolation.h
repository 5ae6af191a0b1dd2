// Decides whether the node is cut off from other stores that may be serving without it.
//
// That is so if most nodes have a silent store, and the leader of the meta range cannot be
// reached through any other store either. A refused connection is silence too, because a firewall
// refuses just as a machine does whose node has ended. So the survivors of a lost majority count as
// cut off.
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
  // A pause of this node or an election may look the same for this long.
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

  // Returns true if the node is in contact beyond doubt. While the store is busy, the last look
  // holds.
  bool Look(consensus::Instant now);
  // Returns a sentence for the user once the doubt has lasted for kPatience, or an empty string.
  std::string Text() const;

 private:
  std::vector<uint64_t> ListSilent(const View& view);
  void SetText(std::string text);

  const Ports ports_;
  // These have supported the lease. That shows their silence within a lease, and not only when a
  // connection times out.
  std::set<consensus::StoreId> partners_;
  std::optional<consensus::Instant> in_doubt_since_;
  bool has_looked_ = false;

  mutable std::mutex mutex_;  // Guards the text.
  std::string text_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_HEALTH_ISOLATION_H_
