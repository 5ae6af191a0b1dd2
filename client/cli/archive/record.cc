// See record.h.

#include "client/cli/archive/record.h"

#include <zlib.h>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "google/protobuf/io/coded_stream.h"

namespace rasputin::client::backup {
namespace {

constexpr uint8_t kChangesTag = change::v1::SubscribeResponse::kChangesFieldNumber << 3 | 2;

}  // namespace

void EncodeRecord(const Record& record, std::string* encoded) {
  using google::protobuf::io::CodedOutputStream;
  const size_t bytes = record.ByteSizeLong();
  const size_t start = encoded->size();
  encoded->resize(start + 1 + CodedOutputStream::VarintSize64(bytes) + bytes);
  auto* out = reinterpret_cast<uint8_t*>(&(*encoded)[start]);
  *out = kChangesTag;
  out = CodedOutputStream::WriteVarint64ToArray(bytes, out + 1);
  (void)record.SerializeWithCachedSizesToArray(out);
}

absl::Status DecodeRecords(absl::string_view encoded, uint64_t to, const std::string& path,
                           const TakeRecord& take) {
  const int size = static_cast<int>(encoded.size());
  google::protobuf::io::CodedInputStream input(reinterpret_cast<const uint8_t*>(encoded.data()),
                                               size);
  for (Record record; input.CurrentPosition() < size;) {
    int bytes = 0;
    if (input.ReadTag() != kChangesTag || !input.ReadVarintSizeAsInt(&bytes) ||
        !input.Skip(bytes) ||
        !record.ParseFromArray(encoded.data() + input.CurrentPosition() - bytes, bytes)) {
      return DamageError(path, "has unreadable records");
    }
    // The entries of a journal of samples follow the changes of their piece.
    if (record.version() > to && !IsDump(record)) continue;
    if (absl::Status taken = take(&record); !taken.ok()) return taken;
  }
  return absl::OkStatus();
}

absl::Status DamageError(const std::string& path, absl::string_view fault) {
  return absl::DataLossError(absl::StrCat("the backup is damaged: the file ",
                                          absl::Utf8SafeCEscape(path), " ", fault,
                                          "; use another copy of it"));
}

uint32_t Checksum(uint32_t before, absl::string_view bytes) {
  if (bytes.empty()) return before;  // zlib would begin anew at a null pointer.
  return static_cast<uint32_t>(
      crc32_z(before, reinterpret_cast<const Bytef*>(bytes.data()), bytes.size()));
}

}  // namespace rasputin::client::backup
