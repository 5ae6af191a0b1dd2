// Sums up what a request writes, to tell it from another request with the same id [H-26].
//
// A fingerprint is a CRC-32C, so it notices mistakes and is no defence against intent. The session
// table stores it, so what goes into it must never change. It is a plain value.

#ifndef RASPUTIN_KV_FORMAT_FINGERPRINT_H_
#define RASPUTIN_KV_FORMAT_FINGERPRINT_H_

#include <cstdint>

#include "absl/strings/string_view.h"
#include "kv/format/wire.h"

namespace rasputin::kv {

class Fingerprint {
 public:
  Fingerprint& Add(uint64_t number);
  // Both add the size too, so that "ab", "c" differs from "a", "bc".
  Fingerprint& Add(absl::string_view bytes);
  Fingerprint& Add(const CordBytes& bytes, ByteSpan span);

  // It is never 0, which stands for a fingerprint that is not known.
  uint32_t value() const { return crc_ == 0 ? 1 : crc_; }

 private:
  void AddSize(uint64_t size);

  uint32_t crc_ = 0;
};

// Returns whether the two are known to belong to different requests.
constexpr bool FingerprintsDiffer(uint32_t one, uint32_t other) {
  return one != other && one != 0 && other != 0;
}

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_FORMAT_FINGERPRINT_H_
