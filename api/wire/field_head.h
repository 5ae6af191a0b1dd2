// Decodes the beginning of a field in protobuf's wire format. This is the only code of ours that
// does so; flat_fields.h and cord_fields.h walk messages with it.
//
// Any input is safe. What is accepted here is also accepted by protobuf's generated parser, so that
// both agree on every request. The functions are pure.

#ifndef RASPUTIN_API_WIRE_FIELD_HEAD_H_
#define RASPUTIN_API_WIRE_FIELD_HEAD_H_

#include <cstddef>
#include <cstdint>

namespace rasputin::api {

enum class WireType : uint8_t { kVarint = 0, kFixed64 = 1, kBytes = 2, kFixed32 = 5 };

inline constexpr int kVarintBytesMax = 10;
inline constexpr int kTagBytesMax = 5;  // It also holds for lengths.
inline constexpr size_t kHeadBytesMax = kTagBytesMax + kVarintBytesMax;

// A field without the payload that follows if its type is kBytes.
struct FieldHead {
  uint32_t field() const { return static_cast<uint32_t>(tag >> 3); }
  WireType type() const { return static_cast<WireType>(tag & 7); }

  uint64_t tag = 0;
  uint64_t number = 0;  // The value, or the length of the payload.
};

// These three return where the next bytes begin, or null if [at, end) does not begin with what they
// read.
[[gnu::always_inline]] inline const char* DecodeVarint(const char* at, const char* end,
                                                       int bytes_max, uint64_t* value) {
  uint64_t sum = 0;
  for (int i = 0; i < bytes_max && at != end; ++i) {
    const auto byte = static_cast<uint8_t>(*at++);
    sum |= uint64_t{byte & 0x7fu} << (7 * i);
    if (byte < 0x80) {
      *value = sum;
      return i < kVarintBytesMax - 1 || byte <= 1 ? at : nullptr;
    }
  }
  return nullptr;
}

inline const char* DecodeFixed(const char* at, const char* end, int bytes, uint64_t* value) {
  if (end - at < bytes) return nullptr;
  *value = 0;
  for (int i = 0; i < bytes; ++i) *value |= uint64_t{static_cast<uint8_t>(at[i])} << (8 * i);
  return at + bytes;
}

[[gnu::always_inline]] inline const char* DecodeFieldHead(const char* at, const char* end,
                                                          FieldHead* head) {
  at = DecodeVarint(at, end, kTagBytesMax, &head->tag);
  // Field numbers have 29 bits and begin at 1.
  if (at == nullptr || head->tag > UINT32_MAX || head->field() == 0) return nullptr;
  switch (head->type()) {
    case WireType::kVarint:
      return DecodeVarint(at, end, kVarintBytesMax, &head->number);
    case WireType::kBytes:
      return DecodeVarint(at, end, kTagBytesMax, &head->number);
    case WireType::kFixed64:
      return DecodeFixed(at, end, 8, &head->number);
    case WireType::kFixed32:
      return DecodeFixed(at, end, 4, &head->number);
  }
  return nullptr;  // Groups are not used.
}

}  // namespace rasputin::api

#endif  // RASPUTIN_API_WIRE_FIELD_HEAD_H_
