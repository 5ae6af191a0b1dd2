// See restore.h.
//
// A restore writes the rows, and then replays the changes.

#include "client/cli/backup/restore.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "api/restores/closed_name.h"
#include "api/restores/restore_note.h"
#include "client/bulk_writer.h"
#include "client/cli/archive/pruning.h"
#include "client/cli/archive/threads.h"
#include "client/cli/backup/holes.h"
#include "client/cli/backup/idempotency_collection.h"
#include "client/cli/backup/keyspace_client.h"
#include "client/cli/backup/legacy_samples.h"
#include "client/cli/backup/restore_point.h"
#include "client/cli/backup/restore_target.h"
#include "client/cli/backup/retention_forecast.h"
#include "client/versions.h"

namespace rasputin::client::backup {
namespace {

using Clock = std::chrono::steady_clock;

constexpr size_t kRestoredTogetherMax = 1024;
// Few collections are restored one after the other, because each can keep the cluster busy.
constexpr size_t kTargetsPerThread = 32;
constexpr size_t kRestoreThreadsMax = 8;
// The threads share their counts once for this many records.
constexpr uint64_t kRecordsPerReport = 256;

uint32_t SlotOf(const type::v1::Collection& collection) {
  return collection.options().keyspace().slot_number();
}

// [T-29] The waiter of a lock is always left out, because it would keep its place in the queue for
// ever. Its keys are those of kv/format/waiter_key.h, which never change.
bool GoesWithLease(const Record& record, const RestoreOptions& options) {
  const uint64_t lease = record.lease_id();
  if (lease == 0 || !options.with_leased_keys) return lease != 0;
  const size_t last_zero = record.key().rfind('\0');
  if (last_zero == std::string::npos) return false;
  const std::string end = record.key().substr(last_zero + 1);
  return end == absl::StrCat("lease/", lease) ||
         (end.starts_with("queue/") &&
          end.ends_with(absl::StrCat(absl::Hex(~lease, absl::kZeroPad16))));
}

// What a restore has written to one collection.
struct LoadTally {
  // Without changes and expiry, the bounds of its keys or objects are exact.
  void AddToBounds(const Record& record, bool is_row) {
    if (!record.deleted() && !record.position().empty()) return;
    const bool lasts = !record.deleted() && record.expires() == 0;
    if (!record.deleted()) ++most;
    if (is_row && lasts && record.key() != last_row) ++least;
    if (is_row) last_row = record.key();
    if ((!is_row || IsHole(record)) && !lasts && least > 0) --least;
  }

  uint64_t least = 0;
  uint64_t most = 0;
  std::string last_row;
  // See Restored.
  uint64_t written = 0;
  uint64_t expired = 0;
  uint64_t leased = 0;
};

class Restorer final : public RestoreSteps {
 public:
  Restorer(const ClientOptions& cluster, const BackupReader& reader, const RestoreOptions& options,
           const std::map<std::string, const SavedCollection*>& chosen, Restored* result)
      : reader_(reader),
        options_(options),
        result_(result),
        cluster_(cluster),
        threads_(std::min(1 + chosen.size() / kTargetsPerThread, kRestoreThreadsMax)) {
    together_.cluster_id = reader.manifest().cluster_id();
    replay_.at = result->checkpoint;
    replay_.base = &reader.BaseFor(result->checkpoint);
    for (const SavedCollection& saved : reader.manifest().collections()) {
      if (saved.absent_at() < result->checkpoint &&
          (!saved.dropped() || result->checkpoint <= LastMention(saved)))
        saved_slots_.insert(SlotOf(saved.collection()));
    }
    for (const auto& [name, saved] : chosen) {
      targets_.push_back(std::make_unique<RestoreTarget>(
          &cluster_, &options, name, saved, result->checkpoint,
          absl::StrCat(saved->collection().name(), " of backup ", RowsAt(*saved), " at ",
                       result->checkpoint)));
      replay_.collections.push_back(saved);
    }
  }

  absl::Status CheckAll() override {
    const auto inspect = [this](size_t i) { return targets_[i]->Inspect(); };
    absl::Status status = cluster_.CheckNodesForRestore();
    if (status.ok()) status = ForEach(inspect);
    if (status.ok()) status = Check();
    // Checking the files may have taken long, and has shown whether a keyspace gets users.
    return status.ok() ? ForEach(inspect) : status;
  }

  absl::Status LoadClosed() override {
    absl::Status status = ForEach([this](size_t i) { return targets_[i]->Seal(); });
    // [T-97] Nodes trust restored idempotency keys only for collections with lower ids.
    for (const bool of_keys : {false, true}) {
      if (!status.ok()) break;
      status = ForEach([this, of_keys](size_t i) {
        const bool is_due = (targets_[i]->name() == kIdempotencyCollection) == of_keys;
        return is_due ? targets_[i]->Begin(saved_slots_, together_.cluster_id) : absl::OkStatus();
      });
    }
    result_->begun = std::any_of(targets_.begin(), targets_.end(),
                                 [](const auto& target) { return target->is_begun(); });
    if (!result_->begun) LiftSeals();
    return status.ok() ? LoadAll() : status;
  }

  std::vector<type::v1::Collection> Collections() const override {
    std::vector<type::v1::Collection> all;
    all.reserve(targets_.size());
    for (const auto& target : targets_) all.push_back(target->collection());
    return all;
  }

  absl::Status Run() {
    absl::Status status = CheckAll();
    if (options_.dry_run) return status;
    if (!status.ok()) LiftSeals();
    if (status.ok()) status = LoadClosed();
    return status.ok() ? cluster_.backups.Open(Collections()) : status;
  }

 private:
  absl::Status Read(const std::function<absl::Status(const Batch&)>& take,
                    DamagedCollections* damaged = nullptr) const {
    return options_.read ? options_.read(replay_, take, damaged)
                         : reader_.Read(replay_, take, damaged);
  }

  absl::Status ForEach(const std::function<absl::Status(size_t)>& step) {
    return InParallel(targets_.size(), threads_, step);
  }

  uint64_t RowsAt(const SavedCollection& saved) const {
    return VersionOfRows(saved, *replay_.base);
  }

  // This includes the seals of an earlier attempt.
  void LiftSeals() {
    for (const auto& target : targets_) {
      if (!target->collection().sealed()) continue;
      const absl::Status status = cluster_.backups.Open({target->collection()});
      if (status.ok() || absl::IsPermissionDenied(status)) continue;
      options_.on_note(absl::StrCat(
          "the collection '", target->name(),
          "' may refuse its clients now; repeat the command, or see `rasputin doctor`"));
    }
  }

  // Reads all files, and says what the restore will leave out.
  absl::Status Check() {
    std::vector<RetentionForecast> forecasts;
    std::vector<LegacySamples> shown;
    std::vector<std::string> notes;
    for (const auto& target : targets_) {
      const type::v1::Collection& saved = target->saved().collection();
      // A backup does not know when the options changed during a pause, or before format 7.
      const bool may_be_foreign =
          !options_.with_options || result_->checkpoint < target->saved().complete_to();
      forecasts.emplace_back(saved.type(), target->FinalOptions(), may_be_foreign,
                             result_->checkpoint, options_.now_ms);
      shown.emplace_back(reader_.manifest(), target->saved(), *replay_.base, result_->checkpoint);
      notes.push_back(saved.options().restore_note());
    }
    const uint64_t total = reader_.RecordsOf(replay_);
    const auto survey = [&](const Batch& batch) {
      ItemCopier* const copier = targets_[batch.index]->copier();
      return batch.read([&](const Record* record) {
        options_.on_checked(++records_, total);
        forecasts[batch.index].Add(*record);
        shown[batch.index].Add(*record);
        if (copier != nullptr) {
          copier->Survey(*record);
        } else if (record->key() == kUnfinishedKey) {
          notes[batch.index] = record->value();
        }
        return absl::OkStatus();
      });
    };
    const auto compare = [&shown](const Batch& batch) {
      return batch.read([&](const Record* record) {
        shown[batch.index].Compare(*record);
        return absl::OkStatus();
      });
    };
    DamagedCollections damaged;
    absl::Status status = Read(survey, &damaged);
    if (status.ok() && std::ranges::any_of(shown, &LegacySamples::must_compare))
      status = Read(compare, &damaged);
    if (status.ok()) status = LeaveOut(damaged);
    if (status.ok()) status = CheckAging(&forecasts);
    replay_.collections.clear();
    for (size_t i = 0; status.ok() && i < targets_.size(); ++i) {
      if (targets_[i] == nullptr) continue;
      ItemCopier* const copier = targets_[i]->copier();
      if (copier != nullptr && shown[i].may_lack_batches()) copier->KeepSamples();
      if (copier != nullptr) status = copier->Plan(options_, result_);
      if (copier != nullptr && copier->was_closed()) {
        result_->left_out.push_back(WasClosedText(targets_[i]->saved().collection().name()));
        result_->incomplete = true;
        targets_[i].reset();
      } else if (status.ok()) {
        Announce(*targets_[i], notes[i], forecasts[i].Describe());
        shown[i].Report(result_);
      }
    }
    std::erase(targets_, nullptr);
    return targets_.empty()
               ? absl::FailedPreconditionError("nothing is restored; choose another restore point")
               : status;
  }

  // [T-108] Damage to the files of one collection does not keep the others from being restored.
  absl::Status LeaveOut(const DamagedCollections& damaged) {
    for (const auto& [index, damage] : damaged) {
      result_->left_out.push_back(absl::StrCat("the collection '",
                                               targets_[index]->saved().collection().name(),
                                               "' is not restored, because ", damage.message()));
      result_->incomplete = true;
    }
    if (damaged.size() == targets_.size()) return absl::DataLossError("nothing is restored");
    for (const auto& [index, damage] : damaged) targets_[index].reset();
    return absl::OkStatus();
  }

  // [T-107]
  absl::Status CheckAging(std::vector<RetentionForecast>* forecasts) const {
    bool is_grave = false;
    for (size_t i = 0; i < targets_.size() && !options_.accepts_aging; ++i) {
      const std::string aged = (*forecasts)[i].Describe();
      if (targets_[i] == nullptr || !(*forecasts)[i].IsGrave()) continue;
      options_.on_note(
          absl::StrCat("the collection '", targets_[i]->name(), "' would lose ", aged));
      is_grave = true;
    }
    if (!is_grave) return absl::OkStatus();
    return absl::FailedPreconditionError(
        "nothing was changed, because retention would remove saved data at once; add "
        "--without-retention to keep it, or --with-retention to let it go");
  }

  // `note` is what an earlier restore had left in the saved collection.
  void Announce(const RestoreTarget& target, const std::string& note, const std::string& aged) {
    const type::v1::Collection& saved = target.saved().collection();
    result_->collections.push_back(target.name());
    replay_.collections.push_back(&target.saved());
    if (target.name() == saved.name()) together_.saved_ids[saved.name()] = saved.id();
    if (!aged.empty()) options_.on_aged(target.name(), aged);
    if (api::RestoreNote::Parse(note).is_restoring()) {
      result_->incomplete = true;
      result_->left_out.push_back(
          absl::StrCat("the collection '", saved.name(),
                       "' was itself being restored when it was saved, SO IT MAY BE INCOMPLETE; "
                       "choose another restore point"));
    }
    if (saved.type() == type::v1::COLLECTION_TYPE_ETCD && saved.name() != target.name()) {
      options_.on_note(absl::StrCat("the keyspace '", target.name(),
                                    "' gets a port of its own, which certificates of '",
                                    saved.name(),
                                    "' DO NOT GUARD; unless the cluster has TLS, it serves in "
                                    "plaintext until the nodes have --etcd-tls=",
                                    target.name(), "=FOLDER"));
    }
  }

  absl::Status LoadAll() {
    txn::v1::SnapshotRequest request;
    request.add_intervals()->set_collection(api::ServedName(targets_[0]->collection()));
    request.set_hold_ms(1);
    const auto now = cluster_.client.Snapshot(request);
    if (!now.ok()) return now.status();
    cluster_ms_ = MsOfVersion(now->version());
    cluster_ms_at_ = Clock::now();

    tallies_.resize(targets_.size());
    replay_.threads = threads_;
    absl::Status status = Read([this](const Batch& batch) { return Load(batch); });
    if (status.ok())
      status = ForEach([this](size_t i) {
        return targets_[i]->CheckCount(tallies_[i].least, tallies_[i].most);
      });
    if (status.ok())
      status = ForEach([this](size_t i) { return Finish(targets_[i].get(), tallies_[i]); });
    return status;
  }

  uint64_t ClusterMs() const {
    return cluster_ms_ + (Clock::now() - cluster_ms_at_) / std::chrono::milliseconds(1);
  }

  absl::Status Finish(RestoreTarget* target, const LoadTally& tally) {
    const absl::StatusOr<uint64_t> revision =
        target->Finish(result_->checkpoint, options_.revision_min);
    if (!revision.ok()) return revision.status();
    const std::lock_guard<std::mutex> lock(mutex_);
    if (const std::string warning = LongRevisionText(target->name(), *revision); !warning.empty())
      options_.on_note(warning);
    if (const uint32_t slot = SlotOf(target->collection());
        slot != SlotOf(target->saved().collection())) {
      options_.on_note(
          absl::StrCat("the keyspace '", target->name(), "' has slot ", slot - 1,
                       ", and so ANOTHER PORT than the saved one; `rasputin collection describe ",
                       target->name(), "` shows it"));
    }
    result_->written += tally.written;
    result_->expired += tally.expired;
    result_->leased += tally.leased;
    return absl::OkStatus();
  }

  // Counts a record. One that is left out becomes a deletion, because it has replaced an older
  // value.
  void Sift(size_t index, Record* record) {
    const ItemCopier* const copier = targets_[index]->copier();
    const bool is_of_keys = targets_[index]->name() == kIdempotencyCollection;
    if (is_of_keys && !VouchesForRestored(record->value(), together_)) record->clear_value();
    const bool expired = record->expires() != 0 &&
                         (record->expires() <= result_->checkpoint ||
                          (copier == nullptr && MsOfVersion(record->expires()) <= ClusterMs()));
    const bool leased = copier == nullptr && GoesWithLease(*record, options_);
    if (leased || expired) record->set_deleted(true);
    LoadTally& tally = tallies_[index];
    tally.AddToBounds(*record, record->version() <= RowsAt(targets_[index]->saved()));
    if (++(leased    ? tally.leased
           : expired ? tally.expired
                     : tally.written) %
            kRecordsPerReport !=
        1)
      return;
    const std::lock_guard<std::mutex> lock(mutex_);
    options_.on_loaded(std::min(loaded_, records_), records_);
    loaded_ += kRecordsPerReport;
  }

  kv::v1::BatchOperation OperationOf(Record* record) const {
    kv::v1::BatchOperation operation;
    if (record->deleted()) {
      operation.mutable_delete_()->set_key(record->key());
      return operation;
    }
    kv::v1::SetOperation* set = operation.mutable_set();
    set->set_key(record->key());
    set->set_value(std::move(*record->mutable_value()));
    if (record->expires() == 0) return operation;
    const uint64_t now_ms = ClusterMs();
    set->set_expires_after_ms(std::max(MsOfVersion(record->expires()), now_ms + 1) - now_ms);
    return operation;
  }

  absl::Status LoadItems(ItemCopier* copier, const Batch& batch) {
    RecordLanes lanes([copier](const NextRecord& next) { return copier->Load(next); });
    const absl::Status status = batch.read([&](Record* record) {
      Sift(batch.index, record);
      return copier->Feed(record, &lanes);
    });
    return lanes.Finish(status.ok() ? copier->Drain(&lanes) : status);
  }

  absl::Status Load(const Batch& batch) {
    const RestoreTarget& target = *targets_[batch.index];
    if (batch.records == 0) return absl::OkStatus();
    if (target.copier() != nullptr) return LoadItems(target.copier(), batch);
    BulkOptions bulk;
    bulk.collection = api::ServedName(target.collection());
    bulk.waits_for_quorum = target.was_async();
    bulk.operations_max = kRestoredTogetherMax;
    bulk.under_way_max = std::min<uint64_t>(bulk.under_way_max, batch.records);
    BulkWriter writer(&cluster_.client, bulk);
    const auto or_refusal = [&](const absl::Status& sent) {
      const std::vector<BulkWriter::Refusal> refusals = writer.TakeRefusals();
      return refusals.empty() ? sent : refusals[0].status;
    };
    const absl::Status status = batch.read([&](Record* record) {
      Sift(batch.index, record);
      return or_refusal(writer.Add(OperationOf(record), 0));
    });
    return status.ok() ? or_refusal(writer.Finish()) : status;
  }

  const BackupReader& reader_;
  const RestoreOptions& options_;
  Restored* const result_;
  Cluster cluster_;
  const size_t threads_;
  std::vector<std::unique_ptr<RestoreTarget>> targets_;
  std::vector<LoadTally> tallies_;
  Replay replay_;  // Its collections are those of the targets.
  RestoredTogether together_;
  std::set<uint32_t> saved_slots_;  // Keyspaces had these at the restore point.
  uint64_t records_ = 0;
  std::mutex mutex_;  // It guards the next one and the result.
  uint64_t loaded_ = 0;
  // Expiry goes by the cluster's clock, since that of this machine may be wrong.
  uint64_t cluster_ms_ = 0;
  Clock::time_point cluster_ms_at_;
};

}  // namespace

std::unique_ptr<RestoreSteps> NewRestoreSteps(
    const ClientOptions& cluster, const BackupReader& reader, const RestoreOptions& options,
    const std::map<std::string, const SavedCollection*>& chosen, Restored* result) {
  return std::make_unique<Restorer>(cluster, reader, options, chosen, result);
}

absl::Status Restore(const ClientOptions& cluster, const BackupReader& reader,
                     const RestoreOptions& options, Restored* result) {
  const absl::StatusOr<uint64_t> checkpoint = ChooseCheckpoint(reader, options);
  if (!checkpoint.ok()) return checkpoint.status();
  result->checkpoint = *checkpoint;
  const auto chosen = ChooseCollections(reader.manifest(), options, result);
  if (!chosen.ok()) return chosen.status();
  const auto has_keys = [](const SavedCollection& saved) {
    return saved.collection().name() == kIdempotencyCollection;
  };
  const auto& saved = reader.manifest().collections();
  if (!options.collections.empty() && options.into.empty() &&
      !chosen->contains(kIdempotencyCollection) &&
      std::any_of(saved.begin(), saved.end(), has_keys)) {
    options.on_note(absl::StrCat(
        "the idempotency keys are not restored, so a cluster that lacks them executes a repeated "
        "write again; for a new cluster, add ",
        kIdempotencyCollection, " to --collection"));
  }
  return Restorer(cluster, reader, options, *chosen, result).Run();
}

}  // namespace rasputin::client::backup
