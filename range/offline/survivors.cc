// See survivors.h.

#include "range/offline/survivors.h"

#include <algorithm>
#include <cstdint>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "consensus/core/configuration.h"
#include "glog/logging.h"
#include "kv/format/key.h"

namespace rasputin::range {

using storage::v1::SurvivorReport;

bool SurvivingReplica::LacksValuesOf(const SurvivingReplica& other) const {
  if (store == other.store || range().range_id() == kMetaRangeId) return false;
  const auto is_only_there = [&](const std::string& key) {
    const auto& theirs = other.report->lacking_keys();
    return key >= kv::DataKeyOfFull(range().start_key()) &&
           (range().end_key().empty() || key < kv::DataKeyOfFull(range().end_key())) &&
           std::find(theirs.begin(), theirs.end(), key) == theirs.end();
  };
  return report->lacks_values() ||
         std::any_of(report->lacking_keys().begin(), report->lacking_keys().end(), is_only_there);
}

const SurvivingReplica& SurvivingRange::best() const {
  // A range that an earlier recovery has made anew counts its terms from 1 again.
  const auto rank = [](const SurvivingReplica& one) {
    return std::tuple(one.range().generation() / kIdsSkipped, one.position.term.value(),
                      one.position.index.value());
  };
  const auto is_lower = [&](const auto& a, const auto& b) {
    return rank(a.second) == rank(b.second) ? a.second.LacksValuesOf(b.second)
                                            : rank(a.second) < rank(b.second);
  };
  CHECK(!replicas.empty());
  return std::max_element(replicas.begin(), replicas.end(), is_lower)->second;
}

absl::StatusOr<Survivors> Survivors::Of(const std::vector<SurvivorReport>* reports,
                                        const std::vector<consensus::StoreId>& lost) {
  if (reports->empty()) return absl::InvalidArgumentError("no store was inspected");
  Survivors all(reports);
  for (const consensus::StoreId store : lost) all.lost_.insert(store.value());
  for (const SurvivorReport& report : *reports) {
    all.lost_.insert(report.forgotten_store_ids().begin(), report.forgotten_store_ids().end());
  }
  for (const SurvivorReport& report : *reports) {
    if (absl::Status status = all.Add(report); !status.ok()) return status;
  }
  // A parent starts before its children, so each range is judged after all its replicas are known.
  std::set<std::pair<std::string, uint64_t>> order;
  for (const auto& [id, range] : all.ranges_) order.emplace(range.best().range().start_key(), id);
  for (const auto& [start, id] : order) {
    SurvivingRange& range = all.ranges_.at(id);
    range.keeps_majority = all.HasLivingQuorum(range);
    const storage::v1::LogOutcome& outcome = range.best().outcome;
    for (const auto& merge : outcome.merges()) all.absorbed_.insert(merge.right().range_id());
    for (const RangeDescriptor& child : outcome.children()) {
      all.AddLoggedChild(range, child);
      order.emplace(child.start_key(), child.range_id());
    }
  }
  return all;
}

absl::Status Survivors::Add(const SurvivorReport& report) {
  const SurvivorReport& first = reports_->front();
  const consensus::StoreId store(report.store_id());
  if (report.cluster_id() != first.cluster_id()) {
    return absl::FailedPreconditionError(absl::StrCat(
        "store ", first.store_id(), " belongs to cluster ", first.cluster_id(), ", but store ",
        store.value(), " to cluster ", report.cluster_id(), ": these are not of one cluster"));
  }
  if (!reported_.insert(store.value()).second) {
    return absl::InvalidArgumentError(absl::StrCat("store ", store.value(), " is reported twice"));
  }
  if (lost_.contains(store.value())) {
    return absl::InvalidArgumentError(
        absl::StrCat("store ", store.value(), " is called lost, but here it is"));
  }
  absorbed_.insert(report.absorbed_range_ids().begin(), report.absorbed_range_ids().end());
  for (const storage::v1::ReplicaReport& told : report.replicas()) {
    SurvivingRange& range = ranges_[told.range().range_id()];
    SurvivingReplica& replica = range.replicas[store];
    replica = {store,
               told.replica_id(),
               {consensus::Term(told.last_term()), consensus::Index(told.last_index())},
               &told.range(),
               told.outcome(),
               &report};
    if (!told.has_outcome()) *replica.outcome.mutable_range() = told.range();
    *replica.outcome.mutable_range()->mutable_replicas() = told.members();
    if (told.range().range_id() == kMetaRangeId && range.best().store == store)
      directory_ = &report.directory();
  }
  return absl::OkStatus();
}

// Without a quorum only the best log is committed. With one, each member comes to the split.
void Survivors::AddLoggedChild(const SurvivingRange& parent, const RangeDescriptor& child) {
  for (const auto& [store, replica] : parent.replicas) {
    const bool follows =
        parent.keeps_majority &&
        (replica.applied == nullptr || replica.applied->generation() < child.generation());
    if (!follows && store != parent.best().store) continue;
    SurvivingReplica logged{store, replica.replica_id, {}, nullptr, {}, replica.report};
    *logged.outcome.mutable_range() = child;
    ranges_[child.range_id()].replicas.emplace(store, std::move(logged));
  }
}

// An older configuration must not count: its members would learn the newer one, and elect nobody.
bool Survivors::HasLivingQuorum(const SurvivingRange& range) const {
  const consensus::Configuration members = ToConfiguration(range.best().range());
  return HasQuorum(members, [&](consensus::ReplicaId id) {
    const consensus::StoreId store = members.Find(id)->store;
    const auto found = range.replicas.find(store);
    if (found != range.replicas.end()) return found->second.replica_id == id.value();
    return !IsGone(store.value()) && !reported_.contains(store.value());
  });
}

uint64_t Survivors::FindOutdated() const {
  for (const SurvivorReport& report : *reports_) {
    const auto own = report.start_counts().find(report.store_id());
    if (own == report.start_counts().end()) continue;
    for (const SurvivorReport& witness : *reports_) {
      const auto seen = witness.start_counts().find(own->first);
      if (seen != witness.start_counts().end() && seen->second > own->second) return own->first;
    }
  }
  return 0;
}

bool Survivors::IsGone(uint64_t store) const {
  const auto& listed = directory_->store_ids();
  const auto next = std::lower_bound(listed.begin(), listed.end(), store);
  return lost_.contains(store) || (next != listed.end() && *next != store);
}

std::set<uint64_t> Survivors::ListUnreported() const {
  std::set<uint64_t> stores(directory_->store_ids().begin(), directory_->store_ids().end());
  for (const SurvivorReport& report : *reports_) {
    stores.insert(report.listed_store_ids().begin(), report.listed_store_ids().end());
  }
  for (const auto& [id, range] : ranges_) {
    for (const auto& member : range.best().range().replicas()) stores.insert(member.store_id());
  }
  std::erase_if(stores, [this](uint64_t id) { return IsGone(id) || reported_.contains(id); });
  return stores;
}

}  // namespace rasputin::range
