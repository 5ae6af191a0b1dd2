// See cord_fields.h.

#include "api/wire/cord_fields.h"

#include <algorithm>

namespace rasputin::api {

void CordBytes::FindChunk(uint64_t offset) const {
  absl::Cord::CharIterator it = cord_->char_begin();
  absl::Cord::Advance(&it, offset);
  chunk_ = absl::Cord::ChunkRemaining(it);
  chunk_offset_ = offset;
}

absl::string_view CordBytes::View(ByteSpan span, std::string* scratch) const {
  if (span.size == 0) return "";
  const absl::string_view first = ChunkAt(span.offset);
  if (first.size() >= span.size) return {first.data(), span.size};
  scratch->clear();
  AppendTo(span, scratch);
  return *scratch;
}

void CordBytes::AppendTo(ByteSpan span, std::string* out) const {
  if (span.size == 0) return;
  if (const absl::string_view first = ChunkAt(span.offset); first.size() >= span.size) {
    out->append(first.data(), span.size);
    return;
  }
  absl::Cord::CharIterator it = cord_->char_begin();
  absl::Cord::Advance(&it, span.offset);
  for (uint64_t left = span.size; left > 0;) {
    const absl::string_view chunk = absl::Cord::ChunkRemaining(it).substr(0, left);
    out->append(chunk.data(), chunk.size());
    absl::Cord::Advance(&it, chunk.size());
    left -= chunk.size();
  }
}

bool CordBytes::Equals(ByteSpan span, absl::string_view other) const {
  if (span.size != other.size()) return false;
  if (span.size == 0) return true;
  const absl::string_view first = ChunkAt(span.offset);
  return first.size() >= span.size ? first.substr(0, span.size) == other : Sub(span) == other;
}

bool CordFields::ReadField() {
  const uint64_t head_bytes_max = std::min<uint64_t>(end_ - next_, kHeadBytesMax);
  const absl::string_view chunk = bytes_.ChunkAt(next_);
  const char* begin = chunk.data();
  char joined[kHeadBytesMax];
  if (chunk.size() < head_bytes_max) {
    // The copy leaves `bytes_` at this chunk, where the next field may begin too.
    const CordBytes ahead = bytes_;
    for (uint64_t i = 0; i < head_bytes_max; ++i) joined[i] = ahead.ChunkAt(next_ + i)[0];
    begin = joined;
  }
  const char* const end = DecodeFieldHead(begin, begin + head_bytes_max, &head_);
  if (end == nullptr) return ok_ = false;
  next_ += end - begin;
  if (head_.type() != WireType::kBytes) return true;
  if (head_.number > end_ - next_) return ok_ = false;
  span_ = {next_, head_.number};
  next_ += head_.number;
  return true;
}

}  // namespace rasputin::api
