// Issues the request ids of a pipeline, which may have more writes open than one client id allows.
//
// A range remembers 1,024 consecutive sequences of each client id [H-17], and keeps their rows for
// minutes. So the pool draws a new client id only when all that it has are full, and uses them
// again. It never has more sessions than writes were open at once. After a pause, their sequences
// go on under new client ids [L-3]. Not thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_STREAMS_SESSION_POOL_H_
#define RASPUTIN_CLIENT_INTERNAL_STREAMS_SESSION_POOL_H_

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "rasputin/type/v1/request.pb.h"

namespace rasputin::client {

class SessionPool {
 public:
  // This equals kSessionSlots in kv/range_state/session_table.h.
  static constexpr uint64_t kSequencesMax = 1024;

  // Returns a session with room for this many writes, at most kSequencesMax.
  size_t WithRoomFor(size_t writes);
  // Fills `id` with the next sequence of the session, which must have room (CHECK).
  void Begin(size_t session, uint64_t now_ms, type::v1::RequestId* id);
  // Reports that the write was answered or will not be sent again.
  void Done(size_t session, uint64_t sequence);

 private:
  struct Sequences {
    uint64_t client_id = 0;    // While it is 0, the next write draws it.
    uint64_t lowest_open = 1;  // This equals `next` if none is open.
    uint64_t next = 1;
    std::bitset<kSequencesMax> open;  // Sequence s has bit s mod kSequencesMax.
  };

  std::vector<Sequences> sessions_;
  uint64_t last_ms_ = 0;  // The last write began then.
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_STREAMS_SESSION_POOL_H_
