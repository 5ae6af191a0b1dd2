// Knows which tokens this node has accepted, and ends those that were idle for five minutes [E-32].
//
// Twice a minute it tells each keyspace which of its tokens are in use, so that they stay valid at
// the other nodes and after a restart. The class is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LINK_ACCEPTED_TOKENS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LINK_ACCEPTED_TOKENS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "server/front/routing/front_part.h"
#include "server/front/services/etcd/link/keyspace_link.h"
#include "server/front/services/etcd/link/keyspace_token.h"

namespace rasputin::server {

class AcceptedTokens : public FrontPart {
 public:
  // Times are those of the store's clock, in milliseconds.
  struct Use {
    KeyspaceToken token;
    uint64_t stamp = 0;     // The signature was right at this stamp of the users.
    uint64_t used_ms = 0;   // This is the last use that the node knows.
    uint64_t noted_ms = 0;  // The other nodes know of a use at this time, or will soon.
  };

  AcceptedTokens(PartList* parts, StorePort* store, KeyspaceLink* link)
      : FrontPart(parts), store_(store), link_(link) {}

  // Returns null if the token is not remembered. Do not keep the pointer.
  const Use* Find(uint64_t keyspace, const std::string& text) const;
  // Takes a token whose signature is right. `known_ms` is a further time at which it was used, or
  // 0. Returns false if it has expired. Otherwise its five minutes begin again.
  bool Renew(const ClockReading& now, uint64_t keyspace, const std::string& text,
             const KeyspaceToken& token, uint64_t stamp, uint64_t known_ms);

 private:
  struct OfKeyspace {
    absl::flat_hash_map<std::string, Use> uses;
    std::vector<uint64_t> unnoted;  // These are ids.
  };

  // Runs while tokens are remembered.
  Task<> Tend();
  Task<> Note(uint64_t keyspace, std::vector<uint64_t> ids);

  StorePort* const store_;
  KeyspaceLink* const link_;
  std::map<uint64_t, OfKeyspace> keyspaces_;
  size_t count_ = 0;
  bool is_tended_ = false;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LINK_ACCEPTED_TOKENS_H_
