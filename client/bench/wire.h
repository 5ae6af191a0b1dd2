// Writes and reads the wire format of Protocol Buffers without building messages.
//
// Generated messages allocate for every key and value, which would cost more than all the rest of a
// pipelined operation. The classes are not thread-safe.

#ifndef RASPUTIN_CLIENT_BENCH_WIRE_H_
#define RASPUTIN_CLIENT_BENCH_WIRE_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"

namespace rasputin::client {

// Writes a message from its end to its beginning, so that the length of a nested message is known
// when its header is written. Callers therefore add the last field first.
class WireWriter {
 public:
  void Clear() { begin_ = buffer_.size(); }
  size_t size() const { return buffer_.size() - begin_; }
  absl::string_view bytes() const { return {buffer_.data() + begin_, size()}; }

  void Number(uint32_t field, uint64_t value) {
    Varint(value);
    Varint(field << 3);
  }
  // Adds a field of `length` bytes. The caller fills them before the next call.
  char* Space(uint32_t field, size_t length) {
    const size_t mark = size();
    Prepend(length);
    Wrap(field, mark);
    return buffer_.data() + (buffer_.size() - mark - length);
  }
  void Bytes(uint32_t field, absl::string_view value) {
    std::copy(value.begin(), value.end(), Space(field, value.size()));
  }
  // Makes a nested message of all that was added since size() returned `mark`.
  void Wrap(uint32_t field, size_t mark) {
    Varint(size() - mark);
    Varint(field << 3 | 2);
  }

 private:
  [[gnu::noinline]] void Grow(size_t more) {
    buffer_.insert(0, more, '\0');
    begin_ += more;
  }
  char* Prepend(size_t length) {
    if (length > begin_) Grow(length + buffer_.size());
    begin_ -= length;
    return buffer_.data() + begin_;
  }
  void Varint(uint64_t value) {
    size_t length = 1;
    for (uint64_t rest = value >> 7; rest != 0; rest >>= 7) ++length;
    char* out = Prepend(length);
    for (; value >= 0x80; value >>= 7) *out++ = static_cast<char>(value | 0x80);
    *out = static_cast<char>(value);
  }

  std::string buffer_;
  size_t begin_ = 0;
};

// Visits the fields of a message, whose bytes must outlive the reader.
class WireReader {
 public:
  explicit WireReader(absl::string_view message) : rest_(message) {}

  // Moves to the next field. Returns false at the end, and where the bytes are no message.
  [[gnu::always_inline]] bool Next() {
    uint64_t tag = 0;
    number_ = 0;
    bytes_ = {};
    if (!Varint(&tag)) return false;
    field_ = tag >> 3;
    const uint64_t type = tag & 7;
    if (type == 0) return Varint(&number_);
    if (type == 1 || type == 5) return Take(type == 1 ? 8 : 4);
    uint64_t length = 0;
    return type == 2 && Varint(&length) && Take(length);
  }
  // Moves to the next field with this number. If there is none, the values are empty.
  bool Find(uint64_t field) {
    while (Next()) {
      if (field_ == field) return true;
    }
    return false;
  }

  uint64_t field() const { return field_; }
  uint64_t number() const { return number_; }
  absl::string_view bytes() const { return bytes_; }

 private:
  bool Varint(uint64_t* out) {
    if (!rest_.empty() && (rest_[0] & 0x80) == 0) {
      *out = static_cast<uint8_t>(rest_[0]);
      rest_.remove_prefix(1);
      return true;
    }
    uint64_t value = 0;
    for (size_t i = 0; i < rest_.size() && i < 10; ++i) {
      value |= static_cast<uint64_t>(rest_[i] & 0x7f) << (7 * i);
      if ((rest_[i] & 0x80) != 0) continue;
      rest_.remove_prefix(i + 1);
      *out = value;
      return true;
    }
    return false;
  }
  bool Take(uint64_t length) {
    if (length > rest_.size()) return false;
    bytes_ = {rest_.data(), length};
    rest_.remove_prefix(length);
    return true;
  }

  absl::string_view rest_;
  uint64_t field_ = 0;
  uint64_t number_ = 0;
  absl::string_view bytes_;
};

// These two return the first field with this number, or its default.
inline uint64_t NumberField(absl::string_view message, uint64_t field) {
  WireReader reader(message);
  return reader.Find(field) ? reader.number() : 0;
}
inline absl::string_view BytesField(absl::string_view message, uint64_t field) {
  WireReader reader(message);
  return reader.Find(field) ? reader.bytes() : absl::string_view();
}

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_BENCH_WIRE_H_
