// See range_slice.h.

#include "kv/range_state/range_slice.h"

#include <algorithm>
#include <memory>
#include <optional>

#include "absl/functional/function_ref.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "api/checksum/crc32c.h"
#include "kv/engine/one_pass.h"
#include "kv/engine/state_hash.h"
#include "kv/engine/value_watch.h"

namespace rasputin::kv {
namespace {

// A larger value counts as this much, because its checksum is usually known without reading it.
constexpr uint64_t kHashedValueBytesMax = 32 << 10;
// Stepping to a row takes about as long as hashing this many bytes.
constexpr uint64_t kSliceRowBytes = 64;

// `visit` returns the size that the row's value counts for.
absl::StatusOr<RangeSlice> VisitSlice(const Engine& view, const RangeBounds& bounds,
                                      const std::string& from, uint64_t size_bytes,
                                      absl::FunctionRef<uint64_t(const EngineIterator&)> visit) {
  const OnePass one_pass;
  RangeSlice slice;
  for (const KeySpan& span : SpansOf(bounds)) {
    const std::string& begin = std::max(span.begin, from);
    if (begin >= span.end) continue;
    const std::unique_ptr<EngineIterator> row = view.NewIterator(begin, span.end);
    for (row->Seek(begin); row->Valid(); row->Next()) {
      if (slice.rows > 0 && slice.size_bytes >= size_bytes) {
        slice.next = std::string(row->key());
        return slice;
      }
      ++slice.rows;
      slice.size_bytes += kSliceRowBytes + row->key().size() + visit(*row);
    }
    if (!row->status().ok()) return row->status();
  }
  return slice;
}

}  // namespace

absl::StatusOr<RangeSlice> HashSlice(const Engine& view, const RangeBounds& bounds,
                                     const std::string& from, uint64_t size_bytes, uint64_t* hash) {
  return VisitSlice(view, bounds, from, size_bytes, [hash](const EngineIterator& row) {
    const std::optional<uint32_t> known = row.value_checksum();
    const uint32_t checksum = known.has_value() ? *known : api::Crc32c(row.value());
    *hash = MixHash(MixHash(*hash, row.key()), row.value_size() << 32 | checksum);
    *hash = MixHash(*hash, api::Crc32c(row.value_head()));
    return std::min(row.value_size(), kHashedValueBytesMax);
  });
}

absl::StatusOr<RangeSlice> ListSlice(const Engine& view, const RangeBounds& bounds,
                                     const std::string& from, uint64_t size_bytes,
                                     std::string* text) {
  return VisitSlice(view, bounds, from, size_bytes, [&](const EngineIterator& row) {
    text->append(absl::CEscape(row.key()));
    const ValueWatch watch;
    // A value that the iterator cannot read would end it.
    if (!row.value_checksum().has_value()) {
      absl::StrAppend(text, "\t", absl::CEscape(row.value()));
    } else if (const auto value = view.Get(row.key()).value_or(std::nullopt)) {
      absl::StrAppend(text, "\t", absl::CEscape(*value));
    }
    text->push_back('\n');
    return row.value_size();
  });
}

}  // namespace rasputin::kv
