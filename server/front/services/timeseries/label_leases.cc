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
#include "api/timeseries/series.h"
#include "kv/timeseries/label_lease.h"
#include "kv/timeseries/levels.h"
#include "kv/timeseries/point_chain.h"
#include "kv/timeseries/running_total.h"
#include "server/front/services/timeseries/otlp_labels.h"

namespace rasputin::server {
namespace {

using storage::v1::ClaimLabelsCommand;
using storage::v1::ClaimLabelsResult;
using storage::v1::LabelClaim;
using storage::v1::LabelLease;
using storage::v1::RecordedCell;
using storage::v1::RunningTotal;

// Further leases are not remembered, so each export claims them.
constexpr size_t kKnownLeasesBytesMax = 64 << 20;
constexpr Duration kKnownLeaseKept = std::chrono::minutes(40);
constexpr uint64_t kLeaseNsPerMs = 1'000'000;
constexpr uint64_t kLongestOverShortestLease = 30;

uint64_t TimeNsOf(const RecordedCell& cell) {
  return cell.time_ms() * kLeaseNsPerMs + cell.nanoseconds();
}

void AddToTotal(const RunningTotal& fields, RecordedCell* cell) {
  CHECK(fields.AppendToString(cell->mutable_total()));
}

void MoveToTerm(uint64_t lease, const LabelLease::Term& term, RecordedCell* cell) {
  cell->set_series(term.series());
  RunningTotal mark;
  mark.set_term_from_ns(term.from_ns());
  if (term.has_own_chain()) {
    mark.set_lease(lease);
    cell->set_stream(MixIntoHash(lease, term.from_ns()) | 1);
    cell->clear_former_stream();
    cell->set_may_be_counted(true);
  }
  AddToTotal(mark, cell);
}

}  // namespace

uint64_t LeaseOfStream(uint64_t stream, absl::string_view metric) {
  return MixIntoHash(stream, metric) | 1;
}

void ListLeasedPoints(absl::string_view metric, const api::Histogram& histogram, size_t cell,
                      std::vector<LeasedPoint>* points) {
  std::vector<api::LastPoint> newest = histogram.last_points();
  CHECK(kv::ListNewestPoints(histogram.points(), &newest));
  RunningTotal total;
  for (const api::LastPoint& one : newest) {
    if (!kv::DecodeTotal(one.state, &total) || !total.has_term_from_ns()) continue;
    const bool has_own_chain = total.lease() != 0;
    points->push_back({has_own_chain ? total.lease() : LeaseOfStream(one.stream, metric),
                       total.term_from_ns(), one.time_ns, cell, has_own_chain});
  }
}

size_t LabelLeases::Known::Bytes() const {
  return 2 * sizeof(Known) + (lease == nullptr ? 0 : 256 + lease->ByteSizeLong());
}

void LabelLeases::Known::Lead(const StartedPoint& point, CellPortion* portion) const {
  RecordedCell& cell = portion->cells[point.cell];
  RunningTotal mark;
  if (lease == nullptr) {
    mark.set_term_from_ns(from_ns);
    return AddToTotal(mark, &cell);
  }
  const uint64_t time_ns = TimeNsOf(cell);
  const auto& terms = lease->terms();
  // The first point of a later term is also the last one of the term before.
  const auto next = std::find_if(terms.begin() + 1, terms.end(),
                                 [time_ns](const auto& one) { return one.from_ns() >= time_ns; });
  const LabelLease::Term& term = *(next - 1);
  if (time_ns < term.from_ns() && (term.has_own_chain() || cell.series() != term.series())) {
    // It may be a repeat from before the lease, and must count in neither series.
    cell.set_is_gauge(true);
    return;
  }
  if (next != terms.end() && next->from_ns() == time_ns) {
    RecordedCell& baseline = portion->successors.emplace_back(cell);
    baseline.set_place(static_cast<uint32_t>(point.cell));
    MoveToTerm(point.lease, *next, &baseline);
    // Should the lease be lost, the mark keeps the stream from going on in the old series.
    mark.set_is_superseded(true);
    AddToTotal(mark, &cell);
  }
  MoveToTerm(point.lease, term, &cell);
}

Task<RangeAnswer> LabelLeases::Lead(const Items::Collection* collection, CellPortion* portion,
                                    ClockReading now, Instant deadline) {
  if (now.boot >= forgets_at_) ForgetOld(now.boot);
  // Ranges refuse later points, whose lease would outlast all others.
  const uint64_t latest_ms = now.wall_us / 1000 + 2 * kv::kCellAheadMaxMs;
  std::vector<const StartedPoint*> due;
  for (const StartedPoint& point : portion->started) {
    const RecordedCell& cell = portion->cells[point.cell];
    if (point.lease == 0 || cell.time_ms() > latest_ms) continue;
    const auto found = known_.find(MixIntoHash(point.lease, collection->id()));
    if (found != known_.end() && TimeNsOf(cell) <= found->second.until_ns &&
        (found->second.lease != nullptr || found->second.labels == point.labels)) {
      found->second.Lead(point, portion);
    } else {
      due.push_back(&point);
    }
  }
  std::ranges::stable_sort(due, {}, [portion](const StartedPoint* point) {
    return std::pair(point->lease, TimeNsOf(portion->cells[point->cell]));
  });
  for (absl::Span<const StartedPoint* const> rest = due; !rest.empty();) {
    ClaimLabelsCommand command;
    for (const StartedPoint* const point : rest) {
      LabelClaim& claim = *command.add_claims() = ClaimOf(*point, portion->cells[point->cell]);
      claim.set_choice(collection->options().resource_attributes_changed_ms() + 1);
    }
    auto result = co_await Claim(collection->id(), &command, deadline);
    if (!result.ok()) co_return static_cast<const RangeAnswer&>(result);
    for (LabelLease& lease : *result->mutable_leases()) {
      const StartedPoint& point = *rest[0];
      Known known{lease.until_ns(), point.labels, lease.terms(0).from_ns(), nullptr, now.boot};
      if (!lease.terms(0).series().empty())
        known.lease = std::make_shared<LabelLease>(std::move(lease));
      known.Lead(point, portion);
      Remember(MixIntoHash(point.lease, collection->id()), known);
      rest.remove_prefix(1);
    }
  }
  co_return RangeAnswer();
}

Task<RangeAnswer> LabelLeases::Restore(uint64_t collection, std::vector<LeasedPoint> points,
                                       absl::Span<const RecordedCell> cells, Instant deadline) {
  // Only the newest point of each term matters.
  std::ranges::stable_sort(points, [](const LeasedPoint& a, const LeasedPoint& b) {
    return std::tie(a.lease, a.term_from_ns, b.time_ns) <
           std::tie(b.lease, b.term_from_ns, a.time_ns);
  });
  const auto share_term = [](const LeasedPoint& a, const LeasedPoint& b) {
    return a.lease == b.lease && a.term_from_ns == b.term_from_ns;
  };
  points.erase(std::unique(points.begin(), points.end(), share_term), points.end());
  for (absl::Span<const LeasedPoint> rest = points; !rest.empty();) {
    ClaimLabelsCommand command;
    for (const LeasedPoint& point : rest.subspan(0, api::kRecordCellsMax)) {
      LabelClaim& claim = *command.add_claims();
      claim.set_lease(point.lease);
      claim.set_until_ns(point.time_ns);
      LabelLease::Term& term = *claim.mutable_restored();
      term.set_from_ns(point.term_from_ns);
      term.set_series(cells[point.cell].series());
      term.set_has_own_chain(point.has_own_chain);
    }
    const auto result = co_await Claim(collection, &command, deadline);
    if (!result.ok()) co_return static_cast<const RangeAnswer&>(result);
    for (int i = 0; i < result->leases_size(); ++i) {
      if (kv::MayRestoreTerm(result->leases(i), command.claims(i))) continue;
      co_return RefusedAnswer(range::Outcome::kFailedPrecondition,
                              "a sender of these cells has already written here under other "
                              "labels, so its values could count twice: copy the cells into a "
                              "collection that no sender writes yet; not executed");
    }
    rest.remove_prefix(result->leases_size());
  }
  co_return RangeAnswer();
}

Task<AnswerOr<ClaimLabelsResult>> LabelLeases::Claim(uint64_t collection,
                                                     const ClaimLabelsCommand* command,
                                                     Instant deadline) {
  RangeCall call = ItemWrite(kv::Operation::kClaimLabels, collection,
                             kv::LabelLeaseKey(command->claims(0).lease()),
                             absl::Cord(command->SerializeAsString()), std::nullopt, deadline);
  call.repeatable = true;
  co_return co_await dispatcher_->Ask<ClaimLabelsResult>(std::move(call));
}

// A Collector often learns of a new pod late, so a young stream may soon get further labels.
LabelClaim LabelLeases::ClaimOf(const StartedPoint& point, const RecordedCell& cell) const {
  const uint64_t longest_ms = options_->timeseries.label_lease_ms;
  const uint64_t length_ms =
      std::clamp(point.age_ms, longest_ms / kLongestOverShortestLease, longest_ms);
  LabelClaim claim;
  claim.set_lease(point.lease);
  claim.set_series(cell.series());
  claim.set_time_ns(TimeNsOf(cell));
  claim.set_until_ns(claim.time_ns() + length_ms * kLeaseNsPerMs);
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
