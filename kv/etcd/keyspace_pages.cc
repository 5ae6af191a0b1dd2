// See keyspace_pages.h.

#include "kv/etcd/keyspace_pages.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/string_view.h"
#include "api/wire/flat_fields.h"

namespace rasputin::kv {
namespace {

using storage::v1::KeyspaceAnswer;

// A step is the move to the next key row. With their values, 2,000 keys use up a page's steps.
constexpr int64_t kPageSteps = 8000;
constexpr int64_t kValueSteps = 3;
constexpr int64_t kOldRowSeekSteps = 24;
constexpr uint64_t kPagePassesMax = 1000;
// A page ends with the key in which it reaches this size.
constexpr uint64_t kKeyPageBytes = 1 << 20;
// An encoded key takes at most this much beyond its key and its value.
constexpr uint64_t kKeyValueExtraBytesMax = 80;
constexpr size_t kPageLeasesMax = 2000;

// Visits the rows of `span` while steps are left, and always gets on. Returns the engine key at
// which to go on, or "" at the end. A row for which `visit` returns false is left for the next
// page.
std::string WalkPage(const KeySpan& span, const Engine& engine, KeyspaceRows* rows, int64_t* steps,
                     KeyspaceRows::Visitor visit) {
  if (span.begin >= span.end) return "";
  const std::unique_ptr<EngineIterator> at =
      engine.NewPausingIterator(span.begin, span.end, kPagePassesMax);
  const auto ends_before = [&](absl::string_view key) {
    return *steps <= static_cast<int64_t>(at->passed()) && key > span.begin;
  };
  for (at->Seek(span.begin); rows->ok();) {
    if (!at->Valid()) {
      std::string paused_at = at->paused_at();
      if (paused_at.empty()) break;
      if (ends_before(paused_at)) return paused_at;
      at->Seek(paused_at);
      continue;
    }
    const absl::string_view key = at->key();
    if (ends_before(key)) return std::string(key);
    const absl::string_view row = at->value();
    if (row.empty() && !at->Valid()) break;  // A separated value could not be read.
    if (!visit(key, row)) return std::string(key);
    *steps -= 1 + static_cast<int64_t>(key.size() >> 9);
    at->Next();
  }
  rows->Fail(at->status());
  return "";
}

// Tells whether any of some intervals has a key. They may overlap, and must outlive the object.
class IntervalUnion {
 public:
  explicit IntervalUnion(
      const google::protobuf::RepeatedPtrField<storage::v1::KeyspaceInterval>& intervals) {
    for (const auto& interval : intervals) bounds_.emplace_back(interval.start(), interval.end());
    std::sort(bounds_.begin(), bounds_.end());
    for (size_t i = 1; i < bounds_.size(); ++i) {
      const absl::string_view earlier = bounds_[i - 1].second;
      absl::string_view& end = bounds_[i].second;
      if (!end.empty() && (earlier.empty() || earlier > end)) end = earlier;
    }
  }

  bool Contains(absl::string_view key) const {
    const auto behind = std::partition_point(bounds_.begin(), bounds_.end(),
                                             [key](const auto& one) { return one.first <= key; });
    if (behind == bounds_.begin()) return false;
    const absl::string_view end = std::prev(behind)->second;
    return end.empty() || key < end;
  }

 private:
  // Each start, with the highest end of the intervals up to it.
  std::vector<std::pair<absl::string_view, absl::string_view>> bounds_;
};

class KeyPage {
 public:
  KeyPage(const storage::v1::KeyspacePageRead& read, uint64_t revision, KeyspaceRows* rows,
          KeyspaceAnswer* answer)
      : read_(read), revision_(revision), changed_(read.changed()), rows_(rows), answer_(answer) {}

  void ReadNamed() {
    for (const std::string& key : read_.named()) {
      // The caller goes on behind the returned keys, so a page without any must not end.
      const bool is_spent = steps_ <= 0 && Listed() > 0;
      if (is_spent || !Take(key, rows_->Newest(key))) return EndBefore(key);
      steps_ -= kValueSteps;
    }
  }

  // With `is_current`, no key has changed above the revision.
  void ReadInterval(const Engine& engine, bool is_current) {
    const std::string& start = read_.keys().start();
    const std::string& end = read_.keys().end();
    if (end.size() == start.size() + 1 && end.back() == '\0' && absl::StartsWith(end, start)) {
      if (!Take(start, rows_->Newest(start))) EndBefore(start);
      return;
    }
    const bool needs_no_revisions = is_current && !HasFilter();
    const auto visit = [&](absl::string_view row_key, absl::string_view bytes) {
      if (needs_no_revisions && OnlyCounts()) {
        if (rows_->KeyRowLives(bytes)) Count(KeyspaceKeyRow());
        return true;
      }
      const KeyspaceKeyRow newest = rows_->DecodeKeyRow(bytes);
      // Most rows of a count are decided without their key.
      if (newest.mod <= revision_ && (!newest.lives() || OnlyCounts())) {
        if (newest.lives()) Count(newest);
        return true;
      }
      return Take(rows_->KeyOfKeyRow(row_key), newest);
    };
    const std::string next = WalkPage(rows_->KeyRowSpan(start, end), engine, rows_, &steps_, visit);
    if (!next.empty()) EndBefore(rows_->KeyOfKeyRow(next));
  }

 private:
  bool HasFilter() const {
    return read_.min_mod_revision() != 0 || read_.max_mod_revision() != 0 ||
           read_.min_create_revision() != 0 || read_.max_create_revision() != 0;
  }
  uint64_t Listed() const {
    return static_cast<uint64_t>(answer_->keys_size()) + answer_->measured_keys();
  }
  bool HasLimit() const { return Listed() >= read_.limit(); }
  bool OnlyCounts() const { return read_.limit() == 0 || (read_.counts_rest() && HasLimit()); }

  void EndBefore(const std::string& key) {
    answer_->set_more(true);
    answer_->set_resume_key(key);
  }

  bool PassesFilters(const KeyspaceKeyRow& row) const {
    const auto within = [](uint64_t revision, int64_t min, int64_t max) {
      const auto number = static_cast<int64_t>(revision);
      return number >= min && (max == 0 || number <= max);
    };
    return within(row.mod, read_.min_mod_revision(), read_.max_mod_revision()) &&
           within(row.create, read_.min_create_revision(), read_.max_create_revision());
  }

  void Count(const KeyspaceKeyRow& row) {
    answer_->set_count(answer_->count() + 1);
    answer_->set_matching(answer_->matching() + (PassesFilters(row) ? 1 : 0));
  }

  // Returns what the key would add to the page if that has no room for it, and otherwise 0.
  uint64_t UnfitBytes(absl::string_view key, const KeyspaceKeyRow& row,
                      uint64_t value_bytes) const {
    const auto fits = [this](uint64_t bytes) {
      return answer_->measured_keys() == 0 && bytes_ + bytes <= read_.bytes_max();
    };
    // Only a key that may not fit is worth encoding twice.
    if (read_.bytes_max() == 0 || fits(key.size() + value_bytes + kKeyValueExtraBytesMax)) return 0;
    uint64_t bytes = EncodeKeyValue(key, row, "").size();
    if (value_bytes != 0) bytes += api::FieldHeadBytes(value_bytes) + value_bytes;
    bytes += api::FieldHeadBytes(bytes);
    return fits(bytes) ? 0 : bytes;
  }

  // Returns false if the page must end before the key.
  bool Take(absl::string_view key, const KeyspaceKeyRow& newest) {
    const uint64_t revision = revision_ + (changed_.Contains(key) ? 1 : 0);
    if (newest.mod > revision && newest.before != 0) {
      steps_ -= newest.before > revision ? kOldRowSeekSteps : kValueSteps;
    }
    const KeyspaceKeyRow row = rows_->At(key, newest, revision);
    if (!row.lives()) return true;
    const bool only_counts = OnlyCounts();
    if (!only_counts && (HasLimit() || bytes_ >= kKeyPageBytes)) return false;
    if (only_counts || !PassesFilters(row)) {
      Count(row);
      return true;
    }
    const bool has_value = !read_.keys_only() && row.value_bytes != 0;
    const uint64_t unfit_bytes = UnfitBytes(key, row, has_value ? row.value_bytes : 0);
    answer_->set_unfit_bytes(std::max(answer_->unfit_bytes(), unfit_bytes));
    if (unfit_bytes != 0 && !read_.measures_rest()) return false;
    Count(row);
    if (unfit_bytes != 0) {
      answer_->set_measured_keys(answer_->measured_keys() + 1);
      answer_->set_measured_bytes(answer_->measured_bytes() + unfit_bytes);
      return true;
    }
    if (has_value) steps_ -= kValueSteps;
    std::string encoded = EncodeKeyValue(key, row, has_value ? rows_->Value(key, row.mod) : "");
    bytes_ += api::FieldHeadBytes(encoded.size()) + encoded.size();
    answer_->add_keys(std::move(encoded));
    return true;
  }

  const storage::v1::KeyspacePageRead& read_;
  const uint64_t revision_;
  const IntervalUnion changed_;
  KeyspaceRows* const rows_;
  KeyspaceAnswer* const answer_;
  int64_t steps_ = kPageSteps;
  uint64_t bytes_ = 0;
};

}  // namespace

void ReadKeyPage(const storage::v1::KeyspacePageRead& read, const KeyspaceStateRow& state,
                 const Engine& engine, KeyspaceRows* rows, KeyspaceAnswer* answer) {
  const uint64_t revision = read.revision() == 0 ? state.revision : read.revision();
  if (revision > state.revision - (read.changed().empty() ? 0 : 1)) {
    return answer->set_refusal(storage::v1::KEYSPACE_REFUSAL_FUTURE_REVISION);
  }
  if (revision < (read.continued() ? state.swept : state.compacted)) {
    return answer->set_refusal(storage::v1::KEYSPACE_REFUSAL_COMPACTED);
  }
  KeyPage page(read, revision, rows, answer);
  const bool is_current = revision == state.revision && state.unfinished == 0;
  if (read.named().empty()) return page.ReadInterval(engine, is_current);
  page.ReadNamed();
}

void ReadAttachedPage(const storage::v1::KeyspaceAttachedRead& read, const Engine& engine,
                      KeyspaceRows* rows, KeyspaceAnswer* answer) {
  const auto id = static_cast<uint64_t>(read.id());
  const size_t prefix_bytes = rows->AttachedKey(id, "").size();
  int64_t steps = kPageSteps;
  uint64_t bytes = 0;
  const auto visit = [&](absl::string_view row_key, absl::string_view) {
    if (bytes >= kKeyPageBytes) return false;
    bytes += row_key.size();
    answer->add_attached(std::string(row_key.substr(prefix_bytes)));
    return true;
  };
  const std::string next =
      WalkPage(rows->AttachedSpan(id, read.start()), engine, rows, &steps, visit);
  answer->set_more(!next.empty());
  if (answer->more()) answer->set_resume_key(next.substr(prefix_bytes));
}

void ReadLeasePage(uint64_t from, KeyspaceRows* rows, KeyspaceAnswer* answer) {
  std::vector<storage::v1::KeyspaceLease> leases = ReadLeasesFrom(from, kPageLeasesMax + 1, rows);
  answer->set_more(leases.size() > kPageLeasesMax);
  if (answer->more()) leases.pop_back();
  for (storage::v1::KeyspaceLease& lease : leases) *answer->add_leases() = std::move(lease);
}

std::vector<storage::v1::KeyspaceLease> ReadLeasesFrom(uint64_t from, size_t count_max,
                                                       KeyspaceRows* rows) {
  std::vector<storage::v1::KeyspaceLease> leases;
  if (count_max == 0) return leases;
  rows->ForEachWhile(rows->LeaseSpan(from), [&](absl::string_view, absl::string_view row) {
    leases.push_back(rows->DecodeLease(row));
    return leases.size() < count_max;
  });
  return leases;
}

}  // namespace rasputin::kv
