// Implements flood_limits.h.

#include "server/net/transport/flood_limits.h"

#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <chrono>
#include <cstring>
#include <utility>

namespace rasputin::server {
namespace {

using consensus::Duration;
using consensus::Instant;

// A connection begins with this credit, and time brings it back there.
constexpr size_t kBaseCredit = 1000;
constexpr Duration kTimePerCredit = std::chrono::milliseconds(10);
// A client that reads late answers all the frames that its socket held at once.
constexpr size_t kCreditMax = 1 << 20;
// A call may come with a priority, window updates, an empty last frame and a reset.
constexpr size_t kCreditPerCall = 8;
// A client may answer a frame with two window updates, a ping and new settings.
constexpr size_t kCreditPerSentFrame = 16;
// The server must answer pings and settings, so they cost more than the 1 of other frames.
constexpr size_t kAnsweredFrameCost = 4;
constexpr size_t kBytesPerCredit = 256;
constexpr size_t kSettingBytes = 6;
constexpr size_t kStreamsPerCredit = 64;
// A client may end more streams at once than the credit can hold, each with a last frame and a
// reset.
constexpr size_t kCreditPerLeftCall = 2;

// Headers beyond kMetadataBytesMax fail their call. Beyond this they end the connection.
constexpr size_t kHeaderBytesMax = 128 << 10;

// A call that lasts longer has occupied one of the connection's streams, as an answered one does.
constexpr Duration kRapidResetTime = std::chrono::milliseconds(10);
constexpr Duration kSecond = std::chrono::seconds(1);
constexpr Duration kTimePerWastedCall = kSecond / FloodLimits::kWastedCallsPerSecond;

// Clients behind balancers ping every 1 to 30 s, with calls or without. Only the average counts,
// because a ping that was delayed on its way makes the next one early. So a client that pings as it
// should is never ended, and one that floods is after a hundred.
constexpr Duration kTimePerPing = std::chrono::milliseconds(100);
constexpr int kEarlyPingsMax = 100;

}  // namespace

bool FloodLimits::Excess::Add(Instant now, int limit) {
  const Instant full = now + limit * kTimePerWastedCall;
  paid_at_ = std::clamp(paid_at_, now, full) + kTimePerWastedCall;
  return paid_at_ > full;
}

void FloodLimits::Excess::Forgive() {
  paid_at_ = std::max(paid_at_ - kTimePerWastedCall, Instant());
}

FloodLimits::FloodLimits(size_t message_bytes_max, Instant now)
    : unauthenticated_bytes_left_(2 * std::max(message_bytes_max, kHeaderBytesMax)),
      payload_left_(NGHTTP2_CLIENT_MAGIC_LEN),
      credit_(kBaseCredit),
      credited_at_(now) {}

size_t FloodLimits::Screen(absl::string_view bytes, Instant now) {
  if (unauthenticated_ && bytes.size() > unauthenticated_bytes_left_)
    Breach(ConnectionLimit::kUnauthenticatedBytes);
  if (breach_.has_value()) return 0;
  const int64_t earned = (now - credited_at_) / kTimePerCredit;
  credited_at_ += earned * kTimePerCredit;
  credit_ = std::max(credit_, std::min(kBaseCredit, credit_ + static_cast<size_t>(earned)));

  size_t at = 0;
  while (at < bytes.size()) {
    const size_t skipped = std::min(payload_left_, bytes.size() - at);
    payload_left_ -= skipped;
    at += skipped;
    const size_t taken = std::min(header_.size() - header_size_, bytes.size() - at);
    memcpy(&header_[header_size_], bytes.data() + at, taken);
    if (header_size_ + taken < header_.size()) {
      header_size_ += taken;
    } else if (const std::optional<ConnectionLimit> obstacle = BeginFrame()) {
      if (at == 0) Breach(*obstacle);
      break;
    }
    at += taken;
  }
  if (unauthenticated_) unauthenticated_bytes_left_ -= at;
  return at;
}

std::optional<ConnectionLimit> FloodLimits::BeginFrame() {
  const size_t length = size_t{header_[0]} << 16 | size_t{header_[1]} << 8 | header_[2];
  const uint8_t type = header_[3];
  size_t cost = 1 + length / kBytesPerCredit;
  size_t block_bytes = 0;
  if (type == NGHTTP2_DATA) {
    // Data is bounded by the windows, and for an unauthenticated connection by its bytes in all.
    cost = length < (unauthenticated_ ? kBytesPerCredit : 1) ? 1 : 0;
  } else if (type == NGHTTP2_HEADERS || type == NGHTTP2_CONTINUATION) {
    block_bytes = length + (type == NGHTTP2_CONTINUATION ? block_bytes_ : 0);
  } else if (type == NGHTTP2_PING || type == NGHTTP2_SETTINGS) {
    cost *= kAnsweredFrameCost;
    if (type == NGHTTP2_SETTINGS) cost += length / kSettingBytes * (streams_ / kStreamsPerCredit);
  }
  if (block_bytes > kHeaderBytesMax) return ConnectionLimit::kHeaders;
  if (cost > credit_) return ConnectionLimit::kFrames;
  credit_ -= cost;
  block_bytes_ = block_bytes;
  payload_left_ = length;
  header_size_ = 0;
  return std::nullopt;
}

void FloodLimits::Earn(size_t credit) { credit_ = std::min(kCreditMax, credit_ + credit); }

void FloodLimits::Waste(Instant now) {
  if (wasted_.Add(now, kWastedCallsPerSecond)) wasteful_until_ = now + kSecond;
}

// The headers of a call have served it, so they get back what they have cost.
void FloodLimits::EarnForCall(size_t block_bytes) {
  Earn(kCreditPerCall + block_bytes / kBytesPerCredit);
}

void FloodLimits::OnAdmitted(size_t block_bytes) {
  if (std::exchange(unauthenticated_, false)) credit_ = std::max(credit_, kBaseCredit);
  // This call has come in one piece with an unauthenticated connection's last refusal, and must not
  // end with it.
  if (breach_ == ConnectionLimit::kRefusedCalls) breach_.reset();
  EarnForCall(block_bytes);
}

void FloodLimits::OnProbe(size_t block_bytes) { EarnForCall(block_bytes); }

// Refusals never end an admitted connection, since a proxy sends the calls of many users over one.
void FloodLimits::OnRefused(size_t block_bytes, Instant now) {
  EarnForCall(block_bytes);
  if (!unauthenticated_) return Waste(now);
  if (++unauthenticated_refusals_ >= kUnauthenticatedRefusalsMax)
    Breach(ConnectionLimit::kRefusedCalls);
}

void FloodLimits::OnAnswered() {
  wasted_.Forgive();
  resets_.Forgive();
}

void FloodLimits::OnAbandoned(Instant began, Instant now) {
  if (now - began >= kRapidResetTime) return;
  Waste(now);
  if (resets_.Add(now, kExcessResetsMax)) Breach(ConnectionLimit::kResets);
}

void FloodLimits::OnLeft() {
  Earn(kCreditPerLeftCall);
  OnAnswered();
}

void FloodLimits::OnPing(Instant now) {
  pings_paid_at_ = std::max(pings_paid_at_, now);
  if (pings_paid_at_ - now > kEarlyPingsMax * kTimePerPing) Breach(ConnectionLimit::kPings);
  pings_paid_at_ += kTimePerPing;
}

void FloodLimits::OnSent(size_t bytes) {
  Earn(kCreditPerSentFrame + bytes / kBytesPerCredit);
  // Clients measure the bandwidth with a ping whenever they get data.
  pings_paid_at_ = Instant();
}

void FloodLimits::OnHeaderBytes(size_t bytes) {
  if (bytes > kHeaderBytesMax) Breach(ConnectionLimit::kHeaders);
}

}  // namespace rasputin::server
