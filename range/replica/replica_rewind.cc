// See replica.h: the command that takes a range back from the future [T-60].

#include "range/changes/change_server.h"
#include "range/replica/future_versions.h"
#include "range/replica/replica.h"
#include "range/types/read_permit.h"

namespace rasputin::range {

absl::StatusOr<kv::Outcome> Replica::ApplyRewind(uint64_t version, kv::IndexedBatch* batch) {
  if (version >= scope().floor || !MayRewind(descriptor_, scope())) {
    return kv::Outcome{kv::OutcomeCode::kFailedPrecondition, {}, "the range has changed meanwhile"};
  }
  if (absl::Status status = data_.Rewind(version, batch); !status.ok()) return status;
  data_.BeginHistory(kv::HistoryStart::Cause::kRewound, batch);
  applied_.version_floor = highest_version_ = version;
  context_->changes->Forget(range());
  if (const auto granted = permit.lock()) granted->revoked.store(true);
  return kv::Outcome();
}

}  // namespace rasputin::range
