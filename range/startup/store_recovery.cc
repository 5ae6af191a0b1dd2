// See store_recovery.h.

#include "range/startup/store_recovery.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "api/text/reason.h"
#include "kv/history/history_start.h"
#include "kv/range_state/range_rows.h"
#include "range/meta/meta_state.h"
#include "range/replica/replica.h"
#include "range/types/descriptor.h"
#include "range/types/former_versions.h"

namespace rasputin::range {
namespace {

using consensus::HardState;
using consensus::LogPosition;
using consensus::Term;
using consensus::log::RangeAppend;
using consensus::log::Recovered;
using storage::v1::StoreManifest;

// Writes everything that is queued. Only recovery waits for the log like this.
absl::Status WriteLogNow(consensus::log::SharedLog* log) {
  while (log->HasPending()) {
    std::unique_ptr<consensus::log::WriteJob> job = log->TakeWrite();
    if (absl::Status status = log->Execute(job.get()); !status.ok()) return status;
    log->FinishWrite(std::move(job));
  }
  return absl::OkStatus();
}

absl::Status LacksRange(RangeId range, LogPosition log_start) {
  return absl::DataLossError(
      absl::StrCat("state/ ", api::PhraseOf(api::Reason::kRolledBack), ": it lacks range ",
                   range.value(), ", whose log begins after index ", log_start.index.value()));
}

}  // namespace

StoreRecovery::StoreRecovery(const kv::Engine* engine, kv::IndexedBatch* batch,
                             consensus::log::SharedLog* log, Observer* observer,
                             ReplicaTable* replicas, Tombstones* tombstones,
                             AbsorbedRanges* absorbed, ReplicaStarter* starter, Removals* removals)
    : engine_(engine),
      batch_(batch),
      log_(log),
      observer_(observer),
      replicas_(replicas),
      tombstones_(tombstones),
      absorbed_(absorbed),
      starter_(starter),
      removals_(removals) {}

absl::Status StoreRecovery::Run(const ClockReading& now, const StoreManifest& manifest,
                                Recovered recovered) {
  // The folders of older releases name no owner, but their meta range does.
  const absl::StatusOr<uint64_t> cluster = ReadClusterId(*batch_);
  if (!cluster.ok()) return cluster.status();
  if (*cluster != 0 && *cluster != manifest.cluster_id()) {
    return absl::FailedPreconditionError(
        absl::StrCat("state/ belongs to cluster ", *cluster, ", but log/ to cluster ",
                     manifest.cluster_id(), ": mount this node's own volumes"));
  }
  if (absl::Status status = CreateFirstRanges(manifest); !status.ok()) return status;
  absl::StatusOr<std::vector<std::string>> rows = kv::ListDescriptors(*engine_);
  if (!rows.ok()) return rows.status();
  for (const std::string& row : *rows) {
    RangeDescriptor descriptor;
    if (!descriptor.ParseFromString(row)) {
      return absl::DataLossError("a range descriptor in the engine does not parse");
    }
    if (FindStore(descriptor, replicas_->store()) == nullptr) {
      // The replica left the range, and the process ended before its rows were removed.
      removals_->Schedule(now, descriptor, ReplicaId(descriptor.next_replica_id() - 1));
      continue;
    }
    if (absl::Status status = RecoverReplica(descriptor, &recovered); !status.ok()) return status;
  }
  // An absorbed range may also have the tombstone of an earlier replica, beside which its log would
  // look like a rollback. So its log goes first.
  if (absl::Status status = absorbed_->Recover(&recovered); !status.ok()) return status;
  if (absl::Status status = RecoverTombstones(&recovered); !status.ok()) return status;
  if (absl::Status status = WriteLogNow(log_); !status.ok()) return status;
  return StartRecovered(recovered, now);
}

// Writes the ranges of the bootstrap record that the engine lacks: at the first start, and after a
// crash before the first flush. A store that joined creates none, because its record only says
// where the other stores' ranges are.
absl::Status StoreRecovery::CreateFirstRanges(const StoreManifest& manifest) {
  if (manifest.joined()) return absl::OkStatus();
  for (const RangeDescriptor& descriptor : manifest.bootstrap().ranges()) {
    const bool member =
        std::any_of(descriptor.replicas().begin(), descriptor.replicas().end(),
                    [&](const auto& replica) { return replica.store_id() == manifest.store_id(); });
    absl::StatusOr<std::optional<kv::AppliedState>> applied =
        kv::ReadAppliedState(descriptor.range_id(), *engine_);
    if (!applied.ok()) return applied.status();
    if (!member || applied->has_value()) continue;
    const absl::StatusOr<bool> gone = IsGone(RangeId(descriptor.range_id()));
    if (!gone.ok()) return gone.status();
    if (*gone) continue;
    kv::AppliedState first;
    first.index = kFirstIndex;
    first.term = kFirstTerm;
    kv::WriteDescriptor(descriptor.range_id(), descriptor.SerializeAsString(), batch_);
    kv::WriteAppliedState(descriptor.range_id(), first, batch_);
    if (descriptor.range_id() == kMetaRangeId) {
      if (absl::Status status = WriteFirstMetaState(manifest.bootstrap(), batch_); !status.ok()) {
        return status;
      }
    } else if (manifest.bootstrap().cluster_version() >= former::kRecoveryVersion) {
      // [T-40] Without a floor, the range would take any position of another cluster for its own.
      kv::HistoryStart::Pending(kv::HistoryStart::Cause::kNewCluster)
          .Write(descriptor.range_id(), batch_);
    }
  }
  return batch_->Empty() ? absl::OkStatus() : batch_->Commit();
}

absl::StatusOr<bool> StoreRecovery::IsGone(RangeId range) const {
  for (const std::string& key : {kv::TombstoneKey(range.value()), kv::AbsorbedKey(range.value())}) {
    const auto row = engine_->Get(key);
    if (!row.ok()) return row.status();
    if (row->has_value()) return true;
  }
  return false;
}

absl::Status StoreRecovery::RecoverReplica(const RangeDescriptor& descriptor,
                                           Recovered* recovered) {
  const RangeId range(descriptor.range_id());
  absl::StatusOr<std::optional<kv::AppliedState>> applied =
      kv::ReadAppliedState(range.value(), *engine_);
  if (!applied.ok()) return applied.status();
  if (!applied->has_value()) {
    return absl::DataLossError(absl::StrCat("range ", range.value(), " has no applied index"));
  }
  replicas_->Add(descriptor, **applied);
  const LogPosition position{Term((*applied)->term), consensus::Index((*applied)->index)};
  auto found = recovered->ranges.find(range);
  RangeAppend append;
  append.range = range;
  if (found == recovered->ranges.end()) {
    if (position.index.value() != kFirstIndex) {
      return absl::DataLossError(absl::StrCat(
          "range ", range.value(), ": the engine holds entries up to index ",
          position.index.value(),
          " but the log knows nothing of the range: segments of the log are missing, and with them "
          "votes and acknowledged writes"));
    }
    // This is the first start, or a crash kept a child's creation from reaching the log. The
    // replica has neither voted nor acknowledged anything.
    recovered->ranges[range].hard_state.term = position.term;
    append.hard_state = recovered->ranges[range].hard_state;
    append.log_start = position;
  } else if (found->second.start.index > position.index) {
    return absl::DataLossError(absl::StrCat(
        "range ", range.value(), ": the log begins after index ", found->second.start.index.value(),
        " but the engine holds only index ", position.index.value(),
        ": files of state/ are missing, or it is an older copy"));
  } else if (found->second.last.index < position.index ||
             log_->TermAt(range, position.index) != position.term) {
    // The engine is ahead of the log or differs from it. It wins, because its state is committed.
    HardState& hard_state = found->second.hard_state;
    // No crash breaks [H-19], but programs that wrote no notes may have.
    if (hard_state.term < position.term && !recovered->notes.empty()) {
      return absl::DataLossError(
          absl::StrCat("log/ ", api::PhraseOf(api::Reason::kRolledBack), ": range ", range.value(),
                       " is in term ", hard_state.term.value(),
                       " there, but state/ holds entries of term ", position.term.value()));
    }
    if (hard_state.term < position.term) {
      hard_state.term = position.term;
      hard_state.vote = ReplicaId();
    }
    append.hard_state = hard_state;
    append.log_start = position;
  } else {
    return absl::OkStatus();
  }
  log_->Append({std::move(append)});
  return absl::OkStatus();
}

absl::Status StoreRecovery::RecoverTombstones(Recovered* recovered) {
  const auto tombstones = kv::ListTombstones(*engine_);
  if (!tombstones.ok()) return tombstones.status();
  for (const auto& [id, replica] : *tombstones) {
    const RangeId range(id);
    tombstones_->Restore(range, ReplicaId(replica));
    if (replicas_->Find(range) != nullptr || removals_->IsScheduled(range)) continue;
    const auto log = recovered->ranges.find(range);
    if (log == recovered->ranges.end()) continue;
    const absl::StatusOr<bool> later =
        tombstones_->IsOfLaterReplica(range, log->second.start.index);
    if (!later.ok()) return later.status();
    if (*later) return LacksRange(range, log->second.start);
    recovered->ranges.erase(log);
    log_->Append({LogRemovalOf(range)});
  }
  return absl::OkStatus();
}

absl::Status StoreRecovery::StartRecovered(const Recovered& recovered, const ClockReading& now) {
  for (const auto& [range, known] : recovered.ranges) {
    if (replicas_->Find(range) == nullptr && !removals_->IsScheduled(range)) {
      // A log begins later only after a flush or a snapshot, and both leave the range's rows.
      if (known.start.index.value() > kFirstIndex) return LacksRange(range, known.start);
      starter_->OrphanState(range) = known.hard_state;
    }
  }
  for (const auto& [range, known] : recovered.ranges) {
    Replica* replica = replicas_->Find(range);
    if (replica == nullptr) continue;
    if (absl::Status status = starter_->Restart(now, replica, known.hard_state); !status.ok()) {
      return status;
    }
    observer_->OnDescriptor(replica->descriptor(), false);
  }
  return absl::OkStatus();
}

absl::StatusOr<std::unique_ptr<consensus::log::SharedLog>> OpenLog(
    const StoreOptions& options, const StoreManifest& manifest,
    consensus::log::SegmentDirectory* directory, Recovered* recovered) {
  consensus::log::LogOptions log_options;
  log_options.store = StoreId(manifest.store_id());
  log_options.segment_bytes = options.log_segment_bytes;
  log_options.reserve_bytes = options.log_reserve_bytes;
  log_options.cache_bytes = options.log_cache_bytes;
  auto log = consensus::log::SharedLog::Open(log_options, directory, recovered);
  // A promise is recorded only after the log was created, so it proves that there was a log.
  if (log.ok() && recovered->created && manifest.longest_promise_us() > 0) {
    return absl::DataLossError(
        "all segments of the log are missing, and with them votes and acknowledged writes");
  }
  return log;
}

}  // namespace rasputin::range
