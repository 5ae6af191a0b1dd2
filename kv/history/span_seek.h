// Seeks an iterator without stepping over the same long run of deleted rows again and again.
//
// A read that is repeated after a timeout then begins where the last one got to. The function is
// for reads of the engine's newest state, and is not thread-safe.

#ifndef RASPUTIN_KV_HISTORY_SPAN_SEEK_H_
#define RASPUTIN_KV_HISTORY_SPAN_SEEK_H_

#include <string>

#include "absl/strings/string_view.h"
#include "kv/engine/empty_spans.h"
#include "kv/engine/engine.h"

namespace rasputin::kv {

// Works like `rows->Seek(key)`, but skips what `empty` knows. If the iterator pauses, the span that
// it has crossed is added there. `empty` may be null.
inline void SeekPastEmptySpans(absl::string_view key, EmptySpans* empty, EngineIterator* rows) {
  if (empty == nullptr) return rows->Seek(key);
  const absl::string_view from = empty->Skip(key);
  rows->Seek(from);
  if (!rows->Valid()) empty->Add(std::string(from), rows->paused_at());
}

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_HISTORY_SPAN_SEEK_H_
