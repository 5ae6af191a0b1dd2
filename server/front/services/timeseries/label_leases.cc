// See label_leases.h.

#include "server/front/services/timeseries/label_leases.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/cord.h"
#include "absl/types/span.h"
#include "kv/timeseries/label_lease.h"
#include "server/front/calls/items.h"
#include "server/front/services/timeseries/otlp_labels.h"

namespace rasputin::server {
namespace {

using storage::v1::LabelLease;
using storage::v1::RecordedCell;

// Further leases are not remembered, so each export claims them.
constexpr size_t kKnownLeasesBytesMax = 64 << 20;
constexpr size_t kKnownLeaseBytes = 256;
constexpr Duration kKnownLeaseKept = std::chrono::minutes(15);
constexpr uint64_t kLeaseNsPerMs = 1'000'000;

uint64_t TimeNsOf(const RecordedCell& cell) {
  return cell.time_ms() * kLeaseNsPerMs + cell.nanoseconds();
}

// Each later term has a chain of its own, or a series would count what happened in its absence.
void MoveToChain(uint64_t from_ns, RecordedCell* cell) {
  cell->set_stream(std::max<uint64_t>(MixIntoHash(cell->stream(), from_ns), 1));
  cell->clear_former_stream();
}

// Returns false if the cell cannot go to the series of the term.
bool LeadToTerm(const LabelLease::Term& term, uint64_t own_labels, const StartedPoint& point,
                CellSource* source, RecordedCell* cell) {
  if (term.labels_hash() != own_labels) {
    api::LabelViews labels;
    for (int i = 0; i + 1 < term.labels_size(); i += 2)
      labels.emplace_back(term.labels(i), term.labels(i + 1));
    absl::StatusOr<std::string> series = source->SeriesUnder(point.point, labels);
    if (!series.ok()) return false;
    cell->set_series(*std::move(series));
  }
  if (term.from_ns() == 0) return true;
  MoveToChain(term.from_ns(), cell);
  if (point.born_after_ms * kLeaseNsPerMs < term.from_ns()) cell->set_may_be_counted(true);
  return true;
}

void LeadPoint(const LabelLease& lease, uint64_t own_labels, CellSource* source,
               StartedPoint* point, RecordedCell* cell, std::vector<RecordedCell>* ends) {
  const uint64_t time_ns = TimeNsOf(*cell);
  const auto& terms = lease.terms();
  const auto term = std::find_if(terms.rbegin(), terms.rend(),
                                 [time_ns](const auto& one) { return one.from_ns() <= time_ns; });
  if (term != terms.rend() && term->from_ns() == time_ns && term + 1 != terms.rend()) {
    RecordedCell end = *cell;
    // Should the lease be lost, the mark keeps the stream from going on in this chain.
    storage::v1::RunningTotal mark;
    mark.set_is_superseded(true);
    CHECK(mark.AppendToString(end.mutable_total()));
    point->is_carried_over = LeadToTerm(*(term + 1), own_labels, *point, source, &end);
    if (point->is_carried_over) ends->push_back(std::move(end));
  }
  if (term != terms.rend() && LeadToTerm(*term, own_labels, *point, source, cell)) return;
  // The term is forgotten, and its chain has the growth. Or its labels leave no room for the
  // point's.
  MoveToChain(0, cell);
  cell->set_is_gauge(true);
}

}  // namespace

Task<AnswerOr<std::vector<RecordedCell>>> LabelLeases::Lead(uint64_t collection, CellSource* source,
                                                            CellPortion* portion, Instant now,
                                                            Instant deadline) {
  if (now >= forgets_at_) ForgetOld(now);
  std::vector<size_t> places;
  std::vector<Group> groups = GroupPoints(*portion, &places);
  std::vector<Group*> due;
  for (Group& group : groups) {
    const auto found = known_.find(group.lease + collection);
    const uint64_t labels = portion->labels[group.labels].labels_hash();
    if (found != known_.end() && Serves(*found->second, group, labels)) {
      group.known = found->second;
    } else {
      due.push_back(&group);
    }
  }
  if (!due.empty()) {
    RangeAnswer claimed = co_await Claim(collection, portion, std::move(due), now, deadline);
    if (!claimed.ok()) co_return std::move(claimed);
  }
  std::vector<RecordedCell> ends;
  auto place = places.begin();
  for (StartedPoint& point : portion->started) {
    if (point.lease == 0) continue;
    LeadPoint(groups[*place++].known->lease, portion->labels[point.labels].labels_hash(), source,
              &point, &portion->cells[point.cell], &ends);
  }
  co_return std::move(ends);
}

// A Collector often learns of a new pod late, so the labels of a young stream may change soon.
std::vector<LabelLeases::Group> LabelLeases::GroupPoints(const CellPortion& portion,
                                                         std::vector<size_t>* places) const {
  const uint64_t longest_ms = options_->timeseries.label_lease_ms;
  std::vector<Group> groups;
  absl::flat_hash_map<std::pair<uint64_t, size_t>, size_t> found;
  for (const StartedPoint& point : portion.started) {
    if (point.lease == 0) continue;
    const uint64_t time_ns = TimeNsOf(portion.cells[point.cell]);
    const auto [place, is_new] = found.try_emplace({point.lease, point.labels}, groups.size());
    if (is_new) groups.push_back({point.lease, point.labels, time_ns});
    places->push_back(place->second);
    Group& group = groups[place->second];
    group.first_ns = std::min(group.first_ns, time_ns);
    group.last_ns = std::max(group.last_ns, time_ns);
    group.length_ns = std::max(
        group.length_ns, std::clamp(point.age_ms, longest_ms / 10, longest_ms) * kLeaseNsPerMs);
  }
  return groups;
}

// The labels that hold a lease renew it early, so that those of other gateways seldom get it.
bool LabelLeases::Serves(const Known& known, const Group& group, uint64_t labels) {
  const auto& terms = known.lease.terms();
  const uint64_t until_ns = known.lease.until_ns();
  const uint64_t margin_ns = terms.rbegin()->labels_hash() == labels ? group.length_ns / 2 : 0;
  if (group.last_ns > until_ns || until_ns - group.last_ns < margin_ns) return false;
  return labels == known.claimed_labels || std::ranges::none_of(terms, [&](const auto& term) {
           return term.labels_hash() == known.claimed_labels;
         });
}

Task<RangeAnswer> LabelLeases::Claim(uint64_t collection, const CellPortion* portion,
                                     std::vector<Group*> due, Instant now, Instant deadline) {
  std::stable_sort(due.begin(), due.end(), [](const Group* a, const Group* b) {
    return std::tie(a->lease, a->first_ns) < std::tie(b->lease, b->first_ns);
  });
  for (absl::Span<Group*> rest = absl::MakeSpan(due); !rest.empty();) {
    storage::v1::ClaimLabelsCommand command;
    std::map<size_t, uint32_t> positions;
    for (const Group* group : rest) {
      const auto [position, is_new] = positions.try_emplace(group->labels, positions.size());
      if (is_new) *command.add_labels() = portion->labels[group->labels];
      storage::v1::ClaimLabelsCommand::Claim& claim = *command.add_claims();
      claim.set_lease(group->lease);
      claim.set_labels(position->second);
      claim.set_first_ns(group->first_ns);
      claim.set_last_ns(group->last_ns);
      claim.set_until_ns(group->last_ns + std::min(group->length_ns, ~group->last_ns));
    }
    RangeCall call =
        ItemWrite(kv::Operation::kClaimLabels, collection, kv::LabelLeaseKey(rest[0]->lease),
                  absl::Cord(command.SerializeAsString()), std::nullopt, deadline);
    call.repeatable = true;
    auto result = co_await dispatcher_->Ask<storage::v1::ClaimLabelsResult>(std::move(call));
    if (!result.ok()) co_return static_cast<const RangeAnswer&>(result);
    for (LabelLease& lease : *result->mutable_leases()) {
      const size_t bytes = kKnownLeaseBytes + 3 * lease.ByteSizeLong();
      rest[0]->known = std::make_shared<const Known>(
          Known{std::move(lease), portion->labels[rest[0]->labels].labels_hash(), bytes, now});
      Remember(rest[0]->lease + collection, rest[0]->known);
      rest.remove_prefix(1);
    }
  }
  co_return RangeAnswer();
}

void LabelLeases::Remember(uint64_t key, std::shared_ptr<const Known> known) {
  if (const auto old = known_.extract(key); !old.empty()) bytes_ -= old.mapped()->bytes;
  if (bytes_ >= kKnownLeasesBytesMax) return;
  bytes_ += known->bytes;
  known_.emplace(key, std::move(known));
}

void LabelLeases::ForgetOld(Instant now) {
  forgets_at_ = now + kKnownLeaseKept / 3;
  std::erase_if(known_, [&](const auto& one) {
    if (now < one.second->claimed_at + kKnownLeaseKept) return false;
    bytes_ -= one.second->bytes;
    return true;
  });
}

}  // namespace rasputin::server
