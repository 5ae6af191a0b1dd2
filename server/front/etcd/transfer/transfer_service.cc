// See transfer_service.h.

#include "server/front/etcd/transfer/transfer_service.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/numbers.h"
#include "server/front/calls/admin_message.h"
#include "server/front/etcd/transfer/transfer_messages.h"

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
  const KeyspaceReport& report = keyspaces_->ReportOf(call.keyspace);
  response.set_watches(report.watches);
  response.set_watch_lag(report.watch_lag);
  co_return OkResult(response);
}

// [E-18] A dump goes on below the compacted revision. It also shows what a load has stored.
Task<CallResult> TransferService::Dump(KeyspaceCall call, keyspace::v1::DumpRequest request) {
  const Instant deadline = EtcdStepDeadline(now(), call.deadline);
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
  // The steps are a copy, so the request gives its memory back.
  auto steps = LoadStepsOf(keyspace::v1::LoadRequest(std::move(request)));
  if (!steps.ok()) co_return RefuseInvalid(steps.status());
  if (auto full = keyspaces_->items().CheckQuota(call.keyspace); adds && full.has_value()) {
    co_return *std::move(full);
  }
  keyspace::v1::LoadResponse response;
  while (!steps->empty()) {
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
