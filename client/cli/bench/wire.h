// Writes the wire format of Protocol Buffers without building messages.
//
// Generated messages allocate for every key and value, which would cost more than all the rest of a
// pipelined operation. The class is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_BENCH_WIRE_H_
#define RASPUTIN_CLIENT_CLI_BENCH_WIRE_H_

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

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_BENCH_WIRE_H_
