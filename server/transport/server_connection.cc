// Implements server_connection.h: first the stream, and then the connection.

#include "server/transport/server_connection.h"

#include <algorithm>
#include <chrono>
#include <cstring>
#include <iterator>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "server/clock/clock.h"

namespace rasputin::server {
namespace {

using consensus::Duration;
using consensus::Instant;

// Clients behind balancers ping every 5 to 30 s, with calls or without. A ping that was delayed on
// its way makes the next one early, and only an answer resets the count. So a client that pings as
// it should is never ended, and one that floods is after a hundred.
constexpr Duration kPingIntervalMin = std::chrono::seconds(1);
constexpr int kEarlyPingsMax = 100;

// After the first GOAWAY, calls that are on their way are taken until this ping is answered. An
// idle client may not look at its socket for seconds, so the wait is bounded.
constexpr uint8_t kDrainPing[8] = {'d', 'r', 'a', 'i', 'n', 'i', 'n', 'g'};
constexpr Duration kDrainPingWait = std::chrono::milliseconds(200);

// Deadlines are enforced at most this late, so that one pass over the streams serves many.
constexpr Duration kDeadlineStep = std::chrono::milliseconds(5);
constexpr Duration kReviewInterval = std::chrono::seconds(1);
constexpr size_t kUnreadAnswerBytesMax = 4 << 20;
constexpr size_t kAnswerBytesPerRound = 1 << 20;

}  // namespace

EventQueue* ServerStream::queue() const { return connection_->queue(); }

const Remote& ServerStream::remote() const { return connection_->socket().remote(); }

std::unique_ptr<ConnectionMemo>& ServerStream::connection_memo() { return connection_->memo_; }

bool ServerStream::draining() const { return connection_->draining_; }

std::optional<absl::Cord> ServerStream::Take() {
  return connection_->TakeMessage(this, headers_.encoding);
}

std::optional<absl::Cord> ServerStream::TakeOnlyRequest() {
  std::optional<absl::Cord> request = Take();
  if (!request.has_value() && reader.AtEnd()) {
    Finish(reader.status().ok()
               ? absl::InvalidArgumentError("the call came without a request message")
               : reader.status());
  }
  return request;
}

void ServerStream::Resume() {
  connection_->MakeReady(this);
  connection_->Schedule();
}

void ServerStream::ReviewEverySecond() {
  reviewed_ = true;
  if (connection_->reviews_at_ != Instant::max()) return;
  connection_->reviews_at_ = Now() + kReviewInterval;
  connection_->WakeAt(connection_->reviews_at_);
}

void ServerStream::BeginResponse() {
  if (std::exchange(responding_, true)) return;
  static const nghttp2_nv kHeaders[] = {
      ServerConnection::LiteralHeader(":status", "200"),
      ServerConnection::LiteralHeader("content-type", "application/grpc")};
  const nghttp2_data_provider provider = ServerConnection::ProviderOf(this);
  nghttp2_submit_response(connection_->session(), id, kHeaders, std::size(kHeaders), &provider);
  connection_->ScheduleFlush();
}

void ServerStream::Send(absl::Cord message) {
  BeginResponse();
  writer.Add(std::move(message));
  connection_->NoteOutput(this);
}

void ServerStream::SendJoinable(absl::Cord page) {
  BeginResponse();
  writer.AddJoinable(std::move(page));
  connection_->NoteOutput(this);
}

void ServerStream::Answer(absl::Cord response) {
  Send(std::move(response));
  Finish(absl::OkStatus());
}

void ServerStream::Finish(absl::Status status, std::string details) {
  finished_ = true;
  status_ = std::move(status);
  details_ = std::move(details);
  reader.Discard();
  final_bytes_ = writer.bytes();
  connection_->final_bytes_ += final_bytes_;
  if (!responding_) SubmitTrailers();
  connection_->NoteOutput(this);
}

void ServerStream::SubmitTrailers() {
  nghttp2_session* session = connection_->session();
  if (responding_ && status_.ok()) {
    static const nghttp2_nv kOk = ServerConnection::LiteralHeader("grpc-status", "0");
    nghttp2_submit_trailer(session, id, &kOk, 1);
    return;
  }
  std::vector<nghttp2_nv> headers;
  const auto add = [&headers](absl::string_view name, absl::string_view value) {
    if (!value.empty()) headers.push_back(ServerConnection::Header(name, value));
  };
  if (!responding_) {
    // A client that does not know gRPC would take 200 for a success.
    add(":status", headers_.is_grpc ? "200" : "415");
    add("content-type", "application/grpc");
    add("grpc-accept-encoding", "identity,deflate,gzip");
  }
  const std::string code = absl::StrCat(status_.raw_code());
  const std::string message = PercentEncode(status_.message());
  const std::string details = EncodeBinaryHeader(details_);
  add("grpc-status", code);
  add("grpc-message", message);
  add("grpc-status-details-bin", details);
  if (responding_) {
    nghttp2_submit_trailer(session, id, headers.data(), headers.size());
  } else {
    nghttp2_submit_response(session, id, headers.data(), headers.size(), nullptr);
  }
}

void ServerStream::TellGone() {
  if (!std::exchange(finished_, true) && handler_ != nullptr) handler_->OnGone();
}

void ServerStream::Abort(absl::Status status, uint32_t error) {
  const bool was_finished = finished_;
  TellGone();
  if (writer.bytes() == 0) {
    if (!was_finished) Finish(std::move(status));
    return;
  }
  reset_ = true;
  reader.Discard();
  writer = MessageWriter();
  nghttp2_submit_rst_stream(connection_->session(), 0, id, error);
  connection_->NoteOutput(this);
}

ServerConnection::ServerConnection(Socket socket, const Options& options, size_t message_bytes_max,
                                   Owner* owner)
    : Connection(std::move(socket), options),
      message_bytes_max_(message_bytes_max),
      owner_(owner) {}

void ServerConnection::OnAdded() {
  Connection::OnAdded();
  owner_->OnAdded(this);
}

void ServerConnection::OnRequestBegins(int32_t id) {
  // The last GOAWAY, even if it is still queued, promises that this call is not executed.
  if (draining_) return;
  ServerStream& stream = waiting_.emplace_back(this, message_bytes_max_);
  stream.id = id;
  stream.place_ = std::prev(waiting_.end());
  nghttp2_session_set_stream_user_data(session(), id, static_cast<StreamState*>(&stream));
}

void ServerConnection::OnHeader(StreamState* stream, absl::string_view name,
                                absl::string_view value) {
  static_cast<ServerStream*>(stream)->headers_.Add(name, value);
}

void ServerConnection::OnInput(StreamState* state) {
  auto* stream = static_cast<ServerStream*>(state);
  if (!std::exchange(stream->has_headers_, true) && stream->headers_.timeout.has_value()) {
    stream->deadline_ = Now() + *stream->headers_.timeout;
    WakeAt(stream->deadline_ + kDeadlineStep);
  }
  MakeReady(stream);
}

void ServerConnection::MakeReady(ServerStream* stream) {
  if (!stream->has_headers_ || std::exchange(stream->ready_, true)) return;
  ready_.splice(ready_.end(), waiting_, stream->place_);
}

void ServerConnection::OnFrame(const nghttp2_frame& frame) {
  if (frame.hd.type != NGHTTP2_PING) return;
  if ((frame.hd.flags & NGHTTP2_FLAG_ACK) != 0) {
    const bool awaited = drains_at_ != Instant::max() &&
                         memcmp(frame.ping.opaque_data, kDrainPing, sizeof(kDrainPing)) == 0;
    if (awaited) WakeAt(drains_at_ = Now());
    return;
  }
  const Instant now = Now();
  if (now < next_ping_at_) ++early_pings_;
  next_ping_at_ = now + kPingIntervalMin;
}

void ServerConnection::OnFrameSent(const nghttp2_frame& frame) {
  if (frame.hd.type == NGHTTP2_GOAWAY && drains_at_ != Instant::max()) {
    // If it were submitted together with the GOAWAY, the ping would overtake it.
    nghttp2_submit_ping(session(), 0, kDrainPing);
  }
  if (frame.hd.type != NGHTTP2_HEADERS && frame.hd.type != NGHTTP2_DATA) return;
  // Clients measure the bandwidth with a ping whenever they get data.
  early_pings_ = 0;
  next_ping_at_ = Instant::min();
  const int32_t id = frame.hd.stream_id;
  if (!EndsStream(frame) || nghttp2_session_get_stream_remote_close(session(), id) != 0) return;
  auto* stream = static_cast<ServerStream*>(FindStream(id));
  final_bytes_ -= std::exchange(stream->final_bytes_, 0);
  stream->resets_at_ = Now() + kResetDelay;
  WakeAt(stream->resets_at_);
}

bool ServerConnection::OnLastBytes(StreamState* state) {
  auto* stream = static_cast<ServerStream*>(state);
  if (!stream->finished_ || stream->reset_) return false;
  stream->SubmitTrailers();
  return true;
}

void ServerConnection::OnWritten(StreamState* state) {
  auto* stream = static_cast<ServerStream*>(state);
  if (!stream->finished_) stream->handler_->OnWritten();
}

void ServerConnection::OnStreamClosed(StreamState* state, uint32_t) {
  auto* stream = static_cast<ServerStream*>(state);
  stream->TellGone();
  final_bytes_ -= stream->final_bytes_;
  (stream->ready_ ? ready_ : waiting_).erase(stream->place_);
}

// Only finished streams count, because a long scan could hold new calls back for ever.
bool ServerConnection::IsHeldBack() const {
  return final_bytes_ > kUnreadAnswerBytesMax && IsCongested();
}

void ServerConnection::Dispatch() {
  if (early_pings_ > kEarlyPingsMax) {
    SubmitGoaway(NGHTTP2_ENHANCE_YOUR_CALM, "too_many_pings");
    OnFlush();
    return Linger("too many pings");
  }
  if (!ready_.empty() && !std::exchange(has_called_, true)) {
    EventQueue* home = owner_->OnFirstCall(fd(), ready_.front().headers_.path);
    if (home != nullptr && home != queue()) {
      Unwatch(fd());
      return MoveTo(home);
    }
  }
  const size_t final_bytes_max = final_bytes_ + kAnswerBytesPerRound;
  while (!ready_.empty() && !IsHeldBack() && final_bytes_ < final_bytes_max) {
    ServerStream* stream = &ready_.front();
    stream->ready_ = false;
    waiting_.splice(waiting_.end(), ready_, stream->place_);
    Advance(stream);
    if (Now() >= queue()->round_ends()) break;
  }
}

void ServerConnection::Advance(ServerStream* stream) {
  if (stream->finished_) return;
  if (stream->handler_ == nullptr) {
    absl::Status status = stream->headers_.Check();
    if (!status.ok()) return stream->Finish(std::move(status));
    stream->handler_ = owner_->Open(stream);
    if (stream->handler_ == nullptr) return;
  }
  if (stream->handler_->Advance()) MakeReady(stream);
}

void ServerConnection::OnFlush() {
  Connection::OnFlush();
  ReportBufferedBytes();
  if (!ready_.empty() && !IsHeldBack()) Schedule();
}

void ServerConnection::ReportBufferedBytes() {
  const size_t before = std::exchange(reported_bytes_, buffered_bytes());
  if (before != reported_bytes_) owner_->OnBufferedBytes(before, reported_bytes_);
}

void ServerConnection::OnTimer(Instant now) {
  Connection::OnTimer(now);
  if (ended()) return;
  if (now >= closes_at_) {
    OnFlush();
    return Linger("the port closes");
  }
  if (now >= drains_at_) StopNewStreams();
  if (now >= reviews_at_) ReviewStreams();
  Instant next = std::min({drains_at_, closes_at_, reviews_at_});
  for (std::list<ServerStream>* streams : {&ready_, &waiting_}) {
    for (ServerStream& stream : *streams) {
      if (stream.resets_at_ <= now) {
        stream.resets_at_ = Instant::max();
        nghttp2_submit_rst_stream(session(), 0, stream.id, NGHTTP2_NO_ERROR);
        ScheduleFlush();
      } else if (stream.resets_at_ != Instant::max()) {
        next = std::min(next, stream.resets_at_ + kDeadlineStep);
      } else if (stream.deadline_ <= now) {
        stream.Abort(absl::DeadlineExceededError("Deadline Exceeded"), NGHTTP2_CANCEL);
      } else if (stream.deadline_ != Instant::max()) {
        next = std::min(next, stream.deadline_ + kDeadlineStep);
      }
    }
  }
  WakeAt(next);
}

void ServerConnection::ReviewStreams() {
  reviews_at_ = Instant::max();
  // A handler may move its stream to the other list.
  std::vector<ServerStream*> due;
  for (std::list<ServerStream>* streams : {&ready_, &waiting_}) {
    for (ServerStream& stream : *streams) {
      if (stream.reviewed_ && !stream.finished_) due.push_back(&stream);
    }
  }
  for (ServerStream* stream : due) {
    stream->ReviewEverySecond();
    stream->handler_->OnReview();
  }
}

void ServerConnection::SubmitGoaway(uint32_t error, absl::string_view text) {
  nghttp2_submit_goaway(session(), 0, nghttp2_session_get_last_proc_stream_id(session()), error,
                        reinterpret_cast<const uint8_t*>(text.data()), text.size());
}

void ServerConnection::Drain(Instant closes_at) {
  if (ended() || closes_at_ != Instant::max()) return;
  closes_at_ = closes_at;
  drains_at_ = Now() + kDrainPingWait;
  nghttp2_submit_shutdown_notice(session());
  WakeAt(std::min(drains_at_, closes_at_));
  ScheduleFlush();
}

void ServerConnection::StopNewStreams() {
  drains_at_ = Instant::max();
  draining_ = true;
  SubmitGoaway(NGHTTP2_NO_ERROR, "the node stops");
  for (auto next = waiting_.begin(); next != waiting_.end();) MakeReady(&*next++);
  ScheduleFlush();
}

void ServerConnection::Shed(size_t bytes) {
  const size_t kept_max = buffered_bytes() - std::min(bytes, buffered_bytes());
  std::vector<ServerStream*> holders;
  for (std::list<ServerStream>* streams : {&ready_, &waiting_}) {
    for (ServerStream& stream : *streams) {
      if (stream.counted_bytes > 0) holders.push_back(&stream);
    }
  }
  std::sort(holders.begin(), holders.end(), [](const ServerStream* a, const ServerStream* b) {
    return a->counted_bytes > b->counted_bytes;
  });
  for (ServerStream* stream : holders) {
    if (buffered_bytes() <= kept_max) break;
    stream->Abort(absl::ResourceExhaustedError(
                      "the buffers of this port are full; send less at a time, or raise "
                      "--client-memory-bytes or --peer-memory-bytes"),
                  NGHTTP2_ENHANCE_YOUR_CALM);
  }
  if (buffered_bytes() > kept_max) Close("the buffers of the port are full");
  ReportBufferedBytes();
}

void ServerConnection::OnEnd(const std::string&) {
  for (std::list<ServerStream>* streams : {&ready_, &waiting_}) {
    for (ServerStream& stream : *streams) stream.TellGone();
    streams->clear();
  }
  ReportBufferedBytes();
  owner_->OnEnd();
}

}  // namespace rasputin::server
