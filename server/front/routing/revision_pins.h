// Lists the revisions of keyspaces that the unfinished answers of this node still read [E-10].
//
// Whoever sweeps a keyspace asks all stores for the lowest one first, and stays below it. So a pin
// costs no message and no write. The class is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ROUTING_REVISION_PINS_H_
#define RASPUTIN_SERVER_FRONT_ROUTING_REVISION_PINS_H_

#include <cstdint>
#include <optional>
#include <set>
#include <utility>

namespace rasputin::server {

class RevisionPins {
 private:
  using Entries = std::multiset<std::pair<uint64_t, uint64_t>>;  // Keyspaces and revisions.

 public:
  // A pin lasts until it is destroyed. The list must outlive it.
  class Pin {
   public:
    Pin(RevisionPins* pins, uint64_t keyspace, uint64_t revision)
        : entries_(&pins->entries_), entry_(entries_->emplace(keyspace, revision)) {}
    Pin(const Pin&) = delete;
    Pin& operator=(const Pin&) = delete;
    ~Pin() { entries_->erase(entry_); }

   private:
    Entries* const entries_;
    const Entries::iterator entry_;
  };

  std::optional<uint64_t> Lowest(uint64_t keyspace) const {
    const auto first = entries_.lower_bound({keyspace, 0});
    if (first == entries_.end() || first->first != keyspace) return std::nullopt;
    return first->second;
  }

 private:
  Entries entries_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ROUTING_REVISION_PINS_H_
