// Gives each type's job the ranges that this store leads, so that it packs, trims and collects.
//
// A range is visited when its leadership begins, and then each FrontOptions::upkeep_period in which
// its floor, its bounds or its collection's options have changed. An unchanged range rests for as
// long as its job has asked. Each range has one visit at a time at a store, but a former leader's
// may still run. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_UPKEEP_H_
#define RASPUTIN_SERVER_FRONT_CALLS_UPKEEP_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "rasputin/type/v1/collection.pb.h"
#include "server/front/directory/meta_client.h"
#include "server/front/routing/front_part.h"
#include "server/front/tasks/semaphore.h"
#include "server/front/tasks/single_flight.h"

namespace rasputin::server {

struct UpkeepRange {
  type::v1::Collection collection;  // It was read from the meta range within the last period.
  range::RangeDescriptor descriptor;
  // The range has the user keys [start, end). An empty `end` is the end of the collection.
  std::string start;
  std::string end;
  uint64_t floor = 0;
  uint64_t horizon = 0;
  uint64_t approximate_bytes = 0;
};

class Upkeep : public FrontPart {
 public:
  // Visits a range. It should read first, so that a range without work logs nothing. If the range
  // does not change, the next visit comes after the returned time, which is rounded up to the
  // period. Zero means at once, and Duration::max() means never.
  using Job = std::function<Task<Duration>(UpkeepRange range)>;

  Upkeep(PartList* parts, const FrontOptions* options, StoreId self, StorePort* store,
         api::Router* router, MetaClient* meta)
      : FrontPart(parts),
        options_(options),
        self_(self),
        store_(store),
        router_(router),
        meta_(meta) {}

  void SetJob(type::v1::CollectionType type, Job job) { jobs_[type] = std::move(job); }
  void OnLeader(RangeId range, StoreId leader) override;

 private:
  static constexpr size_t kVisitsMax = 32;

  // Visits the range again and again, for as long as this store leads it.
  Task<> Tend(RangeId range);
  // Returns nullopt unless this store leads the range, and there is a job for it.
  std::optional<ReplicaSummary> FindLed(RangeId range) const;
  std::string CachedOptions(uint64_t collection, const std::string& otherwise) const;
  // Returns false if the collection cannot be read, or is being dropped.
  Task<bool> ReadCollection(uint64_t collection);
  Task<> ForgetReading(uint64_t collection);

  const FrontOptions* const options_;
  const StoreId self_;
  StorePort* const store_;
  api::Router* const router_;
  MetaClient* const meta_;
  std::map<int, Job> jobs_;  // By CollectionType.
  std::set<RangeId> tended_;
  std::map<uint64_t, type::v1::Collection> readings_;  // They are at most a period old.
  SingleFlight<uint64_t, bool> reads_{&tasks_};
  Semaphore visits_{scheduler_, kVisitsMax};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_UPKEEP_H_
