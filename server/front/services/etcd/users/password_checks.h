// Makes and checks the hashes of passwords, outside the event loop.
//
// Logins with the same password share one check, and the node remembers those that have passed. So
// a storm of a few users costs little, and any other one waits. The class is deterministic and not
// thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_USERS_PASSWORD_CHECKS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_USERS_PASSWORD_CHECKS_H_

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "absl/container/flat_hash_set.h"
#include "server/front/calls/call_status.h"
#include "server/front/routing/workers.h"
#include "server/front/tasks/semaphore.h"

namespace rasputin::server {

class PasswordChecks {
 public:
  PasswordChecks(const FrontOptions* options, Scheduler* scheduler, Workers* workers);

  // The refusals of these two are worded as by etcd.
  Task<RefusalOr<std::string>> Hash(std::string password, Instant deadline);
  // Returns nullopt if the password is right. `secret` is that of the keyspace.
  Task<std::optional<CallResult>> Check(std::string password, std::string hash, std::string secret,
                                        Instant deadline);

 private:
  // It lives while a call waits for it.
  struct Running;

  Task<> Compare(Running* check, std::string password, std::string hash);

  const FrontOptions* const options_;
  Scheduler* const scheduler_;
  Workers* const workers_;
  Semaphore logins_;  // Only a few wait for a thread, so a new password does not wait for all.
  // The keys of these two are keyed digests of a password and its hash.
  std::map<std::string, std::weak_ptr<Running>> running_;
  absl::flat_hash_set<std::string> passed_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_USERS_PASSWORD_CHECKS_H_
