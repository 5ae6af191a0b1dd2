// Implements server_connection.h: first the stream, and then the connection.

#include "server/net/transport/server_connection.h"

#include <algorithm>
#include <chrono>
#include <cstring>
#include <iterator>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

std::string ShownUserAgent(absl::string_view header) {
  constexpr size_t kShownBytesMax = 100;
  std::string shown(header.substr(0, kShownBytesMax));
  for (char& byte : shown) {
    if (byte < ' ' || byte > '~') byte = '?';
  }
  return shown;
}

using consensus::Duration;
using consensus::Instant;

// These estimates are on the high side. A cipher has its state, the other side's certificates and a
// record in each direction. A stranger's stream has the text of its refusal.
constexpr size_t kCipherBytes = 96 << 10;
constexpr size_t kRefusalBytes = 512;
// A client with a valid certificate may connect long before its first call, as pools do. As with an
// admitted connection, only the port's places bound the memory that it needs for being there.
constexpr size_t kIdleConnectionBytes = kCipherBytes + (32 << 10);

// The last answers of a retired connection may still be in the socket, on a slow link.
constexpr Duration kRetiredLingerTime = std::chrono::seconds(30);

// After the first GOAWAY, calls that are on their way are taken until this ping is answered. An
// idle client may not look at its socket for seconds, so the wait is bounded.
constexpr uint8_t kDrainPing[8] = {'d', 'r', 'a', 'i', 'n', 'i', 'n', 'g'};
constexpr Duration kDrainPingWait = std::chrono::milliseconds(200);

// Deadlines are enforced at most this late, so that one pass over the streams serves many.
constexpr Duration kDeadlineStep = std::chrono::milliseconds(5);
constexpr Duration kReviewInterval = std::chrono::seconds(1);
constexpr size_t kUnreadAnswerBytesMax = 4 << 20;
constexpr size_t kAnswerBytesPerRound = 1 << 20;

// Clients of plain HTTP neither ping nor set deadlines. The body of a single request has so long to
// arrive, and a connection without a request is closed within so long.
constexpr Duration kTranslatedBodyTime = std::chrono::seconds(30);
constexpr Duration kTranslatedIdleTime = std::chrono::minutes(5);

constexpr absl::string_view kClientEncodings = "identity,deflate,gzip";
constexpr absl::string_view kBuffersFull =
    "the buffers of this port are full; send less at a time, or raise "
    "--client-memory-bytes or --peer-memory-bytes";

}  // namespace

EventQueue* ServerStream::queue() const {
  return connection_->home_ != nullptr ? connection_->home_ : connection_->queue();
}

const Remote& ServerStream::remote() const { return connection_->remote(); }

std::unique_ptr<ConnectionMemo>& ServerStream::connection_memo() { return connection_->memo_; }

void ServerStream::SetUser(const std::string& user) {
  if (connection_->visitor_.user != user) connection_->visitor_.user = user;
}

void ServerStream::MarkAsProbe(size_t message_bytes_max) {
  probe_ = true;
  reader.Limit(message_bytes_max);
}

void ServerStream::Translate(Translation translation) {
  translated = true;
  encoder_ = std::move(translation.encoder);
  headers_.needs_leader |= translation.needs_leader;
  if (!translation.authorization.empty()) headers_.authorization = translation.authorization;
  if (!translation.collection.empty()) headers_.collection = std::move(translation.collection);
  if (translation.decoder != nullptr) {
    if (translation.decoder->is_packed()) headers_.encoding = Encoding::kZlib;
    reader.UseDecoder(std::move(translation.decoder));
  }
  // OnInput lifts this deadline at the end of the body, before the call begins.
  if (!translation.endless_body) deadline_ = std::min(deadline_, began_ + kTranslatedBodyTime);
  connection_->idles_at_ = began_ + kTranslatedIdleTime;
  connection_->WakeAt(std::min(deadline_, connection_->idles_at_) + kDeadlineStep);
}

void ServerStream::SendPart(const ResponsePart& part) {
  if (!part.failure.empty())
    connection_->owner_->OnTrouble(remote(), headers_.path, part.failure, 1);
  if (!std::exchange(responding_, true)) {
    const std::string status = absl::StrCat(part.status);
    std::vector<nghttp2_nv> fields = {ServerConnection::Header(":status", status)};
    for (const auto& [name, value] : part.headers) {
      fields.push_back(ServerConnection::Header(name, value));
    }
    const nghttp2_data_provider provider = ServerConnection::ProviderOf(this);
    nghttp2_submit_response(connection_->session(), id, fields.data(), fields.size(), &provider);
  }
  if (!headers_.is_head) writer.AddText(part.body);
  connection_->NoteOutput(this);
}

bool ServerStream::draining() const { return connection_->draining_; }

std::optional<absl::Cord> ServerStream::Take() {
  return connection_->TakeMessage(this, headers_.encoding);
}

std::optional<absl::Cord> ServerStream::TakeOnlyRequest() {
  if (reader.HasSecondMessage()) {
    Finish(
        absl::InternalError("this method takes one request; nothing was executed, so send each "
                            "request in a call of its own"));
    return std::nullopt;
  }
  if (!reader.HasMessage() || reader.ended()) return TakeFirstRequest();
  // A client with nghttp2 needs a window even for the empty frame that ends its side.
  connection_->GrantWindow(this);
  return std::nullopt;
}

std::optional<absl::Cord> ServerStream::TakeFirstRequest() {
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
  connection_->ReviewSoon();
}

void ServerStream::BeginResponse() {
  // The status of a translated response depends on its first part.
  if (translated || std::exchange(responding_, true)) return;
  static const nghttp2_nv kHeaders[] = {
      ServerConnection::LiteralHeader(":status", "200"),
      ServerConnection::LiteralHeader("content-type", "application/grpc"),
      ServerConnection::LiteralHeader("grpc-accept-encoding", kClientEncodings)};
  // A client that does not compress learns the encodings once, so that its calls stay cheap.
  const bool is_first = !std::exchange(connection_->encodings_told_, true);
  const bool tells_encodings =
      (is_first || headers_.encoding != Encoding::kIdentity) && !connection_->between_nodes();
  const nghttp2_data_provider provider = ServerConnection::ProviderOf(this);
  nghttp2_submit_response(connection_->session(), id, kHeaders,
                          std::size(kHeaders) - (tells_encodings ? 0 : 1), &provider);
  connection_->ScheduleFlush();
}

void ServerStream::Send(absl::Cord message) {
  if (encoder_ != nullptr) return SendPart(encoder_->Encode(message));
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
  if (!std::exchange(finished_, true) && handler_ != nullptr) connection_->conduct_.OnAnswered();
  status_ = std::move(status);
  details_ = std::move(details);
  reader.Discard();
  if (encoder_ != nullptr) SendPart(std::exchange(encoder_, nullptr)->End(status_));
  final_bytes_ = writer.bytes();
  connection_->final_bytes_ += final_bytes_;
  // Trailers need no window, but nghttp2 asks for the last bytes only while there is one.
  if (final_bytes_ == 0) SubmitTrailers();
  connection_->NoteOutput(this);
}

bool ServerStream::IsMalformed() const {
  if (headers_.IsMalformed() || bad_trailers) return true;
  const std::optional<uint64_t>& length = headers_.content_length;
  return length.has_value() && (input_ended ? data_bytes != *length : data_bytes > *length);
}

void ServerStream::RefuseHeaders(absl::Status status) {
  // A browser or curl shows only the body.
  if (headers_.is_get && !headers_.is_grpc) {
    responding_ = true;
    const nghttp2_nv headers[] = {ServerConnection::Header(":status", headers_.HttpStatus()),
                                  ServerConnection::Header("content-type", "text/plain")};
    const nghttp2_data_provider provider = ServerConnection::ProviderOf(this);
    nghttp2_submit_response(connection_->session(), id, headers, std::size(headers), &provider);
    writer.AddText(absl::StrCat(status.message(), "\n"));
  }
  Finish(std::move(status));
}

void ServerStream::SubmitTrailers() {
  if (translated || std::exchange(has_trailers_, true)) return;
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
    add(":status", headers_.HttpStatus());
    add("content-type", "application/grpc");
    add("grpc-accept-encoding", connection_->between_nodes() ? "identity" : kClientEncodings);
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
  Reset(error);
}

void ServerStream::Reset(uint32_t error) {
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
      streams_max_(options.streams_max),
      owner_(owner),
      conduct_(message_bytes_max, heard_at()) {
  set_yields(true);
}

void ServerConnection::OnAdded() {
  Connection::OnAdded();
  visitor_.since = Now();
  ReportBufferedBytes();
  owner_->OnAdded(this);
}

size_t ServerConnection::Screen(absl::Span<char> bytes) {
  if (conduct_.IsWasteful(heard_at())) set_yields(true);
  const size_t size = conduct_.Screen({bytes.data(), bytes.size()}, heard_at());
  mender_.Mend(bytes.first(size));
  return size;
}

void ServerConnection::OnRequestBegins(int32_t id) {
  // The last GOAWAY, even if it is still queued, promises that this call is not executed.
  if (!takes_calls_) return;
  ServerStream& stream = waiting_.emplace_back(this, message_bytes_max_);
  stream.id = id;
  if (const KeyspaceDoor* door = remote().door.get()) {
    stream.reader.Limit(door->message_bytes_max);
    stream.reader.UseWordsOfGo();
  }
  stream.began_ = heard_at();
  stream.place_ = std::prev(waiting_.end());
  nghttp2_session_set_stream_user_data(session(), id, static_cast<StreamState*>(&stream));
}

void ServerConnection::OnHeader(StreamState* stream, absl::string_view name,
                                absl::string_view value) {
  RequestHeaders& headers = static_cast<ServerStream*>(stream)->headers_;
  headers.Add(name, value);
  if (visitor_.calls == 0 && name == "user-agent") visitor_.user_agent = ShownUserAgent(value);
  if (headers.bytes > kMetadataBytesMax) conduct_.OnHeaderBytes(headers.bytes);
}

void ServerConnection::OnInput(StreamState* state) {
  auto* stream = static_cast<ServerStream*>(state);
  if (stream->IsMalformed()) return ResetMalformed(stream);
  if (!std::exchange(stream->has_headers_, true)) Open(stream);
  if (stream->translated && stream->input_ended) {
    const std::optional<Duration>& timeout = stream->headers_.timeout;
    stream->deadline_ = timeout.has_value() ? stream->began_ + *timeout : Instant::max();
  }
  if (!stream->refused) MakeReady(stream);
}

// RFC 9113, 8.1.1, makes this an error of the stream, so the other calls go on.
void ServerConnection::ResetMalformed(ServerStream* stream) {
  if (stream->reset_) return;
  if (!std::exchange(stream->has_headers_, true)) {
    conduct_.OnRefused(stream->block_bytes, heard_at());
  } else if (!stream->finished_) {
    conduct_.OnAbandoned(stream->began_, heard_at());
  }
  stream->refused = true;
  stream->TellGone();
  stream->Reset(NGHTTP2_PROTOCOL_ERROR);
}

void ServerConnection::Open(ServerStream* stream) {
  RequestHeaders& headers = stream->headers_;
  const bool was_stranger = conduct_.stranger();
  if (was_stranger) home_ = owner_->HomeOf(headers.path);
  if (headers.timeout.has_value()) stream->deadline_ = heard_at() + *headers.timeout;
  const bool is_for_gateway =
      !headers.is_grpc && !between_nodes() && headers.bytes <= kMetadataBytesMax;
  absl::Status status = is_for_gateway ? absl::OkStatus() : headers.Check();
  if (status.ok()) {
    stream->handler_ = owner_->Open(stream);
  } else {
    stream->RefuseHeaders(std::move(status));
  }
  if (stream->handler_ == nullptr) {
    if (was_stranger) home_ = nullptr;
    stream->refused = true;
    std::string().swap(headers.path);
    headers.authorization.reset();
    std::string().swap(headers.etcd_token);
    return conduct_.OnRefused(stream->block_bytes, heard_at());
  }
  if (headers.timeout.has_value()) WakeAt(stream->deadline_ + kDeadlineStep);
  if (stream->probe_) return conduct_.OnProbe(stream->block_bytes);
  conduct_.OnAdmitted(stream->block_bytes);
  ++visitor_.calls;
  full_reviews_ = 0;
  if (open_calls() >= streams_max_) ReviewSoon();
  if (!was_stranger) return;
  set_yields(false);
  session_memory().StopCounting();
  ReportBufferedBytes();
  owner_->OnAdmitted(fd());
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
  conduct_.OnPing(heard_at());
}

void ServerConnection::OnFrameSent(const nghttp2_frame& frame) {
  if (frame.hd.type == NGHTTP2_GOAWAY && drains_at_ != Instant::max()) {
    // If it were submitted together with the GOAWAY, the ping would overtake it.
    nghttp2_submit_ping(session(), 0, kDrainPing);
  }
  // nghttp2 sends these two by itself: for a malformed frame, and for a call beyond the limit of
  // streams from a client that has not confirmed the settings.
  if (frame.hd.type == NGHTTP2_GOAWAY && frame.goaway.error_code != NGHTTP2_NO_ERROR) {
    OnBreach(ConnectionLimit::kProtocol);
  }
  if (frame.hd.type == NGHTTP2_RST_STREAM &&
      frame.rst_stream.error_code == NGHTTP2_REFUSED_STREAM) {
    conduct_.OnRefused(/*block_bytes=*/0, heard_at());
  }
  if (frame.hd.type != NGHTTP2_HEADERS && frame.hd.type != NGHTTP2_DATA) return;
  conduct_.OnSent(frame.hd.length);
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
  if (!stream->finished_) conduct_.OnAbandoned(stream->began_, heard_at());
  stream->TellGone();
  final_bytes_ -= stream->final_bytes_;
  (stream->ready_ ? ready_ : waiting_).erase(stream->place_);
}

// Only finished streams count, because a long scan could hold new calls back for ever.
bool ServerConnection::IsHeldBack() const {
  return final_bytes_ > kUnreadAnswerBytesMax && IsCongested();
}

void ServerConnection::Dispatch() {
  if (conduct_.breach().has_value()) return Expel(*conduct_.breach());
  EventQueue* home = std::exchange(home_, nullptr);
  if (home != nullptr && home != queue()) {
    Unwatch(fd());
    return MoveTo(home);
  }
  const size_t final_bytes_max = final_bytes_ + kAnswerBytesPerRound;
  while (!ready_.empty() && !IsHeldBack() && final_bytes_ < final_bytes_max) {
    AdvanceFirst();
    if (Now() >= queue()->round_ends()) break;
  }
  DecideWhetherToYield();
}

void ServerConnection::AdvanceFirst() {
  ServerStream* stream = &ready_.front();
  // The stream stays first meanwhile, so that a connection unpacks one message at a time.
  const Encoding encoding = stream->headers_.encoding;
  if (encoding == Encoding::kZlib && UnpackMessage(stream, encoding)) return;
  stream->ready_ = false;
  waiting_.splice(waiting_.end(), ready_, stream->place_);
  if (!stream->finished_ && stream->handler_->Advance()) MakeReady(stream);
}

void ServerConnection::DecideWhetherToYield() {
  const bool wasteful = conduct_.IsWasteful(heard_at());
  if (wasteful && !std::exchange(waste_reported_, true)) {
    owner_->OnLimit(ConnectionLimit::kWastedCalls, remote());
  }
  const bool unpacks_much = !ready_.empty() && ready_.front().reader.grows_unusually();
  set_yields(conduct_.stranger() || wasteful || unpacks_much);
}

void ServerConnection::Expel(ConnectionLimit limit) {
  if (ended()) return;
  OnBreach(limit);
  SubmitGoaway(NGHTTP2_ENHANCE_YOUR_CALM, NameOf(limit));
  OnFlush();
  // A connection that lingers would keep its cipher.
  if (limit == ConnectionLimit::kStrangerMemory) return Close(NameOf(limit));
  Linger(NameOf(limit));
}

void ServerConnection::OnBreach(ConnectionLimit limit) {
  StopReading();
  if (std::exchange(breach_reported_, true)) return;
  owner_->OnLimit(conduct_.breach().value_or(limit), remote());
}

void ServerConnection::OnFlush() {
  Connection::OnFlush();
  ReportBufferedBytes();
  if (!ready_.empty() && !IsHeldBack()) Schedule();
}

void ServerConnection::ReportBufferedBytes() {
  if (conduct_.stranger() || stranger_bytes_ > 0) {
    const size_t held = std::exchange(stranger_bytes_, MeasureStranger());
    if (held != stranger_bytes_) owner_->OnStrangerBytes(held, stranger_bytes_);
    if (conduct_.stranger()) return;
  }
  const size_t before = std::exchange(reported_bytes_, buffered_bytes());
  if (before != reported_bytes_) owner_->OnBufferedBytes(before, reported_bytes_);
}

size_t ServerConnection::MeasureStranger() {
  if (ended() || !conduct_.stranger()) return 0;
  const size_t streams = ready_.size() + waiting_.size();
  // Only one stream at a time can be receiving its headers.
  const size_t metadata_bytes = streams > 0 ? kMetadataBytesMax : 0;
  const size_t bytes = sizeof(*this) + (remote().encrypted ? kCipherBytes : 0) +
                       session_memory().bytes() + socket().held_bytes() + buffered_bytes() +
                       metadata_bytes + streams * (sizeof(ServerStream) + kRefusalBytes);
  const bool is_certified = remote().identity.has_value() && !between_nodes();
  return is_certified ? bytes - std::min(bytes, kIdleConnectionBytes) : bytes;
}

void ServerConnection::OnTimer(Instant now) {
  Connection::OnTimer(now);
  if (ended()) return;
  if (now >= closes_at_) {
    OnFlush();
    return Linger("the port closes");
  }
  if (now >= drains_at_) BeginDraining();
  RetireIfDue(now);
  DrainIfIdle(now);
  if (now >= reviews_at_) ReviewStreams();
  Instant next =
      std::min({drains_at_, closes_at_, reviews_at_, retires_at_, last_call_at_, idles_at_});
  for (std::list<ServerStream>* streams : {&ready_, &waiting_}) {
    for (ServerStream& stream : *streams) {
      if (stream.resets_at_ <= now) {
        stream.resets_at_ = Instant::max();
        nghttp2_submit_rst_stream(session(), 0, stream.id, NGHTTP2_NO_ERROR);
        ScheduleFlush();
      } else if (stream.resets_at_ != Instant::max()) {
        next = std::min(next, stream.resets_at_ + kDeadlineStep);
      } else if (stream.deadline_ <= now) {
        if (!stream.finished_) conduct_.OnAbandoned(stream.began_, stream.deadline_);
        stream.Abort(absl::DeadlineExceededError("Deadline Exceeded"), NGHTTP2_CANCEL);
      } else if (stream.deadline_ != Instant::max()) {
        next = std::min(next, stream.deadline_ + kDeadlineStep);
      }
    }
  }
  WakeAt(next);
}

void ServerConnection::DrainIfIdle(Instant now) {
  if (now < idles_at_) return;
  idles_at_ = now + kTranslatedIdleTime;
  if (open_calls() == 0) Drain(now + kTranslatedBodyTime);
}

void ServerConnection::ReviewSoon() {
  if (reviews_at_ == Instant::max()) WakeAt(reviews_at_ = Now() + kReviewInterval);
}

void ServerConnection::ReviewStreamLimit() {
  if (open_calls() < streams_max_ || conduct_.stranger()) return;
  ReviewSoon();
  if (++full_reviews_ < 2) return;
  owner_->OnTrouble(
      remote(), "",
      absl::StrCat("a connection from ", remote().address, " has all its ", streams_max_,
                   " streams open, so further calls wait in the client: use more connections, or "
                   "raise --connection-streams-max"),
      full_reviews_ == 2 ? 1 : 0);
}

void ServerConnection::ReviewStreams() {
  reviews_at_ = Instant::max();
  ReviewStreamLimit();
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
  if (ended() || closes_at >= closes_at_) return;
  if (std::exchange(closes_at_, closes_at) != Instant::max()) return WakeAt(closes_at);
  drains_at_ = Now() + kDrainPingWait;
  nghttp2_submit_shutdown_notice(session());
  WakeAt(std::min(drains_at_, closes_at_));
  ScheduleFlush();
}

void ServerConnection::RetireAt(Instant at, Duration grace) {
  retires_at_ = at;
  last_call_at_ = at + grace;
}

// Unlike Drain, this is in no hurry, so it does not rely on a ping. Some clients answer that before
// they send a call that they have already begun.
void ServerConnection::RetireIfDue(Instant now) {
  if (now >= retires_at_) {
    last_call_at_ += now - std::exchange(retires_at_, Instant::max());
    owner_->OnLimit(ConnectionLimit::kAge, remote());
    set_linger_time(kRetiredLingerTime);
    nghttp2_submit_shutdown_notice(session());
    ScheduleFlush();
  } else if (now >= last_call_at_) {
    last_call_at_ = Instant::max();
    StopNewStreams(NameOf(ConnectionLimit::kAge));
  }
}

void ServerConnection::StopNewStreams(absl::string_view reason) {
  if (std::exchange(takes_calls_, false)) SubmitGoaway(NGHTTP2_NO_ERROR, reason);
  ScheduleFlush();
}

void ServerConnection::BeginDraining() {
  drains_at_ = Instant::max();
  draining_ = true;
  StopNewStreams("the node stops");
  for (auto next = waiting_.begin(); next != waiting_.end();) MakeReady(&*next++);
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
    owner_->OnTrouble(remote(), stream->headers_.path, kBuffersFull, 1);
    stream->Abort(absl::ResourceExhaustedError(kBuffersFull), NGHTTP2_ENHANCE_YOUR_CALM);
  }
  if (buffered_bytes() > kept_max) {
    owner_->OnTrouble(remote(), "", kBuffersFull, 1);
    Close("the buffers of the port are full");
  }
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
