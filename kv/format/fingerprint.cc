// See fingerprint.h.

#include "kv/format/fingerprint.h"

#include "api/checksum/crc32c.h"

namespace rasputin::kv {

Fingerprint& Fingerprint::Add(uint64_t number) {
  char bytes[sizeof number];
  for (char& byte : bytes) {
    byte = static_cast<char>(number);
    number >>= 8;
  }
  crc_ = api::Crc32c(absl::string_view(bytes, sizeof bytes), crc_);
  return *this;
}

Fingerprint& Fingerprint::Add(absl::string_view bytes) {
  AddSize(bytes.size());
  crc_ = api::Crc32c(bytes, crc_);
  return *this;
}

Fingerprint& Fingerprint::Add(const CordBytes& bytes, ByteSpan span) {
  AddSize(span.size);
  for (uint64_t done = 0; done < span.size;) {
    const absl::string_view chunk = bytes.ChunkAt(span.offset + done).substr(0, span.size - done);
    crc_ = api::Crc32c(chunk, crc_);
    done += chunk.size();
  }
  return *this;
}

// Each set passes here twice, and a multiplication costs less than a further checksum. The factor
// is odd, so different checksums stay different.
void Fingerprint::AddSize(uint64_t size) {
  crc_ = (crc_ + static_cast<uint32_t>(size) + 1) * uint32_t{0x9e3779b1};
}

}  // namespace rasputin::kv
