// See absorbed_ranges.h.

#include "range/lifecycle/absorbed_ranges.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <variant>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "kv/range_state/range_rows.h"
#include "range/lifecycle/membership_checks.h"
#include "range/lifecycle/tombstones.h"
#include "range/replica/replica.h"
#include "range/types/descriptor.h"

namespace rasputin::range {
namespace {

using consensus::Message;
using storage::v1::AbsorbedRange;

// These limit the list of absorbed ranges in a snapshot's header.
constexpr int kHeaderRecordsMax = 1000;
constexpr size_t kHeaderRecordsBytesMax = 64 << 10;

RangeDescriptor SpanOf(const AbsorbedRange& absorbed) {
  RangeDescriptor span;
  span.set_start_key(absorbed.start_key());
  span.set_end_key(absorbed.end_key());
  return span;
}

}  // namespace

AbsorbedRanges::AbsorbedRanges(const kv::Engine* engine, consensus::log::SharedLog* log,
                               const ReplicaTable* replicas, Outbox* outbox)
    : engine_(engine), log_(log), replicas_(replicas), outbox_(outbox) {}

absl::Status AbsorbedRanges::Recover(consensus::log::Recovered* recovered) {
  const auto rows = kv::ListAbsorbed(*engine_);
  if (!rows.ok()) return rows.status();
  for (const std::string& row : *rows) {
    AbsorbedRange absorbed;
    if (!absorbed.ParseFromString(row)) {
      return absl::DataLossError("what is remembered of an absorbed range does not parse");
    }
    const RangeId range(absorbed.range_id());
    records_[range] = absorbed;
    if (replicas_->Find(range) == nullptr && recovered->ranges.erase(range) != 0) {
      log_->Append({LogRemovalOf(range)});
    }
  }
  return absl::OkStatus();
}

std::optional<AbsorbedRange> AbsorbedRanges::Find(RangeId range) const {
  if (!IsAbsorbed(range)) return std::nullopt;
  return records_.at(range);
}

bool AbsorbedRanges::TellIfAbsorbed(const Message& message) {
  if (!IsAbsorbed(message.range)) return false;
  const AbsorbedRange& absorbed = records_.at(message.range);
  if (const auto* chunk = std::get_if<consensus::SnapshotChunk>(&message.body)) {
    outbox_->Post(outbox_->MakeReply(
        message,
        consensus::SnapshotAck{chunk->snapshot_id, 0, consensus::SnapshotStatus::kRefused}));
  } else if (IsQuestion(message) ||
             std::holds_alternative<consensus::AppendRequest>(message.body)) {
    outbox_->Post(
        outbox_->MakeReply(message, consensus::Removed{Generation(absorbed.generation()),
                                                       absl::Cord(absorbed.SerializeAsString())}));
  }
  return true;
}

absl::Status AbsorbedRanges::RemoveRetiredLogs() {
  for (auto it = retired_.begin(); it != retired_.end();) {
    const absl::StatusOr<bool> persisted = kv::IsAbsorbedPersisted(it->value(), *engine_);
    if (!persisted.ok()) return persisted.status();
    if (!*persisted) {
      ++it;
      continue;
    }
    log_->Append({LogRemovalOf(*it)});
    it = retired_.erase(it);
  }
  return absl::OkStatus();
}

bool AbsorbedRanges::IsStillNeeded(const AbsorbedRange& absorbed) const {
  return HasYetToMerge(absorbed, {});
}

void AbsorbedRanges::AddToHeader(const RangeDescriptor& range,
                                 storage::v1::SnapshotHeader* header) const {
  std::vector<const AbsorbedRange*> known;
  for (const auto& [id, absorbed] : records_) {
    if (absorbed.generation() <= range.generation() && Overlaps(SpanOf(absorbed), range)) {
      known.push_back(&absorbed);
    }
  }
  std::sort(known.begin(), known.end(), [](const AbsorbedRange* a, const AbsorbedRange* b) {
    return std::make_pair(a->generation(), a->range_id()) >
           std::make_pair(b->generation(), b->range_id());
  });
  size_t bytes = 0;
  for (const AbsorbedRange* absorbed : known) {
    bytes += absorbed->ByteSizeLong();
    if (header->absorbed_size() == kHeaderRecordsMax || bytes > kHeaderRecordsBytesMax) break;
    *header->add_absorbed() = *absorbed;
  }
}

bool AbsorbedRanges::IsFromBeforeAMerge(const RangeDescriptor& snapshot) const {
  return std::any_of(records_.begin(), records_.end(), [&](const auto& entry) {
    return snapshot.generation() < entry.second.generation() &&
           replicas_->Find(entry.first) == nullptr && Overlaps(SpanOf(entry.second), snapshot);
  });
}

// The leftovers must go in the same atomic step that installs the snapshot. If they went first, a
// crash could leave the range's older state with a merge to apply and no right replica.
std::optional<Superseded> AbsorbedRanges::SupersededBy(
    const storage::v1::SnapshotHeader& header) const {
  const RangeDescriptor& snapshot = header.range();
  const RangeId range(snapshot.range_id());
  Superseded result;
  std::set<RangeId> except = {range};
  for (const auto& [other, replica] : replicas_->all()) {
    if (other == range || !Overlaps(replica->descriptor(), snapshot)) continue;
    if (replica->IsReplaying()) return std::nullopt;
    result.replicas.insert(other);
    except.insert(other);
  }
  size_t found = 0;
  std::vector<AbsorbedRange> known(header.absorbed().begin(), header.absorbed().end());
  // The header's list is limited, so it may lack some of the leftovers.
  for (const auto& [id, absorbed] : leftovers_) known.push_back(absorbed);
  for (const AbsorbedRange& absorbed : known) {
    const RangeId id(absorbed.range_id());
    const bool overlaps = result.replicas.count(id) != 0;
    if (!overlaps && (replicas_->Find(id) != nullptr || records_.count(id) != 0)) continue;
    if (absorbed.generation() > snapshot.generation() || HasYetToMerge(absorbed, except)) continue;
    if (result.absorbed.emplace(id, absorbed).second && overlaps) ++found;
  }
  if (found != result.replicas.size()) return std::nullopt;
  return result;
}

bool AbsorbedRanges::IsAbsorbed(RangeId range) const {
  return records_.count(range) != 0 && replicas_->Find(range) == nullptr;
}

// Looks for a local replica, other than the absorbed one and those in `except`, that holds keys of
// the merged range at a generation before the merge. Its log, or the log of a child that it has yet
// to split off, may contain the merge. Generations can be compared because, for each key, they only
// grow.
//
// A range keeps its start key, and its children start after that key. So a range that starts after
// the absorbed one cannot be the left side of the merge. Counter-example without this condition: b
// absorbed c, then a absorbed b, and both b and c are left over. c rightly waits for b, whose log
// has their merge, but b would also wait for c.
bool AbsorbedRanges::HasYetToMerge(const AbsorbedRange& absorbed,
                                   const std::set<RangeId>& except) const {
  const RangeDescriptor span = SpanOf(absorbed);
  const Replica* right = replicas_->Find(RangeId(absorbed.range_id()));
  return std::any_of(replicas_->all().begin(), replicas_->all().end(), [&](const auto& entry) {
    const RangeDescriptor& descriptor = entry.second->descriptor();
    return entry.second.get() != right && except.count(entry.first) == 0 &&
           descriptor.generation() < absorbed.generation() && Overlaps(descriptor, span) &&
           (right == nullptr || descriptor.start_key() < right->descriptor().start_key());
  });
}

void AbsorbedRanges::RetireLog(RangeId range) { retired_.insert(range); }

}  // namespace rasputin::range
