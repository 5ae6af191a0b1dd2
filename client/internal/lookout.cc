// See lookout.h.

#include "client/internal/lookout.h"

#include <algorithm>
#include <deque>
#include <iterator>
#include <utility>

#include "client/internal/health_check.h"
#include "client/internal/quiet_thread.h"

namespace rasputin::client {
namespace {

constexpr Lookout::Clock::duration kQuietTimeMin = std::chrono::milliseconds(500);
constexpr auto kLastChanceOfSilentNode = std::chrono::milliseconds(50);
constexpr auto kStandbyPollInterval = std::chrono::milliseconds(2);

// Asks one channel after another, without waiting for the former ones. Returns the first to answer
// and the time at which it was asked, or null.
std::pair<Lookout::Channel, Lookout::Clock::time_point> FirstToAnswer(
    const std::vector<Lookout::Channel>& channels, Lookout::Clock::duration patience,
    const Cancellation& closing, const HealthCheck* beside) {
  using Clock = Lookout::Clock;
  const Clock::duration head_start = patience / int{Lookout::kStandbysMax};
  const Clock::time_point end = Clock::now() + 3 * patience;
  std::deque<HealthCheck> checks;
  std::vector<Clock::time_point> asked_at;
  while (Clock::now() < end && !closing.cancelled() && !channels.empty()) {
    if (checks.empty() ||
        (checks.size() < channels.size() && Clock::now() >= asked_at.back() + head_start)) {
      asked_at.push_back(Clock::now());
      checks.emplace_back(channels[checks.size()], end - Clock::now(), &closing, beside);
    }
    bool has_waited = false;
    for (size_t i = 0; i < checks.size(); ++i) {
      if (!checks[i].EndsWithin(kStandbyPollInterval)) {
        has_waited = true;
      } else if (checks[i].Await().ok()) {
        return {channels[i], asked_at[i]};
      }
    }
    if (!has_waited) closing.Await(Clock::now() + head_start);
  }
  return {};
}

}  // namespace

Lookout::Lookout(Clock::duration attempt_time_max, Ports ports)
    : patience_(std::max(attempt_time_max / 6, kQuietTimeMin)), ports_(std::move(ports)) {}

Lookout::~Lookout() {
  closing_.Cancel();
  if (patrol_.joinable()) patrol_.join();
  for (auto& [channel, line] : lines_) {
    if (line.examiner.joinable()) line.examiner.join();
  }
}

grpc::Status Lookout::Watch(const Channel& channel, grpc::ClientContext* context,
                            const std::function<grpc::Status()>& attempt) {
  std::unique_lock<std::mutex> lock(mutex_);
  Line& line = LineOf(channel);
  if (line.calls.empty()) line.quiet_since = Clock::now();
  const auto call = line.calls.insert(line.calls.end(), {context});
  if (!std::exchange(patrols_, true)) {
    if (patrol_.joinable()) patrol_.join();
    patrol_ = StartQuietThread("rasputin-look",
                               [this, due = line.quiet_since + patience_] { Patrol(due); });
  }
  lock.unlock();
  grpc::Status status = attempt();
  lock.lock();
  if (status.ok() || !status.error_details().empty()) {
    line.quiet_since = Clock::now();
  } else if (call->abandoned && status.error_code() == grpc::StatusCode::CANCELLED) {
    status = {grpc::StatusCode::UNAVAILABLE, "the node has fallen silent, while another answers"};
  }
  line.calls.erase(call);
  return status;
}

grpc::Status Lookout::Transfer(const Channel& channel,
                               const std::function<grpc::Status()>& attempt) {
  std::unique_lock<std::mutex> lock(mutex_);
  Line& line = LineOf(channel);
  ++line.transfers;
  lock.unlock();
  grpc::Status status = attempt();
  lock.lock();
  --line.transfers;
  if (status.ok()) line.quiet_since = Clock::now();
  return status;
}

Lookout::Line& Lookout::LineOf(const Channel& channel) {
  const auto known = lines_.find(channel.get());
  if (known != lines_.end() && !known->second.channel.expired()) return known->second;
  // Calls and examiners hold their channel for as long as they use its line.
  for (auto it = lines_.begin(); it != lines_.end();) {
    const bool gone = it->second.channel.expired();
    if (gone && it->second.examiner.joinable()) it->second.examiner.join();
    it = gone ? lines_.erase(it) : std::next(it);
  }
  Line& line = lines_[channel.get()];
  line.channel = channel;
  return line;
}

// A call that begins during a wait is due after its end, so nobody needs to wake the thread.
void Lookout::Patrol(Clock::time_point first_due) {
  for (Clock::time_point due = first_due; !closing_.Await(due);) {
    const std::lock_guard<std::mutex> lock(mutex_);
    const Clock::time_point now = Clock::now();
    due = now + patience_;
    patrols_ = false;
    for (auto& entry : lines_) {
      Line& line = entry.second;
      patrols_ |= !line.calls.empty();
      if (line.calls.empty() || line.examined || line.transfers > 0) continue;
      if (now < line.quiet_since + patience_) {
        due = std::min(due, line.quiet_since + patience_);
        continue;
      }
      if (line.examiner.joinable()) line.examiner.join();
      line.examined = true;
      line.examiner = StartQuietThread("rasputin-exam", [this, &line, channel = line.channel.lock(),
                                                         since = line.quiet_since]() mutable {
        Examine(&line, std::move(channel), since);
      });
    }
    if (!patrols_) return;
  }
}

void Lookout::Examine(Line* line, Channel channel, Clock::time_point since) {
  const Channel standby = Convict(channel, [&] {
    const std::lock_guard<std::mutex> lock(mutex_);
    return line->quiet_since == since && line->transfers == 0;
  });
  if (standby != nullptr) ports_.move_to(standby.get());
  const std::lock_guard<std::mutex> lock(mutex_);
  line->quiet_since = Clock::now();
  line->examined = false;
  if (standby == nullptr) return;
  for (Watched& call : line->calls) {
    call.abandoned = true;
    call.context->TryCancel();
  }
}

// Without a standby, the cause may be this process, its network, or a load on all nodes.
Lookout::Channel Lookout::Convict(const Channel& channel,
                                  const std::function<bool()>& is_quiet) const {
  const std::optional<Standbys> standbys = ports_.standbys_for(channel.get());
  if (!standbys.has_value()) return nullptr;
  HealthCheck first(channel, patience_, &closing_);
  if (first.EndsWithin(patience_ / 2)) return nullptr;
  // The checks on the old connection may wait behind a large response, which no request foretells.
  // The fresh one connects while this thread waits for any of them.
  HealthCheck fresh(standbys->fresh, 10 * patience_, &closing_, &first);
  const auto stays_silent = [&](HealthCheck* check) {
    return check->Await().error_code() == grpc::StatusCode::DEADLINE_EXCEEDED && is_quiet() &&
           standbys->fresh->GetState(/*try_to_connect=*/false) != GRPC_CHANNEL_READY;
  };
  if (!stays_silent(&first)) return nullptr;
  const auto [standby, began] = FirstToAnswer(standbys->others, patience_, closing_, &first);
  // With the second check, the fresh connection has had time for four round trips.
  if (standby == nullptr || !HealthCheck(standby, patience_, &closing_, &first).Await().ok())
    return nullptr;
  HealthCheck last(channel, Clock::now() - began + kLastChanceOfSilentNode, &closing_, &first);
  return stays_silent(&last) ? standby : nullptr;
}

}  // namespace rasputin::client
