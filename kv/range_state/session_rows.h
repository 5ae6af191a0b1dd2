// The keys of a session table, the rows of its slots, and its queue of clients.
//
// "Formats" in kv/README.md gives the bytes. A damaged row is DATA_LOSS. The functions keep no
// state, and the types are plain values.

#ifndef RASPUTIN_KV_RANGE_STATE_SESSION_ROWS_H_
#define RASPUTIN_KV_RANGE_STATE_SESSION_ROWS_H_

#include <cstdint>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "kv/engine/engine.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/command.h"

namespace rasputin::kv {

// Behind its slots, a client has this many for the whole form of outcomes that are kept
// brief [H-22].
inline constexpr uint64_t kSessionValueSlots = 64;

KeySpan SessionSpan(uint64_t range_id);
KeySpan SessionSpan(uint64_t range_id, uint8_t row_kind);
std::string SessionClientKey(uint64_t range_id, uint64_t client_id);
std::string SessionSlotKey(uint64_t range_id, uint64_t client_id, uint64_t sequence);
std::string SessionValueSlotKey(uint64_t range_id, uint64_t client_id, uint64_t sequence);
// Covers both kinds of slots.
KeySpan SessionSlotSpan(uint64_t range_id, uint64_t client_id);

struct SessionSlot {
  // The outcome points into `row`. The head of a row is enough for the other fields.
  static absl::StatusOr<SessionSlot> Decode(absl::string_view row);
  std::string Encode() const;

  Operation kind = Operation::kNone;
  uint64_t sequence = 0;
  absl::string_view outcome;
  uint32_t fingerprint = 0;  // [H-26] It is 0 if it is not known.
};

// Lists the clients in the order in which they are checked for being idle. Every client with a row
// has one entry, which holds the time of its next check. Entries are numbered [front, back).
struct SessionQueue {
  static std::string KeyOf(uint64_t range_id);
  static absl::StatusOr<SessionQueue> Read(uint64_t range_id, const IndexedBatch& batch);

  bool IsDue(uint64_t now_ms) const { return front < back && due_ms <= now_ms; }
  // `Batch` is an IndexedBatch or an EngineBatch. Write must follow the changes.
  template <typename Batch>
  void Push(uint64_t client_id, uint64_t due, Batch* batch) {
    batch->Put(EntryKey(back), EncodeEntry(client_id, due));
    if (front == back) due_ms = due;
    ++back;
  }
  template <typename Batch>
  void Write(Batch* batch) const {
    batch->Put(KeyOf(range_id), Encode());
  }
  // Takes the front entry, which must exist, and returns its client.
  absl::StatusOr<uint64_t> Pop(IndexedBatch* batch);

  uint64_t range_id = 0;
  uint64_t front = 0;
  uint64_t back = 0;
  uint64_t due_ms = 0;         // When the front entry is due, if there is one.
  uint64_t rewound_at_ms = 0;  // The time of the last rewind. The row lacks it while it is 0.

 private:
  static std::string EncodeEntry(uint64_t client_id, uint64_t due);
  std::string EntryKey(uint64_t number) const;
  std::string Encode() const;
  // Returns the client and the due time.
  absl::StatusOr<std::pair<uint64_t, uint64_t>> ReadFront(const IndexedBatch& batch) const;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_RANGE_STATE_SESSION_ROWS_H_
