// See label_leases.h.

#include "server/front/services/timeseries/label_leases.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/types/span.h"
#include "kv/timeseries/label_lease.h"
#include "kv/timeseries/levels.h"
#include "server/front/calls/items.h"
#include "server/front/services/timeseries/otlp_labels.h"

namespace rasputin::server {
namespace {

using storage::v1::LabelLease;
using storage::v1::RecordedCell;

// Further leases are not remembered, so each export claims them.
constexpr size_t kKnownLeasesBytesMax = 64 << 20;
constexpr Duration kKnownLeaseKept = std::chrono::minutes(40);
constexpr uint64_t kLeaseNsPerMs = 1'000'000;
constexpr uint64_t kLongestOverShortestLease = 30;

uint64_t TimeNsOf(const RecordedCell& cell) {
  return cell.time_ms() * kLeaseNsPerMs + cell.nanoseconds();
}

void LeadPoint(const LabelLease* lease, const StartedPoint& point, CellPortion* portion) {
  if (lease == nullptr) return;
  RecordedCell& cell = portion->cells[point.cell];
  const uint64_t time_ns = TimeNsOf(cell);
  const auto& terms = lease->terms();
  // The first point of a later term is also the last one of the term before.
  const auto next = std::find_if(terms.begin() + 1, terms.end(),
                                 [time_ns](const auto& one) { return one.from_ns() >= time_ns; });
  const LabelLease::Term& term = *(next - 1);
  if (time_ns < term.from_ns() && cell.series() != term.series()) {
    // It may be a repeat from before the lease, and must count in neither series.
    cell.set_is_gauge(true);
    return;
  }
  cell.set_series(term.series());
  if (&term != &terms[0]) cell.set_may_be_counted(true);
  if (next == terms.end() || next->from_ns() != time_ns) return;
  RecordedCell& baseline = portion->successors.emplace_back(cell);
  baseline.set_place(static_cast<uint32_t>(point.cell));
  baseline.set_series(next->series());
  baseline.set_is_gauge(true);
  // Should the lease be lost, the mark keeps the stream from going on in the old series.
  storage::v1::RunningTotal mark;
  mark.set_is_superseded(true);
  CHECK(mark.AppendToString(cell.mutable_total()));
}

}  // namespace

size_t LabelLeases::Known::Bytes() const {
  return 2 * sizeof(Known) + (lease == nullptr ? 0 : 256 + lease->ByteSizeLong());
}

Task<RangeAnswer> LabelLeases::Lead(uint64_t collection, uint64_t target, CellPortion* portion,
                                    ClockReading now, Instant deadline) {
  if (now.boot >= forgets_at_) ForgetOld(now.boot);
  // Ranges refuse later points, whose lease would outlast all others.
  const uint64_t latest_ms = now.wall_us / 1000 + 2 * kv::kCellAheadMaxMs;
  std::vector<Due> due;
  for (const StartedPoint& point : portion->started) {
    const RecordedCell& cell = portion->cells[point.cell];
    if (point.declared == 0 || cell.time_ms() > latest_ms) continue;
    const Due one{MixIntoHash(point.declared, target), TimeNsOf(cell), &point};
    const auto found = known_.find(one.lease);
    if (found != known_.end() && one.time_ns <= found->second.until_ns &&
        (found->second.lease != nullptr || found->second.labels == point.labels)) {
      LeadPoint(found->second.lease.get(), point, portion);
    } else {
      due.push_back(one);
    }
  }
  std::stable_sort(due.begin(), due.end(), [](const Due& a, const Due& b) {
    return std::tie(a.lease, a.time_ns) < std::tie(b.lease, b.time_ns);
  });
  for (absl::Span<const Due> rest = due; !rest.empty();) {
    storage::v1::ClaimLabelsCommand command;
    for (const Due& one : rest)
      *command.add_claims() = ClaimOf(one, portion->cells[one.point->cell]);
    RangeCall call =
        ItemWrite(kv::Operation::kClaimLabels, collection, kv::LabelLeaseKey(rest[0].lease),
                  absl::Cord(command.SerializeAsString()), std::nullopt, deadline);
    call.repeatable = true;
    auto result = co_await dispatcher_->Ask<storage::v1::ClaimLabelsResult>(std::move(call));
    if (!result.ok()) co_return static_cast<const RangeAnswer&>(result);
    for (LabelLease& lease : *result->mutable_leases()) {
      Known known{lease.until_ns(), rest[0].point->labels, nullptr, now.boot};
      if (!lease.terms().empty()) known.lease = std::make_shared<LabelLease>(std::move(lease));
      LeadPoint(known.lease.get(), *rest[0].point, portion);
      Remember(rest[0].lease, known);
      rest.remove_prefix(1);
    }
  }
  co_return RangeAnswer();
}

// A Collector often learns of a new pod late, so a young stream may soon get further labels.
storage::v1::LabelClaim LabelLeases::ClaimOf(const Due& due, const RecordedCell& cell) const {
  const uint64_t longest_ms = options_->timeseries.label_lease_ms;
  const uint64_t length_ms =
      std::clamp(due.point->age_ms, longest_ms / kLongestOverShortestLease, longest_ms);
  storage::v1::LabelClaim claim;
  claim.set_lease(due.lease);
  claim.set_series(cell.series());
  claim.set_time_ns(due.time_ns);
  claim.set_until_ns(due.time_ns + length_ms * kLeaseNsPerMs);
  claim.set_may_have_past(cell.may_be_counted());
  return claim;
}

void LabelLeases::Remember(uint64_t key, const Known& known) {
  if (const auto old = known_.extract(key); !old.empty()) bytes_ -= old.mapped().Bytes();
  if (bytes_ >= kKnownLeasesBytesMax) return;
  bytes_ += known.Bytes();
  known_.emplace(key, known);
}

void LabelLeases::ForgetOld(Instant now) {
  forgets_at_ = now + kKnownLeaseKept / 4;
  std::erase_if(known_, [&](const auto& one) {
    if (now < one.second.claimed_at + kKnownLeaseKept) return false;
    bytes_ -= one.second.Bytes();
    return true;
  });
}

}  // namespace rasputin::server
