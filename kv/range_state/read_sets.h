// Remembers what long interactive transactions have read in one range, until that changes [T-118].
//
// A set only grows, and ends with the first write or write lock that meets it. So if it still
// exists, nothing in it has changed since it was added. Any set may also end for no reason. Sets
// are not replicated, and no command's result depends on them. Keys are users' keys, and an empty
// `end` is the end of the collection. Not thread-safe.

#ifndef RASPUTIN_KV_RANGE_STATE_READ_SETS_H_
#define RASPUTIN_KV_RANGE_STATE_READ_SETS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <string>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "absl/strings/string_view.h"

namespace rasputin::kv {

class ReadSets {
 private:
  struct Set {
    ReadSets* owner = nullptr;
    uint64_t id = 0;
    uint64_t bytes = 0;
    uint32_t idle_writes = 0;  // Counts the range's writes since the set was last used.
    absl::flat_hash_set<uint64_t> key_hashes;
    // Maps each start to its end. The intervals do not touch each other.
    std::map<std::string, std::string, std::less<>> intervals;
  };

 public:
  // What the ranges of a store share. It must outlive their sets.
  struct Memory {
    uint64_t bytes_max = 8 << 20;
    uint64_t seed = 0;  // The ids come from it, so it must differ between stores and starts.
    uint64_t bytes = 0;
    std::list<Set> by_use;  // The first was unused for longest.
  };

  static constexpr size_t kSetsMax = 128;
  // Nobody says when a transaction is over, and each write looks at each set. After this many
  // writes, a set has cost about as much as checking its reads again.
  static constexpr uint32_t kIdleWritesMax = 16384;

  ReadSets() = default;
  ReadSets(const ReadSets&) = delete;
  ReadSets& operator=(const ReadSets&) = delete;
  ~ReadSets() { Clear(); }

  // Without this, no set begins. Call it before anything else.
  void SetMemory(Memory* memory) { memory_ = memory; }

  // Returns the id of a new, empty set. No set has the id 0.
  uint64_t Begin();
  bool Has(uint64_t id) const { return Find(id) != sets_.size(); }
  // These do nothing if the set has ended.
  void AddKey(uint64_t id, absl::string_view key);
  void AddInterval(uint64_t id, std::string start, std::string end);

  // Call this for each key that is written, deleted or gets a write lock.
  void OnWrite(absl::string_view key) {
    if (!sets_.empty()) EndThoseWith(key);
  }
  // Call this if the rows or the bounds change in any other way.
  void Clear();

 private:
  // Returns the position in `sets_`, or its size.
  size_t Find(uint64_t id) const;
  // Notes that the set was used and has grown by `bytes`, and keeps the limits.
  void Use(size_t position, uint64_t bytes);
  void End(size_t position);
  void EndThoseWith(absl::string_view key);

  Memory* memory_ = nullptr;
  std::vector<std::list<Set>::iterator> sets_;  // The last was used most recently.
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_RANGE_STATE_READ_SETS_H_
