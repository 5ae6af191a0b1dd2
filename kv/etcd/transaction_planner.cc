// See transaction_planner.h.

#include "kv/etcd/transaction_planner.h"

#include <algorithm>
#include <optional>

namespace rasputin::kv {
namespace {

using etcdserverpb::Compare;

constexpr int64_t kRowsOfGet = 4;
constexpr int64_t kRowsOfSeek = 32;
// The node refuses a request that breaks [E-3] with etcd's error. This only protects the rows.
constexpr auto kChangesKeyTwice = storage::v1::KEYSPACE_REFUSAL_TOO_LARGE;

int OrderOf(uint64_t stored, int64_t wanted) {
  const auto number = static_cast<int64_t>(stored);
  return number < wanted ? -1 : number > wanted ? 1 : 0;
}

// Returns the exclusive end that a nonempty `range_end` means. An empty one lies above all keys.
absl::string_view EndOfRange(const std::string& range_end) {
  return range_end.size() == 1 && range_end[0] == '\0' ? absl::string_view() : range_end;
}

}  // namespace

storage::v1::KeyspaceRefusal CheckKeyspaceLease(
    const std::optional<storage::v1::KeyspaceLease>& lease,
    const storage::v1::KeyspaceCaller& caller) {
  if (!lease.has_value()) return storage::v1::KEYSPACE_REFUSAL_LEASE_NOT_FOUND;
  return caller.any_user() || caller.user() == lease->user()
             ? storage::v1::KEYSPACE_REFUSAL_UNSPECIFIED
             : storage::v1::KEYSPACE_REFUSAL_FOREIGN_LEASE;
}

bool TransactionPlanner::GoesOn() const {
  return refusal_ == storage::v1::KEYSPACE_REFUSAL_UNSPECIFIED && rows_->ok();
}

void TransactionPlanner::Refuse(storage::v1::KeyspaceRefusal refusal) {
  if (GoesOn()) refusal_ = refusal;
}

bool TransactionPlanner::Spend(int64_t keys, int64_t rows, uint64_t bytes) {
  spent_.keys += keys;
  spent_.rows += rows;
  spent_.bytes += static_cast<int64_t>(bytes);
  left_.keys -= keys;
  left_.rows -= rows;
  left_.bytes -= static_cast<int64_t>(bytes);
  if (std::min({left_.keys, left_.rows, left_.bytes}) < 0) {
    Refuse(storage::v1::KEYSPACE_REFUSAL_TOO_LARGE);
  }
  return GoesOn();
}

void TransactionPlanner::ForEachKey(const std::string& key, const std::string& range_end,
                                    KeyVisitor visit) {
  if (!Spend(0, range_end.empty() ? kRowsOfGet : kRowsOfSeek, 0)) return;
  if (range_end.empty()) {
    const KeyspaceKeyRow row = rows_->Newest(key);
    if (row.lives() && Spend(1, 0, key.size())) visit(key, row);
    return;
  }
  rows_->ForEachWhile(rows_->KeyRowSpan(key, EndOfRange(range_end)),
                      [&](absl::string_view row_key, absl::string_view bytes) {
                        const KeyspaceKeyRow row = rows_->DecodeKeyRow(bytes);
                        if (!Spend(row.lives() ? 1 : 0, 1, row_key.size())) return false;
                        return !row.lives() || visit(rows_->KeyOfKeyRow(row_key), row);
                      });
}

// As in etcd, an operand of another target counts as 0 or "", an unknown target as equal, and an
// unknown result as true.
bool TransactionPlanner::HoldsFor(const Compare& compare, absl::string_view key,
                                  const KeyspaceKeyRow& row) {
  int order = 0;
  if (compare.target() == Compare::VERSION) {
    order = OrderOf(row.count, compare.version());
  } else if (compare.target() == Compare::CREATE) {
    order = OrderOf(row.create, compare.create_revision());
  } else if (compare.target() == Compare::MOD) {
    order = OrderOf(row.mod, compare.mod_revision());
  } else if (compare.target() == Compare::LEASE) {
    order = OrderOf(row.lease, compare.lease());
  } else if (compare.target() == Compare::VALUE) {
    if (!row.lives() || !Spend(0, kRowsOfGet, row.value_bytes)) return false;
    order = rows_->Value(key, row.mod).compare(compare.value());
  }
  if (compare.result() == Compare::EQUAL) return order == 0;
  if (compare.result() == Compare::NOT_EQUAL) return order != 0;
  if (compare.result() == Compare::GREATER) return order > 0;
  return compare.result() != Compare::LESS || order < 0;
}

bool TransactionPlanner::Holds(const Compare& compare) {
  std::optional<bool> holds;
  ForEachKey(compare.key(), compare.range_end(),
             [&](absl::string_view key, const KeyspaceKeyRow& row) {
               holds = HoldsFor(compare, key, row);
               return *holds;
             });
  return holds.has_value() ? *holds : HoldsFor(compare, "", {});
}

void TransactionPlanner::ChoosePath(const etcdserverpb::TxnRequest& request,
                                    storage::v1::KeyspaceDecision* decision) {
  const bool holds = std::all_of(request.compare().begin(), request.compare().end(),
                                 [this](const Compare& one) { return GoesOn() && Holds(one); });
  decision->add_path(holds);
  for (const etcdserverpb::RequestOp& operation : holds ? request.success() : request.failure()) {
    if (operation.has_request_txn()) {
      ChoosePath(operation.request_txn(), decision);
    } else {
      path_.push_back(&operation);
    }
  }
}

// Unlike a lone range, one in a transaction does not take a negative revision for the current one.
void TransactionPlanner::CheckRange(const etcdserverpb::RangeRequest& range,
                                    const KeyspaceStateRow& state) {
  if (range.revision() == 0) return;
  if (range.revision() > static_cast<int64_t>(state.revision)) {
    Refuse(storage::v1::KEYSPACE_REFUSAL_FUTURE_REVISION);
  } else if (range.revision() < state.CompactedAsSigned()) {
    Refuse(storage::v1::KEYSPACE_REFUSAL_COMPACTED);
  }
}

void TransactionPlanner::PlanPut(const etcdserverpb::PutRequest& put,
                                 const storage::v1::KeyspaceCaller& caller) {
  if (put.lease() != 0) {
    auto lease = rows_->Lease(static_cast<uint64_t>(put.lease()));
    if (lease.has_value() && lease->ending()) lease.reset();
    Refuse(CheckKeyspaceLease(lease, caller));
  }
  const KeyspaceKeyRow old = rows_->Newest(put.key());
  if (!old.lives() && (put.ignore_value() || put.ignore_lease())) {
    Refuse(storage::v1::KEYSPACE_REFUSAL_KEY_NOT_FOUND);
  }
  if (path_.size() > 1 &&
      (deleted_keys_.contains(put.key()) || !put_keys_.insert(put.key()).second)) {
    Refuse(kChangesKeyTwice);
  }
  Spend(0, kRowsOfGet, put.ignore_value() ? old.value_bytes : 0);
  changes_.push_back({&put, {}, old});
}

uint64_t TransactionPlanner::PlanDeletion(const etcdserverpb::DeleteRangeRequest& deletion) {
  if (const auto put = put_keys_.lower_bound(deletion.key()); put != put_keys_.end()) {
    const absl::string_view end = EndOfRange(deletion.range_end());
    if (deletion.range_end().empty() ? *put == deletion.key() : end.empty() || *put < end) {
      Refuse(kChangesKeyTwice);
    }
  }
  const size_t before = changes_.size();
  ForEachKey(deletion.key(), deletion.range_end(),
             [&](absl::string_view key, const KeyspaceKeyRow& row) {
               if (path_.size() == 1 || deleted_keys_.emplace(key).second) {
                 changes_.push_back({nullptr, std::string(key), row});
               }
               return true;
             });
  return changes_.size() - before;
}

void TransactionPlanner::Plan(const etcdserverpb::TxnRequest& request,
                              const storage::v1::KeyspaceCaller& caller,
                              const KeyspaceStateRow& state,
                              storage::v1::KeyspaceDecision* decision) {
  const auto allowed = [this](int64_t limit, int64_t spent) {
    return std::max(limit - spent, limit / transactions_);
  };
  left_ = {allowed(kKeyspaceWorkMax.keys, spent_.keys), allowed(kKeyspaceWorkMax.rows, spent_.rows),
           allowed(kKeyspaceWorkMax.bytes, spent_.bytes)};
  refusal_ = state.loading != 0 ? storage::v1::KEYSPACE_REFUSAL_LOADING
                                : storage::v1::KEYSPACE_REFUSAL_UNSPECIFIED;
  path_.clear();
  changes_.clear();
  put_keys_.clear();
  deleted_keys_.clear();
  decision->set_began(state.revision);
  ChoosePath(request, decision);
  for (const etcdserverpb::RequestOp* operation : path_) {
    if (!GoesOn()) break;
    if (operation->has_request_put()) {
      PlanPut(operation->request_put(), caller);
    } else if (operation->has_request_delete_range()) {
      decision->add_deleted(PlanDeletion(operation->request_delete_range()));
    } else {
      CheckRange(operation->request_range(), state);
    }
  }
  if (GoesOn()) return;
  changes_.clear();
  decision->Clear();
  decision->set_refusal(refusal_);
}

}  // namespace rasputin::kv
