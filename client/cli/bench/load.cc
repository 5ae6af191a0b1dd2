// See load.h.

#include "client/cli/bench/load.h"

#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <deque>
#include <optional>
#include <thread>
#include <utility>

#include "client/cli/bench/subscribers.h"
#include "client/cli/bench/worker.h"

namespace rasputin::client {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kProgressInterval(200);
// Listing the leaders is work for the servers too, so a long list is read less often.
constexpr milliseconds kRoutesLifetime(400);
constexpr milliseconds kRoutesLifetimePerRange(2);
// Old routes work too, so a node that is slow to list the leaders holds up a loop only this long.
constexpr milliseconds kRoutesPatience(50);

// The future joins the thread.
template <typename Function>
auto StartThread(const char* name, Function function) {
  return std::async(std::launch::async, [name, function] {
    pthread_setname_np(pthread_self(), name);
    return function();
  });
}

// Reports the events of a loop until its workers have ended.
void Watch(const LoopState& state, const LoopEvents& events,
           const std::vector<std::future<void>>& workers) {
  const auto wait = [&](LoopClock::time_point until) {
    for (const std::future<void>& worker : workers) {
      while (LoopClock::now() < until &&
             worker.wait_until(std::min(until, LoopClock::now() + kProgressInterval)) ==
                 std::future_status::timeout) {
        if (events.progress) events.progress(state.progress);
      }
    }
  };
  wait(state.count_from);
  if (events.counting_begins) events.counting_begins();
  wait(state.count_until);
  if (events.counting_ends) events.counting_ends();
  wait(LoopClock::time_point::max());
}

void Merge(const LoopResult& part, LoopResult* result) {
  result->operations += part.operations;
  result->errors += part.errors;
  result->conflicts += part.conflicts;
  result->unsent += part.unsent;
  result->latency.Merge(part.latency);
  if (result->first_error.empty()) result->first_error = part.first_error;
  result->split_stalls_ns.resize(part.split_stalls_ns.size());
  for (size_t i = 0; i < part.split_stalls_ns.size(); ++i) {
    result->split_stalls_ns[i] = std::max(result->split_stalls_ns[i], part.split_stalls_ns[i]);
  }
}

}  // namespace

Load::Load(const LoadOptions& options, const WorkloadOptions& workload, ClusterControl* cluster,
           const Protocol* protocol, const std::function<std::unique_ptr<Link>()>& new_link)
    : options_(options),
      workload_(workload),
      cluster_(cluster),
      protocol_(protocol),
      new_link_(new_link),
      next_new_key_(workload.keys) {
  options_.threads = std::clamp<uint32_t>(options_.threads, 1, options_.connections);
  for (uint32_t i = 0; i < options_.threads; ++i) links_.push_back(new_link());
}

absl::Status Load::Resolve() {
  absl::StatusOr<Routes> routes = lookup_.valid() ? lookup_.get() : cluster_->Resolve();
  if (!routes.ok()) return routes.status();
  routes_ = std::make_shared<const Routes>(*std::move(routes));
  routes_expire_ = LoopClock::now() + kRoutesLifetime +
                   kRoutesLifetimePerRange * static_cast<int64_t>(routes_->ranges);
  return absl::OkStatus();
}

bool Load::RefreshRoutes() {
  if (!lookup_.valid()) {
    lookup_ = StartThread("bench-lookup", [cluster = cluster_] { return cluster->Resolve(); });
  }
  return lookup_.wait_for(kRoutesPatience) == std::future_status::ready && Resolve().ok();
}

absl::StatusOr<LoopResult> Load::Run(const LoopOptions& loop, const LoopEvents& events) {
  if (LoopClock::now() >= routes_expire_) RefreshRoutes();
  LoopState state;
  state.load = options_;
  state.loop = loop;
  state.keys = workload_.keys;
  state.value_bytes = workload_.value_bytes;
  state.next_new_key = loop.every_key_once ? 0 : next_new_key_;
  state.routes = routes_;
  const uint32_t count = std::min(options_.threads, loop.outstanding);
  std::deque<Worker> workers;
  for (uint32_t i = 0; i < count; ++i) {
    workers.emplace_back(&state, protocol_, links_[i].get(), &sessions_[i], i, count);
    const absl::Status connected = workers.back().FollowRoutes();
    if (!connected.ok() && !has_connected_) return connected;
  }
  has_connected_ = true;
  std::optional<Subscribers> subscribers;
  if (loop.subscribers != 0) {
    subscribers.emplace(&state, protocol_, new_link_());
    if (absl::Status opened = subscribers->Open(); !opened.ok()) return opened;
  }

  state.began = LoopClock::now();
  state.count_from = state.began + loop.warmup;
  state.count_until =
      loop.every_key_once ? LoopClock::time_point::max() : state.count_from + loop.duration;
  std::vector<std::future<void>> running;
  for (Worker& worker : workers) {
    running.push_back(StartThread("bench-worker", [one = &worker] { one->Run(); }));
  }
  std::promise<void> end;
  const std::shared_future<void> ended = end.get_future();
  auto receiver = StartThread("bench-changes", [&subscribers, ended] {
    if (subscribers.has_value()) subscribers->Run(ended);
  });
  auto follower = StartThread("bench-routes", [&] { FollowDirectory(&state, ended); });
  auto splitter = StartThread("bench-split", [&] { return SplitOnSchedule(state); });
  Watch(state, events, running);
  LoopResult result;
  const LoopClock::time_point until = loop.every_key_once ? LoopClock::now() : state.count_until;
  result.seconds = std::chrono::duration<double>(until - state.count_from).count();
  end.set_value();
  follower.get();
  receiver.get();
  if (absl::Status split = splitter.get(); !split.ok()) return split;

  if (!loop.every_key_once) next_new_key_ = state.next_new_key;
  for (const Worker& worker : workers) Merge(worker.result(), &result);
  if (subscribers.has_value()) subscribers->AddTo(&result);
  result.ranges = routes_->ranges;
  return result;
}

// A node forwards what it does not lead, so old routes cause no errors and must expire instead.
void Load::FollowDirectory(LoopState* state, const std::shared_future<void>& ended) {
  while (ended.wait_for(kProgressInterval) == std::future_status::timeout) {
    const bool is_due =
        lookup_.valid() || state->failed.exchange(false) || LoopClock::now() >= routes_expire_;
    if (is_due && RefreshRoutes()) state->routes = routes_;
  }
}

// Each split cuts off only the first key. That is the hardest case, because almost the whole load
// moves to a new range, which needs a leader.
absl::Status Load::SplitOnSchedule(const LoopState& state) {
  for (uint32_t i = 0; i < state.loop.splits; ++i) {
    const LoopClock::duration interval = (state.count_until - state.count_from) / state.loop.splits;
    const LoopClock::time_point due = state.count_from + interval * i + interval / 4;
    while (!state.IsStopped() && LoopClock::now() < due) {
      std::this_thread::sleep_until(std::min(due, LoopClock::now() + kProgressInterval));
    }
    if (state.IsStopped()) break;
    if (absl::Status status = cluster_->Split(next_split_key_++); !status.ok()) return status;
  }
  return absl::OkStatus();
}

}  // namespace rasputin::client
