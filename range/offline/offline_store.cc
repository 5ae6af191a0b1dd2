// See offline_store.h.

#include "range/offline/offline_store.h"

#include <glog/logging.h>

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "consensus/core/configuration_codec.h"
#include "kv/engine/blob_values.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/command.h"
#include "kv/format/key.h"
#include "kv/format/range_row_kind.h"
#include "kv/history/history_start.h"
#include "kv/range_state/range_rows.h"
#include "kv/range_state/range_snapshot.h"
#include "range/meta/meta_collections.h"
#include "range/meta/meta_state.h"
#include "range/offline/log_outcome.h"
#include "range/offline/rehearsal.h"
#include "range/offline/revived_rows.h"
#include "range/replica/replica.h"
#include "range/startup/manifest.h"
#include "range/types/descriptor.h"
#include "range/types/formats.h"
#include "rasputin/storage/v1/lineage.pb.h"

namespace rasputin::range {
namespace {

using consensus::Configuration;
using consensus::Entry;
using consensus::HardState;
using consensus::Index;
using consensus::LogPosition;
using consensus::log::RangeAppend;
using consensus::log::SharedLog;
using storage::v1::ReplicaReport;
using storage::v1::StoreReport;
using storage::v1::SurvivorReport;

// Limits the turns that replay committed entries. Each turn replays at least one split.
constexpr int kTurnsMax = 100'000;
// The search for missing values pauses a little above this.
constexpr uint64_t kLackingKeysMax = 500;

// These ports drop all messages. Their time stands still, so that no replica campaigns.
class IsolatedPorts final : public Transport, public Observer, public Clock {
 public:
  explicit IsolatedPorts(const ClockReading& now) : now_(now) {}
  void Send(StoreId, std::vector<consensus::Message>) override {}
  void OnEvent(const consensus::Event&) override {}
  void OnDescriptor(const RangeDescriptor&, bool) override {}
  void OnLeader(RangeId, StoreId) override {}
  ClockReading Now() override { return now_; }

 private:
  const ClockReading now_;
};

absl::Status WriteNow(SharedLog* log) {
  while (std::unique_ptr<consensus::log::WriteJob> job = log->TakeWrite()) {
    if (absl::Status status = log->Execute(job.get()); !status.ok()) return status;
    log->FinishWrite(std::move(job));
  }
  return absl::OkStatus();
}

// An ingest makes all earlier writes durable. No range has the id 0, so this one changes nothing.
absl::Status FlushNow(kv::Engine* engine) {
  const std::string row = kv::RangeRowKey(0, kv::kDescriptorRow);
  const auto staged = engine->NewIngest({kv::KeySpan{row, row + '\0'}});
  return staged.ok() ? engine->Ingest(staged->get()) : staged.status();
}

}  // namespace

absl::StatusOr<std::unique_ptr<OfflineStore>> OfflineStore::Open(
    const StoreOptions& options, consensus::log::SegmentDirectory* directory, kv::Engine* engine,
    const ClockReading& now) {
  auto store = std::unique_ptr<OfflineStore>(new OfflineStore(options, directory, engine, now));
  absl::StatusOr<storage::v1::StoreManifest> manifest = Store::ReadManifest(directory);
  if (!manifest.ok()) return manifest.status();
  store->manifest_ = *std::move(manifest);
  if (absl::Status status = store->Commit({}); !status.ok()) return status;
  return store;
}

absl::Status OfflineStore::Commit(const std::map<RangeId, LogPosition>& positions) {
  // A store that opens takes all rows for durable, and so removes the logs of absorbed ranges.
  if (log_ != nullptr) {
    if (absl::Status status = FlushNow(engine_); !status.ok()) return status;
  }
  log_.reset();
  if (absl::Status status = Settle(positions); !status.ok()) return status;
  consensus::log::LogOptions log;
  log.store = StoreId(manifest_.store_id());
  log.segment_bytes = options_.log_segment_bytes;
  log.reserve_bytes = options_.log_reserve_bytes;
  recovered_ = {};
  absl::StatusOr<std::unique_ptr<SharedLog>> opened = SharedLog::Open(log, directory_, &recovered_);
  if (!opened.ok()) return opened.status();
  log_ = *std::move(opened);
  // The next steps rest on what was applied, so a crash must not take it back.
  return positions.empty() ? absl::OkStatus() : FlushNow(engine_);
}

// The child of a split may exist only in the log until its parent replays the split. So this opens
// the store and runs it until it can do nothing more without peers.
absl::Status OfflineStore::Settle(const std::map<RangeId, LogPosition>& committed) {
  const ClockReading& now = now_;
  IsolatedPorts isolated(now);
  // Time stands still here, so a replay must not pause between slices for an engine that stalls.
  StoreOptions unsliced = options_;
  unsliced.slice_rows = uint64_t{1} << 40;
  absl::StatusOr<std::unique_ptr<Store>> opened =
      Store::Open(unsliced, Ports{directory_, engine_, &isolated, &isolated, &isolated}, now);
  if (!opened.ok()) return opened.status();
  Store* store = opened->get();
  for (const auto& [range, position] : committed) store->ForceCommit(now, range, position);
  for (int turn = 0; turn < kTurnsMax; ++turn) {
    if (absl::Status status = store->RunTurn(now); !status.ok()) return status;
    const bool written = store->log()->HasPending();
    if (absl::Status status = WriteNow(store->log()); !status.ok()) return status;
    store->OnLogDurable(now, store->log()->durable());
    if (!written && store->NextDeadline() > now.boot) return absl::OkStatus();
  }
  return absl::InternalError("replaying the log does not come to an end");
}

absl::StatusOr<std::vector<RangeDescriptor>> OfflineStore::Descriptors() const {
  absl::StatusOr<std::vector<std::string>> rows = kv::ListDescriptors(*engine_);
  if (!rows.ok()) return rows.status();
  std::vector<RangeDescriptor> descriptors;
  for (const std::string& row : *rows) {
    RangeDescriptor descriptor;
    if (!descriptor.ParseFromString(row)) {
      return absl::DataLossError("a range descriptor in the engine does not parse");
    }
    if (FindStore(descriptor, StoreId(manifest_.store_id())) == nullptr) continue;
    descriptors.push_back(std::move(descriptor));
  }
  return descriptors;
}

absl::StatusOr<std::optional<ReplicaReport>> OfflineStore::Find(RangeId range) const {
  const auto row = engine_->Get(kv::RangeRowKey(range.value(), kv::kDescriptorRow));
  if (!row.ok()) return row.status();
  RangeDescriptor descriptor;
  CHECK(descriptor.ParseFromString(row->value_or(""))) << "the store has opened with it";
  if (FindStore(descriptor, StoreId(manifest_.store_id())) == nullptr)
    return std::optional<ReplicaReport>();
  absl::StatusOr<ReplicaReport> report = Report(descriptor);
  if (!report.ok()) return report.status();
  return std::optional(*std::move(report));
}

absl::StatusOr<ReplicaReport> OfflineStore::Report(const RangeDescriptor& descriptor) const {
  const RangeId range(descriptor.range_id());
  const auto applied = kv::ReadAppliedState(range.value(), *engine_);
  if (!applied.ok()) return applied.status();
  const auto known = recovered_.ranges.find(range);
  if (!applied->has_value() || known == recovered_.ranges.end()) {
    return absl::DataLossError(absl::StrCat("range ", range.value(), " is not in the log"));
  }
  const LogPosition last = log_->Last(range);
  ReplicaReport report;
  *report.mutable_range() = descriptor;
  report.set_replica_id(FindStore(descriptor, StoreId(manifest_.store_id()))->replica_id());
  report.set_term(std::max(known->second.hard_state.term, last.term).value());
  report.set_applied_index((*applied)->index);
  report.set_last_term(last.term.value());
  report.set_last_index(last.index.value());
  const auto outcome = PredictOutcome(report, *log_, engine_);
  if (!outcome.ok()) return outcome.status();
  *report.mutable_outcome() = *outcome;
  *report.mutable_members() = outcome->range().replicas();
  return report;
}

absl::StatusOr<StoreReport> OfflineStore::Inspect() const {
  StoreReport report;
  report.set_cluster_id(manifest_.cluster_id());
  report.set_store_id(manifest_.store_id());
  *report.mutable_forgotten_store_ids() = manifest_.forgotten_store_ids();
  const absl::StatusOr<std::vector<RangeDescriptor>> descriptors = Descriptors();
  if (!descriptors.ok()) return descriptors.status();
  for (const RangeDescriptor& descriptor : *descriptors) {
    absl::StatusOr<ReplicaReport> replica = Report(descriptor);
    if (!replica.ok()) return replica.status();
    *report.add_replicas() = *std::move(replica);
  }
  return report;
}

absl::StatusOr<std::vector<kv::Lock>> OfflineStore::ListLocks(
    const RangeDescriptor& descriptor) const {
  Rehearsal rehearsal(&descriptor, engine_);
  if (absl::Status status = rehearsal.Run(*log_); !status.ok()) return status;
  return rehearsal.Locks();
}

absl::StatusOr<uint64_t> OfflineStore::FindNewestVersion(const ReplicaReport& replica) const {
  const auto applied = kv::ReadAppliedState(replica.range().range_id(), *engine_);
  if (!applied.ok()) return applied.status();
  uint64_t newest = applied->has_value() ? (*applied)->version_floor : 0;
  const absl::Status read = VisitUnapplied(replica, *log_, [&newest](const Entry& entry) {
    if (entry.type != consensus::EntryType::kCommand) return absl::OkStatus();
    const absl::StatusOr<kv::Command> command = kv::DecodeCommand(entry.payload);
    if (command.ok()) newest = std::max(newest, command->version);
    return absl::OkStatus();
  });
  if (!read.ok()) return read;
  return newest;
}

absl::StatusOr<SurvivorReport> OfflineStore::Survey(bool with_leased_keys,
                                                    uint64_t lease_collection) const {
  const absl::StatusOr<StoreReport> plain = Inspect();
  if (!plain.ok()) return plain.status();
  SurvivorReport report;
  CHECK(report.ParseFromString(plain->SerializeAsString())) << "its fields are the first ones";
  report.set_lists_leased_keys(with_leased_keys);
  if (kv::BlobValues* blob = engine_->blob()) {
    while (blob->SeeksMissing() && blob->damaged_total() < kLackingKeysMax) {
      if (absl::Status status = blob->Run(blob->NextRun()); !status.ok()) return status;
    }
    for (std::string place; with_leased_keys;) {
      if (const auto read = blob->VerifyNext(&place); !read.ok()) return read.status();
      if (place.empty()) break;
    }
    report.set_lacks_values(blob->damaged_total() >= kLackingKeysMax);
    for (const kv::DamagedValue& value : blob->ListDamaged()) report.add_lacking_keys(value.key);
  }
  for (const auto& [key, note] : recovered_.notes) {
    if (storage::v1::Lineage lineage; lineage.ParseFromString(note) && lineage.count() != 0) {
      (*report.mutable_start_counts())[lineage.store_id()] = lineage.count();
    }
  }
  for (const ReplicaReport& replica : plain->replicas()) {
    Rehearsal rehearsal(&replica.range(), engine_);
    absl::Status status = rehearsal.Run(*log_);
    if (status.ok()) status = rehearsal.AddTo(&report);
    if (status.ok() && replica.range().collection_id() == lease_collection)
      status = rehearsal.AddLeaseRows(&report);
    if (!status.ok()) return status;
  }
  const auto tombstones = kv::ListTombstones(*engine_);
  if (!tombstones.ok()) return tombstones.status();
  for (const auto& [range, replica] : *tombstones) report.add_other_range_ids(range);
  const absl::StatusOr<std::vector<std::string>> rows = kv::ListAbsorbed(*engine_);
  if (!rows.ok()) return rows.status();
  for (const std::string& row : *rows) {
    storage::v1::AbsorbedRange absorbed;
    if (!absorbed.ParseFromString(row)) return absl::DataLossError("a merge's record is damaged");
    report.add_absorbed_range_ids(absorbed.range_id());
  }
  return report;
}

absl::StatusOr<bool> OfflineStore::HasHad(const RangeDescriptor& range) const {
  const auto absorbed = engine_->Get(kv::AbsorbedKey(range.range_id()));
  if (!absorbed.ok()) return absorbed.status();
  if (absorbed->has_value()) return true;
  const auto tombstones = kv::ListTombstones(*engine_);
  if (!tombstones.ok()) return tombstones.status();
  for (const auto& [id, replica] : *tombstones) {
    if (id == range.range_id() && replica >= range.replicas(0).replica_id()) return true;
  }
  const absl::StatusOr<std::vector<std::string>> rows = kv::ListDescriptors(*engine_);
  if (!rows.ok()) return rows.status();
  for (const std::string& row : *rows) {
    RangeDescriptor here;
    CHECK(here.ParseFromString(row)) << "the store has opened with it";
    if (here.range_id() == range.range_id() && here.generation() >= range.generation()) return true;
    if (here.range_id() != range.range_id() && !Overlaps(here, range)) continue;
    return absl::FailedPreconditionError(
        absl::StrCat("this store holds keys of range ", range.range_id(),
                     ", which the reports call lost: inspect all survivors again"));
  }
  return false;
}

// The log is changed first. Without it, the next start begins one for the range's first state.
absl::Status OfflineStore::MakeAnew(const NewRange& made) {
  const RangeDescriptor& descriptor = made.lost.range();
  const uint64_t id = descriptor.range_id();
  CHECK_EQ(descriptor.replicas(0).store_id(), manifest_.store_id());
  const absl::StatusOr<bool> had = HasHad(descriptor);
  if (!had.ok() || *had) return had.status();
  if (recovered_.ranges.erase(RangeId(id)) > 0) {
    RangeAppend append;
    append.range = RangeId(id);
    append.removed = true;
    log_->Append({std::move(append)});
    if (absl::Status status = WriteNow(log_.get()); !status.ok()) return status;
  }
  std::map<std::string, std::string> rows = made.rows;
  rows[kv::RangeRowKey(id, kv::kAppliedRow)] =
      kv::EncodeAppliedState({kFirstIndex, kFirstTerm, made.lost.version()});
  rows[kv::RangeRowKey(id, kv::kDescriptorRow)] = descriptor.SerializeAsString();
  rows[kv::RangeRowKey(id, kv::kHistoryStartRow)] =
      kv::HistoryStart::Pending(kv::HistoryStart::Cause::kMadeAnew).Encode();
  absl::StatusOr<std::unique_ptr<kv::EngineIngest>> staged =
      engine_->NewIngest(kv::SpansOf({id, descriptor.start_key(), descriptor.end_key()}));
  if (!staged.ok()) return staged.status();
  for (const auto& [key, value] : rows) {
    if (absl::Status status = (*staged)->Put(key, value); !status.ok()) return status;
  }
  return engine_->Ingest(staged->get());
}

absl::Status OfflineStore::KeepMember(const ReplicaReport& replica) {
  const consensus::Member self{ReplicaId(replica.replica_id()), StoreId(manifest_.store_id())};
  RangeAppend append;
  append.range = RangeId(replica.range().range_id());
  absl::Status read = VisitUnapplied(replica, *log_, [&](Entry entry) {
    bool is_rewritten = !append.entries.empty();
    if (entry.type == consensus::EntryType::kConfig) {
      absl::StatusOr<Configuration> members = consensus::DecodeConfiguration(entry.payload);
      if (!members.ok()) return members.status();
      if (members->Find(self.replica) == nullptr) {
        members->learners = {self};
        entry.payload = consensus::EncodeConfiguration(*members);
        is_rewritten = true;
      }
    }
    if (is_rewritten) append.entries.push_back(std::move(entry));
    return absl::OkStatus();
  });
  if (!read.ok() || append.entries.empty()) return read;
  log_->Append({std::move(append)});
  return WriteNow(log_.get());
}

absl::Status OfflineStore::Confine(const ReplicaReport& replica, const std::string& end_key,
                                   uint64_t fence) {
  CHECK_EQ(replica.applied_index(), replica.last_index()) << "an entry could write beyond the end";
  RangeDescriptor range = replica.range();
  std::vector<kv::KeySpan> spans;
  if (end_key != range.end_key()) {
    CHECK(Contains(range, end_key) && end_key != range.start_key());
    spans = kv::SpansOf({range.range_id(), end_key, range.end_key()});
    spans.pop_back();  // The range's own rows stay.
    range.clear_merge();
  }
  range.set_end_key(end_key);
  range.clear_frozen_by();
  range.set_fence(std::max(range.fence(), fence));
  const std::string row = kv::RangeRowKey(range.range_id(), kv::kDescriptorRow);
  spans.push_back({row, row + '\0'});
  absl::StatusOr<std::unique_ptr<kv::EngineIngest>> staged = engine_->NewIngest(std::move(spans));
  if (!staged.ok()) return staged.status();
  absl::Status status = (*staged)->Put(row, range.SerializeAsString());
  return status.ok() ? engine_->Ingest(staged->get()) : status;
}

absl::Status OfflineStore::RequireMarksOfLoss() {
  if (manifest_.format() >= kFencesVersion) return absl::OkStatus();
  return RecordVersions(directory_, kFencesVersion, VersionOrFirst(manifest_.cluster_version()));
}

absl::Status OfflineStore::Enter(const ReplicaReport& replica, const MissedRows& missed) {
  CHECK_EQ(replica.applied_index(), replica.last_index()) << "an entry could take one of the ids";
  kv::IndexedBatch batch(engine_);
  absl::Status status;
  for (const auto& [id, store] : missed.stores) status.Update(EnterMissedStore(store, &batch));
  std::map<uint64_t, type::v1::Collection> collections = missed.amended;
  collections.insert(missed.collections.begin(), missed.collections.end());
  for (const auto& [id, collection] : collections) {
    status.Update(meta::EnterMissedCollection(collection, &batch));
  }
  if (status.ok()) status = batch.Commit();
  return status.ok() ? FlushNow(engine_) : status;
}

absl::Status OfflineStore::Repair(const ReplicaReport& replica, const LeaseRepairs& leases) {
  CHECK_EQ(replica.applied_index(), replica.last_index()) << "an entry could undo the repair";
  const absl::Status status = RepairRows(replica.range(), leases, NowMs(), engine_);
  return status.ok() ? FlushNow(engine_) : status;
}

uint64_t OfflineStore::NowMs() const {
  return static_cast<uint64_t>(std::max<int64_t>(now_.wall_us / 1000, 0));
}

absl::Status OfflineStore::MakeLone(const ReplicaReport& replica) {
  const RangeId range(replica.range().range_id());
  Configuration lone;
  lone.voters = {{ReplicaId(replica.replica_id()), StoreId(manifest_.store_id())}};
  RangeAppend append;
  append.range = range;
  HardState hard_state;
  hard_state.term = consensus::Term(replica.term()).Next();
  hard_state.released_term = recovered_.ranges.at(range).hard_state.released_term;
  append.hard_state = hard_state;
  append.entries.push_back(
      {hard_state.term, Index(replica.last_index()).Next(), consensus::EntryType::kConfig,
       consensus::EncodeForcedConfiguration(lone, /*begins_history=*/true, NowMs())});
  recovered_.ranges.at(range).hard_state = hard_state;
  log_->Append({std::move(append)});
  return WriteNow(log_.get());
}

// The engine is changed first, as in Tombstones::DeleteState. The next start removes a log that a
// crash leaves behind.
absl::Status OfflineStore::Remove(const ReplicaReport& replica) {
  const RangeDescriptor& descriptor = replica.range();
  const RangeId range(descriptor.range_id());
  std::vector<kv::KeySpan> spans =
      kv::SpansOf({range.value(), descriptor.start_key(), descriptor.end_key()});
  const std::string tombstone = kv::TombstoneKey(range.value());
  spans.back().begin = tombstone;
  absl::StatusOr<std::unique_ptr<kv::EngineIngest>> staged = engine_->NewIngest(std::move(spans));
  if (!staged.ok()) return staged.status();
  absl::Status status = (*staged)->Put(tombstone, kv::EncodeTombstone(replica.replica_id()));
  if (status.ok()) status = engine_->Ingest(staged->get());
  if (!status.ok()) return status;
  RangeAppend append;
  append.range = range;
  append.removed = true;
  log_->Append({std::move(append)});
  recovered_.ranges.erase(range);
  return WriteNow(log_.get());
}

}  // namespace rasputin::range
