// One HTTP/2 connection, as far as servers and clients are alike: it moves bytes between the socket
// and nghttp2, and messages between nghttp2 and the streams.
//
// Output is gathered and written when the queue flushes. A stream's window reopens only when its
// messages have been taken, so a sender is slowed down without holding up other streams. At the
// port of a keyspace, an *etcd port*, windows are small and open only by OpenWindow.
//
// Streams send in laps, once in each. With nghttp2's incremental priorities, every new stream would
// go before one that has sent a frame, so a long call would starve behind many short ones.
//
// The class belongs to the socket side of its queue. The methods that nghttp2 triggers must not
// close the connection.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_CONNECTION_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_CONNECTION_H_

#include <nghttp2/nghttp2.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "consensus/core/types.h"
#include "server/net/transport/connection_limit.h"
#include "server/net/transport/event_queue.h"
#include "server/net/transport/grpc_headers.h"
#include "server/net/transport/message_reader.h"
#include "server/net/transport/message_writer.h"
#include "server/net/transport/session_memory.h"
#include "server/net/transport/socket.h"

namespace rasputin::server {

// What a connection keeps for each stream. It is the stream's user data in nghttp2.
struct StreamState {
  explicit StreamState(size_t message_bytes_max) : reader(message_bytes_max) {}

  int32_t id = 0;
  MessageReader reader;
  MessageWriter writer;
  size_t block_bytes = 0;     // The size of its last block of headers, as it was sent.
  uint64_t data_bytes = 0;    // All that has arrived in DATA frames.
  size_t withheld_bytes = 0;  // They have arrived, but the window has not been reopened for them.
  uint64_t sent_bytes = 0;    // All that has left in DATA frames.
  size_t untranslated_bytes = 0;  // They wait to be encoded for the writer.
  // This much of its input has room elsewhere, and does not count.
  size_t covered_bytes = 0;
  size_t counted_bytes = 0;         // The stream's part of buffered_bytes().
  size_t counted_unsent_bytes = 0;  // Its part of Connection::unsent_bytes().
  size_t turn_bytes = 0;            // What it has sent since it last waited for a lap.
  bool deferred = false;            // nghttp2 waits to be told of more output.
  bool refused = false;             // Its data is dropped, and its window is never reopened.
  bool input_ended = false;         // The other side has ended its half of the stream.
  bool bad_trailers = false;        // A request's trailers break the rules of HTTP/2.
  bool translated = false;          // It is not gRPC, so its response ends without trailers.
  bool counts_output = true;        // Otherwise the maker of its messages bounds their memory.
  bool watched = false;             // See WatchRelease.

  size_t unsent_bytes() const { return writer.bytes() + untranslated_bytes; }
  // The event loop counts a large answer until its bytes are released
  // (server/front/admission/answer_gauge.h), and notices that only in a turn. So an empty delivery
  // follows when such a message is written.
  void WatchRelease(const absl::Cord& message) { watched |= message.size() >= (16 << 10); }
};

class Connection : public Watcher {
 public:
  struct Options {
    bool is_server = true;
    // A connection between nodes is urgent, has larger windows, and ends when the other side has
    // been silent for 15 s although it was pinged.
    bool between_nodes = false;
    // The other side may open this many at a time, except at an etcd port.
    uint32_t streams_max = 0;
  };

  Connection(Socket socket, const Options& options);
  ~Connection() override;

  // Ends the connection at once. `reason` is for the log.
  void Close(const std::string& reason);
  bool ended() const { return state_ != State::kOpen; }
  bool IsDistrusted() const { return socket_.IsDistrusted(); }
  // Returns the size of the messages that have not been taken or written yet. At an etcd port, it
  // leaves out all that has a bound of its own.
  size_t buffered_bytes() const {
    return ended() ? 0 : at_etcd_port_ ? stream_bytes_ : held_bytes();
  }

 protected:
  // nghttp2 copies the name and value of a Header, but not those of a LiteralHeader.
  static nghttp2_nv Header(absl::string_view name, absl::string_view value);
  static nghttp2_nv LiteralHeader(absl::string_view name, absl::string_view value);
  static nghttp2_data_provider ProviderOf(StreamState* stream);
  static bool EndsStream(const nghttp2_frame& frame);

  nghttp2_session* session() const { return session_; }
  bool between_nodes() const { return options_.between_nodes; }
  bool at_etcd_port() const { return at_etcd_port_; }
  size_t held_bytes() const { return stream_bytes_ + output_.size() + unparsed_.size(); }
  bool HasOutput() const { return unsent_bytes_ > 0 || !output_.empty(); }
  // These two are sums over the streams. The second includes those that have closed.
  size_t unsent_bytes() const { return unsent_bytes_; }
  uint64_t sent_bytes() const { return sent_bytes_; }
  int fd() const { return socket_.fd(); }
  const Socket& socket() const { return socket_; }
  Socket& socket() { return socket_; }
  // Returns whether the other side has sent its first frame.
  bool greeted() const { return greeted_; }
  // Returns when the last bytes were read.
  consensus::Instant heard_at() const { return heard_at_; }
  SessionMemory& session_memory() { return session_memory_; }
  // Returns whether the other side takes no output of any stream at present.
  bool IsCongested() const;
  StreamState* FindStream(int32_t id) const;
  std::optional<absl::Cord> TakeMessage(StreamState* stream, Encoding encoding);
  // Calls MessageReader::Unpack.
  bool UnpackMessage(StreamState* stream, Encoding encoding);
  // Lets the sender go on although a message has not been taken.
  void GrantWindow(StreamState* stream);
  // Lets the sender at an etcd port send about `missing_bytes`, and the beginning of what follows.
  void OpenWindow(StreamState* stream, size_t missing_bytes);
  // Sets the window with which the streams at an etcd port begin.
  void SetNarrowWindows(bool narrow);
  // Says that the output is copied on its way, so that an etcd port should gather little of it.
  void GatherLittle();
  // Must follow each change of a stream's writer.
  void NoteOutput(StreamState* stream);
  // Does so while the stream is sending, and after other changes of what it holds.
  void Recount(StreamState* stream);
  // Ends the connection, but keeps the socket for a moment. Closing it with unread input would
  // destroy the output that is still on its way.
  void Linger(const std::string& reason);
  void set_linger_time(consensus::Duration time) { linger_time_ = time; }
  // Leaves all further input in the socket, where it costs no time and blocks its sender.
  void StopReading() { reads_ = false; }

  void OnAdded() override;
  void OnReady(uint32_t events) final;
  void OnTimer(consensus::Instant now) override;
  void OnFlush() override;

  // Returns how many of the bytes nghttp2 may parse before it is asked again. 0 drops them all.
  // It may rewrite the bytes that it lets pass.
  virtual size_t Screen(absl::Span<char> bytes) { return bytes.size(); }
  // The connection is about to end because the other side has exceeded `limit`.
  virtual void OnBreach(ConnectionLimit /*limit*/) {}

  // nghttp2 triggers the following methods.
  virtual void OnRequestBegins(int32_t /*id*/) {}
  virtual void OnHeader(StreamState* stream, absl::string_view name, absl::string_view value) = 0;
  virtual void OnFrame(const nghttp2_frame& /*frame*/) {}
  virtual void OnFrameSent(const nghttp2_frame& /*frame*/) {}
  // The stream has got its headers, a message or its end.
  virtual void OnInput(StreamState* /*stream*/) {}
  // The last waiting bytes of the stream are being sent. Returns true if they end the stream. A
  // server must then have submitted trailers, unless the stream is translated.
  virtual bool OnLastBytes(StreamState* /*stream*/) { return false; }
  // The stream's writer has become empty.
  virtual void OnWritten(StreamState* stream) = 0;
  virtual void OnStreamClosed(StreamState* stream, uint32_t error) = 0;

  // Acts on the input, on the owner's thread. It may close or move the connection.
  virtual void Dispatch() = 0;
  // Is called once, when the connection ends. No other call follows.
  virtual void OnEnd(const std::string& reason) = 0;

 private:
  struct Callbacks;
  enum class State : uint8_t { kOpen, kLingering, kClosed };

  void Read();
  // Returns false if it has closed the connection.
  bool Parse(absl::Span<char> bytes);
  // Moves frames from nghttp2 to `output_`. Returns false if the connection has failed.
  bool Gather();
  // Returns true if the stream must wait for the next lap, and then notes it for that lap.
  bool PutOffToNextLap(StreamState* stream);
  // Is called when nghttp2 has nothing to send. Returns true if streams may go on.
  bool BeginNextLap();
  // Returns whether input must wait in the socket, because earlier input has caused many frames.
  bool IsSwamped() const;
  void ReopenWindow(StreamState* stream);
  void KeepAlive(consensus::Instant now);
  void ReassureSender();

  Socket socket_;
  const Options options_;
  const bool at_etcd_port_;
  size_t gathered_bytes_max_;
  SessionMemory session_memory_;
  nghttp2_session* session_ = nullptr;  // It is null while the connection lingers.
  State state_ = State::kOpen;
  absl::Cord output_;
  std::string unparsed_;  // The connection has yielded before it came to these bytes.
  size_t stream_bytes_ = 0;
  size_t unsent_bytes_ = 0;
  uint64_t sent_bytes_ = 0;
  std::vector<int32_t> next_lap_;  // The ids of the streams that wait for it.
  int32_t lap_last_id_ = 0;        // While any stream waits, those after this one wait too.
  bool output_watched_ = false;
  // epoll reports only changes, so these remember the state of the socket.
  bool readable_ = false;
  bool writable_ = true;
  bool hung_up_ = false;
  bool greeted_ = false;
  bool reads_ = true;
  bool swamped_ = false;  // The last read was put off for that reason.
  consensus::Duration linger_time_ = std::chrono::seconds(1);
  consensus::Instant heard_at_;
  consensus::Instant reassured_at_;
  // When the wait for the first frame, for the answer to a ping or for the other side's close ends.
  consensus::Instant gives_up_at_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_CONNECTION_H_
