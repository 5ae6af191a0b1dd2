// See collection_watch.h.

#include "server/front/autopilot/collection_watch.h"

#include <chrono>
#include <cstdint>
#include <map>
#include <set>
#include <utility>

#include "server/front/directory/directory_follower.h"
#include "server/front/directory/meta_client.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {
namespace {

constexpr Duration kPeriod = std::chrono::seconds(10);
// This counts from the read that first saw the mark. The original call has ended by then.
constexpr Duration kDropAfter = std::chrono::seconds(80);
constexpr Duration kDropDuration = std::chrono::seconds(60);
constexpr Duration kDropsReadDuration = std::chrono::seconds(10);
constexpr Duration kCreationDuration = std::chrono::seconds(20);
constexpr size_t kCreationsResumedMax = 4;

}  // namespace

Task<> CollectionWatch::Lead() {
  std::map<uint64_t, Instant> due;  // When to resume each drop, by collection id.
  TaskGroup resuming(scheduler_);   // Only one drop is resumed at a time.
  std::set<uint64_t> unready;       // The last read has shown these as being created.
  TaskGroup creating(scheduler_);
  while (true) {
    co_await Sleep(kPeriod);
    const auto collections = co_await meta_->ReadCollections(now().boot + kDropsReadDuration);
    if (!collections.ok()) continue;
    const std::map<uint64_t, Instant> before = std::exchange(due, {});
    const std::set<uint64_t> unready_before = std::exchange(unready, {});
    std::vector<uint64_t> interrupted;
    for (const type::v1::Collection& one : *collections) {
      const uint64_t id = one.id();
      if (IsBeingCreated(one)) {
        unready.insert(id);
        if (unready_before.contains(id)) interrupted.push_back(id);
      }
      if (!one.dropping()) continue;
      due[id] = before.contains(id) ? before.at(id) : now().boot + kDropAfter;
      if (now().boot < due[id] || resuming.size() > 0) continue;
      due[id] = now().boot + kDropAfter;
      // Drops are resumed by id, because the name may belong to a new collection by then.
      resuming.Spawn(Shield(&tasks_, dropper_->Resume(id, now().boot + kDropDuration)));
    }
    if (!interrupted.empty() && creating.size() == 0)
      creating.Spawn(ResumeCreations(std::move(interrupted)));
  }
}

Task<> CollectionWatch::ResumeCreations(std::vector<uint64_t> ids) {
  TaskGroup creations(scheduler_);
  for (const uint64_t id : ids) {
    co_await creations.AwaitAtMost(kCreationsResumedMax - 1);
    creations.Spawn(Shield(&tasks_, creator_->ResumeCreation(id, now().boot + kCreationDuration)));
  }
  co_await creations.Join();
}

}  // namespace rasputin::server
