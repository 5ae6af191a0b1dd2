// Tells whether the grants that WhoAmI lists include the permission admin.
//
// The function is pure.

#ifndef RASPUTIN_CLIENT_CLI_CONTEXT_ADMIN_PERMISSION_H_
#define RASPUTIN_CLIENT_CLI_CONTEXT_ADMIN_PERMISSION_H_

#include <algorithm>

#include "rasputin/auth/v1/auth.pb.h"
#include "rasputin/type/v1/rights.pb.h"

namespace rasputin::client {

inline bool HasAdminPermission(const auth::v1::WhoAmIResponse& me) {
  return std::any_of(me.grants().begin(), me.grants().end(),
                     [](const auto& grant) { return grant.action() == type::v1::ACTION_ADMIN; });
}

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_CONTEXT_ADMIN_PERMISSION_H_
