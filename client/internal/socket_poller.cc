// See socket_poller.h.

#include "client/internal/socket_poller.h"

#include <grpcpp/completion_queue.h>

#include "client/internal/fork_guard.h"
#include "client/internal/quiet_thread.h"

namespace rasputin::client {

// A thread that waits at any queue serves all sockets. This queue stays empty.
SocketPoller::SocketPoller() {
  NoteUseOfGrpc();
  const BlockedSignals blocked;  // The queue may start the threads of gRPC.
  queue_ = std::make_unique<grpc::CompletionQueue>();
  thread_ = StartQuietThread("rasputin-poll", [this] {
    void* tag = nullptr;
    bool ok = false;
    queue_->Next(&tag, &ok);
  });
}

SocketPoller::~SocketPoller() {
  queue_->Shutdown();
  thread_.join();
}

}  // namespace rasputin::client
