// See sliced_transaction.h.

#include "kv/etcd/sliced_transaction.h"

#include <glog/logging.h>

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/strings/match.h"
#include "kv/etcd/transaction_rules.h"

namespace rasputin::kv {
namespace {

// Returns the exclusive end of etcd's `key` and `range_end`. An empty one lies above all keys.
std::string EndOfKeys(const std::string& key, const std::string& range_end) {
  return range_end.empty() ? key + '\0' : std::string(EndOfRange(range_end));
}

// Visits the keys of [start, end) that live at `revision`, from the engine key `resume` on unless
// that is empty. Returns where to go on, or "" at the end or when `visit` has returned false.
std::string WalkLivingKeys(
    const std::string& start, const std::string& end, const std::string& resume, uint64_t revision,
    SliceAllowance* allowance, KeyspaceRows* rows,
    absl::FunctionRef<bool(absl::string_view key, const KeyspaceKeyRow& row)> visit) {
  if (end.size() == start.size() + 1 && end.back() == '\0' && absl::StartsWith(end, start)) {
    allowance->Spend(kRowsOfGet, start.size());
    if (const KeyspaceKeyRow row = rows->Current(start, revision); row.lives()) visit(start, row);
    return "";
  }
  KeySpan span = rows->KeyRowSpan(start, end);
  if (!resume.empty()) span.begin = resume;
  std::string next;
  rows->ForEachWhile(span, [&](absl::string_view row_key, absl::string_view bytes) {
    if (allowance->IsSpent()) {
      next = std::string(row_key);
      return false;
    }
    allowance->Spend(1, row_key.size());
    const KeyspaceKeyRow row = rows->DecodeKeyRowAt(row_key, bytes, revision);
    return !row.lives() || visit(rows->KeyOfKeyRow(row_key), row);
  });
  allowance->Spend(kRowsOfSeek);
  return next;
}

}  // namespace

SlicedTransaction::SlicedTransaction(std::unique_ptr<ParsedKeyspaceWrite> write,
                                     KeyspaceWriter* writer)
    : write_(std::move(write)) {
  CHECK_EQ(write_->requests().size(), 1u) << "[E-19]";
  levels_.push_back({write_->requests()[0]});
  decision_.set_began(writer->state().revision);
  // A transaction that has written was allowed. Its own attachments must not change that.
  caller_.set_any_user(true);
  if (writer->found_unfinished() == 0) caller_ = write_->caller(0);
  KeyspaceJudge judge(&writer->rows(), writer->state(), caller_);
  Refuse(writer->state().loading != 0 ? storage::v1::KEYSPACE_REFUSAL_LOADING
                                      : judge.CheckTransaction(*write_->requests()[0]));
}

std::optional<storage::v1::KeyspaceResult> SlicedTransaction::Advance(SliceAllowance* allowance,
                                                                      KeyspaceWriter* writer) {
  KeyspaceRows& rows = writer->rows();
  KeyspaceJudge judge(&rows, writer->state(), caller_);
  while (!levels_.empty() && rows.ok() && !allowance->IsSpent()) Decide(allowance, &judge, writer);
  if (levels_.empty()) Change(allowance, writer);
  if (!rows.ok() || !levels_.empty() || next_step_ < steps_.size()) return std::nullopt;
  storage::v1::KeyspaceResult result;
  *result.add_decisions() = decision_;
  result.mutable_decisions(0)->set_changed(writer->EndRevision());
  return result;
}

void SlicedTransaction::Refuse(storage::v1::KeyspaceRefusal refusal) {
  if (refusal == storage::v1::KEYSPACE_REFUSAL_UNSPECIFIED) return;
  decision_.Clear();
  decision_.set_refusal(refusal);
  levels_.clear();
  steps_.clear();
}

void SlicedTransaction::Decide(SliceAllowance* allowance, KeyspaceJudge* judge,
                               KeyspaceWriter* writer) {
  KeyspaceRows* const rows = &writer->rows();
  Level& level = levels_.back();
  if (level.branch == nullptr) return Compare(&level, allowance, rows);
  if (level.next == level.branch->size()) return levels_.pop_back();
  const etcdserverpb::RequestOp& operation = level.branch->Get(level.next++);
  allowance->Spend(kRowsOfGet);
  if (operation.has_request_txn()) {
    levels_.push_back({&operation.request_txn()});
  } else if (operation.has_request_put()) {
    PlanPut(operation.request_put(), judge, rows);
    if (!rows->ok()) --level.next;
  } else if (operation.has_request_delete_range()) {
    PlanDeletion(operation.request_delete_range());
  } else {
    Refuse(CheckKeyspaceRange(operation.request_range(), writer->state()));
  }
}

void SlicedTransaction::Choose(Level* level, bool holds) {
  decision_.add_path(holds);
  level->branch = holds ? &level->request->success() : &level->request->failure();
  level->next = 0;
}

void SlicedTransaction::Compare(Level* level, SliceAllowance* allowance, KeyspaceRows* rows) {
  if (level->next == level->request->compare_size()) return Choose(level, true);
  const etcdserverpb::Compare& compare = level->request->compare(level->next);
  bool holds = true;
  bool has_key = has_compared_key_;
  std::string next = WalkLivingKeys(compare.key(), EndOfKeys(compare.key(), compare.range_end()),
                                    resume_, decision_.began(), allowance, rows,
                                    [&](absl::string_view key, const KeyspaceKeyRow& row) {
                                      if (ReadsComparedValue(compare, row))
                                        allowance->Spend(kRowsOfGet, row.value_bytes);
                                      has_key = true;
                                      holds = ComparisonHolds(compare, key, row, rows);
                                      return holds;
                                    });
  if (!rows->ok()) return;
  resume_ = std::move(next);
  has_compared_key_ = has_key && !resume_.empty();
  if (!resume_.empty()) return;
  if (!has_key) holds = ComparisonHolds(compare, "", {}, rows);
  ++level->next;
  if (!holds) Choose(level, false);
}

bool SlicedTransaction::IsCovered(const std::string& key) const {
  const auto behind = covered_.upper_bound(key);
  if (behind == covered_.begin()) return false;
  const std::string& end = std::prev(behind)->second;
  return end.empty() || key < end;
}

void SlicedTransaction::PlanPut(const etcdserverpb::PutRequest& put, KeyspaceJudge* judge,
                                KeyspaceRows* rows) {
  const KeyspaceKeyRow old = rows->Current(put.key(), decision_.began());
  const storage::v1::KeyspaceRefusal refusal = CheckKeyspacePut(put, old, judge, rows);
  if (!rows->ok()) return;
  if (refusal != storage::v1::KEYSPACE_REFUSAL_UNSPECIFIED) return Refuse(refusal);
  if ((old.lives() && IsCovered(put.key())) || !put_keys_.insert(put.key()).second) {
    return Refuse(kChangesKeyTwice);
  }
  steps_.push_back({&put, old, {}, {}, 0});
}

void SlicedTransaction::PlanDeletion(const etcdserverpb::DeleteRangeRequest& deletion) {
  std::string start = deletion.key();
  std::string end = EndOfKeys(start, deletion.range_end());
  const auto is_before_end = [&end](absl::string_view key) { return end.empty() || key < end; };
  if (const auto put = put_keys_.lower_bound(start);
      put != put_keys_.end() && is_before_end(*put)) {
    return Refuse(kChangesKeyTwice);
  }
  const int number = decision_.deleted_size();
  decision_.add_deleted(0);
  if (!is_before_end(start)) return;
  // The intervals that overlap this one become one with it, and the gaps between them are steps.
  std::string from = start;
  bool is_endless = false;
  auto overlap = covered_.upper_bound(start);
  if (IsCovered(start)) --overlap;
  for (; overlap != covered_.end() && is_before_end(overlap->first);
       overlap = covered_.erase(overlap)) {
    if (from < overlap->first) steps_.push_back({nullptr, {}, from, overlap->first, number});
    start = std::min(start, overlap->first);
    from = overlap->second;
    is_endless = from.empty();
  }
  if (!is_endless && is_before_end(from)) {
    steps_.push_back({nullptr, {}, from, end, number});
  } else {
    end = from;
  }
  covered_.emplace(std::move(start), std::move(end));
}

// The members change only at the end, because the edits of a slice that fails are dropped.
void SlicedTransaction::Change(SliceAllowance* allowance, KeyspaceWriter* writer) {
  KeyspaceRows& rows = writer->rows();
  size_t next = next_step_;
  std::string resume = resume_;
  std::map<int, uint64_t> deleted;
  while (next < steps_.size() && rows.ok() && !allowance->IsSpent()) {
    const Step& step = steps_[next];
    if (step.put != nullptr) {
      MakeKeyspacePut(*step.put, step.old, writer);
      const uint64_t value_bytes =
          step.put->ignore_value() ? step.old.value_bytes : step.put->value().size();
      allowance->Spend(SliceAllowance::kRowsOfChange, step.put->key().size() + value_bytes);
    } else {
      uint64_t& count = deleted[step.deletion];
      resume = WalkLivingKeys(step.start, step.end, resume, decision_.began(), allowance, &rows,
                              [&](absl::string_view key, const KeyspaceKeyRow& row) {
                                writer->Delete(key, row);
                                allowance->Spend(SliceAllowance::kRowsOfChange, key.size());
                                ++count;
                                return true;
                              });
    }
    if (resume.empty()) ++next;
  }
  if (!rows.ok()) return;
  next_step_ = next;
  resume_ = std::move(resume);
  for (const auto& [number, count] : deleted) {
    decision_.set_deleted(number, decision_.deleted(number) + count);
  }
}

}  // namespace rasputin::kv
