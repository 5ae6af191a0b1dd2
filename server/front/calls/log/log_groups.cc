// See log_groups.h.

#include "server/front/calls/log/log_groups.h"

#include <memory>
#include <utility>

#include "client/route/full_key.h"
#include "kv/format/key.h"
#include "kv/log/log_keys.h"
#include "range/types/formats.h"
#include "server/front/calls/client_lease_calls.h"
#include "server/front/client_leases/lease_attachment.h"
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

template <typename Request>
std::string KeyOf(const LogGroups::Call& call, const Request& request, LogRow row) {
  const std::string partition = kv::LogPartitionKey(request.stream(), request.partition());
  return client::FullKey(call.collection, kv::LogGroupKey(partition, request.group(), row));
}

TxnOperation Step(TxnOperation::Kind kind, std::string key, uint64_t lease_id = 0) {
  TxnOperation step;
  step.set_kind(kind);
  step.set_key(std::move(key));
  step.set_lease_id(lease_id);
  return step;
}

template <typename Request>
void OtherwiseGetRows(const LogGroups::Call& call, const Request& request,
                      Transaction* transaction) {
  for (const LogRow row : {LogRow::kPosition, LogRow::kClaim}) {
    *transaction->add_otherwise() = Step(TxnOperation::KIND_GET, KeyOf(call, request, row));
  }
}

// A result can only be missing if the client has used its request id for another call.
const kv::v1::GetResponse& RowIn(const CommitResponse& response, int result) {
  return result < response.results_size() ? response.results(result).get()
                                          : kv::v1::GetResponse::default_instance();
}

}  // namespace

void LogGroups::Start(const ClockReading& now, const Call& call,
                      const log::v1::SetPositionRequest& request) {
  txn::v1::LogPosition position;
  position.set_stream(request.stream());
  position.set_partition(request.partition());
  position.set_group(request.group());
  position.set_next_offset(request.next_offset());
  position.set_claim(request.claim());
  if (request.has_expected_offset()) position.set_expected_offset(request.expected_offset());
  Transaction transaction;
  AddLogPosition(call.collection, position, &transaction);
  if (request.next_offset() == 0 && HasSuspicions()) {
    TxnOperation& forget = *transaction.add_operations();
    forget = Step(TxnOperation::KIND_DELETE, KeyOf(call, request, LogRow::kSuspicion));
    forget.set_hidden(true);
  }
  OtherwiseGetRows(call, request, &transaction);
  Commit(now, call, std::move(transaction), [position](const CommitResponse& commit) {
    log::v1::SetPositionResponse response;
    response.set_success(commit.success());
    response.set_next_offset(commit.success()
                                 ? position.next_offset()
                                 : kv::DecodeLogOffset(RowIn(commit, kPositionResult).value()));
    response.set_claim(commit.success() ? position.claim() : RowIn(commit, kClaimResult).version());
    response.set_version(commit.version());
    return response.SerializeAsString();
  });
}

void LogGroups::Start(const ClockReading& now, const Call& call,
                      const log::v1::JoinRequest& request) {
  std::string key =
      kv::LogGroupKey(kv::LogPartitionKey(request.stream(), 0), request.group(), LogRow::kMember);
  kv::AppendFixed64(request.lease_id(), &key);
  Transaction transaction;
  *transaction.add_operations() =
      Step(TxnOperation::KIND_SET, client::FullKey(call.collection, key), request.lease_id());
  Commit(now, call, std::move(transaction), nullptr);
}

void LogGroups::Start(const ClockReading& now, const Call& call,
                      const log::v1::ClaimRequest& request) {
  const std::string key = KeyOf(call, request, LogRow::kClaim);
  const uint64_t lease_id = request.lease_id();
  Transaction transaction;
  CompareClaim(key, 0, &transaction);
  *transaction.add_operations() =
      Step(TxnOperation::KIND_GET, KeyOf(call, request, LogRow::kPosition));
  *transaction.add_operations() = Step(TxnOperation::KIND_SET, key, lease_id);
  OtherwiseGetRows(call, request, &transaction);
  Commit(now, call, std::move(transaction), [lease_id](const CommitResponse& commit) {
    log::v1::ClaimResponse response;
    response.set_next_offset(kv::DecodeLogOffset(RowIn(commit, kPositionResult).value()));
    response.set_claim(commit.success() ? commit.version() : RowIn(commit, kClaimResult).version());
    response.set_lease_id(commit.success() ? lease_id : RowIn(commit, kClaimResult).lease_id());
    response.set_success(response.lease_id() == lease_id);
    return response.SerializeAsString();
  });
}

void LogGroups::Start(const ClockReading& now, const Call& call,
                      const log::v1::ReleaseRequest& request) {
  const std::string key = KeyOf(call, request, LogRow::kClaim);
  Transaction transaction;
  CompareClaim(key, request.claim(), &transaction);
  *transaction.add_operations() = Step(TxnOperation::KIND_DELETE, key);
  Commit(now, call, std::move(transaction), nullptr);
}

void LogGroups::ChangePartitions(const ClockReading& now, const Call& call,
                                 const log::v1::PollRequest& member, const Changes& changes) {
  Transaction transaction;
  for (const auto& [partition, change] : changes) {
    const std::string prefix =
        client::FullKey(call.collection, kv::LogPartitionKey(member.stream(), partition));
    const std::string claim = kv::LogGroupKey(prefix, member.group(), LogRow::kClaim);
    const std::string suspicion = kv::LogGroupKey(prefix, member.group(), LogRow::kSuspicion);
    CompareClaim(claim, change.claim, &transaction);
    if (change.claim == 0)
      *transaction.add_operations() = Step(TxnOperation::KIND_SET, claim, member.lease_id());
    if (change.releases) *transaction.add_operations() = Step(TxnOperation::KIND_DELETE, claim);
    // A row proves the cluster version, even if this node has not heard of it yet.
    if (change.suspicion.has_value() && (change.had_suspicion || HasSuspicions())) {
      TxnOperation& note = *transaction.add_operations();
      note = Step(TxnOperation::KIND_SET, suspicion);
      note.set_value(change.suspicion->SerializeAsString());
    } else if (change.had_suspicion) {
      *transaction.add_operations() = Step(TxnOperation::KIND_DELETE, suspicion);
    }
  }
  Commit(now, call, std::move(transaction), nullptr);
}

bool LogGroups::HasSuspicions() const {
  return version_->in_force() >= range::kIntegrityClusterVersion;
}

void LogGroups::Commit(const ClockReading& now, const Call& call, Transaction transaction,
                       Respond respond) {
  const auto shared = std::make_shared<Transaction>(std::move(transaction));
  const CallId id = call.id;
  const CommitCall commit{shared, call.request_id, call.deadline,
                          [this, id] { return items_->calls().Contains(id); }};
  const auto finish = [this, id, respond = std::move(respond)](const ClockReading&,
                                                               RangeAnswer answer) {
    if (answer.response.outcome != range::Outcome::kOk) return items_->Finish(id, answer);
    CommitResponse response;
    if (!response.ParseFromString(std::string(answer.response.body))) {
      answer.response.outcome = range::Outcome::kOutcomeUnknown;
    }
    answer.response.body = respond ? respond(response) : std::string();
    items_->Finish(id, answer);
  };
  if (!NamesClientLeases(*shared)) return coordinator_->Commit(now, commit, finish);
  AttachKeys(now, leases_, items_->calls().CallerOf(id), shared, call.deadline,
             [this, id, commit, finish](const ClockReading& when, const RangeAnswer& answer,
                                        bool is_foreign) {
               if (is_foreign) return items_->calls().Finish(id, RefuseForeignLease());
               if (answer.response.outcome != range::Outcome::kOk)
                 return items_->Finish(id, answer);
               coordinator_->Commit(when, commit, finish);
             });
}

}  // namespace rasputin::server
