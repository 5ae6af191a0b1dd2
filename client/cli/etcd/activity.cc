// See activity.h.

#include "client/cli/etcd/activity.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"

namespace rasputin::client::etcd {
namespace {

constexpr size_t kProgramsMax = 10'000;
constexpr size_t kProgramNameBytesMax = 200;

}  // namespace

void Activity::Add(absl::string_view name, Clock::time_point now, Programs* programs) {
  // Keys that are written only once would fill the table.
  if (programs->size() >= kProgramsMax && !programs->contains(name)) {
    if (now < next_cleaning_) return;
    next_cleaning_ = now + std::chrono::seconds(1);
    std::erase_if(*programs, [now](const auto& one) {
      return now - one.second.last >
             2 * std::max<Clock::duration>(one.second.longest_pause, kAwaitedPauseMax);
    });
    if (programs->size() >= kProgramsMax) return;
  }
  Program& program = programs->try_emplace(std::string(name), Program{now}).first->second;
  const Clock::duration pause = now - std::exchange(program.last, now);
  program.longest_pause = std::max(program.longest_pause, pause);
  if (pause <= kAwaitedPauseMax) program.awaited_pause = std::max(program.awaited_pause, pause);
  quiet_at_ = std::max(quiet_at_, now + program.awaited_pause * 3 / 2);
}

void Activity::AddWrite(absl::string_view key, Clock::time_point now) {
  key = key.substr(0, kProgramNameBytesMax);
  Add(key, now, &keys_);
  Add("", now, &directories_);
  // A number in a key is mostly a counter or an id.
  Add(key.substr(0, std::min(key.rfind('/'), key.find_first_of("0123456789"))), now, &directories_);
}

// etcd cuts the time that is left to whole seconds, so the last renewal is known only within
// bounds.
bool Activity::AddLease(int64_t id, std::chrono::seconds granted, std::chrono::seconds left,
                        Clock::time_point asked, Clock::time_point now) {
  if (left.count() <= 0) return false;
  const std::string name = absl::StrCat("the lease ", absl::Hex(id));
  const auto known = leases_.find(name);
  const bool is_renewed =
      known != leases_.end() &&
      asked - (granted - left) > known->second.last + std::chrono::milliseconds(100);
  if (!is_renewed && known != leases_.end()) return false;
  const Clock::time_point renewed_at =
      std::min(now, now - (granted - left) + std::chrono::seconds(1));
  Add(name, renewed_at, &leases_);
  // No pause may be known yet. Libraries renew after a third of the time to live.
  if (granted / 3 <= kAwaitedPauseMax) quiet_at_ = std::max(quiet_at_, renewed_at + granted / 2);
  return is_renewed;
}

std::string Activity::FindSlow(Clock::time_point now) const {
  for (const Programs* programs : {&leases_, &keys_, &directories_}) {
    for (const auto& [name, program] : *programs) {
      if (program.longest_pause <= kAwaitedPauseMax ||
          program.last + program.longest_pause * 3 / 2 < now)
        continue;
      return programs == &leases_
                 ? name
                 : absl::StrCat("keys that begin with '", absl::CEscape(name), "'");
    }
  }
  return "";
}

}  // namespace rasputin::client::etcd
