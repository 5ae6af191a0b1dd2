// See wire.h.

#include "kv/format/wire.h"

#include <algorithm>
#include <cstring>

namespace rasputin::kv {
namespace {

constexpr int kVarintBytesMax = 10;
// Protobuf's generated parser refuses longer tags and lengths. This reader does too, so that both
// agree on every request.
constexpr int kShortVarintBytesMax = 5;

}  // namespace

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

bool WireReader::Fail() {
  ok_ = false;
  return false;
}

inline bool WireReader::ReadByte(uint8_t* byte) {
  if (position_ >= end_) return false;
  *byte = static_cast<uint8_t>(bytes_.ChunkAt(position_)[0]);
  ++position_;
  return true;
}

inline bool WireReader::ReadVarint(int bytes_max, uint64_t* value) {
  uint64_t result = 0;
  for (int shift = 0; shift < 7 * bytes_max; shift += 7) {
    uint8_t byte;
    if (!ReadByte(&byte)) return false;
    if (shift == 63 && byte > 1) return false;  // The value would exceed 64 bits.
    result |= static_cast<uint64_t>(byte & 0x7f) << shift;
    if (byte < 0x80) {
      *value = result;
      return true;
    }
  }
  return false;
}

bool WireReader::ReadFixed(int bytes, uint64_t* value) {
  *value = 0;
  for (int i = 0; i < bytes; ++i) {
    uint8_t byte;
    if (!ReadByte(&byte)) return false;
    *value |= static_cast<uint64_t>(byte) << (8 * i);
  }
  return true;
}

bool WireReader::ReadField() {
  position_ = next_;
  uint64_t tag;
  if (!ReadVarint(kShortVarintBytesMax, &tag)) return Fail();
  const uint64_t field = tag >> 3;
  if (field == 0 || field >= (1u << 29)) return Fail();
  field_ = static_cast<uint32_t>(field);
  switch (tag & 7) {
    case 0:
      type_ = WireType::kVarint;
      if (!ReadVarint(kVarintBytesMax, &number_)) return Fail();
      break;
    case 1:
      type_ = WireType::kFixed64;
      if (!ReadFixed(8, &number_)) return Fail();
      break;
    case 2: {
      type_ = WireType::kBytes;
      uint64_t size;
      if (!ReadVarint(kShortVarintBytesMax, &size) || size > end_ - position_) return Fail();
      span_ = {position_, size};
      next_ = position_ + size;
      return true;
    }
    case 5:
      type_ = WireType::kFixed32;
      if (!ReadFixed(4, &number_)) return Fail();
      break;
    default:
      return Fail();
  }
  next_ = position_;
  return true;
}

size_t VarintSize(uint64_t value) {
  size_t size = 1;
  while (value >= 0x80) {
    value >>= 7;
    ++size;
  }
  return size;
}

void AppendVarint(uint64_t value, std::string* out) {
  if (value < 0x80) {
    out->push_back(static_cast<char>(value));
    return;
  }
  char bytes[kVarintBytesMax];
  size_t size = 0;
  for (; value >= 0x80; value >>= 7) bytes[size++] = static_cast<char>(value | 0x80);
  bytes[size++] = static_cast<char>(value);
  out->append(bytes, size);
}

void AppendNumberField(uint32_t field, uint64_t value, std::string* out) {
  if (value == 0) return;
  AppendVarint(field << 3, out);
  AppendVarint(value, out);
}

void AppendBytesHeader(uint32_t field, uint64_t size, std::string* out) {
  AppendVarint(field << 3 | 2, out);
  AppendVarint(size, out);
}

void AppendBytesField(uint32_t field, absl::string_view value, std::string* out) {
  if (value.empty()) return;
  AppendBytesHeader(field, value.size(), out);
  out->append(value.data(), value.size());
}

}  // namespace rasputin::kv
