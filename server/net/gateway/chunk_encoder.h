// Makes one chunk of HTTP/1.1 of each message of a response.
//
// Clients such as etcd3gw take each chunk for one message, as etcd sends them. Http1Bridge sees
// only frames, and would have to hold a whole message outside of the port's limit for memory. So it
// asks the route for this encoder, and passes its output on unchanged. Each object serves one
// stream.
//
// A message that comes in parts has a text of unknown size, so it takes several chunks.

#ifndef RASPUTIN_SERVER_NET_GATEWAY_CHUNK_ENCODER_H_
#define RASPUTIN_SERVER_NET_GATEWAY_CHUNK_ENCODER_H_

#include <cstdint>
#include <memory>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "server/net/transport/translation.h"

namespace rasputin::server {

// A request asks for chunks if its target ends with this query.
inline constexpr char kChunksQuery[] = "?rasputin-chunks";
// A response has this header if its body consists of chunks. The last, empty one is not among them.
inline constexpr char kChunksHeader[] = "rasputin-chunks";

class ChunkEncoder final : public ResponseEncoder {
 public:
  explicit ChunkEncoder(std::unique_ptr<ResponseEncoder> inner) : inner_(std::move(inner)) {}

  ResponsePart Encode(const absl::Cord& message) override { return Wrap(inner_->Encode(message)); }
  bool HasMore() const override { return inner_->HasMore(); }
  ResponsePart Continue() override { return Wrap(inner_->Continue()); }
  void Announce(uint64_t bytes) override { inner_->Announce(bytes); }
  bool wants_whole_messages() const override { return true; }
  ResponsePart End(const absl::Status& status) override { return Wrap(inner_->End(status)); }

 private:
  ResponsePart Wrap(ResponsePart part);

  const std::unique_ptr<ResponseEncoder> inner_;
  uint64_t chunk_bytes_left_ = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_GATEWAY_CHUNK_ENCODER_H_
