// Checks the requests of AuthService, and turns them into commands and queries of the meta range.
//
// It also confines a caller who is no administrator to his own tokens. An error is INVALID_ARGUMENT
// or PERMISSION_DENIED, and repeats no text of the request, which may be a misplaced secret. The
// functions keep no state.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_USERS_AUTH_REQUESTS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_USERS_AUTH_REQUESTS_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "rasputin/auth/v1/auth.pb.h"
#include "rasputin/storage/v1/access.pb.h"
#include "server/front/ports/ports.h"
#include "server/front/routing/front_options.h"

namespace rasputin::server {

inline constexpr size_t kGrantsPerRoleMax = 1000;
inline constexpr size_t kRoleBytesMax = 1 << 20;
inline constexpr size_t kRolesPerUserMax = 64;
inline constexpr size_t kNoteBytesMax = 256;
inline constexpr uint64_t kTokenSecondsDefault = uint64_t{90} * 24 * 3600;
inline constexpr uint64_t kTokenSecondsMax = uint64_t{36'525} * 24 * 3600;  // That is 100 years.

struct AuthContext {
  const Caller& caller;
  const FrontOptions& options;  // Its sources of secrets must be set.
  uint64_t now_seconds;
};

struct AuthChange {
  storage::v1::AccessCommand command;
  std::string token_text;  // It is set only for a new token.
};

absl::StatusOr<AuthChange> ToChange(const auth::v1::PutRoleRequest& request,
                                    const AuthContext& context);
absl::StatusOr<AuthChange> ToChange(const auth::v1::DeleteRoleRequest& request,
                                    const AuthContext& context);
absl::StatusOr<AuthChange> ToChange(const auth::v1::PutUserRequest& request,
                                    const AuthContext& context);
absl::StatusOr<AuthChange> ToChange(const auth::v1::DeleteUserRequest& request,
                                    const AuthContext& context);
absl::StatusOr<AuthChange> ToChange(const auth::v1::CreateTokenRequest& request,
                                    const AuthContext& context);
absl::StatusOr<AuthChange> ToChange(const auth::v1::DeleteTokenRequest& request,
                                    const AuthContext& context);
absl::StatusOr<AuthChange> ToChange(const auth::v1::RefuseCertificateRequest& request,
                                    const AuthContext& context);

absl::StatusOr<storage::v1::AccessListQuery> ToQuery(const auth::v1::ListRolesRequest& request,
                                                     const Caller& caller);
absl::StatusOr<storage::v1::AccessListQuery> ToQuery(const auth::v1::ListUsersRequest& request,
                                                     const Caller& caller);
absl::StatusOr<storage::v1::AccessListQuery> ToQuery(const auth::v1::ListTokensRequest& request,
                                                     const Caller& caller);
absl::StatusOr<storage::v1::AccessListQuery> ToQuery(
    const auth::v1::ListRefusedCertificatesRequest& request, const Caller& caller);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_USERS_AUTH_REQUESTS_H_
