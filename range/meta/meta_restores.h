// The commands that close, open and swap collections [T-92], name the cluster's
// history [T-93], and remember the revisions of keyspaces [E-16].
//
// An error status means damage [H-18].

#ifndef RASPUTIN_RANGE_META_META_RESTORES_H_
#define RASPUTIN_RANGE_META_META_RESTORES_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/outcome.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range::meta {

absl::StatusOr<kv::Outcome> ChangeSeal(const storage::v1::ChangeSeal& command,
                                       kv::IndexedBatch* batch);
absl::StatusOr<kv::Outcome> CreateClosed(const backup::v1::CreateClosedCollectionRequest& command,
                                         uint64_t* next_id, kv::IndexedBatch* batch);
// If a collection's loss is accepted, but its ranges are still marked, this opens nothing, and
// answers with that collection.
absl::StatusOr<kv::Outcome> OpenCollections(const backup::v1::OpenCollectionsRequest& command,
                                            kv::IndexedBatch* batch);
// Answers with the collection.
absl::StatusOr<kv::Outcome> NoteLoss(const storage::v1::NoteLoss& command, kv::IndexedBatch* batch);
absl::StatusOr<kv::Outcome> EndSwap(const storage::v1::EndSwap& command, kv::IndexedBatch* batch);

// Answers kFailedPrecondition if the backup has seen more than this cluster has.
absl::StatusOr<kv::Outcome> ExtendHistory(const storage::v1::ExtendHistory& command,
                                          kv::IndexedBatch* batch);
absl::StatusOr<kv::Outcome> RaiseRevision(storage::v1::RaiseRevision command,
                                          kv::IndexedBatch* batch);

}  // namespace rasputin::range::meta

#endif  // RASPUTIN_RANGE_META_META_RESTORES_H_
