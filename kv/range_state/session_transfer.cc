// See session_transfer.h.

#include "kv/range_state/session_transfer.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "kv/format/fingerprint.h"
#include "kv/format/key.h"
#include "kv/format/range_row_kind.h"
#include "kv/range_state/session_client.h"
#include "kv/range_state/session_rows.h"
#include "kv/range_state/session_table.h"

namespace rasputin::kv {
namespace {

// The key space and the range's id precede the kind of a row.
constexpr size_t kRowKindAt = 1 + 8;

std::string KeyInRange(uint64_t range_id, absl::string_view key) {
  return absl::StrCat(RangeRowKey(range_id, key[kRowKindAt]), key.substr(kRowKindAt + 1));
}

// Returns the client's id.
absl::StatusOr<uint64_t> DecodeClientRow(absl::string_view key, absl::string_view row,
                                         SessionClient* client) {
  if (key.size() != kRowKindAt + 1 + 8) return absl::DataLossError("a session client has no id");
  if (absl::Status status = client->Decode(row); !status.ok()) return status;
  return ReadFixed64(key.substr(kRowKindAt + 1));
}

using OtherRow = std::optional<absl::string_view>;
using RowPairVisitor =
    absl::FunctionRef<absl::Status(const std::string& key, const std::string& row, OtherRow other)>;

// Visits the slice's rows of `span`, each with the row that `other_range` has in its place. A scan
// reads each block once, while gets fill no blocks and would go to the disk for each row.
absl::Status ForEachRowPair(const IndexedBatch& rows, const KeySpan& span, uint64_t other_range,
                            Slice* slice, RowPairVisitor visit) {
  const absl::StatusOr<Slice::Rows> taken = slice->Take(rows, span);
  if (!taken.ok() || taken->empty()) return taken.status();
  auto next = taken->begin();
  absl::Status status;
  const auto visit_up_to = [&](absl::string_view key, absl::string_view row) {
    for (; status.ok() && next != taken->end(); ++next) {
      const int order =
          absl::ClippedSubstr(next->first, kRowKindAt).compare(key.substr(kRowKindAt));
      if (order > 0) return true;
      status = visit(next->first, next->second, order == 0 ? OtherRow(row) : std::nullopt);
    }
    return false;
  };
  const std::string end = KeyInRange(other_range, taken->back().first) + '\0';
  absl::Status walked = rows.ForEachWhile(KeyInRange(other_range, next->first), end, visit_up_to);
  if (!walked.ok()) return walked;
  visit_up_to(end, "");
  return status;
}

// No request runs again after a merge. Suppose that one of the two ranges has executed sequence s
// of client c. There are three cases.
// - The range still has the outcome. After the merge the client's row or the slot holds s, or a
//   higher bound or sequence proves that s was forgotten.
// - The range has c but not the outcome. Then s lies below the client's bound, or the slot holds a
//   higher sequence, or s was issued no later than remembered_since_ms. The merge keeps the higher
//   value of each.
// - The range dropped c at a time V, no later than the time M of the merge. Then s was issued no
//   later than V - kIssuedAgeMaxMs (see kIdleDropMs). If neither range has c, c is admitted anew
//   after M, when s is too old. If the other range has c, the merge raises remembered_since_ms to M
//   - kIssuedAgeMaxMs. Without that step, s would look new if c had kept using the other range
//   since before s.
struct TableMerge {
  void NoteUnknownToOne(SessionClient* client) const {
    client->remembered_since_ms =
        std::max(client->remembered_since_ms, now_ms - std::min(now_ms, kIssuedAgeMaxMs));
  }

  absl::Status JoinOwnClients(const IndexedBatch& rows, Slice* slice) const {
    const auto join = [&](const std::string& key, const std::string& row, OtherRow other) {
      SessionClient client;
      SessionClient theirs;
      absl::Status status = DecodeClientRow(key, row, &client).status();
      if (other.has_value()) status.Update(theirs.Decode(*other));
      if (!status.ok()) return status;
      if (other.has_value()) {
        client.Join(theirs);
      } else {
        NoteUnknownToOne(&client);
      }
      slice->edits.Put(key, client.Encode());
      return status;
    };
    return ForEachRowPair(rows, SessionSpan(into, kSessionClientRow), from, slice, join);
  }

  absl::Status AddOtherClients(const IndexedBatch& rows, Slice* slice) const {
    absl::StatusOr<SessionQueue> queue = SessionQueue::Read(into, rows);
    if (!queue.ok()) return queue.status();
    const absl::StatusOr<SessionQueue> absorbed = SessionQueue::Read(from, rows);
    if (!absorbed.ok()) return absorbed.status();
    const uint64_t back = queue->back;
    const auto add = [&](const std::string& key, const std::string& row, OtherRow own) {
      SessionClient client;
      const absl::StatusOr<uint64_t> id = DecodeClientRow(key, row, &client);
      if (!id.ok() || own.has_value()) return id.status();
      NoteUnknownToOne(&client);
      slice->edits.Put(SessionClientKey(into, *id), client.Encode());
      // No entry is due later than this, so the queue stays in order.
      queue->Push(*id, now_ms + kIdleDropMs, &slice->edits);
      return absl::OkStatus();
    };
    absl::Status status =
        ForEachRowPair(rows, SessionSpan(from, kSessionClientRow), into, slice, add);
    queue->rewound_at_ms = std::max(queue->rewound_at_ms, absorbed->rewound_at_ms);
    if (queue->back != back || absorbed->rewound_at_ms != 0) queue->Write(&slice->edits);
    return status;
  }

  // If both ranges use a slot, the higher sequence wins as if it had come last.
  absl::Status JoinSlots(const IndexedBatch& rows, Slice* slice) const {
    const auto join = [&](const std::string& key, const std::string& row, OtherRow own) {
      absl::StatusOr<SessionSlot> slot = SessionSlot::Decode(row);
      if (!slot.ok()) return slot.status();
      std::string receipt;
      if (own.has_value()) {
        const absl::StatusOr<SessionSlot> held = SessionSlot::Decode(*own);
        if (!held.ok() || held->sequence > slot->sequence) return held.status();
        if (held->sequence == slot->sequence) {
          if (held->kind != Operation::kRecord || slot->kind != held->kind) return absl::OkStatus();
          if (FingerprintsDiffer(held->fingerprint, slot->fingerprint)) return absl::OkStatus();
          slot->outcome = receipt = JoinReceipts(held->outcome, slot->outcome);
        }
      }
      slice->edits.Put(KeyInRange(into, key), slot->Encode());
      return absl::OkStatus();
    };
    return ForEachRowPair(rows, SessionSpan(from, kSessionOutcomeRow), into, slice, join);
  }

  // [C-13] Each range has noted its own cells of the request; see kv/timeseries/receipt.h.
  static std::string JoinReceipts(absl::string_view one, absl::string_view other) {
    std::string both(one);
    both.resize(std::max(one.size(), other.size()));
    for (size_t i = 0; i < other.size(); ++i) both[i] |= other[i];
    return both;
  }

  uint64_t from;
  uint64_t into;
  uint64_t now_ms;
};

// Every client counts as used just now, and is queued anew.
absl::Status RewindClients(uint64_t range_id, uint64_t now_ms, const IndexedBatch& rows,
                           Slice* slice) {
  absl::StatusOr<SessionQueue> queue = SessionQueue{range_id};
  if (slice->cursor.key.empty()) {
    const KeySpan entries = SessionSpan(range_id, kSessionQueueEntryRow);
    slice->edits.DeleteRange(entries.begin, entries.end);
  } else if (queue = SessionQueue::Read(range_id, rows); !queue.ok()) {
    return queue.status();
  }
  const auto taken = slice->Take(rows, SessionSpan(range_id, kSessionClientRow));
  if (!taken.ok()) return taken.status();
  for (const auto& [key, row] : *taken) {
    SessionClient client;
    const absl::StatusOr<uint64_t> id = DecodeClientRow(key, row, &client);
    if (!id.ok()) return id.status();
    client.remembered_since_ms = std::min(client.remembered_since_ms, now_ms);
    client.last_used_ms = now_ms;
    slice->edits.Put(key, client.Encode());
    queue->Push(*id, now_ms + kIdleDropMs, &slice->edits);
  }
  queue->rewound_at_ms = now_ms;
  queue->Write(&slice->edits);
  return absl::OkStatus();
}

}  // namespace

SlicedWork CopySessions(uint64_t parent, uint64_t child) {
  const auto copy = [parent, child](const IndexedBatch& rows, Slice* slice) {
    absl::StatusOr<Slice::Rows> taken = slice->Take(rows, SessionSpan(parent));
    if (!taken.ok()) return taken.status();
    for (auto& [key, row] : *taken) slice->edits.Put(KeyInRange(child, key), std::move(row));
    return absl::OkStatus();
  };
  return {{copy}, {SessionSpan(parent)}};
}

absl::Status DeleteUnownedSessions(const Engine& engine, IndexedBatch* batch) {
  const std::string begin(1, kRangeSpace);
  const std::unique_ptr<EngineIterator> rows =
      engine.NewIterator(begin, std::string(1, kRangeSpace + 1));
  for (rows->Seek(begin); rows->Valid();) {
    if (rows->key().size() <= kRowKindAt)
      return absl::DataLossError("a range row's key is cut short");
    const uint64_t id = ReadFixed64(rows->key().substr(1));
    // The applied row and the descriptor of a range come before its sessions.
    if (static_cast<uint8_t>(rows->key()[kRowKindAt]) == kSessionRowsBegin) {
      const KeySpan span = SessionSpan(id);
      batch->DeleteRange(span.begin, span.end);
    }
    rows->Seek(RangeRowsEnd(id));
  }
  return rows->status();
}

SlicedWork MergeSessions(uint64_t from, uint64_t into, uint64_t version) {
  SlicedWork work{{}, {SessionSpan(from), SessionSpan(into)}};
  const TableMerge merge{from, into, version >> 16};
  for (const auto phase :
       {&TableMerge::JoinOwnClients, &TableMerge::AddOtherClients, &TableMerge::JoinSlots}) {
    work.phases.emplace_back([merge, phase](const IndexedBatch& rows, Slice* slice) {
      return (merge.*phase)(rows, slice);
    });
  }
  return work;
}

SlicedWork RewindSessions(uint64_t range_id, uint64_t version) {
  const auto rewind = [range_id, version](const IndexedBatch& rows, Slice* slice) {
    return RewindClients(range_id, version >> 16, rows, slice);
  };
  return {{rewind}, {SessionSpan(range_id, kSessionClientRow)}};
}

}  // namespace rasputin::kv
