// See read_permits.h.

#include "range/turn/read_permits.h"

#include <memory>
#include <string>

#include "absl/strings/match.h"
#include "kv/pairs/request_parser.h"
#include "range/types/descriptor.h"
#include "range/types/read_permit.h"

namespace rasputin::range {

void GrantReadPermit(const ClockReading& now, const absl::Cord& get, const Ports& ports,
                     Replica* replica) {
  if (const auto held = replica->permit.lock(); held != nullptr && held->Holds(now)) return;
  RevokeReadPermit(replica);
  const consensus::Core& core = replica->group().core();
  // While the engine stalls, the descriptor may be ahead of the rows.
  if (core.applied_index() != replica->applied()) return;
  kv::ParsedRequest parsed;
  if (!kv::ParseRequest(kv::Operation::kGet, get, &parsed).ok()) return;

  const RangeDescriptor& descriptor = replica->descriptor();
  // With make_shared, the replica's weak pointer would keep the memory of an ended permit.
  const std::shared_ptr<ReadPermit> permit = std::make_unique<ReadPermit>();
  permit->engine = ports.engine;
  permit->range = replica->range();
  permit->generation = descriptor.generation();
  permit->collection = std::string(get.Subcord(parsed.collection.offset, parsed.collection.size));
  permit->collection_id = descriptor.collection_id();
  permit->start = std::string(UserKey(descriptor.start_key()));
  if (absl::StartsWith(descriptor.end_key(), CollectionPrefix(descriptor.collection_id()))) {
    permit->end = std::string(UserKey(descriptor.end_key()));
  }
  permit->granted_at = now;
  permit->until = core.LeaseEnd();
  replica->permit = permit;
  ports.observer->OnReadPermit(permit);
}

void RevokeReadPermitIfUncovered(Replica* replica) {
  const std::shared_ptr<ReadPermit> permit = replica->permit.lock();
  if (permit == nullptr) return;
  // The lease of a replica that does not lead lies in the past.
  const consensus::DualInstant end = replica->group().core().LeaseEnd();
  if (end.boot < permit->until.boot || end.raw < permit->until.raw) RevokeReadPermit(replica);
}

void RevokeReadPermitIfChanged(Replica* replica) {
  const std::shared_ptr<ReadPermit> permit = replica->permit.lock();
  if (permit == nullptr) return;
  if (permit->generation != replica->descriptor().generation()) RevokeReadPermit(replica);
}

void RevokeReadPermit(Replica* replica) {
  if (const auto permit = replica->permit.lock()) permit->revoked.store(true);
  replica->permit.reset();
}

}  // namespace rasputin::range
