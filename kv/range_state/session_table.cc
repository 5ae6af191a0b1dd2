// See session_table.h. "Formats" in kv/README.md lists the four kinds of rows.

#include "kv/range_state/session_table.h"

#include <glog/logging.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kv/engine/no_wait.h"
#include "kv/format/key.h"
#include "kv/format/range_row_kind.h"

namespace rasputin::kv {
namespace {

constexpr char kFormat = 1;
constexpr int kDropsPerCommandMax = 2;
constexpr size_t kOutcomeHeaderBytes = 2 + 8;
// A scan of a client's slots costs about as much as this many lookups that read.
constexpr uint32_t kReadsPerScan = 32;

static_assert(SequenceWindow::kWidth <= kSessionSlots);

uint64_t Before(uint64_t now_ms, uint64_t duration_ms) {
  return now_ms > duration_ms ? now_ms - duration_ms : 0;
}

absl::Status CheckRow(absl::string_view row, size_t size_min, absl::string_view what) {
  if (row.size() >= size_min && row[0] == kFormat) return absl::OkStatus();
  return absl::DataLossError(
      absl::StrCat("a ", what, " row has ", row.size(), " bytes and format ",
                   row.empty() ? 0 : static_cast<uint8_t>(row[0]),
                   "; this program knows format 1: it is older, or the data is damaged"));
}

std::string QueueEntryKey(uint64_t range_id, uint64_t n) {
  std::string key = RangeRowKey(range_id, kSessionQueueEntryRow);
  AppendFixed64(n, &key);
  return key;
}

std::string ClientKey(uint64_t range_id, uint64_t client_id) {
  std::string key = RangeRowKey(range_id, kSessionClientRow);
  AppendFixed64(client_id, &key);
  return key;
}

std::string OutcomesBegin(uint64_t range_id, uint64_t client_id) {
  std::string key = RangeRowKey(range_id, kSessionOutcomeRow);
  AppendFixed64(client_id, &key);
  return key;
}

std::string OutcomesEnd(const std::string& begin) { return begin + "\xff\xff\xff"; }

std::string OutcomeKey(uint64_t range_id, uint64_t client_id, uint64_t sequence) {
  const uint64_t slot = sequence % kSessionSlots;
  std::string key = OutcomesBegin(range_id, client_id);
  key.push_back(static_cast<char>(slot >> 8));
  key.push_back(static_cast<char>(slot));
  return key;
}

bool ProvesFresh(const SessionCache::Entry* entry, uint64_t sequence) {
  return entry != nullptr && entry->is_complete && entry->sequences.IsFresh(sequence);
}

bool AreReceiptsOfOneRecord(absl::string_view one, absl::string_view other) {
  return static_cast<Operation>(one[1]) == Operation::kRecord &&
         one.substr(0, kOutcomeHeaderBytes) == other.substr(0, kOutcomeHeaderBytes);
}

// [C-13] Each range has noted its own cells of the request; see kv/timeseries/receipt.h.
void JoinReceipts(absl::string_view from, std::string* into) {
  into->resize(std::max(into->size(), from.size()));
  for (size_t i = kOutcomeHeaderBytes; i < from.size(); ++i) (*into)[i] |= from[i];
}

// A range deletion slows all reads and hastens a flush, and each OTLP export is a client with few
// outcomes. So those are deleted singly.
absl::Status DeleteOutcomes(std::string begin, IndexedBatch* batch) {
  constexpr size_t kSingleDeletionsMax = 8;
  std::string end = OutcomesEnd(begin);
  std::vector<std::string> keys;
  absl::Status status =
      batch->ForEachWhile(begin, end, [&keys](absl::string_view key, absl::string_view) {
        keys.emplace_back(key);
        return keys.size() <= kSingleDeletionsMax;
      });
  if (keys.size() > kSingleDeletionsMax) {
    batch->DeleteRange(std::move(begin), std::move(end));
  } else {
    for (std::string& key : keys) batch->Delete(std::move(key));
  }
  return status;
}

}  // namespace

// Lists the clients in the order in which they are checked for being idle. Every client with a row
// has one entry, which holds the time of its next check. Entries are numbered [front, back).
struct SessionTable::Queue {
  uint64_t front = 0;
  uint64_t back = 0;
  uint64_t due_ms = 0;         // When the front entry is due, if there is one.
  uint64_t rewound_at_ms = 0;  // The time of the last Rewind. The row lacks it while it is 0.

  absl::Status Read(uint64_t range_id, const IndexedBatch& batch) {
    absl::StatusOr<std::optional<std::string>> row =
        batch.Get(RangeRowKey(range_id, kSessionQueueRow));
    if (!row.ok()) return row.status();
    if (!row->has_value()) return absl::OkStatus();
    const absl::string_view bytes = **row;
    absl::Status status = CheckRow(bytes, 25, "session queue");
    if (!status.ok()) return status;
    front = ReadFixed64(bytes.substr(1));
    back = ReadFixed64(bytes.substr(9));
    due_ms = ReadFixed64(bytes.substr(17));
    if (bytes.size() >= 33) rewound_at_ms = ReadFixed64(bytes.substr(25));
    if (front > back) return absl::DataLossError("the session queue ends before it begins");
    return absl::OkStatus();
  }

  void Write(uint64_t range_id, IndexedBatch* batch) const {
    std::string row(1, kFormat);
    AppendFixed64(front, &row);
    AppendFixed64(back, &row);
    AppendFixed64(due_ms, &row);
    if (rewound_at_ms != 0) AppendFixed64(rewound_at_ms, &row);
    batch->Put(RangeRowKey(range_id, kSessionQueueRow), std::move(row));
  }

  void Push(uint64_t range_id, uint64_t client_id, uint64_t due, IndexedBatch* batch) {
    std::string row(1, kFormat);
    AppendFixed64(client_id, &row);
    AppendFixed64(due, &row);
    batch->Put(QueueEntryKey(range_id, back), std::move(row));
    if (front == back) due_ms = due;
    ++back;
  }

  // Reads entry `front`; there must be one.
  absl::Status ReadFront(uint64_t range_id, const IndexedBatch& batch, uint64_t* client_id,
                         uint64_t* due) {
    CHECK_LT(front, back);
    absl::StatusOr<std::optional<std::string>> row = batch.Get(QueueEntryKey(range_id, front));
    if (!row.ok()) return row.status();
    absl::Status status =
        CheckRow(row->has_value() ? absl::string_view(**row) : "", 17, "session queue entry");
    if (!status.ok()) return status;
    *client_id = ReadFixed64(absl::string_view(**row).substr(1));
    *due = ReadFixed64(absl::string_view(**row).substr(9));
    return absl::OkStatus();
  }

  absl::Status Pop(uint64_t range_id, IndexedBatch* batch) {
    batch->Delete(QueueEntryKey(range_id, front));
    ++front;
    if (front == back) return absl::OkStatus();
    uint64_t client_id;
    return ReadFront(range_id, *batch, &client_id, &due_ms);
  }
};

SessionTable::SessionTable(const RangeScope& scope, uint64_t version, IndexedBatch* batch)
    : range_id_(scope.range_id), now_ms_(version >> 16), batch_(batch), cache_(scope.sessions) {}

void SessionTable::ListReads(const RequestId& id, absl::Span<const uint32_t> positions,
                             std::vector<std::string>* keys) const {
  const SessionCache::Entry* const entry = Cached(id.client_id);
  if (entry == nullptr) keys->push_back(ClientKey(range_id_, id.client_id));
  if (entry == nullptr || now_ms_ >= entry->client.last_used_ms + kLastUsedGrainMs) {
    keys->push_back(RangeRowKey(range_id_, kSessionQueueRow));
  }
  for (const uint32_t position : positions) {
    const uint64_t sequence = id.sequence + position;
    if (ProvesFresh(entry, sequence)) continue;
    keys->push_back(OutcomeKey(range_id_, id.client_id, sequence));
  }
}

absl::StatusOr<SessionTable::Admission> SessionTable::Admit(const RequestId& id, bool is_attempt) {
  id_ = id;
  if (id.issued_at_ms > now_ms_ + kClockAheadMaxMs) return Admission::kClockAhead;
  absl::StatusOr<bool> known = FindClient();
  if (!known.ok()) return known.status();
  if (*known && now_ms_ < client_.last_used_ms + kLastUsedGrainMs) return Admission::kAdmitted;
  if (!*known) {
    Queue queue;
    if (absl::Status status = queue.Read(range_id_, *batch_); !status.ok()) return status;
    client_.remembered_since_ms =
        std::max(Before(now_ms_, kIssuedAgeMaxMs), is_attempt ? 0 : queue.rewound_at_ms);
    if (id.issued_at_ms <= client_.remembered_since_ms) return Admission::kExpired;
    SessionCache::Entry* const entry =
        cache_ == nullptr ? nullptr : cache_->Add(id.client_id, client_, now_ms_);
    // A client's outcomes are dropped with its row, so all slots of a new client are empty.
    if (entry != nullptr) entry->is_complete = true;
  }
  client_.last_used_ms = now_ms_;
  WriteClient(id.client_id, client_);
  absl::Status status = Enqueue(/*is_new=*/!*known);
  if (!status.ok()) return status;
  return Admission::kAdmitted;
}

absl::StatusOr<bool> SessionTable::FindClient() {
  SessionCache::Entry* const entry = Cached(id_.client_id);
  if (entry != nullptr) {
    entry->admitted_at_ms = now_ms_;
    client_ = entry->client;
    if (!cache_->verifies) return true;
  }
  absl::StatusOr<bool> known = ReadClient(id_.client_id, &client_);
  if (!known.ok()) return known;
  if (entry != nullptr) {
    CHECK(*known && client_.remembered_since_ms == entry->client.remembered_since_ms &&
          client_.last_used_ms == entry->client.last_used_ms)
        << "[H-17] range " << range_id_ << " has cached a client's row that has changed";
  } else if (*known && cache_ != nullptr) {
    cache_->Add(id_.client_id, client_, now_ms_);
  }
  return known;
}

// Queues the client if it is new, and drops idle clients. A call adds at most one client and can
// drop two, so idle clients do not pile up.
absl::Status SessionTable::Enqueue(bool is_new) {
  Queue queue;
  absl::Status status = queue.Read(range_id_, *batch_);
  if (!status.ok()) return status;
  const bool is_due = queue.front < queue.back && queue.due_ms <= now_ms_;
  if (is_due) status = DropIdleClients(&queue);
  if (!status.ok()) return status;
  if (is_new) queue.Push(range_id_, id_.client_id, now_ms_ + kIdleDropMs, batch_);
  if (is_due || is_new) queue.Write(range_id_, batch_);
  return absl::OkStatus();
}

absl::Status SessionTable::DropIdleClients(Queue* queue) {
  for (int i = 0; i < kDropsPerCommandMax; ++i) {
    if (queue->front == queue->back || queue->due_ms > now_ms_) break;
    uint64_t client_id;
    uint64_t due;
    absl::Status status = queue->ReadFront(range_id_, *batch_, &client_id, &due);
    if (!status.ok()) return status;
    Client client;
    absl::StatusOr<bool> known = ReadClient(client_id, &client);
    if (!known.ok()) return known.status();
    if (!*known) return absl::DataLossError("a client in the session queue has no row");
    const uint64_t idle_until = client.last_used_ms + kIdleDropMs;
    if (idle_until <= now_ms_) {
      batch_->Delete(ClientKey(range_id_, client_id));
      if (cache_ != nullptr) cache_->Erase(client_id);
      status = DeleteOutcomes(OutcomesBegin(range_id_, client_id), batch_);
      if (!status.ok()) return status;
    } else {
      queue->Push(range_id_, client_id, idle_until, batch_);
    }
    status = queue->Pop(range_id_, batch_);
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> SessionTable::ReadClient(uint64_t client_id, Client* client) const {
  absl::StatusOr<std::optional<std::string>> row = batch_->Get(ClientKey(range_id_, client_id));
  if (!row.ok()) return row.status();
  if (!row->has_value()) return false;
  absl::Status status = CheckRow(**row, 17, "session client");
  if (!status.ok()) return status;
  client->remembered_since_ms = ReadFixed64(absl::string_view(**row).substr(1));
  client->last_used_ms = ReadFixed64(absl::string_view(**row).substr(9));
  return true;
}

void SessionTable::WriteClient(uint64_t client_id, const Client& client) {
  std::string row(1, kFormat);
  AppendFixed64(client.remembered_since_ms, &row);
  AppendFixed64(client.last_used_ms, &row);
  batch_->Put(ClientKey(range_id_, client_id), std::move(row));
  if (SessionCache::Entry* entry = Cached(client_id)) entry->client = client;
}

absl::StatusOr<SessionTable::LookupResult> SessionTable::Lookup(uint64_t sequence, Operation kind,
                                                                std::string* remembered) {
  SessionCache::Entry* const entry = Cached(id_.client_id);
  if (entry != nullptr && !entry->is_complete && ++entry->reads % kReadsPerScan == 0) {
    ScanSlots(entry);
  }
  const bool is_fresh = ProvesFresh(entry, sequence);
  if (!is_fresh || cache_->verifies) {
    absl::StatusOr<LookupResult> found = ReadSlot(sequence, kind, remembered);
    if (!found.ok()) return found;
    CHECK(!is_fresh || *found == LookupResult::kNew)
        << "[H-17] the cache of range " << range_id_ << " takes a used sequence for fresh";
    if (*found != LookupResult::kNew) return found;
  }
  return id_.issued_at_ms <= client_.remembered_since_ms ? LookupResult::kForgotten
                                                         : LookupResult::kNew;
}

absl::StatusOr<SessionTable::LookupResult> SessionTable::ReadSlot(uint64_t sequence, Operation kind,
                                                                  std::string* remembered) const {
  const absl::StatusOr<std::optional<std::string>> row =
      batch_->Get(OutcomeKey(range_id_, id_.client_id, sequence));
  if (!row.ok()) return row.status();
  if (!row->has_value()) return LookupResult::kNew;
  const absl::string_view bytes = **row;
  absl::Status status = CheckRow(bytes, kOutcomeHeaderBytes, "session outcome");
  if (!status.ok()) return status;
  const uint64_t held = ReadFixed64(bytes.substr(2));
  if (held < sequence) return LookupResult::kNew;
  if (held > sequence) return LookupResult::kForgotten;
  if (static_cast<Operation>(bytes[1]) != kind) return LookupResult::kMismatch;
  *remembered = std::string(bytes.substr(kOutcomeHeaderBytes));
  return LookupResult::kRepeat;
}

// A failure only leaves the entry incomplete. The lookup that needs a damaged row reports it.
void SessionTable::ScanSlots(SessionCache::Entry* entry) const {
  const std::string begin = OutcomesBegin(range_id_, entry->client_id);
  const NoWait no_wait;
  bool is_intact = true;
  const absl::Status status = batch_->ForEachHeadWhile(
      begin, OutcomesEnd(begin), [&](absl::string_view, absl::string_view head, uint64_t) {
        is_intact = CheckRow(head, kOutcomeHeaderBytes, "session outcome").ok();
        if (is_intact) entry->sequences.Add(ReadFixed64(head.substr(2)));
        return is_intact;
      });
  entry->is_complete = status.ok() && is_intact && !no_wait.refused();
}

void SessionTable::Remember(uint64_t sequence, Operation kind, absl::string_view outcome) {
  std::string row;
  row.reserve(kOutcomeHeaderBytes + outcome.size());
  row.push_back(kFormat);
  row.push_back(static_cast<char>(kind));
  AppendFixed64(sequence, &row);
  row.append(outcome.data(), outcome.size());
  batch_->Put(OutcomeKey(range_id_, id_.client_id, sequence), std::move(row));
  if (SessionCache::Entry* entry = Cached(id_.client_id)) entry->sequences.Add(sequence);
}

absl::StatusOr<SessionTable::Clients> SessionTable::ListClients(uint64_t range_id,
                                                                const IndexedBatch& batch) {
  Clients clients;
  absl::Status damage;
  const std::string begin = RangeRowKey(range_id, kSessionClientRow);
  absl::Status status = batch.ForEach(begin, RangeRowKey(range_id, kSessionClientRow + 1),
                                      [&](absl::string_view key, absl::string_view row) {
                                        if (key.size() != begin.size() + 8)
                                          damage = CheckRow("", 1, "session client");
                                        if (damage.ok())
                                          damage = CheckRow(row, 17, "session client");
                                        if (!damage.ok()) return;
                                        clients[ReadFixed64(key.substr(begin.size()))] = {
                                            ReadFixed64(row.substr(1)), ReadFixed64(row.substr(9))};
                                      });
  if (!status.ok()) return status;
  if (!damage.ok()) return damage;
  return clients;
}

// If both ranges use a slot, the higher sequence wins as if it had come last. The lower one is
// forgotten.
absl::Status SessionTable::MergeOutcomes(uint64_t from, uint64_t into, IndexedBatch* batch) {
  const std::string begin = RangeRowKey(from, kSessionOutcomeRow);
  const std::string own = RangeRowKey(into, kSessionOutcomeRow);
  std::vector<std::pair<std::string, std::string>> rows;
  absl::Status status = batch->ForEach(
      begin, RangeRowKey(from, kSessionOutcomeRow + 1),
      [&](absl::string_view key, absl::string_view row) {
        rows.emplace_back(absl::StrCat(own, key.substr(begin.size())), std::string(row));
      });
  if (!status.ok()) return status;
  for (const auto& [key, row] : rows) {
    status = CheckRow(row, kOutcomeHeaderBytes, "session outcome");
    if (!status.ok()) return status;
  }
  if (rows.empty()) return absl::OkStatus();
  // The event loop waits for these reads. A scan reads each block once, while gets fill no blocks
  // and would go to the disk for each row.
  absl::Status damage;
  auto next = rows.begin();
  status = batch->ForEachWhile(
      rows.front().first, RangeRowKey(into, kSessionOutcomeRow + 1),
      [&](absl::string_view key, absl::string_view held) {
        while (next != rows.end() && next->first < key) ++next;
        if (next == rows.end()) return false;
        if (next->first != key) return true;
        damage = CheckRow(held, kOutcomeHeaderBytes, "session outcome");
        if (!damage.ok()) return false;
        std::string& row = next->second;
        if (AreReceiptsOfOneRecord(held, row)) {
          JoinReceipts(held, &row);
        } else if (ReadFixed64(held.substr(2)) >= ReadFixed64(absl::string_view(row).substr(2))) {
          row.clear();  // The held outcome stays.
        }
        return true;
      });
  if (!status.ok()) return status;
  if (!damage.ok()) return damage;
  for (auto& [key, row] : rows) {
    if (!row.empty()) batch->Put(std::move(key), std::move(row));
  }
  return absl::OkStatus();
}

// No request runs again after a merge. Suppose that one of the two ranges has executed sequence s
// of client c. There are three cases.
// - The range still has the outcome. After the merge the slot holds s, or a higher sequence, which
//   proves that s was forgotten.
// - The range has c but not the outcome. Then the slot holds a higher sequence, or s was issued no
//   later than remembered_since_ms. The merge keeps the higher value of each.
// - The range dropped c at a time V, no later than the time M of the merge. Then s was issued no
//   later than V - kIssuedAgeMaxMs (see kIdleDropMs). If neither range has c, c is admitted anew
//   after M, when s is too old. If the other range has c, the merge raises remembered_since_ms to M
//   - kIssuedAgeMaxMs. Without that step, s would look new if c had kept using the other range
//   since before s.
absl::Status SessionTable::Merge(uint64_t from, uint64_t into, uint64_t version,
                                 IndexedBatch* batch) {
  const absl::StatusOr<Clients> theirs = ListClients(from, *batch);
  if (!theirs.ok()) return theirs.status();
  const absl::StatusOr<Clients> ours = ListClients(into, *batch);
  if (!ours.ok()) return ours.status();
  const uint64_t now_ms = version >> 16;
  const uint64_t unknown_since_ms = Before(now_ms, kIssuedAgeMaxMs);
  Queue queue;
  if (absl::Status status = queue.Read(into, *batch); !status.ok()) return status;
  SessionTable table(RangeScope{into}, version, batch);
  for (const auto& [id, client] : *ours) {
    Client merged = client;
    const auto other = theirs->find(id);
    merged.remembered_since_ms =
        std::max(client.remembered_since_ms,
                 other == theirs->end() ? unknown_since_ms : other->second.remembered_since_ms);
    if (other != theirs->end()) {
      merged.last_used_ms = std::max(client.last_used_ms, other->second.last_used_ms);
    }
    table.WriteClient(id, merged);
  }
  for (const auto& [id, client] : *theirs) {
    if (ours->count(id) != 0) continue;
    Client merged = client;
    merged.remembered_since_ms = std::max(client.remembered_since_ms, unknown_since_ms);
    table.WriteClient(id, merged);
    // No entry is due later than this, so the queue stays in order.
    queue.Push(into, id, now_ms + kIdleDropMs, batch);
  }
  Queue absorbed;
  if (absl::Status status = absorbed.Read(from, *batch); !status.ok()) return status;
  queue.rewound_at_ms = std::max(queue.rewound_at_ms, absorbed.rewound_at_ms);
  if (!theirs->empty() || absorbed.rewound_at_ms != 0) queue.Write(into, batch);
  return MergeOutcomes(from, into, batch);
}

// Every client counts as used just now, and is queued anew.
absl::Status SessionTable::Rewind() {
  if (cache_ != nullptr) cache_->Clear();  // Its times lie in the future.
  const absl::StatusOr<Clients> clients = ListClients(range_id_, *batch_);
  if (!clients.ok()) return clients.status();
  batch_->DeleteRange(RangeRowKey(range_id_, kSessionQueueEntryRow),
                      RangeRowKey(range_id_, kSessionQueueEntryRow + 1));
  Queue queue;
  queue.rewound_at_ms = now_ms_;
  for (const auto& [id, client] : *clients) {
    WriteClient(id, {std::min(client.remembered_since_ms, now_ms_), now_ms_});
    queue.Push(range_id_, id, now_ms_ + kIdleDropMs, batch_);
  }
  queue.Write(range_id_, batch_);
  return absl::OkStatus();
}

}  // namespace rasputin::kv
