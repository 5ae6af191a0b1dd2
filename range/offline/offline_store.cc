// See offline_store.h.

#include "range/offline/offline_store.h"

#include <glog/logging.h>

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "consensus/core/configuration_codec.h"
#include "kv/format/key.h"
#include "kv/format/range_row_kind.h"
#include "kv/history/history_start.h"
#include "kv/range_state/range_rows.h"
#include "kv/range_state/range_snapshot.h"
#include "range/offline/rehearsal.h"
#include "range/replica/replica.h"
#include "range/types/descriptor.h"
#include "range/types/formats.h"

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

constexpr uint64_t kReadBytes = 1 << 20;
// Limits the turns that replay committed entries. Each turn replays at least one split.
constexpr int kTurnsMax = 100'000;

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

bool IsLone(const Configuration& configuration, StoreId self) {
  const std::vector<consensus::Member> members = configuration.AllMembers();
  return members.size() == 1 && members[0].store == self && !configuration.voters.empty();
}

}  // namespace

absl::StatusOr<std::unique_ptr<OfflineStore>> OfflineStore::Open(
    const StoreOptions& options, consensus::log::SegmentDirectory* directory, kv::Engine* engine,
    const ClockReading& now) {
  const auto now_ms = static_cast<uint64_t>(std::max<int64_t>(now.wall_us / 1000, 0));
  auto store = std::unique_ptr<OfflineStore>(new OfflineStore(directory, engine, now_ms));
  absl::StatusOr<storage::v1::StoreManifest> manifest = Store::ReadManifest(directory);
  if (!manifest.ok()) return manifest.status();
  store->manifest_ = *std::move(manifest);
  if (absl::Status status = store->Settle(options, now); !status.ok()) return status;
  consensus::log::LogOptions log;
  log.store = StoreId(store->manifest_.store_id());
  log.segment_bytes = options.log_segment_bytes;
  log.reserve_bytes = options.log_reserve_bytes;
  absl::StatusOr<std::unique_ptr<SharedLog>> opened =
      SharedLog::Open(log, directory, &store->recovered_);
  if (!opened.ok()) return opened.status();
  store->log_ = *std::move(opened);
  return store;
}

// The child of a split may exist only in the log until its parent replays the split. So this opens
// the store and runs it until it can do nothing more without peers.
absl::Status OfflineStore::Settle(const StoreOptions& options, const ClockReading& now) {
  IsolatedPorts isolated(now);
  // Time stands still here, so a replay must not pause between slices for an engine that stalls.
  StoreOptions unsliced = options;
  unsliced.slice_rows = uint64_t{1} << 40;
  absl::StatusOr<std::unique_ptr<Store>> opened =
      Store::Open(unsliced, Ports{directory_, engine_, &isolated, &isolated, &isolated}, now);
  if (!opened.ok()) return opened.status();
  Store* store = opened->get();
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

absl::StatusOr<Configuration> OfflineStore::InForce(const RangeDescriptor& descriptor,
                                                    Index applied) const {
  const RangeId range(descriptor.range_id());
  Configuration configuration = ToConfiguration(descriptor);
  const Index last = log_->Last(range).index;
  for (Index next = applied.Next(); next <= last;) {
    absl::StatusOr<std::vector<Entry>> entries = log_->ReadEntries(range, next, last, kReadBytes);
    if (!entries.ok()) return entries.status();
    for (const Entry& entry : *entries) {
      if (entry.type != consensus::EntryType::kConfig) continue;
      absl::StatusOr<Configuration> decoded = consensus::DecodeConfiguration(entry.payload);
      if (!decoded.ok()) return decoded.status();
      configuration = *std::move(decoded);
    }
    next = entries->back().index.Next();
  }
  return configuration;
}

absl::StatusOr<ReplicaReport> OfflineStore::Report(const RangeDescriptor& descriptor) const {
  const RangeId range(descriptor.range_id());
  const auto applied = kv::ReadAppliedState(range.value(), *engine_);
  if (!applied.ok()) return applied.status();
  const auto known = recovered_.ranges.find(range);
  if (!applied->has_value() || known == recovered_.ranges.end()) {
    return absl::DataLossError(absl::StrCat("range ", range.value(), " is not in the log"));
  }
  const Index applied_index((*applied)->index);
  const absl::StatusOr<Configuration> in_force = InForce(descriptor, applied_index);
  if (!in_force.ok()) return in_force.status();
  const LogPosition last = log_->Last(range);
  ReplicaReport report;
  *report.mutable_range() = descriptor;
  report.set_replica_id(FindStore(descriptor, StoreId(manifest_.store_id()))->replica_id());
  report.set_term(std::max(known->second.hard_state.term, last.term).value());
  report.set_applied_index(applied_index.value());
  report.set_last_term(last.term.value());
  report.set_last_index(last.index.value());
  RangeDescriptor members;
  SetMembers(*in_force, &members);
  *report.mutable_members() = members.replicas();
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

absl::StatusOr<SurvivorReport> OfflineStore::Survey(bool with_leased_keys) const {
  const absl::StatusOr<StoreReport> plain = Inspect();
  if (!plain.ok()) return plain.status();
  SurvivorReport report;
  CHECK(report.ParseFromString(plain->SerializeAsString())) << "its fields are the first ones";
  report.set_lists_leased_keys(with_leased_keys);
  for (const ReplicaReport& replica : plain->replicas()) {
    Rehearsal rehearsal(&replica.range(), engine_);
    absl::Status status = rehearsal.Run(*log_);
    if (status.ok()) status = rehearsal.AddTo(&report);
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
  if (manifest_.cluster_version() >= kRecoveryClusterVersion) {
    rows[kv::RangeRowKey(id, kv::kHistoryStartRow)] =
        kv::HistoryStart::Pending(kv::HistoryStart::Cause::kMadeAnew).Encode();
  }
  absl::StatusOr<std::unique_ptr<kv::EngineIngest>> staged =
      engine_->NewIngest(kv::SpansOf({id, descriptor.start_key(), descriptor.end_key()}));
  if (!staged.ok()) return staged.status();
  for (const auto& [key, value] : rows) {
    if (absl::Status status = (*staged)->Put(key, value); !status.ok()) return status;
  }
  return engine_->Ingest(staged->get());
}

bool OfflineStore::BeginsHistories() const {
  return manifest_.cluster_version() >= kRecoveryClusterVersion;
}

absl::Status OfflineStore::MakeLone(RangeId range) {
  const StoreId self(manifest_.store_id());
  const absl::StatusOr<std::vector<RangeDescriptor>> descriptors = Descriptors();
  if (!descriptors.ok()) return descriptors.status();
  for (const RangeDescriptor& descriptor : *descriptors) {
    if (descriptor.range_id() != range.value()) continue;
    const absl::StatusOr<ReplicaReport> report = Report(descriptor);
    if (!report.ok()) return report.status();
    const auto in_force = InForce(descriptor, Index(report->applied_index()));
    if (!in_force.ok()) return in_force.status();
    if (IsLone(*in_force, self)) return absl::OkStatus();
    Configuration lone;
    lone.voters = {{ReplicaId(report->replica_id()), self}};
    RangeAppend append;
    append.range = range;
    HardState hard_state;
    hard_state.term = consensus::Term(report->term()).Next();
    hard_state.released_term = recovered_.ranges.at(range).hard_state.released_term;
    append.hard_state = hard_state;
    const bool is_dated = manifest_.cluster_version() >= kKeyspaceUsersClusterVersion;
    append.entries.push_back(
        {hard_state.term, Index(report->last_index()).Next(), consensus::EntryType::kConfig,
         consensus::EncodeForcedConfiguration(lone, BeginsHistories(), is_dated ? opened_ms_ : 0)});
    recovered_.ranges.at(range).hard_state = hard_state;
    log_->Append({std::move(append)});
    return WriteNow(log_.get());
  }
  return absl::NotFoundError(absl::StrCat("no replica of range ", range.value(), " is here"));
}

// The engine is changed first, as in Tombstones::DeleteState. The next start removes a log that a
// crash leaves behind.
absl::Status OfflineStore::Remove(RangeId range) {
  const absl::StatusOr<std::vector<RangeDescriptor>> descriptors = Descriptors();
  if (!descriptors.ok()) return descriptors.status();
  for (const RangeDescriptor& descriptor : *descriptors) {
    if (descriptor.range_id() != range.value()) continue;
    const uint64_t replica = FindStore(descriptor, StoreId(manifest_.store_id()))->replica_id();
    std::vector<kv::KeySpan> spans =
        kv::SpansOf({range.value(), descriptor.start_key(), descriptor.end_key()});
    const std::string tombstone = kv::TombstoneKey(range.value());
    spans.back().begin = tombstone;
    absl::StatusOr<std::unique_ptr<kv::EngineIngest>> staged = engine_->NewIngest(std::move(spans));
    if (!staged.ok()) return staged.status();
    absl::Status status = (*staged)->Put(tombstone, kv::EncodeTombstone(replica));
    if (status.ok()) status = engine_->Ingest(staged->get());
    if (!status.ok()) return status;
    RangeAppend append;
    append.range = range;
    append.removed = true;
    log_->Append({std::move(append)});
    recovered_.ranges.erase(range);
    return WriteNow(log_.get());
  }
  return absl::OkStatus();
}

}  // namespace rasputin::range
