// See worker.h.

#include "client/cli/bench/worker.h"

#include <pthread.h>
#include <sys/prctl.h>

#include <algorithm>
#include <chrono>
#include <random>
#include <string>
#include <thread>

namespace rasputin::client {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kRestAfterError(20);
constexpr milliseconds kDeadlineGrain(100);
// At high rates, the operations that are due within this time start together.
constexpr std::chrono::microseconds kPaceGrain(50);
// A set of the first load is repeated for so long, unless no set has succeeded yet.
constexpr milliseconds kLoadPatience(60'000);
// This is half the window of request ids that servers remember for a client.
constexpr uint32_t kSlotsPerSession = 512;

uint32_t ShareOf(uint32_t total, uint32_t index, uint32_t parts) {
  return total / parts + (index < total % parts ? 1 : 0);
}

Action NextStepOf(Action action) {
  if (action == Action::kIncrement) return action;
  if (action == Action::kTransferRead) return Action::kTransferCommit;
  return action == Action::kTransferCommit ? Action::kTransferRead : Action::kSet;
}

uint64_t RandomOddNumber() {
  std::random_device device;
  return std::uniform_int_distribution<uint64_t>()(device) | 1;
}

}  // namespace

Worker::Worker(LoopState* state, const Protocol* protocol, Link* link,
               std::deque<Session>* sessions, uint32_t index, uint32_t workers)
    : state_(state),
      protocol_(protocol),
      link_(link),
      index_(index),
      workers_(workers),
      connections_(ShareOf(state->load.connections, index, state->load.threads)),
      requests_(ShareOf(state->loop.outstanding, index, workers)),
      slots_(requests_.size()),
      source_(state->loop.mix, state->keys, &state->next_new_key, RandomOddNumber()),
      dispatcher_(*state, protocol, link, requests_,
                  [this](uint32_t place, LoopClock::time_point now, absl::string_view error) {
                    Finish(place, now, error);
                  }) {
  result_.split_stalls_ns.resize(state->loop.splits);
  const auto count = static_cast<uint32_t>(slots_.size());
  size_t used = 0;
  for (uint32_t place = 0; place < count; ++place) {
    free_.push_back(place);
    slots_[place].connection = place % connections_;
    if (!state->load.request_ids) continue;
    const bool begins_session = place / connections_ % kSlotsPerSession == 0;
    if (begins_session && used == sessions->size()) sessions->emplace_back(RandomOddNumber);
    slots_[place].session =
        begins_session ? &(*sessions)[used++] : slots_[place - connections_].session;
  }
}

absl::Status Worker::FollowRoutes() {
  std::shared_ptr<const Routes> newest = state_->routes;
  absl::Status status;
  if (newest == routes_) return status;
  routes_ = std::move(newest);
  link_->Bind(routes_->cluster_id);
  const auto addresses = static_cast<uint32_t>(routes_->addresses.size());
  connected_.resize(addresses);
  for (uint32_t address = 0; address < addresses; ++address) {
    if (connected_[address] || !routes_->Uses(address)) continue;
    connected_[address] = true;
    for (uint32_t i = 0; i < connections_; ++i) {
      status.Update(link_->Connect(address * connections_ + i, routes_->addresses[address]));
    }
  }
  return status;
}

void Worker::Run() {
  std::thread pacer;
  if (IsOpenLoop()) pacer = std::thread([this] { Pace(); });
  std::unique_lock<std::mutex> lock(mutex_);
  LoopClock::time_point next_sweep = state_->began;
  while (true) {
    const LoopClock::time_point now = LoopClock::now();
    StartWhatIsDue(now);
    state_->progress += std::exchange(unreported_, 0);
    if (over_ && free_.size() == slots_.size()) break;
    if (now >= next_sweep) {
      dispatcher_.CancelOlderThan(now - state_->load.call_deadline);
      next_sweep = now + kDeadlineGrain;
    }
    // No answer may come to wake a loop that has paused for its subscribers.
    const bool paused = state_->loop.subscribers != 0 && !IsOpenLoop() && !free_.empty();
    link_->Poll(paused ? milliseconds(1) : kRestAfterError, &lock, &dispatcher_);
  }
  dispatcher_.CancelStreams();
  while (dispatcher_.HasCalls()) link_->Poll(kDeadlineGrain, &lock, &dispatcher_);
  if (IsOpenLoop() && !state_->IsStopped()) CountUnsent();
  lock.unlock();
  if (pacer.joinable()) pacer.join();
}

bool Worker::AwaitsSubscribers() const {
  const LoopOptions& loop = state_->loop;
  return loop.subscribers != 0 && !IsOpenLoop() &&
         state_->progress > state_->delivered / loop.subscribers + loop.outstanding;
}

LoopClock::time_point Worker::NextIntendedStart() const {
  const std::chrono::duration<double> offset(
      static_cast<double>(started_ * workers_ + index_) /
      static_cast<double>(state_->loop.operations_per_second));
  return state_->began + std::chrono::round<LoopClock::duration>(offset);
}

void Worker::Pace() {
  pthread_setname_np(pthread_self(), "bench-pacer");
  prctl(PR_SET_TIMERSLACK, 1UL);  // By default the kernel may extend each sleep by 50 us.
  std::unique_lock<std::mutex> lock(mutex_);
  while (!over_) {
    StartWhatIsDue(LoopClock::now());
    // Without a free slot, it is the next answer that starts the next operation.
    const LoopClock::time_point now = LoopClock::now();
    const LoopClock::time_point earliest = now + (free_.empty() ? milliseconds(1) : kPaceGrain);
    const LoopClock::time_point next =
        std::clamp(NextIntendedStart(), earliest, now + kDeadlineGrain);
    lock.unlock();
    std::this_thread::sleep_until(next);
    lock.lock();
  }
}

void Worker::StartWhatIsDue(LoopClock::time_point now) {
  FollowRoutes().IgnoreError();  // The calls on a failed connection will count as errors.
  gave_up_ |= state_->IsStopped();
  over_ |= gave_up_ || now >= state_->count_until;
  for (; !resting_.empty() && resting_.front().first <= now; resting_.pop_front()) {
    if (state_->loop.every_key_once && !gave_up_) {
      continued_.push_back(resting_.front().second);
    } else {
      free_.push_back(resting_.front().second);
    }
  }
  for (const uint32_t place : continued_) {
    requests_[place].operation.action = NextStepOf(requests_[place].operation.action);
    Send(place, now);
  }
  continued_.clear();
  for (; !over_ && !free_.empty() && Plan(free_.front(), now); free_.pop_front()) {
    Send(free_.front(), now);
    ++started_;
  }
  dispatcher_.Flush();
}

bool Worker::Plan(uint32_t place, LoopClock::time_point now) {
  slots_[place].started = IsOpenLoop() ? NextIntendedStart() : now;
  if (slots_[place].started > now || AwaitsSubscribers()) return false;
  if (state_->loop.subscribers != 0) {
    requests_[place].stamp =
        static_cast<uint64_t>(slots_[place].started.time_since_epoch().count());
  }
  PlannedOperation& operation = requests_[place].operation;
  if (state_->loop.every_key_once) {
    operation = {Action::kSet, 1, state_->next_new_key++};
    over_ = operation.key >= state_->keys;
  } else {
    operation = source_.Next();
  }
  return !over_;
}

void Worker::Send(uint32_t place, LoopClock::time_point now) {
  BenchRequest& request = requests_[place];
  const Slot& slot = slots_[place];
  if (slot.session != nullptr && IsWrite(request.operation.action)) {
    const auto wall_ms = std::chrono::system_clock::now().time_since_epoch() / milliseconds(1);
    request.id = slot.session->Begin(1, static_cast<uint64_t>(wall_ms));
  }
  const uint32_t address = routes_->Find(request.operation.key, started_);
  dispatcher_.Add(place, address * connections_ + slot.connection, now);
}

void Worker::Finish(uint32_t place, LoopClock::time_point now, absl::string_view error) {
  BenchRequest& request = requests_[place];
  const Slot& slot = slots_[place];
  if (request.id.client_id() != 0) {
    slot.session->Done(request.id);
    request.id.set_client_id(0);
  }
  if (error == kConflict && request.operation.action == Action::kIncrement)
    request.versions = protocol_->VersionsIn(dispatcher_.response());
  if (error == kConflict) return OnConflict(place, now);
  if (!error.empty()) return Fail(place, now, error);
  if (request.operation.action == Action::kTransferRead) {
    request.versions = protocol_->VersionsIn(dispatcher_.response());
    return continued_.push_back(place);
  }
  if (request.operation.action == Action::kGetThenSet) return continued_.push_back(place);
  if (request.operation.action == Action::kInsert) source_.Inserted(request.operation.key);
  free_.push_back(place);
  ++unreported_;
  if (now < state_->count_from) return;
  if (now < state_->count_until) ++result_.operations;
  // Answers that come after the end have a latency too, or a stall at the end would be hidden.
  RecordLatency(slot.started, now);
}

void Worker::OnConflict(uint32_t place, LoopClock::time_point now) {
  if (now >= state_->count_from && now < state_->count_until) ++result_.conflicts;
  if (!over_) return continued_.push_back(place);
  // A transfer that never won must not vanish from the latencies.
  RecordLatency(slots_[place].started, now);
  free_.push_back(place);
}

void Worker::Fail(uint32_t place, LoopClock::time_point now, absl::string_view error) {
  state_->failed = true;
  if (now >= state_->count_from) ++result_.errors;
  if (result_.first_error.empty()) result_.first_error = std::string(error);
  resting_.emplace_back(now + kRestAfterError, place);
  if (!state_->loop.every_key_once) return;
  const milliseconds patience = state_->progress == 0 ? state_->load.call_deadline : kLoadPatience;
  gave_up_ |= now - slots_[place].started > patience;
}

void Worker::RecordLatency(LoopClock::time_point started, LoopClock::time_point now) {
  const auto latency_ns = static_cast<uint64_t>(std::chrono::nanoseconds(now - started).count());
  result_.latency.Record(latency_ns);
  if (state_->loop.splits == 0 || started < state_->count_from) return;
  const auto interval =
      (started - state_->count_from) * state_->loop.splits / state_->loop.duration;
  uint64_t& stall_ns = result_.split_stalls_ns[static_cast<size_t>(interval)];
  stall_ns = std::max(stall_ns, latency_ns);
}

void Worker::CountUnsent() {
  for (; NextIntendedStart() < state_->count_until; ++started_) {
    ++result_.unsent;
    RecordLatency(NextIntendedStart(), state_->count_until);
  }
}

}  // namespace rasputin::client
