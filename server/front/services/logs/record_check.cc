// See record_check.h.

#include "server/front/services/logs/record_check.h"

#include <utility>

#include "api/wire/flat_fields.h"
#include "rasputin/log/v1/log.pb.h"

namespace rasputin::server {
namespace {

// Checks a Record, or a Header, which has the same first two fields.
bool HasRecordFields(absl::string_view message, bool is_record, uint64_t* content_bytes) {
  using log::v1::Record;
  uint32_t seen = 0;
  api::FlatFields fields(message);
  while (fields.Next()) {
    const uint64_t tag = fields.tag();
    if (tag == api::BytesTag(Record::kKeyFieldNumber) ||
        tag == api::BytesTag(Record::kValueFieldNumber)) {
      const uint32_t bit = 1u << (tag >> 3);
      if ((std::exchange(seen, seen | bit) & bit) != 0) return false;
      if (is_record) *content_bytes += fields.bytes().size();
    } else if (is_record && tag == api::BytesTag(Record::kHeadersFieldNumber) &&
               HasRecordFields(fields.bytes(), /*is_record=*/false, content_bytes)) {
      *content_bytes += fields.encoded().size();
    } else {
      return false;
    }
  }
  return fields.ok();
}

}  // namespace

bool IsWellFormedRecord(absl::string_view record, uint64_t* content_bytes) {
  return HasRecordFields(record, /*is_record=*/true, content_bytes);
}

}  // namespace rasputin::server
