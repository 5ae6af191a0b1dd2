// The server's end of a gRPC connection, and its streams.
//
// The connection checks headers, enforces deadlines and the rules of conduct.h, and lets the
// streams that have input advance in turn. What a stream means is up to its handler. A call is
// admitted or refused as soon as its headers are read, so nothing of a refused message is kept.
// Until a call is admitted, the connection is a *stranger* and yields to all others.
//
// Everything here belongs to the socket side of the connection's queue.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_SERVER_CONNECTION_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_SERVER_CONNECTION_H_

#include <nghttp2/nghttp2.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "consensus/core/types.h"
#include "server/net/transport/conduct.h"
#include "server/net/transport/connection.h"
#include "server/net/transport/connection_limit.h"
#include "server/net/transport/event_queue.h"
#include "server/net/transport/grpc_headers.h"
#include "server/net/transport/input_mender.h"
#include "server/net/transport/remote.h"
#include "server/net/transport/socket.h"
#include "server/net/transport/translation.h"

namespace rasputin::server {

class ServerConnection;

// A client has this long after the trailers to end its side, before the stream is reset. Some end a
// request in a later frame, and a proxy such as Envoy may drop an answer that a reset follows.
inline constexpr consensus::Duration kResetDelay = std::chrono::seconds(1);

// What a service remembers from one call of a connection to the next, such as who is calling.
class ConnectionMemo {
 public:
  virtual ~ConnectionMemo() = default;
};

// Serves one stream. After the stream has finished or gone, the handler gets no more calls and must
// not use the stream.
class StreamHandler {
 public:
  virtual ~StreamHandler() = default;
  // Takes at most one message, in a round of the queue. It is called after new input, after
  // ServerStream::Resume, and when the connection begins to drain. Returns true to be called again.
  virtual bool Advance() = 0;
  // All messages so far are on their way. Of the stream's methods, this may call only Resume.
  virtual void OnWritten() {}
  // Is called after ServerStream::ReviewEverySecond, even while the client neither sends nor reads.
  // It may finish the stream.
  virtual void OnReview() {}
  // The stream has ended although the handler has not finished it.
  virtual void OnGone() = 0;
};

// What operators see of the client at the other end of a connection.
struct Visitor {
  consensus::Instant since;
  std::string user;        // The service sets it, if it knows who calls.
  std::string user_agent;  // It comes from the first admitted call, as printable ASCII.
  uint64_t calls = 0;      // Counts the admitted calls.
};

class ServerStream : private StreamState {
 public:
  ServerStream(ServerConnection* connection, size_t message_bytes_max)
      : StreamState(message_bytes_max), connection_(connection) {}

  const RequestHeaders& headers() const { return headers_; }
  consensus::Instant deadline() const { return deadline_; }
  // Returns the queue on which the handler advances.
  EventQueue* queue() const;
  const Remote& remote() const;
  // All streams of a connection share this slot. It is null at first, and outlives their handlers.
  std::unique_ptr<ConnectionMemo>& connection_memo();
  // Notes who makes the calls of the connection.
  void SetUser(const std::string& user);
  // Says, while the stream is opened, that it is served although nobody knows its caller. A
  // stranger then stays one, and a message may have at most `message_bytes_max`.
  void MarkAsProbe(size_t message_bytes_max);
  // One of these two must come first when a stream is opened that is not gRPC, which the port for
  // nodes does not allow. After Translate, the stream serves as any other.
  void Translate(Translation translation);
  void RefuseHeaders(absl::Status status);
  // Returns whether the port closes, and only waits for its streams to end.
  bool draining() const;

  const MessageReader& input() const { return reader; }
  std::optional<absl::Cord> Take();
  // Takes the first request of a call. If none can come any more, it finishes the stream.
  std::optional<absl::Cord> TakeFirstRequest();
  // Does the same once the client has ended its side. A second request finishes the stream.
  std::optional<absl::Cord> TakeOnlyRequest();
  // Asks for a call of the handler's Advance.
  void Resume();
  // Asks for a call of the handler's OnReview about once a second, until the stream finishes. One
  // timer serves all streams of the connection.
  void ReviewEverySecond();

  // Sends the headers of the response, unless a message has done so.
  void BeginResponse();
  void Send(absl::Cord message);
  void SendJoinable(absl::Cord page);
  using StreamState::WatchRelease;
  size_t unsent_bytes() const { return writer.bytes(); }
  // Ends the stream after its messages. `details` is an encoded google.rpc.Status, or empty.
  void Finish(absl::Status status, std::string details = "");
  // Finishes a unary call with its response.
  void Answer(absl::Cord response);
  bool finished() const { return finished_; }
  const absl::Status& status() const { return status_; }

 private:
  friend class ServerConnection;

  bool IsMalformed() const;
  void SendPart(const ResponsePart& part);
  void SubmitTrailers();
  void TellGone();
  // Ends the stream with `status` if nothing stands before it, and else resets it with `error`.
  void Abort(absl::Status status, uint32_t error);
  void Reset(uint32_t error);

  ServerConnection* const connection_;
  std::list<ServerStream>::iterator place_;
  RequestHeaders headers_;
  consensus::Instant began_;
  consensus::Instant deadline_ = consensus::Instant::max();
  consensus::Instant resets_at_ = consensus::Instant::max();  // See kResetDelay.
  std::unique_ptr<StreamHandler> handler_;
  std::unique_ptr<ResponseEncoder> encoder_;  // A translated stream has it until it finishes.
  bool has_headers_ = false;
  bool ready_ = false;
  bool responding_ = false;
  bool finished_ = false;
  bool has_trailers_ = false;  // They have been submitted.
  bool reset_ = false;
  bool probe_ = false;
  bool reviewed_ = false;
  size_t final_bytes_ = 0;  // What was unsent when the stream finished.
  absl::Status status_;
  std::string details_;
};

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
    // The connection is no longer a stranger.
    virtual void OnAdmitted(int fd) = 0;
    // A connection reports each limit at most once.
    virtual void OnLimit(ConnectionLimit limit, const Remote& remote) = 0;
    // A limit of the transport has failed a call with this path. With an empty path it concerns the
    // whole connection. `count` is 0 if the trouble was reported before, and goes on.
    virtual void OnTrouble(const Remote& remote, absl::string_view path, absl::string_view text,
                           uint64_t count) = 0;
    // A stranger reports all of its memory, and any other connection the size of its messages.
    virtual void OnStrangerBytes(size_t before, size_t now) = 0;
    virtual void OnBufferedBytes(size_t before, size_t now) = 0;
    virtual void OnEnd() = 0;

   protected:
    ~Owner() = default;
  };

  ServerConnection(Socket socket, const Options& options, size_t message_bytes_max, Owner* owner);

  const Owner* owner() const { return owner_; }
  const Remote& remote() const { return socket().remote(); }
  const Visitor& visitor() const { return visitor_; }
  size_t open_calls() const { return ready_.size() + waiting_.size(); }
  // Tells the client to begin no more calls. The connection ends with its last stream, or at
  // the earliest `closes_at` that it was given.
  void Drain(consensus::Instant closes_at);
  // Frees at least `bytes`, by ending the streams that hold most or else the connection.
  void Shed(size_t bytes);
  // Asks the client at `at` to use a new connection, and takes no call after `grace` more. Open
  // streams go on. It must be called before the connection is added to a queue.
  void RetireAt(consensus::Instant at, consensus::Duration grace);
  // Returns the memory that the connection holds if it is a stranger, and else 0.
  size_t stranger_bytes() const { return stranger_bytes_; }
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
  void ResetMalformed(ServerStream* stream);
  // Lets the first ready stream do one step.
  void AdvanceFirst();
  void DecideWhetherToYield();
  // Returns whether requests must wait until the client has read earlier answers.
  bool IsHeldBack() const;
  void SubmitGoaway(uint32_t error, absl::string_view text);
  void StopNewStreams(absl::string_view reason);
  void BeginDraining();
  void RetireIfDue(consensus::Instant now);
  void DrainIfIdle(consensus::Instant now);
  void ReviewSoon();
  void ReviewStreams();
  // A client whose streams are all taken queues further calls, and the server never sees them.
  void ReviewStreamLimit();
  void ReportBufferedBytes();
  size_t MeasureStranger();

  const size_t message_bytes_max_;
  const size_t streams_max_;
  Owner* const owner_;
  std::unique_ptr<ConnectionMemo> memo_;
  Visitor visitor_;
  // Each stream is in one of the two lists.
  std::list<ServerStream> ready_;
  std::list<ServerStream> waiting_;
  size_t final_bytes_ = 0;  // The sum over all streams.
  size_t reported_bytes_ = 0;
  size_t stranger_bytes_ = 0;
  Conduct conduct_;
  InputMender mender_;
  bool encodings_told_ = false;
  bool breach_reported_ = false;
  bool waste_reported_ = false;
  EventQueue* home_ = nullptr;  // The connection is about to move there.
  consensus::Instant retires_at_ = consensus::Instant::max();
  consensus::Instant last_call_at_ = consensus::Instant::max();
  bool takes_calls_ = true;
  consensus::Instant idles_at_ = consensus::Instant::max();  // A translated stream sets it.
  consensus::Instant reviews_at_ = consensus::Instant::max();
  int full_reviews_ = 0;  // So many in a row have found all streams taken, and no new call.
  bool draining_ = false;
  consensus::Instant drains_at_ = consensus::Instant::max();
  consensus::Instant closes_at_ = consensus::Instant::max();
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_SERVER_CONNECTION_H_
