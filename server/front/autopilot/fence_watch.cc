// See fence_watch.h.

#include "server/front/autopilot/fence_watch.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <set>
#include <utility>

#include "range/types/formats.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/directory/meta_client.h"
#include "server/front/services/backups/swap_calls.h"

namespace rasputin::server {
namespace {

constexpr Duration kFenceWatchPeriod = std::chrono::milliseconds(500);
constexpr Duration kTellDuration = std::chrono::seconds(5);

using Mark = std::pair<uint64_t, uint64_t>;  // A collection's id, and a `lost_at` or a fence.

}  // namespace

Task<> FenceWatch::Lead() {
  std::set<Mark> noted;
  std::map<Mark, Instant> ahead_since;
  while (true) {
    co_await Sleep(kFenceWatchPeriod);
    std::set<Mark> losses;
    const std::map<Mark, Instant> before = std::exchange(ahead_since, {});
    for (const auto& [id, range] : follower_->copy()->marked_ranges()) {
      if (range.lost_at() != 0) losses.emplace(range.collection_id(), range.lost_at());
      if (range.fence() <= router_->StandingOf(range.collection_id()).fence) continue;
      const Mark fence(range.collection_id(), range.fence());
      ahead_since[fence] = before.contains(fence) ? before.at(fence) : now().boot;
    }
    std::erase_if(noted, [&losses](const Mark& loss) { return !losses.contains(loss); });
    for (const Mark& loss : losses) {
      // A restore may have opened its collection before the directory had the mark.
      if (noted.contains(loss) && router_->StandingOf(loss.first).closed) continue;
      storage::v1::MetaCommand command;
      command.mutable_note_loss()->set_collection_id(loss.first);
      const bool is_noted = co_await Tell(std::move(command));
      if (is_noted) noted.insert(loss);
    }
    for (auto& [fence, since] : ahead_since) {
      if (now().boot < since + SwapCalls::kDurationMax) continue;
      since = now().boot;
      storage::v1::MetaCommand command;
      command.mutable_end_swap()->add_ids(fence.first);
      command.mutable_end_swap()->add_fences(fence.second);
      co_await Tell(std::move(command));
    }
  }
}

Task<bool> FenceWatch::Tell(storage::v1::MetaCommand command) {
  const Instant deadline = now().boot + kTellDuration;
  const RangeAnswer allowed = co_await version_->Require(range::kFencesVersion, deadline);
  if (!allowed.ok()) co_return false;
  const auto done = co_await meta_->Command(std::move(command), /*repeatable=*/true, deadline);
  follower_->ReadSoon();
  co_return done.ok();
}

}  // namespace rasputin::server
