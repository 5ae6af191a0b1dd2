// See recovery_plan.h.

#include "range/offline/recovery_plan.h"

#include <algorithm>
#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "glog/logging.h"
#include "range/offline/survivors.h"

namespace rasputin::range {
namespace {

void CheckEachKeyHasOneRange(const RecoveryPlan& plan) {
  std::multimap<std::string, std::string> spans;
  for (const auto& [id, verdict] : plan.verdicts) {
    if (verdict.fate == RangeVerdict::Fate::kSuperseded) continue;
    spans.emplace(verdict.outcome.range().start_key(), verdict.end_key);
  }
  for (const NewRange& made : plan.new_ranges) {
    spans.emplace(made.lost.range().start_key(), made.lost.range().end_key());
  }
  std::string covered = CollectionPrefix(kMetaCollectionId);
  for (const auto& [start, end] : spans) {
    CHECK(std::exchange(covered, end) == start) << "[R-30] the plan has a gap or an overlap";
  }
  CHECK(covered.empty()) << "[R-30] the plan ends before the key space";
}

std::map<uint64_t, uint64_t> FindMissedFences(const Survivors& survivors,
                                              const RecoveryPlan& plan) {
  std::map<uint64_t, uint64_t> of_collections;
  for (const auto& row : survivors.directory().collections())
    of_collections[row.id()] = row.fence();
  for (const auto* entered : {&plan.missed.amended, &plan.missed.collections}) {
    for (const auto& [id, row] : *entered) of_collections[id] = row.fence();
  }
  std::map<uint64_t, uint64_t> fences;
  for (const auto& [id, verdict] : plan.verdicts) {
    if (verdict.fate != RangeVerdict::Fate::kRevived || id == kMetaRangeId) continue;
    const RangeDescriptor& range = verdict.outcome.range();
    const uint64_t fence = of_collections[range.collection_id()];
    if (!range.dropped() && range.fence() < fence) fences[id] = fence;
  }
  return fences;
}

uint64_t LeaseCollectionOf(const Survivors& survivors, const MissedRows& missed) {
  for (const auto& [id, collection] : missed.collections) {
    if (collection.type() == type::v1::COLLECTION_TYPE_CLIENT_LEASES) return id;
  }
  return FindLeaseCollection(survivors.directory().collections());
}

}  // namespace

bool RecoveryPlan::HasWork() const {
  const auto is_revived = [](const auto& one) {
    return one.second.fate == RangeVerdict::Fate::kRevived;
  };
  return !new_ranges.empty() || std::any_of(verdicts.begin(), verdicts.end(), is_revived);
}

absl::StatusOr<RecoveryPlan> PlanRecovery(const std::vector<storage::v1::SurvivorReport>& reports,
                                          const std::vector<consensus::StoreId>& lost) {
  const absl::StatusOr<Survivors> survivors = Survivors::Of(&reports, lost);
  if (!survivors.ok()) return survivors.status();
  RecoveryPlan plan;
  plan.verdicts = JudgeRanges(*survivors, &plan.obstacle);
  plan.missed = FindMissedRows(*survivors, plan.verdicts);
  plan.fences = FindMissedFences(*survivors, plan);
  plan.leases =
      PlanLeaseRepairs(*survivors, plan.verdicts, LeaseCollectionOf(*survivors, plan.missed));
  plan.new_ranges = PlanLostRanges(*survivors, plan.verdicts, plan.missed, &plan.obstacle);
  // Even a store that no surviving descriptor names may have got a part of a range since.
  if (const std::set<uint64_t> unreported = survivors->ListUnreported(); !unreported.empty()) {
    std::erase_if(plan.verdicts, [](const auto& one) {
      return one.second.fate == RangeVerdict::Fate::kSuperseded;
    });
    plan.obstacle = !plan.HasWork()
                        ? ""
                        : absl::StrCat("ranges seem to have lost replicas, but ",
                                       unreported.size() == 1 ? "store " : "the stores ",
                                       absl::StrJoin(unreported, ","),
                                       " may hold newer ones: stop and inspect all survivors, and "
                                       "pass their reports, or call them lost if they are");
  } else if (const uint64_t store = survivors->FindOutdated(); store != 0) {
    plan.obstacle = absl::StrCat("store ", store,
                                 " has run since its report, or is an older copy: stop all "
                                 "survivors, and inspect them again");
  } else if (plan.obstacle.empty()) {
    CheckEachKeyHasOneRange(plan);
  }
  return plan;
}

}  // namespace rasputin::range
