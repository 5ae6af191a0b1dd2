// Implements executor.h.

#include "server/loop/turn/executor.h"

#include <pthread.h>

#include <algorithm>
#include <chrono>

#include "absl/strings/str_cat.h"
#include "server/net/transport/event_queue.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

using consensus::Duration;
using consensus::Instant;

// The first thread runs a turn at least this often, and the others a round.
constexpr Duration kTurnIntervalMax = std::chrono::milliseconds(50);
constexpr Duration kRoundIntervalMax = std::chrono::milliseconds(250);
// With so much waiting for the event loop, a thread stops reading and waits to enter.
constexpr size_t kDeliveryBytesMax = 16 << 20;

}  // namespace

Executor::Executor(EventLoop* loop) : loop_(loop) {
  loop_->SetExecutorHooks([this] { BeforeTurn(); }, [this] { AfterLeaving(); });
}

Executor::~Executor() { Stop(); }

void Executor::Start(const std::vector<EventQueue*>& queues) {
  for (EventQueue* queue : queues) loops_.emplace_back().queue = queue;
  started_ = true;
  for (size_t i = 0; i < loops_.size(); ++i) loops_[i].thread = std::thread([this, i] { Run(i); });
}

void Executor::Wake() {
  if (started_) loops_.front().queue->Deliver([] {});
}

void Executor::BeforeTurn() {
  if (!started_) return;
  for (Loop& loop : loops_) loop.queue->RunDeliveries();
}

void Executor::AfterLeaving() {
  if (!started_) return;
  for (Loop& loop : loops_) loop.queue->Flush();
  if (loop_->due() < wakes_at_.load()) loops_.front().queue->Interrupt();
}

std::optional<Instant> Executor::BusySince(Instant now) const {
  std::optional<Instant> since = loop_->BusySince();
  if (!started_) return since;
  for (const Loop& loop : loops_) {
    const Instant from = loop.busy_from;
    if (from < since.value_or(now)) since = from;
  }
  return since;
}

void Executor::Stop() {
  stopping_ = true;
  for (Loop& loop : loops_) {
    if (!loop.thread.joinable()) continue;
    loop.queue->Interrupt();
    loop.thread.join();
  }
}

// Whoever leaves the event loop after the first announcement sees it, and interrupts a sleep that
// is too long. So a turn that is due while another thread is inside needs no polling.
Instant Executor::PlanSleep(Instant now, Instant latest) {
  wakes_at_ = latest;
  const Instant due = loop_->due();
  if (due <= now && loop_->IsTaken()) return latest;
  const Instant until = std::max(now, std::min(due, latest));
  wakes_at_ = until;
  return until;
}

void Executor::Run(size_t index) {
  pthread_setname_np(pthread_self(), absl::StrCat("executor-", index).c_str());
  Loop& loop = loops_[index];
  const bool is_first = index == 0;
  Instant next_turn = Now();
  while (!stopping_) {
    Instant now = Now();
    const Instant until = is_first ? PlanSleep(now, next_turn) : now + kRoundIntervalMax;
    loop.busy_from = until;
    loop.queue->Wait(until - now);
    if (is_first) wakes_at_ = Instant::min();
    loop.busy_from = Now();
    loop.queue->RunRound();
    now = Now();
    const bool is_due = is_first && std::min(loop_->due(), next_turn) <= now;
    if (!loop.queue->TakeNews() && !is_due) continue;
    next_turn = now + kTurnIntervalMax;
    if (loop.queue->delivery_bytes() > kDeliveryBytesMax) {
      loop_->Run([] {});
    } else {
      loop_->RunIfFree();
    }
  }
  loop.busy_from = Instant::max();
}

}  // namespace rasputin::server
