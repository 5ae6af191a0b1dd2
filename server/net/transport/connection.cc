// Implements connection.h.

#include "server/net/transport/connection.h"

#include <glog/logging.h>
#include <sys/epoll.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <iterator>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "server/net/transport/etcd_port_budget.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

using consensus::Duration;
using consensus::Instant;

constexpr Duration kNodeGreetingTime = std::chrono::seconds(5);
// A client on gRPC's C core looks at a channel without calls only every 5 s.
constexpr Duration kClientGreetingTime = std::chrono::seconds(20);
constexpr Duration kPingAfter = std::chrono::seconds(10);
constexpr Duration kPingTimeout = std::chrono::seconds(5);
constexpr Duration kReassureInterval = std::chrono::seconds(3);

// At 50 ms for a round trip, these windows allow a stream at least 40 and 160 MiB a second.
constexpr uint32_t kClientWindowBytes = 4 << 20;
constexpr uint32_t kNodeWindowBytes = 16 << 20;
constexpr int32_t kConnectionWindowBytes = 64 << 20;
// These bound what a client at an etcd port sends of requests that have no room yet. The narrow
// window holds a free request with its prefix, and is still open for the end of the stream.
constexpr uint32_t kWideWindowBytes = NGHTTP2_INITIAL_WINDOW_SIZE;
constexpr uint32_t kNarrowWindowBytes = kFreeRequestBytes + 64;
constexpr int32_t kEtcdPortWindowBytes = 1 << 20;
// Less is not worth reporting to nghttp2.
constexpr size_t kReopenedBytesMin = 4 << 10;

constexpr uint32_t kReceivedFrameBytesMax = 4 << 20;
// nghttp2 keeps a buffer as large as the largest frame that it was allowed to send. So frames grow
// only on connections with large messages, and less for clients, of which there are many.
constexpr size_t kSmallFrameBytes = 16 << 10;
constexpr size_t kClientFrameBytes = 64 << 10;
constexpr size_t kNodeFrameBytes = 1 << 20;
constexpr size_t kFrameHeaderBytes = 9;
constexpr uint8_t kEmptySettings[kFrameHeaderBytes] = {0, 0, 0, NGHTTP2_SETTINGS};
constexpr char kTlsHandshakeRecord = 0x16;
// The turn of a stream ends with the frame that reaches this size.
constexpr size_t kTurnBytes = 64 << 10;

// These bound what one connection does in a round.
constexpr int kNodeReadsMax = 16;
// A connection that yields looks at the clock after this many bytes, which can be a hundred calls.
constexpr size_t kYieldingSliceBytes = 1 << 10;
constexpr int kWritesMax = 4;
constexpr size_t kGatheredBytes = 512 << 10;
// An etcd port may have thousands of slow clients. Each of them keeps at most these amounts waiting
// here and in the kernel.
constexpr size_t kEtcdPortGatheredBytes = 128 << 10;
constexpr size_t kCopiedGatheredBytes = 32 << 10;
constexpr int kEtcdPortKernelBytes = 256 << 10;
// An etcd port has no limit for streams, so it reads no further while this many frames are queued.
constexpr size_t kEtcdPortQueuedFramesMax = 4096;
// Only a sender that provokes frames and never reads them exceeds its streams' needs by this much.
constexpr size_t kSpareQueuedFrames = 16384;

// All connections of a thread read into one block, so an idle connection has no buffer for input.
ReadBlock& ThreadBlock() {
  thread_local ReadBlock block;
  return block;
}

absl::string_view View(const uint8_t* bytes, size_t size) {
  return {reinterpret_cast<const char*>(bytes), size};
}

uint8_t* Bytes(absl::string_view text) {
  return reinterpret_cast<uint8_t*>(const_cast<char*>(text.data()));
}

}  // namespace

struct Connection::Callbacks {
  static Connection* Self(void* user) { return static_cast<Connection*>(user); }

  static bool IsTrailerOfRequest(const Connection& self, const nghttp2_frame& frame) {
    return self.options_.is_server && frame.headers.cat != NGHTTP2_HCAT_REQUEST;
  }

  static int BeginHeaders(nghttp2_session*, const nghttp2_frame* frame, void* user) {
    if (frame->hd.type == NGHTTP2_HEADERS && frame->headers.cat == NGHTTP2_HCAT_REQUEST) {
      Self(user)->OnRequestBegins(frame->hd.stream_id);
    }
    return 0;
  }

  static int HeaderField(nghttp2_session*, const nghttp2_frame* frame, const uint8_t* name,
                         size_t name_size, const uint8_t* value, size_t value_size, uint8_t,
                         void* user) {
    Connection* self = Self(user);
    StreamState* stream = self->FindStream(frame->hd.stream_id);
    if (stream == nullptr) return 0;
    // Trailers of a request must not change what its headers have said.
    if (!IsTrailerOfRequest(*self, *frame)) {
      self->OnHeader(stream, View(name, name_size), View(value, value_size));
    } else if (name_size > 0 && name[0] == ':') {
      stream->bad_trailers = true;
    }
    return 0;
  }

  static int DataChunk(nghttp2_session* session, uint8_t, int32_t id, const uint8_t* bytes,
                       size_t size, void* user) {
    Connection* self = Self(user);
    nghttp2_session_consume_connection(session, size);
    self->ReassureSender();
    StreamState* stream = self->FindStream(id);
    if (stream == nullptr) return 0;
    stream->data_bytes += size;
    if (stream->refused) return 0;
    stream->reader.Append(View(bytes, size), &ThreadBlock());
    if (!self->at_etcd_port_) stream->withheld_bytes += size;
    self->Recount(stream);
    self->ReopenWindow(stream);
    if (self->at_etcd_port_ || stream->reader.HasMessage() || stream->reader.AtEnd()) {
      self->OnInput(stream);
    }
    return 0;
  }

  static int Frame(nghttp2_session*, const nghttp2_frame* frame, void* user) {
    Connection* self = Self(user);
    self->greeted_ = true;
    if (frame->hd.type != NGHTTP2_HEADERS && !EndsStream(*frame)) {
      self->OnFrame(*frame);
    } else if (StreamState* stream = self->FindStream(frame->hd.stream_id)) {
      stream->input_ended = EndsStream(*frame);
      if (stream->input_ended) stream->reader.End();
      if (frame->hd.type == NGHTTP2_HEADERS) {
        stream->block_bytes = frame->hd.length;  // nghttp2 has added the continuations.
        stream->bad_trailers |= IsTrailerOfRequest(*self, *frame) && !stream->input_ended;
      }
      self->OnInput(stream);
    }
    return 0;
  }

  static int FrameSent(nghttp2_session*, const nghttp2_frame* frame, void* user) {
    Self(user)->OnFrameSent(*frame);
    return 0;
  }

  // A stream whose headers are too large to send would otherwise stay open for ever.
  static int FrameNotSent(nghttp2_session* session, const nghttp2_frame* frame, int error, void*) {
    if (frame->hd.type == NGHTTP2_HEADERS && error == NGHTTP2_ERR_FRAME_SIZE_ERROR) {
      nghttp2_submit_rst_stream(session, 0, frame->hd.stream_id, NGHTTP2_INTERNAL_ERROR);
    }
    return 0;
  }

  static int StreamClosed(nghttp2_session*, int32_t id, uint32_t error, void* user) {
    Connection* self = Self(user);
    StreamState* stream = self->FindStream(id);
    if (stream == nullptr) return 0;
    self->stream_bytes_ -= std::exchange(stream->counted_bytes, 0);
    self->unsent_bytes_ -= std::exchange(stream->counted_unsent_bytes, 0);
    self->OnStreamClosed(stream, error);
    return 0;
  }

  static ssize_t FrameLength(nghttp2_session*, uint8_t, int32_t id, int32_t, int32_t, uint32_t,
                             void* user) {
    const StreamState* stream = Self(user)->FindStream(id);
    if (stream == nullptr || stream->writer.bytes() <= kSmallFrameBytes) return kSmallFrameBytes;
    return Self(user)->options_.between_nodes ? kNodeFrameBytes : kClientFrameBytes;
  }

  // Tells nghttp2 the size of the next DATA frame. SendData follows at once.
  static ssize_t OfferData(nghttp2_session*, int32_t, uint8_t*, size_t size_max, uint32_t* flags,
                           nghttp2_data_source* source, void* user) {
    auto* stream = static_cast<StreamState*>(source->ptr);
    if (Self(user)->PutOffToNextLap(stream)) return NGHTTP2_ERR_DEFERRED;
    const size_t size = std::min(size_max, stream->writer.Prepare());
    if (size == stream->writer.bytes() && Self(user)->OnLastBytes(stream)) {
      *flags |= NGHTTP2_DATA_FLAG_EOF;
      const bool has_trailers = Self(user)->options_.is_server && !stream->translated;
      if (has_trailers) *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
    } else if (size == 0) {
      stream->deferred = true;
      return NGHTTP2_ERR_DEFERRED;
    }
    *flags |= NGHTTP2_DATA_FLAG_NO_COPY;
    return static_cast<ssize_t>(size);
  }

  static int SendData(nghttp2_session*, nghttp2_frame* frame, const uint8_t* header, size_t size,
                      nghttp2_data_source* source, void* user) {
    Connection* self = Self(user);
    auto* stream = static_cast<StreamState*>(source->ptr);
    // Some clients count empty frames as an attack.
    if (size == 0 && !(stream->translated && EndsStream(*frame))) return 0;
    self->output_.Append(View(header, kFrameHeaderBytes));
    stream->writer.MoveTo(size, &self->output_);
    stream->turn_bytes += size;
    stream->sent_bytes += size;
    self->sent_bytes_ += size;
    self->Recount(stream);
    self->output_watched_ |= stream->watched;
    if (stream->writer.bytes() == 0) {
      stream->watched = false;
      self->OnWritten(stream);
    }
    return self->output_.size() < self->gathered_bytes_max_ ? 0 : NGHTTP2_ERR_PAUSE;
  }

  static nghttp2_session* NewSession(Connection* self) {
    nghttp2_session_callbacks* all = nullptr;
    CHECK_EQ(nghttp2_session_callbacks_new(&all), 0);
    nghttp2_session_callbacks_set_on_begin_headers_callback(all, BeginHeaders);
    nghttp2_session_callbacks_set_on_header_callback(all, HeaderField);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(all, DataChunk);
    nghttp2_session_callbacks_set_on_frame_recv_callback(all, Frame);
    nghttp2_session_callbacks_set_on_frame_send_callback(all, FrameSent);
    nghttp2_session_callbacks_set_on_frame_not_send_callback(all, FrameNotSent);
    nghttp2_session_callbacks_set_on_stream_close_callback(all, StreamClosed);
    nghttp2_session_callbacks_set_data_source_read_length_callback(all, FrameLength);
    nghttp2_session_callbacks_set_send_data_callback(all, SendData);
    nghttp2_option* option = nullptr;
    CHECK_EQ(nghttp2_option_new(&option), 0);
    nghttp2_option_set_no_auto_window_update(option, 1);
    nghttp2_option_set_no_closed_streams(option, 1);
    // grpc_headers.h applies the rules of HTTP instead, as far as gRPC clients keep them.
    nghttp2_option_set_no_http_messaging(option, 1);
    // By default a connection ends after 1,000 resets, which one stall causes in a busy client.
    // flood_limits.h has our own rule.
    nghttp2_option_set_stream_reset_rate_limit(option, UINT32_MAX, UINT32_MAX);
#if NGHTTP2_VERSION_NUM >= 0x014300
    // The same holds for frames that were under way when this side reset their stream.
    nghttp2_option_set_glitch_rate_limit(option, UINT32_MAX, UINT32_MAX);
#endif
    nghttp2_session* session = nullptr;
    const auto make =
        self->options_.is_server ? nghttp2_session_server_new3 : nghttp2_session_client_new3;
    if (!self->options_.is_server) self->session_memory_.StopCounting();
    nghttp2_mem allocator = self->session_memory_.Allocator();
    CHECK_EQ(make(&session, all, self, option, &allocator), 0);
    nghttp2_option_del(option);
    nghttp2_session_callbacks_del(all);
    return session;
  }
};

Connection::Connection(Socket socket, const Options& options)
    : Watcher(/*urgent=*/options.between_nodes),
      socket_(std::move(socket)),
      options_(options),
      at_etcd_port_(socket_.remote().etcd_port != nullptr),
      gathered_bytes_max_(at_etcd_port_ ? kEtcdPortGatheredBytes : kGatheredBytes),
      session_(Callbacks::NewSession(this)),
      heard_at_(Now()),
      reassured_at_(heard_at_),
      gives_up_at_(heard_at_ + (options.between_nodes ? kNodeGreetingTime : kClientGreetingTime)) {
  const uint32_t usual_window = options.between_nodes ? kNodeWindowBytes : kClientWindowBytes;
  const nghttp2_settings_entry settings[] = {
      // Some clients assume 100 streams unless a number is named.
      {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, at_etcd_port_ ? INT32_MAX : options.streams_max},
      {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, at_etcd_port_ ? kWideWindowBytes : usual_window},
      {NGHTTP2_SETTINGS_MAX_FRAME_SIZE, kReceivedFrameBytesMax},
      {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, kMetadataBytesMax},
      options.is_server ? nghttp2_settings_entry{NGHTTP2_SETTINGS_NO_RFC7540_PRIORITIES, 1}
                        : nghttp2_settings_entry{NGHTTP2_SETTINGS_ENABLE_PUSH, 0}};
  CHECK_EQ(nghttp2_submit_settings(session_, 0, settings, std::size(settings)), 0);
  const int32_t window = at_etcd_port_ ? kEtcdPortWindowBytes : kConnectionWindowBytes;
  CHECK_EQ(nghttp2_session_set_local_window_size(session_, 0, 0, window), 0);
  if (at_etcd_port_) socket_.LimitUnsentBytes(kEtcdPortKernelBytes);
  if (options.between_nodes) socket_.LimitUnacknowledgedTime(kPingTimeout);
}

Connection::~Connection() { nghttp2_session_del(session_); }

nghttp2_nv Connection::Header(absl::string_view name, absl::string_view value) {
  return {Bytes(name), Bytes(value), name.size(), value.size(), NGHTTP2_NV_FLAG_NONE};
}

nghttp2_nv Connection::LiteralHeader(absl::string_view name, absl::string_view value) {
  nghttp2_nv header = Header(name, value);
  header.flags = NGHTTP2_NV_FLAG_NO_COPY_NAME | NGHTTP2_NV_FLAG_NO_COPY_VALUE;
  return header;
}

nghttp2_data_provider Connection::ProviderOf(StreamState* stream) {
  nghttp2_data_provider provider{};
  provider.source.ptr = stream;
  provider.read_callback = Callbacks::OfferData;
  return provider;
}

bool Connection::EndsStream(const nghttp2_frame& frame) {
  return (frame.hd.type == NGHTTP2_HEADERS || frame.hd.type == NGHTTP2_DATA) &&
         (frame.hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
}

bool Connection::IsCongested() const {
  return !writable_ || nghttp2_session_get_remote_window_size(session_) <= 0;
}

StreamState* Connection::FindStream(int32_t id) const {
  return static_cast<StreamState*>(nghttp2_session_get_stream_user_data(session_, id));
}

std::optional<absl::Cord> Connection::TakeMessage(StreamState* stream, Encoding encoding) {
  std::optional<absl::Cord> message = stream->reader.Take(encoding);
  Recount(stream);
  ReopenWindow(stream);
  return message;
}

bool Connection::UnpackMessage(StreamState* stream, Encoding encoding) {
  const bool unfinished = stream->reader.Unpack(encoding);
  Recount(stream);
  return unfinished;
}

void Connection::NoteOutput(StreamState* stream) {
  Recount(stream);
  if (std::exchange(stream->deferred, false)) nghttp2_session_resume_data(session_, stream->id);
  ScheduleFlush();
}

void Connection::Recount(StreamState* stream) {
  const size_t input = stream->reader.bytes();
  const size_t unsent = stream->unsent_bytes();
  const size_t bytes =
      input - std::min(input, stream->covered_bytes) + (stream->counts_output ? unsent : 0);
  stream_bytes_ += bytes - std::exchange(stream->counted_bytes, bytes);
  unsent_bytes_ += unsent - std::exchange(stream->counted_unsent_bytes, unsent);
}

void Connection::ReopenWindow(StreamState* stream) {
  if (stream->withheld_bytes >= kReopenedBytesMin && !stream->reader.HasMessage()) {
    GrantWindow(stream);
  }
}

void Connection::GrantWindow(StreamState* stream) {
  if (at_etcd_port_) return OpenWindow(stream, 0);
  nghttp2_session_consume_stream(session_, stream->id, std::exchange(stream->withheld_bytes, 0));
}

// New settings change the windows of all streams, so this reckons as if they were narrow already.
void Connection::OpenWindow(StreamState* stream, size_t missing_bytes) {
  const int64_t initial =
      nghttp2_session_get_local_settings(session_, NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE);
  const int64_t open =
      kNarrowWindowBytes - initial +
      nghttp2_session_get_stream_effective_local_window_size(session_, stream->id) -
      nghttp2_session_get_stream_effective_recv_data_length(session_, stream->id);
  const auto wanted = static_cast<int64_t>(std::min<size_t>(missing_bytes, kClientWindowBytes) +
                                           kNarrowWindowBytes);
  if (open >= wanted / 2) return;
  nghttp2_submit_window_update(session_, 0, stream->id, static_cast<int32_t>(wanted - open));
  ScheduleFlush();
}

void Connection::SetNarrowWindows(bool narrow) {
  const nghttp2_settings_entry window{NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE,
                                      narrow ? kNarrowWindowBytes : kWideWindowBytes};
  nghttp2_submit_settings(session_, 0, &window, 1);
  ScheduleFlush();
}

void Connection::GatherLittle() {
  if (at_etcd_port_) gathered_bytes_max_ = kCopiedGatheredBytes;
}

bool Connection::IsSwamped() const {
  return at_etcd_port_ && !ended() && !hung_up_ &&
         nghttp2_session_get_outbound_queue_size(session_) > kEtcdPortQueuedFramesMax;
}

void Connection::Close(const std::string& reason) {
  const State before = std::exchange(state_, State::kClosed);
  if (before == State::kClosed) return;
  Unwatch(fd());
  Remove();
  if (before == State::kOpen) OnEnd(reason);
}

void Connection::Linger(const std::string& reason) {
  if (ended()) return;
  state_ = State::kLingering;
  socket_.EndWriting();
  gives_up_at_ = Now() + linger_time_;
  WakeAt(gives_up_at_);
  OnEnd(reason);
  // No limit counts the connection any more, so it must not keep memory or take time from others.
  nghttp2_session_del(std::exchange(session_, nullptr));
  output_.Clear();
  std::string().swap(unparsed_);
  set_yields(true);
}

void Connection::OnAdded() {
  if (!Watch(fd(), EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET)) return Close(strerror(errno));
  readable_ |= socket_.may_have_more();
  Schedule();
  WakeAt(Now());
}

void Connection::OnReady(uint32_t events) {
  hung_up_ |= (events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0;
  readable_ |= hung_up_ || (events & EPOLLIN) != 0;
  writable_ |= (events & EPOLLOUT) != 0;
  if (readable_) Read();
  if (ended()) return;
  ScheduleFlush();
  Dispatch();
}

void Connection::Read() {
  if (!reads_) {
    if (hung_up_) Close("the other side closed the connection");
    return;
  }
  swamped_ = IsSwamped();
  if (swamped_) return;
  ReadBlock& block = ThreadBlock();
  if (!unparsed_.empty()) {
    if (block.shared) block = ReadBlock();
    const size_t size = unparsed_.copy(block.bytes.get(), ReadBlock::kBytes);
    std::string().swap(unparsed_);
    if (Parse({block.bytes.get(), size})) Schedule();
    return;
  }
  const int reads_max = options_.between_nodes && !yields() ? kNodeReadsMax : 1;
  const size_t size_max = yields() ? Socket::kReadBytesMin : ReadBlock::kBytes;
  for (int reads = 0; reads < reads_max; ++reads) {
    if (block.shared) block = ReadBlock();
    const absl::StatusOr<size_t> size = socket_.Read(block.bytes.get(), size_max);
    if (!size.ok()) return Close(std::string(size.status().message()));
    readable_ = socket_.may_have_more();
    if (*size == 0) break;
    if (!ended() && !Parse({block.bytes.get(), *size})) return;
    // After a short read of TLS the end may follow, and what has come must be dispatched first.
    if (!readable_ || yields() || *size < Socket::kReadBytesMin) break;
  }
  if (readable_ || hung_up_) Schedule();
}

bool Connection::Parse(absl::Span<char> bytes) {
  heard_at_ = Now();
  while (!bytes.empty()) {
    const size_t size = Screen(yields() ? bytes.subspan(0, kYieldingSliceBytes) : bytes);
    if (size == 0) break;
    const ssize_t result = nghttp2_session_mem_recv(session_, Bytes({bytes.data(), size}), size);
    if (result == NGHTTP2_ERR_BAD_CLIENT_MAGIC && bytes.front() == kTlsHandshakeRecord &&
        !socket_.remote().encrypted) {
      OnBreach(ConnectionLimit::kUnexpectedTls);
      // Unlike a bare close, this shows the client that the port speaks plaintext.
      absl::Cord settings(View(kEmptySettings, kFrameHeaderBytes));
      socket_.Write(&settings).IgnoreError();
    }
    if (result < 0) {
      OnBreach(result == NGHTTP2_ERR_FLOODED ? ConnectionLimit::kUnread
                                             : ConnectionLimit::kProtocol);
      Close(absl::StrCat("bad HTTP/2: ", nghttp2_strerror(static_cast<int>(result))));
      return false;
    }
    bytes.remove_prefix(size);
    if (yields() && !bytes.empty() && Now() >= queue()->round_ends()) {
      unparsed_.assign(bytes.data(), bytes.size());
      readable_ = true;
      break;
    }
  }
  if (greeted_) gives_up_at_ = Instant::max();
  return true;
}

bool Connection::Gather() {
  while (output_.size() < gathered_bytes_max_) {
    const uint8_t* bytes = nullptr;
    const ssize_t size = nghttp2_session_mem_send(session_, &bytes);
    if (size == 0 && BeginNextLap()) continue;
    if (size <= 0) return size == 0;
    output_.Append(View(bytes, static_cast<size_t>(size)));
  }
  return true;
}

// nghttp2 asks the oldest stream first, so each is asked after a bounded number of turns.
bool Connection::PutOffToNextLap(StreamState* stream) {
  if (stream->writer.bytes() == 0) return false;
  const bool came_late = !next_lap_.empty() && stream->id > lap_last_id_;
  if (stream->turn_bytes < kTurnBytes && !came_late) return false;
  if (next_lap_.empty()) lap_last_id_ = nghttp2_session_get_last_proc_stream_id(session_);
  next_lap_.push_back(stream->id);
  stream->turn_bytes = 0;
  return true;
}

bool Connection::BeginNextLap() {
  // While the connection's window is shut, streams may still be waiting for their turn in this lap.
  if (next_lap_.empty() || nghttp2_session_get_remote_window_size(session_) <= 0) return false;
  for (const int32_t id : next_lap_) nghttp2_session_resume_data(session_, id);
  next_lap_.clear();
  return true;
}

void Connection::OnFlush() {
  if (ended()) return;
  bool more = true;
  bool released = false;
  for (int writes = 0; writes < kWritesMax && more && writable_; ++writes) {
    if (!Gather()) return Close("no memory is left for HTTP/2 frames");
    more = output_.size() >= gathered_bytes_max_;
    const absl::Status status = socket_.Write(&output_);
    if (!status.ok()) return Close(std::string(status.message()));
    writable_ = output_.empty();
    released |= output_watched_;
    if (writable_) output_watched_ = false;
  }
  if (released) queue()->Deliver([] {});
  if (socket_.may_have_more() && !std::exchange(readable_, true)) Schedule();
  if (swamped_ && !IsSwamped()) Schedule();
  if (!writable_) {
    const size_t queued_max = size_t{4} * options_.streams_max + kSpareQueuedFrames;
    if (!at_etcd_port_ && nghttp2_session_get_outbound_queue_size(session_) > queued_max) {
      OnBreach(ConnectionLimit::kUnread);
      Close("the other side sends but does not read");
    }
  } else if (more) {
    Schedule();
  } else if (nghttp2_session_want_read(session_) == 0 &&
             nghttp2_session_want_write(session_) == 0) {
    Linger("the HTTP/2 session has ended");
  }
}

void Connection::OnTimer(Instant now) {
  if (!ended() && now >= gives_up_at_) {
    // If this process was paused, the awaited bytes may have been there for long.
    Read();
    Schedule();
  }
  if (now >= gives_up_at_) {
    if (!ended() && !greeted_) OnBreach(ConnectionLimit::kSilence);
    return Close(greeted_ ? "a ping got no answer" : "the other side did not begin HTTP/2 in time");
  }
  if (!ended() && options_.between_nodes) KeepAlive(now);
  WakeAt(gives_up_at_);
}

void Connection::KeepAlive(Instant now) {
  if (gives_up_at_ != Instant::max()) return;
  if (now < heard_at_ + kPingAfter) return WakeAt(heard_at_ + kPingAfter);
  nghttp2_submit_ping(session_, 0, nullptr);
  gives_up_at_ = now + kPingTimeout;
  ScheduleFlush();
}

// On a slow link, the sender's ping waits behind its data for longer than kPingTimeout. So a node
// that receives data shows unasked that it is alive. Only servers do, as they limit others' pings.
void Connection::ReassureSender() {
  if (!options_.between_nodes || !options_.is_server) return;
  if (heard_at_ < reassured_at_ + kReassureInterval) return;
  reassured_at_ = heard_at_;
  nghttp2_submit_ping(session_, 0, nullptr);
}

}  // namespace rasputin::server
