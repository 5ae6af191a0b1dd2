// Keeps what one replica knows of the session rows of its range's recent clients.
//
// With it, a fresh request id needs no read of the engine. The cache never changes a result: it
// holds copies of client rows, and proves that a sequence is in no slot. It includes pending edits,
// so its owner must clear it when those are rolled back, or when session rows change other than
// through a SessionTable that has it. It allocates nothing before its first client. The caches of a
// store share a budget, and may be used in different threads. One cache is not thread-safe.

#ifndef RASPUTIN_KV_RANGE_STATE_SESSION_CACHE_H_
#define RASPUTIN_KV_RANGE_STATE_SESSION_CACHE_H_

#include <atomic>
#include <bitset>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "absl/container/flat_hash_map.h"

namespace rasputin::kv {

// The memory of all caches of a store. While it is used up, no further client is cached. So if more
// clients take turns than fit, some stay cached instead of all evicting each other.
struct SessionBudget {
  const uint64_t bytes_max;
  std::atomic<uint64_t> bytes{0};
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
  // What is known of the slots of a client whose row does not list them all.
  struct Slots {
    uint32_t reads = 0;        // Counts the lookups that had to read while it was not complete.
    bool is_complete = false;  // `sequences` covers all slots. Otherwise it proves nothing.
    SequenceWindow sequences;
  };

  SessionCache() = default;
  ~SessionCache() { Clear(); }
  SessionCache(const SessionCache&) = delete;
  SessionCache& operator=(const SessionCache&) = delete;

  // These return null for what is not cached. A result is valid until the cache changes.
  const std::string* Find(uint64_t client_id);
  Slots* FindSlots(uint64_t client_id);
  // Keeps a copy of the client's row, or forgets the client if the budget has no room for it.
  void Put(uint64_t client_id, const std::string& row, bool with_slots);
  void Erase(uint64_t client_id);
  // Forgets the clients that were not used since the last call.
  void Age();
  void Clear();
  size_t size() const { return entries_ == nullptr ? 0 : entries_->size(); }

  // It must be set first, and outlive the cache. Without it, nothing is cached.
  SessionBudget* budget = nullptr;
  // If set, the table reads the rows all the same, and CHECKs each cached answer against them.
  bool verifies = false;

 private:
  struct Entry {
    std::string row;
    std::unique_ptr<Slots> slots;
    uint32_t charged_bytes = 0;
    bool is_used = true;
  };
  using Entries = absl::flat_hash_map<uint64_t, Entry>;

  Entry* FindEntry(uint64_t client_id);

  std::unique_ptr<Entries> entries_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_RANGE_STATE_SESSION_CACHE_H_
