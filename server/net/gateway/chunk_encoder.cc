// Implements chunk_encoder.h.

#include "server/net/gateway/chunk_encoder.h"

#include <cstddef>

#include "absl/strings/str_cat.h"

namespace rasputin::server {

ResponsePart ChunkEncoder::Wrap(ResponsePart part) {
  part.headers.emplace_back(kChunksHeader, "1");
  const size_t bytes = part.body.size();
  if (bytes == 0) return part;
  if (chunk_bytes_left_ == 0) {
    chunk_bytes_left_ = bytes + part.rest_bytes;
    part.body = absl::StrCat(absl::Hex(chunk_bytes_left_), "\r\n", part.body);
  }
  chunk_bytes_left_ -= bytes;
  if (chunk_bytes_left_ == 0) part.body += "\r\n";
  return part;
}

}  // namespace rasputin::server
