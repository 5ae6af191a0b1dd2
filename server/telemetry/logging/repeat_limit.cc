// Lists the limited events, and counts their lines; see the header.

#include "server/telemetry/logging/repeat_limit.h"

#include <algorithm>
#include <array>

#include "absl/strings/str_cat.h"

namespace rasputin::server {
namespace {

struct Topic {
  std::array<absl::string_view, 4> events;  // The first one names the topic.
  int64_t lines_max = 0;
  bool for_each_store = false;
};

// Lines about lost or damaged data do not belong here: each of them says something else.
constexpr Topic kTopics[] = {
    {{"support-lost", "support-gained", "store-unreachable", "store-reached"}, 12, true},
    {{"leaderships-changed"}, 6},
    {{"leaderships-lost"}, 6},
    {{"leaderships-balanced"}, 6},
    {{"snapshots-installed"}, 6},
    {{"decision"}, 30},
    {{"replacement-step"}, 6},
    {{"replacement-waits"}, 6},
    {{"leases-suspended"}, 6},
    {{"clock-suspect"}, 6},
    {{"disk-stalled", "disk-recovered"}, 12},
    {{"store-sick", "store-well"}, 12},
    {{"compactions-behind", "compactions-caught-up"}, 12},
    {{"shard-hung", "shard-recovered"}, 12},
    {{"disk-full", "disk-has-space"}, 6},
    {{"log-write-refused"}, 6},
    {{"port-reopened"}, 6},
    {{"access-log-failing", "access-log-recovered"}, 6},
    {{"rights-not-saved", "rights-saved"}, 6},
};

const Topic* TopicOf(absl::string_view event) {
  for (const Topic& topic : kTopics) {
    if (std::count(topic.events.begin(), topic.events.end(), event) > 0) return &topic;
  }
  return nullptr;
}

}  // namespace

void RepeatLimit::Add(Time now, const LogLine& line) {
  const Topic* topic = TopicOf(line.event);
  if (topic == nullptr) return write_(line);
  Tick(now);
  const uint64_t store = topic->for_each_store ? NumberAfter("store", line.message) : 0;
  const Period fresh{now + kPeriod, topic->lines_max, topic->lines_max, {}};
  Period& period = periods_.try_emplace({topic->events[0], store}, fresh).first->second;
  if (period.lines_left > 0) {
    --period.lines_left;
    return write_(line);
  }
  Waiting newest{line.time_us, line.level, std::string(line.event), std::string(line.message), 1};
  const auto older = std::find_if(period.waiting.begin(), period.waiting.end(),
                                  [&](const Waiting& one) { return one.event == line.event; });
  if (older != period.waiting.end()) {
    newest.count += older->count;
    newest.level = std::max(newest.level, older->level);
    period.waiting.erase(older);
  }
  period.waiting.push_back(std::move(newest));
}

void RepeatLimit::Tick(Time now) {
  for (auto it = periods_.begin(); it != periods_.end();) {
    Period& period = it->second;
    if (now >= period.ends) {
      if (period.waiting.empty()) {
        it = periods_.erase(it);
        continue;
      }
      // The lines that waited count for the next minute, so a lasting condition gets only its sums.
      period.lines_left = period.lines_max - Release(&period);
      period.ends = now + kPeriod;
    }
    ++it;
  }
}

void RepeatLimit::Flush() {
  for (auto& [topic, period] : periods_) Release(&period);
}

int64_t RepeatLimit::Release(Period* period) {
  int64_t count = 0;
  for (Waiting& line : std::exchange(period->waiting, {})) {
    count += line.count;
    if (line.count > 1) {
      absl::StrAppend(&line.message, " (This is the last of ", line.count,
                      " such lines within a minute.)");
    }
    write_({line.time_us, line.level, line.event, line.message});
  }
  return count;
}

}  // namespace rasputin::server
