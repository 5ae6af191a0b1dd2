// See read_permits.h.

#include "range/turn/read_permits.h"

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "consensus/lease/timing.h"
#include "kv/locks/lock_table.h"
#include "kv/pairs/request_parser.h"
#include "kv/types/table.h"
#include "range/types/descriptor.h"
#include "range/types/read_permit.h"

namespace rasputin::range {
namespace {

// Returns the name under which a get or a scan has read the collection. Nodes give none in their
// own reads, and their permit would be taken for one of `default`.
std::optional<std::string> CollectionNameIn(const Request& read, uint64_t collection_id) {
  kv::ParsedRequest get;
  kv::ParsedScan scan;
  const bool is_scan = read.operation == kv::Operation::kScan;
  const absl::Status parsed = is_scan ? kv::ParseScan(read.body, &scan)
                                      : kv::ParseRequest(kv::Operation::kGet, read.body, &get);
  const kv::ByteSpan name = is_scan ? scan.collection : get.collection;
  if (!parsed.ok() || (name.size == 0 && collection_id != kDefaultCollectionId)) {
    return std::nullopt;
  }
  return std::string(read.body.Subcord(name.offset, name.size));
}

}  // namespace

void GrantReadPermit(const ClockReading& now, const Request& read, ReplicaContext& context,
                     Replica* replica) {
  if (const auto held = replica->state().permit.lock(); held != nullptr && held->Holds(now)) return;
  RevokeReadPermit(replica);
  const consensus::Core& core = replica->group().core();
  const RangeDescriptor& descriptor = replica->descriptor();
  if (descriptor.lost_at() != 0) return;
  const bool has_revisions = kv::TypeOf(replica->scope()).HasRevisions();
  std::optional<std::string> name;
  if (!has_revisions) name = CollectionNameIn(read, descriptor.collection_id());
  if (!has_revisions && !name.has_value()) return;

  // With make_shared, the replica's weak pointer would keep the memory of an ended permit.
  const std::shared_ptr<ReadPermit> permit = std::make_unique<ReadPermit>();
  permit->engine = context.ports->engine;
  permit->range = replica->range();
  permit->generation = descriptor.generation();
  if (has_revisions) {
    auto& shown = context.shown_directly[descriptor.collection_id()];
    if (shown == nullptr) shown = std::make_shared<std::atomic<uint64_t>>(0);
    permit->keyspace = {context.cluster_id, context.store, core.term(), shown};
  } else {
    permit->collection = *std::move(name);
  }
  permit->collection_id = descriptor.collection_id();
  permit->fence = descriptor.fence();
  permit->start = std::string(replica->scope().start);
  permit->end = std::string(replica->scope().end);
  permit->granted_at = now;
  permit->clock_version = context.versions->Now();
  permit->until.Store(core.LeaseEnd());
  replica->state().permit = permit;
  UpdateReadPermit(*replica);
  context.ports->observer->OnReadPermit(permit);
}

bool ExtendReadPermit(const ClockReading& now, Replica* replica) {
  RevokeReadPermitIfUncovered(replica);
  const std::shared_ptr<ReadPermit> permit = replica->state().permit.lock();
  if (permit == nullptr) return false;
  const consensus::Core& core = replica->group().core();
  // A jump of the wall clock may be undone, so a permit that is no longer watched must be revoked.
  if (!permit->Holds(now) || !core.MayServeRead(now)) {
    RevokeReadPermit(replica);
    return false;
  }
  const consensus::DualInstant last =
      consensus::DualInstant::At(permit->granted_at).Plus(replica->state().context->lease_duration);
  permit->until.Store(consensus::lease::Later(permit->until.Load(),
                                              consensus::lease::Earlier(core.LeaseEnd(), last)));
  return true;
}

void RevokeReadPermitIfUncovered(Replica* replica) {
  const std::shared_ptr<ReadPermit> permit = replica->state().permit.lock();
  if (permit == nullptr) return;
  // The lease of a replica that does not lead lies in the past.
  const consensus::DualInstant end = replica->group().core().LeaseEnd();
  const consensus::DualInstant until = permit->until.Load();
  if (end.boot < until.boot || end.raw < until.raw) RevokeReadPermit(replica);
}

void RevokeReadPermitIfChanged(Replica* replica) {
  const std::shared_ptr<ReadPermit> permit = replica->state().permit.lock();
  if (permit == nullptr) return;
  if (permit->generation != replica->descriptor().generation()) RevokeReadPermit(replica);
}

void RevokeReadPermit(Replica* replica) {
  if (const auto permit = replica->state().permit.lock()) permit->revoked.store(true);
  replica->state().permit.reset();
}

void UpdateReadPermit(const Replica& replica) {
  const std::shared_ptr<ReadPermit> permit = replica.state().permit.lock();
  if (permit == nullptr) return;
  const kv::RangeScope& scope = replica.scope();
  permit->ceiling.store(scope.floor);
  if (scope.locks != nullptr && scope.locks->BlocksScan({}, {}, /*at=*/0, scope.floor) != nullptr) {
    permit->floor.store(ReadPermit::kSuspended);
  } else if (replica.state().IsWritten()) {
    permit->floor.store(scope.floor);
  }
}

}  // namespace rasputin::range
