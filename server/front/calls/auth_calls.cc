// See auth_calls.h.

#include "server/front/calls/auth_calls.h"

#include <glog/logging.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <type_traits>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "rasputin/auth/v1/auth.pb.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/auth_requests.h"
#include "server/front/calls/call_status.h"

namespace rasputin::server {
namespace {

namespace auth_v1 = auth::v1;
using range::Outcome;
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
  if (absl::IsFailedPrecondition(status)) {
    return RefuseCall(status.code(), rasputin::v1::ERROR_REASON_FAILED_PRECONDITION,
                      std::string(status.message()));
  }
  if (!absl::IsPermissionDenied(status)) return RefuseInvalid(status);
  return RefuseCall(status.code(), rasputin::v1::ERROR_REASON_PERMISSION_DENIED,
                    std::string(status.message()));
}

// The check of the caller repeats that of server/front/access, so that a mistake there gives
// nothing away.
absl::Status CheckCall(const ClientCall& call) {
  const bool about_tokens = call.method == Method::kCreateToken ||
                            call.method == Method::kDeleteToken ||
                            call.method == Method::kListTokens;
  const bool is_user = call.caller != nullptr && !call.caller->user.empty();
  if (!is_user || !(call.caller->is_admin || about_tokens)) {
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

AuthCalls::AuthCalls(const FrontOptions* options, CallTable* calls, MetaClient* meta,
                     Dispatcher* dispatcher, const client::Router* router, uint64_t cluster_id)
    : cluster_id_(cluster_id),
      options_(options),
      calls_(calls),
      meta_(meta),
      router_(router),
      changer_(options, meta, dispatcher) {}

template <typename Request, typename Response>
void AuthCalls::Change(const ClockReading& now, CallId id, const ClientCall& call,
                       Instant deadline) {
  if (options_->secret_number == nullptr || options_->fresh_token == nullptr) {
    return calls_->Finish(id, RefuseCall(absl::StatusCode::kFailedPrecondition,
                                         rasputin::v1::ERROR_REASON_FAILED_PRECONDITION,
                                         "this node cannot make secrets; ask another one"));
  }
  const absl::StatusOr<Request> request = DecodeRequest<Request>(call.request);
  if (!request.ok()) return calls_->Finish(id, Refuse(request.status()));
  absl::StatusOr<AuthChange> change =
      ToChange(*request, {*call.caller, *options_, static_cast<uint64_t>(now.wall_us / 1'000'000)});
  if (!change.ok()) return calls_->Finish(id, Refuse(change.status()));
  const Caller& caller = *call.caller;
  int& running = running_changes_[caller.user];
  if (!caller.is_admin && running >= kRunningChangesMax)
    return calls_->Finish(id, TooManyChanges());
  ++running;
  Response response;
  if constexpr (std::is_same_v<Response, auth_v1::CreateTokenResponse>) {
    response.set_text(change->token_text);
    *response.mutable_token() = change->command.entry().token().token();
  }
  RightsChanger::Request job;
  job.command = std::move(change->command);
  if (caller.is_admin) job.administrator = {caller.user, caller.credential_id};
  job.deadline = deadline;
  job.confirmation_wait = request->wait() ? kLongWait : kShortWait;
  job.wanted = [this, id] { return calls_->Contains(id); };
  job.done = [this, id, response, user = caller.user](
                 const RangeAnswer& answer, uint64_t revision,
                 const std::set<uint64_t>& unconfirmed) mutable {
    if (--running_changes_.at(user) == 0) running_changes_.erase(user);
    if (answer.response.outcome != Outcome::kOk) {
      return calls_->Finish(id, ToCallResult(answer, *router_));
    }
    auth_v1::Change* made = response.mutable_change();
    made->set_revision(revision);
    for (const uint64_t store : unconfirmed) made->add_unconfirmed_store_ids(store);
    calls_->Finish(id, OkResult(response));
  };
  changer_.Change(now, std::move(job));
}

template <typename Request, typename Response>
void AuthCalls::List(const ClockReading& now, CallId id, const ClientCall& call, Instant deadline) {
  const absl::StatusOr<Request> request = DecodeRequest<Request>(call.request);
  if (!request.ok()) return calls_->Finish(id, Refuse(request.status()));
  const absl::StatusOr<storage::v1::AccessListQuery> list = ToQuery(*request, *call.caller);
  if (!list.ok()) return calls_->Finish(id, Refuse(list.status()));
  storage::v1::MetaQuery query;
  *query.mutable_access()->mutable_list() = *list;
  query.set_limit(kEntriesListed);
  meta_->Query(now, query, deadline,
               [this, id, request = *request](const ClockReading&, const RangeAnswer& answer,
                                              const storage::v1::MetaQueryResult& result) {
                 // A leader of the old version calls the query invalid. All lists are empty then.
                 const Outcome outcome = answer.response.outcome;
                 if (outcome != Outcome::kOk && outcome != Outcome::kInvalidArgument) {
                   return calls_->Finish(id, ToCallResult(answer, *router_));
                 }
                 Response response;
                 BeginList(request, result.access().head(), cluster_id_, &response);
                 for (const AccessEntry& entry : result.access().entries()) Add(entry, &response);
                 response.set_more(result.access().more());
                 calls_->Finish(id, OkResult(response));
               });
}

void AuthCalls::Start(const ClockReading& now, CallId id, const ClientCall& call,
                      Instant deadline) {
  if (const absl::Status status = CheckCall(call); !status.ok()) {
    return calls_->Finish(id, Refuse(status));
  }
  switch (call.method) {
    case Method::kPutRole:
      return Change<auth_v1::PutRoleRequest, auth_v1::PutRoleResponse>(now, id, call, deadline);
    case Method::kDeleteRole:
      return Change<auth_v1::DeleteRoleRequest, auth_v1::DeleteRoleResponse>(now, id, call,
                                                                             deadline);
    case Method::kListRoles:
      return List<auth_v1::ListRolesRequest, auth_v1::ListRolesResponse>(now, id, call, deadline);
    case Method::kPutUser:
      return Change<auth_v1::PutUserRequest, auth_v1::PutUserResponse>(now, id, call, deadline);
    case Method::kDeleteUser:
      return Change<auth_v1::DeleteUserRequest, auth_v1::DeleteUserResponse>(now, id, call,
                                                                             deadline);
    case Method::kListUsers:
      return List<auth_v1::ListUsersRequest, auth_v1::ListUsersResponse>(now, id, call, deadline);
    case Method::kCreateToken:
      return Change<auth_v1::CreateTokenRequest, auth_v1::CreateTokenResponse>(now, id, call,
                                                                               deadline);
    case Method::kDeleteToken:
      return Change<auth_v1::DeleteTokenRequest, auth_v1::DeleteTokenResponse>(now, id, call,
                                                                               deadline);
    case Method::kListTokens:
      return List<auth_v1::ListTokensRequest, auth_v1::ListTokensResponse>(now, id, call, deadline);
    case Method::kRefuseCertificate:
      return Change<auth_v1::RefuseCertificateRequest, auth_v1::RefuseCertificateResponse>(
          now, id, call, deadline);
    case Method::kListRefusedCertificates:
      return List<auth_v1::ListRefusedCertificatesRequest,
                  auth_v1::ListRefusedCertificatesResponse>(now, id, call, deadline);
    default:
      LOG(FATAL) << "no method of AuthService: " << static_cast<int>(call.method);
  }
}

}  // namespace rasputin::server
