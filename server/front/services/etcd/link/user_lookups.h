// Reads the permissions of a keyspace's users, one user at a time, and remembers them.
//
// So no work grows with the number of users. What is remembered counts until the node notes another
// stamp of the users. The class is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LINK_USER_LOOKUPS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LINK_USER_LOOKUPS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <tuple>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/string_view.h"
#include "rasputin/storage/v1/keyspace.pb.h"
#include "server/front/routing/front_part.h"
#include "server/front/services/etcd/link/keyspace_link.h"
#include "server/front/tasks/condition.h"

namespace rasputin::server {

// One user as a replica had him.
struct FoundUser {
  bool exists() const { return permissions.has_account(); }

  storage::v1::KeyspaceState state;
  storage::v1::KeyspaceRights permissions;
  bool is_from_leader = false;
};

class UserLookups : public FrontPart {
 public:
  struct Question {
    uint64_t keyspace = 0;
    std::string user;    // Without a name, only the state is read.
    uint64_t token = 0;  // The last use of the token with this id is read too.
    // If no leader answers within a second, any replica may [E-9].
    bool takes_any_replica = false;
  };
  using Reply = KeyspaceReply<std::shared_ptr<const FoundUser>>;

  UserLookups(PartList* parts, KeyspaceLink* link) : FrontPart(parts), link_(link) {}

  // Returns null unless the user is remembered with this stamp.
  std::shared_ptr<const FoundUser> Find(uint64_t keyspace, absl::string_view user,
                                        uint64_t stamp) const;
  // The read is sent after this task has begun. Equal questions of one turn share it.
  Task<Reply> Ask(Question question, Instant deadline);

 private:
  using Key = std::tuple<uint64_t, std::string, uint64_t, bool>;
  struct Lookup {
    explicit Lookup(Scheduler* scheduler) : ended(scheduler) {}
    Condition ended;
    std::optional<Reply> reply;
  };

  Task<> Send(Key key, Question question);
  void Remember(const Question& question, std::shared_ptr<const FoundUser> found);

  KeyspaceLink* const link_;
  std::map<Key, std::shared_ptr<Lookup>> unsent_;
  std::map<uint64_t, absl::flat_hash_map<std::string, std::shared_ptr<const FoundUser>>> known_;
  size_t known_bytes_ = 0;  // It also counts entries that were replaced.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LINK_USER_LOOKUPS_H_
