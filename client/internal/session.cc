// See session.h.

#include "client/internal/session.h"

#include <utility>

namespace rasputin::client {
namespace {

// This equals kSessionSlots in kv/range_state/session_table.h. A sequence this far above an
// unanswered one would take its slot, and the older request would fail with SESSION_EXPIRED.
constexpr uint64_t kSequencesMax = 1024;

}  // namespace

Session::Session(NewClientId new_client_id)
    : new_client_id_(std::move(new_client_id)), client_id_(new_client_id_()) {}

type::v1::RequestId Session::Begin(uint64_t operations, uint64_t now_ms) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!open_.empty() && next_sequence_ + operations - *open_.begin() > kSequencesMax) {
    // Open requests keep the old client id, but no new request will use it.
    client_id_ = new_client_id_();
    next_sequence_ = 1;
    open_.clear();
  }
  type::v1::RequestId id;
  id.set_client_id(client_id_);
  id.set_sequence(next_sequence_);
  next_sequence_ += operations;
  open_.insert(id.sequence());
  id.set_acked_below(*open_.begin());
  id.set_issued_at_ms(now_ms);
  return id;
}

void Session::Done(const type::v1::RequestId& id) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (id.client_id() == client_id_) open_.erase(id.sequence());
}

}  // namespace rasputin::client
