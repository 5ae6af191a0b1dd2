// Closes a refused connection so that the other side learns why.
//
// Closing a socket with unread input would destroy the alert that is on its way. So the input is
// dropped until the other side closes, within limits of time and size. A plaintext client of gRPC
// can also get a status for its first calls. For that, only the lengths and types of its frames are
// read. A plaintext client of HTTP/1.1 gets a response. The class belongs to the socket side of its
// queue, and removes itself.

#ifndef RASPUTIN_SERVER_NET_TLS_FAREWELL_H_
#define RASPUTIN_SERVER_NET_TLS_FAREWELL_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "consensus/core/types.h"
#include "server/net/transport/event_queue.h"
#include "server/net/transport/socket.h"

namespace rasputin::server {

class Farewell final : public Watcher {
 public:
  enum class Notice : uint8_t {
    kNone,    // The other side has been told already.
    kGoaway,  // It gets the message in a GOAWAY of HTTP/2, which few clients show.
    kAnswer,  // Its first calls get the status before that.
  };

  // The message of `status` is plain ASCII, without a percent sign.
  Farewell(Socket socket, Notice notice, absl::Status status)
      : Watcher(/*urgent=*/false),
        socket_(std::move(socket)),
        notice_(notice),
        status_(std::move(status)) {}

 private:
  void OnAdded() override;
  void OnReady(uint32_t events) override;
  void OnTimer(consensus::Instant now) override;
  bool SpeaksHttp1() const;
  void LookForCalls(absl::string_view bytes);
  void Answer(uint32_t stream);
  void SendGoaway();
  // Sends the rest of the notice, and nothing after it.
  void Finish();
  void Send(const std::string& frames);
  void Close();

  Socket socket_;
  Notice notice_;
  const absl::Status status_;
  size_t received_bytes_ = 0;
  uint32_t answers_ = 0;
  uint32_t answered_stream_ = 0;
  size_t skipped_bytes_ = 24;  // What comes before the next frame. At first it is the preface.
  std::string frame_header_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TLS_FAREWELL_H_
