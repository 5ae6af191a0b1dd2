// See replica.h: the command that takes a range back from the future [T-60].

#include "range/changes/change_server.h"
#include "range/replica/future_versions.h"
#include "range/replica/replica.h"
#include "range/types/read_permit.h"

namespace rasputin::range {

absl::StatusOr<kv::Outcome> Replica::ApplyRewind(const kv::Command& command,
                                                 kv::IndexedBatch* batch) {
  const uint64_t version = command.version;
  if (version >= scope().floor || !MayRewind(descriptor_, scope())) {
    return kv::Outcome{kv::OutcomeCode::kFailedPrecondition, {}, "the range has changed meanwhile"};
  }
  if (const auto granted = permit.lock()) granted->revoked.store(true);
  const auto plan = [&] { return data_.PlanRewind(version); };
  // An older program could not go on from the middle, after a snapshot or a downgrade.
  using Carried = absl::StatusOr<std::optional<uint64_t>>;
  const Carried carried =
      command.bounded ? RunInSlices(plan, batch) : Carried(kv::RunAtOnce(plan(), batch));
  if (!carried.ok()) return carried.status();
  if (!carried->has_value()) return kv::Outcome();
  data_.EndRewind(version, **carried, batch);
  data_.BeginHistory(kv::HistoryStart::Cause::kRewound, batch);
  applied_.version_floor = highest_version_ = version;
  context_->changes->Forget(range());
  return kv::Outcome();
}

}  // namespace rasputin::range
