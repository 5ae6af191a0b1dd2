// Reads and writes protobuf's wire format in contiguous memory, without allocating.
//
// This is for code that runs once for each operation, where CordFields' support for fragmented
// bytes costs too much. Any input is safe. A reader is not thread-safe and must not outlive its
// bytes.

#ifndef RASPUTIN_API_WIRE_FLAT_FIELDS_H_
#define RASPUTIN_API_WIRE_FLAT_FIELDS_H_

#include <cstddef>
#include <cstdint>

#include "absl/strings/string_view.h"
#include "api/wire/field_head.h"

namespace rasputin::api {

// These return the tag of a varint field and of a field with a length.
constexpr uint64_t NumberTag(uint32_t field) { return uint64_t{field} << 3; }
constexpr uint64_t BytesTag(uint32_t field) { return NumberTag(field) | 2; }

// Walks the fields of one message.
class FlatFields {
 public:
  explicit FlatFields(absl::string_view message)
      : at_(message.data()), end_(message.data() + message.size()) {}

  // Moves to the next field. Returns false at the end or at malformed bytes; ok() tells which.
  [[gnu::always_inline]] bool Next() {
    bytes_ = {};
    if (at_ == end_) return false;
    field_ = at_;
    at_ = DecodeFieldHead(at_, end_, &head_);
    if (at_ == nullptr) return Fail();
    if (head_.type() != WireType::kBytes) return true;
    if (head_.number > static_cast<uint64_t>(end_ - at_)) return Fail();
    bytes_ = absl::string_view(at_, head_.number);
    at_ += head_.number;
    return true;
  }
  // Moves to the next field with this number. Returns false if there is none.
  bool Find(uint32_t field) {
    while (Next()) {
      if (head_.field() == field) return true;
    }
    return false;
  }
  bool ok() const { return ok_; }

  uint64_t tag() const { return head_.tag; }
  uint64_t number() const { return head_.number; }    // The value of a field that is not kBytes.
  absl::string_view bytes() const { return bytes_; }  // The payload of a kBytes field, or nothing.
  // Returns the whole field, with its tag.
  absl::string_view encoded() const { return {field_, static_cast<size_t>(at_ - field_)}; }

 private:
  bool Fail() {
    at_ = end_;
    ok_ = false;
    return false;
  }

  const char* at_;
  const char* end_;
  const char* field_ = nullptr;
  bool ok_ = true;
  FieldHead head_;
  absl::string_view bytes_;
};

// These two return the first field with this number and type, or its default.
inline uint64_t FindNumber(absl::string_view message, uint32_t field) {
  for (FlatFields fields(message); fields.Next();) {
    if (fields.tag() == NumberTag(field)) return fields.number();
  }
  return 0;
}
inline absl::string_view FindBytes(absl::string_view message, uint32_t field) {
  for (FlatFields fields(message); fields.Next();) {
    if (fields.tag() == BytesTag(field)) return fields.bytes();
  }
  return {};
}

// PutField writes at most this many bytes.
inline constexpr size_t kFieldHeadBytesMax = 11;

// Returns how many bytes PutField writes for this number.
inline size_t FieldHeadBytes(uint64_t number) {
  size_t bytes = 2;
  for (; number >= 0x80; number >>= 7) ++bytes;
  return bytes;
}

// Writes the tag of a field below 16, and then its value or the length of its payload. Returns the
// end of what it wrote.
inline char* PutField(uint64_t tag, uint64_t number, char* out) {
  *out++ = static_cast<char>(tag);
  for (; number >= 0x80; number >>= 7) *out++ = static_cast<char>(number | 0x80);
  *out++ = static_cast<char>(number);
  return out;
}

}  // namespace rasputin::api

#endif  // RASPUTIN_API_WIRE_FLAT_FIELDS_H_
