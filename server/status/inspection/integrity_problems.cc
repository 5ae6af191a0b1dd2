// See integrity_problems.h.

#include "server/status/inspection/integrity_problems.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace rasputin::server {
namespace {

// The replicas of one range that stand before the same entry.
struct HaltGroup {
  inspection::v1::HaltedReplica halt;
  std::set<uint64_t> stores;
};

bool HasHaltedEverywhere(const Survey& survey, const HaltGroup& group) {
  return std::any_of(survey.ranges.begin(), survey.ranges.end(), [&](const SurveyedRange& range) {
    return range.id == group.halt.range_id() &&
           std::all_of(range.voters.begin(), range.voters.end(),
                       [&](uint64_t voter) { return group.stores.count(voter) != 0; });
  });
}

admin::v1::Problem DescribeHalt(const Survey& survey, const HaltGroup& group) {
  const inspection::v1::HaltedReplica& halt = group.halt;
  const bool is_stuck = !halt.outvoted() && HasHaltedEverywhere(survey, group);
  admin::v1::Problem problem = MakeProblem(
      is_stuck ? "replica-halted/everywhere" : "replica-halted",
      group.stores.size() == 1 ? *group.stores.begin() : 0,
      absl::StrCat("Range ", halt.range_id(), " has halted before entry ", halt.index(), " on ",
                   NameIds("store", group.stores), ", because ", halt.reason(), "."),
      {{"range", halt.range_id()}, {"index", halt.index()}});
  problem.add_range_ids(halt.range_id());
  return problem;
}

void FindTracesOfDamage(const SurveyedStore& store, Problems* problems) {
  const inspection::v1::Health& health = store.answer.health();
  if (!health.evidence_files().empty() && health.store().halted().empty()) {
    problems->push_back(
        MakeProblem("replica-replaced", store.id(),
                    absl::StrCat("Store ", store.id(),
                                 " had to halt a replica. It keeps the rows of that time in ",
                                 absl::StrJoin(health.evidence_files(), " and "), ".")));
  }
  const uint64_t lost = health.store().lost_early_writes();
  const uint64_t unknown = health.store().unknown_early_writes();
  if (lost + unknown > 0) {
    problems->push_back(MakeProblem(
        "async-writes-lost", store.id(),
        absl::StrCat("Store ", store.id(),
                     " has acknowledged writes with `async` that did not reach a majority. Lost: ",
                     lost, ". Perhaps lost: ", unknown, ".")));
  }
  if (health.damaged_messages() > 0) {
    problems->push_back(MakeProblem(
        "messages-damaged", store.id(),
        absl::StrCat(
            "Store ", store.id(),
            " has dropped messages that did not match their checksums: ", health.damaged_messages(),
            " since its start, the last from ", health.damaged_messages_sender(), ".")));
  }
}

}  // namespace

void ReportIntegrity(const range::Census& census, inspection::v1::StoreHealth* health) {
  for (const range::Halt& halt : census.halts) {
    inspection::v1::HaltedReplica* halted = health->add_halted();
    halted->set_range_id(halt.range.value());
    halted->set_index(halt.index.value());
    halted->set_outvoted(halt.outvoted);
    halted->set_reason(absl::CHexEscape(halt.reason));
  }
  health->mutable_disputed_range_ids()->Add(census.disputed_range_ids.begin(),
                                            census.disputed_range_ids.end());
  health->mutable_comparisons()->set_compared_ranges(census.compared_ranges);
  health->mutable_comparisons()->set_uncompared_ranges(census.uncompared_ranges);
  health->mutable_comparisons()->set_age_seconds(census.comparison_age_ms / 1000);
}

void FindIntegrityProblems(const Survey& survey, Problems* problems) {
  std::map<std::pair<uint64_t, uint64_t>, HaltGroup> groups;
  std::set<uint64_t> disputed;
  for (const SurveyedStore& store : survey.stores) {
    if (!store.answered()) continue;
    const inspection::v1::StoreHealth& health = store.answer.health().store();
    for (const inspection::v1::HaltedReplica& halt : health.halted()) {
      HaltGroup& group = groups[{halt.range_id(), halt.index()}];
      group.halt = halt;
      group.stores.insert(store.id());
    }
    disputed.insert(health.disputed_range_ids().begin(), health.disputed_range_ids().end());
    FindTracesOfDamage(store, problems);
  }
  for (const auto& [entry, group] : groups) problems->push_back(DescribeHalt(survey, group));
  if (disputed.empty()) return;
  problems->push_back(
      MakeProblem("replicas-differ", 0,
                  absl::StrCat("The replicas of ", NameIds("range", disputed),
                               " differ, and no majority agrees. Reads may be wrong."),
                  {{"range", *disputed.begin()}}));
  problems->back().mutable_range_ids()->Add(disputed.begin(), disputed.end());
}

admin::v1::ComparisonSummary SumUpComparisons(const Survey& survey) {
  admin::v1::ComparisonSummary sum;
  for (const SurveyedStore& store : survey.stores) {
    if (!store.answered()) continue;
    const admin::v1::ComparisonSummary& one = store.answer.health().store().comparisons();
    sum.set_compared_ranges(sum.compared_ranges() + one.compared_ranges());
    sum.set_uncompared_ranges(sum.uncompared_ranges() + one.uncompared_ranges());
    sum.set_age_seconds(std::max(sum.age_seconds(), one.age_seconds()));
  }
  return sum;
}

}  // namespace rasputin::server
