// Where in the engine no row lies, as scans have found out by passing what was deleted.
//
// The engine passes deleted entries one by one until it has compacted them away. A worker that
// looks for the next job of a queue begins before all that were done, every time: so what one scan
// has passed the next ones leave out. True of the engine's newest state as long as it is told of
// every row that is written (turn.h). Bounded; forgetting is always right. Not thread-safe.

#ifndef RASPUTIN_KV_ENGINE_EMPTY_SPANS_H_
#define RASPUTIN_KV_ENGINE_EMPTY_SPANS_H_

#include <cstddef>
#include <functional>
#include <map>
#include <string>

#include "absl/strings/string_view.h"

namespace rasputin::kv {

class EmptySpans {
 public:
  // Beyond it all are forgotten.
  static constexpr size_t kSpansMax = 256;

  // No row lies in [begin, end), keys of the engine.
  void Add(absl::string_view begin, absl::string_view end);
  // The first key at or behind `key` where a row may lie. Valid until the next change.
  absl::string_view Skip(absl::string_view key) const;
  // A row was written.
  void OnPut(absl::string_view key);
  void Clear() { spans_.clear(); }
  size_t size() const { return spans_.size(); }

 private:
  std::map<std::string, std::string, std::less<>> spans_;  // Begin to end; apart from each other.
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_EMPTY_SPANS_H_
