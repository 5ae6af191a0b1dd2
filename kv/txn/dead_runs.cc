// See dead_runs.h.

#include "kv/txn/dead_runs.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "kv/format/key.h"
#include "kv/format/waiter_key.h"
#include "kv/format/wire.h"
#include "rasputin/storage/v1/txn.pb.h"

namespace rasputin::kv {
namespace {

// A walk over these engine keys ends once it has seen more than `rows` living rows.
struct ComparedSpan {
  KeySpan keys;
  int64_t rows = 0;
};

// Returns whether the fields of `path` are nested in the message. It saves parsing most commands.
bool HasNested(WireReader message, absl::Span<const uint32_t> path) {
  while (message.Next()) {
    if (message.field() != path[0] || message.type() != WireType::kBytes) continue;
    if (path.size() == 1 || HasNested(message.Message(), path.subspan(1))) return true;
  }
  return false;
}

std::vector<ComparedSpan> ListComparedSpans(const Command& command) {
  using storage::v1::Transaction;
  using storage::v1::TxnComparison;
  using storage::v1::TxnPart;
  std::vector<ComparedSpan> spans;
  const auto add = [&spans](const std::string& key, const TxnComparison& comparison) {
    if (!comparison.has_interval()) return;
    spans.push_back({{kDataSpace + key, kDataSpace + comparison.interval().end()},
                     comparison.interval().keys_size()});
  };
  const WireReader body(command.body);
  if (command.operation == Operation::kCommit) {
    if (!HasNested(body,
                   {Transaction::kComparisonsFieldNumber, TxnComparison::kIntervalFieldNumber}))
      return spans;
    Transaction whole;
    if (!whole.ParseFromString(std::string(command.body))) return spans;
    for (const TxnComparison& one : whole.comparisons()) add(one.key(), one);
  } else if (HasNested(body, {TxnPart::kParticipantsFieldNumber,
                              storage::v1::TxnParticipant::kComparisonsFieldNumber,
                              TxnComparison::kIntervalFieldNumber})) {
    TxnPart part;
    if (!part.ParseFromString(std::string(command.body))) return spans;
    for (const auto& participant : part.participants()) {
      for (const TxnComparison& one : participant.comparisons()) add(participant.key(), one);
    }
  }
  return spans;
}

// Errors only end a walk, because the command meets them again.
class DeadRunFinder {
 public:
  DeadRunFinder(const Engine& engine, uint64_t floor, uint64_t rows_max)
      : engine_(engine), floor_(floor), rows_max_(rows_max) {}

  // Returns whether the span has a long run outside of the `known` ones. It stops there if `found`
  // is null, and otherwise adds them all.
  bool Walk(ComparedSpan span, const EmptySpans& known, std::vector<KeySpan>* found) const {
    const std::string& end = span.keys.end;
    const std::unique_ptr<EngineIterator> rows =
        engine_.NewPausingIterator(span.keys.begin, end, std::max<uint64_t>(rows_max_, 64));
    std::string run = span.keys.begin;  // It begins behind the last living row.
    uint64_t dead = 0;
    uint64_t passed = 0;
    for (std::string next = run; span.rows >= 0;) {
      std::string from(absl::ClippedSubstr(known.Skip(DeadSpanKey(next)), 1));
      if (from >= end) break;
      if (rows->Valid() && from == next) {
        rows->Next();
      } else {
        rows->Seek(from);
      }
      dead += rows->passed() - std::exchange(passed, rows->passed());
      if (dead > rows_max_ && found == nullptr) return true;
      next = rows->paused_at();
      if (!next.empty()) continue;
      if (!rows->status().ok()) return false;
      if (!rows->Valid()) break;
      next = std::string(rows->key()) + '\0';
      RowView row;
      if (DecodeRow(rows->value_head(), &row).ok() && row.ExpiredAt(floor_)) {
        ++dead;
        continue;
      }
      if (std::exchange(dead, 0) > rows_max_) found->push_back({run, std::string(rows->key())});
      run = next;
      if (!IsWaiterRow(rows->key(), row.lease_id)) --span.rows;
    }
    if (dead > rows_max_ && found != nullptr) found->push_back({run, end});
    return dead > rows_max_;
  }

  std::vector<KeySpan> FindAll(const std::vector<ComparedSpan>& spans) const {
    std::vector<KeySpan> found;
    EmptySpans crossed;  // Intervals may overlap.
    size_t noted = 0;
    for (const ComparedSpan& span : spans) {
      Walk(span, crossed, &found);
      for (; noted < found.size(); ++noted) {
        crossed.Add(DeadSpanKey(found[noted].begin), DeadSpanKey(found[noted].end));
      }
    }
    return found;
  }

 private:
  const Engine& engine_;
  const uint64_t floor_;
  const uint64_t rows_max_;
};

}  // namespace

SlicedWork CrossDeadRuns(const RangeScope& scope, const Command& command, const Engine& engine,
                         const EmptySpans& known, uint64_t rows_max) {
  // With more intervals, even their short runs would take too long in a turn.
  constexpr size_t kProbedSpansMax = 16;
  std::vector<ComparedSpan> spans = ListComparedSpans(command);
  if (spans.empty() || command.version < scope.floor) return {};
  // The rows of other ranges may change meanwhile. A command that names them is refused anyway.
  const std::string begin = DataKey(scope.collection_id, scope.start);
  const std::string end =
      scope.end.empty() ? DataEnd(scope.collection_id) : DataKey(scope.collection_id, scope.end);
  for (const ComparedSpan& span : spans) {
    if (span.keys.begin < begin || span.keys.end > end || span.keys.begin >= span.keys.end)
      return {};
  }
  const DeadRunFinder finder(engine, scope.floor, rows_max);
  const auto has_run = [&](const ComparedSpan& span) { return finder.Walk(span, known, nullptr); };
  if (spans.size() <= kProbedSpansMax && std::none_of(spans.begin(), spans.end(), has_run))
    return {};
  SlicedWork work;
  work.phases.emplace_back([finder, spans = std::move(spans)](const IndexedBatch&, Slice* slice) {
    slice->dead_spans = finder.FindAll(spans);
    return absl::OkStatus();
  });
  return work;
}

}  // namespace rasputin::kv
