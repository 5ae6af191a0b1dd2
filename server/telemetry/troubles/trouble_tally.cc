// See trouble_tally.h.

#include "server/telemetry/troubles/trouble_tally.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"

namespace rasputin::server {
namespace {

constexpr int kRememberedSeconds = 64;
constexpr int kOccasionsMin = 3;
constexpr int kOccasionSeconds = 5;
constexpr int kPauseSecondsMax = 20;
constexpr int kQuietSecondsMin = 10;
constexpr int kJitterSeconds = 2;
constexpr size_t kTroubleTextBytesMax = 400;

int64_t SecondOf(consensus::Instant at) { return at.time_since_epoch() / std::chrono::seconds(1); }

std::string KindOfTrouble(const Trouble& trouble) {
  std::string kind = absl::StrCat(trouble.collection, " ", trouble.method, " ",
                                  trouble.leader_store_id, " ", trouble.reason);
  std::remove_copy_if(trouble.text.begin(), trouble.text.end(), std::back_inserter(kind),
                      absl::ascii_isdigit);
  return kind;
}

}  // namespace

bool TroublesLast(uint64_t troubled_seconds) {
  if (troubled_seconds == 0) return false;
  const int quiet = __builtin_ctzll(troubled_seconds);
  int occasions = 1;
  int occasion = quiet;
  int previous = quiet;
  int longest_pause = 0;
  for (int age = quiet; age < kRememberedSeconds && age - previous <= kPauseSecondsMax; ++age) {
    if ((troubled_seconds >> age & 1) == 0) continue;
    longest_pause = std::max(longest_pause, age - std::exchange(previous, age));
    if (age - occasion < kOccasionSeconds) continue;
    occasion = age;
    ++occasions;
  }
  return occasions >= kOccasionsMin &&
         quiet <= std::clamp(longest_pause + kJitterSeconds, kQuietSecondsMin, kPauseSecondsMax);
}

void TroubleTally::AdvanceTo(consensus::Instant now) {
  const int64_t passed = SecondOf(now) - second_;
  if (passed <= 0) return;
  second_ += passed;
  troubled_seconds_ = passed < kRememberedSeconds ? troubled_seconds_ << passed : 0;
  for (auto entry = entries_.begin(); entry != entries_.end();) {
    const bool is_over = second_ - SecondOf(entry->second.last_at) > kPauseSecondsMax;
    entry = is_over ? entries_.erase(entry) : std::next(entry);
  }
}

void TroubleTally::Note(consensus::Instant now, Trouble trouble, uint64_t count) {
  if (trouble.text.size() > kTroubleTextBytesMax) {
    trouble.text = trouble.text.substr(0, kTroubleTextBytesMax);
  }
  std::string kind = KindOfTrouble(trouble);
  const std::lock_guard<std::mutex> lock(mutex_);
  AdvanceTo(now);
  troubled_seconds_ |= 1;
  if (entries_.size() == kEntriesMax && entries_.count(kind) == 0) {
    entries_.erase(std::min_element(entries_.begin(), entries_.end(), [](auto& one, auto& other) {
      return one.second.last_at < other.second.last_at;
    }));
  }
  Entry& entry = entries_[std::move(kind)];
  if (entry.count == 0) entry.first_at = now;
  entry.last = std::move(trouble);
  entry.count = std::max<uint64_t>(entry.count + count, 1);
  entry.last_at = std::max(entry.last_at, now);
}

TroubleTally::Summary TroubleTally::Summarize(consensus::Instant now) {
  const std::lock_guard<std::mutex> lock(mutex_);
  AdvanceTo(now);
  Summary summary;
  summary.troubled_seconds = troubled_seconds_;
  for (const auto& [kind, entry] : entries_) summary.entries.push_back(entry);
  std::stable_sort(summary.entries.begin(), summary.entries.end(), [](auto& one, auto& other) {
    return one.last_at - one.first_at > other.last_at - other.first_at;
  });
  return summary;
}

}  // namespace rasputin::server
