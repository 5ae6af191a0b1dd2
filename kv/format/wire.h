// Writes protobuf's wire format to a string, and names the parts of api/wire that read it.
//
// This code knows tags, varints and lengths, but no message types. The functions are pure.

#ifndef RASPUTIN_KV_FORMAT_WIRE_H_
#define RASPUTIN_KV_FORMAT_WIRE_H_

#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"
#include "api/wire/cord_fields.h"
#include "api/wire/field_head.h"

namespace rasputin::kv {

using api::ByteSpan;
using api::CordBytes;
using api::WireType;
using WireReader = api::CordFields;

size_t VarintSize(uint64_t value);
void AppendVarint(uint64_t value, std::string* out);
// Removes a varint from the front of `in`, or returns false.
inline bool TakeVarint(absl::string_view* in, uint64_t* value) {
  const char* next = api::DecodeVarint(in->begin(), in->end(), api::kVarintBytesMax, value);
  if (next != nullptr) in->remove_prefix(next - in->begin());
  return next != nullptr;
}

// Fields with the default value are left out, as proto3 does.
void AppendNumberField(uint32_t field, uint64_t value, std::string* out);
void AppendBytesField(uint32_t field, absl::string_view value, std::string* out);
// Appends only the tag and the length. The caller must append `size` bytes of payload.
void AppendBytesHeader(uint32_t field, uint64_t size, std::string* out);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_FORMAT_WIRE_H_
