// See transaction_planner.h.

#include "kv/etcd/transaction_planner.h"

#include <algorithm>
#include <optional>

#include "kv/etcd/transaction_rules.h"

namespace rasputin::kv {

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
  if (IsSpent()) Refuse(storage::v1::KEYSPACE_REFUSAL_TOO_LARGE);
  return GoesOn();
}

void TransactionPlanner::ForEachKey(const std::string& key, const std::string& range_end,
                                    KeyVisitor visit) {
  if (!Spend(0, range_end.empty() ? kRowsOfGet : kRowsOfSeek, 0)) return;
  if (range_end.empty()) {
    const KeyspaceKeyRow row = rows_->Current(key, revision_);
    if (row.lives() && Spend(1, 0, key.size())) visit(key, row);
    return;
  }
  rows_->ForEachWhile(rows_->KeyRowSpan(key, EndOfRange(range_end)),
                      [&](absl::string_view row_key, absl::string_view bytes) {
                        const KeyspaceKeyRow row = rows_->DecodeKeyRowAt(row_key, bytes, revision_);
                        if (!Spend(row.lives() ? 1 : 0, 1, row_key.size())) return false;
                        return !row.lives() || visit(rows_->KeyOfKeyRow(row_key), row);
                      });
}

bool TransactionPlanner::HoldsFor(const etcdserverpb::Compare& compare, absl::string_view key,
                                  const KeyspaceKeyRow& row) {
  if (ReadsComparedValue(compare, row) && !Spend(0, kRowsOfGet, row.value_bytes)) return false;
  return ComparisonHolds(compare, key, row, rows_);
}

bool TransactionPlanner::Holds(const etcdserverpb::Compare& compare) {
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
  const bool holds =
      std::all_of(request.compare().begin(), request.compare().end(),
                  [this](const etcdserverpb::Compare& one) { return GoesOn() && Holds(one); });
  decision->add_path(holds);
  for (const etcdserverpb::RequestOp& operation : holds ? request.success() : request.failure()) {
    if (operation.has_request_txn()) {
      ChoosePath(operation.request_txn(), decision);
    } else {
      path_.push_back(&operation);
    }
  }
}

void TransactionPlanner::PlanPut(const etcdserverpb::PutRequest& put, KeyspaceJudge* judge) {
  const KeyspaceKeyRow old = rows_->Current(put.key(), revision_);
  Refuse(CheckKeyspacePut(put, old, judge, rows_));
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
  left_ = {allowed(work_max_.keys, spent_.keys), allowed(work_max_.rows, spent_.rows),
           allowed(work_max_.bytes, spent_.bytes)};
  refusal_ = state.loading != 0 ? storage::v1::KEYSPACE_REFUSAL_LOADING
                                : storage::v1::KEYSPACE_REFUSAL_UNSPECIFIED;
  revision_ = state.revision;
  path_.clear();
  changes_.clear();
  put_keys_.clear();
  deleted_keys_.clear();
  decision->set_began(state.revision);
  KeyspaceJudge judge(rows_, state, caller);
  if (GoesOn()) Refuse(judge.CheckTransaction(request));
  ChoosePath(request, decision);
  for (const etcdserverpb::RequestOp* operation : path_) {
    if (!GoesOn()) break;
    if (operation->has_request_put()) {
      PlanPut(operation->request_put(), &judge);
    } else if (operation->has_request_delete_range()) {
      decision->add_deleted(PlanDeletion(operation->request_delete_range()));
    } else {
      Refuse(CheckKeyspaceRange(operation->request_range(), state));
    }
  }
  if (GoesOn()) return;
  changes_.clear();
  decision->Clear();
  decision->set_refusal(refusal_);
}

}  // namespace rasputin::kv
