// See line_queue.h.

#include "server/telemetry/audit/line_queue.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"

namespace rasputin::server {

namespace {

constexpr int64_t kMinuteUs = 60'000'000;
constexpr int kAllowancePerMinute = 3;
constexpr char kAny[] = "*";

bool MayHaveChangedSomething(const AccessLine& line) {
  switch (line.outcome) {
    case absl::StatusCode::kInvalidArgument:
    case absl::StatusCode::kNotFound:
    case absl::StatusCode::kAlreadyExists:
    case absl::StatusCode::kPermissionDenied:
    case absl::StatusCode::kUnauthenticated:
    case absl::StatusCode::kResourceExhausted:
    case absl::StatusCode::kFailedPrecondition:
      return false;
    default:
      return !absl::StrContains(line.call, "/List");
  }
}

}  // namespace

void LineQueue::AddCall(int64_t wall_us, const AccessLine& line) {
  Advance(wall_us);
  const bool is_change = MayHaveChangedSomething(line);
  if (!is_change) {
    if (idle_calls_allowed_ == 0) return Count(wall_us, line);
    --idle_calls_allowed_;
  }
  Push(FormatLine(wall_us, line), is_change);
}

void LineQueue::Count(int64_t wall_us, const AccessLine& line) {
  Advance(wall_us);
  auto key = std::make_tuple(line.principal, line.call, line.outcome);
  if (groups_.count(key) == 0) {
    // Unauthenticated callers leave half of the allowance, so that they cannot hide the refusals of
    // users.
    if (groups_allowed_ > (line.principal.empty() ? kAllowanceMax / 2 : 0)) {
      --groups_allowed_;
      groups_[key].latest.count = 0;
      return Push(FormatLine(wall_us, line), /*is_change=*/false);
    }
    key = {kAny, kAny, line.outcome};
  }
  const auto [entry, is_new] = groups_.try_emplace(key);
  Group& group = entry->second;
  const uint64_t count = is_new ? 1 : group.latest.count + 1;
  group.latest = line;
  std::tie(group.latest.principal, group.latest.call, std::ignore) = key;
  group.latest.count = count;
  group.wall_us = wall_us;
}

void LineQueue::FlushCounts() {
  for (const auto& [key, group] : groups_) {
    if (group.latest.count > 0) Push(FormatLine(group.wall_us, group.latest), /*is_change=*/false);
  }
  groups_.clear();
}

std::string LineQueue::Take(int64_t wall_us) {
  Advance(wall_us);
  if (lost_ > lost_noted_) lines_ += FormatLoss(wall_us, lost_ - lost_noted_);
  lost_noted_ = lost_;
  return std::exchange(lines_, {});
}

// A step of the clock in either direction counts as one minute.
void LineQueue::Advance(int64_t wall_us) {
  if (wall_us / kMinuteUs == minute_) return;
  minute_ = wall_us / kMinuteUs;
  FlushCounts();
  groups_allowed_ = std::min(groups_allowed_ + kAllowancePerMinute, kAllowanceMax);
  idle_calls_allowed_ = std::min(idle_calls_allowed_ + kAllowancePerMinute, kAllowanceMax);
}

void LineQueue::Push(const std::string& text, bool is_change) {
  if (lines_.size() + text.size() > (is_change ? kBytesMax : kBytesMax / 2)) {
    ++lost_;
  } else {
    lines_ += text;
  }
}

}  // namespace rasputin::server
