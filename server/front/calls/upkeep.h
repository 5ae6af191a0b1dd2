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
#include <memory>
#include <string>

#include "rasputin/type/v1/collection.pb.h"
#include "server/front/calls/items.h"
#include "server/front/ports/ports.h"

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

class Upkeep {
 public:
  // Ends a visit. If the range does not change, the next one comes after `rest`, which is rounded
  // up to the period. Zero means at once, and Duration::max() means never.
  using Done = std::function<void(const ClockReading& now, Duration rest)>;
  // A job must call `done` exactly once, at once or later. It should read first, so that a range
  // without work logs nothing. `range` is valid until the job returns.
  using Job = std::function<void(const ClockReading& now, const UpkeepRange& range, Done done)>;

  // Both must outlive the object.
  Upkeep(const StorePort* store, Items* items);
  ~Upkeep();

  void SetJob(type::v1::CollectionType type, Job job);

  // Reports that this store leads the range.
  void OnLeading(RangeId range);
  bool HasWork() const;
  // Begins the visits that are due. Returns true if it did anything.
  bool Run(const ClockReading& now);

 private:
  class Impl;
  const std::unique_ptr<Impl> impl_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_UPKEEP_H_
