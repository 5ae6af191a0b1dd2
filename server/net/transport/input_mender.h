// Rewrites, in place, the frames of a client at which nghttp2 would needlessly end the connection.
//
// - The GOAWAY of gRPC-Go names the client's own last stream, where it should name the server's.
//   The server begins no streams, so that number becomes 0.
// - A header of more than 64 KiB is split (field_splitter.h), so that only its call is refused.
//
// Of all other frames it reads only the first nine bytes. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_INPUT_MENDER_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_INPUT_MENDER_H_

#include <nghttp2/nghttp2.h>

#include <array>
#include <cstddef>
#include <cstdint>

#include "absl/types/span.h"
#include "server/net/transport/field_splitter.h"

namespace rasputin::server {

class InputMender {
 public:
  // Takes the next bytes of the connection, each exactly once and before nghttp2 does.
  void Mend(absl::Span<char> bytes);

 private:
  void BeginFrame();
  // `at` is the place of the byte in the frame's payload.
  uint8_t MendPayload(size_t at, uint8_t byte);

  std::array<uint8_t, 9> header_{};
  size_t header_size_ = 0;
  size_t length_ = 0;
  size_t payload_left_ = NGHTTP2_CLIENT_MAGIC_LEN;
  bool mends_ = false;  // The payload of the present frame may need a change.
  size_t padding_ = 0;
  FieldSplitter splitter_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_INPUT_MENDER_H_
