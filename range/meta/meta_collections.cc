// See meta_collections.h.

#include "range/meta/meta_collections.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "api/restores/closed_name.h"
#include "api/text/reason.h"
#include "kv/client_leases/lease_keys.h"
#include "kv/types/options.h"
#include "kv/types/table.h"
#include "range/meta/meta_backups.h"
#include "range/meta/meta_directory.h"
#include "range/meta/meta_rows.h"
#include "range/meta/meta_version.h"
#include "range/types/descriptor.h"
#include "range/types/formats.h"

namespace rasputin::range::meta {
namespace {

using storage::v1::MetaQuery;
using storage::v1::MetaResult;
using type::v1::Collection;
using type::v1::CollectionOptions;

std::string CollectionRow(uint64_t id) { return IdRow('c', id); }
std::string NameRow(absl::string_view name) { return Row(absl::StrCat("n", name)); }

bool IsPlain(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' ||
         c == '_' || c == '.';
}

bool IsCollectionName(const std::string& name) {
  return !name.empty() && name.size() <= kCollectionNameBytesMax &&
         std::all_of(name.begin(), name.end(), IsPlain);
}

bool IsLabelPart(const std::string& part) {
  return !part.empty() && part.size() <= kLabelBytesMax &&
         std::all_of(part.begin(), part.end(), IsPlain);
}

std::string WhatIsWrongWithPlacement(const type::v1::PlacementConstraints& placement) {
  const auto& required = placement.required_labels();
  const auto& preferred = placement.leader_labels();
  for (const auto* labels : {&required, &preferred}) {
    const char* field =
        labels == &required ? "placement.required_labels" : "placement.leader_labels";
    if (static_cast<int>(labels->size()) > kRequiredLabelsMax) {
      return absl::StrCat(field, " has ", labels->size(), " labels; at most ", kRequiredLabelsMax,
                          " are allowed");
    }
    const bool plain = std::all_of(labels->begin(), labels->end(), [](const auto& label) {
      return IsLabelPart(label.first) && IsLabelPart(label.second);
    });
    if (!plain) {
      return absl::StrCat("names and values of ", field, " have 1 to ", kLabelBytesMax,
                          " characters of a-z A-Z 0-9 - _ .");
    }
  }
  const bool contradicts = std::any_of(preferred.begin(), preferred.end(), [&](const auto& label) {
    const auto other = required.find(label.first);
    return other != required.end() && other->second != label.second;
  });
  if (!contradicts) return "";
  return "placement.leader_labels (--prefer-leaders) and required_labels (--require) give one "
         "label two values, which no store can have: change one of them";
}

kv::Outcome AnswerWith(const Collection& collection) {
  MetaResult result;
  *result.mutable_collection() = collection;
  return Done(result);
}

kv::Outcome NotDroppable() {
  return Refusal(kv::OutcomeCode::kFailedPrecondition,
                 "this collection belongs to the cluster and cannot be dropped");
}

kv::Outcome NoSuchId(uint64_t collection_id) {
  return Refusal(kv::OutcomeCode::kNotFound,
                 absl::StrCat("no collection has the id ", collection_id));
}

// Gives a keyspace without a slot the lowest free one. Returns a message for the user if its slot
// is taken or none is free, or else an empty string. A keyspace that is being dropped keeps its
// slot, because nodes may still listen for it.
absl::StatusOr<std::string> SettleSlot(const kv::IndexedBatch& batch, Collection* collection) {
  if (!kv::HasOwnPort(collection->type())) return std::string();
  std::map<uint32_t, std::string> owners;
  absl::Status parsed;
  const absl::Status read =
      batch.ForEach(Row("c"), EndOfKind('c'), [&](absl::string_view, absl::string_view value) {
        Collection other;
        parsed.Update(Parse(value, &other));
        if (other.type() != collection->type() || other.id() == collection->id()) return;
        owners[other.options().keyspace().slot_number()] = other.name();
      });
  if (!read.ok()) return read;
  if (!parsed.ok()) return parsed;
  uint32_t number = collection->options().keyspace().slot_number();
  if (number == 0) {
    number = 1;
    while (owners.count(number) != 0) ++number;
  }
  if (number > kv::kKeyspaceSlotsMax) {
    return absl::StrCat("a cluster has only ", kv::kKeyspaceSlotsMax,
                        " slots for keyspaces: drop a keyspace, and take its slot");
  }
  if (const auto owner = owners.find(number); owner != owners.end()) {
    return absl::StrCat("slot ", number - 1, api::PhraseOf(api::Reason::kSlotTaken), owner->second,
                        ": choose another slot, or move that keyspace first");
  }
  collection->mutable_options()->mutable_keyspace()->set_slot_number(number);
  return std::string();
}

}  // namespace

std::string WhatIsWrongWith(const CollectionOptions& options) {
  const uint32_t replicas = options.replication_factor();
  if (replicas != 0 && (replicas > 7 || replicas % 2 == 0)) {
    return absl::StrCat("replication_factor is ", replicas,
                        "; it must be 1, 3, 5 or 7, or 0 for the default");
  }
  const uint64_t size = options.split().size_bytes();
  if (size != 0 && size < kSplitSizeBytesMin) {
    return absl::StrCat("split.size_bytes is ", size, "; it must be at least ", kSplitSizeBytesMin,
                        ", or 0 for the default");
  }
  const struct {
    const char* name;
    uint64_t value;
  } thresholds[] = {{"size_bytes", size},
                    {"requests_per_second", options.split().requests_per_second()},
                    {"cpu_millicores", options.split().cpu_millicores()},
                    {"read_bytes_per_second", options.split().read_bytes_per_second()},
                    {"written_bytes_per_second", options.split().written_bytes_per_second()}};
  for (const auto& one : thresholds) {
    if (one.value > kThresholdMax) {
      return absl::StrCat("split.", one.name, " is ", one.value, "; it must be at most ",
                          kThresholdMax);
    }
  }
  return WhatIsWrongWithPlacement(options.placement());
}

absl::StatusOr<std::optional<Collection>> LoadCollectionByName(const std::string& name,
                                                               const kv::IndexedBatch& batch) {
  absl::StatusOr<std::optional<std::string>> id = batch.Get(NameRow(View(name)));
  if (!id.ok()) return id.status();
  if (!id->has_value()) return std::optional<Collection>();
  return Load<Collection>(Row(absl::StrCat("c", **id)), batch);
}

absl::StatusOr<std::optional<Collection>> LoadCollection(uint64_t id,
                                                         const kv::IndexedBatch& batch) {
  return Load<Collection>(CollectionRow(id), batch);
}

absl::Status PutCollection(const Collection& collection, kv::IndexedBatch* batch) {
  batch->Put(CollectionRow(collection.id()), Serialize(collection));
  batch->Put(NameRow(View(collection.name())), CollectionPrefix(collection.id()));
  return NoteCollection(collection.id(), batch);
}

absl::StatusOr<kv::Outcome> CreateCollection(const Collection& wanted, uint64_t* next_id,
                                             kv::IndexedBatch* batch) {
  const bool is_for_leases = wanted.name() == kv::kClientLeaseCollection &&
                             wanted.type() == type::v1::COLLECTION_TYPE_CLIENT_LEASES;
  if (!is_for_leases && !IsCollectionName(wanted.name())) {
    return Refusal(
        kv::OutcomeCode::kInvalidArgument,
        absl::StrCat("a collection's name has 1 to ", kCollectionNameBytesMax,
                     " characters of a-z A-Z 0-9 - _ . (this one has ", wanted.name().size(), ")"));
  }
  const absl::StatusOr<uint32_t> version = LoadClusterVersion(*batch);
  if (!version.ok()) return version.status();
  const bool has_items =
      kv::HasItems(wanted.type()) && *version >= kv::FindType(wanted.type())->cluster_version;
  if (!is_for_leases && !has_items && wanted.type() != type::v1::COLLECTION_TYPE_KV) {
    return Refusal(
        kv::OutcomeCode::kInvalidArgument,
        "the collection's type must be kv, or from cluster version 4 on log, object or timeseries, "
        "or from version 6 on etcd");
  }
  if (std::string wrong = WhatIsWrongWith(wanted.options()); !wrong.empty()) {
    return Refusal(kv::OutcomeCode::kInvalidArgument, std::move(wrong));
  }
  absl::StatusOr<std::optional<Collection>> old = LoadCollectionByName(wanted.name(), *batch);
  if (!old.ok()) return old.status();
  if (old->has_value()) {
    // The answer carries what is there, so that a creation that broke off can be finished.
    kv::Outcome outcome = AnswerWith(**old);
    outcome.code = kv::OutcomeCode::kAlreadyExists;
    outcome.message = (*old)->dropping()
                          ? "a collection of this name is being dropped: drop it again to finish "
                            "that, then create it"
                          : "the collection exists";
    return outcome;
  }
  Collection collection = wanted;
  collection.set_id(*next_id);
  const absl::StatusOr<std::string> obstacle = SettleSlot(*batch, &collection);
  if (!obstacle.ok()) return obstacle.status();
  if (!obstacle->empty()) return Refusal(kv::OutcomeCode::kFailedPrecondition, *obstacle);
  ++*next_id;
  collection.set_ready(false);
  collection.set_dropping(false);
  if (absl::Status status = PutCollection(collection, batch); !status.ok()) return status;
  return AnswerWith(collection);
}

// All checks come first, because a refusal must leave the old collection as it is.
absl::StatusOr<kv::Outcome> ReplaceCollection(Collection old, Collection wanted, uint64_t* next_id,
                                              kv::IndexedBatch* batch) {
  if (std::string wrong = WhatIsWrongWith(wanted.options()); !wrong.empty())
    return Refusal(kv::OutcomeCode::kInvalidArgument, std::move(wrong));
  if (old.type() != wanted.type())
    return Refusal(
        kv::OutcomeCode::kFailedPrecondition,
        "a collection of this name and another type exists: drop it, or choose another name");
  if (kv::HasOwnPort(old.type())) {
    wanted.mutable_options()->mutable_keyspace()->set_slot_number(
        old.options().keyspace().slot_number());
    old.mutable_options()->mutable_keyspace()->clear_slot_number();
  }
  wanted.set_id((*next_id)++);
  wanted.mutable_replaces()->Swap(old.mutable_replaces());
  wanted.add_replaces(old.id());
  old.set_name(api::NameWithId(old));
  old.set_dropping(true);
  absl::Status status = PutCollection(old, batch);
  status.Update(PutCollection(wanted, batch));
  if (!status.ok()) return status;
  return AnswerWith(wanted);
}

absl::Status EnterMissedCollection(const Collection& collection, kv::IndexedBatch* batch) {
  std::vector<Collection> others;
  absl::Status status;
  status.Update(
      batch->ForEach(Row("c"), EndOfKind('c'), [&](absl::string_view, absl::string_view value) {
        status.Update(Parse(value, &others.emplace_back()));
      }));
  const uint32_t slot = collection.options().keyspace().slot_number();
  for (const Collection& old : others) {
    const bool loses_name = old.id() == collection.id() && old.name() != collection.name();
    if (loses_name) batch->Delete(NameRow(View(old.name())));
  }
  status.Update(PutCollection(collection, batch));
  for (Collection& old : others) {
    if (old.id() == collection.id()) continue;
    const bool is_swap = collection.fence() != 0;
    const bool has_name =
        old.name() == collection.name() && (is_swap || old.id() < collection.id());
    const bool has_slot = slot != 0 && old.options().keyspace().slot_number() == slot;
    if (has_slot) old.mutable_options()->mutable_keyspace()->clear_slot_number();
    if (has_name && is_swap) {
      old.set_name(api::RecoveredName(old.id()));
    } else if (has_name) {
      old.set_name(api::NameWithId(old));
      old.set_dropping(true);
    } else if (has_slot) {
      status.Update(SettleSlot(*batch, &old).status());
    }
    if (has_name || has_slot) status.Update(PutCollection(old, batch));
  }
  return status;
}

absl::StatusOr<kv::Outcome> MarkReady(const storage::v1::CollectionReady& command,
                                      kv::IndexedBatch* batch) {
  const uint64_t collection_id = command.collection_id();
  absl::StatusOr<std::optional<Collection>> found =
      Load<Collection>(CollectionRow(collection_id), *batch);
  if (!found.ok()) return found.status();
  if (!found->has_value()) return NoSuchId(collection_id);
  Collection collection = **found;
  // The range was created too late: the drop may have missed it, so its creator must drop it.
  if (collection.dropping()) return NoSuchId(collection_id);
  if (!collection.ready()) {
    if (const uint64_t since_ms = command.unless_backup_since_ms();
        since_ms != 0 && collection.closed_by() == 0) {
      const absl::StatusOr<bool> covered = IsCoveredByBackup(collection.name(), since_ms, *batch);
      if (!covered.ok()) return covered.status();
      if (*covered) return AnswerWith(collection);
    }
    collection.set_created_version(command.created_version());
    collection.set_ready(true);
    collection.clear_replaces();
    if (absl::Status status = PutCollection(collection, batch); !status.ok()) return status;
  }
  return AnswerWith(collection);
}

absl::StatusOr<kv::Outcome> UpdateCollection(const storage::v1::UpdateCollection& command,
                                             kv::IndexedBatch* batch) {
  if (std::string wrong = WhatIsWrongWith(command.options()); !wrong.empty()) {
    return Refusal(kv::OutcomeCode::kInvalidArgument, std::move(wrong));
  }
  absl::StatusOr<std::optional<Collection>> found =
      Load<Collection>(CollectionRow(command.collection_id()), *batch);
  if (!found.ok()) return found.status();
  if (!found->has_value() || (*found)->dropping()) return NoSuchId(command.collection_id());
  Collection collection = **found;
  if (command.has_expected() && Serialize(command.expected()) != Serialize(collection.options()))
    return AnswerWith(collection);
  const uint64_t quota = command.options().quota_bytes();
  if (quota == 0 || quota > collection.options().quota_bytes()) collection.clear_over_quota();
  *collection.mutable_options() = command.options();
  const uint32_t slot_number = (*found)->options().keyspace().slot_number();
  if (kv::HasOwnPort(collection.type()) && command.options().keyspace().slot_number() == 0) {
    collection.mutable_options()->mutable_keyspace()->set_slot_number(slot_number);
  }
  const absl::StatusOr<std::string> obstacle = SettleSlot(*batch, &collection);
  if (!obstacle.ok()) return obstacle.status();
  if (!obstacle->empty()) return Refusal(kv::OutcomeCode::kFailedPrecondition, *obstacle);
  if (Serialize(collection) != Serialize(**found)) {
    if (absl::Status status = PutCollection(collection, batch); !status.ok()) return status;
  }
  return AnswerWith(collection);
}

absl::StatusOr<kv::Outcome> JudgeQuota(const storage::v1::JudgeQuota& command,
                                       kv::IndexedBatch* batch) {
  absl::StatusOr<std::optional<Collection>> found =
      Load<Collection>(CollectionRow(command.collection_id()), *batch);
  if (!found.ok()) return found.status();
  if (!found->has_value()) return NoSuchId(command.collection_id());
  Collection collection = **found;
  if (collection.options().quota_bytes() == command.quota_bytes() &&
      collection.over_quota() != command.exceeded()) {
    collection.set_over_quota(command.exceeded());
    if (absl::Status status = PutCollection(collection, batch); !status.ok()) return status;
  }
  return AnswerWith(collection);
}

absl::StatusOr<kv::Outcome> DropCollection(uint64_t collection_id, kv::IndexedBatch* batch) {
  if (collection_id == kMetaCollectionId) return NotDroppable();
  absl::StatusOr<std::optional<Collection>> found =
      Load<Collection>(CollectionRow(collection_id), *batch);
  if (!found.ok()) return found.status();
  if (!found->has_value()) return NoSuchId(collection_id);
  Collection collection = **found;
  if (collection.type() == type::v1::COLLECTION_TYPE_CLIENT_LEASES ||
      collection.name() == "default")
    return NotDroppable();
  if (!collection.dropping()) {
    collection.set_dropping(true);
    if (absl::Status status = PutCollection(collection, batch); !status.ok()) return status;
  }
  return AnswerWith(collection);
}

absl::StatusOr<kv::Outcome> RemoveCollection(uint64_t collection_id, uint64_t next_id,
                                             kv::IndexedBatch* batch) {
  absl::StatusOr<std::optional<Collection>> found =
      Load<Collection>(CollectionRow(collection_id), *batch);
  if (!found.ok()) return found.status();
  if (!found->has_value()) {
    return collection_id < next_id ? absl::StatusOr<kv::Outcome>(Done(MetaResult()))
                                   : NoSuchId(collection_id);
  }
  if (!(*found)->dropping()) {
    return Refusal(kv::OutcomeCode::kFailedPrecondition,
                   absl::StrCat("collection ", collection_id, " is not being dropped"));
  }
  batch->Delete(CollectionRow(collection_id));
  batch->Delete(NameRow(View((*found)->name())));
  if (absl::Status status = NoteCollection(collection_id, batch); !status.ok()) return status;
  return Done(MetaResult());
}

absl::Status QueryCollection(const MetaQuery& query, const kv::Engine& engine,
                             storage::v1::MetaQueryResult* result) {
  std::string row = CollectionRow(query.collection_id());
  if (query.query_case() == MetaQuery::kCollectionName) {
    absl::StatusOr<std::optional<std::string>> id =
        engine.Get(View(NameRow(View(query.collection_name()))));
    if (!id.ok()) return id.status();
    if (!id->has_value()) return absl::OkStatus();
    row = Row(absl::StrCat("c", **id));
  }
  absl::StatusOr<std::optional<std::string>> value = engine.Get(View(row));
  if (!value.ok()) return value.status();
  if (!value->has_value()) return absl::OkStatus();
  return Parse(View(**value), result->add_collections());
}

}  // namespace rasputin::range::meta
