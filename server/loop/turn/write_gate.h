// Decides how long new single writes wait before the front end starts them.
//
// Writes that start in one turn share a sync, a frame to each follower and often an entry. So they
// gather while earlier writes are under way, and start together when those end. A write that meets
// no other never waits, and any other call takes the waiting writes with it. The class only
// counts: the event loop keeps the calls. It is not thread-safe.

#ifndef RASPUTIN_SERVER_LOOP_TURN_WRITE_GATE_H_
#define RASPUTIN_SERVER_LOOP_TURN_WRITE_GATE_H_

#include <chrono>
#include <cstdint>

#include "consensus/core/types.h"
#include "server/front/rpc_table.h"

namespace rasputin::server {

class WriteGate {
 public:
  // The gate opens this long after it last did, so a slow range or follower holds nobody up.
  static constexpr consensus::Duration kClosedMax = std::chrono::milliseconds(1);
  // This many writes are worth a sync of their own.
  static constexpr uint64_t kWritesMax = 32;

  void OnCall(Rpc method) {
    if (RowOf(method).Has(RpcRow::kGathers)) {
      ++writes_;
    } else {
      has_other_ = true;
    }
  }
  // All waiting calls were started.
  void OnOpened(consensus::Instant now) {
    writes_ = 0;
    has_other_ = false;
    opens_at_ = now + kClosedMax;
  }

  // Returns when the waiting calls are to start. `under_way` counts the writes that the store has
  // not answered. Behind a single one, writes wait only for the log, as they would have to anyway.
  // Reads do not count, because those that wait for the disk would hold up each write in vain.
  consensus::Instant OpensAt(uint64_t under_way, bool log_is_writing) const {
    const bool busy = under_way > 1 || (under_way == 1 && log_is_writing);
    return busy && !has_other_ && writes_ < kWritesMax ? opens_at_ : consensus::Instant::min();
  }

 private:
  uint64_t writes_ = 0;
  bool has_other_ = false;
  consensus::Instant opens_at_ = consensus::Instant::min();
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_TURN_WRITE_GATE_H_
