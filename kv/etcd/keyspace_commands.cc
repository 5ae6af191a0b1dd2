// See keyspace_commands.h.

#include "kv/etcd/keyspace_commands.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "absl/strings/string_view.h"
#include "etcd/mvcc.pb.h"
#include "etcd/rpc.pb.h"
#include "kv/etcd/keyspace_bodies.h"
#include "kv/etcd/keyspace_load.h"
#include "kv/etcd/keyspace_rows.h"
#include "kv/etcd/keyspace_sweep.h"
#include "kv/etcd/keyspace_users.h"
#include "kv/etcd/keyspace_users_judge.h"
#include "kv/etcd/keyspace_writer.h"
#include "kv/etcd/transaction_planner.h"
#include "kv/etcd/transaction_rules.h"
#include "kv/format/wire.h"
#include "rasputin/storage/v1/keyspace.pb.h"

namespace rasputin::kv {
namespace {

using etcdserverpb::TxnRequest;
using storage::v1::KeyspaceLoad;

// An expiry begins no further lease once it has reached one of these [E-14].
constexpr int kExpiredLeasesMax = 512;
constexpr KeyspaceWork kExpiryWork = {10'000, 0, 8 << 20};

// Returns what an unlimited command may do in one turn.
KeyspaceWork UnslicedWorkMax(const RangeScope& scope) {
  const auto keys = static_cast<int64_t>(scope.unsliced_keys_max);
  return {keys, 8 * keys, keys << 10};
}

// Returns whether a write is sliced for its size alone, so that no turn needs to parse it.
bool IsSlicedUnparsed(const RangeScope& scope, const Command& command) {
  if (!command.unlimited ||
      static_cast<int64_t>(command.body.size()) <= UnslicedWorkMax(scope).bytes) {
    return false;
  }
  int transactions = 0;
  for (WireReader fields(command.body); fields.Next();) {
    if (fields.field() == storage::v1::KeyspaceWrite::kTransactionsFieldNumber &&
        fields.type() == WireType::kBytes) {
      ++transactions;
    }
  }
  return transactions == 1;
}

// Kubernetes must make this put before it can compact, and so free space.
bool AnnouncesCompaction(const etcdserverpb::PutRequest& put) {
  return put.key() == "compact_rev_key" && put.value().size() <= 32 && !put.ignore_value();
}

bool MayAddValues(const TxnRequest* request) {
  const auto adds = [](const etcdserverpb::RequestOp& operation) {
    if (operation.has_request_txn()) return MayAddValues(&operation.request_txn());
    return operation.has_request_put() && !AnnouncesCompaction(operation.request_put());
  };
  return std::any_of(request->success().begin(), request->success().end(), adds) ||
         std::any_of(request->failure().begin(), request->failure().end(), adds);
}

// Works like ListKeyspaceRowsRead, for both branches.
bool ListRowsOfTransaction(const TxnRequest& request, bool judges_leases, const KeyspaceRows& rows,
                           std::vector<std::string>* keys) {
  bool finds_more = false;
  const auto add = [&](const std::string& key, const std::string& range_end) {
    if (range_end.empty()) keys->push_back(rows.KeyRowKey(key));
    finds_more |= !range_end.empty();
  };
  for (const etcdserverpb::Compare& compare : request.compare()) {
    add(compare.key(), compare.range_end());
    finds_more |= compare.target() == etcdserverpb::Compare::VALUE;
  }
  for (const auto* branch : {&request.success(), &request.failure()}) {
    for (const etcdserverpb::RequestOp& operation : *branch) {
      if (operation.has_request_put()) {
        const etcdserverpb::PutRequest& put = operation.request_put();
        add(put.key(), "");
        if (put.lease() != 0) keys->push_back(rows.LeaseKey(static_cast<uint64_t>(put.lease())));
        finds_more |= put.ignore_value() || (put.lease() != 0 && judges_leases);
      } else if (operation.has_request_delete_range()) {
        add(operation.request_delete_range().key(), operation.request_delete_range().range_end());
      } else if (operation.has_request_txn()) {
        finds_more |= ListRowsOfTransaction(operation.request_txn(), judges_leases, rows, keys);
      }
    }
  }
  return finds_more;
}

// Carries out one command. Each method checks all that can refuse it before it changes anything.
// An unlimited command that proves too long is taken back.
class KeyspaceExecution {
 public:
  KeyspaceExecution(const RangeScope& scope, const Command& command, IndexedBatch* batch)
      : command_(command),
        batch_(batch),
        writer_(scope, command.version, command.unlimited, batch) {}

  absl::StatusOr<Outcome> Run() {
    if (state_.unfinished != 0) {
      // The trial of a later command must not take back a million keys that will stay.
      if (state_.unfinished == command_.version || writer_.scope().is_trial) return TooLong();
      writer_.TakeBackUnfinished();
      if (absl::Status status = writer_.Finish(); !status.ok()) return status;
      return KeyspaceExecution(writer_.scope(), command_, batch_).Run();
    }
    const size_t edits = batch_->edit_count();
    if (rows_.ok()) Dispatch();
    if (is_too_long_ && rows_.ok()) {
      batch_->RollBack(edits);
      return TooLong();
    }
    if (absl::Status status = writer_.Finish(); !status.ok()) return status;
    if (failure_.has_value()) return *std::move(failure_);
    *result_.mutable_state() = state_.Describe(writer_.scope().term);
    return Outcome{OutcomeCode::kOk, absl::Cord(result_.SerializeAsString()), {}};
  }

 private:
  static Outcome TooLong() { return {OutcomeCode::kTooLong, {}, {}}; }

  void Dispatch() {
    if (command_.operation == Operation::kKeyspaceWrite) return Write();
    if (command_.operation == Operation::kKeyspaceLoad) return With(&KeyspaceExecution::Load);
    if (state_.loading != 0) return result_.set_refusal(storage::v1::KEYSPACE_REFUSAL_LOADING);
    switch (command_.operation) {
      case Operation::kKeyspaceCompact:
        return With(&KeyspaceExecution::Compact);
      case Operation::kKeyspaceSweep:
        return With(&KeyspaceExecution::Sweep);
      case Operation::kKeyspaceGrant:
        return With(&KeyspaceExecution::Grant);
      case Operation::kKeyspaceRevoke:
        return With(&KeyspaceExecution::Revoke);
      case Operation::kKeyspaceExpire:
        return With(&KeyspaceExecution::Expire);
      case Operation::kKeyspaceUsers:
        return With(&KeyspaceExecution::ChangeUsers);
      default:
        return Malformed();
    }
  }

  template <typename Body>
  void With(void (KeyspaceExecution::*execute)(const Body&)) {
    Body body;
    if (!ParseKeyspaceBody(command_.body, &body)) return Malformed();
    (this->*execute)(body);
  }

  bool IsRefused() const { return result_.refusal() != storage::v1::KEYSPACE_REFUSAL_UNSPECIFIED; }
  void Malformed() { failure_ = RefuseMalformedKeyspaceRequest(); }

  void Write() {
    is_too_long_ = IsSlicedUnparsed(writer_.scope(), command_);
    if (is_too_long_) return;
    const ParsedKeyspaceWrite write(command_.body);
    const auto count = static_cast<int>(write.requests().size());
    if (count == 0) return Malformed();
    const bool may_slice = command_.unlimited && count == 1;
    TransactionPlanner planner(&rows_, count,
                               may_slice ? UnslicedWorkMax(writer_.scope()) : kKeyspaceWorkMax);
    for (int i = 0; i < count; ++i) {
      storage::v1::KeyspaceDecision* decision = result_.add_decisions();
      planner.Plan(*write.requests()[static_cast<size_t>(i)], write.caller(i), state_, decision);
      is_too_long_ = may_slice && planner.IsSpent();
      for (const TransactionPlanner::Change& change : planner.changes()) Make(change);
      decision->set_changed(writer_.EndRevision());
    }
  }

  void Make(const TransactionPlanner::Change& change) {
    if (change.put == nullptr) return writer_.Delete(change.key(), change.old);
    MakeKeyspacePut(*change.put, change.old, &writer_);
  }

  void Compact(const storage::v1::KeyspaceCompact& compact) {
    if (compact.revision() <= state_.CompactedAsSigned()) {
      return result_.set_refusal(storage::v1::KEYSPACE_REFUSAL_COMPACTED);
    }
    const auto revision = static_cast<uint64_t>(compact.revision());
    if (revision > state_.revision) {
      return result_.set_refusal(storage::v1::KEYSPACE_REFUSAL_FUTURE_REVISION);
    }
    state_.compacted = revision;
    state_.has_compacted = 1;
  }

  void Sweep(const storage::v1::KeyspaceSweep& sweep) {
    result_.set_more(SweepKeyspace(sweep.below(), &writer_));
  }

  void Grant(const storage::v1::KeyspaceLeaseChange& grant) {
    if (grant.id() == 0) return Malformed();
    result_.set_refusal(KeyspaceJudge(&rows_, state_, grant.caller()).CheckCaller());
    if (IsRefused()) return;
    if (rows_.Lease(static_cast<uint64_t>(grant.id())).has_value()) {
      return result_.set_refusal(storage::v1::KEYSPACE_REFUSAL_LEASE_EXISTS);
    }
    storage::v1::KeyspaceLease lease;
    lease.set_id(grant.id());
    lease.set_ttl_ms(grant.ttl_ms());
    lease.set_user(grant.caller().user());
    writer_.PutLease(std::move(lease));
    ++state_.leases;
  }

  // Deletes the keys of a lease in one revision, and adds that work to `spent`. If they are too
  // many, it sets `more`. A limited command then deletes the first ones, and marks the lease as
  // ending.
  void EndLease(uint64_t id, KeyspaceWork* spent) {
    const KeySpan span = rows_.AttachedSpan(id, "");
    const KeyspaceWork most =
        command_.unlimited ? UnslicedWorkMax(writer_.scope()) : kKeyspaceWorkMax;
    std::vector<std::string> keys;
    int64_t bytes = 0;
    rows_.ForEachWhile(span, [&](absl::string_view row_key, absl::string_view) {
      result_.set_more(static_cast<int64_t>(keys.size()) >= most.keys || bytes >= most.bytes);
      if (result_.more()) return false;
      keys.emplace_back(row_key.substr(span.begin.size()));
      bytes += static_cast<int64_t>(row_key.size());
      return true;
    });
    is_too_long_ = command_.unlimited && result_.more();
    if (is_too_long_) return;
    for (const std::string& key : keys) writer_.Delete(key, rows_.Newest(key));
    writer_.EndRevision();
    spent->keys += static_cast<int64_t>(keys.size());
    spent->bytes += bytes;
    if (result_.more()) return writer_.MarkAsEnding(id);
    writer_.EraseLease(id);
  }

  void Revoke(const storage::v1::KeyspaceLeaseChange& revoke) {
    const auto id = static_cast<uint64_t>(revoke.id());
    KeyspaceJudge judge(&rows_, state_, revoke.caller());
    result_.set_refusal(judge.CheckCaller());
    if (!IsRefused()) result_.set_refusal(judge.CheckLease(rows_.Lease(id)));
    KeyspaceWork spent;
    if (!IsRefused()) EndLease(id, &spent);
  }

  void Expire(const storage::v1::KeyspaceExpire& expire) {
    if (!IsExpiryOfTerm(expire, state_, writer_.scope().term)) return;
    const KeyspaceWork most = command_.unlimited ? UnslicedWorkMax(writer_.scope()) : kExpiryWork;
    KeyspaceWork spent;
    int ended = 0;
    for (const storage::v1::KeyspaceLease& due : expire.leases()) {
      if (!HasDueLease(due, &rows_)) continue;
      if (ended++ == kExpiredLeasesMax || spent.keys >= most.keys || spent.bytes >= most.bytes) {
        is_too_long_ = command_.unlimited;
        return result_.set_more(true);
      }
      EndLease(static_cast<uint64_t>(due.id()), &spent);
      if (result_.more()) return;
    }
  }

  void ChangeUsers(const storage::v1::KeyspaceUsersChange& change) {
    const std::optional<storage::v1::KeyspaceRefusal> refusal =
        ChangeKeyspaceUsers(change, &writer_);
    if (!refusal.has_value()) return Malformed();
    result_.set_refusal(*refusal);
  }

  void Load(const KeyspaceLoad& load) { failure_ = LoadKeyspace(load, &writer_, &result_); }

  const Command& command_;
  IndexedBatch* const batch_;
  KeyspaceWriter writer_;
  KeyspaceRows& rows_ = writer_.rows();
  KeyspaceStateRow& state_ = writer_.state();
  storage::v1::KeyspaceResult result_;
  std::optional<Outcome> failure_;
  bool is_too_long_ = false;
};

}  // namespace

absl::StatusOr<Outcome> ExecuteKeyspaceCommand(const RangeScope& scope, const Command& command,
                                               IndexedBatch* batch) {
  if (!scope.start.empty() || !scope.end.empty()) {
    return Outcome{OutcomeCode::kFailedPrecondition,
                   {},
                   "the keyspace lies in several ranges, and needs them in one: merge them"};
  }
  return KeyspaceExecution(scope, command, batch).Run();
}

bool KeyspaceCommandGrows(Operation operation, const absl::Cord& body) {
  if (operation != Operation::kKeyspaceWrite) {
    return operation == Operation::kKeyspaceGrant || operation == Operation::kKeyspaceLoad;
  }
  const ParsedKeyspaceWrite write(body);
  return std::any_of(write.requests().begin(), write.requests().end(), MayAddValues);
}

bool ListKeyspaceRowsRead(const RangeScope& scope, const Command& command,
                          std::vector<std::string>* keys) {
  const IndexedBatch unread(nullptr);
  const KeyspaceRows rows(scope, unread);
  keys->push_back(rows.StateKey());
  if (command.operation == Operation::kKeyspaceLoad) {
    KeyspaceLoad load;
    mvccpb::KeyValue key;
    if (!ParseKeyspaceBody(command.body, &load)) return false;
    for (const std::string& bytes : load.keys()) {
      if (key.ParseFromString(bytes)) keys->push_back(rows.KeyRowKey(key.key()));
    }
    return false;
  }
  if (command.operation != Operation::kKeyspaceWrite) return true;
  if (IsSlicedUnparsed(scope, command)) return false;
  const ParsedKeyspaceWrite write(command.body);
  bool finds_more = false;
  int number = 0;
  for (const TxnRequest* request : write.requests()) {
    finds_more |= ListRowsOfTransaction(*request, !write.caller(number++).any_user(), rows, keys);
  }
  return finds_more;
}

}  // namespace rasputin::kv
