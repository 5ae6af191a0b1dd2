// See meta_restores.h.

#include "range/meta/meta_restores.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/restores/closed_name.h"
#include "api/restores/revision_rule.h"
#include "api/restores/swap_rule.h"
#include "range/meta/meta_collections.h"
#include "range/meta/meta_directory.h"
#include "range/meta/meta_rows.h"
#include "range/meta/meta_version.h"
#include "range/types/formats.h"

namespace rasputin::range::meta {
namespace {

using type::v1::Collection;

// No mistake takes a name beyond the revisions that a load accepts.
constexpr uint64_t kRememberedRevisionMax = uint64_t{1} << 61;

kv::Outcome RefuseOvertaken(absl::string_view name) {
  return Refusal(
      kv::OutcomeCode::kFailedPrecondition,
      absl::StrCat("the collection '", api::NameWithoutId(name).substr(0, kCollectionNameBytesMax),
                   "' was created, opened, replaced or dropped by somebody else meanwhile, or is "
                   "not ready; let one restore run at a time, and repeat it"));
}

kv::Outcome DoneWith(const Collection& collection) {
  storage::v1::MetaResult result;
  *result.mutable_collection() = collection;
  return Done(result);
}

kv::Outcome DoneWith(uint64_t number) {
  storage::v1::MetaResult result;
  result.set_number(number);
  return Done(result);
}

// Finds a ready collection by NAME@ID.
absl::StatusOr<std::optional<Collection>> LoadExactly(const std::string& name,
                                                      const kv::IndexedBatch& batch) {
  auto found = LoadCollectionByName(std::string(api::NameWithoutId(name)), batch);
  if (!found.ok()) return found;
  const Collection one = found->value_or(Collection());
  if (api::NameWithId(one) != name || !one.ready() || one.dropping() ||
      one.type() == type::v1::COLLECTION_TYPE_CLIENT_LEASES)
    found->reset();
  return found;
}

absl::StatusOr<uint64_t> LoadCount(uint64_t counter, const kv::IndexedBatch& batch) {
  const auto row = batch.Get(IdRow('h', counter));
  if (!row.ok()) return row.status();
  return DecodeNumber(row->value_or(""));
}

// Returns the answer for a closed collection that cannot be opened yet.
absl::StatusOr<std::optional<kv::Outcome>> HoldBackLoss(const Collection& collection,
                                                        const kv::IndexedBatch& batch) {
  const absl::StatusOr<uint32_t> version = LoadClusterVersion(batch);
  if (!version.ok()) return version.status();
  if (collection.closed_by() == 0 || *version < kFencesVersion) return std::nullopt;
  const absl::StatusOr<uint64_t> lost_at = LoadLostAt(collection.id(), batch);
  if (!lost_at.ok()) return lost_at.status();
  const type::v1::Loss& loss = collection.loss();
  if (*lost_at > loss.version() || (collection.has_loss() && !loss.accepted())) {
    return Refusal(kv::OutcomeCode::kFailedPrecondition,
                   absl::StrCat("the collection '", collection.name(),
                                "' has lost some ranges: restore it, or accept the loss with "
                                "`rasputin collection open`"));
  }
  return *lost_at == 0 ? std::nullopt : std::optional(DoneWith(collection));
}

}  // namespace

absl::StatusOr<kv::Outcome> ChangeSeal(const storage::v1::ChangeSeal& command,
                                       kv::IndexedBatch* batch) {
  const auto found = LoadExactly(command.name(), *batch);
  if (!found.ok()) return found.status();
  if (!found->has_value()) return RefuseOvertaken(command.name());
  Collection collection = **found;
  if (command.lifted() == 0 && collection.loss().accepted()) {
    return Refusal(kv::OutcomeCode::kFailedPrecondition,
                   absl::StrCat("the loss of '", collection.name(),
                                "' was accepted, and broken items may be gone: finish `rasputin "
                                "collection open`, or restore a copy and swap it in"));
  }
  if (command.lifted() == 0) {
    collection.set_seal(collection.seal() | 1);
    collection.set_sealed(true);
  } else if (command.lifted() == collection.seal()) {
    collection.clear_sealed();
  }
  if (absl::Status status = PutCollection(collection, batch); !status.ok()) return status;
  return DoneWith(collection);
}

absl::StatusOr<kv::Outcome> CreateClosed(const backup::v1::CreateClosedCollectionRequest& command,
                                         uint64_t* next_id, kv::IndexedBatch* batch) {
  Collection wanted;
  wanted.set_name(command.name());
  wanted.set_type(command.type());
  *wanted.mutable_options() = command.options();
  wanted.set_closed_by(command.token());
  const auto found = LoadCollectionByName(command.name(), *batch);
  if (!found.ok()) return found.status();
  if (!found->has_value() || (*found)->dropping()) return CreateCollection(wanted, next_id, batch);
  const Collection& old = **found;
  // Its surviving rows may be the only copy. Nothing of a keyspace survives.
  if (old.has_loss() && old.type() != type::v1::COLLECTION_TYPE_ETCD) {
    return Refusal(kv::OutcomeCode::kFailedPrecondition,
                   absl::StrCat("the collection '", old.name(),
                                "' has lost some ranges, and replacing it would destroy the "
                                "others: use `rasputin restore --lost`, or drop it first"));
  }
  if (old.closed_by() == command.token()) return DoneWith(old);
  // A client may have written if the seal was lifted since the caller looked, even for a moment.
  const bool stayed_sealed = old.seal() % 2 == 1 && old.seal() == command.seal();
  const bool has_no_writes = old.closed_by() != 0 || !old.ready() || stayed_sealed;
  if (old.id() != command.replaces() || !has_no_writes) return RefuseOvertaken(command.name());
  return ReplaceCollection(old, wanted, next_id, batch);
}

absl::StatusOr<kv::Outcome> OpenCollections(const backup::v1::OpenCollectionsRequest& command,
                                            kv::IndexedBatch* batch) {
  std::map<uint64_t, Collection> collections;
  for (const std::string& name : command.names()) {
    const auto found = LoadExactly(name, *batch);
    if (!found.ok()) return found.status();
    if (!found->has_value()) return RefuseOvertaken(name);
    const absl::StatusOr<std::optional<kv::Outcome>> held = HoldBackLoss(**found, *batch);
    if (!held.ok()) return held.status();
    if (held->has_value()) return **held;
    collections[(*found)->id()] = **found;
  }
  storage::v1::MetaResult result;
  for (auto& [id, collection] : collections) {
    collection.clear_closed_by();
    collection.clear_loss();
    collection.set_seal(collection.seal() + collection.seal() % 2);
    if (collection.sealed()) *result.add_unsealed() = collection;
    if (absl::Status status = PutCollection(collection, batch); !status.ok()) return status;
  }
  return Done(result);
}

absl::StatusOr<kv::Outcome> NoteLoss(const storage::v1::NoteLoss& command,
                                     kv::IndexedBatch* batch) {
  const auto found = LoadCollection(command.collection_id(), *batch);
  if (!found.ok()) return found.status();
  Collection collection = found->value_or(Collection());
  if (!collection.ready() || collection.dropping()) return RefuseOvertaken(collection.name());
  const absl::StatusOr<uint64_t> lost_at = LoadLostAt(collection.id(), *batch);
  if (!lost_at.ok()) return lost_at.status();
  // A restore that has not ended has nothing to keep, so its repetition may replace the collection.
  const bool is_disposable = collection.closed_by() != 0 && !collection.has_loss();
  if (*lost_at > collection.loss().version() && (!is_disposable || command.accepted() != 0)) {
    if (!collection.has_loss()) collection.mutable_loss()->set_name(collection.name());
    collection.mutable_loss()->set_version(*lost_at);
    collection.mutable_loss()->clear_accepted();
    collection.set_closed_by(*lost_at);
  }
  if (collection.has_loss() && collection.loss().version() <= command.accepted()) {
    collection.mutable_loss()->set_accepted(true);
    collection.set_seal(collection.seal() + collection.seal() % 2);
  }
  if (Serialize(collection) == Serialize(**found)) return DoneWith(collection);
  if (absl::Status status = PutCollection(collection, batch); !status.ok()) return status;
  return DoneWith(collection);
}

absl::StatusOr<kv::Outcome> EndSwap(const storage::v1::EndSwap& command, kv::IndexedBatch* batch) {
  if (command.ids_size() != command.fences_size())
    return Refusal(kv::OutcomeCode::kInvalidArgument, "a swap needs a fence for each collection");
  std::vector<Collection> sides;
  bool was_given_up = false;
  for (int i = 0; i < command.ids_size(); ++i) {
    const auto found = LoadCollection(command.ids(i), *batch);
    if (!found.ok()) return found.status();
    Collection& side = sides.emplace_back(found->value_or(Collection()));
    was_given_up |= side.fence() + api::kFencesPerSwap > command.fences(i);
    side.set_fence(std::max(side.fence(), command.fences(i)));
  }
  if (!command.swap().names().empty()) {
    if (api::IsSwapped(command.swap(), sides)) return Done(storage::v1::MetaResult());
    const absl::Status allowed = api::CheckSwap(command.swap(), sides);
    if (!allowed.ok())
      return Refusal(kv::OutcomeCode::kFailedPrecondition, std::string(allowed.message()));
    // Nodes have used the ranges again since then, under the old names and in the new history.
    if (was_given_up) {
      return Refusal(kv::OutcomeCode::kFailedPrecondition,
                     "the swap took too long, or met another one, and has changed no name: see "
                     "`rasputin doctor`, and repeat it");
    }
    for (size_t i = 0; i < sides.size(); i += 2) {
      sides[i].mutable_name()->swap(*sides[i + 1].mutable_name());
      if (command.swap().ends_restore()) sides[i + 1].clear_closed_by();
    }
  }
  for (const Collection& side : sides) {
    if (side.id() == 0) continue;
    if (absl::Status status = PutCollection(side, batch); !status.ok()) return status;
  }
  return Done(storage::v1::MetaResult());
}

absl::StatusOr<kv::Outcome> ExtendHistory(const storage::v1::ExtendHistory& command,
                                          kv::IndexedBatch* batch) {
  const absl::StatusOr<uint64_t> reached = LoadCount(command.seen_counter(), *batch);
  if (!reached.ok()) return reached.status();
  if (*reached < command.seen_count()) {
    return Refusal(kv::OutcomeCode::kFailedPrecondition,
                   "the history of the backup is gone: the cluster was put back to older disks, is "
                   "a copy of the saved one, or was recovered from a lost majority; keep the "
                   "backup, which may have the only copy of later writes");
  }
  const absl::StatusOr<uint64_t> count = LoadCount(command.counter(), *batch);
  if (!count.ok()) return count.status();
  batch->Put(IdRow('h', command.counter()), CollectionPrefix(*count + 1));
  return DoneWith(*count + 1);
}

absl::StatusOr<kv::Outcome> RaiseRevision(storage::v1::RaiseRevision command,
                                          kv::IndexedBatch* batch) {
  const std::string row = Row(absl::StrCat("e", command.name()));
  const auto found = Load<storage::v1::RaiseRevision>(row, *batch);
  if (!found.ok()) return found.status();
  command.set_revision(std::min(command.revision(), kRememberedRevisionMax));
  if (const auto& old = *found; old.has_value())
    command.set_revision(std::max(
        command.revision(), api::RevisionAfter(old->revision(), old->at_ms(), command.at_ms())));
  batch->Put(row, Serialize(command));
  return DoneWith(command.revision());
}

}  // namespace rasputin::range::meta
