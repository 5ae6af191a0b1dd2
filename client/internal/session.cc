// See session.h.

#include "client/internal/session.h"

#include <memory>
#include <mutex>
#include <set>
#include <utility>

#include "client/internal/fork_count.h"

namespace rasputin::client {
namespace {

// This equals kSessionSlots in kv/range_state/session_table.h. A sequence this far above an
// unanswered one would take its slot, and the older request would fail with SESSION_EXPIRED.
constexpr uint64_t kSequencesMax = 1024;

}  // namespace

struct Session::State {
  explicit State(uint64_t id) : client_id(id) {}

  const uint64_t forks = ForkCount();
  std::mutex mutex;
  uint64_t client_id;
  uint64_t next_sequence = 1;
  std::set<uint64_t> open;  // The first sequence of each open request of `client_id`.
};

Session::Session(NewClientId new_client_id)
    : new_client_id_(std::move(new_client_id)), state_(new State(new_client_id_())) {}

Session::~Session() {
  if (state_.load()->forks == ForkCount()) delete state_.load();
}

// The child of a fork abandons the state of its parent, whose threads may have been changing it.
Session::State& Session::StateOfThisProcess() {
  State* state = state_.load();
  if (state->forks == ForkCount()) return *state;
  auto own = std::make_unique<State>(new_client_id_());
  return state_.compare_exchange_strong(state, own.get()) ? *own.release() : *state;
}

type::v1::RequestId Session::Begin(uint64_t operations, uint64_t now_ms) {
  State& state = StateOfThisProcess();
  const std::lock_guard<std::mutex> lock(state.mutex);
  if (!state.open.empty() &&
      state.next_sequence + operations - *state.open.begin() > kSequencesMax) {
    // Open requests keep the old client id, but no new request will use it.
    state.client_id = new_client_id_();
    state.next_sequence = 1;
    state.open.clear();
  }
  type::v1::RequestId id;
  id.set_client_id(state.client_id);
  id.set_sequence(state.next_sequence);
  state.next_sequence += operations;
  state.open.insert(id.sequence());
  id.set_acked_below(*state.open.begin());
  id.set_issued_at_ms(now_ms);
  return id;
}

void Session::Done(const type::v1::RequestId& id) {
  State& state = StateOfThisProcess();
  const std::lock_guard<std::mutex> lock(state.mutex);
  if (id.client_id() == state.client_id) state.open.erase(id.sequence());
}

}  // namespace rasputin::client
