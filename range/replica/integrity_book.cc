// See integrity_book.h.

#include "range/replica/integrity_book.h"

#include <utility>

#include "kv/format/key.h"
#include "kv/format/range_row_kind.h"

namespace rasputin::range {
namespace {

std::string VerdictKey(RangeId range) { return kv::RangeRowKey(range.value(), kv::kComparisonRow); }

// A malformed row counts as none. The next comparison finds it like any other wrong row.
type::v1::RangeComparison ParseVerdict(const std::string& row) {
  type::v1::RangeComparison verdict;
  if (!verdict.ParseFromString(row)) verdict.Clear();
  return verdict;
}

std::pair<bool, uint64_t> TrustIn(const std::string& row) {
  const type::v1::RangeComparison verdict = ParseVerdict(row);
  return {verdict.outcome() != type::v1::COMPARISON_OUTCOME_DISPUTED, verdict.equal_at_ms()};
}

}  // namespace

const type::v1::RangeComparison& IntegrityBook::VerdictOn(RangeId range) const {
  const auto found = verdicts_.find(range);
  return found == verdicts_.end() ? type::v1::RangeComparison::default_instance() : found->second;
}

absl::Status IntegrityBook::Load(RangeId range, const kv::Engine& engine) {
  resumable_.erase(range);
  const auto row = engine.Get(VerdictKey(range));
  if (row.ok() && row->has_value()) verdicts_[range] = ParseVerdict(**row);
  return row.status();
}

void IntegrityBook::Record(RangeId range, const std::string& verdict, kv::IndexedBatch* batch) {
  batch->Put(VerdictKey(range), verdict);
  verdicts_[range] = ParseVerdict(verdict);
  resumable_.erase(range);
}

absl::Status IntegrityBook::Split(RangeId parent, RangeId child, kv::IndexedBatch* batch) const {
  if (verdicts_.count(parent) == 0) return absl::OkStatus();
  const auto row = batch->Get(VerdictKey(parent));
  if (row.ok() && row->has_value()) batch->Put(VerdictKey(child), **row);
  return row.status();
}

absl::Status IntegrityBook::Merge(RangeId left, RangeId right, kv::IndexedBatch* batch) {
  resumable_.erase(left);
  if (verdicts_.count(left) + verdicts_.count(right) == 0) return absl::OkStatus();
  const auto own = batch->Get(VerdictKey(left));
  const auto other = batch->Get(VerdictKey(right));
  if (!own.ok() || !other.ok()) return own.ok() ? other.status() : own.status();
  const std::string absorbed = other->value_or("");
  if (TrustIn(absorbed) < TrustIn(own->value_or(""))) Record(left, absorbed, batch);
  return absl::OkStatus();
}

void IntegrityBook::Forget(RangeId range) {
  verdicts_.erase(range);
  due_slices.erase(range);
  halted.erase(range);
  resumable_.erase(range);
}

void IntegrityBook::NoteSlice(RangeId range, const storage::v1::HashCommand& command) {
  if (command.resumable()) {
    resumable_[range] = command;
  } else if (command.from() < SliceToResume(range, command.run_id()).from()) {
    resumable_.erase(range);  // A leader has begun anew, and may find a difference before it.
  }
}

const storage::v1::HashCommand& IntegrityBook::SliceToResume(RangeId range, uint64_t run_id) const {
  const auto found = resumable_.find(range);
  const bool is_its_own = found != resumable_.end() && found->second.run_id() == run_id;
  return is_its_own ? found->second : storage::v1::HashCommand::default_instance();
}

}  // namespace rasputin::range
