// See session_table.h.

#include "kv/range_state/session_table.h"

#include <glog/logging.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "kv/engine/no_wait.h"
#include "kv/format/fingerprint.h"
#include "kv/range_state/brief_outcome.h"
#include "kv/range_state/session_rows.h"

namespace rasputin::kv {
namespace {

// A command that is not `bounded` checks so many clients for being idle. It adds at most one.
constexpr int kChecksPerCommand = 2;
// A sweep ends once it has checked so many clients, or looked at so many slots of active ones.
constexpr int kChecksPerSweep = 128;
constexpr uint64_t kSlotsPerSweep = kSessionSlots;
// A scan of a client's slots costs about as much as this many lookups that read.
constexpr uint32_t kReadsPerScan = 32;

static_assert(SequenceWindow::kWidth <= kSessionSlots);

bool ProvesFresh(const SessionCache::Slots* slots, uint64_t sequence) {
  return slots != nullptr && slots->is_complete && slots->sequences.IsFresh(sequence);
}

// Votes and receipts are written again, and a merge joins the receipts in the slots.
bool IsFinalOutcome(Operation kind) { return !HasTrait(kind, Trait::kRevisable); }

// A range deletion slows all reads and hastens a flush, and each OTLP export is a client with few
// outcomes. So those are deleted singly.
absl::Status DeleteSlots(KeySpan span, IndexedBatch* batch) {
  constexpr size_t kSingleDeletionsMax = 8;
  std::vector<std::string> keys;
  absl::Status status =
      batch->ForEachWhile(span.begin, span.end, [&keys](absl::string_view key, absl::string_view) {
        keys.emplace_back(key);
        return keys.size() <= kSingleDeletionsMax;
      });
  if (keys.size() > kSingleDeletionsMax) {
    batch->DeleteRange(std::move(span.begin), std::move(span.end));
  } else {
    for (std::string& key : keys) batch->Delete(std::move(key));
  }
  return status;
}

}  // namespace

SessionTable::SessionTable(const RangeScope& scope, uint64_t version, IndexedBatch* batch)
    : range_id_(scope.range_id),
      now_ms_(version >> 16),
      bounded_(scope.bounded),
      unconfirmed_ms_(scope.unconfirmed_ms),
      lead_ms_(scope.lead_ms),
      batch_(batch),
      cache_(scope.sessions) {}

void SessionTable::ListReads(const RequestId& id, absl::Span<const uint32_t> positions,
                             std::vector<std::string>* keys) const {
  const std::string* const row = cache_ == nullptr ? nullptr : cache_->Find(id.client_id);
  SessionClient client;
  if (row == nullptr || !client.Decode(*row).ok()) {
    keys->push_back(SessionClientKey(range_id_, id.client_id));
    client.has_unlisted = !bounded_ || id.acked_below == 0;  // That is the usual case.
  }
  if (row == nullptr || (!bounded_ && now_ms_ >= client.last_used_ms + kLastUsedGrainMs)) {
    keys->push_back(SessionQueue::KeyOf(range_id_));
  }
  if (!client.has_unlisted) return;
  const SessionCache::Slots* const slots = CachedSlots(id.client_id);
  for (const uint32_t position : positions) {
    const uint64_t sequence = id.sequence + position;
    if (ProvesFresh(slots, sequence)) continue;
    keys->push_back(SessionSlotKey(range_id_, id.client_id, sequence));
  }
}

absl::StatusOr<SessionTable::Admission> SessionTable::Admit(const RequestId& id, bool is_attempt) {
  if (id.issued_at_ms > now_ms_ + unconfirmed_ms_ + kClockAheadMaxMs) return Admission::kClockAhead;
  const bool is_open = has_client_ && id.client_id == id_.client_id;
  if (!is_open) Save();
  id_ = id;
  absl::Status status;
  if (!is_open) {
    const absl::StatusOr<bool> known = FindClient();
    if (!known.ok()) return known.status();
    has_client_ = *known;
    status = *known ? RefreshClient() : CreateClient(is_attempt);
    if (!status.ok()) return status;
    if (!has_client_) return Admission::kExpired;
  }
  // [T-70] Without this, the client would be dropped while a repeat still looks new.
  if (unconfirmed_ms_ != 0 &&
      id.issued_at_ms > client_.last_used_ms + kLastUsedGrainMs + kClockAheadMaxMs) {
    client_.last_used_ms = id.issued_at_ms;
    is_dirty_ = true;
  }
  if (bounded_ && id.acked_below > client_.acked_below()) {
    client_.Acknowledge(id.acked_below,
                        [&](uint64_t sequence) { status.Update(FreeSlot(sequence)); });
    if (!status.ok()) return status;
  }
  if (!defers_) Save();
  return Admission::kAdmitted;
}

absl::StatusOr<bool> SessionTable::FindClient() {
  const std::string* const cached = cache_ == nullptr ? nullptr : cache_->Find(id_.client_id);
  std::optional<std::string> row;
  if (cached == nullptr || cache_->verifies) {
    auto stored = batch_->Get(SessionClientKey(range_id_, id_.client_id));
    if (!stored.ok()) return stored.status();
    row = *std::move(stored);
    CHECK(cached == nullptr || row == *cached)
        << "[H-17] range " << range_id_ << " has cached a client's row that has changed";
    if (!row.has_value()) return false;
  }
  const absl::Status status = client_.Decode(cached != nullptr ? *cached : *row);
  if (!status.ok()) return status;
  if (cached == nullptr && cache_ != nullptr) {
    cache_->Put(id_.client_id, *row, client_.has_unlisted);
  }
  return true;
}

absl::Status SessionTable::CreateClient(bool is_attempt) {
  absl::StatusOr<SessionQueue> queue = SessionQueue::Read(range_id_, *batch_);
  if (!queue.ok()) return queue.status();
  client_ = SessionClient();
  client_.remembered_since_ms =
      std::max(now_ms_ - std::min(now_ms_, kIssuedAgeMaxMs), is_attempt ? 0 : queue->rewound_at_ms);
  if (id_.issued_at_ms <= client_.remembered_since_ms) return absl::OkStatus();
  client_.last_used_ms = now_ms_;
  // A client's outcomes are dropped with its row, so all slots of a new client are empty.
  client_.has_unlisted = !bounded_ || id_.acked_below == 0;
  has_client_ = is_dirty_ = true;
  if (client_.has_unlisted) {
    Save();
    if (SessionCache::Slots* slots = CachedSlots(id_.client_id)) slots->is_complete = true;
  }
  absl::Status status = CheckDueClients(bounded_ ? 0 : kChecksPerCommand, &*queue);
  queue->Push(id_.client_id, now_ms_ + kIdleDropMs, batch_);
  queue->Write(batch_);
  return status;
}

absl::Status SessionTable::RefreshClient() {
  if (now_ms_ < client_.last_used_ms + kLastUsedGrainMs) return absl::OkStatus();
  client_.last_used_ms = now_ms_;
  is_dirty_ = true;
  if (bounded_) return absl::OkStatus();
  Save();  // The client may be due itself.
  return CheckQueue(kChecksPerCommand).status();
}

// A higher sequence that has taken the slot is not acknowledged.
absl::Status SessionTable::FreeSlot(uint64_t sequence) {
  is_dirty_ = true;
  std::string key = SessionSlotKey(range_id_, id_.client_id, sequence);
  if (client_.has_unlisted) {
    const absl::StatusOr<std::optional<ValueHead>> head = batch_->GetHead(key);
    if (!head.ok() || !head->has_value()) return head.status();
    const absl::StatusOr<SessionSlot> slot = SessionSlot::Decode((*head)->bytes);
    if (!slot.ok() || slot->sequence != sequence) return slot.status();
  }
  batch_->Delete(std::move(key));
  return absl::OkStatus();
}

void SessionTable::Save() {
  if (std::exchange(is_dirty_, false)) WriteClient(id_.client_id, client_);
}

void SessionTable::WriteClient(uint64_t client_id, const SessionClient& client) {
  std::string row = client.Encode();
  if (cache_ != nullptr) cache_->Put(client_id, row, client.has_unlisted);
  batch_->Put(SessionClientKey(range_id_, client_id), std::move(row));
}

absl::StatusOr<SessionTable::LookupResult> SessionTable::Lookup(uint64_t sequence, Operation kind,
                                                                std::string* remembered,
                                                                uint32_t fingerprint) {
  if (sequence < client_.acked_below()) return LookupResult::kForgotten;
  const SessionClient::Run* const run = client_.Find(sequence);
  if (run != nullptr && !run->in_slots()) {
    if (run->kind != kind || FingerprintsDiffer(client_.FingerprintOf(sequence), fingerprint)) {
      return LookupResult::kMismatch;
    }
    *remembered = run->outcome;
    return LookupResult::kRepeat;
  }
  const bool is_fresh = run == nullptr && IsInNoSlot(sequence);
  if (!is_fresh || (cache_ != nullptr && cache_->verifies)) {
    absl::StatusOr<LookupResult> found =
        ReadSlot(SessionSlotKey(range_id_, id_.client_id, sequence), sequence, kind, fingerprint,
                 remembered);
    if (!found.ok()) return found;
    CHECK(!is_fresh || *found == LookupResult::kNew)
        << "[H-17] the cache of range " << range_id_ << " takes a used sequence for fresh";
    if (*found == LookupResult::kRepeat && client_.has_unlisted && IsFinalOutcome(kind)) {
      const std::string key = SessionValueSlotKey(range_id_, id_.client_id, sequence);
      if (auto whole = ReadSlot(key, sequence, kind, 0, remembered); !whole.ok()) return whole;
    }
    if (*found != LookupResult::kNew) return found;
    if (run != nullptr) return absl::DataLossError("a session lists an outcome that is missing");
  }
  return id_.issued_at_ms <= client_.remembered_since_ms ? LookupResult::kForgotten
                                                         : LookupResult::kNew;
}

bool SessionTable::IsInNoSlot(uint64_t unlisted_sequence) {
  if (!client_.has_unlisted) return true;
  SessionCache::Slots* const slots = CachedSlots(id_.client_id);
  if (slots != nullptr && !slots->is_complete && ++slots->reads % kReadsPerScan == 0) {
    ScanSlots(slots);
  }
  return ProvesFresh(slots, unlisted_sequence);
}

absl::StatusOr<SessionTable::LookupResult> SessionTable::ReadSlot(const std::string& key,
                                                                  uint64_t sequence, Operation kind,
                                                                  uint32_t fingerprint,
                                                                  std::string* remembered) const {
  const absl::StatusOr<std::optional<std::string>> row = batch_->Get(key);
  if (!row.ok()) return row.status();
  if (!row->has_value()) return LookupResult::kNew;
  const absl::StatusOr<SessionSlot> slot = SessionSlot::Decode(**row);
  if (!slot.ok()) return slot.status();
  if (slot->sequence < sequence) return LookupResult::kNew;
  if (slot->sequence > sequence) return LookupResult::kForgotten;
  if (slot->kind != kind || FingerprintsDiffer(slot->fingerprint, fingerprint)) {
    return LookupResult::kMismatch;
  }
  *remembered = std::string(slot->outcome);
  return LookupResult::kRepeat;
}

absl::Status SessionTable::ForEachSlot(uint64_t client_id, SlotVisitor visit) const {
  const KeySpan span = SessionSlotSpan(range_id_, client_id);
  absl::Status damage;
  const absl::Status status = batch_->ForEachHeadWhile(
      span.begin, span.end, [&](absl::string_view key, absl::string_view head, uint64_t) {
        const absl::StatusOr<SessionSlot> slot = SessionSlot::Decode(head);
        damage = slot.status();
        if (slot.ok()) visit(key, slot->sequence);
        return slot.ok();
      });
  return status.ok() ? damage : status;
}

// A failure only leaves the knowledge incomplete. The lookup that needs a damaged row reports it.
void SessionTable::ScanSlots(SessionCache::Slots* slots) const {
  const NoWait no_wait;
  const absl::Status status = ForEachSlot(
      id_.client_id, [slots](absl::string_view, uint64_t held) { slots->sequences.Add(held); });
  slots->is_complete = status.ok() && !no_wait.refused();
}

void SessionTable::Remember(uint64_t sequence, Operation kind, absl::string_view outcome,
                            uint32_t fingerprint) {
  is_dirty_ |= client_.acked_below() != 0;
  if (!client_.CanList(sequence)) {
    client_.has_unlisted = true;
    std::string brief;
    if (bounded_ && outcome.size() > kUnlistedOutcomeBytesMax) brief = BriefOutcome(kind, outcome);
    if (!brief.empty() && brief.size() < outcome.size()) {
      batch_->Put(SessionValueSlotKey(range_id_, id_.client_id, sequence),
                  SessionSlot{kind, sequence, outcome}.Encode());
      outcome = brief;
    }
    WriteSlot({kind, sequence, outcome, fingerprint});
  } else if (!IsFinalOutcome(kind) || !client_.Hold(sequence, kind, outcome, fingerprint)) {
    client_.ListInSlot(sequence);
    WriteSlot({kind, sequence, outcome, fingerprint});
  }
  if (!defers_) Save();
}

void SessionTable::WriteSlot(const SessionSlot& slot) {
  batch_->Put(SessionSlotKey(range_id_, id_.client_id, slot.sequence), slot.Encode());
  if (SessionCache::Slots* slots = CachedSlots(id_.client_id)) slots->sequences.Add(slot.sequence);
}

absl::StatusOr<bool> SessionTable::Sweep() { return CheckQueue(kChecksPerSweep); }

absl::StatusOr<bool> SessionTable::CheckQueue(int clients_max) {
  absl::StatusOr<SessionQueue> queue = SessionQueue::Read(range_id_, *batch_);
  if (!queue.ok()) return queue.status();
  if (!queue->IsDue(now_ms_)) return false;
  if (absl::Status status = CheckDueClients(clients_max, &*queue); !status.ok()) return status;
  queue->Write(batch_);
  return queue->IsDue(now_ms_);
}

absl::Status SessionTable::CheckDueClients(int clients_max, SessionQueue* queue) {
  uint64_t slots_seen = 0;
  for (int i = 0; i < clients_max && slots_seen < kSlotsPerSweep && queue->IsDue(now_ms_); ++i) {
    const absl::StatusOr<uint64_t> id = queue->Pop(batch_);
    if (!id.ok()) return id.status();
    const auto row = batch_->Get(SessionClientKey(range_id_, *id));
    if (!row.ok()) return row.status();
    if (!row->has_value()) return absl::DataLossError("a client in the session queue has no row");
    SessionClient client;
    absl::Status status = client.Decode(**row);
    if (!status.ok()) return status;
    const uint64_t idle_until = client.last_used_ms + kIdleDropMs;
    if (idle_until <= now_ms_) {
      batch_->Delete(SessionClientKey(range_id_, *id));
      if (cache_ != nullptr) cache_->Erase(*id);
      if (client.UsesSlots()) status = DeleteSlots(SessionSlotSpan(range_id_, *id), batch_);
    } else {
      // [T-70] A client that is dated ahead must not hold up those behind it.
      queue->Push(*id, bounded_ ? std::min(idle_until, now_ms_ + kIdleDropMs) : idle_until, batch_);
      if (bounded_) status = FreeUnlistedSlots(*id, std::move(client), &slots_seen);
    }
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status SessionTable::FreeUnlistedSlots(uint64_t client_id, SessionClient client,
                                             uint64_t* slots_seen) {
  if (!client.has_unlisted || client.acked_below() == 0) return absl::OkStatus();
  client.has_unlisted = false;
  std::vector<std::string> acknowledged;
  absl::Status status = ForEachSlot(client_id, [&](absl::string_view key, uint64_t sequence) {
    ++*slots_seen;
    const SessionClient::Run* const run = client.Find(sequence);
    if (sequence < client.acked_below()) {
      acknowledged.emplace_back(key);
    } else if (run == nullptr || !run->in_slots()) {
      client.has_unlisted = true;
    }
  });
  if (!status.ok()) return status;
  for (std::string& key : acknowledged) batch_->Delete(std::move(key));
  WriteClient(client_id, client);
  return status;
}

}  // namespace rasputin::kv
