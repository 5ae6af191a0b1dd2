// What the client port needs to check the permissions of its callers.
//
// The objects must outlive the port. Only `audit` and `token_uses` may be null.

#ifndef RASPUTIN_SERVER_NET_RPC_GUARD_OPTIONS_H_
#define RASPUTIN_SERVER_NET_RPC_GUARD_OPTIONS_H_

#include <cstdint>

namespace rasputin::server {

class Audit;
class MetricsRegistry;
class PermissionsHolder;
class TokenUses;

struct GuardOptions {
  const PermissionsHolder* permissions = nullptr;
  Audit* audit = nullptr;
  MetricsRegistry* registry = nullptr;
  bool admits_plaintext = false;
  uint64_t permissions_age_max_seconds = 0;
  TokenUses* token_uses = nullptr;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_RPC_GUARD_OPTIONS_H_
