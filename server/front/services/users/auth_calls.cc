// See auth_calls.h.

#include "server/front/services/users/auth_calls.h"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <type_traits>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "range/types/formats.h"
#include "rasputin/auth/v1/auth.pb.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/directory/meta_client.h"
#include "server/front/services/users/auth_requests.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {
namespace {

namespace auth_v1 = auth::v1;
using storage::v1::AccessEntry;

// See auth.v1.Change.
constexpr Duration kShortWait = std::chrono::seconds(1);
constexpr Duration kLongWait = std::chrono::seconds(10);
constexpr uint32_t kEntriesListed = 1000;
// A larger request is not parsed, since it could unfold into millions of empty grants.
constexpr size_t kRequestBytesMax = kRoleBytesMax + 1024;
// A command must begin again if range::kAccessChangesKept others get ahead of it. So a user without
// `admin` may have only this many under way at a node, or he could hold off his own revocation.
constexpr int kRunningChangesMax = 128;

CallResult TooManyChanges() {
  return RefuseCall(absl::StatusCode::kResourceExhausted, rasputin::v1::ERROR_REASON_OVERLOADED,
                    absl::StrCat("this user has ", kRunningChangesMax,
                                 " changes of tokens under way; not executed, retry later"));
}

CallResult Refuse(const absl::Status& status) {
  if (absl::IsFailedPrecondition(status)) return RefusePrecondition(std::string(status.message()));
  if (!absl::IsPermissionDenied(status)) return RefuseInvalid(status);
  return RefuseCall(status.code(), rasputin::v1::ERROR_REASON_PERMISSION_DENIED,
                    std::string(status.message()));
}

// The check of the caller repeats that of server/front/access, so that a mistake there gives
// nothing away.
absl::Status CheckCall(const OpenCall& call, const Caller* caller) {
  const bool about_tokens = call.rpc == Rpc::kAuthCreateToken ||
                            call.rpc == Rpc::kAuthDeleteToken || call.rpc == Rpc::kAuthListTokens;
  const bool is_user = caller != nullptr && !caller->user.empty();
  if (!is_user || !(caller->is_admin || about_tokens)) {
    return absl::PermissionDeniedError("this call needs the right admin; see `rasputin whoami`");
  }
  if (call.request.size() <= kRequestBytesMax) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("the request has ", call.request.size(), " bytes; even a role may have only ",
                   kRoleBytesMax, ", so divide its grants among several"));
}

template <typename Request, typename Response>
void BeginList(const Request& request, const storage::v1::AccessHead& head, uint64_t cluster_id,
               Response* list) {
  if constexpr (std::is_same_v<Request, auth_v1::ListTokensRequest>) {
    if (!request.for_backup()) return;
    list->mutable_state()->set_cluster_id(cluster_id);
    list->mutable_state()->set_history(head.position().history());
    list->mutable_state()->set_revision(head.position().revision());
  }
}

void Add(const AccessEntry& entry, auth_v1::ListRolesResponse* list) {
  *list->add_roles() = entry.role();
}
void Add(const AccessEntry& entry, auth_v1::ListUsersResponse* list) {
  *list->add_users() = entry.user().user();
}
void Add(const AccessEntry& entry, auth_v1::ListTokensResponse* list) {
  if (!list->has_state()) {
    *list->add_tokens() = entry.token().token();
    return;
  }
  auth_v1::SavedToken* saved = list->add_saved();
  *saved->mutable_token() = entry.token().token();
  saved->set_secret_hash(entry.token().secret_hash());
  saved->set_parent_id(entry.token().parent_id());
}
void Add(const AccessEntry& entry, auth_v1::ListRefusedCertificatesResponse* list) {
  *list->add_certificates() = entry.refused();
}

}  // namespace

template <typename Request, typename Response>
Task<CallResult> AuthCalls::Change(OpenCall call) {
  const Caller* caller = calls_->CallerOf(call.id);
  if (const absl::Status status = CheckCall(call, caller); !status.ok()) co_return Refuse(status);
  if (options_->secret_number == nullptr || options_->fresh_token == nullptr)
    co_return RefusePrecondition("this node cannot make secrets; ask another one");
  Response response;
  PermissionsChanger::Request job;
  {
    // A role can be large, so only the command outlives this block.
    const absl::StatusOr<Request> request = DecodeRequest<Request>(std::exchange(call.request, {}));
    if (!request.ok()) co_return Refuse(request.status());
    absl::StatusOr<AuthChange> change =
        ToChange(*request, {*caller, *options_, static_cast<uint64_t>(now().wall_us / 1'000'000)});
    if (!change.ok()) co_return Refuse(change.status());
    if constexpr (std::is_same_v<Response, auth_v1::CreateTokenResponse>) {
      response.set_text(change->token_text);
      *response.mutable_token() = change->command.entry().token().token();
    }
    job.command = std::move(change->command);
    job.confirmation_wait = request->wait() ? kLongWait : kShortWait;
  }
  if (caller->is_admin) job.administrator = {caller->user, caller->credential_id};
  job.deadline = call.deadline;
  job.wanted = [this, id = call.id] { return calls_->Contains(id); };

  std::string user = caller->user;
  const bool is_admin = caller->is_admin;
  // Older nodes would neither enforce a limit nor keep it.
  if (job.command.entry().user().user().has_limit()) {
    const RangeAnswer known = co_await version_->Require(range::kUserLimitsVersion, call.deadline);
    if (!known.ok()) co_return ToCallResult(known, *router_);
  }

  int& running = running_changes_[user];
  if (!is_admin && running >= kRunningChangesMax) co_return TooManyChanges();
  ++running;
  // A command that was sent counts until its answer, even if the call is cancelled.
  const auto made = co_await Shield(&tasks_, RunCounted(std::move(user), std::move(job)));
  if (!made.ok()) co_return ToCallResult(made, *router_);
  response.mutable_change()->set_revision(made->revision);
  for (const uint64_t store : made->unconfirmed_stores)
    response.mutable_change()->add_unconfirmed_store_ids(store);
  co_return OkResult(response);
}

Task<AnswerOr<PermissionsChanger::Result>> AuthCalls::RunCounted(std::string user,
                                                                 PermissionsChanger::Request job) {
  AnswerOr<PermissionsChanger::Result> made = co_await changer_.Change(std::move(job));
  if (--running_changes_.at(user) == 0) running_changes_.erase(user);
  co_return made;
}

template <typename Request, typename Response>
Task<CallResult> AuthCalls::List(OpenCall call) {
  const Caller* caller = calls_->CallerOf(call.id);
  if (const absl::Status status = CheckCall(call, caller); !status.ok()) co_return Refuse(status);
  const absl::StatusOr<Request> request = DecodeRequest<Request>(std::exchange(call.request, {}));
  if (!request.ok()) co_return Refuse(request.status());
  const absl::StatusOr<storage::v1::AccessListQuery> list = ToQuery(*request, *caller);
  if (!list.ok()) co_return Refuse(list.status());
  storage::v1::MetaQuery query;
  *query.mutable_access()->mutable_list() = *list;
  query.set_limit(kEntriesListed);
  const auto result = co_await meta_->Query(std::move(query), call.deadline);
  if (!result.ok()) co_return ToCallResult(result, *router_);
  Response response;
  BeginList(*request, result->access().head(), store_->manifest().cluster_id(), &response);
  for (const AccessEntry& entry : result->access().entries()) Add(entry, &response);
  response.set_more(result->access().more());
  co_return OkResult(response);
}

Task<CallResult> AuthCalls::PutRole(OpenCall call) {
  return Change<auth_v1::PutRoleRequest, auth_v1::PutRoleResponse>(std::move(call));
}

Task<CallResult> AuthCalls::DeleteRole(OpenCall call) {
  return Change<auth_v1::DeleteRoleRequest, auth_v1::DeleteRoleResponse>(std::move(call));
}

Task<CallResult> AuthCalls::ListRoles(OpenCall call) {
  return List<auth_v1::ListRolesRequest, auth_v1::ListRolesResponse>(std::move(call));
}

Task<CallResult> AuthCalls::PutUser(OpenCall call) {
  return Change<auth_v1::PutUserRequest, auth_v1::PutUserResponse>(std::move(call));
}

Task<CallResult> AuthCalls::DeleteUser(OpenCall call) {
  return Change<auth_v1::DeleteUserRequest, auth_v1::DeleteUserResponse>(std::move(call));
}

Task<CallResult> AuthCalls::ListUsers(OpenCall call) {
  return List<auth_v1::ListUsersRequest, auth_v1::ListUsersResponse>(std::move(call));
}

Task<CallResult> AuthCalls::CreateToken(OpenCall call) {
  return Change<auth_v1::CreateTokenRequest, auth_v1::CreateTokenResponse>(std::move(call));
}

Task<CallResult> AuthCalls::DeleteToken(OpenCall call) {
  return Change<auth_v1::DeleteTokenRequest, auth_v1::DeleteTokenResponse>(std::move(call));
}

Task<CallResult> AuthCalls::ListTokens(OpenCall call) {
  return List<auth_v1::ListTokensRequest, auth_v1::ListTokensResponse>(std::move(call));
}

Task<CallResult> AuthCalls::RefuseCertificate(OpenCall call) {
  return Change<auth_v1::RefuseCertificateRequest, auth_v1::RefuseCertificateResponse>(
      std::move(call));
}

Task<CallResult> AuthCalls::ListRefusedCertificates(OpenCall call) {
  return List<auth_v1::ListRefusedCertificatesRequest, auth_v1::ListRefusedCertificatesResponse>(
      std::move(call));
}

}  // namespace rasputin::server
