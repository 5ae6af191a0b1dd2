// Limits how many calls of one kind a connection has in the event loop while they are slow [T-117].
//
// This is a delay-based congestion window, which is wide open until a slow answer finds very many
// calls under way. Further calls then wait at the port, where they cost little. The oldest goes
// first, until it has used half of its time. Then the newest does, which can still be answered.
// The class takes time as an argument, and is not thread-safe.

#ifndef RASPUTIN_SERVER_NET_RPC_CALL_WINDOW_H_
#define RASPUTIN_SERVER_NET_RPC_CALL_WINDOW_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <list>

#include "consensus/core/types.h"

namespace rasputin::server {

class CallWindow {
 public:
  // A connection with fewer calls under way is never limited.
  static constexpr size_t kFloodCalls = 256;
  static constexpr size_t kSizeMin = 64;
  static constexpr size_t kSizeWithoutAnswers = 8;
  // An answer is slow if it takes this long, and its call has waited `kBusyMin` for the event loop.
  // Waiting at the port saves only processor time, so it is no cure for a slow disk or a far
  // leader.
  static constexpr consensus::Duration kSlowMin = std::chrono::milliseconds(200);
  static constexpr consensus::Duration kBusyMin = std::chrono::milliseconds(10);
  // A call with a later deadline, or with none, counts as having this much time.
  static constexpr consensus::Duration kTimeMax = std::chrono::seconds(24);

  class Waiter {
   public:
    // The wait is over. With `has_turn` the call counts as under way, and otherwise it must be
    // refused. This must not call the window.
    virtual void OnWaited(bool has_turn) = 0;

   protected:
    ~Waiter() = default;

   private:
    friend class CallWindow;

    consensus::Instant stale_at_;
    consensus::Instant until_;
    std::list<Waiter*>::iterator place_;
  };

  // A failure narrows the window only if no call was answered meanwhile. Otherwise a range that is
  // down would hold up the calls for the others.
  enum class End : uint8_t { kAnswered, kAnsweredByBusyLoop, kOverloaded, kFailed };

  bool is_idle() const { return under_way_ == 0 && waiting_.empty(); }

  // Returns true if the call is now under way. Otherwise it waits, for at most five sixths of its
  // time, and `waiter` must live until it is told or forgotten.
  bool Enter(consensus::Instant now, consensus::Instant deadline, Waiter* waiter);
  void Forget(Waiter* waiter) { waiting_.erase(waiter->place_); }
  // Ends a call that was under way since `began`.
  void Leave(consensus::Instant now, consensus::Instant began, End end);
  // Tells the waiters whose turn has come or whose time is up.
  void Review(consensus::Instant now);

 private:
  static constexpr size_t kWideOpen = SIZE_MAX;

  size_t size_ = kWideOpen;
  size_t under_way_ = 0;
  consensus::Instant answered_at_ = consensus::Instant::min();
  std::list<Waiter*> waiting_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_RPC_CALL_WINDOW_H_
