// See endpoint_race.h.

#include "client/cli/commands/monitoring/endpoint_race.h"

#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <mutex>
#include <thread>
#include <vector>

#include "client/cancellation.h"

namespace rasputin::client {

std::optional<size_t> RaceEndpoints(const ClientOptions& options,
                                    const std::function<bool(size_t, Admin*)>& ask) {
  constexpr std::chrono::milliseconds kHeadStart(250);
  constexpr size_t kHeadStartsMax = 4;
  Cancellation decided;
  std::mutex mutex;
  std::optional<size_t> winner;
  const auto run = [&](size_t index) {
    pthread_setname_np(pthread_self(), "ask-endpoint");
    if (!WaitOptions{&decided}.Pause(kHeadStart * std::min(index, kHeadStartsMax))) return;
    ClientOptions one = options;
    one.endpoints = {options.endpoints[index]};
    Admin admin = Admin(one).With({{}, &decided});
    if (!ask(index, &admin)) return;
    const std::lock_guard<std::mutex> lock(mutex);
    if (!winner.has_value()) winner = index;
    decided.Cancel();
  };
  std::vector<std::thread> threads;
  threads.reserve(options.endpoints.size());
  for (size_t i = 0; i < options.endpoints.size(); ++i) threads.emplace_back(run, i);
  for (std::thread& thread : threads) thread.join();
  return winner;
}

}  // namespace rasputin::client
