// Reads and writes protobuf's wire format in contiguous memory, without allocating.
//
// This is for code that runs once for each operation, where kv::WireReader's support for fragmented
// bytes costs too much. Any input is safe. A reader is not thread-safe and must not outlive its
// bytes.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_FLAT_FIELDS_H_
#define RASPUTIN_SERVER_FRONT_CALLS_FLAT_FIELDS_H_

#include <cstddef>
#include <cstdint>

#include "absl/strings/string_view.h"

namespace rasputin::server {

// These return the tag of a varint field and of a field with a length.
constexpr uint64_t NumberTag(uint32_t field) { return uint64_t{field} << 3; }
constexpr uint64_t BytesTag(uint32_t field) { return NumberTag(field) | 2; }

// Walks the fields of one message.
class FlatFields {
 public:
  explicit FlatFields(absl::string_view message)
      : at_(message.data()), end_(message.data() + message.size()) {}

  // Moves to the next field. Returns false at the end or at malformed bytes; ok() tells which.
  bool Next() {
    if (at_ == end_) return false;
    field_ = at_;
    if (!ReadVarint(5, &tag_) || tag_ < NumberTag(1)) return Fail();
    switch (tag_ & 7) {
      case 0:
        return ReadVarint(10, &number_) || Fail();
      case 1:
        return ReadBytes(8);
      case 2:
        return ReadVarint(5, &number_) ? ReadBytes(number_) : Fail();
      case 5:
        return ReadBytes(4);
      default:
        return Fail();
    }
  }
  bool ok() const { return ok_; }

  uint64_t tag() const { return tag_; }
  uint64_t number() const { return number_; }         // The value of a varint field.
  absl::string_view bytes() const { return bytes_; }  // The payload of any other field.
  // Returns the whole field, with its tag.
  absl::string_view encoded() const { return {field_, static_cast<size_t>(at_ - field_)}; }

 private:
  bool ReadVarint(int bytes_max, uint64_t* value) {
    uint64_t sum = 0;
    for (int i = 0; i < bytes_max && at_ != end_; ++i) {
      const auto byte = static_cast<uint8_t>(*at_++);
      sum |= uint64_t{byte & 0x7fu} << (7 * i);
      if (byte < 0x80) {
        *value = sum;
        return i < 9 || byte <= 1;
      }
    }
    return false;
  }
  bool ReadBytes(uint64_t size) {
    if (size > static_cast<uint64_t>(end_ - at_)) return Fail();
    bytes_ = absl::string_view(at_, size);
    at_ += size;
    return true;
  }
  bool Fail() {
    at_ = end_;
    ok_ = false;
    return false;
  }

  const char* at_;
  const char* end_;
  const char* field_ = nullptr;
  bool ok_ = true;
  uint64_t tag_ = 0;
  uint64_t number_ = 0;
  absl::string_view bytes_;
};

// Returns the payload of the first field with this number and a length, or nothing.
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

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_FLAT_FIELDS_H_
