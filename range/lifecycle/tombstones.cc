// See tombstones.h.

#include "range/lifecycle/tombstones.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "kv/range_state/range_rows.h"
#include "kv/range_state/range_snapshot.h"

namespace rasputin::range {
namespace {

using consensus::log::RangeAppend;
using storage::v1::AbsorbedRange;

}  // namespace

Tombstones::Tombstones(kv::Engine* engine, kv::IndexedBatch* batch, consensus::log::SharedLog* log)
    : engine_(engine), batch_(batch), log_(log) {}

bool Tombstones::Covers(RangeId range, ReplicaId replica) const {
  const auto found = highest_.find(range);
  return found != highest_.end() && replica <= found->second;
}

// The engine comes first, because rows without a log would look like lost log files. Recovery
// removes a log that a crash leaves behind.
absl::Status Tombstones::DeleteState(const RangeDescriptor& descriptor, ReplicaId up_to,
                                     const std::optional<AbsorbedRange>& absorbed) {
  const RangeId range(descriptor.range_id());
  std::vector<kv::KeySpan> spans =
      kv::SpansOf({range.value(), descriptor.start_key(), descriptor.end_key()});
  const std::string tombstone = kv::TombstoneKey(range.value());
  spans.back().begin = tombstone;
  const auto applied = kv::ReadAppliedState(range.value(), *engine_);
  if (!applied.ok()) return applied.status();
  absl::StatusOr<std::unique_ptr<kv::EngineIngest>> staged = engine_->NewIngest(std::move(spans));
  if (!staged.ok()) return staged.status();
  absl::Status status = (*staged)->Put(tombstone, kv::EncodeTombstone(up_to.value()));
  if (status.ok() && absorbed.has_value()) {
    status = (*staged)->Put(kv::AbsorbedKey(range.value()), absorbed->SerializeAsString());
  }
  if (status.ok() && applied->has_value()) {
    status = (*staged)->Put(kv::LastAppliedKey(range.value()), kv::EncodeAppliedState(**applied));
  }
  if (status.ok()) status = engine_->Ingest(staged->get());
  if (!status.ok()) return status;
  batch_->ForgetRows();
  ReplicaId& removed = highest_[range];
  removed = std::max(removed, up_to);
  log_->Append({LogRemovalOf(range)});
  return absl::OkStatus();
}

// A log never begins after its replica's applied index. A later replica begins with a snapshot.
absl::StatusOr<bool> Tombstones::IsOfLaterReplica(RangeId range, consensus::Index start) const {
  const auto row = engine_->Get(kv::LastAppliedKey(range.value()));
  if (!row.ok()) return row.status();
  if (!row->has_value()) return false;
  const absl::StatusOr<kv::AppliedState> applied = kv::DecodeAppliedState(**row);
  if (!applied.ok()) return applied.status();
  return start.value() > applied->index;
}

RangeAppend LogRemovalOf(RangeId range) {
  RangeAppend append;
  append.range = range;
  append.removed = true;
  return append;
}

}  // namespace rasputin::range
