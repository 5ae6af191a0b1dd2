// Remembers the groups of readers that have lost records, or soon will, for `rasputin doctor`.
//
// The job of retention fills it at each visit of a range. Memory is bounded for each range. The
// class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_LOGS_GROUP_WARNINGS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_LOGS_GROUP_WARNINGS_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "rasputin/inspection/v1/inspection.pb.h"
#include "rasputin/storage/v1/log.pb.h"
#include "rasputin/type/v1/collection.pb.h"

namespace rasputin::server {

// Adds up the partitions of one range by stream and group.
class RangeGroupWarnings {
 public:
  explicit RangeGroupWarnings(const type::v1::Collection& collection)
      : collection_id_(collection.id()), collection_(collection.name()) {}

  // The records of the partition below `expiring_before` will soon be trimmed.
  void Add(const storage::v1::LogLag& lag, uint64_t expiring_before);
  std::vector<inspection::v1::LogGroupWarning> List() const;

 private:
  uint64_t collection_id_;
  std::string collection_;
  std::map<std::pair<std::string, std::string>, inspection::v1::LogGroupWarning> warnings_;
};

// Adds the warnings of one range, as long as `health` has fewer than 256.
void ReportGroupWarnings(const RangeGroupWarnings& range, inspection::v1::StoreHealth* health);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_LOGS_GROUP_WARNINGS_H_
