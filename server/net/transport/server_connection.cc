// Implements server_connection.h.

#include "server/net/transport/server_connection.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <cstring>
#include <list>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "server/net/transport/grpc_headers.h"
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
// record in each direction. An unauthenticated connection's stream has the text of its refusal.
constexpr size_t kCipherBytes = 96 << 10;
constexpr size_t kRefusalBytes = 512;
// A client with a valid certificate may connect long before its first call, as pools do. As with an
// admitted connection, only the port's places bound the memory that it needs for being there.
constexpr size_t kIdleConnectionBytes = kCipherBytes + (32 << 10);

// The last answers of a retired connection may still be in the socket, on a slow link.
constexpr Duration kRetiredLingerTime = std::chrono::seconds(30);

// After the first GOAWAY, calls that are on their way are taken until this ping is answered.
constexpr uint8_t kDrainPing[8] = {'d', 'r', 'a', 'i', 'n', 'i', 'n', 'g'};

// Deadlines are enforced at most this late, so that one wake-up serves many.
constexpr Duration kDeadlineStep = std::chrono::milliseconds(5);
constexpr int kStreamTimersPerRound = 1024;
constexpr Duration kReviewInterval = std::chrono::seconds(1);
constexpr size_t kUnreadAnswerBytesMax = 4 << 20;
constexpr size_t kAnswerBytesPerRound = 1 << 20;

constexpr absl::string_view kBuffersFull =
    "the buffers of this port are full; send less at a time, or raise "
    "--client-memory-bytes or --peer-memory-bytes";
constexpr absl::string_view kWaitsForRoom =
    "large requests wait for memory at the ports of keyspaces: send fewer at a time, or raise "
    "--client-memory-bytes";
constexpr absl::string_view kStoppedReading =
    "the client has stopped reading its answers, and others need their memory: let it read or "
    "cancel its calls, or raise --client-memory-bytes";

}  // namespace

ServerConnection::ServerConnection(Socket socket, const Options& options, size_t message_bytes_max,
                                   Owner* owner, EtcdPortBudget* etcd_port_budget)
    : Connection(std::move(socket), options),
      message_bytes_max_(message_bytes_max),
      streams_max_(options.streams_max),
      owner_(owner),
      etcd_port_(at_etcd_port() ? etcd_port_budget : nullptr),
      streams_(streams_max_),
      flood_limits_(std::max(message_bytes_max,
                             at_etcd_port() ? remote().etcd_port->message_bytes_max.load() : 0),
                    heard_at()),
      pacer_(etcd_port_, fd()),
      account_(etcd_port_) {
  set_yields(true);
}

void ServerConnection::OnAdded() {
  Connection::OnAdded();
  etcd_user_.since = Now();
  ReportBufferedBytes();
  owner_->OnAdded(this);
}

size_t ServerConnection::Screen(absl::Span<char> bytes) {
  if (flood_limits_.IsWasteful(heard_at())) set_yields(true);
  flood_limits_.set_streams(at_etcd_port() ? open_calls() : 0);
  const size_t size = flood_limits_.Screen({bytes.data(), bytes.size()}, heard_at());
  mender_.Mend(bytes.first(size));
  return size;
}

void ServerConnection::OnRequestBegins(int32_t id) {
  // The last GOAWAY, even if it is still queued, promises that this call is not executed.
  if (!closing_.takes_calls()) return;
  ServerStream& stream = streams_.Add(
      this, at_etcd_port() ? remote().etcd_port->message_bytes_max.load() : message_bytes_max_);
  stream.id = id;
  if (at_etcd_port()) stream.reader.UseWordsOfGo();
  stream.counts_output = !at_etcd_port();
  stream.began_ = heard_at();
  nghttp2_session_set_stream_user_data(session(), id, static_cast<StreamState*>(&stream));
}

void ServerConnection::OnHeader(StreamState* stream, absl::string_view name,
                                absl::string_view value) {
  RequestHeaders& headers = static_cast<ServerStream*>(stream)->headers_;
  headers.Add(name, value);
  if (etcd_user_.calls == 0 && name == "user-agent") etcd_user_.user_agent = ShownUserAgent(value);
  if (headers.bytes > kMetadataBytesMax) flood_limits_.OnHeaderBytes(headers.bytes);
}

void ServerConnection::OnInput(StreamState* state) {
  auto* stream = static_cast<ServerStream*>(state);
  if (stream->IsMalformed()) return ResetMalformed(stream);
  if (!std::exchange(stream->has_headers_, true)) Open(stream);
  if (stream->input_ended && std::exchange(stream->limits_body_time_, false)) {
    stream->SetDeadline(heard_at());
  }
  if (!stream->refused) MakeReady(stream);
}

// RFC 9113, 8.1.1, makes this an error of the stream, so the other calls go on.
void ServerConnection::ResetMalformed(ServerStream* stream) {
  if (stream->reset_) return;
  if (!std::exchange(stream->has_headers_, true)) {
    flood_limits_.OnRefused(stream->block_bytes, heard_at());
  } else if (!stream->finished_) {
    flood_limits_.OnAbandoned(stream->began_, heard_at());
  }
  stream->refused = true;
  stream->TellGone();
  stream->Reset(NGHTTP2_PROTOCOL_ERROR);
}

void ServerConnection::Open(ServerStream* stream) {
  RequestHeaders& headers = stream->headers_;
  const bool was_unauthenticated = flood_limits_.unauthenticated();
  if (was_unauthenticated) home_ = owner_->HomeOf(headers.path);
  if (headers.timeout.has_value()) stream->SetDeadline(heard_at());
  const bool is_for_gateway =
      !headers.is_grpc && !between_nodes() && headers.bytes <= kMetadataBytesMax;
  absl::Status status = is_for_gateway ? absl::OkStatus() : headers.Check();
  if (status.ok()) {
    stream->handler_ = owner_->Open(stream);
  } else {
    stream->RefuseHeaders(std::move(status));
  }
  if (stream->handler_ == nullptr) {
    if (was_unauthenticated) home_ = nullptr;
    stream->refused = true;
    std::string().swap(headers.path);
    headers.authorization.reset();
    std::string().swap(headers.etcd_token);
    return flood_limits_.OnRefused(stream->block_bytes, heard_at());
  }
  if (etcd_user_.tag != headers.labels.tag()) etcd_user_.tag = std::string(headers.labels.tag());
  stream->probe_ ? flood_limits_.OnProbe(stream->block_bytes) : Admit(stream->block_bytes);
}

void ServerConnection::Admit(size_t block_bytes) {
  const bool was_unauthenticated = flood_limits_.unauthenticated();
  flood_limits_.OnAdmitted(block_bytes);
  ++etcd_user_.calls;
  if (!at_etcd_port()) {
    full_reviews_ = 0;
    if (open_calls() >= streams_max_) ReviewSoon();
  }
  if (!was_unauthenticated) return;
  set_yields(false);
  session_memory().StopCounting();
  ReportBufferedBytes();
  owner_->OnAdmitted(fd());
}

void ServerConnection::MakeReady(ServerStream* stream) {
  // Other connections may wait for a stream's room, so nothing holds such a stream back.
  if (stream->has_headers_) streams_.MakeReady(stream, /*goes_first=*/stream->covered_bytes > 0);
}

void ServerConnection::OnFrame(const nghttp2_frame& frame) {
  if (frame.hd.type != NGHTTP2_PING) return;
  if ((frame.hd.flags & NGHTTP2_FLAG_ACK) != 0) {
    const bool awaited = closing_.awaits_ping() &&
                         memcmp(frame.ping.opaque_data, kDrainPing, sizeof(kDrainPing)) == 0;
    if (!awaited) return;
    const Instant now = Now();
    closing_.OnPingAnswered(now);
    return WakeAt(now);
  }
  flood_limits_.OnPing(heard_at());
}

void ServerConnection::OnFrameSent(const nghttp2_frame& frame) {
  if (frame.hd.type == NGHTTP2_GOAWAY && closing_.awaits_ping()) {
    // If it were submitted together with the GOAWAY, the ping would overtake it.
    nghttp2_submit_ping(session(), 0, kDrainPing);
  }
  // nghttp2 sends these two by itself: for a malformed frame, and for a call beyond the limit of
  // streams from a client that has not confirmed the settings.
  if (frame.hd.type == NGHTTP2_GOAWAY && frame.goaway.error_code != NGHTTP2_NO_ERROR) {
    OnBreach(ConnectionLimit::kProtocol);
  }
  if (frame.hd.type == NGHTTP2_RST_STREAM &&
      frame.rst_stream.error_code == NGHTTP2_REFUSED_STREAM &&
      FindStream(frame.hd.stream_id) == nullptr) {
    flood_limits_.OnRefused(/*block_bytes=*/0, heard_at());
  }
  if (frame.hd.type != NGHTTP2_HEADERS && frame.hd.type != NGHTTP2_DATA) return;
  flood_limits_.OnSent(frame.hd.length);
  const int32_t id = frame.hd.stream_id;
  if (!EndsStream(frame) || nghttp2_session_get_stream_remote_close(session(), id) != 0) return;
  auto* stream = static_cast<ServerStream*>(FindStream(id));
  final_bytes_ -= std::exchange(stream->final_bytes_, 0);
  stream->resets_at_ = Now() + kResetDelay;
  stream->deadline_ = Instant::max();
  stream->SetTimer();
}

bool ServerConnection::OnLastBytes(StreamState* state) {
  auto* stream = static_cast<ServerStream*>(state);
  if (!stream->finished_ || stream->reset_) return false;
  if (stream->translated && stream->translation_->HasMore()) return false;
  stream->SubmitTrailers();
  return true;
}

void ServerConnection::OnWritten(StreamState* state) {
  auto* stream = static_cast<ServerStream*>(state);
  if (stream->translated) {
    stream->WriteTranslation();
    Recount(stream);
  }
  if (!stream->finished_ && stream->unsent_bytes() == 0) stream->handler_->OnWritten();
}

void ServerConnection::OnStreamClosed(StreamState* state, uint32_t) {
  auto* stream = static_cast<ServerStream*>(state);
  if (!stream->finished_) {
    // A watch has no other end than a reset, however soon its client has what it wanted.
    const bool has_served = at_etcd_port() && stream->endless && stream->served_;
    has_served ? flood_limits_.OnLeft() : flood_limits_.OnAbandoned(stream->began_, heard_at());
  }
  stream->TellGone();
  CHECK_GE(final_bytes_, stream->final_bytes_);
  final_bytes_ -= stream->final_bytes_;
  timers_.Set(stream, Instant::max());
  streams_.Erase(stream);
}

// Only finished streams count, because a long scan could hold new calls back for ever.
bool ServerConnection::IsHeldBack() const {
  return final_bytes_ > kUnreadAnswerBytesMax && IsCongested();
}

bool ServerConnection::CanAdvance() const {
  const ServerStream* first = streams_.first_ready();
  return first != nullptr && (first->covered_bytes > 0 || !IsHeldBack());
}

void ServerConnection::Dispatch() {
  if (flood_limits_.breach().has_value()) return Expel(*flood_limits_.breach());
  EventQueue* home = std::exchange(home_, nullptr);
  if (home != nullptr && home != queue()) {
    Unwatch(fd());
    return MoveTo(home);
  }
  if (pacer_.Unpark(heard_at())) {
    streams_.VisitWaiting([this](ServerStream* stream) {
      if (std::exchange(stream->parked, false)) MakeReady(stream);
    });
  }
  const size_t final_bytes_max = final_bytes_ + kAnswerBytesPerRound;
  while (CanAdvance() && final_bytes_ < final_bytes_max) {
    AdvanceFirst();
    if (Now() >= queue()->round_ends()) break;
  }
  if (etcd_port_ != nullptr && streams_.first_ready() != nullptr && !CanAdvance()) NarrowWindows();
  DecideWhetherToYield();
}

void ServerConnection::AdvanceFirst() {
  ServerStream* stream = streams_.first_ready();
  if (etcd_port_ != nullptr && !stream->finished_) {
    if (!FindRoom(stream)) return streams_.MakeWaiting(stream);
    const bool needs_slot =
        !stream->endless && stream->room == nullptr && stream->reader.HasMessage();
    if (needs_slot && !streams_.TakeSlot(stream)) {
      ReviewSoon();
      return;
    }
  }
  // The stream stays first meanwhile, so that a connection unpacks one message at a time.
  const Encoding encoding = stream->headers_.encoding;
  if (encoding == Encoding::kZlib && UnpackMessage(stream, encoding)) return;
  streams_.MakeWaiting(stream);
  if (!stream->finished_ && stream->handler_->Advance()) MakeReady(stream);
  // The handler may have taken a message, behind which the next one is arriving.
  if (etcd_port_ != nullptr && !stream->reader.ended()) FindRoom(stream);
}

void ServerConnection::DecideWhetherToYield() {
  const bool wasteful = flood_limits_.IsWasteful(heard_at());
  if (wasteful && !std::exchange(waste_reported_, true)) {
    owner_->OnLimit(ConnectionLimit::kWastedCalls, remote());
  }
  const ServerStream* first = streams_.first_ready();
  const bool unpacks_much = first != nullptr && first->reader.grows_unusually();
  set_yields(flood_limits_.unauthenticated() || wasteful || unpacks_much);
}

void ServerConnection::Expel(ConnectionLimit limit) {
  if (ended()) return;
  OnBreach(limit);
  SubmitGoaway(NGHTTP2_ENHANCE_YOUR_CALM, NameOf(limit));
  OnFlush();
  // A connection that lingers would keep its cipher.
  if (limit == ConnectionLimit::kUnauthenticatedMemory) return Close(NameOf(limit));
  Linger(NameOf(limit));
}

void ServerConnection::OnBreach(ConnectionLimit limit) {
  StopReading();
  if (std::exchange(breach_reported_, true)) return;
  owner_->OnLimit(flood_limits_.breach().value_or(limit), remote());
}

void ServerConnection::OnFlush() {
  Connection::OnFlush();
  ReportBufferedBytes();
  if (CanAdvance()) Schedule();
}

void ServerConnection::ReportBufferedBytes() {
  if (etcd_port_ != nullptr) account_.Report(open_calls(), ended() ? 0 : unsent_bytes());
  if (flood_limits_.unauthenticated() || unauthenticated_bytes_ > 0) {
    const size_t held = std::exchange(unauthenticated_bytes_, MeasureUnauthenticated());
    if (held != unauthenticated_bytes_)
      owner_->OnUnauthenticatedBytes(held, unauthenticated_bytes_);
    if (flood_limits_.unauthenticated()) return;
  }
  const size_t before = std::exchange(reported_bytes_, buffered_bytes());
  if (before != reported_bytes_) owner_->OnBufferedBytes(before, reported_bytes_);
}

size_t ServerConnection::MeasureUnauthenticated() {
  if (ended() || !flood_limits_.unauthenticated()) return 0;
  const size_t streams = open_calls();
  // Only one stream at a time can be receiving its headers.
  const size_t metadata_bytes = streams > 0 ? kMetadataBytesMax : 0;
  const size_t bytes = sizeof(*this) + (remote().encrypted ? kCipherBytes : 0) +
                       session_memory().bytes() + socket().held_bytes() + held_bytes() +
                       metadata_bytes + streams * (sizeof(ServerStream) + kRefusalBytes);
  const bool is_certified =
      (remote().identity.has_value() || remote().common_name.has_value()) && !between_nodes();
  return is_certified ? bytes - std::min(bytes, kIdleConnectionBytes) : bytes;
}

void ServerConnection::OnTimer(Instant now) {
  Connection::OnTimer(now);
  if (ended()) return;
  if (closing_.MustClose(now)) {
    OnFlush();
    return Linger("the port closes");
  }
  TakeClosingSteps(now);
  if (now >= reviews_at_) Review();
  RunStreamTimers(now);
  if (ended()) return;
  WakeAt(std::min(closing_.NextDeadline(), reviews_at_));
  if (timers_.due() != Instant::max()) WakeAt(std::max(timers_.due() + kDeadlineStep, now));
}

void ServerConnection::SetTimer(ServerStream* stream, Instant due) {
  timers_.Set(stream, due);
  if (due != Instant::max()) WakeAt(due + kDeadlineStep);
}

void ServerConnection::RunStreamTimers(Instant now) {
  for (int left = kStreamTimersPerRound; left > 0 && timers_.due() <= now; --left) {
    auto* stream = static_cast<ServerStream*>(timers_.first());
    if (stream->resets_at_ <= now) {
      stream->resets_at_ = Instant::max();
      nghttp2_submit_rst_stream(session(), 0, stream->id, NGHTTP2_NO_ERROR);
      ScheduleFlush();
    } else if (stream->deadline_ <= now) {
      const bool was_finished = stream->finished_;
      if (!was_finished) flood_limits_.OnAbandoned(stream->began_, stream->deadline_);
      stream->Abort(absl::DeadlineExceededError("Deadline Exceeded"), NGHTTP2_CANCEL);
      // The client may not even read the error.
      stream->deadline_ = was_finished ? Instant::max() : now + kResetDelay;
    } else if (stream->resumes_at_ <= now) {
      stream->resumes_at_ = Instant::max();
      stream->Resume();
    } else {
      ReviewStream(stream, now);
      if (ended()) return;
    }
    stream->SetTimer();
  }
}

Instant ServerConnection::ReviewSoon() {
  if (reviews_at_ == Instant::max()) WakeAt(reviews_at_ = Now() + kReviewInterval);
  return reviews_at_;
}

void ServerConnection::ReviewStreamLimit() {
  const bool is_full = at_etcd_port() ? streams_.HasQueued() : open_calls() >= streams_max_;
  if (!is_full || flood_limits_.unauthenticated()) return;
  ReviewSoon();
  if (++full_reviews_ < 2) return;
  owner_->OnTrouble(
      remote(), "",
      absl::StrCat("a connection from ", remote().address, " has all its ", streams_max_,
                   " streams open, so further calls wait", at_etcd_port() ? "" : " in the client",
                   ": use more connections, or raise --connection-streams-max"),
      full_reviews_ == 2 ? 1 : 0);
}

void ServerConnection::Review() {
  const Instant due = std::exchange(reviews_at_, Instant::max());
  ReviewStreamLimit();
  if (pacer_.has_narrow_windows() && !IsHeldBack() && pacer_.ReviewNarrowWindows()) {
    SetNarrowWindows(false);
  }
  if (pacer_.has_narrow_windows()) ReviewSoon();
  ReviewGroups(due);
}

void ServerConnection::ReviewGroups(Instant due) {
  std::erase_if(groups_, [](const auto& entry) { return entry.second.members.empty(); });
  if (!groups_.empty()) ReviewSoon();
  for (auto& [credentials, group] : groups_) {
    const std::optional<uint64_t> number = group.members.front()->handler_->OnGroupReview();
    if (std::exchange(group.number, number) == number && number.has_value()) continue;
    for (ServerStream* stream : group.members) {
      stream->reviewed_once_ = true;
      stream->reviews_at_ = due;
      stream->SetTimer();
    }
  }
}

void ServerConnection::ReviewStream(ServerStream* stream, Instant now) {
  stream->reviews_at_ = Instant::max();
  const bool is_wanted = std::exchange(stream->reviewed_once_, false) || stream->reviewed_;
  if (is_wanted && !stream->finished_) stream->handler_->OnReview();
  if (stream->reviewed_ && !stream->finished_) stream->ReviewSoon();
  if (etcd_port_ == nullptr) return;
  ReviewInput(stream, now);
  ReviewOutput(stream, now);
}

void ServerConnection::SubmitGoaway(uint32_t error, absl::string_view text) {
  nghttp2_submit_goaway(session(), 0, nghttp2_session_get_last_proc_stream_id(session()), error,
                        reinterpret_cast<const uint8_t*>(text.data()), text.size());
}

void ServerConnection::Drain(Instant closes_at) {
  if (ended()) return;
  const ClosingSchedule::Change change = closing_.Drain(Now(), closes_at);
  if (change == ClosingSchedule::Change::kNone) return;
  if (change == ClosingSchedule::Change::kCloseHastened) return WakeAt(closes_at);
  nghttp2_submit_shutdown_notice(session());
  WakeAt(closing_.NextOfDrain());
  ScheduleFlush();
}

void ServerConnection::TakeClosingSteps(Instant now) {
  const ClosingSchedule::Steps steps = closing_.TakeDue(now);
  if (steps.begins_draining) {
    StopNewStreams("the node stops");
    streams_.VisitWaiting([this](ServerStream* stream) { MakeReady(stream); });
  }
  if (steps.retires) {
    owner_->OnLimit(ConnectionLimit::kAge, remote());
    set_linger_time(kRetiredLingerTime);
    nghttp2_submit_shutdown_notice(session());
    ScheduleFlush();
  }
  if (steps.ends_grace) StopNewStreams(NameOf(ConnectionLimit::kAge));
  if (steps.may_be_idle && open_calls() == 0) Drain(now + kTranslatedBodyTime);
}

void ServerConnection::StopNewStreams(absl::string_view reason) {
  if (closing_.StopCalls()) SubmitGoaway(NGHTTP2_NO_ERROR, reason);
  ScheduleFlush();
}

void ServerConnection::Shed(size_t bytes) {
  const size_t kept_max = buffered_bytes() - std::min(bytes, buffered_bytes());
  std::vector<ServerStream*> holders;
  streams_.VisitAll([&holders](ServerStream* stream) {
    if (stream->counted_bytes > 0) holders.push_back(stream);
  });
  std::sort(holders.begin(), holders.end(), [](const ServerStream* a, const ServerStream* b) {
    return a->counted_bytes > b->counted_bytes;
  });
  for (ServerStream* stream : holders) {
    if (buffered_bytes() <= kept_max) break;
    owner_->OnTrouble(remote(), stream->headers_.path, kBuffersFull, 1);
    stream->GiveWay(kBuffersFull);
  }
  if (buffered_bytes() > kept_max) {
    owner_->OnTrouble(remote(), "", kBuffersFull, 1);
    Close("the buffers of the port are full");
  }
  ReportBufferedBytes();
}

void ServerConnection::OnEnd(const std::string&) {
  // A handler that goes may resume another stream, which moves that to another list.
  std::list<ServerStream> gone;
  while (ServerStream* stream = streams_.MoveAnyTo(&gone)) {
    stream->has_headers_ = false;
    stream->TellGone();
  }
  timers_ = TimerHeap();
  groups_.clear();
  ReportBufferedBytes();
  owner_->OnEnd();
}

bool ServerConnection::FindRoom(ServerStream* stream) {
  const MessageReader& reader = stream->reader;
  const size_t bytes = reader.MeasureNext(kFreeRequestBytes, stream->headers_.content_length);
  if (!InputPacer::NeedsRoom(*stream, bytes)) {
    stream->room.reset();
  } else if (stream->room == nullptr) {
    AskForRoom(stream, bytes);
  }
  if (stream->WaitsForRoom()) {
    NarrowWindows();
    return false;
  }
  if (InputPacer::Cover(stream, bytes)) Recount(stream);
  if (!reader.ended() && !reader.HasMessage()) {
    OpenWindow(stream, bytes - std::min(bytes, reader.bytes()));
  }
  return true;
}

void ServerConnection::AskForRoom(ServerStream* stream, size_t bytes) {
  const auto on_granted = [events = queue(), connection_id = id(), stream_id = stream->id] {
    events->Post([events, connection_id, stream_id] {
      auto* connection = static_cast<ServerConnection*>(events->Find(connection_id));
      if (connection == nullptr || connection->ended()) return;
      auto* granted = static_cast<ServerStream*>(connection->FindStream(stream_id));
      if (granted == nullptr || granted->room == nullptr) return;
      if (connection->FindRoom(granted)) granted->Resume();
    });
    events->Interrupt();
  };
  pacer_.AskForRoom(stream, bytes, flood_limits_.unauthenticated(), on_granted);
  stream->ReviewSoon();
}

void ServerConnection::GiveBack(ServerStream* stream) {
  InputPacer::TakeRoomFrom(stream);
  stream->call_room.reset();
  stream->counts_output = true;
  const SlotFate fate = streams_.ReleaseSlot(stream, /*passes_on=*/!ended());
  if (fate != SlotFate::kHadNone) full_reviews_ = 0;
  if (fate == SlotFate::kPassedOn) Schedule();
}

void ServerConnection::NarrowWindows() {
  if (pacer_.NarrowWindows()) SetNarrowWindows(true);
  ReviewSoon();
}

void ServerConnection::ReviewInput(ServerStream* stream, Instant now) {
  using Finding = InputPacer::Finding;
  if (stream->room == nullptr) return;
  stream->ReviewSoon();
  const Finding finding = pacer_.Review(stream, now, heard_at());
  switch (finding) {
    case Finding::kNothing:
      return;
    case Finding::kWaits:
    case Finding::kWaitsLong:
      NarrowWindows();
      stream->SetDeadline(now);
      if (finding == Finding::kWaits) return;
      return owner_->OnTrouble(remote(), stream->headers_.path, kWaitsForRoom, 1);
    case Finding::kArrives:
      return stream->SetDeadline(now);
    case Finding::kClientStopped:
      streams_.VisitWaiting([](ServerStream* waiting) { InputPacer::ParkStream(waiting); });
      nghttp2_submit_ping(session(), 0, nullptr);
      ScheduleFlush();
      [[fallthrough]];
    case Finding::kStopped:
      InputPacer::TakeRoomFrom(stream);
      return Recount(stream);
  }
}

void ServerConnection::ReviewOutput(ServerStream* stream, Instant now) {
  if (EtcdPortAccount::NeedsReview(*stream)) stream->ReviewSoon();
  // While its window is open, a stream waits only for the others of its connection.
  const bool is_open = nghttp2_session_get_stream_remote_window_size(session(), stream->id) > 0;
  const uint64_t mark = stream->sent_bytes + (is_open ? sent_bytes() : 0);
  if (!account_.ReviewReader(stream, mark, now)) return;
  owner_->OnTrouble(remote(), stream->headers_.path, kStoppedReading, 1);
  if (is_open) return Close("the client has stopped reading");
  stream->GiveWay(kStoppedReading);
}

}  // namespace rasputin::server
