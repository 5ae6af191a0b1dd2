// See checksum.h.

#include "consensus/wire/checksum.h"

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"
#include "api/checksum/crc32c.h"
#include "api/wire/big_endian.h"

namespace rasputin::consensus::wire {
namespace {

constexpr absl::string_view kChecksumTag = "\xfd\x7f";  // This is field 2047, of type fixed32.
constexpr size_t kChecksumFieldBytes = 6;

// It is inverted, so that four zeros are not the checksum of an empty message.
uint32_t ChecksumOfMessage(const absl::Cord& message) { return ~api::Crc32c(message); }

}  // namespace

absl::Cord AddChecksum(absl::Cord message) {
  std::string field(kChecksumTag);
  api::AppendBigEndian(ChecksumOfMessage(message), sizeof(uint32_t), &field);
  message.Prepend(field);
  return message;
}

absl::StatusOr<absl::Cord> ChecksumReader::Read(absl::Cord message) {
  const std::string field(message.Subcord(0, kChecksumFieldBytes));
  absl::Cord rest = message.Subcord(field.size(), message.size());
  const bool has_tag = message.StartsWith(kChecksumTag);
  const bool matches =
      field.size() == kChecksumFieldBytes &&
      api::ReadBigEndian(field.substr(kChecksumTag.size())) == ChecksumOfMessage(rest);
  if (has_tag && matches) {
    expects_checksum_ = true;
    return rest;
  }
  // A checksum that matches without its tag shows that the tag was hit.
  if (has_tag || matches || expects_checksum_) return DamagedOnItsWay();
  return message;
}

absl::Status DamagedOnItsWay() {
  return absl::UnavailableError(
      "a message between two nodes does not match its checksum: if this happens again, check "
      "their network and their memory");
}

}  // namespace rasputin::consensus::wire
