// See drop_watch.h.

#include "server/front/autopilot/drop_watch.h"

#include <chrono>
#include <cstdint>
#include <map>
#include <utility>

#include "server/front/directory/meta_client.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {
namespace {

constexpr Duration kPeriod = std::chrono::seconds(10);
// This counts from the read that first saw the mark. The original call has ended by then.
constexpr Duration kDropAfter = std::chrono::seconds(80);
constexpr Duration kDropDuration = std::chrono::seconds(60);
constexpr Duration kDropsReadDuration = std::chrono::seconds(10);

}  // namespace

Task<> DropWatch::Lead() {
  std::map<uint64_t, Instant> due;  // When to resume each drop, by collection id.
  TaskGroup resuming(scheduler_);   // Only one drop is resumed at a time.
  while (true) {
    co_await Sleep(kPeriod);
    const auto collections = co_await meta_->ReadCollections(now().boot + kDropsReadDuration);
    if (!collections.ok()) continue;
    const std::map<uint64_t, Instant> before = std::exchange(due, {});
    for (const type::v1::Collection& one : *collections) {
      if (!one.dropping()) continue;
      const uint64_t id = one.id();
      due[id] = before.contains(id) ? before.at(id) : now().boot + kDropAfter;
      if (now().boot < due[id] || resuming.size() > 0) continue;
      due[id] = now().boot + kDropAfter;
      // Drops are resumed by id, because the name may belong to a new collection by then.
      resuming.Spawn(Shield(&tasks_, dropper_->Resume(id, now().boot + kDropDuration)));
    }
  }
}

}  // namespace rasputin::server
