// See rehearsal.h.

#include "range/offline/rehearsal.h"

#include <algorithm>
#include <string>

#include "absl/strings/string_view.h"
#include "consensus/core/configuration_codec.h"
#include "kv/format/command.h"
#include "kv/format/key.h"
#include "kv/locks/lock_rows.h"
#include "kv/log/log_keys.h"
#include "kv/log/log_rows.h"
#include "kv/range_state/range_rows.h"
#include "kv/range_state/range_snapshot.h"
#include "range/meta/meta_listing.h"
#include "range/meta/meta_state.h"
#include "range/types/merge.h"
#include "rasputin/storage/v1/txn.pb.h"

namespace rasputin::range {
namespace {

constexpr uint64_t kRehearsedBytes = 1 << 20;

}  // namespace

absl::Status Rehearsal::Run(const consensus::log::SharedLog& log) {
  const auto applied = kv::ReadAppliedState(descriptor_->range_id(), *engine_);
  if (!applied.ok()) return applied.status();
  if (!applied->has_value()) return absl::NotFoundError("the store has no replica of the range");
  generation_ = descriptor_->generation();
  absl::Status status = data_.emplace(descriptor_, (*applied)->version_floor).Load(engine_);
  const consensus::RangeId range(descriptor_->range_id());
  const consensus::Index last = log.Last(range).index;
  for (auto next = consensus::Index((*applied)->index).Next(); status.ok() && next <= last;) {
    const auto entries = log.ReadEntries(range, next, last, kRehearsedBytes);
    if (!entries.ok()) return entries.status();
    for (const consensus::Entry& entry : *entries) {
      if (status.ok()) status = Apply(entry);
      next = entry.index.Next();
    }
  }
  return status;
}

absl::Status Rehearsal::Apply(const consensus::Entry& entry) {
  if (entry.type == consensus::EntryType::kConfig) {
    ++generation_;
    if (!consensus::IsForcedConfiguration(entry.payload)) return absl::OkStatus();
    generation_ += kIdsSkipped;
    if (descriptor_->range_id() == kMetaRangeId) return SkipIds(kIdsSkipped, &rows_);
    return data_->SkipLostRevisions(entry.term, consensus::ForcedAtMs(entry.payload), &rows_);
  }
  if (entry.type != consensus::EntryType::kCommand) return absl::OkStatus();
  const absl::StatusOr<kv::Command> command = kv::DecodeCommand(entry.payload);
  if (!command.ok()) return command.status();
  if (storage::v1::SplitCommand split; command->operation == kv::Operation::kSplit &&
                                       split.ParseFromString(std::string(command->body))) {
    children_.push_back(split.child_range_id());
  }
  if (stopped_) return absl::OkStatus();
  absl::Status status;
  if (command->generation == generation_ && !kv::IsOfComparisons(command->operation)) {
    if (command->operation == kv::Operation::kMeta) {
      status = ApplyMetaCommand(command->body, &rows_).status();
    } else if (command->operation == kv::Operation::kSplit || IsMergeStep(command->operation)) {
      stopped_ = true;
    } else {
      status = data_->Apply({}, entry.term, *command, &rows_).status();
    }
  }
  data_->SetFloor(command->version);
  return status;
}

std::vector<kv::Lock> Rehearsal::Locks() const {
  std::vector<kv::Lock> locks;
  if (data_->scope().locks == nullptr) return locks;
  for (const auto& [attempt, rows] : data_->scope().locks->attempts()) {
    locks.insert(locks.end(), rows.begin(), rows.end());
  }
  return locks;
}

absl::Status Rehearsal::AddTo(storage::v1::SurvivorReport* report) const {
  if (descriptor_->range_id() == kMetaRangeId) {
    return meta::ListDirectory(rows_, report->mutable_directory());
  }
  report->mutable_other_range_ids()->Add(children_.begin(), children_.end());
  const bool is_log = descriptor_->collection_type() == type::v1::COLLECTION_TYPE_LOG;
  absl::Status status = is_log ? AddLogEdge(report) : absl::OkStatus();
  // The claims and members of a log's groups have leases too.
  if (report->lists_leased_keys() && (is_log || descriptor_->collection_type() == 0)) {
    status.Update(AddLeasedKeys(report));
  }
  return status;
}

absl::Status Rehearsal::AddLeaseRows(storage::v1::SurvivorReport* report) const {
  if (stopped_) return absl::OkStatus();
  storage::v1::LeaseRows* listed = report->add_lease_rows();
  listed->set_range_id(descriptor_->range_id());
  for (const kv::Lock& lock : Locks()) {
    if (lock.kind == kv::LockKind::kWrite) listed->add_keys(lock.key);
  }
  const kv::KeySpan data =
      kv::SpansOf({descriptor_->range_id(), descriptor_->start_key(), descriptor_->end_key()})[0];
  return rows_.ForEach(data.begin, data.end, [listed](absl::string_view key, absl::string_view) {
    listed->add_keys(std::string(kv::UserKeyOf(key)));
  });
}

absl::Status Rehearsal::AddLogEdge(storage::v1::SurvivorReport* report) const {
  const kv::RangeScope& scope = data_->scope();
  const std::optional<kv::LogKeyParts> end = kv::ParseLogKey(scope.end);
  if (!end.has_value() || end->row != kv::LogRow::kBatches) return absl::OkStatus();
  const std::string partition = kv::LogPartitionKey(end->stream, end->partition);
  storage::v1::LogEdge edge;
  absl::Status status;
  status.Update(rows_.ForEachHeadWhile(
      kv::DataKey(scope.collection_id, std::max<absl::string_view>(partition, scope.start)),
      kv::DataKey(scope.collection_id, scope.end),
      [&](absl::string_view key, absl::string_view head, uint64_t) {
        const absl::StatusOr<kv::LogRowSummary> row = kv::DecodeLogSummary(head);
        status.Update(row.status());
        if (!row.ok()) return false;
        if (!edge.has_first()) {
          edge.mutable_first()->set_offset(row->first_offset);
          edge.mutable_first()->set_time_ms(row->first_time_ms);
          edge.mutable_first()->set_size_bytes(row->bytes_before);
        }
        edge.mutable_end()->set_offset(kv::LastOffsetOf(key) + 1);
        edge.mutable_end()->set_time_ms(row->last_time_ms);
        edge.mutable_end()->set_size_bytes(row->bytes_after);
        return true;
      }));
  edge.set_partition(kv::FullKey(scope.collection_id, partition));
  if (edge.has_first()) *report->add_log_edges() = edge;
  return status;
}

absl::Status Rehearsal::AddLeasedKeys(storage::v1::SurvivorReport* report) const {
  const kv::KeySpan data =
      kv::SpansOf({descriptor_->range_id(), descriptor_->start_key(), descriptor_->end_key()})[0];
  absl::Status status;
  const auto add = [&](absl::string_view key, uint64_t lease_id) {
    if (!status.ok() || lease_id == 0) return;
    storage::v1::LeasedKey* leased = report->add_leased_keys();
    leased->set_key(kv::FullKey(descriptor_->collection_id(), key));
    leased->set_lease_id(lease_id);
  };
  for (const kv::Lock& lock : Locks()) {
    storage::v1::TxnLock row;
    status.Update(kv::ReadListedLock(lock, rows_, &row));
    add(lock.key, row.write().lease_id());
  }
  status.Update(rows_.ForEachHeadWhile(
      data.begin, data.end, [&](absl::string_view key, absl::string_view head, uint64_t) {
        kv::RowView row;
        status.Update(kv::DecodeRow(head, &row));
        add(kv::UserKeyOf(key), row.lease_id);
        return status.ok();
      }));
  return status;
}

}  // namespace rasputin::range
