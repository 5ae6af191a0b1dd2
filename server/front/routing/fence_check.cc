// See fence_check.h.

#include "server/front/routing/fence_check.h"

#include "api/route/full_key.h"

namespace rasputin::server {

std::optional<range::Response> RefuseByFence(const RangeCall& call,
                                             const range::RangeDescriptor& range,
                                             const api::Router& router) {
  using kv::Operation;
  const Operation operation = call.operation;
  const bool is_by_name = (kv::IsOfClients(operation) || operation == Operation::kClose) &&
                          !call.by_id && api::CollectionOf(call.first_key) == range.collection_id();
  if (!is_by_name) return std::nullopt;
  const api::Router::Standing standing = router.StandingOf(range.collection_id());
  // The caller may have looked up the name that the collection had before.
  const bool is_outdated = standing.since > call.renames;
  // The attachments of leases are all that is left to tell who had a lock in a lost range.
  const bool checks_leases = operation == Operation::kClientLeaseRead;
  const bool changes_rows = kv::IsWrite(operation) && operation != Operation::kClose;
  if (range.lost_at() != 0 && (!standing.closed || is_outdated || checks_leases ||
                               (changes_rows && !standing.loss_accepted))) {
    return range::Refuse(range::Outcome::kNotLeader,
                         "the range has lost its data: an operator must restore the collection, or "
                         "accept the loss; see `rasputin doctor`; not executed");
  }
  if (range.fence() != 0 && !checks_leases && (standing.fence < range.fence() || is_outdated)) {
    return range::Refuse(range::Outcome::kNotLeader,
                         "the collection is being swapped with another: try again; not executed");
  }
  return std::nullopt;
}

}  // namespace rasputin::server
