// The C++ client of AuthService, which keeps users, roles and tokens.
//
// auth.proto describes the calls, and client.h their errors. Any node answers. Calls are repeated
// until the deadline; if the repeat of a change whose answer was lost is refused, the outcome is
// unknown. A request with `wait` needs a deadline above ten seconds. Blocking; thread-safe.

#ifndef RASPUTIN_CLIENT_AUTH_H_
#define RASPUTIN_CLIENT_AUTH_H_

#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/client.h"
#include "rasputin/auth/v1/auth.pb.h"
#include "rasputin/type/v1/rights.pb.h"

namespace rasputin::client {

class Auth {
 public:
  // Of the options, `attempt_time_max` limits only the calls that change nothing.
  explicit Auth(const ClientOptions& options);
  ~Auth();
  Auth(const Auth&) = delete;
  Auth& operator=(const Auth&) = delete;

  absl::StatusOr<auth::v1::WhoAmIResponse> WhoAmI();

  absl::StatusOr<auth::v1::PutRoleResponse> PutRole(const auth::v1::PutRoleRequest& request);
  absl::StatusOr<auth::v1::DeleteRoleResponse> DeleteRole(
      const auth::v1::DeleteRoleRequest& request);
  absl::StatusOr<auth::v1::PutUserResponse> PutUser(const auth::v1::PutUserRequest& request);
  absl::StatusOr<auth::v1::DeleteUserResponse> DeleteUser(
      const auth::v1::DeleteUserRequest& request);
  // A lost answer leaves a further token in the list, whose secret nobody has.
  absl::StatusOr<auth::v1::CreateTokenResponse> CreateToken(
      const auth::v1::CreateTokenRequest& request);
  absl::StatusOr<auth::v1::DeleteTokenResponse> DeleteToken(
      const auth::v1::DeleteTokenRequest& request);
  absl::StatusOr<auth::v1::RefuseCertificateResponse> RefuseCertificate(
      const auth::v1::RefuseCertificateRequest& request);

  // These read all pages. An empty name selects everything, and an unknown one nothing.
  absl::StatusOr<std::vector<type::v1::Role>> ListRoles(const std::string& name = "");
  absl::StatusOr<std::vector<type::v1::User>> ListUsers(const std::string& name = "");
  absl::StatusOr<std::vector<type::v1::Token>> ListTokens(const std::string& user = "");
  absl::StatusOr<std::vector<type::v1::RefusedCertificate>> ListRefusedCertificates();

  // Reads all permissions as of one revision, with the hashes of the tokens. It needs the
  // permission `admin`. Returns ABORTED if they keep changing.
  absl::StatusOr<auth::v1::SavedRights> ReadRights();
  // Returns the state that ReadRights would read now.
  absl::StatusOr<auth::v1::RightsState> ReadRightsState();

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_AUTH_H_
