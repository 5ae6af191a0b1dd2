// Measures the lag of groups of readers, and finds those that do not get past a record.
//
// The job of retention shows it each range. A member is stuck only if it moves none of its
// positions, because a slow one leaves each partition alone while it serves the others. Those may
// lie in other ranges, so the monitor reads the whole group when a position stands still. The
// versions of those rows and of the record tell a new leader what happened before its time. Memory
// is bounded for each range. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_LOGS_GROUP_MONITOR_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_LOGS_GROUP_MONITOR_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "rasputin/inspection/v1/inspection.pb.h"
#include "rasputin/storage/v1/log.pb.h"
#include "rasputin/type/v1/collection.pb.h"
#include "server/front/routing/front_part.h"
#include "server/front/services/logs/group_warnings.h"
#include "server/front/services/logs/log_ranges.h"

namespace rasputin::server {

class GroupMonitor : public FrontPart {
 public:
  // What one visit finds in a range.
  class Findings {
   public:
    explicit Findings(const type::v1::Collection& collection)
        : collection_id_(collection.id()),
          collection_(collection.name()),
          partitions_(collection.options().partitions()),
          warnings_(collection) {}
    void Add(const storage::v1::LogStandings& standings);
    RangeGroupWarnings& warnings() { return warnings_; }

   private:
    friend class GroupMonitor;

    // The first unread record of a partition.
    struct Wait {
      uint64_t offset = 0;
      uint32_t failures = 0;
      bool is_held = false;  // A member has the partition, and no pause keeps the record from it.
      // The record was held for this long, while the positions of its member had this sum.
      Duration held{};
      uint64_t positions_sum = 0;
      uint64_t stuck_lease_id = 0;
      bool is_dated = false;  // `held` includes what the stored versions prove.
    };
    struct Group {
      std::map<uint32_t, Wait> waits;  // The key is the partition.
      Instant next_check = Instant::min();
    };
    using Name = std::pair<std::string, std::string>;  // The stream comes before the group.

    uint64_t collection_id_;
    std::string collection_;
    uint32_t partitions_;
    RangeGroupWarnings warnings_;
    std::map<std::string, uint64_t> lags_;  // The groups without room have the empty name.
    std::map<Name, Group> groups_;
    size_t waits_ = 0;
    Instant visited_;
  };

  GroupMonitor(PartList* parts, const FrontOptions* options, StoreId self, StorePort* store,
               LogRanges* ranges)
      : FrontPart(parts), options_(options), self_(self), store_(store), ranges_(ranges) {}

  // The task that visits a range ends with this. Returns how long that may rest if it does not
  // change.
  Duration Update(uint64_t range_id, Findings found);
  // Adds what was found in the ranges that the store serves. Forgets those it does not lead.
  void Report(const ClockReading& now, inspection::v1::StoreHealth* health);

 private:
  Duration CheckPeriod() const;
  void CarryOver(const Findings& former, Findings* found) const;
  void Judge(const LogGroupRows& rows, Findings::Group* group) const;
  // Each task of this part is one of these two, and makes one read.
  Task<> Check(uint64_t range_id, Findings::Name name, LogPartition first, uint32_t partitions);
  Task<> DateWait(uint64_t range_id, Findings::Name name, LogPartition place, uint32_t partition,
                  Findings::Wait asked, uint64_t lease_id);
  // Returns null if the last visit did not find the group.
  Findings::Group* FindGroup(uint64_t range_id, const Findings::Name& name);
  static void ReportStalls(const Findings& found, inspection::v1::StoreHealth* health);

  const FrontOptions* const options_;
  const StoreId self_;
  StorePort* const store_;
  LogRanges* const ranges_;
  std::map<uint64_t, Findings> by_range_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_LOGS_GROUP_MONITOR_H_
