// Decompresses one message in short steps, so that its thread can serve others in between.
//
// A message that grows more than usual is first only measured, and unpacked again if it fits. So a
// small message that would exceed the limit takes hardly any memory. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_UNPACKER_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_UNPACKER_H_

#include <zlib.h>

#include <cstddef>
#include <utility>

#include "absl/strings/cord.h"

namespace rasputin::server {

class Unpacker {
 public:
  enum class Progress { kUnfinished, kDone, kTooLarge, kCorrupt };

  // `packed` has the format deflate or gzip. The members of gzip are joined (RFC 1952, 2.2).
  Unpacker(absl::Cord packed, size_t bytes_max);
  Unpacker(const Unpacker&) = delete;
  ~Unpacker();

  // Reads and writes at most 64 KiB each. It must not be called again once it has finished.
  Progress Step();
  // Returns the message after kDone.
  absl::Cord TakePlain() { return std::move(plain_); }

  size_t unpacked_bytes() const { return unpacked_bytes_; }
  size_t kept_bytes() const { return plain_.size(); }
  bool grows_unusually() const { return pass_ != Pass::kFirst; }

 private:
  enum class Pass { kFirst, kMeasuring, kSecond };

  absl::Cord packed_;
  const size_t bytes_max_;
  z_stream stream_{};
  // These count all members, whereas zlib begins anew with each.
  size_t read_bytes_ = 0;
  size_t unpacked_bytes_ = 0;
  Pass pass_ = Pass::kFirst;
  absl::Cord plain_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_UNPACKER_H_
