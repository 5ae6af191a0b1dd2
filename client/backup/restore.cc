// See restore.h.
//
// A restore writes the rows, and then replays the changes. The last record of a key decides its
// state, so doing all of it again over a partial result gives the same.

#include "client/backup/restore.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "client/admin.h"
#include "client/backup/item_copier.h"
#include "client/backup/placement_wait.h"
#include "client/backup/record_file.h"
#include "client/backup/record_lanes.h"
#include "client/backup/retention_forecast.h"
#include "client/bulk_writer.h"
#include "client/versions.h"
#include "google/protobuf/util/message_differencer.h"

namespace rasputin::client::backup {
namespace {

using Clock = std::chrono::steady_clock;
using type::v1::CollectionOptions;

struct Target {
  const SavedCollection* saved = nullptr;
  std::optional<CollectionOptions> options;  // Those in the cluster, if the collection exists.
  uint64_t unfinished_version = 0;           // The version of kUnfinishedKey, or 0.
  // A backup of an unfinished restore has that key itself. It is written last.
  std::optional<std::string> saved_unfinished;
  bool was_async = false;  // Nodes may still answer its writes early.
  // These are for the other types than kv.
  std::shared_ptr<ItemCopier> copier;
  bool loaded = false;  // An earlier attempt has finished this collection, at the same mark.
};
using Targets = std::map<std::string, Target>;  // The key is the name in the cluster.

absl::Status CheckFiles(const std::string& folder, const SavedCollection& saved, uint64_t at,
                        const std::function<void(const Record&)>& on_record) {
  uint64_t reached = 0;
  absl::Status status = ReadCollection(folder, saved, at, [&](const Record* record) {
    on_record(*record);
    reached = record->version();
    return absl::OkStatus();
  });
  if (!absl::IsDataLoss(status) || reached <= saved.version) return status;
  return absl::DataLossError(
      absl::StrCat(status.message(), ", or restore with --at ", MarkText(reached - 1)));
}

absl::StatusOr<Targets> Choose(const Manifest& manifest, const RestoreOptions& options, uint64_t at,
                               std::map<std::string, uint64_t>* dropped) {
  const std::vector<std::string>& names = options.collections;
  Targets targets;
  for (const SavedCollection& saved : manifest.collections) {
    const std::string& name = saved.collection.name();
    if (!names.empty() && std::count(names.begin(), names.end(), name) == 0) continue;
    if (at <= saved.absent_at) continue;
    if (at > saved.complete_to) {
      (*dropped)[name] = saved.complete_to;
      continue;
    }
    if (at < saved.version) {
      return absl::FailedPreconditionError(absl::StrCat(
          "the collection '", name,
          "' was created about then, and was not saved yet; choose a restore point up to ",
          MarkText(saved.absent_at), " or from ", MarkText(saved.version)));
    }
    targets[name].saved = &saved;
    dropped->erase(name);
  }
  for (const std::string& name : names) {
    if (targets.count(name) != 0) continue;
    if (dropped->count(name) != 0) {
      return absl::FailedPreconditionError(DroppedText(name, dropped->at(name)));
    }
    return absl::FailedPreconditionError(
        absl::StrCat("the backup has no collection '", absl::CEscape(name), "' at restore point ",
                     MarkText(at), "; `rasputin verify-backup` lists what it has"));
  }
  if (targets.empty()) {
    return absl::FailedPreconditionError(
        "all collections were dropped by then; choose an earlier restore point with --at");
  }
  if (options.into.empty()) return targets;
  if (targets.size() == 1 && dropped->empty()) {
    return Targets{{options.into, targets.begin()->second}};
  }
  return absl::FailedPreconditionError(
      "--into renames one collection; choose it with --collection");
}

absl::Status NotEmpty(const std::string& name) {
  return absl::FailedPreconditionError(absl::StrCat(
      "the collection '", name,
      "' is not empty, and a restore overwrites nothing; use an empty cluster, drop the "
      "collection, or restore it under another name with --collection and --into"));
}

// Compares what no update can change.
bool HasSameShape(const type::v1::Collection& a, const type::v1::Collection& b) {
  const auto same_cells = [](const type::v1::Level& x, const type::v1::Level& y) {
    return x.interval_ms() == y.interval_ms() && x.buckets_joined() == y.buckets_joined();
  };
  return a.type() == b.type() && a.options().partitions() == b.options().partitions() &&
         std::equal(a.options().levels().begin(), a.options().levels().end(),
                    b.options().levels().begin(), b.options().levels().end(), same_cells);
}

class Restorer {
 public:
  Restorer(const ClientOptions& cluster, const RestoreOptions& options, Targets targets,
           Restored* result)
      : options_(options),
        targets_(std::move(targets)),
        result_(result),
        client_(cluster),
        admin_(cluster) {
    for (auto& [name, target] : targets_) {
      records_ += RecordsOf(*target.saved, result_->mark);
      if (const auto make = CopierOf(target.saved->collection.type()))
        target.copier = make(cluster, name);
    }
  }

  absl::Status Run() {
    absl::Status status = InspectAll();
    if (status.ok()) status = ForEach(&Restorer::Check);
    // Checking the files may have taken long, and has shown whether a keyspace gets users.
    if (status.ok()) status = InspectAll();
    if (options_.dry_run) return status;
    if (status.ok()) status = ForEach(&Restorer::Create);
    if (status.ok()) status = SetUnfinished(true);
    result_->begun = status.ok();
    if (status.ok()) status = ForEach(&Restorer::Load);
    if (status.ok()) status = ForEach(&Restorer::FinishItems);
    if (status.ok()) status = SetUnfinished(false);
    return status;
  }

 private:
  absl::Status ForEach(absl::Status (Restorer::*step)(const std::string&, Target*)) {
    for (auto& [name, target] : targets_) {
      if (absl::Status status = (this->*step)(name, &target); !status.ok()) return status;
    }
    return absl::OkStatus();
  }

  // The value of kUnfinishedKey, or the note, is this text and the mark.
  static std::string OriginOf(const Target& target, absl::string_view verb = "restoring") {
    return absl::StrCat(verb, " ", target.saved->collection.name(), " of backup ",
                        target.saved->version, " at ");
  }

  absl::Status Check(const std::string& name, Target* target) {
    result_->collections.push_back(name);
    RetentionForecast forecast(target->saved->collection.type(), FinalOptions(*target),
                               result_->mark, options_.now_ms);
    absl::Status status =
        CheckFiles(options_.folder, *target->saved, result_->mark, [&](const Record& record) {
          options_.on_checked(++checked_, records_);
          if (options_.with_retention) forecast.Add(record);
          if (target->copier != nullptr) target->copier->Survey(record);
        });
    if (status.ok() && target->copier != nullptr) status = target->copier->Plan(options_, result_);
    const std::string aged = forecast.Describe();
    if (status.ok() && !aged.empty()) options_.on_aged(name, aged);
    return status;
  }

  // A finished collection is only accepted if the restore broke off before it finished the others.
  absl::Status InspectAll() {
    resumes_ = false;
    absl::Status status = ForEach(&Restorer::Inspect);
    for (const auto& [name, target] : targets_) {
      if (target.loaded && !resumes_) status.Update(NotEmpty(name));
    }
    return status;
  }

  // Accepts a collection that is missing or empty, or that this restore can finish.
  absl::Status Inspect(const std::string& name, Target* target) {
    const auto found = admin_.GetCollection(name);
    if (!found.ok()) return absl::IsNotFound(found.status()) ? absl::OkStatus() : found.status();
    if (!HasSameShape(found->collection(), target->saved->collection)) {
      return absl::FailedPreconditionError(
          absl::StrCat("the collection '", name,
                       "' has another type, other partitions or other levels than the saved one; "
                       "drop it, or restore under another name with --collection and --into"));
    }
    if (!found->collection().ready()) return absl::OkStatus();
    target->options = found->collection().options();
    const absl::StatusOr<std::string> note = ReadNote(name, target);
    if (!note.ok()) return note.status();
    absl::string_view rest = *note;
    if (uint64_t mark = 0;
        absl::ConsumePrefix(&rest, OriginOf(*target)) && absl::SimpleAtoi(rest, &mark)) {
      resumes_ = true;
      // A later mark writes or deletes every key that an earlier one has written.
      if (mark <= result_->mark) return absl::OkStatus();
      return absl::FailedPreconditionError(absl::StrCat(
          "the collection '", name,
          "' holds an unfinished restore of a later restore point; finish it with --at ", mark,
          ", or restore elsewhere"));
    }
    const absl::StatusOr<bool> empty =
        target->copier == nullptr ? HasNoKeys(name) : target->copier->IsEmpty();
    if (!empty.ok() || *empty) return empty.status();
    target->loaded = target->copier != nullptr && *note == FinalNote(*target);
    return target->loaded ? absl::OkStatus() : NotEmpty(name);
  }

  absl::StatusOr<std::string> ReadNote(const std::string& name, Target* target) {
    if (target->copier != nullptr) {
      const absl::StatusOr<bool> loading = target->copier->IsLoading();
      if (!loading.ok()) return loading.status();
      // The final note is set before the load ends, so that no load is ever repeated after its end.
      absl::string_view mark = target->options->restore_note();
      if (*loading && absl::ConsumePrefix(&mark, OriginOf(*target, "restored"))) {
        return absl::StrCat(OriginOf(*target), mark);
      }
      return target->options->restore_note();
    }
    kv::v1::GetRequest get;
    get.set_collection(name);
    get.set_key(kUnfinishedKey);
    const auto unfinished = client_.Get(get);
    if (!unfinished.ok()) return unfinished.status();
    target->unfinished_version = unfinished->version();
    return unfinished->value();
  }

  absl::StatusOr<bool> HasNoKeys(const std::string& name) {
    kv::v1::ScanRequest scan;
    scan.set_collection(name);
    scan.set_limit(1);
    scan.set_keys_only(true);
    bool has_keys = false;
    const absl::Status scanned = client_.Scan(scan, [&](const auto&) { return has_keys = true; });
    if (!has_keys && !scanned.ok()) return scanned;
    return !has_keys;
  }

  std::string FinalNote(const Target& target) const {
    return absl::StrCat(OriginOf(target, "restored"), result_->mark);
  }

  // Partitions, levels and resource attributes belong to the data, so they are always restored.
  CollectionOptions FinalOptions(const Target& target) const {
    const CollectionOptions& saved = target.saved->collection.options();
    CollectionOptions options =
        options_.with_options ? saved : target.options.value_or(CollectionOptions());
    options.set_partitions(saved.partitions());
    *options.mutable_levels() = saved.levels();
    *options.mutable_resource_attributes() = saved.resource_attributes();
    // A keyspace that exists keeps its port, and a copy does not take that of the original.
    if (options.has_keyspace() && (target.options.has_value() || !options_.into.empty())) {
      const type::v1::KeyspaceOptions present =
          target.options.value_or(CollectionOptions()).keyspace();
      options.mutable_keyspace()->set_slot_number(present.slot_number());
      if (!options_.into.empty())
        *options.mutable_keyspace()->mutable_client_urls() = present.client_urls();
    }
    if (!options_.with_retention) {
      options.clear_retention_ms();
      options.clear_retention_bytes();
      for (type::v1::Level& level : *options.mutable_levels()) level.clear_keep_ms();
    }
    if (target.copier != nullptr) options.set_restore_note(FinalNote(target));
    return options;
  }

  // The history begins after the replay, whose states the saved cluster never had. Until then
  // nothing may be refused, lost, trimmed or rolled up.
  CollectionOptions OptionsWhileLoading(const Target& target) const {
    CollectionOptions options = FinalOptions(target);
    for (type::v1::Level& level : *options.mutable_levels()) level.clear_keep_ms();
    if (target.copier != nullptr)
      options.set_restore_note(absl::StrCat(OriginOf(target), result_->mark));
    if (!options_.with_options) return options;
    options.clear_history_retention_ms();
    options.clear_real_time_order();
    options.clear_durability();
    options.clear_quota_bytes();
    options.clear_retention_ms();
    options.clear_retention_bytes();
    return options;
  }

  absl::Status Create(const std::string& name, Target* target) {
    if (target->loaded) return absl::OkStatus();
    if (!target->options.has_value()) {
      admin::v1::CreateCollectionRequest request;
      request.set_name(name);
      request.set_type(target->saved->collection.type());
      *request.mutable_options() = OptionsWhileLoading(*target);
      const auto created = admin_.CreateCollection(request);
      if (absl::StrContains(created.status().message(), "no store has the labels")) {
        return absl::FailedPreconditionError(
            absl::StrCat(created.status().message(),
                         "; to do without the labels, drop it and restore with --without-options"));
      }
      if (!created.ok()) return created.status();
      target->options = created->collection().options();
    }
    if (absl::Status status = Place(name, target); !status.ok()) return status;
    target->was_async = target->options->durability() == type::v1::DURABILITY_ASYNC;
    // A quota that an earlier attempt has set would refuse kUnfinishedKey.
    if (target->copier == nullptr && target->unfinished_version == 0) return absl::OkStatus();
    const absl::Status status = SetOptions(name, OptionsWhileLoading(*target), target);
    // The clients of a keyspace must not find it empty while other collections are loaded.
    return status.ok() && target->copier != nullptr ? target->copier->BeginLoad() : status;
  }

  // A collection that was there, such as `default`, gets its replicas before its data.
  absl::Status Place(const std::string& name, Target* target) {
    const CollectionOptions& saved = target->saved->collection.options();
    const bool demands =
        saved.replication_factor() > 1 || !saved.placement().required_labels().empty();
    if (!options_.with_options || !demands) return absl::OkStatus();
    CollectionOptions options = *target->options;
    options.set_replication_factor(saved.replication_factor());
    *options.mutable_placement() = saved.placement();
    const bool had_them =
        google::protobuf::util::MessageDifferencer::Equivalent(options, *target->options);
    absl::Status status = SetOptions(name, options, target);
    if (status.ok()) status = AwaitPlacement(&admin_, name, options);
    // Only a restore that moves replicas itself needs the right to look at them.
    return had_them && absl::IsPermissionDenied(status) ? absl::OkStatus() : status;
  }

  absl::Status SetOptions(const std::string& name, const CollectionOptions& options,
                          Target* target) {
    if (google::protobuf::util::MessageDifferencer::Equivalent(options, *target->options)) {
      return absl::OkStatus();
    }
    admin::v1::UpdateCollectionRequest request;
    request.set_name(name);
    *request.mutable_options() = options;
    target->options = options;
    return admin_.UpdateCollection(request).status();
  }

  // Sets or removes kUnfinishedKey in all collections at once.
  absl::Status SetUnfinished(bool unfinished) {
    txn::v1::CommitRequest request;
    for (const auto& [name, target] : targets_) {
      if (target.copier != nullptr) continue;
      txn::v1::Comparison* unchanged = request.add_comparisons();
      unchanged->set_collection(name);
      unchanged->set_key(kUnfinishedKey);
      unchanged->set_version(target.unfinished_version);
      if (target.unfinished_version == 0) unchanged->set_absent(true);
      txn::v1::Operation* operation = request.add_operations();
      operation->set_collection(name);
      if (unfinished || target.saved_unfinished.has_value()) {
        operation->mutable_set()->set_key(kUnfinishedKey);
        operation->mutable_set()->set_value(
            unfinished ? absl::StrCat(OriginOf(target), result_->mark) : *target.saved_unfinished);
      } else {
        operation->mutable_delete_()->set_key(kUnfinishedKey);
      }
    }
    if (request.operations().empty()) return absl::OkStatus();
    const auto committed = client_.Commit(std::move(request));
    if (!committed.ok()) return committed.status();
    if (!committed->success()) {
      return absl::FailedPreconditionError(
          "another restore has written to the same collections, so they may hold old values; "
          "restore into empty ones, with one command at a time");
    }
    for (auto& [name, target] : targets_) target.unfinished_version = committed->version();
    cluster_ms_ = MsOfVersion(committed->version());
    cluster_ms_at_ = Clock::now();
    return absl::OkStatus();
  }

  // What had expired by the mark stays expired.
  void EndExpiry(Record* record) const {
    if (!options_.with_retention && record->expires() > result_->mark) record->clear_expires();
  }

  // A record that is left out becomes a deletion, because it has replaced an older value.
  kv::v1::BatchOperation OperationOf(Record* record) {
    EndExpiry(record);
    const uint64_t now_ms =
        cluster_ms_ + (Clock::now() - cluster_ms_at_) / std::chrono::milliseconds(1);
    const bool leased = record->lease_id() != 0 && !options_.with_leased_keys;
    const bool expired = record->expires() != 0 && (record->expires() <= result_->mark ||
                                                    MsOfVersion(record->expires()) <= now_ms);
    ++(leased ? result_->leased : expired ? result_->expired : result_->written);
    kv::v1::BatchOperation operation;
    if (record->deleted() || leased || expired) {
      operation.mutable_delete_()->set_key(record->key());
      return operation;
    }
    kv::v1::SetOperation* set = operation.mutable_set();
    set->set_key(record->key());
    set->set_value(std::move(*record->mutable_value()));
    if (record->expires() != 0) set->set_expires_after_ms(MsOfVersion(record->expires()) - now_ms);
    return operation;
  }

  absl::Status LoadItems(const Target& target) {
    ItemCopier* const copier = target.copier.get();
    RecordLanes lanes([copier](const NextRecord& next) { return copier->Load(next); });
    return lanes.Finish(
        ReadCollection(options_.folder, *target.saved, result_->mark, [&](Record* record) {
          options_.on_loaded(++loaded_, records_);
          EndExpiry(record);
          const bool expired = record->expires() != 0 && record->expires() <= result_->mark;
          const bool leased =
              record->lease_id() != 0 && !options_.with_leased_keys && !copier->KeepsLeases();
          ++(leased ? result_->leased : expired ? result_->expired : result_->written);
          if (leased || expired) record->set_deleted(true);
          const uint64_t lane = copier->LaneOf(*record);
          return lanes.Add(lane, std::move(*record));
        }));
  }

  absl::Status FinishItems(const std::string& name, Target* target) {
    if (target->copier == nullptr) return absl::OkStatus();
    const absl::Status status = SetOptions(name, FinalOptions(*target), target);
    return status.ok() && !target->loaded ? target->copier->EndLoad(result_->mark) : status;
  }

  absl::Status Load(const std::string& name, Target* target) {
    if (target->loaded) loaded_ += RecordsOf(*target->saved, result_->mark);
    if (target->copier != nullptr) return target->loaded ? absl::OkStatus() : LoadItems(*target);
    absl::Status status = SetOptions(name, OptionsWhileLoading(*target), target);
    if (!status.ok()) return status;
    BulkOptions bulk;
    bulk.collection = name;
    bulk.waits_for_quorum = target->was_async;
    BulkWriter writer(&client_, bulk);
    const auto or_refusal = [&](const absl::Status& sent) {
      const std::vector<BulkWriter::Refusal> refusals = writer.TakeRefusals();
      return refusals.empty() ? sent : refusals[0].status;
    };
    status = ReadCollection(options_.folder, *target->saved, result_->mark, [&](Record* record) {
      options_.on_loaded(++loaded_, records_);
      if (record->key() != kUnfinishedKey) return or_refusal(writer.Add(OperationOf(record), 0));
      target->saved_unfinished = record->value();
      if (record->deleted()) target->saved_unfinished.reset();
      return absl::OkStatus();
    });
    if (status.ok()) status = or_refusal(writer.Finish());
    if (status.ok()) status = SetOptions(name, FinalOptions(*target), target);
    return status;
  }

  const RestoreOptions& options_;
  Targets targets_;
  Restored* const result_;
  Client client_;
  Admin admin_;
  // These count the records of all targets.
  uint64_t records_ = 0;
  uint64_t checked_ = 0;
  uint64_t loaded_ = 0;
  bool resumes_ = false;  // Some collection holds an unfinished restore.
  // Expiry goes by the cluster's clock, since that of this machine may be wrong.
  uint64_t cluster_ms_ = 0;
  Clock::time_point cluster_ms_at_;
};

}  // namespace

absl::Status ReadCollection(const std::string& folder, const SavedCollection& saved, uint64_t at,
                            const std::function<absl::Status(Record*)>& take) {
  absl::Status rows = ReadRecords(saved.RowsPath(folder), saved.rows, UINT64_MAX, take);
  if (!rows.ok() || at == saved.version) return rows;
  return ReadRecords(saved.ChangesPath(folder), saved.changes, at, take);
}

uint64_t RecordsOf(const SavedCollection& saved, uint64_t at) {
  return saved.rows.records + (at == saved.version ? 0 : saved.changes.records);
}

absl::StatusOr<uint64_t> ChooseMark(const Manifest& manifest, uint64_t at) {
  if (at == 0) return manifest.last_mark;
  // A date names the start of a millisecond. That of the first or the last mark means the mark.
  for (const uint64_t mark : {manifest.last_mark, manifest.first_mark}) {
    if (at == VersionAtMs(MsOfVersion(mark))) return mark;
  }
  if (at < manifest.first_mark || at > manifest.last_mark) {
    return absl::FailedPreconditionError(absl::StrCat(
        "the backup does not reach to ", MarkText(at), "; choose a restore point from ",
        MarkText(manifest.first_mark), " to ", MarkText(manifest.last_mark)));
  }
  return at;
}

std::string DroppedText(const std::string& name, uint64_t last_mark) {
  return absl::StrCat("the collection '", name,
                      "' is not restored, because it was dropped at some time after ",
                      DateOf(last_mark), "; to get its state of then, use --collection ", name,
                      " --at ", last_mark);
}

absl::StatusOr<Manifest> Verify(const std::string& folder, const OnRecord& on_checked) {
  absl::StatusOr<Manifest> manifest = ReadManifest(folder);
  if (!manifest.ok()) return manifest;
  uint64_t done = 0;
  uint64_t total = 0;
  for (const SavedCollection& saved : manifest->collections) total += RecordsOf(saved, UINT64_MAX);
  const auto count = [&](const Record&) { on_checked(++done, total); };
  for (const SavedCollection& saved : manifest->collections) {
    if (absl::Status sound = CheckFiles(folder, saved, UINT64_MAX, count); !sound.ok())
      return sound;
  }
  return manifest;
}

absl::Status Restore(const ClientOptions& cluster, const RestoreOptions& options,
                     Restored* result) {
  const absl::StatusOr<Manifest> manifest = ReadManifest(options.folder);
  if (!manifest.ok()) return manifest.status();
  const absl::StatusOr<uint64_t> mark = ChooseMark(*manifest, options.at);
  if (!mark.ok()) return mark.status();
  result->mark = *mark;
  absl::StatusOr<Targets> targets = Choose(*manifest, options, result->mark, &result->dropped);
  if (!targets.ok()) return targets.status();
  return Restorer(cluster, options, *std::move(targets), result).Run();
}

}  // namespace rasputin::client::backup
