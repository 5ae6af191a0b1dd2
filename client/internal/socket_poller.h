// Lets gRPC read its sockets while the reader of a long stream is busy with something else.
//
// gRPC sizes its receive window by the bytes that arrive between a ping and its answer (BDP
// probing), but reads only while some thread waits for it. Behind a slow reader the answer lies in
// the socket, the link seems long, and the window doubles up to 32 MiB, which then fill with unread
// responses. Without probing, gRPC 1.51 would carry only about 1 MiB for each round trip.
//
// It is for programs that do not fork, because gRPC's support for forks needs all threads outside.

#ifndef RASPUTIN_CLIENT_INTERNAL_SOCKET_POLLER_H_
#define RASPUTIN_CLIENT_INTERNAL_SOCKET_POLLER_H_

#include <memory>
#include <thread>

namespace grpc {
class CompletionQueue;
}  // namespace grpc

namespace rasputin::client {

// It has a thread for as long as it exists.
class SocketPoller {
 public:
  SocketPoller();
  ~SocketPoller();
  SocketPoller(const SocketPoller&) = delete;
  SocketPoller& operator=(const SocketPoller&) = delete;

 private:
  std::unique_ptr<grpc::CompletionQueue> queue_;
  std::thread thread_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_SOCKET_POLLER_H_
