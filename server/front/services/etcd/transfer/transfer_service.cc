// See transfer_service.h.

#include "server/front/services/etcd/transfer/transfer_service.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "server/front/calls/admin_message.h"
#include "server/front/directory/meta_client.h"
#include "server/front/services/etcd/transfer/transfer_messages.h"
#include "server/front/services/etcd/users/user_service.h"

namespace rasputin::server {
namespace {

constexpr uint64_t kTransferPageKeys = 2000;
constexpr uint64_t kTransferPageBytes = 1 << 20;

CallResult RefuseMalformedPage() {
  return RefuseCall(absl::StatusCode::kDataLoss, v1::ERROR_REASON_DATA_LOSS,
                    "a store sent a malformed answer; see `rasputin doctor`");
}

// Returns the error of a reply that has one. etcd's words would not tell an operator what to do.
template <typename Message>
CallResult Reword(const KeyspaceReply<Message>& reply) {
  switch (reply.message.refusal()) {
    case storage::v1::KEYSPACE_REFUSAL_COMPACTED:
      return RefuseOtherHistory("the revision has been compacted away; begin again");
    case storage::v1::KEYSPACE_REFUSAL_FUTURE_REVISION:
      return RefuseOtherHistory("the keyspace has not reached the revision; begin again");
    case storage::v1::KEYSPACE_REFUSAL_LOADING:
      return RefusePrecondition("the keyspace is being loaded; finish its restore or import first");
    case storage::v1::KEYSPACE_REFUSAL_LEASE_NOT_FOUND:
      return RefusePrecondition("the lease of a key is missing; load each lease before its keys");
    case storage::v1::KEYSPACE_REFUSAL_USERS_TOO_LARGE:
      return RefusePrecondition(
          "a name may have 512 bytes, a user or a role 1 MiB, and all of them 16 MiB; delete some "
          "at the source");
    default:
      return *reply.error;
  }
}

std::string EndOfDeletedPrefix(std::string prefix) {
  while (!prefix.empty() && prefix.back() == '\xff') prefix.pop_back();
  if (!prefix.empty()) prefix.back() = static_cast<char>(static_cast<uint8_t>(prefix.back()) + 1);
  return prefix;
}

}  // namespace

Task<CallResult> TransferService::Describe(KeyspaceCall call,
                                           keyspace::v1::DescribeRequest request) {
  const Instant deadline = EtcdStepDeadline(now(), call.deadline);
  storage::v1::KeyspaceRead read;
  const bool earlier = request.at_version() != 0;
  if (earlier) read.set_revision_at(request.at_version());
  const KeyspaceReadReply reply = co_await keyspaces_->Read(call.keyspace, read, deadline);
  const storage::v1::KeyspaceState& state = reply.message.state();
  if (reply.error.has_value() && !state.loading()) co_return Reword(reply);
  keyspace::v1::DescribeResponse response;
  response.set_revision(earlier && !state.loading() ? reply.message.revision() : state.revision());
  response.set_compacted_revision(state.compacted());
  response.set_keys(state.keys());
  response.set_live_bytes(state.live_bytes());
  response.set_old_bytes(state.bytes() - std::min(state.bytes(), state.live_bytes()));
  response.set_leases(state.leases());
  response.set_loading(state.loading());
  response.set_authenticates(state.authenticates());
  response.set_users_revision(state.users_revision());
  const KeyspaceReport& report = keyspaces_->ReportOf(call.keyspace);
  response.set_watches(report.watches);
  response.set_watch_lag(report.watch_lag);
  co_return OkResult(response);
}

// [E-18] A dump goes on below the compacted revision. It also shows what a load has stored.
Task<CallResult> TransferService::Dump(KeyspaceCall call, keyspace::v1::DumpRequest request) {
  const Instant deadline = EtcdStepDeadline(now(), call.deadline);
  if (request.users()) co_return co_await DumpUsers(&call, request.resume_key(), deadline);
  if (request.leases())
    co_return co_await DumpLeases(call.keyspace, request.resume_key(), deadline);
  uint64_t revision = request.revision();
  if (revision == 0 && request.at_version() != 0) {
    storage::v1::KeyspaceRead search;
    search.set_revision_at(request.at_version());
    const KeyspaceReadReply found = co_await keyspaces_->Read(call.keyspace, search, deadline);
    if (found.error.has_value()) co_return Reword(found);
    revision = found.message.revision();
  }
  storage::v1::KeyspaceRead read;
  read.mutable_page()->mutable_keys()->set_start(request.resume_key());
  read.mutable_page()->set_revision(revision);
  read.mutable_page()->set_continued(true);
  read.mutable_page()->set_limit(kTransferPageKeys);
  const KeyspaceReadReply reply = co_await keyspaces_->Read(call.keyspace, read, deadline);
  if (reply.error.has_value()) co_return Reword(reply);
  keyspace::v1::DumpResponse page;
  page.set_revision(revision != 0 ? revision : reply.message.state().revision());
  if (!FillDumpedKeys(reply.message, &page)) co_return RefuseMalformedPage();
  co_return OkResult(page);
}

Task<CallResult> TransferService::DumpLeases(uint64_t keyspace, std::string start,
                                             Instant deadline) {
  uint64_t from = 0;
  if (!start.empty() && !absl::SimpleAtoi(start, &from)) {
    co_return RefuseInvalid(
        absl::InvalidArgumentError("resume_key must be that of the last page of leases"));
  }
  storage::v1::KeyspaceRead read;
  read.set_leases_from(from);
  const KeyspaceReadReply reply = co_await keyspaces_->Read(keyspace, read, deadline);
  if (reply.error.has_value()) co_return Reword(reply);
  keyspace::v1::DumpResponse page;
  FillDumpedLeases(reply.message, &page);
  co_return OkResult(page);
}

std::optional<CallResult> TransferService::CheckAdmin(const KeyspaceCall& call) const {
  if (!keyspaces_->CheckAdministrator(call.id, call.collection, ClusterPermission::kAdmin)
           .has_value()) {
    return std::nullopt;
  }
  return RefuseCall(absl::StatusCode::kPermissionDenied, v1::ERROR_REASON_PERMISSION_DENIED,
                    "reading or loading a keyspace's users needs `admin`: act as such a user");
}

// The roles come first. A key to resume from is 'r' or 'u', and then a name.
Task<CallResult> TransferService::DumpUsers(const KeyspaceCall* call, std::string start,
                                            Instant deadline) {
  using storage::v1::KeyspaceUsersRead;
  if (std::optional<CallResult> refusal = CheckAdmin(*call)) co_return *std::move(refusal);
  if (start.empty()) start.push_back('r');
  if (start[0] != 'r' && start[0] != 'u') {
    co_return RefuseInvalid(
        absl::InvalidArgumentError("resume_key must be that of the last page of users"));
  }
  const bool of_roles = start[0] == 'r';
  storage::v1::KeyspaceRead read;
  read.mutable_users()->set_kind(of_roles ? KeyspaceUsersRead::KIND_ROLES
                                          : KeyspaceUsersRead::KIND_USERS);
  read.mutable_users()->set_name(start.substr(1));
  const KeyspaceReadReply reply = co_await keyspaces_->Read(call->keyspace, read, deadline);
  if (reply.error.has_value()) co_return Reword(reply);
  const storage::v1::KeyspaceAnswer& answer = reply.message;
  keyspace::v1::DumpResponse page;
  page.set_revision(answer.state().revision());
  keyspace::v1::Users* const users = page.mutable_users();
  users->set_enabled(answer.state().authenticates());
  *(of_roles ? users->mutable_roles() : users->mutable_users()) = answer.records();
  if (answer.more()) {
    page.set_resume_key(absl::StrCat(start.substr(0, 1), answer.resume_key()));
  } else if (of_roles && answer.state().users_revision() != 0) {
    page.mutable_resume_key()->push_back('u');
  }
  co_return OkResult(page);
}

Task<CallResult> TransferService::ListChanges(KeyspaceCall call,
                                              keyspace::v1::ListChangesRequest request) {
  const Instant deadline = EtcdStepDeadline(now(), call.deadline);
  storage::v1::KeyspaceRead read;
  read.mutable_changes()->set_from(std::max<uint64_t>(request.from_revision(), 1));
  read.mutable_changes()->set_until(request.until_revision());
  read.mutable_changes()->set_skipped(request.skipped());
  read.mutable_changes()->set_bytes_wanted(kTransferPageBytes);
  const KeyspaceReadReply reply = co_await keyspaces_->Read(call.keyspace, read, deadline);
  if (reply.error.has_value()) co_return Reword(reply);
  keyspace::v1::ListChangesResponse page;
  if (!FillListedChanges(reply.message, &page)) co_return RefuseMalformedPage();
  co_return OkResult(page);
}

Task<CallResult> TransferService::Load(KeyspaceCall call, keyspace::v1::LoadRequest request) {
  const Instant deadline = EtcdStepDeadline(now(), call.deadline);
  const bool adds = std::any_of(request.keys().begin(), request.keys().end(),
                                [](const auto& key) { return key.version() != 0; });
  std::string secret;
  if (LoadsUsers(request)) {
    if (std::optional<CallResult> refusal = CheckAdmin(call)) co_return *std::move(refusal);
    if (options_->secret_number == nullptr)
      co_return RefusePrecondition("this node has no source of secrets");
    if (auto open = CheckPasswordsCanGuard(*options_); request.users().enabled() && open) {
      co_return *std::move(open);
    }
    secret = NewKeyspaceSecret(*options_);
  }
  // The steps are a copy, so the request gives its memory back.
  auto steps = LoadStepsOf(keyspace::v1::LoadRequest(std::move(request)), secret);
  if (!steps.ok()) co_return RefuseInvalid(steps.status());
  if (auto full = keyspaces_->items().CheckQuota(call.keyspace); adds && full.has_value()) {
    co_return *std::move(full);
  }
  keyspace::v1::LoadResponse response;
  while (!steps->empty()) {
    if (steps->front().step() == storage::v1::KeyspaceLoad::STEP_END) {
      const AnswerOr<uint64_t> revision = co_await meta_->RaiseRevision(
          call.collection.name(), steps->front().revision(), deadline);
      if (!revision.ok()) co_return ToCallResult(revision, *router_);
      steps->front().set_remembered_revision(*revision);
    }
    absl::Cord command(steps->front().SerializeAsString());
    steps->pop_front();
    const KeyspaceWriteReply reply = co_await keyspaces_->Write(
        call.keyspace, kv::Operation::kKeyspaceLoad, std::move(command), deadline);
    if (reply.error.has_value()) co_return Reword(reply);
    response.set_revision(reply.message.state().revision());
  }
  co_return OkResult(response);
}

Task<CallResult> TransferService::DeletePrefix(KeyspaceCall call,
                                               keyspace::v1::DeletePrefixRequest request) {
  const Instant deadline = EtcdStepDeadline(now(), call.deadline);
  const std::string start = std::max(request.prefix(), request.resume_key());
  std::string end = EndOfDeletedPrefix(request.prefix());
  // A page of keys tells how far one command may reach.
  storage::v1::KeyspaceRead read;
  read.mutable_page()->mutable_keys()->set_start(start);
  read.mutable_page()->mutable_keys()->set_end(end);
  read.mutable_page()->set_limit(kTransferPageKeys);
  read.mutable_page()->set_keys_only(true);
  const KeyspaceReadReply page = co_await keyspaces_->Read(call.keyspace, read, deadline);
  if (page.error.has_value()) co_return Reword(page);
  keyspace::v1::DeletePrefixResponse response;
  if (page.message.more()) {
    end = page.message.resume_key();
    response.set_more(true);
    response.set_resume_key(end);
  }
  if (page.message.keys().empty()) co_return OkResult(response);

  const RefusalOr<Collection> collection = co_await keyspaces_->Resolve(call.keyspace, deadline);
  if (!collection.ok()) co_return collection.refusal;
  etcdserverpb::TxnRequest txn;
  auto* const deletion = txn.add_success()->mutable_request_delete_range();
  deletion->set_key(start.empty() ? std::string(1, '\0') : start);
  deletion->set_range_end(end.empty() ? std::string(1, '\0') : end);
  const auto reply = co_await keys_->Transact(call.id, *collection, std::move(txn), deadline);
  if (reply.error.has_value()) co_return *reply.error;
  response.set_deleted(reply.message.responses().at(0).response_delete_range().deleted());
  co_return OkResult(response);
}

}  // namespace rasputin::server
