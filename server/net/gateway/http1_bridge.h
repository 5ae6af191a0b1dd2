// Turns a client's HTTP/1.1 into HTTP/2, and the server's answers back.
//
// So one class of connection serves both, with the same limits. HttpParser reads the requests, and
// nghttp2 acts as their client. One request is under way at a time, and only the headers that the
// gateway reads are passed on. To end the connection, the bridge sends the server a GOAWAY.
//
// The class touches no socket and no clock, and is not thread-safe.

#ifndef RASPUTIN_SERVER_NET_GATEWAY_HTTP1_BRIDGE_H_
#define RASPUTIN_SERVER_NET_GATEWAY_HTTP1_BRIDGE_H_

#include <nghttp2/nghttp2.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "api/console/http/http_parser.h"

namespace rasputin::server {

class Http1Bridge {
 public:
  Http1Bridge();
  Http1Bridge(const Http1Bridge&) = delete;
  ~Http1Bridge();

  // While this is false, the client's bytes should stay in the socket.
  bool WantsInput() const;
  void FromClient(absl::string_view bytes);
  // Returns whether ToServer has work to do.
  bool HasFrames() const;
  // Returns how many bytes it wrote. There are none before the first head is complete, so the
  // server's limit for silence covers that head.
  size_t ToServer(char* into, size_t size);
  // Returns false if the bytes are not HTTP/2.
  bool FromServer(absl::string_view bytes);
  // The caller removes what it has sent.
  absl::Cord* to_client() { return &to_client_; }
  // Returns roughly how much memory it holds, apart from to_client().
  size_t bytes() const;

 private:
  struct Callbacks;
  // One request and its response.
  struct Exchange {
    std::vector<std::pair<std::string, std::string>> fields;
    size_t field_bytes = 0;
    int32_t stream = 0;  // It is 0 until the head is complete.
    std::string body;    // This has been parsed, but not sent to the server.
    size_t dropped_bytes = 0;
    bool request_ended = false;
    bool is_old = false;  // The client speaks HTTP/1.0, which has no chunks.
    std::string response_head;
    bool has_length = false;
    bool responding = false;
    bool chunked = false;
    bool comes_in_chunks = false;  // A ChunkEncoder makes the body of the response.
    bool response_ended = false;
  };

  bool CanParse() const;
  void Parse();
  void Take(api::HttpParser::Event event);
  void Refuse(int status, absl::string_view advice);
  void SubmitRequest();
  void BeginResponse();
  void EndResponse();
  void Close();

  api::HttpParser parser_;
  nghttp2_session* session_ = nullptr;
  Exchange exchange_;
  std::string input_;   // The parser has not seen these bytes.
  std::string frames_;  // nghttp2 has produced these, but the server has not taken them.
  absl::Cord to_client_;
  bool started_ = false;
  bool keeps_alive_ = true;
  bool closed_ = false;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_GATEWAY_HTTP1_BRIDGE_H_
