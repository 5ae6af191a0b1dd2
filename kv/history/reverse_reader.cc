// See reverse_reader.h.

#include "kv/history/reverse_reader.h"

#include <algorithm>
#include <cstddef>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "kv/engine/empty_spans.h"
#include "kv/engine/no_wait.h"
#include "kv/format/key.h"
#include "kv/history/garbage_forecast.h"

namespace rasputin::kv {
namespace {

// An empty `end` is the end of the collection.
bool LiesBefore(absl::string_view key, absl::string_view end) { return end.empty() || key < end; }

// Returns the end of the keys that a lock covers.
std::string EndOfLock(const Lock& lock) {
  return lock.kind == LockKind::kInterval ? lock.end : lock.key + '\0';
}

// Walks over the keys at which a scan has work: rows, history rows and runs of deleted entries.
// After a failure it finds nothing.
class WorkCursor {
 public:
  WorkCursor(const RangeScope& scope, const RowScan& scan, const Engine& engine)
      : collection_(scope.collection_id),
        at_(scan.at),
        empty_(scan.empty),
        heads_only_(scan.heads_only) {
    data_ = engine.NewPausingIterator(
        DataKey(collection_, scan.start),
        scan.end.empty() ? DataEnd(collection_) : DataKey(collection_, scan.end), kRunEntries);
    if (at_ == 0 || at_ >= scope.floor) return;
    history_ = engine.NewPausingIterator(HistoryKey(collection_, scan.start, 0),
                                         HistoryEnd(collection_, scan.end), kRunEntries);
  }

  const absl::Status& status() const { return status_; }
  bool IsBefore(absl::string_view end) const {
    return status_.ok() && !key().empty() && LiesBefore(key(), end);
  }
  const std::string& key() const {
    return !old_.key.empty() && LiesBefore(old_.key, new_.key) ? old_.key : new_.key;
  }
  // Estimates the work of reaching and reading the key.
  uint64_t steps() const {
    return (new_.key == key() ? new_.steps : 0) +
           (old_.key == key() ? old_.steps + kHistorySteps : 0);
  }

  void Seek(absl::string_view key) {
    if (++seeks_ > kSeeksOfTurnMax && NoWait::active()) {
      NoWait::Refuse();
      status_.Update(absl::UnavailableError("the search is too long for a turn"));
    }
    if (!status_.ok()) return;
    SeekData(key);
    if (history_ != nullptr) SeekHistory(key);
  }

  void Next() {
    const bool has_data = new_.key == key();
    if (old_.key == key()) SeekHistory(old_.key + '\0');
    if (!has_data) return;
    if (!data_->Valid()) return SeekData(new_.key + '\0');
    data_->Next();
    NoteData();
  }

 private:
  struct Place {
    std::string key;  // It is empty behind the last one.
    uint64_t steps = 0;
    uint64_t passed = 0;
  };

  static constexpr uint64_t kRunEntries = 64;
  static constexpr uint64_t kHistorySteps = 4;  // A key with history takes two seeks.
  // [H-23] Only keys that branch at hundreds of places need more.
  static constexpr uint64_t kSeeksOfTurnMax = 2048;

  // Returns the engine key at which the iterator stands or has paused, or else an empty one.
  std::string Weigh(const EngineIterator& rows, Place* place) {
    place->steps = StepsOf(rows.Valid() && !heads_only_ ? rows.value_size() : 0) + rows.passed() -
                   place->passed;
    place->passed = rows.passed();
    place->key.clear();
    std::string key = rows.Valid() ? std::string(rows.key()) : rows.paused_at();
    if (key.empty()) status_.Update(rows.status());
    return key;
  }

  void NoteData() {
    const std::string key = Weigh(*data_, &new_);
    if (!key.empty()) new_.key = std::string(UserKeyOf(key));
  }

  void SeekData(absl::string_view key) {
    const std::string target = DataKey(collection_, key);
    data_->Seek(empty_ == nullptr ? absl::string_view(target) : empty_->Skip(target));
    NoteData();
  }

  void SeekHistory(absl::string_view key) {
    uint64_t until = 0;
    for (std::string target = HistoryKey(collection_, key, at_ + 1);;) {
      history_->Seek(target);
      target = Weigh(*history_, &old_);
      if (target.empty()) return;
      const absl::Status decoded = DecodeHistoryKey(target, &old_.key, &until);
      if (decoded.ok() || history_->Valid()) return status_.Update(decoded);
    }
  }

  const uint64_t collection_;
  const uint64_t at_;
  const EmptySpans* const empty_;
  const bool heads_only_;
  std::unique_ptr<EngineIterator> data_;
  std::unique_ptr<EngineIterator> history_;  // It is null if the scan needs no history.
  Place new_;
  Place old_;
  uint64_t seeks_ = 0;
  absl::Status status_;
};

// Carries out one scan over an interval that is not empty and has no locks.
class DescendingScanner {
 public:
  DescendingScanner(const RangeScope& scope, const RowScan& scan, const Engine& engine,
                    RowVisitor visit)
      : scope_(scope),
        scan_(scan),
        engine_(engine),
        visit_(visit),
        cursor_(scope, scan, engine),
        end_(scan.end) {
    // A later page finds its rows just below its end, so the search begins there.
    for (size_t cut = 1; cut < end_.size(); cut *= 2) {
      const absl::string_view prefix = scan.end.substr(0, end_.size() - cut);
      if (prefix > scan.start) starts_.emplace_front(prefix);
    }
    starts_.emplace_front(scan.start);
  }

  absl::StatusOr<RowScanEnd> Run() {
    while (true) {
      steps_ += CutPart();
      if (!cursor_.status().ok()) return cursor_.status();
      absl::StatusOr<RowScanEnd> stop = VisitPart();
      if (!stop.ok() || stop->refusal.has_value() || stop->resume_key.has_value()) return stop;
      end_ = std::move(starts_.back());
      starts_.pop_back();
      if (starts_.empty()) return RowScanEnd();
      if (steps_ > useful_steps_ + scan_.passes_max) return RowScanEnd{std::nullopt, end_};
    }
  }

 private:
  struct Row {
    std::string key;
    RowHeader header;
    std::string payload;
  };

  // Parts grow with what has been read, so a short page reads little in vain.
  static constexpr uint64_t kPartStepsMin = 4;
  static constexpr uint64_t kPartStepsMax = 512;
  static constexpr uint64_t kPartBytesMax = 8 << 20;
  // With this limit, even one run of deleted entries is worth a place in `scan_.empty`.
  static constexpr uint64_t kPartPassesMax = 256;
  static constexpr size_t kStartsMax = 256;
  static constexpr uint64_t kJoinsMax = 16;

  // Makes [starts_.back(), end_) a part with little work or a single key, and returns its steps.
  uint64_t CutPart() {
    const uint64_t steps_max = std::clamp(steps_, kPartStepsMin, kPartStepsMax);
    // A part without work joins the next one, and is not searched again. A run of deleted entries
    // may show only from further below, so the same part would otherwise be cut off for ever.
    std::string end = end_;
    for (uint64_t joins = 0;;) {
      uint64_t steps = 0;
      for (cursor_.Seek(starts_.back()); cursor_.IsBefore(end) && steps < steps_max; cursor_.Next())
        steps += cursor_.steps();
      if (cursor_.IsBefore(end)) {
        // Forgetting a start joins two parts, which are then divided again.
        if (starts_.size() == kStartsMax) starts_.erase(starts_.begin() + 1);
        starts_.push_back(BranchAbove(cursor_.key(), end));
      } else if (steps == 0 && starts_.size() > 1 && ++joins < kJoinsMax) {
        end = std::move(starts_.back());
        starts_.pop_back();
      } else {
        return steps + joins;
      }
    }
  }

  // Finds the first bit in which the last key before `end` differs from `key`, and returns the
  // lowest key that agrees with the last one up to there. Without such a bit, it returns `key`.
  std::string BranchAbove(std::string key, absl::string_view end) {
    std::vector<size_t> zeros;
    for (size_t bit = 0; bit < key.size() * 8; ++bit) {
      if ((static_cast<uint8_t>(key[bit / 8]) & (0x80u >> (bit % 8))) == 0) zeros.push_back(bit);
    }
    const auto raised_at = [&key](size_t bit) {
      std::string bound = key.substr(0, bit / 8 + 1);
      const unsigned mask = 0x80u >> (bit % 8);
      bound.back() = static_cast<char>((static_cast<uint8_t>(bound.back()) | mask) & ~(mask - 1));
      return bound;
    };
    const auto branch = std::partition_point(zeros.begin(), zeros.end(), [&](size_t bit) {
      const std::string bound = raised_at(bit);
      if (!LiesBefore(bound, end)) return true;
      cursor_.Seek(bound);
      return !cursor_.IsBefore(end);
    });
    return branch == zeros.end() ? key : raised_at(*branch);
  }

  absl::StatusOr<RowScanEnd> VisitPart() {
    std::deque<Row> rows;
    uint64_t bytes = 0;
    bool is_whole = true;
    const auto keep = [&](absl::string_view key, const RowView& row) {
      // The cursor may have weighed other versions of these keys.
      for (; bytes > kPartBytesMax; rows.pop_front()) {
        bytes -= rows.front().payload.size();
        is_whole = false;
      }
      rows.push_back({std::string(key), row, std::string(row.payload)});
      bytes += row.payload.size();
      return true;
    };
    for (std::optional<std::string> from = starts_.back(); from.has_value();) {
      absl::StatusOr<RowScanEnd> stop =
          ScanRowsAt(scope_, {*from, end_, scan_.at, kPartPassesMax, scan_.empty, scan_.heads_only},
                     engine_, keep);
      if (!stop.ok() || stop->refusal.has_value()) return stop;
      from = std::move(stop->resume_key);
    }
    for (; !rows.empty(); rows.pop_back()) {
      Row& row = rows.back();
      if (!visit_(row.key, RowView{row.header, row.payload})) break;
      useful_steps_ += StepsOf(row.payload.size());
      end_ = std::move(row.key);
    }
    return rows.empty() && is_whole ? RowScanEnd() : RowScanEnd{std::nullopt, end_};
  }

  const RangeScope& scope_;
  const RowScan& scan_;
  const Engine& engine_;
  const RowVisitor visit_;
  WorkCursor cursor_;
  std::deque<std::string> starts_;  // The parts that are left begin here, in ascending order.
  std::string end_;                 // All keys from here on are done.
  uint64_t steps_ = 0;
  uint64_t useful_steps_ = 0;  // This many of `steps_` have given rows.
};

}  // namespace

const Lock* LastLockOfScan(const LockTable& locks, const RowScan& scan, uint64_t floor) {
  const Lock* last = nullptr;
  for (std::string from(scan.start); LiesBefore(from, scan.end);) {
    const Lock* const lock = locks.BlocksScan(from, scan.end, scan.at, floor);
    if (lock == nullptr) break;
    last = lock;
    from = EndOfLock(*lock);
    if (from.empty()) break;
  }
  return last;
}

absl::StatusOr<RowScanEnd> ScanRowsInReverse(const RangeScope& scope, const RowScan& scan,
                                             const Engine& engine, RowVisitor visit) {
  // A scan of no keys only judges the version.
  absl::StatusOr<RowScanEnd> stop = ScanRowsAt(scope, {"0", "0", scan.at, 1}, engine, visit);
  if (!stop.ok() || stop->refusal.has_value() || !LiesBefore(scan.start, scan.end)) return stop;
  const Lock* const lock =
      scope.locks == nullptr ? nullptr : LastLockOfScan(*scope.locks, scan, scope.floor);
  if (lock == nullptr) return DescendingScanner(scope, scan, engine, visit).Run();
  const std::string unlocked = EndOfLock(*lock);
  if (!unlocked.empty() && LiesBefore(unlocked, scan.end)) {
    RowScan above = scan;
    above.start = unlocked;
    // `unlocked` may be longer than any key, so a client could not resume there.
    std::string last_key;
    const auto note = [&](absl::string_view key, const RowView& row) {
      last_key.assign(key.data(), key.size());
      return visit(key, row);
    };
    stop = DescendingScanner(scope, above, engine, note).Run();
    if (!stop.ok() || stop->refusal.has_value() || stop->resume_key.has_value()) return stop;
    if (!last_key.empty()) return RowScanEnd{std::nullopt, last_key};
  }
  return RowScanEnd{RefuseLocked(), std::nullopt};
}

}  // namespace rasputin::kv
