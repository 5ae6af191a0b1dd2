// See keyspace_commands.h.

#include "kv/etcd/keyspace_commands.h"

#include <google/protobuf/arena.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "absl/strings/string_view.h"
#include "etcd/mvcc.pb.h"
#include "etcd/rpc.pb.h"
#include "kv/etcd/keyspace_rows.h"
#include "kv/etcd/keyspace_sweep.h"
#include "kv/etcd/keyspace_writer.h"
#include "kv/etcd/skipped_revisions.h"
#include "kv/etcd/transaction_planner.h"
#include "rasputin/storage/v1/keyspace.pb.h"

namespace rasputin::kv {
namespace {

using etcdserverpb::TxnRequest;
using storage::v1::KeyspaceLoad;

// An expiry begins no further lease once it has reached one of these [E-14].
constexpr int kExpiredLeasesMax = 512;
constexpr KeyspaceWork kExpiryWork = {10'000, 0, 8 << 20};
// Loaded numbers stay below this, so that no later one overflows etcd's signed fields.
constexpr uint64_t kLoadedNumberEnd = uint64_t{1} << 62;

bool ParseKeyspaceBody(const absl::Cord& body, google::protobuf::MessageLite* message) {
  const auto flat = body.TryFlat();
  return flat.has_value() ? message->ParseFromArray(flat->data(), static_cast<int>(flat->size()))
                          : message->ParseFromString(std::string(body));
}

// A KeyspaceWrite with its requests. If any part is malformed, it has no transactions.
class ParsedKeyspaceWrite {
 public:
  explicit ParsedKeyspaceWrite(const absl::Cord& body) {
    if (!ParseKeyspaceBody(body, write_)) return;
    requests_.reserve(static_cast<size_t>(write_->transactions_size()));
    for (const auto& transaction : write_->transactions()) {
      auto* request = TxnRequest::default_instance().New(&arena_);
      if (!request->ParseFromString(transaction.request())) {
        requests_.clear();
        return;
      }
      requests_.push_back(request);
    }
  }

  const std::vector<const TxnRequest*>& requests() const { return requests_; }
  const storage::v1::KeyspaceCaller& caller(int i) const {
    return write_->transactions(i).caller();
  }

 private:
  alignas(8) char first_block_[4096];
  google::protobuf::Arena arena_{first_block_, sizeof(first_block_)};
  storage::v1::KeyspaceWrite* const write_ =
      storage::v1::KeyspaceWrite::default_instance().New(&arena_);
  std::vector<const TxnRequest*> requests_;
};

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
bool ListRowsOfTransaction(const TxnRequest& request, const KeyspaceRows& rows,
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
        finds_more |= put.ignore_value();
      } else if (operation.has_request_delete_range()) {
        add(operation.request_delete_range().key(), operation.request_delete_range().range_end());
      } else if (operation.has_request_txn()) {
        finds_more |= ListRowsOfTransaction(operation.request_txn(), rows, keys);
      }
    }
  }
  return finds_more;
}

bool IsLoadable(const mvccpb::KeyValue& key) {
  const auto fits = [](int64_t number) { return static_cast<uint64_t>(number) < kLoadedNumberEnd; };
  if (key.key().empty() || !fits(key.mod_revision()) || !fits(key.version())) return false;
  return key.version() == 0 ||
         (key.create_revision() > 0 && key.create_revision() <= key.mod_revision());
}

// Carries out one command. Each method checks all that can refuse it before it changes anything.
class KeyspaceExecution {
 public:
  KeyspaceExecution(const RangeScope& scope, const Command& command, IndexedBatch* batch)
      : command_(command), writer_(scope, command.version, batch) {}

  absl::StatusOr<Outcome> Run() {
    if (rows_.ok()) Dispatch();
    if (absl::Status status = writer_.Finish(); !status.ok()) return status;
    if (failure_.has_value()) return *std::move(failure_);
    *result_.mutable_state() = state_.Describe(writer_.scope().term);
    return Outcome{OutcomeCode::kOk, absl::Cord(result_.SerializeAsString()), {}};
  }

 private:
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

  void Malformed() { failure_ = RefuseMalformedKeyspaceRequest(); }

  void Write() {
    const ParsedKeyspaceWrite write(command_.body);
    const auto count = static_cast<int>(write.requests().size());
    if (count == 0) return Malformed();
    TransactionPlanner planner(&rows_, count);
    for (int i = 0; i < count; ++i) {
      storage::v1::KeyspaceDecision* decision = result_.add_decisions();
      planner.Plan(*write.requests()[static_cast<size_t>(i)], write.caller(i), state_, decision);
      for (const TransactionPlanner::Change& change : planner.changes()) Make(change);
      decision->set_changed(writer_.EndRevision());
    }
  }

  void Make(const TransactionPlanner::Change& change) {
    if (change.put == nullptr) return writer_.Delete(change.key(), change.old);
    const etcdserverpb::PutRequest& put = *change.put;
    const uint64_t lease =
        put.ignore_lease() ? change.old.lease : static_cast<uint64_t>(put.lease());
    if (!put.ignore_value()) return writer_.Put(put.key(), change.old, put.value(), lease);
    writer_.Put(put.key(), change.old, rows_.Value(put.key(), change.old.mod), lease);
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
  // many, it deletes the first ones, marks the lease as ending and sets `more`.
  void EndLease(uint64_t id, KeyspaceWork* spent) {
    const KeySpan span = rows_.AttachedSpan(id, "");
    std::vector<std::string> keys;
    int64_t bytes = 0;
    rows_.ForEachWhile(span, [&](absl::string_view row_key, absl::string_view) {
      result_.set_more(static_cast<int64_t>(keys.size()) >= kKeyspaceWorkMax.keys ||
                       bytes >= kKeyspaceWorkMax.bytes);
      if (result_.more()) return false;
      keys.emplace_back(row_key.substr(span.begin.size()));
      bytes += static_cast<int64_t>(row_key.size());
      return true;
    });
    for (const std::string& key : keys) writer_.Delete(key, rows_.Newest(key));
    writer_.EndRevision();
    spent->keys += static_cast<int64_t>(keys.size());
    spent->bytes += bytes;
    if (result_.more()) return writer_.MarkAsEnding(id);
    writer_.Erase(rows_.LeaseKey(id));
    --state_.leases;
  }

  void Revoke(const storage::v1::KeyspaceLeaseChange& revoke) {
    const auto id = static_cast<uint64_t>(revoke.id());
    result_.set_refusal(CheckKeyspaceLease(rows_.Lease(id), revoke.caller()));
    KeyspaceWork spent;
    if (result_.refusal() == storage::v1::KEYSPACE_REFUSAL_UNSPECIFIED) EndLease(id, &spent);
  }

  // [E-14] In another term, a leader may have renewed the leases since they were found due.
  void Expire(const storage::v1::KeyspaceExpire& expire) {
    if (expire.term() != writer_.scope().term) return;
    KeyspaceWork spent;
    int ended = 0;
    for (const storage::v1::KeyspaceLease& due : expire.leases()) {
      const auto id = static_cast<uint64_t>(due.id());
      const std::optional<storage::v1::KeyspaceLease> lease = rows_.Lease(id);
      if (!lease.has_value() || lease->version() != due.version()) continue;
      if (ended++ == kExpiredLeasesMax || spent.keys >= kExpiryWork.keys ||
          spent.bytes >= kExpiryWork.bytes) {
        return result_.set_more(true);
      }
      EndLease(id, &spent);
      if (result_.more()) return;
    }
  }

  void Load(const KeyspaceLoad& load) {
    const auto refuse = [this](const char* message) {
      failure_ = Outcome{OutcomeCode::kFailedPrecondition, {}, message};
    };
    const bool ends = load.step() == KeyspaceLoad::STEP_END;
    if (load.step() == KeyspaceLoad::STEP_BEGIN) {
      // Each change counts in `bytes` until a sweep removes it, and that raises `sweep_from`.
      if (state_.loading == 0 && ((state_.bytes | state_.leases) != 0 || state_.sweep_from > 1)) {
        return refuse("the keyspace has been written already: load into a new collection");
      }
      state_.loading = 1;
    } else if (ends ? load.revision() >= kLoadedNumberEnd : load.step() != KeyspaceLoad::STEP_ADD) {
      Malformed();
    } else if (state_.loading == 0) {
      if (ends && state_.swept >= std::max(load.revision(), kSkippedRevisions)) return;
      refuse("the keyspace is not being loaded: begin the load anew, into a new collection");
    } else if (ends) {
      state_.JumpTo(std::max(state_.revision + kSkippedRevisions, load.revision()));
      state_.loading = 0;
    } else {
      Add(load);
    }
  }

  void Add(const KeyspaceLoad& load) {
    std::vector<int64_t> ids;
    for (const storage::v1::KeyspaceLease& lease : load.leases()) {
      if (lease.id() == 0) return Malformed();
      ids.push_back(lease.id());
    }
    std::sort(ids.begin(), ids.end());
    std::vector<mvccpb::KeyValue> keys;
    for (const std::string& bytes : load.keys()) {
      mvccpb::KeyValue& key = keys.emplace_back();
      if (!key.ParseFromString(bytes) || !IsLoadable(key)) return Malformed();
      if (key.version() != 0 && key.lease() != 0 &&
          !std::binary_search(ids.begin(), ids.end(), key.lease()) &&
          !rows_.Lease(static_cast<uint64_t>(key.lease())).has_value()) {
        return result_.set_refusal(storage::v1::KEYSPACE_REFUSAL_LEASE_NOT_FOUND);
      }
    }
    for (const storage::v1::KeyspaceLease& lease : load.leases()) {
      if (!rows_.Lease(static_cast<uint64_t>(lease.id())).has_value()) ++state_.leases;
      writer_.PutLease(lease);
    }
    for (const mvccpb::KeyValue& key : keys) {
      const KeyspaceKeyRow row = {static_cast<uint64_t>(key.version()),
                                  static_cast<uint64_t>(key.create_revision()),
                                  static_cast<uint64_t>(key.lease()),
                                  static_cast<uint64_t>(key.mod_revision()), key.value().size()};
      writer_.Load(key.key(), row.lives() ? row : KeyspaceKeyRow(), key.value());
      state_.revision = std::max(state_.revision, row.mod);
    }
  }

  const Command& command_;
  KeyspaceWriter writer_;
  KeyspaceRows& rows_ = writer_.rows();
  KeyspaceStateRow& state_ = writer_.state();
  storage::v1::KeyspaceResult result_;
  std::optional<Outcome> failure_;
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
  const ParsedKeyspaceWrite write(command.body);
  bool finds_more = false;
  for (const TxnRequest* request : write.requests()) {
    finds_more |= ListRowsOfTransaction(*request, rows, keys);
  }
  return finds_more;
}

Outcome RefuseMalformedKeyspaceRequest() {
  return {OutcomeCode::kInvalidArgument,
          {},
          "a request for a keyspace is malformed: check the keys and leases of a load, and whether "
          "the other node is newer"};
}

}  // namespace rasputin::kv
