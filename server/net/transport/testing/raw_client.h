// A client that writes HTTP/2 frame by frame, so that a test can do what no library would.
//
// It connects to the loopback, blocks, and reads only while it is asked to wait for something. It
// answers settings and pings, and opens no window by itself. It is not thread-safe.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_TESTING_RAW_CLIENT_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_TESTING_RAW_CLIENT_H_

#include <nghttp2/nghttp2.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace rasputin::server {

class RawClient {
 public:
  using Headers = std::map<std::string, std::string>;
  struct Stream {
    Headers headers;  // It includes the trailers.
    std::vector<std::string> messages;
    std::string partial;
    uint64_t granted_bytes = 0;  // The sum of the server's window updates.
    std::optional<uint32_t> reset;
    bool ended = false;
  };
  struct Goaway {
    uint32_t last_stream = 0;
    uint32_t error = 0;
    std::string text;
  };

  // `window` is what the server may send on each stream. The connection's window is 65,535
  // bytes and `extra_window`.
  explicit RawClient(int port, uint32_t window = 1 << 30, uint32_t extra_window = 1 << 30);
  RawClient(const RawClient&) = delete;
  ~RawClient();

  static std::string Number(uint32_t value);
  static std::string Message(const std::string& body, char flag = 0);

  void Frame(uint8_t type, uint8_t flags, uint32_t id, const std::string& payload);
  // Sends the headers of a new stream, and returns its id.
  uint32_t Open(const std::string& path, Headers headers = {});
  void Data(uint32_t id, const std::string& bytes, bool end = false);
  // Opens a stream and sends its only message.
  uint32_t Call(const std::string& path, const std::string& body, const Headers& headers = {});

  // Reads until the condition holds. Returns false if the connection ends first.
  bool ReadUntil(const std::function<bool()>& condition);
  Stream& AwaitEnd(uint32_t id);
  // Returns the value of grpc-status.
  std::string AwaitStatus(uint32_t id) { return AwaitEnd(id).headers["grpc-status"]; }
  void AwaitClose();

  std::map<uint32_t, Stream> streams;
  std::vector<Goaway> goaways;
  size_t data_bytes = 0;
  int pings = 0;
  uint32_t first_window = NGHTTP2_INITIAL_WINDOW_SIZE;  // The server's setting for new streams.

 private:
  std::optional<std::string> Read(size_t size);
  void OnFrame(uint8_t type, uint8_t flags, uint32_t id, const std::string& payload);
  void Inflate(std::string block, Headers* headers);

  const int fd_;
  nghttp2_hd_deflater* deflater_ = nullptr;
  nghttp2_hd_inflater* inflater_ = nullptr;
  uint32_t next_id_ = 1;
  bool greeted_ = false;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_TESTING_RAW_CLIENT_H_
