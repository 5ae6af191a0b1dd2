// Knows when a server's connection takes each step towards its orderly end.
//
// A connection *drains* when its port closes, and *retires* when it has grown old. Either way, its
// client first gets a notice, and new calls are refused only later. A connection of plain HTTP also
// drains when it is idle. The class has no clock and sends nothing. It is not thread-safe.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_CLOSING_SCHEDULE_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_CLOSING_SCHEDULE_H_

#include <chrono>
#include <cstdint>

#include "consensus/core/types.h"

namespace rasputin::server {

// A connection of plain HTTP is examined at this interval, and drains if it has no request.
inline constexpr consensus::Duration kTranslatedIdleTime = std::chrono::minutes(5);

class ClosingSchedule {
 public:
  enum class Change : uint8_t {
    kNone,
    kCloseHastened,
    kNoticeDue,  // The client must get the notice, followed by a ping.
  };
  // The connection takes the steps in this order.
  struct Steps {
    bool begins_draining = false;  // It takes no new calls, and tells the open ones.
    bool retires = false;          // It sends the notice.
    bool ends_grace = false;       // It takes no new calls.
    bool may_be_idle = false;      // It drains if it has no call.
  };

  // The connection closes at the earliest `closes_at` that it was given.
  Change Drain(consensus::Instant now, consensus::Instant closes_at);
  // Returns whether a drain still takes the calls that were on their way before its notice.
  bool awaits_ping() const { return drains_at_ != consensus::Instant::max(); }
  // Ends that wait.
  void OnPingAnswered(consensus::Instant now);
  // The `grace` counts from the time at which the notice is in fact sent. It is called at most
  // once.
  void RetireAt(consensus::Instant at, consensus::Duration grace);
  // Notes a request of plain HTTP, and returns when the connection may be idle.
  consensus::Instant OnTranslatedRequest(consensus::Instant began) {
    return idles_at_ = began + kTranslatedIdleTime;
  }

  bool MustClose(consensus::Instant now) const { return now >= closes_at_; }
  // Returns the steps that have become due since the last call.
  Steps TakeDue(consensus::Instant now);
  // Returns when the next step or the close is due, or Instant::max().
  consensus::Instant NextDeadline() const;
  // Returns when a drain next needs attention, or Instant::max().
  consensus::Instant NextOfDrain() const;

  // Returns false if new calls were stopped before.
  bool StopCalls();
  bool takes_calls() const { return takes_calls_; }
  bool draining() const { return draining_; }

 private:
  consensus::Instant drains_at_ = consensus::Instant::max();
  consensus::Instant closes_at_ = consensus::Instant::max();
  consensus::Instant retires_at_ = consensus::Instant::max();
  consensus::Instant last_call_at_ = consensus::Instant::max();
  consensus::Instant idles_at_ = consensus::Instant::max();
  bool takes_calls_ = true;
  bool draining_ = false;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_CLOSING_SCHEDULE_H_
