// See log_groups.h.

#include "server/front/services/logs/log_groups.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>
#include <utility>

#include "api/route/full_key.h"
#include "kv/format/key.h"
#include "kv/log/log_keys.h"
#include "range/types/formats.h"
#include "server/front/calls/admin_message.h"
#include "server/front/client_leases/lease_attachment.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/services/leases/client_lease_calls.h"
#include "server/front/transactions/coordinator.h"
#include "server/front/transactions/log_positions.h"

namespace rasputin::server {
namespace {

using kv::LogRow;
using storage::v1::Transaction;
using storage::v1::TxnOperation;
using txn::v1::CommitResponse;

// The gets of a branch have these places among its results.
constexpr int kPositionResult = 0;
constexpr int kClaimResult = 1;
// Only very long names make the baselines of a group need several transactions.
constexpr size_t kBaselineKeyBytesMax = 1 << 20;

template <typename Request>
std::string KeyOf(const LogCall& call, const Request& request, LogRow row) {
  const std::string partition = kv::LogPartitionKey(request.stream(), request.partition());
  return api::FullKey(call.collection, kv::LogGroupKey(partition, request.group(), row));
}

TxnOperation GroupOperation(TxnOperation::Kind kind, std::string key, uint64_t lease_id = 0) {
  TxnOperation step;
  step.set_kind(kind);
  step.set_key(std::move(key));
  step.set_lease_id(lease_id);
  return step;
}

template <typename Request>
void OtherwiseGetRows(const LogCall& call, const Request& request, Transaction* transaction) {
  for (const LogRow row : {LogRow::kPosition, LogRow::kClaim}) {
    *transaction->add_otherwise() =
        GroupOperation(TxnOperation::KIND_GET, KeyOf(call, request, row));
  }
}

// A result can only be missing if the client has used its request id for another call.
const kv::v1::GetResponse& RowIn(const CommitResponse& response, int result) {
  return result < response.results_size() ? response.results(result).get()
                                          : kv::v1::GetResponse::default_instance();
}

// Returns the transaction that stores missing baselines, unless one of them has appeared.
Transaction MissingBaselines(const LogCall& call, const std::string& stream,
                             const std::string& group, const LogGroupRows& rows) {
  // The group has begun at an unknown time, so it may be owed all records that are left.
  const bool has_begun =
      std::ranges::any_of(rows.partitions,
                          [](const auto& one) { return one.second.position != 0; }) &&
      std::ranges::none_of(rows.partitions,
                           [](const auto& one) { return one.second.baseline.has_value(); });
  const LogGroupRows::Partition unused;
  Transaction transaction;
  size_t bytes = 0;
  for (uint32_t i = 0; i < call.options.partitions(); ++i) {
    const auto found = rows.partitions.find(i);
    const LogGroupRows::Partition& one = found == rows.partitions.end() ? unused : found->second;
    if (one.baseline.has_value()) continue;
    const std::string key = api::FullKey(
        call.collection, kv::LogGroupKey(kv::LogPartitionKey(stream, i), group, LogRow::kBaseline));
    if ((bytes += key.size()) > kBaselineKeyBytesMax) break;
    storage::v1::TxnComparison* absent = transaction.add_comparisons();
    absent->set_key(key);
    absent->set_exists(false);
    TxnOperation& set = *transaction.add_operations();
    set = GroupOperation(TxnOperation::KIND_SET, key);
    const uint64_t offset = has_begun ? one.bounds.oldest_offset() : one.bounds.end_offset();
    set.set_value(kv::EncodeLogOffset(offset));
  }
  return transaction;
}

}  // namespace

bool LogGroups::StoresBaselines() const {
  return version_->in_force() >= range::kLogBaselinesVersion;
}

Task<CallResult> LogGroups::Begin(LogCall call, std::string stream, std::string group) {
  call.request_id.reset();
  call.fingerprint = 0;
  const LogPartition first{call.collection, kv::LogPartitionKey(stream, 0)};
  while (true) {
    const AnswerOr<LogGroupRows> rows =
        co_await ranges_->ReadGroup(first, call.options.partitions(), group, call.deadline);
    if (!rows.ok()) co_return ToCallResult(rows, *router_);
    Transaction transaction = MissingBaselines(call, stream, group, *rows);
    if (transaction.operations().empty()) co_return CallResult();
    const RefusalOr<CommitResponse> commit = co_await Commit(call, std::move(transaction));
    if (!commit.ok()) co_return commit.refusal;
  }
}

template <typename Request>
Task<CallResult> LogGroups::BeginIfNew(const LogCall* call, const Request* request) {
  if (!StoresBaselines()) co_return CallResult();
  const LogPartition partition{call->collection,
                               kv::LogPartitionKey(request->stream(), request->partition())};
  storage::v1::LogRead read = LogRanges::NewRead(storage::v1::LogRead::KIND_HEAD, partition);
  read.set_group(request->group());
  const LogAnswer rows = co_await ranges_->Read(call->collection, std::move(read), call->deadline);
  if (!rows.ok()) co_return ToCallResult(rows.range, *router_);
  if (rows.result.baseline_successor() != 0) co_return CallResult();
  co_return co_await Begin(*call, request->stream(), request->group());
}

Task<CallResult> LogGroups::SetBaseline(const LogCall* call,
                                        const log::v1::SetPositionRequest* request) {
  const RangeAnswer allowed =
      co_await version_->Require(range::kLogBaselinesVersion, call->deadline);
  if (!allowed.ok()) co_return ToCallResult(allowed, *router_);
  Transaction transaction;
  TxnOperation& set = *transaction.add_operations();
  set = GroupOperation(TxnOperation::KIND_SET, KeyOf(*call, *request, LogRow::kBaseline));
  set.set_value(kv::EncodeLogOffset(request->baseline()));
  const RefusalOr<CommitResponse> commit = co_await Commit(*call, std::move(transaction));
  if (!commit.ok()) co_return commit.refusal;
  log::v1::SetPositionResponse response;
  response.set_success(true);
  response.set_version(commit->version());
  co_return OkResult(response);
}

Task<CallResult> LogGroups::AddRewind(const LogCall* call,
                                      const log::v1::SetPositionRequest* request,
                                      Transaction* transaction) {
  const LogPartition partition{call->collection,
                               kv::LogPartitionKey(request->stream(), request->partition())};
  storage::v1::LogRead read = LogRanges::NewRead(storage::v1::LogRead::KIND_HEAD, partition);
  read.set_group(request->group());
  const LogAnswer rows = co_await ranges_->Read(call->collection, std::move(read), call->deadline);
  if (!rows.ok()) co_return ToCallResult(rows.range, *router_);
  uint64_t offset = rows.result.head().oldest().offset();
  // A rewind must not hide records that the group has lost.
  if (rows.result.next_offset() != 0) {
    offset = std::min(offset, rows.result.next_offset());
  } else if (rows.result.baseline_successor() != 0) {
    offset = std::min(offset, rows.result.baseline_successor() - 1);
  }
  TxnOperation& set = *transaction->add_operations();
  set = GroupOperation(TxnOperation::KIND_SET, KeyOf(*call, *request, LogRow::kBaseline));
  set.set_value(kv::EncodeLogOffset(offset));
  set.set_hidden(true);
  co_return CallResult();
}

Task<CallResult> LogGroups::SetPosition(OpenCall open) {
  log::v1::SetPositionRequest request;
  const RefusalOr<LogCall> call = co_await AcceptLogCall(items_, std::move(open), &request);
  if (!call.ok()) co_return call.refusal;
  const bool removes = request.baseline() == kRemovingBaseline;
  if (request.has_baseline() && !removes) co_return co_await SetBaseline(&*call, &request);
  // A member that has processed nothing yet names 0 too, and expects that.
  const bool stays = request.has_expected_offset() && request.expected_offset() == 0;
  const bool rewinds = request.next_offset() == 0 && !removes && !stays && StoresBaselines();
  // A claim, or an earlier position, has begun the group.
  if (rewinds || (!removes && request.claim() == 0 && request.expected_offset() == 0)) {
    const CallResult begun = co_await BeginIfNew(&*call, &request);
    if (begun.code != absl::StatusCode::kOk) co_return begun;
  }
  txn::v1::LogPosition position;
  position.set_stream(request.stream());
  position.set_partition(request.partition());
  position.set_group(request.group());
  position.set_next_offset(request.next_offset());
  position.set_claim(request.claim());
  if (request.has_expected_offset()) position.set_expected_offset(request.expected_offset());
  Transaction transaction;
  AddLogPosition(call->collection, position, &transaction);
  const auto forget = [&](LogRow row) {
    TxnOperation& step = *transaction.add_operations();
    step = GroupOperation(TxnOperation::KIND_DELETE, KeyOf(*call, request, row));
    step.set_hidden(true);
  };
  if (request.next_offset() == 0) forget(LogRow::kSuspicion);
  // [C-61] Below the version of baselines the row is absent, and any program can delete that.
  if (removes) forget(LogRow::kBaseline);
  if (rewinds) {
    const CallResult added = co_await AddRewind(&*call, &request, &transaction);
    if (added.code != absl::StatusCode::kOk) co_return added;
  }
  OtherwiseGetRows(*call, request, &transaction);
  const RefusalOr<CommitResponse> commit = co_await Commit(*call, std::move(transaction));
  if (!commit.ok()) co_return commit.refusal;
  log::v1::SetPositionResponse response;
  response.set_success(commit->success());
  response.set_next_offset(commit->success()
                               ? position.next_offset()
                               : kv::DecodeLogOffset(RowIn(*commit, kPositionResult).value()));
  response.set_claim(commit->success() ? position.claim() : RowIn(*commit, kClaimResult).version());
  response.set_version(commit->version());
  co_return OkResult(response);
}

Task<CallResult> LogGroups::Join(OpenCall open) {
  log::v1::JoinRequest request;
  const RefusalOr<LogCall> call = co_await AcceptLogCall(items_, std::move(open), &request);
  if (!call.ok()) co_return call.refusal;
  std::string key =
      kv::LogGroupKey(kv::LogPartitionKey(request.stream(), 0), request.group(), LogRow::kMember);
  kv::AppendFixed64(request.lease_id(), &key);
  Transaction transaction;
  *transaction.add_operations() = GroupOperation(
      TxnOperation::KIND_SET, api::FullKey(call->collection, key), request.lease_id());
  co_return co_await CommitSilently(*call, std::move(transaction));
}

Task<CallResult> LogGroups::Claim(OpenCall open) {
  log::v1::ClaimRequest request;
  const RefusalOr<LogCall> call = co_await AcceptLogCall(items_, std::move(open), &request);
  if (!call.ok()) co_return call.refusal;
  const CallResult begun = co_await BeginIfNew(&*call, &request);
  if (begun.code != absl::StatusCode::kOk) co_return begun;
  const std::string key = KeyOf(*call, request, LogRow::kClaim);
  const uint64_t lease_id = request.lease_id();
  Transaction transaction;
  CompareClaim(key, 0, &transaction);
  *transaction.add_operations() =
      GroupOperation(TxnOperation::KIND_GET, KeyOf(*call, request, LogRow::kPosition));
  *transaction.add_operations() = GroupOperation(TxnOperation::KIND_SET, key, lease_id);
  OtherwiseGetRows(*call, request, &transaction);
  const RefusalOr<CommitResponse> commit = co_await Commit(*call, std::move(transaction));
  if (!commit.ok()) co_return commit.refusal;
  log::v1::ClaimResponse response;
  response.set_next_offset(kv::DecodeLogOffset(RowIn(*commit, kPositionResult).value()));
  response.set_claim(commit->success() ? commit->version()
                                       : RowIn(*commit, kClaimResult).version());
  response.set_lease_id(commit->success() ? lease_id : RowIn(*commit, kClaimResult).lease_id());
  response.set_success(response.lease_id() == lease_id);
  co_return OkResult(response);
}

Task<CallResult> LogGroups::Release(OpenCall open) {
  log::v1::ReleaseRequest request;
  const RefusalOr<LogCall> call = co_await AcceptLogCall(items_, std::move(open), &request);
  if (!call.ok()) co_return call.refusal;
  const std::string key = KeyOf(*call, request, LogRow::kClaim);
  Transaction transaction;
  CompareClaim(key, request.claim(), &transaction);
  *transaction.add_operations() = GroupOperation(TxnOperation::KIND_DELETE, key);
  co_return co_await CommitSilently(*call, std::move(transaction));
}

Task<RefusalOr<CommitResponse>> LogGroups::ChangePartitions(
    const LogCall& call, const log::v1::PollRequest& member, const Changes& changes,
    const std::map<uint32_t, std::string>& suspicions) {
  const auto key_of = [&](uint32_t partition, LogRow row) {
    const std::string prefix =
        api::FullKey(call.collection, kv::LogPartitionKey(member.stream(), partition));
    return kv::LogGroupKey(prefix, member.group(), row);
  };
  Transaction transaction;
  for (const auto& [partition, row] : suspicions) {
    storage::v1::TxnComparison* unchanged = transaction.add_comparisons();
    unchanged->set_key(key_of(partition, LogRow::kSuspicion));
    unchanged->set_value(row);
  }
  for (const auto& [partition, change] : changes) {
    const std::string claim = key_of(partition, LogRow::kClaim);
    const std::string suspicion = key_of(partition, LogRow::kSuspicion);
    CompareClaim(claim, change.claim, &transaction);
    if (change.claim == 0)
      *transaction.add_operations() =
          GroupOperation(TxnOperation::KIND_SET, claim, member.lease_id());
    if (change.releases)
      *transaction.add_operations() = GroupOperation(TxnOperation::KIND_DELETE, claim);
    if (change.suspicion.has_value()) {
      TxnOperation& note = *transaction.add_operations();
      note = GroupOperation(TxnOperation::KIND_SET, suspicion);
      note.set_value(change.suspicion->SerializeAsString());
    } else if (change.had_suspicion) {
      *transaction.add_operations() = GroupOperation(TxnOperation::KIND_DELETE, suspicion);
    }
  }
  return Commit(call, std::move(transaction));
}

Task<RefusalOr<CommitResponse>> LogGroups::Commit(LogCall call, Transaction transaction) {
  if (NamesClientLeases(transaction)) {
    const AttachAnswer attached =
        co_await AttachKeys(leases_, calls_->CallerOf(call.id), &transaction, call.deadline);
    if (attached.is_foreign) co_return RefuseForeignLease();
    if (!attached.ok()) co_return ToCallResult(attached, *router_);
  }
  transaction.set_fingerprint(call.fingerprint);
  CommitCall commit{std::make_shared<Transaction>(std::move(transaction)), call.request_id,
                    call.deadline};
  RangeAnswer answer = co_await coordinator_->Commit(std::move(commit));
  auto response = DecodeAnswer<CommitResponse>(std::move(answer), /*mutates=*/true);
  if (!response.ok()) co_return ToCallResult(response, *router_);
  co_return std::move(*response);
}

Task<CallResult> LogGroups::CommitSilently(LogCall call, Transaction transaction) {
  const RefusalOr<CommitResponse> commit = co_await Commit(std::move(call), std::move(transaction));
  if (!commit.ok()) co_return commit.refusal;
  co_return CallResult();
}

}  // namespace rasputin::server
