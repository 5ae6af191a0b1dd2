// See meta_state.h.

#include "range/meta/meta_state.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/wire/big_endian.h"
#include "range/meta/meta_access.h"
#include "range/meta/meta_backups.h"
#include "range/meta/meta_collections.h"
#include "range/meta/meta_directory.h"
#include "range/meta/meta_restores.h"
#include "range/meta/meta_rows.h"
#include "range/meta/meta_settings.h"
#include "range/meta/meta_subscribers.h"
#include "range/meta/meta_version.h"
#include "range/types/descriptor.h"
#include "range/types/formats.h"

namespace rasputin::range {
namespace {

using meta::Done;
using meta::EndOfKind;
using meta::IdRow;
using meta::Parse;
using meta::Refusal;
using meta::Row;
using meta::View;
using storage::v1::BootstrapRecord;
using storage::v1::MetaCommand;
using storage::v1::MetaQuery;
using storage::v1::MetaQueryResult;
using storage::v1::MetaResult;
using type::v1::Collection;
using type::v1::StoreDescriptor;

constexpr uint32_t kDefaultQueryRows = 100;

std::string StoreRow(uint64_t id) { return IdRow('s', id); }
std::string JoinRow(uint64_t token) { return IdRow('j', token); }
std::string AllocatorRow() { return Row("i"); }

// The allocator's counters: the next ids to be handed out.
struct Allocator {
  uint64_t range = 0;
  uint64_t collection = 0;
  uint64_t store = 0;
};

template <typename Rows>
absl::StatusOr<Allocator> LoadAllocator(const Rows& rows) {
  absl::StatusOr<std::optional<std::string>> value = rows.Get(AllocatorRow());
  if (!value.ok()) return value.status();
  if (!value->has_value() || (*value)->size() != 24) {
    return absl::DataLossError("meta range: the id allocator's row is missing or damaged");
  }
  const auto id = [&](size_t place) { return api::ReadBigEndian((*value)->substr(8 * place, 8)); };
  return Allocator{id(0), id(1), id(2)};
}

void StoreAllocator(const Allocator& ids, kv::IndexedBatch* batch) {
  batch->Put(AllocatorRow(),
             absl::StrCat(CollectionPrefix(ids.range), CollectionPrefix(ids.collection),
                          CollectionPrefix(ids.store)));
}

absl::StatusOr<kv::Outcome> AllocateIds(const storage::v1::AllocateIds& command,
                                        kv::IndexedBatch* batch) {
  const uint32_t count = command.range_ids();
  if (count == 0 || count > kRangeIdBlockMax) {
    return Refusal(kv::OutcomeCode::kInvalidArgument,
                   absl::StrCat("range_ids is ", count, "; it must be 1 to ", kRangeIdBlockMax));
  }
  absl::StatusOr<Allocator> ids = LoadAllocator(*batch);
  if (!ids.ok()) return ids.status();
  MetaResult result;
  result.set_first_id(ids->range);
  ids->range += count;
  StoreAllocator(*ids, batch);
  return Done(result);
}

// `Change` is given the allocator's next collection id and may raise it.
template <typename Change>
absl::StatusOr<kv::Outcome> WithCollectionIds(kv::IndexedBatch* batch, const Change& change) {
  absl::StatusOr<Allocator> ids = LoadAllocator(*batch);
  if (!ids.ok()) return ids.status();
  const uint64_t before = ids->collection;
  absl::StatusOr<kv::Outcome> outcome = change(&ids->collection);
  if (outcome.ok() && ids->collection != before) StoreAllocator(*ids, batch);
  return outcome;
}

// Returns the number in a row, or 0 if the row is missing.
absl::StatusOr<uint64_t> LoadNumber(const std::string& row, const kv::IndexedBatch& batch) {
  absl::StatusOr<std::optional<std::string>> value = batch.Get(row);
  if (!value.ok()) return value.status();
  return api::ReadBigEndian(value->value_or(""));
}

std::string RetiredText(uint64_t store_id) {
  return absl::StrCat("store ", store_id, " was taken off the list of stores for good");
}

absl::Status WriteStore(const StoreDescriptor& store, kv::IndexedBatch* batch) {
  const std::string row = StoreRow(store.store_id());
  std::string value = meta::Serialize(store);
  absl::StatusOr<std::optional<std::string>> old = batch->Get(row);
  if (!old.ok()) return old.status();
  if (*old == value) return absl::OkStatus();
  batch->Put(row, std::move(value));
  return meta::NoteStore(store.store_id(), batch);
}

absl::StatusOr<uint64_t> NewStoreId(uint64_t token, kv::IndexedBatch* batch) {
  absl::StatusOr<Allocator> ids = LoadAllocator(*batch);
  if (!ids.ok()) return ids.status();
  const uint64_t id = ids->store++;
  StoreAllocator(*ids, batch);
  if (token != 0) batch->Put(JoinRow(token), CollectionPrefix(id));
  return id;
}

absl::StatusOr<kv::Outcome> PutStore(const storage::v1::PutStore& command,
                                     kv::IndexedBatch* batch) {
  absl::StatusOr<uint64_t> cluster = ReadClusterId(*batch);
  if (!cluster.ok()) return cluster.status();
  const uint64_t cluster_id = *cluster;
  if (command.cluster_id() != 0 && command.cluster_id() != cluster_id) {
    return Refusal(kv::OutcomeCode::kFailedPrecondition, "the store belongs to another cluster");
  }
  const absl::StatusOr<uint32_t> version = meta::LoadClusterVersion(*batch);
  if (!version.ok()) return version.status();
  if (command.store().store_id() == 0 && VersionOrFirst(command.known_version()) < *version) {
    return Refusal(
        kv::OutcomeCode::kFailedPrecondition,
        absl::StrCat("the cluster has version ", *version,
                     ", which the joining node's program does not know: start a newer one"));
  }
  StoreDescriptor store = command.store();
  if (store.store_id() == 0 && command.join_token() != 0) {
    absl::StatusOr<uint64_t> given = LoadNumber(JoinRow(command.join_token()), *batch);
    if (!given.ok()) return given.status();
    store.set_store_id(*given);
  }
  if (store.store_id() == 0) {
    absl::StatusOr<uint64_t> id = NewStoreId(command.join_token(), batch);
    if (!id.ok()) return id.status();
    store.set_store_id(*id);
  } else {
    absl::StatusOr<std::optional<StoreDescriptor>> old =
        meta::Load<StoreDescriptor>(StoreRow(store.store_id()), *batch);
    if (!old.ok()) return old.status();
    if (!old->has_value()) {
      return Refusal(kv::OutcomeCode::kFailedPrecondition, RetiredText(store.store_id()));
    }
    // Only the operator changes a store's state, not its node.
    store.set_state((*old)->state());
  }
  if (absl::Status status = WriteStore(store, batch); !status.ok()) return status;
  MetaResult result;
  result.set_first_id(store.store_id());
  result.set_cluster_id(cluster_id);
  if (*version > kFirstClusterVersion) result.set_cluster_version(*version);
  return Done(result);
}

absl::StatusOr<kv::Outcome> SetStoreState(const storage::v1::SetStoreState& command,
                                          kv::IndexedBatch* batch) {
  switch (command.state()) {
    case type::v1::STORE_STATE_ACTIVE:
    case type::v1::STORE_STATE_DRAINING:
    case type::v1::STORE_STATE_DECOMMISSIONING:
      break;
    default:
      return Refusal(kv::OutcomeCode::kInvalidArgument,
                     "a store is active, draining or being decommissioned");
  }
  absl::StatusOr<std::optional<StoreDescriptor>> store =
      meta::Load<StoreDescriptor>(StoreRow(command.store_id()), *batch);
  if (!store.ok()) return store.status();
  if (!store->has_value()) {
    return Refusal(kv::OutcomeCode::kNotFound,
                   absl::StrCat("there is no store ", command.store_id()));
  }
  (*store)->set_state(command.state());
  if (absl::Status status = WriteStore(**store, batch); !status.ok()) return status;
  return Done(MetaResult());
}

absl::StatusOr<kv::Outcome> PutRanges(const storage::v1::PutRanges& command,
                                      kv::IndexedBatch* batch) {
  for (const RangeDescriptor& range : command.ranges()) {
    if (absl::Status status = meta::PutRange(range, batch); !status.ok()) return status;
  }
  return Done(MetaResult());
}

absl::StatusOr<kv::Outcome> SetPlacement(const storage::v1::SetPlacement& command,
                                         kv::IndexedBatch* batch) {
  batch->Put(Row("p"), meta::Serialize(command));
  return Done(MetaResult());
}

absl::Status QueryPlacement(const kv::Engine& engine, MetaQueryResult* result) {
  absl::StatusOr<std::optional<std::string>> value = engine.Get(View(Row("p")));
  if (!value.ok()) return value.status();
  storage::v1::SetPlacement* placement = result->mutable_placement();
  return value->has_value() ? meta::Parse(View(**value), placement) : absl::OkStatus();
}

absl::Status QueryVersion(const kv::Engine& engine, MetaQueryResult* result) {
  const absl::StatusOr<uint32_t> version = meta::LoadClusterVersion(engine);
  if (version.ok() && *version > kFirstClusterVersion) result->set_cluster_version(*version);
  return version.status();
}

absl::Status QueryNextCollectionId(const kv::Engine& engine, MetaQueryResult* result) {
  const absl::StatusOr<Allocator> ids = LoadAllocator(engine);
  if (ids.ok()) result->set_next_collection_id(ids->collection);
  return ids.status();
}

// How many ranges the directory lists on a store, and whether the directory has a hole.
struct DirectoryScan {
  uint64_t ranges = 0;
  // This is the range before the first hole, if there is one. The meta range is never missing, so
  // every hole has a range before it.
  std::optional<uint64_t> before_hole;
};

absl::StatusOr<DirectoryScan> ScanDirectory(uint64_t store_id, const kv::IndexedBatch& batch) {
  DirectoryScan survey;
  std::string end = CollectionPrefix(kMetaCollectionId);  // This is the end key of `last`.
  uint64_t last = 0;
  absl::Status parsed;
  const absl::Status read = batch.ForEach(
      View(Row("r")), View(EndOfKind('r')), [&](absl::string_view, absl::string_view value) {
        RangeDescriptor range;
        parsed.Update(Parse(value, &range));
        survey.ranges += FindStore(range, consensus::StoreId(store_id)) != nullptr;
        const bool hole = range.start_key() > end;
        if (hole && !survey.before_hole.has_value()) survey.before_hole = last;
        last = range.range_id();
        end = range.end_key();
      });
  if (!read.ok()) return read;
  if (!parsed.ok()) return parsed;
  if (!end.empty() && !survey.before_hole.has_value()) survey.before_hole = last;
  return survey;
}

// Before a replica gets a vote, it is entered into the directory, and then its store is checked to
// be listed. So the scan misses no voter unless the directory has a hole. A hole appears when the
// left half of a split is entered before the right half.
absl::StatusOr<kv::Outcome> RetireStore(uint64_t store_id, kv::IndexedBatch* batch) {
  absl::StatusOr<Allocator> ids = LoadAllocator(*batch);
  if (!ids.ok()) return ids.status();
  if (store_id == 0 || store_id >= ids->store) {
    return Refusal(kv::OutcomeCode::kNotFound, absl::StrCat("there is no store ", store_id));
  }
  absl::StatusOr<std::optional<std::string>> row = batch->Get(StoreRow(store_id));
  if (!row.ok()) return row.status();
  if (!row->has_value()) return Done(MetaResult());
  absl::StatusOr<DirectoryScan> survey = ScanDirectory(store_id, *batch);
  if (!survey.ok()) return survey.status();
  if (survey->ranges > 0) {
    return Refusal(kv::OutcomeCode::kFailedPrecondition,
                   absl::StrCat(survey->ranges, survey->ranges == 1 ? " range has" : " ranges have",
                                " a replica on store ", store_id,
                                ": replace the store, or remove these replicas, first"));
  }
  if (survey->before_hole.has_value()) {
    return Refusal(
        kv::OutcomeCode::kFailedPrecondition,
        absl::StrCat("the directory does not know yet which range lies behind range ",
                     *survey->before_hole, ", and so not whether it has a replica on store ",
                     store_id,
                     ": repeat the call in a moment; if that does not help, the range has lost the "
                     "majority of its replicas, whose nodes have to be started first"));
  }
  batch->Delete(StoreRow(store_id));
  if (absl::Status status = meta::NoteStore(store_id, batch); !status.ok()) return status;
  return Done(MetaResult());
}

// Adds the rows of [begin, end) as protos, at most `limit`.
template <typename Proto, typename Add>
absl::Status ReadRows(const std::string& begin, const std::string& end, uint32_t limit,
                      const kv::Engine& engine, bool* more, const Add& add) {
  uint32_t count = 0;
  std::unique_ptr<kv::EngineIterator> it = engine.NewIterator(View(begin), View(end));
  for (it->Seek(View(begin)); it->Valid(); it->Next()) {
    if (count++ == limit) {
      *more = true;
      break;
    }
    if (absl::Status status = Parse(it->value(), add()); !status.ok()) return status;
  }
  return it->status();
}

}  // namespace

absl::Status WriteFirstMetaState(const BootstrapRecord& record, kv::IndexedBatch* batch) {
  Allocator ids{3, 3, 1};
  for (const StoreDescriptor& store : record.stores()) {
    if (absl::Status status = WriteStore(store, batch); !status.ok()) return status;
    ids.store = std::max(ids.store, store.store_id() + 1);
  }
  for (const Collection& collection : record.collections()) {
    if (absl::Status status = meta::PutCollection(collection, batch); !status.ok()) return status;
    ids.collection = std::max(ids.collection, collection.id() + 1);
  }
  for (const RangeDescriptor& range : record.ranges()) {
    if (absl::Status status = meta::PutRange(range, batch); !status.ok()) return status;
    ids.range = std::max(ids.range, range.range_id() + 1);
  }
  StoreAllocator(ids, batch);
  for (const auto& setting : record.settings()) meta::WriteSetting(setting, batch);
  batch->Put(Row("k"), CollectionPrefix(record.cluster_id()));
  meta::WriteClusterVersion(record.cluster_version(), batch);
  return absl::OkStatus();
}

absl::StatusOr<kv::Outcome> ApplyMetaCommand(const absl::Cord& body, kv::IndexedBatch* batch,
                                             uint64_t proposed_at_seconds) {
  MetaCommand command;
  if (!command.ParseFromString(std::string(body))) {
    return absl::DataLossError("meta range: a committed command does not parse");
  }
  switch (command.command_case()) {
    case MetaCommand::kPutRanges:
      return PutRanges(command.put_ranges(), batch);
    case MetaCommand::kAllocateIds:
      return AllocateIds(command.allocate_ids(), batch);
    case MetaCommand::kCreateCollection:
      return WithCollectionIds(batch, [&](uint64_t* next_id) {
        return meta::CreateCollection(command.create_collection().collection(), next_id, batch);
      });
    case MetaCommand::kCollectionReady:
      return meta::MarkReady(command.collection_ready(), batch);
    case MetaCommand::kUpdateCollection:
      return meta::UpdateCollection(command.update_collection(), batch);
    case MetaCommand::kJudgeQuota:
      return meta::JudgeQuota(command.judge_quota(), batch);
    case MetaCommand::kDropCollection:
      return meta::DropCollection(command.drop_collection().collection_id(), batch);
    case MetaCommand::kRemoveCollection:
      return WithCollectionIds(batch, [&](uint64_t* next_id) {
        return meta::RemoveCollection(command.remove_collection().collection_id(), *next_id, batch);
      });
    case MetaCommand::kPutStore:
      return PutStore(command.put_store(), batch);
    case MetaCommand::kRetireStore:
      return RetireStore(command.retire_store().store_id(), batch);
    case MetaCommand::kRaiseVersion:
      return meta::RaiseVersion(command.raise_version(), batch);
    case MetaCommand::kSetStoreState:
      return SetStoreState(command.set_store_state(), batch);
    case MetaCommand::kSetPlacement:
      return SetPlacement(command.set_placement(), batch);
    case MetaCommand::kPutSettings:
      return meta::PutSettings(command.put_settings(), batch);
    case MetaCommand::kAccess:
      return meta::ApplyAccess(command.access(), proposed_at_seconds, batch);
    case MetaCommand::kPutBackup:
      return meta::PutBackup(command.put_backup(), batch);
    case MetaCommand::kRemoveBackup:
      return meta::RemoveBackup(command.remove_backup(), batch);
    case MetaCommand::kCreateClosed:
      return WithCollectionIds(batch, [&](uint64_t* next_id) {
        return meta::CreateClosed(command.create_closed(), next_id, batch);
      });
    case MetaCommand::kOpenCollections:
      return meta::OpenCollections(command.open_collections(), batch);
    case MetaCommand::kChangeSeal:
      return meta::ChangeSeal(command.change_seal(), batch);
    case MetaCommand::kNoteLoss:
      return meta::NoteLoss(command.note_loss(), batch);
    case MetaCommand::kEndSwap:
      return meta::EndSwap(command.end_swap(), batch);
    case MetaCommand::kExtendHistory:
      return meta::ExtendHistory(command.extend_history(), batch);
    case MetaCommand::kRaiseRevision:
      return meta::RaiseRevision(command.raise_revision(), batch);
    case MetaCommand::kSubscriber:
      return meta::ChangeSubscriber(command.subscriber(), batch);
    case MetaCommand::COMMAND_NOT_SET:
      break;
  }
  return Refusal(kv::OutcomeCode::kInvalidArgument,
                 "the meta command is empty or of a newer version");
}

absl::StatusOr<uint64_t> ReadClusterId(const kv::IndexedBatch& batch) {
  return LoadNumber(Row("k"), batch);
}

absl::Status SkipIds(uint64_t count, kv::IndexedBatch* batch) {
  absl::StatusOr<Allocator> ids = LoadAllocator(*batch);
  if (!ids.ok()) return ids.status();
  ids->range += count;
  ids->collection += count;
  ids->store += count;
  StoreAllocator(*ids, batch);
  if (absl::Status status = meta::SkipAccessRevisions(count, batch); !status.ok()) return status;
  return meta::SkipChanges(count, batch);
}

absl::Status EnterMissedStore(const StoreDescriptor& store, kv::IndexedBatch* batch) {
  return WriteStore(store, batch);
}

absl::StatusOr<kv::Outcome> AnswerMetaQuery(const absl::Cord& body, const kv::Engine& engine) {
  MetaQuery query;
  if (!query.ParseFromString(std::string(body))) {
    return Refusal(kv::OutcomeCode::kInvalidArgument, "the meta query does not parse");
  }
  const uint32_t limit =
      std::min(query.limit() == 0 ? kDefaultQueryRows : query.limit(), kMetaRowsMax);
  MetaQueryResult result;
  bool more = false;
  absl::Status status;
  switch (query.query_case()) {
    case MetaQuery::kRangesFrom:
      status = meta::ReadRangesFrom(View(query.ranges_from()), limit, engine, &result);
      break;
    case MetaQuery::kChangesAfter:
      status = meta::ReadChanges(query.changes_after(), limit, engine, &result);
      break;
    case MetaQuery::kCollections:
      status = ReadRows<Collection>(IdRow('c', query.from_id()), EndOfKind('c'), limit, engine,
                                    &more, [&result] { return result.add_collections(); });
      status.Update(QueryNextCollectionId(engine, &result));
      break;
    case MetaQuery::kStores:
      status = ReadRows<StoreDescriptor>(StoreRow(query.from_id()), EndOfKind('s'), limit, engine,
                                         &more, [&result] { return result.add_stores(); });
      status.Update(QueryVersion(engine, &result));
      break;
    case MetaQuery::kCollectionName:
    case MetaQuery::kCollectionId:
      status = meta::QueryCollection(query, engine, &result);
      break;
    case MetaQuery::kPlacement:
      status = QueryPlacement(engine, &result);
      status.Update(ReadRows<type::v1::Setting>(Row("o"), EndOfKind('o'), kMetaRowsMax, engine,
                                                &more,
                                                [&result] { return result.add_settings(); }));
      break;
    case MetaQuery::kAccess:
      status = meta::QueryAccess(query.access(), limit, engine, result.mutable_access());
      break;
    case MetaQuery::kBackupsAfter:
      status = meta::QueryBackups(query.backups_after(), limit, engine, &result);
      break;
    case MetaQuery::kSubscribers:
      status = meta::QuerySubscribers(query.subscribers(), limit, engine, &result);
      break;
    case MetaQuery::QUERY_NOT_SET:
      return Refusal(kv::OutcomeCode::kInvalidArgument,
                     "the meta query is empty or of a newer version");
  }
  if (!status.ok()) return status;
  if (more) result.set_more(true);
  kv::Outcome outcome;
  outcome.response = absl::Cord(result.SerializeAsString());
  return outcome;
}

}  // namespace rasputin::range
