// Finds and ends the client leases that have keys in some ranges.
//
// A lock is such a key. If it vanishes by a loss or a swap while its lease lives, the lock gets a
// second holder. The attachments of all leases are read, because they are ordered by lease [T-25].
// The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_BACKUPS_LEASE_HOLDERS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_BACKUPS_LEASE_HOLDERS_H_

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "server/front/client_leases/lease_ranges.h"
#include "server/front/client_leases/lease_sweeper.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

class LeaseHolders : public FrontPart {
 public:
  using Ranges = std::vector<range::RangeDescriptor>;

  LeaseHolders(PartList* parts, const FrontOptions* options, Dispatcher* dispatcher,
               LeaseRanges* ranges, LeaseSweeper* sweeper)
      : FrontPart(parts),
        options_(options),
        dispatcher_(dispatcher),
        ranges_(ranges),
        sweeper_(sweeper) {}

  // In a range that is lost, an attachment counts without its key.
  Task<AnswerOr<std::set<uint64_t>>> Find(Ranges ranges, Instant deadline);
  // Ends the leases, and returns how many were alive. Their keys are deleted soon afterwards. If
  // one is another user's than `user`, it ends none, unless `any_user` is set.
  Task<AnswerOr<uint64_t>> Revoke(std::set<uint64_t> leases, std::string user, bool any_user,
                                  Instant deadline);

 private:
  // Reads a page of attachments, and moves `start` on. It becomes empty after the last page.
  Task<AnswerOr<LeaseRanges::Rows>> ReadAttachments(std::string* start, Instant deadline);
  // Counts the lease in `ended`, unless it had ended before.
  Task<RangeAnswer> RevokeOne(uint64_t lease, uint64_t* ended, Instant deadline);

  const FrontOptions* const options_;
  Dispatcher* const dispatcher_;
  LeaseRanges* const ranges_;
  LeaseSweeper* const sweeper_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_BACKUPS_LEASE_HOLDERS_H_
