// See snapshot_trailer.h.

#include "range/snapshot/snapshot_trailer.h"

#include <string>

#include "absl/strings/string_view.h"
#include "api/checksum/crc32c.h"
#include "api/wire/big_endian.h"

namespace rasputin::range {
namespace {

constexpr char kFormat = 1;
constexpr size_t kCrcBytes = 4;
constexpr size_t kCountBytes = 8;

}  // namespace

absl::Cord EncodeTrailer(const SnapshotTrailer& trailer) {
  std::string bytes(1, kFormat);
  api::AppendBigEndian(trailer.crc32c, kCrcBytes, &bytes);
  api::AppendBigEndian(trailer.chunks, kCountBytes, &bytes);
  return absl::Cord(std::move(bytes));
}

std::optional<SnapshotTrailer> DecodeTrailer(const absl::Cord& data) {
  const std::string bytes(data);
  if (bytes.size() != 1 + kCrcBytes + kCountBytes || bytes[0] != kFormat) return std::nullopt;
  SnapshotTrailer trailer;
  trailer.crc32c =
      static_cast<uint32_t>(api::ReadBigEndian(absl::string_view(bytes).substr(1, kCrcBytes)));
  trailer.chunks = api::ReadBigEndian(absl::string_view(bytes).substr(1 + kCrcBytes));
  return trailer;
}

uint32_t ChecksumOf(const absl::Cord& data, uint32_t crc) {
  for (const absl::string_view piece : data.Chunks()) crc = api::Crc32c(piece, crc);
  return crc;
}

}  // namespace rasputin::range
