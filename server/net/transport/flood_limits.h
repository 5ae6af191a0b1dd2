// Judges whether the other side of a server's connection makes work that serves no call.
//
// Frames cost credit, which calls, answers and time earn. So one rule covers floods of every type
// of frame, and it grows with the useful traffic. The class reads the frames' headers itself,
// because nghttp2 has no callback for the frames that it ignores.
//
// An *unauthenticated connection* has had no admitted call. server/README.md lists the limits. The
// class has no clock and closes nothing. It is not thread-safe.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_FLOOD_LIMITS_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_FLOOD_LIMITS_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "absl/strings/string_view.h"
#include "consensus/core/types.h"
#include "server/net/transport/connection_limit.h"

namespace rasputin::server {

class FloodLimits {
 public:
  // An unauthenticated connection may have this many calls refused in all.
  static constexpr int kUnauthenticatedRefusalsMax = 1000;
  // A client may waste this many calls in a second, and one more for each that is answered.
  static constexpr int kWastedCallsPerSecond = 1000;
  // A connection ends when its rapid resets are so far ahead of that rate. It only yields until
  // then, because a stall of the server makes a busy client cancel thousands of calls at once.
  static constexpr int kExcessResetsMax = 50000;

  FloodLimits(size_t message_bytes_max, consensus::Instant now);

  // Returns how many of the next `bytes` may be parsed. The caller parses those, which may earn
  // credit, and offers the rest again. After 0, breach() is set.
  size_t Screen(absl::string_view bytes, consensus::Instant now);

  // Each call has one of these three fates. `block_bytes` is the size of its encoded headers.
  void OnAdmitted(size_t block_bytes);
  void OnRefused(size_t block_bytes, consensus::Instant now);
  // The call is served although nobody knows its caller, so an unauthenticated connection stays
  // one.
  void OnProbe(size_t block_bytes);
  void OnAnswered();
  // A call has ended without an answer, by whichever side's reset or by its deadline.
  void OnAbandoned(consensus::Instant began, consensus::Instant now);
  // The client has ended a call that has no other end, after it got an answer.
  void OnLeft();
  void OnPing(consensus::Instant now);
  // The server has sent a frame of HEADERS or DATA.
  void OnSent(size_t bytes);
  // The headers of a call have so far been decoded to `bytes`.
  void OnHeaderBytes(size_t bytes);

  // Tells how many streams are open. nghttp2 visits them all for each new setting.
  void set_streams(size_t count) { streams_ = count; }

  bool unauthenticated() const { return unauthenticated_; }
  // Returns whether an admitted client wastes so many calls that others should be served first.
  bool IsWasteful(consensus::Instant now) const { return now < wasteful_until_; }
  // Returns why the connection must end, if it must.
  std::optional<ConnectionLimit> breach() const { return breach_; }

 private:
  // Counts how far events are ahead of kWastedCallsPerSecond.
  class Excess {
   public:
    // Counts an event, and returns whether the count exceeds `limit`. It never does by more than 1.
    bool Add(consensus::Instant now, int limit);
    void Forgive();

   private:
    consensus::Instant paid_at_{};
  };

  // Pays for the frame in `header_`. Otherwise it changes nothing, and returns the obstacle.
  std::optional<ConnectionLimit> BeginFrame();
  void Earn(size_t credit);
  void EarnForCall(size_t block_bytes);
  void Waste(consensus::Instant now);
  void Breach(ConnectionLimit limit) { breach_ = breach_.value_or(limit); }

  bool unauthenticated_ = true;
  std::optional<ConnectionLimit> breach_;
  size_t unauthenticated_bytes_left_;
  int unauthenticated_refusals_ = 0;

  size_t payload_left_;  // This many bytes come before the next frame.
  std::array<uint8_t, 9> header_{};
  size_t header_size_ = 0;
  size_t block_bytes_ = 0;  // The last HEADERS frame and its continuations have this size.
  size_t streams_ = 0;
  size_t credit_;
  consensus::Instant credited_at_;

  Excess wasted_;
  Excess resets_;
  consensus::Instant wasteful_until_ = consensus::Instant::min();
  consensus::Instant pings_paid_at_{};  // Each ping moves this on, from the present or later.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_FLOOD_LIMITS_H_
