// Keeps what one replica knows of the session rows of its range's recent clients.
//
// With it, a fresh request id needs no read of the engine. The cache never changes a result: it
// holds copies of client rows, and proves that a sequence is in no slot. It includes pending edits,
// so its owner must clear it when those are rolled back, or when session rows change other than
// through a SessionTable that has it. It allocates nothing before its first client, and at most
// 2.5 KiB. Replicas share nothing through it. It is not thread-safe.

#ifndef RASPUTIN_KV_RANGE_STATE_SESSION_CACHE_H_
#define RASPUTIN_KV_RANGE_STATE_SESSION_CACHE_H_

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace rasputin::kv {

// The row of a client in the session table.
struct SessionClient {
  uint64_t remembered_since_ms = 0;  // A request issued then or before may be forgotten.
  uint64_t last_used_ms = 0;
};

// The highest sequence in a client's slots, and which of those just below it were used. It works
// like the anti-replay window of IPsec (RFC 4303), since requests overtake each other.
class SequenceWindow {
 public:
  // It must not exceed the number of slots, or a higher sequence could have taken the slot.
  static constexpr size_t kWidth = 256;

  void Add(uint64_t sequence);
  // Returns true if the slot of `sequence` surely holds neither it nor a higher one.
  bool IsFresh(uint64_t sequence) const;

 private:
  uint64_t highest_ = 0;
  std::bitset<kWidth> used_;  // Bit i stands for `highest_ - i`.
};

class SessionCache {
 public:
  static constexpr size_t kClientsMax = 32;
  // A client keeps its place for so long after its last request. If more clients take turns than
  // there are places, some of them stay cached instead of all evicting each other.
  static constexpr uint64_t kKeptMs = 10 * 1000;

  struct Entry {
    uint64_t client_id = 0;
    SessionClient client;
    uint64_t admitted_at_ms = 0;
    uint32_t reads = 0;        // Counts the lookups that had to read while it was not complete.
    bool is_complete = false;  // `sequences` covers all slots. Otherwise it proves nothing.
    SequenceWindow sequences;
  };

  // Returns null if the client is not cached. An entry is valid until the next Add, Erase or Clear.
  Entry* Find(uint64_t client_id);
  const Entry* Find(uint64_t client_id) const;
  // Makes an entry for a client that has none. Returns null if no place is free.
  Entry* Add(uint64_t client_id, const SessionClient& client, uint64_t now_ms);
  void Erase(uint64_t client_id);
  void Clear() { entries_ = std::vector<Entry>(); }
  size_t size() const { return entries_.size(); }

  // If set, the table reads the rows all the same, and CHECKs each cached answer against them.
  bool verifies = false;

 private:
  std::vector<Entry> entries_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_RANGE_STATE_SESSION_CACHE_H_
