// See session_pool.h.

#include "client/internal/streams/session_pool.h"

#include <glog/logging.h>

#include "client/internal/request_stamp.h"

namespace rasputin::client {

size_t SessionPool::WithRoomFor(size_t writes) {
  for (size_t i = 0; i < sessions_.size(); ++i) {
    if (sessions_[i].next - sessions_[i].lowest_open + writes <= kSequencesMax) return i;
  }
  sessions_.emplace_back();
  return sessions_.size() - 1;
}

void SessionPool::Begin(size_t session, uint64_t now_ms, type::v1::RequestId* id) {
  if (IsWritePause(last_ms_, now_ms)) {
    for (Sequences& one : sessions_) one.client_id = 0;
  }
  last_ms_ = now_ms;
  Sequences& sequences = sessions_[session];
  if (sequences.client_id == 0) sequences.client_id = RandomId();
  CHECK_LT(sequences.next - sequences.lowest_open, kSequencesMax);
  sequences.open[sequences.next % kSequencesMax] = true;
  id->set_client_id(sequences.client_id);
  id->set_sequence(sequences.next++);
  id->set_acked_below(sequences.lowest_open);
  id->set_issued_at_ms(now_ms);
}

void SessionPool::Done(size_t session, uint64_t sequence) {
  Sequences& sequences = sessions_[session];
  sequences.open[sequence % kSequencesMax] = false;
  while (sequences.lowest_open < sequences.next &&
         !sequences.open[sequences.lowest_open % kSequencesMax]) {
    ++sequences.lowest_open;
  }
}

}  // namespace rasputin::client
