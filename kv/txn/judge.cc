// See judge.h.

#include "kv/txn/judge.h"

#include <algorithm>
#include <string>
#include <utility>

#include "kv/engine/empty_spans.h"
#include "kv/engine/no_wait.h"
#include "kv/format/waiter_key.h"
#include "kv/txn/answer.h"
#include "kv/txn/computed_writes.h"

namespace rasputin::kv {
namespace {

using storage::v1::TxnComparison;
using storage::v1::TxnOperation;
using storage::v1::TxnParticipant;
using storage::v1::TxnRow;
using storage::v1::TxnVotes;

// [H-23] A read that crosses more dead rows than this is left to a thread that may wait.
constexpr uint64_t kPassesPerScan = 2048;
// A shorter run of dead rows is not worth a place in the cache.
constexpr uint64_t kDeadRowsMin = 1024;

// Follows one walk over full keys with the cache of dead spans (kv/engine/empty_spans.h). A row
// is dead if it is deleted, or has expired at the floor.
class DeadSpans {
 public:
  // Nothing is skipped or noted if `cache` is null.
  DeadSpans(EmptySpans* cache, std::string start) : cache_(cache), begin_(std::move(start)) {}

  bool Covers(absl::string_view key) const {
    if (cache_ == nullptr || cache_->size() == 0) return false;
    const std::string cached = CacheKey(key);
    return cache_->Skip(cached) != cached;
  }
  // Returns the first key from `key` on where a row may live, or else `end`.
  std::string Skip(const std::string& key, const std::string& end) {
    if (!Covers(key)) return key;
    Pass(kDeadRowsMin);
    const std::string cached = CacheKey(key);
    const absl::string_view behind = cache_->Skip(cached);
    return behind >= CacheKey(end) ? end : std::string(behind.substr(cached.size() - key.size()));
  }
  void Pass(uint64_t rows) { passed_ += rows; }
  // Ends the present run of dead rows before `key`. The next one begins behind it.
  void Interrupt(const std::string& key) {
    if (cache_ != nullptr && passed_ >= kDeadRowsMin) cache_->Add(CacheKey(begin_), CacheKey(key));
    passed_ = 0;
    begin_.assign(key).push_back('\0');
  }

 private:
  static std::string CacheKey(absl::string_view key) { return DeadSpanKey(DataKeyOfFull(key)); }

  EmptySpans* const cache_;
  std::string begin_;
  uint64_t passed_ = 0;
};

bool Matches(const TxnComparison& comparison, const std::optional<OwnedRow>& row) {
  switch (comparison.expected_case()) {
    case TxnComparison::kValue:
      return row.has_value() && row->unread_bytes == 0 && row->payload() == comparison.value();
    case TxnComparison::kVersion:
      return row.has_value() && row->version == comparison.version();
    default:
      return row.has_value() == comparison.exists();
  }
}

// A blind set depends on nothing, not even on when the old row expires.
bool NeedsRow(const TxnParticipant& participant) {
  if (!participant.comparisons().empty()) return !participant.comparisons(0).has_interval();
  return IsShown(participant) || !participant.guards().empty() || KeepsLife(participant.write());
}

uint64_t JudgedBytes(const TxnParticipant& participant) {
  uint64_t bytes = IsComputed(participant.write()) ? kComputedRowBytesMax : 0;
  for (const TxnComparison& comparison : participant.comparisons()) {
    bytes = std::max<uint64_t>(bytes, comparison.value().size());
  }
  return bytes;
}

}  // namespace

void ShowRow(const OwnedRow& row, uint64_t value_bytes_max, TxnRow* out) {
  out->set_version(row.version);
  out->set_expires(row.expires);
  out->set_lease_id(row.lease_id);
  out->set_value_omitted(row.payload_size() > value_bytes_max);
  if (!out->value_omitted()) out->set_value(row.payload().data(), row.payload().size());
}

bool IsShown(const TxnParticipant& participant) {
  return participant.gets() > 0 || participant.write().kind() == TxnOperation::KIND_DELETE ||
         IsComputed(participant.write());
}

std::optional<OwnedRow> Judge::Read(absl::string_view key, uint64_t needed_bytes) {
  if (batch_ != nullptr) {
    absl::StatusOr<std::optional<OwnedRow>> row =
        reader_.Read(UserPart(key), version_, needed_bytes);
    status_.Update(row.status());
    return row.ok() ? *std::move(row) : std::nullopt;
  }
  if (read_bytes_ >= kUnsparedBytes) {  // [T-115]
    std::optional<OwnedRow> head = ReadNewest(key, /*head_only=*/true);
    if (!head || head->unread_bytes == 0 || head->payload_size() > needed_bytes) return head;
  }
  std::optional<OwnedRow> row = ReadNewest(key, /*head_only=*/false);
  if (row.has_value()) read_bytes_ += row->bytes.size();
  return row;
}

std::optional<OwnedRow> Judge::ReadNewest(absl::string_view key, bool head_only) {
  absl::StatusOr<RowRead> read = ReadRowAt(scope_, UserPart(key), /*at=*/0, *engine_, head_only);
  status_.Update(read.status());
  if (!read.ok()) return std::nullopt;
  if (read->refusal.has_value()) refusal_ = std::move(read->refusal);
  return std::move(read->row);
}

void Judge::ReadRows(const std::string& start, const std::string& end, RowVisitor visit) {
  if (batch_ != nullptr) return ReadRowsOfCommand(start, end, visit);
  bool goes_on = true;
  std::optional<std::string> from(UserPart(start));
  while (goes_on && from.has_value() && !refusal_.has_value()) {
    absl::StatusOr<RowScanEnd> scan = ScanRowsAt(
        scope_, {*from, UserPart(end), /*at=*/0, kPassesPerScan, nullptr, /*heads_only=*/true},
        *engine_,
        [&](absl::string_view key, const RowView& row) { return goes_on = visit(key, row); });
    status_.Update(scan.status());
    if (!scan.ok()) return;
    refusal_ = std::move(scan->refusal);
    from = std::move(scan->resume_key);
    if (goes_on && from.has_value() && NoWait::active()) {
      NoWait::Refuse();
      return status_.Update(absl::UnavailableError("the interval is too long for a turn"));
    }
  }
}

void Judge::ReadRowsOfCommand(const std::string& start, const std::string& end, RowVisitor visit) {
  DeadSpans dead(version_ >= scope_.floor ? batch_->empty_spans() : nullptr, start);
  bool goes_on = true;
  std::string next = start;
  const auto step = [&](absl::string_view key, const RowView& row) {
    std::string full = FullKey(scope_.collection_id, key);
    if (row.ExpiredAt(scope_.floor) && row.ExpiredAt(version_)) {
      dead.Pass(1);
    } else {
      dead.Interrupt(full);
      goes_on = row.ExpiredAt(version_) || visit(key, row);
    }
    full.push_back('\0');
    if (!dead.Covers(full)) return goes_on;
    next = std::move(full);
    return false;
  };
  while (goes_on) {
    const std::string from = dead.Skip(next, end);
    if (from >= end) return dead.Interrupt(end);
    // A write leaves a hole of one key in a span, even if that key is deleted again.
    const std::string to = dead.Covers(from + '\0') ? from + '\0' : end;
    next = to;
    status_.Update(ForEachRowHead(scope_, UserPart(from), UserPart(to), *batch_, step));
    goes_on &= status_.ok();
  }
}

// The spans that the walk meets are joined into one, [begin, reached).
void Judge::Walk(const std::string& start, const std::string& end, Visitor visit) {
  std::string begin = start;
  std::string reached = start;
  for (bool goes_on = true; goes_on && reached < end;) {
    const std::string from = reached;
    const auto known = walked_.upper_bound(from);
    if (known == walked_.end() || known->second > from) {
      const std::string& to = known == walked_.end() ? end : std::min(end, known->second);
      reached = to;
      ReadRows(from, to, [&](absl::string_view key, const RowView& row) {
        const auto kept = rows_.emplace(FullKey(scope_.collection_id, key), row).first;
        goes_on = visit(key, row);
        if (!goes_on) reached = kept->first + '\0';
        return goes_on;
      });
      continue;
    }
    begin = std::min(begin, known->second);
    reached = known->first;
    walked_.erase(known);
    const auto stop = rows_.lower_bound(std::min(end, reached));
    for (auto row = rows_.lower_bound(from); goes_on && row != stop; ++row) {
      goes_on = visit(UserPart(row->first), row->second);
    }
  }
  walked_.emplace(std::move(reached), std::move(begin));
}

bool Judge::HasContent(const std::string& start, const storage::v1::TxnInterval& content,
                       TxnRow* seen) {
  const int expected = std::min(content.keys_size(), content.versions_size());
  int next = 0;
  bool same = true;
  uint64_t waiters = 0;
  const auto visit = [&](absl::string_view key, const RowHeader& row) {
    const bool is_listed = next < expected && key == content.keys(next);
    if (!is_listed && content.without_waiters() && IsWaiterRow(key, row.lease_id))
      return same = ++waiters <= kWaiterRowsMax;
    seen->set_version(std::max(seen->version(), row.version));
    seen->set_expires(EarlierExpiry(seen->expires(), row.expires));
    same = is_listed && row.version == content.versions(next);
    ++next;
    return same;
  };
  Walk(start, content.end(), visit);
  return same && next == expected;
}

bool Judge::Compute(const TxnOperation& write, const std::optional<OwnedRow>& row, TxnRow* seen) {
  const absl::StatusOr<std::optional<int64_t>> number = ComputeNumber(write, row);
  status_.Update(number.status());
  if (!number.ok() || !number->has_value()) return false;
  seen->set_number(**number);
  return true;
}

bool Judge::Holds(const TxnComparison& comparison) {
  if (!comparison.has_interval())
    return Matches(comparison, Read(comparison.key(), comparison.value().size()));
  TxnRow seen;
  return HasContent(comparison.key(), comparison.interval(), &seen);
}

// [T-96] Every command raises the floor, also one that only takes a lock.
bool Judge::IsUnchanged(const storage::v1::TxnUnchanged& since, uint64_t read_set,
                        TxnRow* seen) const {
  seen->set_expires(EarlierExpiry(seen->expires(), since.expires()));
  if (since.expires() != 0 && since.expires() <= std::max(scope_.floor, scope_.clock)) return false;
  if (batch_ != nullptr || since.range_id() != scope_.range_id) return false;
  return since.floor() == scope_.floor || (read_set != 0 && since.read_set() == read_set);
}

void Judge::InspectOne(const storage::v1::TxnPart& part, const TxnParticipant& participant,
                       TxnRow* seen, Findings* findings) {
  const bool may_show = IsShown(participant) && findings->get_bytes <= part.get_bytes_max();
  const uint64_t shown_max = participant.gets() > 0 ? kTxnGetBytesMax : part.deleted_bytes_max();
  const uint64_t needed = std::max(JudgedBytes(participant), may_show ? shown_max : 0);
  const std::optional<OwnedRow> row =
      NeedsRow(participant) ? Read(participant.key(), needed) : std::nullopt;
  if (row.has_value()) {
    findings->get_bytes += participant.gets() * row->payload_size();
    ShowRow(*row, may_show && findings->get_bytes <= part.get_bytes_max() ? shown_max : 0, seen);
  }
  for (const TxnComparison& comparison : participant.comparisons()) {
    const bool matches =
        comparison.has_interval()    ? HasContent(participant.key(), comparison.interval(), seen)
        : comparison.has_unchanged() ? IsUnchanged(comparison.unchanged(), part.read_set(), seen)
                                     : Matches(comparison, row);
    if (matches != comparison.negated()) continue;
    if (findings->failed != nullptr && findings->failed->position() <= comparison.position())
      continue;
    findings->failed = &comparison;
    findings->failed_participant = participant.number();
  }
  if (IsComputed(participant.write())) findings->can_add &= Compute(participant.write(), row, seen);
  for (const uint64_t version : participant.guards())
    findings->guards_hold &= seen->version() == version;
}

TxnVotes Judge::Inspect(const storage::v1::TxnPart& part) {
  TxnVotes votes;
  votes.set_version(version_);
  Findings findings;
  for (const TxnParticipant& participant : part.participants()) {
    TxnRow* seen = votes.add_rows();
    seen->set_participant(participant.number());
    InspectOne(part, participant, seen, &findings);
    votes.set_expires(EarlierExpiry(votes.expires(), seen->expires()));
  }
  votes.set_verdict(TxnVotes::VERDICT_YES);
  if (!findings.can_add) votes.set_verdict(TxnVotes::VERDICT_CANNOT_ADD);
  if (findings.get_bytes > part.get_bytes_max()) votes.set_verdict(TxnVotes::VERDICT_TOO_LARGE);
  if (!findings.guards_hold) votes.set_verdict(TxnVotes::VERDICT_GUARD_FAILED);
  if (findings.failed != nullptr) {
    votes.set_verdict(TxnVotes::VERDICT_COMPARISON_FAILED);
    votes.set_failed_participant(findings.failed_participant);
    votes.set_failed_comparison(findings.failed->position());
  }
  if (votes.verdict() != TxnVotes::VERDICT_YES) votes.clear_rows();
  return votes;
}

}  // namespace rasputin::kv
