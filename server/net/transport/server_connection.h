// The server's end of a gRPC connection.
//
// The connection checks headers, enforces deadlines and the rules of flood_limits.h, and lets the
// streams that have input advance in turn. What a stream means is up to its handler. A call is
// admitted or refused as soon as its headers are read, so nothing of a refused message is kept.
// Until a call is admitted, the connection is *unauthenticated* and yields to all others.
//
// At the port of a keyspace, an *etcd port*, a request goes to its handler once it has room, if it
// is large (input_pacer.h), or else a slot (stream_lists.h). No work of a round or a second grows
// with the number of idle streams.
//
// Everything here belongs to the socket side of the connection's queue.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_SERVER_CONNECTION_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_SERVER_CONNECTION_H_

#include <nghttp2/nghttp2.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "consensus/core/types.h"
#include "server/net/transport/closing_schedule.h"
#include "server/net/transport/connection.h"
#include "server/net/transport/connection_limit.h"
#include "server/net/transport/etcd_port_account.h"
#include "server/net/transport/etcd_port_budget.h"
#include "server/net/transport/event_queue.h"
#include "server/net/transport/flood_limits.h"
#include "server/net/transport/input_mender.h"
#include "server/net/transport/input_pacer.h"
#include "server/net/transport/remote.h"
#include "server/net/transport/server_stream.h"
#include "server/net/transport/socket.h"
#include "server/net/transport/stream_lists.h"
#include "server/net/transport/timer_heap.h"

namespace rasputin::server {

class ServerConnection final : public Connection {
 public:
  // The port of the connection. It is called on the socket side of whichever queue has it.
  class Owner {
   public:
    virtual void OnAdded(ServerConnection* connection) = 0;
    // Returns the queue to which the connection moves if this is its first admitted call, or null.
    virtual EventQueue* HomeOf(const std::string& path) = 0;
    // Admits the call and returns its handler, or finishes the stream and returns null. No message
    // of the call has been read yet.
    virtual std::unique_ptr<StreamHandler> Open(ServerStream* stream) = 0;
    // The connection is now authenticated.
    virtual void OnAdmitted(int fd) = 0;
    // A connection reports each limit at most once.
    virtual void OnLimit(ConnectionLimit limit, const Remote& remote) = 0;
    // A limit of the transport has failed a call with this path. With an empty path it concerns the
    // whole connection. `count` is 0 if the trouble was reported before, and goes on.
    virtual void OnTrouble(const Remote& remote, absl::string_view path, absl::string_view text,
                           uint64_t count) = 0;
    // An unauthenticated connection reports all of its memory, and any other connection the size of
    // its messages.
    virtual void OnUnauthenticatedBytes(size_t before, size_t now) = 0;
    virtual void OnBufferedBytes(size_t before, size_t now) = 0;
    virtual void OnEnd() = 0;

   protected:
    ~Owner() = default;
  };

  // A socket at an etcd port has that port's limit for messages, and needs its budget.
  ServerConnection(Socket socket, const Options& options, size_t message_bytes_max, Owner* owner,
                   EtcdPortBudget* etcd_port_budget);

  const Owner* owner() const { return owner_; }
  const Remote& remote() const { return socket().remote(); }
  const ClientFacts& visitor() const { return etcd_user_; }
  size_t open_calls() const { return streams_.size(); }
  // Tells the client to begin no more calls. The connection ends with its last stream, or at
  // the earliest `closes_at` that it was given.
  void Drain(consensus::Instant closes_at);
  // Frees at least `bytes`, by ending the streams that hold most or else the connection.
  void Shed(size_t bytes);
  // Asks the client at `at` to use a new connection, and takes no call after `grace` more. Open
  // streams go on. It must be called before the connection is added to a queue.
  void RetireAt(consensus::Instant at, consensus::Duration grace) { closing_.RetireAt(at, grace); }
  // Returns the memory that the connection holds while it is unauthenticated, and else 0.
  size_t unauthenticated_bytes() const { return unauthenticated_bytes_; }
  // Ends the connection, and tells the client which limit it has met.
  void Expel(ConnectionLimit limit);

 private:
  friend class ServerStream;

  void OnAdded() override;
  void OnTimer(consensus::Instant now) override;
  void OnFlush() override;
  size_t Screen(absl::Span<char> bytes) override;
  void OnBreach(ConnectionLimit limit) override;
  void OnRequestBegins(int32_t id) override;
  void OnHeader(StreamState* stream, absl::string_view name, absl::string_view value) override;
  void OnFrame(const nghttp2_frame& frame) override;
  void OnFrameSent(const nghttp2_frame& frame) override;
  void OnInput(StreamState* state) override;
  bool OnLastBytes(StreamState* state) override;
  void OnWritten(StreamState* state) override;
  void OnStreamClosed(StreamState* state, uint32_t error) override;
  void Dispatch() override;
  void OnEnd(const std::string& reason) override;

  void MakeReady(ServerStream* stream);
  void Open(ServerStream* stream);
  void Admit(size_t block_bytes);
  void ResetMalformed(ServerStream* stream);
  // Lets the first ready stream do one step.
  void AdvanceFirst();
  void DecideWhetherToYield();
  // Returns whether requests must wait until the client has read earlier answers.
  bool IsHeldBack() const;
  bool CanAdvance() const;
  void SubmitGoaway(uint32_t error, absl::string_view text);
  void StopNewStreams(absl::string_view reason);
  void TakeClosingSteps(consensus::Instant now);
  void SetTimer(ServerStream* stream, consensus::Instant due);
  // These two may close the connection.
  void RunStreamTimers(consensus::Instant now);
  void ReviewStream(ServerStream* stream, consensus::Instant now);
  // Returns the time of the next review, which serves all streams.
  consensus::Instant ReviewSoon();
  void Review();
  void ReviewGroups(consensus::Instant due);
  // A client whose streams are all taken queues further calls, and the server never sees them.
  void ReviewStreamLimit();
  void ReportBufferedBytes();
  size_t MeasureUnauthenticated();

  // The following methods are for etcd ports. They carry out what `pacer_` and `account_` decide.
  // Opens the stream's window, or returns false if the stream must wait for room.
  bool FindRoom(ServerStream* stream);
  void AskForRoom(ServerStream* stream, size_t bytes);
  // Passes the room and the slot of a finished stream on.
  void GiveBack(ServerStream* stream);
  void NarrowWindows();
  void ReviewInput(ServerStream* stream, consensus::Instant now);
  void ReviewOutput(ServerStream* stream, consensus::Instant now);

  const size_t message_bytes_max_;
  const size_t streams_max_;
  Owner* const owner_;
  EtcdPortBudget* const etcd_port_;  // It is null unless the connection is at an etcd port.
  std::unique_ptr<ConnectionMemo> memo_;
  ClientFacts etcd_user_;
  StreamLists<ServerStream> streams_;
  TimerHeap timers_;
  std::map<std::string, ServerStream::ReviewGroup> groups_;  // A review removes the empty ones.
  size_t final_bytes_ = 0;                                   // The sum over all streams.
  size_t reported_bytes_ = 0;
  size_t unauthenticated_bytes_ = 0;
  FloodLimits flood_limits_;
  InputMender mender_;
  bool encodings_told_ = false;
  bool breach_reported_ = false;
  bool waste_reported_ = false;
  EventQueue* home_ = nullptr;  // The connection is about to move there.
  consensus::Instant reviews_at_ = consensus::Instant::max();
  int full_reviews_ = 0;  // This many in a row have found all streams taken, and no new call.
  ClosingSchedule closing_;
  InputPacer pacer_;
  EtcdPortAccount account_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_SERVER_CONNECTION_H_
