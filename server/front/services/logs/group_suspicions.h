// Relates the suspects of one group to each other, since one process may have several members.
//
// [C-42] It is a plain value, made from the rows of all partitions, and changes none of them.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_LOGS_GROUP_SUSPICIONS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_LOGS_GROUP_SUSPICIONS_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "server/front/services/logs/log_ranges.h"
#include "server/front/services/logs/suspicion.h"

namespace rasputin::server {

// In each method, `own` is the suspicion of `partition`.
class GroupSuspicions {
 public:
  explicit GroupSuspicions(const LogGroupRows& group);

  // Returns what else may have ended the last member of the free partition.
  Suspicion::OtherCauses CausesBeside(uint32_t partition, const Suspicion& own) const;
  // Returns whether a new lone delivery must wait for one that a member has in hand. Those from
  // before `stuck_before_ms` hold nobody up.
  bool MustWait(const Suspicion& own, uint64_t stuck_before_ms) const;
  // Returns the encoded rows whose change could make that delivery wait. The key is the partition.
  std::map<uint32_t, std::string> RivalsOf(uint32_t partition, const Suspicion& own) const;

 private:
  struct Suspect {
    uint32_t partition = 0;
    uint64_t claim = 0;
    Suspicion suspicion;
    storage::v1::LogSuspicion stored;
  };

  std::vector<Suspect> suspects_;
  std::vector<Suspicion> held_;  // A member that has not ended has these in hand.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_LOGS_GROUP_SUSPICIONS_H_
