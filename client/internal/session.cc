// See session.h.

#include "client/internal/session.h"

#include <algorithm>
#include <memory>
#include <mutex>
#include <set>
#include <utility>
#include <vector>

#include "client/internal/fork_count.h"
#include "client/internal/request_stamp.h"

namespace rasputin::client {
namespace {

// This equals kSessionSlots in kv/range_state/session_table.h. A sequence this far above an
// unanswered one would take its slot, and the older request would fail with SESSION_EXPIRED.
constexpr uint64_t kSequencesMax = 1024;

// One client id with its sequences.
struct IdWindow {
  bool HasRoomFor(uint64_t operations) const {
    return open.empty() || next_sequence + operations - *open.begin() <= kSequencesMax;
  }

  uint64_t client_id = 0;
  uint64_t next_sequence = 1;
  std::set<uint64_t> open{};  // The first sequence of each open request.
};

}  // namespace

struct Session::State {
  const uint64_t forks = ForkCount();
  std::mutex mutex;
  std::vector<IdWindow> windows;
  uint64_t last_ms = 0;  // The last request began then.
};

Session::Session(NewClientId new_client_id)
    : new_client_id_(std::move(new_client_id)), state_(new State) {}

Session::~Session() {
  if (state_.load()->forks == ForkCount()) delete state_.load();
}

// The child of a fork abandons the state of its parent, whose threads may have been changing it.
Session::State& Session::StateOfThisProcess() {
  State* state = state_.load();
  if (state->forks == ForkCount()) return *state;
  auto own = std::make_unique<State>();
  return state_.compare_exchange_strong(state, own.get()) ? *own.release() : *state;
}

type::v1::RequestId Session::Begin(uint64_t operations, uint64_t now_ms) {
  State& state = StateOfThisProcess();
  const std::lock_guard<std::mutex> lock(state.mutex);
  if (IsWritePause(state.last_ms, now_ms)) state.windows.clear();
  state.last_ms = now_ms;
  auto window = std::find_if(state.windows.begin(), state.windows.end(),
                             [&](const IdWindow& one) { return one.HasRoomFor(operations); });
  if (window == state.windows.end()) window = state.windows.insert(window, {new_client_id_()});
  type::v1::RequestId id;
  id.set_client_id(window->client_id);
  id.set_sequence(window->next_sequence);
  window->next_sequence += operations;
  window->open.insert(id.sequence());
  id.set_acked_below(*window->open.begin());
  id.set_issued_at_ms(now_ms);
  return id;
}

void Session::Done(const type::v1::RequestId& id) {
  State& state = StateOfThisProcess();
  const std::lock_guard<std::mutex> lock(state.mutex);
  const auto window =
      std::find_if(state.windows.begin(), state.windows.end(),
                   [&](const IdWindow& one) { return one.client_id == id.client_id(); });
  if (window != state.windows.end()) window->open.erase(id.sequence());
}

}  // namespace rasputin::client
