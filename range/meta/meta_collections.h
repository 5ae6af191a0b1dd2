// Creates, changes, drops and finds the rows of collections in the meta range.
//
// Repeating a command changes nothing. Ids are never reused, but a name is free again once
// its collection is removed. The functions are deterministic and leave a collection's ranges alone.

#ifndef RASPUTIN_RANGE_META_META_COLLECTIONS_H_
#define RASPUTIN_RANGE_META_META_COLLECTIONS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kv/engine/engine.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/outcome.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "rasputin/type/v1/collection.pb.h"

namespace rasputin::range::meta {

// Limits, stated in the errors.
inline constexpr size_t kCollectionNameBytesMax = 128;
inline constexpr uint64_t kSplitSizeBytesMin = 4096;
inline constexpr uint64_t kThresholdMax = uint64_t{1} << 40;
inline constexpr int kRequiredLabelsMax = 16;
inline constexpr size_t kLabelBytesMax = 64;

// Returns a message for the user if the options are invalid, or else an empty string.
std::string WhatIsWrongWith(const type::v1::CollectionOptions& options);

// Writes a collection's rows and enters them into the feed of changes.
absl::Status PutCollection(const type::v1::Collection& collection, kv::IndexedBatch* batch);
// If the name is new, gives the collection the id `*next_id` and increments that counter. A
// keyspace of etcd gets a slot that no other one has, and an update keeps it so.
absl::StatusOr<kv::Outcome> CreateCollection(const type::v1::Collection& wanted, uint64_t* next_id,
                                             kv::IndexedBatch* batch);
absl::StatusOr<kv::Outcome> MarkReady(const storage::v1::CollectionReady& command,
                                      kv::IndexedBatch* batch);
absl::StatusOr<kv::Outcome> UpdateCollection(const storage::v1::UpdateCollection& command,
                                             kv::IndexedBatch* batch);
// Marks the collection as dropping, so that nodes stop serving it. The meta collection,
// `default` and the collection of client leases cannot be dropped.
absl::StatusOr<kv::Outcome> JudgeQuota(const storage::v1::JudgeQuota& command,
                                       kv::IndexedBatch* batch);
absl::StatusOr<kv::Outcome> DropCollection(uint64_t collection_id, kv::IndexedBatch* batch);
// `next_id` is the allocator's counter. A missing collection with a lower id was already removed.
absl::StatusOr<kv::Outcome> RemoveCollection(uint64_t collection_id, uint64_t next_id,
                                             kv::IndexedBatch* batch);

// Answers a query by name or id with at most one collection.
absl::Status QueryCollection(const storage::v1::MetaQuery& query, const kv::Engine& engine,
                             storage::v1::MetaQueryResult* result);

// [T-92] Gives the name and the slot of `old` to `wanted`, and begins to drop `old` as NAME@ID.
absl::StatusOr<kv::Outcome> ReplaceCollection(type::v1::Collection old, type::v1::Collection wanted,
                                              uint64_t* next_id, kv::IndexedBatch* batch);

// Writes a collection that only lost members of the meta range knew. An older one with its name
// must have been dropped, and is dropped again as NAME@ID. If a swap may have taken the name, the
// other one is only renamed. An older one with its slot gets another.
absl::Status EnterMissedCollection(const type::v1::Collection& collection, kv::IndexedBatch* batch);

absl::StatusOr<std::optional<type::v1::Collection>> LoadCollection(uint64_t id,
                                                                   const kv::IndexedBatch& batch);
absl::StatusOr<std::optional<type::v1::Collection>> LoadCollectionByName(
    const std::string& name, const kv::IndexedBatch& batch);

}  // namespace rasputin::range::meta

#endif  // RASPUTIN_RANGE_META_META_COLLECTIONS_H_
