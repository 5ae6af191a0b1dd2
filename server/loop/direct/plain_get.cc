// See plain_get.h.

#include "server/loop/direct/plain_get.h"

#include <algorithm>
#include <cstddef>

#include "api/wire/flat_fields.h"
#include "kv/format/wire.h"

namespace rasputin::server {
namespace {

constexpr char kCollectionTag = 0x0a;
constexpr char kKeyTag = 0x12;
constexpr absl::string_view kUnspecified("\x18\x00", 2);
constexpr absl::string_view kLinearizable("\x18\x01", 2);

// Removes a field of less than 16 KiB with this tag from the front of `in`, if there is one.
absl::string_view ConsumeBytes(char tag, absl::string_view* in) {
  if (in->size() < 3 || (*in)[0] != tag) return {};
  size_t size = static_cast<uint8_t>((*in)[1]);
  size_t head = 2;
  if (size >= 0x80) {
    const size_t high = static_cast<uint8_t>((*in)[head++]);
    if (high >= 0x80) return {};
    size = (size & 0x7f) | high << 7;
  }
  if (in->size() - head < size) return {};
  const absl::string_view bytes = in->substr(head, size);
  in->remove_prefix(head + size);
  return bytes;
}

}  // namespace

std::optional<PlainGet> ParsePlainGet(absl::string_view request) {
  PlainGet get;
  get.collection = ConsumeBytes(kCollectionTag, &request);
  get.key = ConsumeBytes(kKeyTag, &request);
  const bool by_lease = request.empty() || request == kUnspecified || request == kLinearizable;
  if (get.key.empty() || !by_lease) return std::nullopt;
  return get;
}

void AppendGetResponse(const kv::RowView* row, uint64_t floor, std::string* out) {
  if (row == nullptr) return kv::AppendNumberField(4, floor, out);
  char fields[3 * api::kFieldHeadBytesMax];
  char* end =
      api::PutField(api::NumberTag(2), row->version, api::PutField(api::NumberTag(1), 1, fields));
  if (!row->payload.empty()) end = api::PutField(api::BytesTag(3), row->payload.size(), end);
  out->append(fields, static_cast<size_t>(end - fields));
  out->append(row->payload.data(), row->payload.size());
  end = api::PutField(api::NumberTag(4), std::max(floor, row->version), fields);
  out->append(fields, static_cast<size_t>(end - fields));
  if (row->expires != 0) kv::AppendNumberField(5, row->expires, out);
  if (row->lease_id != 0) kv::AppendNumberField(6, row->lease_id, out);
}

}  // namespace rasputin::server
