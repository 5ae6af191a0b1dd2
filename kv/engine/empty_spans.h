// A cache of key spans in which scans have found only deleted entries, or rows that have expired
// for every reader.
//
// The engine steps over deleted entries one by one until a compaction removes them. A worker that
// scans a queue for its next job would step over all finished jobs every time. With this cache,
// later scans skip that span. The cache is correct for the engine's newest state as long as OnPut
// is called for every row written; IndexedBatch does that. Dropping a span is always safe. Not
// thread-safe.

#ifndef RASPUTIN_KV_ENGINE_EMPTY_SPANS_H_
#define RASPUTIN_KV_ENGINE_EMPTY_SPANS_H_

#include <cstddef>
#include <functional>
#include <map>
#include <string>

#include "absl/strings/string_view.h"

namespace rasputin::kv {

// Behind a byte with which no engine key begins, the cache also holds *dead* spans, in which no row
// lives for this or any later command. Unlike the spans of scans, they include a batch's pending
// edits. IndexedBatch notes deleted rows there, and kv/txn/judge.cc notes expired ones.
inline std::string DeadSpanKey(absl::string_view key) {
  return std::string(1, '\xff').append(key.data(), key.size());
}

class EmptySpans {
 public:
  // The cache is cleared when it would grow beyond this many spans.
  static constexpr size_t kSpansMax = 256;

  // Records that no row lies between the engine keys [begin, end).
  void Add(absl::string_view begin, absl::string_view end);
  // Returns the first key at or after `key` where a row may lie. The result is valid until the
  // cache changes.
  absl::string_view Skip(absl::string_view key) const;
  // Records that a row was written at `key`.
  void OnPut(absl::string_view key);
  // Works like OnPut(DeadSpanKey(key)), but allocates nothing for a key outside of the dead spans.
  void OnPendingPut(absl::string_view key);
  void Clear() { spans_.clear(); }
  size_t size() const { return spans_.size(); }
  // Counts the spans that were ever added.
  size_t added() const { return added_; }

 private:
  // Maps the begin of each span to its end. The spans do not touch each other.
  std::map<std::string, std::string, std::less<>> spans_;
  size_t added_ = 0;
  std::string dead_key_ = DeadSpanKey("");  // OnPendingPut uses its memory again.
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_EMPTY_SPANS_H_
