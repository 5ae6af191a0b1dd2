// Remembers how many keys some intervals had at a revision, so that a paged list costs one pass.
//
// A revision never changes and is never used twice [E-16], so an entry is never wrong. The oldest
// entries make room for new ones. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_REMEMBERED_COUNTS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_REMEMBERED_COUNTS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <tuple>

#include "rasputin/storage/v1/keyspace.pb.h"

namespace rasputin::server {

class RememberedCounts {
 public:
  static constexpr size_t kEntriesMax = 1024;
  // An interval whose bounds are longer together is not remembered.
  static constexpr size_t kBoundsBytesMax = 8 << 10;

  struct Count {
    std::string start;
    uint64_t keys = 0;
  };

  void Add(uint64_t keyspace, uint64_t revision, const storage::v1::KeyspaceInterval& keys,
           uint64_t count);
  // Of the counts with the same end that include `keys`, returns the one that starts last.
  std::optional<Count> Find(uint64_t keyspace, uint64_t revision,
                            const storage::v1::KeyspaceInterval& keys) const;

 private:
  // The key is the keyspace, the revision, the end and the start.
  using Counts = std::map<std::tuple<uint64_t, uint64_t, std::string, std::string>, uint64_t>;

  Counts counts_;
  std::deque<Counts::iterator> by_age_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_REMEMBERED_COUNTS_H_
