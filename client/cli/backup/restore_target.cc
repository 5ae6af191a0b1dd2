// See restore_target.h.

#include "client/cli/backup/restore_target.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "api/restores/closed_name.h"
#include "api/restores/idempotency_name.h"
#include "api/text/reason.h"
#include "client/cli/archive/saved_options.h"
#include "client/cli/backup/placement_wait.h"
#include "client/status.h"
#include "google/protobuf/util/message_differencer.h"

namespace rasputin::client::backup {
namespace {

using api::RestoreNote;
using google::protobuf::util::MessageDifferencer;
using type::v1::CollectionOptions;

// Compares what no update can change.
bool HasSameShape(const type::v1::Collection& a, const type::v1::Collection& b) {
  const auto same_cells = [](const type::v1::Level& x, const type::v1::Level& y) {
    return x.interval_ms() == y.interval_ms() && x.buckets_joined() == y.buckets_joined();
  };
  return a.type() == b.type() && a.options().partitions() == b.options().partitions() &&
         std::equal(a.options().levels().begin(), a.options().levels().end(),
                    b.options().levels().begin(), b.options().levels().end(), same_cells);
}

// Nothing survives of a damaged keyspace, which has one range.
absl::Status CheckNoSurvivors(const type::v1::Collection& collection) {
  if (!collection.has_loss() || collection.dropping() ||
      collection.type() == type::v1::COLLECTION_TYPE_ETCD)
    return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("the collection '", collection.name(),
                   "' has lost ranges, and a plain restore would destroy what has survived; ",
                   api::IsSetAside(collection) ? "drop it" : "use `rasputin restore --lost`",
                   ", or restore under another name with --into"));
}

// An option that an operator has changed during the restore wins over the saved one.
void KeepUpdatedOptions(const CollectionOptions& before, CollectionOptions now,
                        CollectionOptions* wanted) {
  MessageDifferencer differencer;
  differencer.set_message_field_comparison(MessageDifferencer::EQUIVALENT);
  for (int i = 0; i < CollectionOptions::descriptor()->field_count(); ++i) {
    const std::vector<const google::protobuf::FieldDescriptor*> field = {
        CollectionOptions::descriptor()->field(i)};
    if (!differencer.CompareWithFields(before, now, field, field))
      CollectionOptions::GetReflection()->SwapFields(wanted, &now, field);
  }
}

}  // namespace

RestoreTarget::RestoreTarget(Cluster* cluster, const RestoreOptions* options, std::string name,
                             const SavedCollection* saved, uint64_t checkpoint, std::string origin)
    : cluster_(cluster),
      options_(*options),
      name_(std::move(name)),
      saved_(saved),
      saved_options_(OptionsAt(*saved, checkpoint)),
      origin_(std::move(origin)) {
  if (const auto make = CopierOf(saved->collection().type())) copier_ = make(cluster, name_);
}

absl::Status RestoreTarget::Inspect() {
  const auto found = cluster_->admin.GetCollection(name_);
  if (!found.ok() && !absl::IsNotFound(found.status())) return found.status();
  collection_ = found.ok() ? found->collection() : type::v1::Collection();
  if (absl::Status status = CheckNoSurvivors(collection_); !status.ok()) return status;
  if (found.ok() && !HasSameShape(collection_, saved_->collection())) {
    return absl::FailedPreconditionError(
        absl::StrCat("the collection '", name_,
                     "' has another type, other partitions or other levels than the saved one; "
                     "drop it, or restore under another name with --collection and --into"));
  }
  absl::Status status = IsOpen() ? CheckEmpty() : absl::OkStatus();
  if (status.ok() && IsOpen()) status = CheckNoHistory();
  if (!status.ok()) return status;
  return CheckLabels(&cluster_->admin, name_, FinalOptions(), options_.advice_on_labels);
}

// The history of an emptied collection may have the only copy of the writes since the backup.
absl::Status RestoreTarget::CheckNoHistory() const {
  // The restore that has sealed it has looked before.
  if (collection_.options().history_retention_ms() == 0 || collection_.sealed() ||
      collection_.type() == type::v1::COLLECTION_TYPE_ETCD)
    return absl::OkStatus();
  txn::v1::SnapshotRequest snapshot;
  snapshot.add_intervals()->set_collection(name_);
  snapshot.set_hold_ms(1);
  const auto now = cluster_->client.Snapshot(snapshot);
  if (!now.ok()) return now.status();
  change::v1::SubscribeRequest request;
  request.set_collection(name_);
  request.set_keys_only(true);
  bool has_changes = false;
  absl::Status status;
  for (uint64_t oldest = 1; oldest > request.after(); oldest = OldestVersionOf(status)) {
    request.set_after(oldest);
    status = cluster_->client.Subscribe(request, [&](const auto& page) {
      has_changes = !std::ranges::all_of(page.changes(), &change::v1::Change::expired);
      return !has_changes && page.complete_to() < now->version();
    });
  }
  if (!has_changes) return status;
  return absl::FailedPreconditionError(
      absl::StrCat("the collection '", name_,
                   "' is empty, but its history has writes that the restore would destroy; restore "
                   "it under another name with --collection and --into, or give the history up "
                   "with `rasputin collection update ",
                   name_, " --history 0 --yes`"));
}

absl::Status RestoreTarget::CheckEmpty() {
  absl::StatusOr<std::string> note = collection_.options().restore_note();
  if (copier_ != nullptr) {
    const absl::StatusOr<bool> empty = copier_->IsEmpty();
    if (!empty.ok() || *empty) return empty.status();
  } else {
    const absl::StatusOr<uint64_t> keys = CountKeys(1);
    if (!keys.ok() || *keys == 0) return keys.status();
    note = ReadUnfinishedKey();
  }
  if (!note.ok()) return note.status();
  if (name_ == api::kIdempotencyCollection) {
    return absl::FailedPreconditionError(
        absl::StrCat("this cluster has idempotency keys of its own in '", name_,
                     "', which its programs need, and a restore overwrites nothing; name the other "
                     "collections with --collection, or use an empty cluster"));
  }
  const RestoreNote::Stage stage = RestoreNote::Parse(*note).stage;
  if (stage != RestoreNote::Stage::kRestoring && stage != RestoreNote::Stage::kAllLoaded) {
    return absl::FailedPreconditionError(absl::StrCat(
        "the collection '", name_,
        "' is not empty, and a restore overwrites nothing; use an empty cluster, drop the "
        "collection, or restore it under another name with --collection and --into"));
  }
  return absl::FailedPreconditionError(
      absl::StrCat("the collection '", name_,
                   "' holds an unfinished restore that did not close it, so clients may have "
                   "written there, and a restore overwrites nothing; restore it under another "
                   "name with --into, and put that in its place with `rasputin collection swap`"));
}

absl::StatusOr<uint64_t> RestoreTarget::CountKeys(uint64_t limit) const {
  kv::v1::ScanRequest scan;
  scan.set_collection(api::ServedName(collection_));
  // A count with a limit reads the keys, which also works below cluster version 16.
  scan.set_limit(limit == 0 ? uint64_t{1} << 62 : limit);
  scan.set_each_page(true);  // A seal or the closing keeps the writers out wherever that matters.
  return cluster_->client.Count(scan);
}

absl::StatusOr<std::string> RestoreTarget::ReadUnfinishedKey() const {
  kv::v1::GetRequest get;
  get.set_collection(name_);
  get.set_key(kUnfinishedKey);
  const auto found = cluster_->client.Get(get);
  if (!found.ok()) return found.status();
  return found->value();
}

absl::Status RestoreTarget::Seal() {
  if (!IsOpen() || KeepsUsers()) return absl::OkStatus();
  collection_.set_sealed(true);  // A call that fails may have begun to seal it.
  const auto seal = cluster_->backups.Seal(collection_);
  if (!seal.ok()) return seal.status();
  collection_.set_seal(seal->seal());
  return CheckEmpty();
}

// A kv collection gets no note.
std::string RestoreTarget::NoteAt(RestoreNote::Stage stage) const {
  return copier_ == nullptr ? "" : RestoreNote{stage, std::nullopt, origin_, options_.loss}.Text();
}

// Partitions, levels and resource attributes belong to the data, so they are always restored.
CollectionOptions RestoreTarget::FinalOptions() const {
  const CollectionOptions& saved = saved_options_;
  const CollectionOptions present =
      collection_.ready() ? collection_.options() : CollectionOptions();
  CollectionOptions options = options_.with_options ? saved : present;
  options.set_partitions(saved.partitions());
  *options.mutable_levels() = saved.levels();
  *options.mutable_resource_attributes() = saved.resource_attributes();
  // A keyspace that exists keeps its port.
  if (saved.has_keyspace()) {
    options.mutable_keyspace()->set_slot_number(
        collection_.ready() ? present.keyspace().slot_number() : slot_);
    if (!options_.into.empty())
      *options.mutable_keyspace()->mutable_client_urls() = present.keyspace().client_urls();
  }
  // The retention of a keyspace removes only replaced values, which no restore brings back.
  if (!options_.with_retention && saved_->collection().type() != type::v1::COLLECTION_TYPE_ETCD) {
    options.clear_retention_ms();
    options.clear_retention_bytes();
    for (type::v1::Level& level : *options.mutable_levels()) level.clear_keep_ms();
  }
  options.set_restore_note(NoteAt(RestoreNote::Stage::kRestored));
  return options;
}

// The history begins after the replay, whose states the saved cluster never had. Until then
// nothing may be refused, lost, trimmed or rolled up.
CollectionOptions RestoreTarget::OptionsWhileLoading() const {
  CollectionOptions options = FinalOptions();
  for (type::v1::Level& level : *options.mutable_levels()) level.clear_keep_ms();
  options.set_restore_note(NoteAt(RestoreNote::Stage::kRestoring));
  if (!options_.with_options) return options;
  options.clear_history_retention_ms();
  options.clear_real_time_order();
  options.clear_durability();
  options.clear_quota_bytes();
  options.clear_retention_ms();
  options.clear_retention_bytes();
  return options;
}

absl::Status RestoreTarget::Begin(const std::set<uint32_t>& reserved_slots,
                                  uint64_t saved_cluster) {
  const bool is_in_place = KeepsUsers();
  absl::Status status =
      is_in_place ? absl::OkStatus() : CreateInFreeSlot(reserved_slots, saved_cluster);
  if (!status.ok()) return status;
  is_begun_ = true;
  was_async_ = collection_.options().durability() == type::v1::DURABILITY_ASYNC;
  if (is_in_place) status = BeginInPlace();
  if (!status.ok() || copier_ == nullptr) return status;
  copier_->Rename(api::ServedName(collection_));
  return copier_->BeginLoad();
}

absl::Status RestoreTarget::CreateClosed() {
  service::CreateClosedCollectionRequest request;
  request.set_name(name_);
  request.set_type(saved_->collection().type());
  *request.mutable_options() = OptionsWhileLoading();
  request.set_replaces(collection_.id());
  request.set_seal(collection_.seal());
  const absl::StatusOr<type::v1::Collection> created = cluster_->backups.CreateClosed(request);
  if (api::IsBecause(created.status(), api::Reason::kNoSuchLabels)) {
    return absl::FailedPreconditionError(absl::StrCat(
        created.status().message(), "; to do without the labels, restore with --without-options"));
  }
  if (created.ok()) collection_ = *created;
  return created.status();
}

// Clients know a keyspace only by its port. So it gets the saved one even without options, and
// never one at which the clients of another saved keyspace may be waiting.
absl::Status RestoreTarget::CreateInFreeSlot(const std::set<uint32_t>& reserved_slots,
                                             uint64_t saved_cluster) {
  const uint32_t own = saved_->collection().options().keyspace().slot_number();
  if (own == 0 || collection_.ready()) return CreateClosed();
  // The user may not see all keyspaces, so only an attempt tells whether a slot is free.
  absl::Status status;
  const auto is_taken = [&](uint32_t slot) {
    slot_ = slot;
    status = CreateClosed();
    return api::IsBecause(status, api::Reason::kSlotTaken);
  };
  const bool needs_own = options_.with_options && options_.into.empty();
  if (name_ == saved_->collection().name() && (!is_taken(own) || needs_own)) return status;
  // A cluster for checking a copy has no such clients, and may have only one port.
  const auto cluster = cluster_->admin.GetStatus();
  if (!cluster.ok() && !absl::IsPermissionDenied(cluster.status())) return cluster.status();
  const bool takes_any =
      !options_.into.empty() && cluster.ok() && cluster->cluster_id() != saved_cluster;
  uint32_t slot = 1;
  while ((!takes_any && slot != own && reserved_slots.contains(slot)) || is_taken(slot)) ++slot;
  return status;
}

absl::Status RestoreTarget::BeginInPlace() {
  const CollectionOptions before = collection_.options();
  const CollectionOptions options = OptionsWhileLoading();
  absl::Status status =
      collection_.sealed() ? cluster_->backups.Open({collection_}) : absl::OkStatus();
  if (status.ok()) status = SetOptions(options);
  // A keyspace that was there gets its replicas before its data.
  if (status.ok() && options_.with_options &&
      (options.replication_factor() > 1 || !options.placement().required_labels().empty())) {
    status = AwaitPlacement(&cluster_->admin, name_, options);
    // Only a restore that moves replicas itself needs the permission to look at them.
    const bool had_them = before.replication_factor() == options.replication_factor() &&
                          MessageDifferencer::Equivalent(before.placement(), options.placement());
    if (had_them && absl::IsPermissionDenied(status)) status = absl::OkStatus();
  }
  return status;
}

absl::Status RestoreTarget::SetOptions(const CollectionOptions& options) {
  if (MessageDifferencer::Equivalent(options, collection_.options())) return absl::OkStatus();
  admin::v1::UpdateCollectionRequest request;
  request.set_name(api::ServedName(collection_));
  *request.mutable_options() = options;
  // The collection holds only what the backup has too, and the restore has said what will age out.
  request.set_allow_deletion(true);
  const auto found = cluster_->admin.GetCollection(name_);
  if (!found.ok()) return found.status();
  if (found->collection().id() == collection_.id()) {
    request.set_basis(found->basis());
    KeepUpdatedOptions(collection_.options(), found->collection().options(),
                       request.mutable_options());
    request.mutable_options()->set_restore_note(options.restore_note());
  }
  const auto updated = cluster_->admin.UpdateCollection(request);
  if (updated.ok()) *collection_.mutable_options() = updated->collection().options();
  return updated.status();
}

absl::Status RestoreTarget::CheckCount(uint64_t least, uint64_t most) {
  using Counted = absl::StatusOr<std::optional<uint64_t>>;
  const Counted count = copier_ == nullptr ? Counted(CountKeys(0)) : copier_->Count();
  if (!count.ok()) return count.status();
  const uint64_t found = count->value_or(least);
  if (found >= least && found <= most) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "the collection '", name_, "' has ", found, " keys or objects, but the restore has written ",
      found < least ? "at least " : "at most ", found < least ? least : most,
      "; see `rasputin doctor`"));
}

absl::StatusOr<uint64_t> RestoreTarget::Finish(uint64_t checkpoint, uint64_t revision_min) {
  absl::Status status = copier_ == nullptr ? absl::OkStatus() : copier_->LoadRest();
  if (status.ok()) status = SetOptions(FinalOptions());
  if (!status.ok()) return status;
  if (copier_ != nullptr) return copier_->EndLoad(checkpoint, revision_min);
  return 0;
}

}  // namespace rasputin::client::backup
