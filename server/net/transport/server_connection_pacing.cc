// Implements the part of server_connection.h that makes a burst at a door wait.
//
// A request goes to its handler once it has room, if it is large, or else a turn of its connection.
// Its window opens only when it has room, so a request that waits holds little memory.

#include <nghttp2/nghttp2.h>
#include <sys/ioctl.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "consensus/core/types.h"
#include "server/net/transport/door_budget.h"
#include "server/net/transport/event_queue.h"
#include "server/net/transport/room_line.h"
#include "server/net/transport/server_connection.h"
#include "server/net/transport/server_stream.h"

namespace rasputin::server {
namespace {

// So many streams of a connection may always make short calls, whatever other connections hold.
constexpr size_t kAssuredStreams = 128;
constexpr int kNarrowReviews = 3;

// Reviews come once a second. They are counted instead of the time, so a pause of this process is
// not held against a client.
constexpr uint32_t kTroubledWaitReviews = 3;
constexpr uint32_t kStoppedSenderReviews = 3;
// While the socket has unread bytes, the node itself may be the slow side.
constexpr uint32_t kUnreadSenderReviews = 30;
constexpr uint32_t kStoppedReaderReviews = 15;
constexpr uint32_t kStoppedWatcherReviews = 120;
// Readers that have stopped get their memory in waves, and each wave would hold up all others. So
// for a while after an eviction, the next ones have less time.
constexpr consensus::Duration kHasteAfterEviction = std::chrono::seconds(10);
constexpr uint32_t kHastyReaderReviews = 2;
// A sender has stopped if less than this arrives in that time.
constexpr uint64_t kSenderProgressBytes = 16 << 10;
// After so long without a byte, the whole client seems to have stopped.
constexpr consensus::Duration kStoppedClientTime = std::chrono::seconds(2);
// A stream may leave so much unread for ever.
constexpr size_t kUnwatchedOutputBytes = 4 << 10;

constexpr absl::string_view kWaitsForRoom =
    "large requests wait for memory at the ports of keyspaces: send fewer at a time, or raise "
    "--client-memory-bytes";
constexpr absl::string_view kStoppedReading =
    "the client has stopped reading its answers, and others need their memory: let it read or "
    "cancel its calls, or raise --client-memory-bytes";

bool HasUnreadBytes(int fd) {
  int bytes = 0;
  return ioctl(fd, FIONREAD, &bytes) == 0 && bytes > 0;
}

}  // namespace

// Endless streams leave an eighth of the places to the others, so that puts pass beside watches.
bool ServerConnection::FindPlace(ServerStream* stream) {
  if (!stream->endless_ && open_calls() <= kAssuredStreams) return true;
  const size_t streams_max = door_->streams_max - (stream->endless_ ? door_->streams_max / 8 : 0);
  if (door_->streams + open_calls() - reported_streams_ <= streams_max) return true;
  const absl::Status full = absl::ResourceExhaustedError(absl::StrCat(
      "the ports of keyspaces have ", streams_max,
      " streams open, all that this node takes: put several watches on one stream, use other "
      "nodes as well, or raise --client-memory-bytes"));
  owner_->OnTrouble(remote(), stream->headers_.path, full.message(), 1);
  stream->Finish(full);
  return false;
}

bool ServerConnection::FindRoom(ServerStream* stream) {
  const MessageReader& reader = stream->reader;
  const size_t bytes = reader.MeasureNext(kFreeRequestBytes, stream->headers_.content_length);
  // An endless stream takes its next message when it likes, so that must not keep others waiting.
  if (bytes <= kFreeRequestBytes || (stream->endless_ && reader.HasMessage())) {
    stream->room_.reset();
  } else if (stream->room_ == nullptr) {
    AskForRoom(stream, bytes);
  }
  RoomLine::Claim* const room = stream->room_.get();
  if (room != nullptr && !room->granted()) {
    NarrowWindows();
    return false;
  }
  if (room != nullptr) room->Lower(bytes);
  const size_t covered_bytes = room == nullptr ? 0 : room->bytes();
  if (const size_t before = std::exchange(stream->covered_bytes, covered_bytes);
      before != covered_bytes) {
    if (before == 0) stream->input_reviews_ = 0;
    Recount(stream);
  }
  if (!reader.ended() && !reader.HasMessage()) {
    OpenWindow(stream, bytes - std::min(bytes, reader.bytes()));
  }
  return true;
}

void ServerConnection::AskForRoom(ServerStream* stream, size_t bytes) {
  RoomLine* const lines[] = {&door_->usual_requests, &door_->large_requests,
                             &door_->requests_of_strangers};
  const size_t line = conduct_.stranger() ? 2 : bytes > DoorBudget::kUsualRequestBytes ? 1 : 0;
  const auto on_granted = [events = queue(), connection_id = id(), stream_id = stream->id] {
    events->Post([events, connection_id, stream_id] {
      auto* connection = static_cast<ServerConnection*>(events->Find(connection_id));
      if (connection != nullptr && !connection->ended()) connection->OnRoom(stream_id);
    });
    events->Interrupt();
  };
  stream->room_ = lines[line]->Ask(bytes, &line_turns_[line], on_granted);
  stream->input_reviews_ = 0;
  stream->ReviewSoon();
}

void ServerConnection::OnRoom(int32_t stream_id) {
  auto* stream = static_cast<ServerStream*>(FindStream(stream_id));
  if (stream != nullptr && stream->room_ != nullptr && FindRoom(stream)) stream->Resume();
}

bool ServerConnection::FindTurn(ServerStream* stream) {
  const bool needs_turn = !stream->endless_ && stream->room_ == nullptr && !stream->has_turn_;
  if (!needs_turn || !stream->reader.HasMessage()) return true;
  if (turns_ >= streams_max_) {
    ReviewSoon();
    return false;
  }
  ++turns_;
  return stream->has_turn_ = true;
}

void ServerConnection::GiveBack(ServerStream* stream) {
  stream->room_.reset();
  stream->call_room_.reset();
  stream->covered_bytes = 0;
  stream->counts_output = true;
  if (stream->list_ == &queued_) Move(stream, &waiting_);
  if (!std::exchange(stream->has_turn_, false)) return;
  full_reviews_ = 0;
  if (queued_.empty() || ended()) {
    --turns_;
    return;
  }
  queued_.front().has_turn_ = true;
  Move(&queued_.front(), &ready_);
  Schedule();
}

void ServerConnection::NarrowWindows() {
  if (std::exchange(narrow_reviews_, kNarrowReviews) == 0) SetNarrowWindows(true);
  ReviewSoon();
}

void ServerConnection::ReviewWindows() {
  if (narrow_reviews_ == 0) return;
  if (!IsHeldBack() && --narrow_reviews_ == 0) return SetNarrowWindows(false);
  ReviewSoon();
}

void ServerConnection::ReviewInput(ServerStream* stream, consensus::Instant now) {
  if (stream->room_ == nullptr) return;
  stream->ReviewSoon();
  const uint32_t reviews = ++stream->input_reviews_;
  if (stream->covered_bytes == 0) {
    NarrowWindows();
    stream->SetDeadline(now);
    if (reviews == kTroubledWaitReviews) {
      owner_->OnTrouble(remote(), stream->headers_.path, kWaitsForRoom, 1);
    }
  } else if (stream->data_bytes >= stream->input_mark_ + kSenderProgressBytes) {
    stream->input_mark_ = stream->data_bytes;
    stream->input_reviews_ = 0;
    stream->SetDeadline(now);
  } else if (reviews > kStoppedSenderReviews && !stream->input_ended &&
             stream->room_->IsInDemand()) {
    const bool is_behind = HasUnreadBytes(fd());
    if (is_behind && reviews <= kUnreadSenderReviews) return;
    if (!is_behind && now >= heard_at() + kStoppedClientTime) Park(now);
    // The stream asks again when more arrives. Until then, its bytes count against the port.
    stream->room_.reset();
    stream->covered_bytes = 0;
    Recount(stream);
  }
}

// Each of these requests would otherwise get room in turn, and leave it unused for seconds.
void ServerConnection::Park(consensus::Instant now) {
  if (parked_at_ != consensus::Instant::max()) return;
  parked_at_ = now;
  for (ServerStream& stream : waiting_) {
    if (stream.room_ == nullptr || stream.covered_bytes > 0 || stream.input_ended) continue;
    stream.room_.reset();
    stream.parked_ = true;
  }
  nghttp2_submit_ping(session(), 0, nullptr);
  ScheduleFlush();
}

void ServerConnection::Unpark() {
  parked_at_ = consensus::Instant::max();
  for (auto next = waiting_.begin(); next != waiting_.end();) {
    ServerStream* const stream = &*next++;
    if (std::exchange(stream->parked_, false)) MakeReady(stream);
  }
}

void ServerConnection::WatchOutput(ServerStream* stream) {
  if (stream->unsent_bytes() > kUnwatchedOutputBytes) stream->ReviewSoon();
}

void ServerConnection::ReviewOutput(ServerStream* stream, consensus::Instant now) {
  WatchOutput(stream);
  // While its window is open, a stream waits only for the others of its connection.
  const bool is_open = nghttp2_session_get_stream_remote_window_size(session(), stream->id) > 0;
  const uint64_t mark = stream->sent_bytes + (is_open ? sent_bytes() : 0);
  const bool has_moved = std::exchange(stream->output_mark_, mark) != mark;
  if (has_moved || stream->unsent_bytes() <= kUnwatchedOutputBytes) {
    stream->output_reviews_ = 0;
    return;
  }
  const bool is_hasty = now < door_->last_eviction.load() + kHasteAfterEviction;
  const uint32_t of_readers = is_hasty ? kHastyReaderReviews : kStoppedReaderReviews;
  const uint32_t reviews_max = stream->endless_ ? kStoppedWatcherReviews : of_readers;
  if (++stream->output_reviews_ < reviews_max || !door_->IsCrowded()) return;
  door_->last_eviction = now;
  owner_->OnTrouble(remote(), stream->headers_.path, kStoppedReading, 1);
  if (is_open) return Close("the client has stopped reading");
  stream->Abort(absl::UnavailableError(kStoppedReading),
                stream->repeatable_ ? NGHTTP2_REFUSED_STREAM : NGHTTP2_CANCEL);
}

void ServerConnection::ReportToDoor() {
  const size_t streams = open_calls();
  const size_t unsent = ended() ? 0 : unsent_bytes();
  if (streams != reported_streams_) {
    door_->streams += streams - std::exchange(reported_streams_, streams);
  }
  if (unsent != reported_unsent_bytes_) {
    door_->unsent_bytes += unsent - std::exchange(reported_unsent_bytes_, unsent);
  }
}

}  // namespace rasputin::server
