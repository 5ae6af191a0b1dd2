// The range deletions of a memtable, cut into spans that do not overlap.
//
// Each span has the sequence of the newest deletion that covers it. The class is a plain value that
// does not own the bytes of its keys, so a copy is cheap.

#ifndef RASPUTIN_KV_ENGINE_DELETED_SPANS_H_
#define RASPUTIN_KV_ENGINE_DELETED_SPANS_H_

#include <cstdint>
#include <vector>

#include "absl/strings/string_view.h"

namespace rasputin::kv {

class DeletedSpans {
 public:
  struct Span {
    absl::string_view begin;
    absl::string_view end;  // Exclusive, and greater than `begin`.
    uint64_t sequence = 0;
  };

  // Adds a deletion that is newer than all others.
  void Add(const Span& deleted);
  // Returns the span that contains `key`, or null.
  const Span* Find(absl::string_view key) const {
    if (spans_.empty()) return nullptr;
    const auto span = FirstEndingAfter(key);
    return span != spans_.end() && span->begin <= key ? &*span : nullptr;
  }
  const std::vector<Span>& spans() const { return spans_; }  // In key order.

 private:
  std::vector<Span>::const_iterator FirstEndingAfter(absl::string_view key) const;

  std::vector<Span> spans_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_DELETED_SPANS_H_
