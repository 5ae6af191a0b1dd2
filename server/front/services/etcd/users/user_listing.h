// Reads the users and roles of a keyspace in etcd's encoding, with the hashes of the passwords.
//
// It judges no caller. The functions are deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_USERS_USER_LISTING_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_USERS_USER_LISTING_H_

#include <cstdint>
#include <string>
#include <vector>

#include "rasputin/storage/v1/keyspace.pb.h"
#include "server/front/services/etcd/link/keyspaces.h"
#include "server/front/tasks/scheduler.h"
#include "server/front/tasks/task.h"

namespace rasputin::server {

// Each record is an authpb.User or an authpb.Role. They are ordered by name.
struct ListedUsers {
  storage::v1::KeyspaceState state;
  std::vector<std::string> users;
  std::vector<std::string> roles;
};

// Returns one state of all users and roles, which take at most 16 MiB.
Task<KeyspaceReply<ListedUsers>> ReadAllUsers(Keyspaces* keyspaces, Scheduler* scheduler,
                                              uint64_t keyspace, Instant deadline,
                                              bool any_replica = false);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_USERS_USER_LISTING_H_
