// Ends client leases, deletes their keys, and removes attachments that are out of date [T-25].
//
// Any node may take any step at any time, and take it again. Invariant: a key that names a lease
// has an attachment, and that lease has a row. So whoever finds the row can finish the work. The
// class does not decide when to act (lease_reaper.h). It is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CLIENT_LEASES_LEASE_SWEEPER_H_
#define RASPUTIN_SERVER_FRONT_CLIENT_LEASES_LEASE_SWEEPER_H_

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "rasputin/storage/v1/client_lease.pb.h"
#include "server/front/client_leases/lease_ranges.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

class LeaseSweeper : public FrontPart {
 public:
  using Ids = std::vector<uint64_t>;
  struct Page {
    LeaseRanges::Rows keys;  // The users' keys, with the versions of their attachments.
    std::string resume_key;  // It is empty after the last page.
  };

  // `ranges` must have found the collection before any method is called.
  LeaseSweeper(PartList* parts, FrontCounters* counters, LeaseRanges* ranges)
      : FrontPart(parts), counters_(counters), ranges_(ranges) {}

  // Ends leases that have run out under `leadership`. Returns those that it has surely ended.
  Task<Ids> End(storage::v1::ClientLeaseLeadership leadership, Ids leases);
  // Deletes the keys of leases that have ended, and then their rows, also if the caller is
  // cancelled. A lease that meets a failure keeps its row, and does not keep the others from
  // finishing. The result is false then. `leases` must not be empty.
  Task<bool> Sweep(Ids leases);
  // Removes the attachments of a living lease whose keys no longer name it.
  Task<> Prune(uint64_t lease_id);

  // Reads a page of the attachments of ascending leases, from the key `start` on.
  Task<AnswerOr<Page>> ReadPage(Ids leases, std::string start, Instant deadline);

 private:
  struct Walk {
    void NoteFailures(const LeaseRanges::Rows& rows);

    bool prunes = false;  // The keys are only checked, and not deleted.
    std::set<uint64_t> unfinished;
    uint64_t keys_kept = 0;
  };

  Task<bool> RemoveKeysAndRows(Ids leases);
  // Goes through all attachments of ascending leases.
  Task<> VisitPages(Walk* walk, Ids leases);
  // Deletes or checks the keys, and removes the attachments of those that no longer name a lease.
  Task<> VisitKeys(Walk* walk, LeaseRanges::Rows keys);
  Task<AnswerOr<LeaseRanges::Rows>> TakeStep(storage::v1::ClientLeaseEnd::Step step,
                                             LeaseRanges::Rows rows);
  LeaseRanges::Rows RowsOf(const Ids& leases) const;

  FrontCounters* const counters_;
  LeaseRanges* const ranges_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CLIENT_LEASES_LEASE_SWEEPER_H_
