// See wire.h.

#include "kv/format/wire.h"

namespace rasputin::kv {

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
  char bytes[api::kVarintBytesMax];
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
