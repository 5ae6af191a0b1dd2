// One call on the server's end of a connection, as its handler sees it.
//
// The stream frames or translates messages and the status. Its connection decides when it advances.
// Everything here belongs to the socket side of the connection's queue.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_SERVER_STREAM_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_SERVER_STREAM_H_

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
#include "consensus/core/types.h"
#include "server/net/transport/connection.h"
#include "server/net/transport/etcd_port_budget.h"
#include "server/net/transport/etcd_port_stream.h"
#include "server/net/transport/event_queue.h"
#include "server/net/transport/grpc_headers.h"
#include "server/net/transport/message_reader.h"
#include "server/net/transport/remote.h"
#include "server/net/transport/stream_lists.h"
#include "server/net/transport/timer_heap.h"
#include "server/net/transport/translated_output.h"
#include "server/net/transport/translation.h"

namespace rasputin::server {

struct MethodTally;
class ServerConnection;

// A client has this long after the trailers to end its side, before the stream is reset. Some end a
// request in a later frame, and a proxy such as Envoy may drop an answer that a reset follows.
inline constexpr consensus::Duration kResetDelay = std::chrono::seconds(1);
// Clients of plain HTTP neither ping nor set deadlines. The body of a single request has this long
// to arrive.
inline constexpr consensus::Duration kTranslatedBodyTime = std::chrono::seconds(30);

// What operators see of the client at the other end of a connection.
struct ClientFacts {
  consensus::Instant since;
  std::string user;        // The service sets it, if it knows who calls.
  std::string user_agent;  // It comes from the first admitted call, as printable ASCII.
  std::string tag;         // It comes from the last admitted call.
  uint64_t calls = 0;      // Counts the admitted calls.
};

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
  // All messages so far are on their way. Of the stream's methods, this may only resume it.
  virtual void OnWritten() {}
  // Is called after ServerStream::ReviewEverySecond, even while the client neither sends nor reads.
  // It may finish the stream.
  virtual void OnReview() {}
  // Does the same for one stream of a group; see ServerStream::ReviewInGroup. Unless it returns the
  // same number as the group's last review, all streams of the group get an OnReview.
  virtual std::optional<uint64_t> OnGroupReview() { return std::nullopt; }
  // The stream has ended although the handler has not finished it.
  virtual void OnGone() = 0;
};

class ServerStream : public ListedStream<ServerStream>,
                     private EtcdPortStream,
                     private TimerHeap::Timer {
 public:
  ServerStream(ServerConnection* connection, size_t message_bytes_max)
      : EtcdPortStream(message_bytes_max), connection_(connection) {}

  const RequestHeaders& headers() const { return headers_; }
  consensus::Instant deadline() const { return deadline_; }
  // Returns the queue on which the handler advances.
  EventQueue* queue() const;
  const Remote& remote() const;
  // Returns null unless the stream is at the port of a keyspace.
  const EtcdPortBudget* etcd_port_budget() const;
  // All streams of a connection share this slot. It is null at first, and outlives their handlers.
  std::unique_ptr<ConnectionMemo>& connection_memo();
  // Returns whether no call of the connection was admitted so far.
  bool of_unauthenticated() const;
  // Returns whether the port closes, and only waits for its streams to end.
  bool draining() const;
  // Notes who makes the calls of the connection.
  void SetUser(const std::string& user);
  const ClientFacts& client() const;

  // The following methods are for the time in which the stream is opened.
  // Says that it is served although nobody knows its caller. An unauthenticated connection then
  // stays one, and a message may have at most `message_bytes_max`.
  void MarkAsProbe(size_t message_bytes_max);
  bool is_probe() const { return probe_; }
  // Raises the limit for the stream's messages to at least `bytes`.
  void AllowMessagesOf(size_t bytes) { reader.Allow(bytes); }
  // Says that a client may repeat the call, even if it was executed.
  void MarkAsRepeatable() { repeatable_ = true; }
  // Says that the client takes RESOURCE_EXHAUSTED for final, and tries again after UNAVAILABLE.
  void MarkAsForeign() { foreign_ = true; }
  // Says whether the call lasts as long as its client likes. If the ports of keyspaces have no
  // place for another stream of that kind, this finishes the stream and returns false.
  bool TakePlace(bool is_endless);
  // Reports the messages and the end of the call to `tally`, which must outlive the stream.
  void CountIn(MethodTally* tally) { tally_ = tally; }
  // One of these two must come first if the stream is not gRPC, which the port for nodes does not
  // allow. After Translate, the stream serves as any other.
  void Translate(Translation translation);
  void RefuseHeaders(absl::Status status);

  // These two tell, at any later time, what became of a stream that began as a probe. Its caller
  // was either recognized, which authenticates the connection, or refused.
  void Admit();
  void CountRefusal();

  const MessageReader& input() const { return reader; }
  std::optional<absl::Cord> Take();
  // Takes the first request of a call. If none can come any more, it finishes the stream.
  std::optional<absl::Cord> TakeFirstRequest();
  // Does the same once the client has ended its side. A second request finishes the stream.
  std::optional<absl::Cord> TakeOnlyRequest();
  // Says that something else bounds the memory of the request that was taken, so that at the port
  // of a keyspace others need not wait for its room.
  void ReleaseRoom() { call_room.reset(); }
  // Asks for a call of the handler's Advance.
  void Resume();
  // Asks for one soon after `at`, instead of the time that was named before.
  void ResumeAt(consensus::Instant at);
  // Asks for a call of the handler's OnReview about once a second, until the stream finishes.
  void ReviewEverySecond();
  // Joins the streams of the connection that have the same credentials. Only one of them is
  // reviewed each second, so idle streams cost no time.
  void ReviewInGroup();

  // Sends the headers of the response, unless a message has done so.
  void BeginResponse();
  void Send(absl::Cord message);
  void SendJoinable(absl::Cord page);
  // Begins a message of `bytes`, which are more than 0 and follow by SendPart. No client takes it
  // for a success if they differ, or if the stream fails before the last one. With `is_only`, that
  // also holds for a failure after the last one. These two may end the stream, as OnGone tells.
  void Announce(uint64_t bytes, bool is_only);
  void SendPart(absl::Cord part);
  bool is_inside_message() const { return missing_bytes_ > 0; }
  using StreamState::unsent_bytes;
  using StreamState::WatchRelease;
  // Ends the stream after its messages. `details` is an encoded google.rpc.Status, or empty.
  void Finish(absl::Status status, std::string details = "");
  // Finishes a unary call with its response.
  void Answer(absl::Cord response);
  bool finished() const { return finished_; }
  const absl::Status& status() const { return status_; }

 private:
  friend class ServerConnection;

  struct ReviewGroup {
    std::list<ServerStream*> members;
    std::optional<uint64_t> number;  // See StreamHandler::OnGroupReview.
  };

  bool IsMalformed() const;
  // Sets the deadline. The body of a translated request has kTranslatedBodyTime from `now`.
  void SetDeadline(consensus::Instant now);
  // Must follow each change of `deadline_`, `resets_at_`, `resumes_at_` and `reviews_at_`.
  void SetTimer();
  // Makes sure that the connection's next review includes the stream.
  void ReviewSoon();
  // Must follow each addition to the output.
  void NoteOutput();
  // Moves text from `translation_` to the writer, until that has a frame's worth.
  void WriteTranslation();
  void SubmitTranslatedHeaders(const ResponsePart& part);
  void SubmitTrailers();
  // Gives up all that only a running call needs. Returns false if that has happened before.
  bool MarkAsFinished(absl::StatusCode code);
  void TellGone(absl::StatusCode code = absl::StatusCode::kCancelled);
  // Ends the stream with `status` if nothing stands before it, and else resets it with `error`.
  void Abort(absl::Status status, uint32_t error);
  // [C-64] Ends the stream because others need its memory, in a way that its client tries again.
  void GiveWay(absl::string_view why);
  void Reset(uint32_t error);

  ServerConnection* const connection_;
  ReviewGroup* group_ = nullptr;
  std::list<ServerStream*>::iterator place_in_group_;
  RequestHeaders headers_;
  consensus::Instant began_;
  consensus::Instant deadline_ = consensus::Instant::max();
  consensus::Instant resets_at_ = consensus::Instant::max();  // See kResetDelay.
  consensus::Instant resumes_at_ = consensus::Instant::max();
  consensus::Instant reviews_at_ = consensus::Instant::max();
  std::unique_ptr<StreamHandler> handler_;
  std::unique_ptr<TranslatedOutput> translation_;  // It is null for gRPC, and after a reset.
  MethodTally* tally_ = nullptr;
  size_t final_bytes_ = 0;      // What was unsent when the stream finished.
  uint64_t missing_bytes_ = 0;  // This much of an announced message has not come yet.
  absl::Status status_;
  std::string details_;

  bool has_headers_ = false;
  bool responding_ = false;
  bool finished_ = false;
  bool has_trailers_ = false;  // They have been submitted.
  bool reset_ = false;
  bool probe_ = false;
  bool repeatable_ = false;
  bool foreign_ = false;
  bool limits_body_time_ = false;
  bool reviewed_ = false;       // The handler takes part in every review.
  bool reviewed_once_ = false;  // The handler takes part in the next one.
  bool served_ = false;         // A message has been sent.
  bool only_message_ = false;   // See Announce.
  bool message_begun_ = false;  // A failure must now break a message off.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_SERVER_STREAM_H_
