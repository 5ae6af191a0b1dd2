// See nearest_endpoint.h.

#include "client/internal/nearest_endpoint.h"

#include <algorithm>
#include <random>
#include <utility>

#include "client/internal/health_check.h"
#include "client/internal/quiet_thread.h"
#include "client/internal/request_stamp.h"

namespace rasputin::client {
namespace {

constexpr auto kNearSearchInterval = std::chrono::seconds(30);
constexpr auto kNearSearchAfterRace = std::chrono::seconds(1);
constexpr auto kNearMargin = std::chrono::milliseconds(1);
constexpr auto kHealthCheckTimeout = std::chrono::seconds(2);
constexpr int kHealthChecks = 3;
// A near endpoint connects within its head start, and then no other one is called.
constexpr auto kRaceHeadStart = std::chrono::milliseconds(5);
constexpr auto kRacePoll = std::chrono::milliseconds(1);
constexpr auto kRaceTimeMax = std::chrono::milliseconds(100);

}  // namespace

void NearestEndpoint::OnStaleRead(const WaitOptions& wait) {
  if (Clock::now() < due_.load() || !endpoints_->fork_guard().Check().ok()) return;
  const std::unique_lock<std::mutex> lock(mutex_, std::try_to_lock);
  if (!lock.owns_lock() || Clock::now() < due_.load()) return;
  const bool is_first =
      due_.exchange(Clock::now() + kNearSearchInterval) == Clock::time_point::min();
  if (search_.valid() && search_.wait_for(Clock::duration()) != std::future_status::ready) return;
  endpoints_->AwaitNames(wait);
  Channels channels = endpoints_->Channels();
  if (channels.size() < 2) return;
  if (is_first && channels[0]->GetState(/*try_to_connect=*/false) == GRPC_CHANNEL_IDLE) {
    due_ = Clock::now() + kNearSearchAfterRace;
    return Race(channels, wait);
  }
  const BlockedSignals blocked;
  search_ = std::async(std::launch::async, &NearestEndpoint::Search, this, std::move(channels));
}

void NearestEndpoint::Race(const Channels& channels, const WaitOptions& wait) {
  const Clock::time_point began = Clock::now();
  while (!wait.IsOver() && Clock::now() < began + kRaceTimeMax) {
    const size_t racing = Clock::now() < began + kRaceHeadStart ? 1 : channels.size();
    for (size_t i = 0; i < racing; ++i) {
      const BlockedSignals blocked;
      if (channels[i]->WaitForConnected(std::chrono::system_clock::now() + kRacePoll)) {
        return endpoints_->PassOverTo(channels[i].get());
      }
    }
  }
}

void NearestEndpoint::Search(Channels channels) {
  std::optional<Clock::duration> least = RoundTrip(channels[0]);
  if (!least.has_value()) return;
  std::shuffle(channels.begin() + 1, channels.end(), std::mt19937_64(RandomId()));
  for (size_t i = 1; i < channels.size() && *least > kNearMargin; ++i) {
    const std::optional<Clock::duration> time = RoundTrip(channels[i]);
    if (!time.has_value() || 2 * *time + kNearMargin >= *least) continue;
    least = time;
    endpoints_->PassOverTo(channels[i].get());
  }
}

std::optional<NearestEndpoint::Clock::duration> NearestEndpoint::RoundTrip(
    const std::shared_ptr<grpc::Channel>& channel) const {
  Clock::duration least = Clock::duration::max();
  for (int i = 0; i < kHealthChecks; ++i) {
    const Clock::time_point began = Clock::now();
    if (WaitOptions{&closing_}.IsCancelled() ||
        !HealthCheck(channel, kHealthCheckTimeout, &closing_).SaysServing()) {
      return std::nullopt;
    }
    least = std::min(least, Clock::now() - began);
  }
  return least;
}

}  // namespace rasputin::client
