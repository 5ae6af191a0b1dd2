// See keyspace_sweep.h.

#include "kv/etcd/keyspace_sweep.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "kv/etcd/keyspace_rows.h"
#include "kv/history/window.h"

namespace rasputin::kv {
namespace {

constexpr size_t kSweptChanges = 1000;
constexpr size_t kSweptPayloadBytes = 1 << 20;
constexpr uint64_t kEarlySweptBytesMin = 1 << 20;

// Returns whether a protected timestamp needs the revision before this one. A read at the horizon
// sees the last revision that was made by then, and the swept revision must not pass that.
bool IsAboveHorizon(uint64_t revision, KeyspaceWriter* writer) {
  const uint64_t horizon = HorizonOf(writer->scope());
  return horizon < writer->scope().floor &&
         writer->rows().VersionOf(revision).value_or(0) > horizon;
}

// Returns whether a sweep that has taken this much leaves the next part to another one.
bool HasSweptEnough(size_t changes, size_t payload_bytes, const KeyspaceWriter& writer) {
  return changes >= kSweptChanges || (writer.unlimited() && payload_bytes >= kSweptPayloadBytes);
}

// Operators delete much and compact at that very revision, so its replaced values must not wait for
// the next compaction. Its changes stay, because a watch may begin there.
void SweepReplacedEarly(uint64_t revision, KeyspaceWriter* writer) {
  KeyspaceRows& rows = writer->rows();
  KeyspaceStateRow& state = writer->state();
  const auto first = static_cast<uint32_t>(state.unswept_part);
  std::vector<std::string> values;
  uint64_t bytes = 0;
  uint32_t next = first;
  size_t changes = 0;
  size_t payload_bytes = 0;
  bool more = false;
  const auto take = [&](absl::string_view, absl::string_view row) {
    more = writer->unlimited() && HasSweptEnough(changes, payload_bytes, *writer);
    if (more) return false;
    const std::optional<KeyspacePart> part = KeyspacePart::Decode(rows.PayloadOf(row));
    if (!part.has_value()) {
      rows.Fail(DamagedKeyspaceRow());
      return false;
    }
    ++next;
    changes += part->changes.size();
    payload_bytes += row.size();
    for (const KeyspaceChange& change : part->changes) {
      if (change.replaced == 0) continue;
      values.push_back(rows.ValueKey(change.key, change.replaced));
      bytes += change.key.size() + change.replaced_bytes;
    }
    return true;
  };
  rows.ForEachWhile({rows.ChangesKey(revision, first), rows.ChangesKey(revision + 1, 0)}, take);
  state.unswept_part = more ? next : 0;
  if (!more && first == 0 && bytes < kEarlySweptBytesMin) return;
  for (std::string& key : values) writer->Erase(std::move(key));
  state.bytes -= bytes;
}

// Only the oldest revision may have lost its replaced values early.
void SweepChange(uint64_t revision, bool is_oldest, const KeyspaceChange& change,
                 KeyspaceWriter* writer) {
  KeyspaceRows& rows = writer->rows();
  if (change.replaced != 0 && (!is_oldest || rows.HasValue(change.key, change.replaced))) {
    writer->Erase(rows.ValueKey(change.key, change.replaced));
    writer->state().bytes -= change.key.size() + change.replaced_bytes;
  }
  if (change.count != 0) return;
  writer->Erase(rows.ValueKey(change.key, revision));
  writer->state().bytes -= change.key.size();
  // The key may have been created again.
  if (rows.Newest(change.key).mod == revision) writer->Erase(rows.KeyRowKey(change.key));
}

}  // namespace

bool SweepKeyspace(uint64_t below, KeyspaceWriter* writer) {
  KeyspaceRows& rows = writer->rows();
  KeyspaceStateRow& state = writer->state();
  below = std::min(below, state.compacted);
  const uint64_t oldest = state.sweep_from;
  std::vector<std::pair<std::string, std::string>> parts;  // Engine keys and payloads.
  size_t changes = 0;
  size_t payload_bytes = 0;
  bool held = false;
  bool more = false;
  const auto take = [&](absl::string_view key, absl::string_view row) {
    held = IsAboveHorizon(RevisionOfChangesKey(key) + 1, writer);
    more = !held && HasSweptEnough(changes, payload_bytes, *writer);
    if (held || more) return false;
    const absl::string_view payload = rows.PayloadOf(row);
    const std::optional<KeyspacePart> part = KeyspacePart::Decode(payload);
    if (!part.has_value()) {
      rows.Fail(DamagedKeyspaceRow());
      return false;
    }
    changes += part->changes.size();
    payload_bytes += row.size();
    parts.emplace_back(key, payload);
    return true;
  };
  rows.ForEachWhile({rows.ChangesKey(state.sweep_from, 0), rows.ChangesKey(below, 0)}, take);
  for (auto& [key, payload] : parts) {
    const uint64_t revision = RevisionOfChangesKey(key);
    const KeyspacePart part = *KeyspacePart::Decode(payload);
    for (const KeyspaceChange& change : part.changes) {
      SweepChange(revision, revision == oldest, change, writer);
    }
    writer->Erase(std::move(key));
    state.sweep_from = revision;
    state.unswept_part = 0;
    state.swept = std::max(state.swept, revision + 1);
  }
  if (held || more || IsAboveHorizon(below, writer)) return more;
  const bool goes_on = state.unswept_part != 0 && below == oldest;
  if (goes_on || (writer->scope().bounded && oldest < below && below == state.compacted)) {
    SweepReplacedEarly(below, writer);
  }
  state.swept = std::max(state.swept, below);
  state.sweep_from = std::max(state.sweep_from, below);
  return state.unswept_part != 0 && below == state.sweep_from;
}

}  // namespace rasputin::kv
