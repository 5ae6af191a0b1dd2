// See auth.h.

#include "client/auth.h"

#include <grpcpp/client_context.h>

#include <algorithm>
#include <chrono>

#include "client/internal/attempts.h"
#include "client/internal/endpoints.h"
#include "client/internal/fork_guard.h"
#include "client/internal/request_stamp.h"
#include "rasputin/auth/v1/auth.grpc.pb.h"

namespace rasputin::client {
namespace {

using AuthStub = auth::v1::AuthService::Stub;
template <typename Request, typename Response>
using Method = grpc::Status (AuthStub::*)(grpc::ClientContext*, const Request&, Response*);

constexpr int kPermissionsAttemptsMax = 20;

template <typename Row>
absl::Status Assign(const absl::StatusOr<std::vector<Row>>& rows,
                    google::protobuf::RepeatedPtrField<Row>* field) {
  if (rows.ok()) field->Add(rows->begin(), rows->end());
  return rows.status();
}

}  // namespace

class Auth::Impl {
 public:
  explicit Impl(const ClientOptions& options)
      : options_(options), endpoints_(new Endpoints(options)) {}

  template <typename Request, typename Response>
  absl::StatusOr<Response> Call(bool mutation, Method<Request, Response> method,
                                const Request& request) {
    Response response;
    const absl::Status status =
        Run(mutation, [&](const auto& channel, grpc::ClientContext* context) {
          return (AuthStub(channel).*method)(context, request, &response);
        });
    if (!status.ok()) return status;
    return response;
  }

  template <typename Request, typename Response, typename Row>
  absl::StatusOr<std::vector<Row>> List(
      Method<Request, Response> method, Request request,
      const google::protobuf::RepeatedPtrField<Row>& (Response::*rows_of)() const,
      const std::string& (Row::*key_of)() const) {
    std::vector<Row> all;
    while (true) {
      const absl::StatusOr<Response> page = Call(/*mutation=*/false, method, request);
      if (!page.ok()) return page.status();
      const auto& rows = (*page.*rows_of)();
      all.insert(all.end(), rows.begin(), rows.end());
      if (!page->more() || rows.empty()) return all;
      request.set_after((all.back().*key_of)());
    }
  }

 private:
  absl::Status Run(bool mutation, const decltype(AttemptHooks::call)& call) {
    AttemptOptions options;
    options.deadline =
        std::min(options_.ends_at, std::chrono::steady_clock::now() + options_.deadline);
    if (!mutation) {
      options.attempt_time_max = options_.attempt_time_max;
      options.request_bytes = 0;  // A question about permissions has at most a name.
    }
    options.connect_time_max = options_.connect_time_max;
    options.mutation = mutation;
    options.cluster_id = options_.cluster_id;
    options.seed = RandomId();
    return RunAttempts(options, endpoints_.get(), {[] { return ""; }, nullptr, call});
  }

  const ClientOptions options_;
  const ForkGuarded<Endpoints> endpoints_;
};

Auth::Auth(const ClientOptions& options) : impl_(std::make_unique<Impl>(options)) {}
Auth::~Auth() = default;

absl::StatusOr<auth::v1::WhoAmIResponse> Auth::WhoAmI() {
  return impl_->Call(/*mutation=*/false, &AuthStub::WhoAmI, auth::v1::WhoAmIRequest());
}

absl::StatusOr<auth::v1::PutRoleResponse> Auth::PutRole(const auth::v1::PutRoleRequest& request) {
  return impl_->Call(/*mutation=*/true, &AuthStub::PutRole, request);
}

absl::StatusOr<auth::v1::DeleteRoleResponse> Auth::DeleteRole(
    const auth::v1::DeleteRoleRequest& request) {
  return impl_->Call(/*mutation=*/true, &AuthStub::DeleteRole, request);
}

absl::StatusOr<auth::v1::PutUserResponse> Auth::PutUser(const auth::v1::PutUserRequest& request) {
  return impl_->Call(/*mutation=*/true, &AuthStub::PutUser, request);
}

absl::StatusOr<auth::v1::DeleteUserResponse> Auth::DeleteUser(
    const auth::v1::DeleteUserRequest& request) {
  return impl_->Call(/*mutation=*/true, &AuthStub::DeleteUser, request);
}

absl::StatusOr<auth::v1::CreateTokenResponse> Auth::CreateToken(
    const auth::v1::CreateTokenRequest& request) {
  return impl_->Call(/*mutation=*/true, &AuthStub::CreateToken, request);
}

absl::StatusOr<auth::v1::DeleteTokenResponse> Auth::DeleteToken(
    const auth::v1::DeleteTokenRequest& request) {
  return impl_->Call(/*mutation=*/true, &AuthStub::DeleteToken, request);
}

absl::StatusOr<auth::v1::RefuseCertificateResponse> Auth::RefuseCertificate(
    const auth::v1::RefuseCertificateRequest& request) {
  return impl_->Call(/*mutation=*/true, &AuthStub::RefuseCertificate, request);
}

absl::StatusOr<std::vector<type::v1::Role>> Auth::ListRoles(const std::string& name) {
  auth::v1::ListRolesRequest request;
  request.set_name(name);
  return impl_->List(&AuthStub::ListRoles, request, &auth::v1::ListRolesResponse::roles,
                     &type::v1::Role::name);
}

absl::StatusOr<std::vector<type::v1::User>> Auth::ListUsers(const std::string& name) {
  auth::v1::ListUsersRequest request;
  request.set_name(name);
  return impl_->List(&AuthStub::ListUsers, request, &auth::v1::ListUsersResponse::users,
                     &type::v1::User::name);
}

absl::StatusOr<std::vector<type::v1::Token>> Auth::ListTokens(const std::string& user) {
  auth::v1::ListTokensRequest request;
  request.set_user(user);
  return impl_->List(&AuthStub::ListTokens, request, &auth::v1::ListTokensResponse::tokens,
                     &type::v1::Token::id);
}

absl::StatusOr<std::vector<type::v1::RefusedCertificate>> Auth::ListRefusedCertificates() {
  auth::v1::ListRefusedCertificatesRequest request;
  return impl_->List(&AuthStub::ListRefusedCertificates, request,
                     &auth::v1::ListRefusedCertificatesResponse::certificates,
                     &type::v1::RefusedCertificate::key_id);
}

absl::StatusOr<auth::v1::RightsState> Auth::ReadRightsState() {
  auth::v1::ListTokensRequest request;
  request.set_for_backup(true);
  request.set_after("g");  // This lies behind all ids.
  const auto page = impl_->Call(/*mutation=*/false, &AuthStub::ListTokens, request);
  if (!page.ok()) return page.status();
  return page->state();
}

absl::StatusOr<auth::v1::SavedRights> Auth::ReadRights() {
  for (int attempt = 0; attempt < kPermissionsAttemptsMax; ++attempt) {
    auth::v1::SavedRights permissions;
    const auto before = ReadRightsState();
    if (!before.ok()) return before.status();
    absl::Status status = Assign(ListRoles(), permissions.mutable_roles());
    if (status.ok()) status = Assign(ListUsers(), permissions.mutable_users());
    if (status.ok()) status = Assign(ListRefusedCertificates(), permissions.mutable_refused());
    if (!status.ok()) return status;
    auth::v1::ListTokensRequest request;
    request.set_for_backup(true);
    for (bool more = true; more;) {
      const auto page = impl_->Call(/*mutation=*/false, &AuthStub::ListTokens, request);
      if (!page.ok()) return page.status();
      permissions.mutable_tokens()->MergeFrom(page->saved());
      *permissions.mutable_state() = page->state();
      more = page->more() && !page->saved().empty();
      if (more) request.set_after(page->saved().rbegin()->token().id());
    }
    if (permissions.state().SerializeAsString() == before->SerializeAsString()) return permissions;
  }
  return absl::AbortedError("the permissions changed whenever they were read; try again");
}

}  // namespace rasputin::client
