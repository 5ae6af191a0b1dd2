// See cluster_problems.h.

#include "server/status/inspection/cluster_problems.h"

#include <algorithm>
#include <cstdlib>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "server/front/directory/upgrade_plan.h"
#include "server/status/inspection/surveyed_nodes.h"

namespace rasputin::server {
namespace {

// [T-99] evens out up to a second, but not across a partition or just after a step or a restart.
// NTP keeps clocks well within this distance.
constexpr int64_t kClockDistanceMaxMs = 100;

using StoresByValue = std::map<std::string, std::set<uint64_t>>;

std::string WhoHasWhat(const StoresByValue& stores) {
  return absl::StrJoin(stores, "; ", [](std::string* out, const auto& entry) {
    absl::StrAppend(out, entry.first, " at ", NameIds("store", entry.second));
  });
}

void CompareFlags(const Survey& survey, Problems* problems) {
  std::map<std::string, StoresByValue> flags;
  std::set<std::string> waiting;
  bool all_answer = true;
  for (const SurveyedStore& store : survey.stores) {
    all_answer &= store.answered() || store.declared_lost;
    if (!store.answered()) continue;
    const auto& own = store.answer.health().waiting_flags();
    waiting.insert(own.begin(), own.end());
    for (const auto& [flag, value] : store.answer.health().flags()) {  // Any order will do.
      flags[flag][value].insert(store.id());
    }
  }
  for (const auto& [flag, stores] : flags) {
    if (stores.size() == 1 && !all_answer && waiting.contains(flag)) {
      problems->push_back(MakeProblem(
          "flags-differ/waiting", 0,
          absl::StrCat("The flag --", flag,
                       " has no effect yet, because not all listed stores have agreed to it.")));
    }
    if (stores.size() < 2) continue;
    const bool of_leases = flag == "lease-duration-ms" || flag == "clock-rate-error-max";
    problems->push_back(
        MakeProblem(of_leases ? "flags-differ/leases" : "flags-differ/setting", 0,
                    absl::StrCat("The flag --", flag, " differs: ", WhoHasWhat(stores), ".")));
  }
}

// The clock in the middle counts as right, because the asking node's may be the wrong one. Each
// node has one clock.
void CompareClocks(const Survey& survey, Problems* problems) {
  std::vector<int64_t> offsets;
  for (const SurveyedNode& node : ListSurveyedNodes(survey)) {
    const auto store = std::find_if(node.begin(), node.end(),
                                    [](const SurveyedStore* one) { return one->answered(); });
    if (store != node.end()) offsets.push_back((*store)->clock_offset_ms);
  }
  std::sort(offsets.begin(), offsets.end());
  for (const SurveyedStore& store : survey.stores) {
    if (!store.answered()) continue;
    const int64_t offset = store.clock_offset_ms - offsets[offsets.size() / 2];
    if (std::abs(offset) <= kClockDistanceMaxMs) continue;
    const char* others = offsets.size() > 2 ? "the others" : "the other one. Either may be wrong";
    problems->push_back(
        MakeProblem("clock-differs", store.id(),
                    absl::StrFormat("The clock of store %d is %.1f s %s %s.", store.id(),
                                    static_cast<double>(std::abs(offset)) / 1000,
                                    offset > 0 ? "ahead of" : "behind", others)));
  }
}

// Returns whether the programs differ.
bool ComparePrograms(const Survey& survey, Problems* problems) {
  StoresByValue programs;
  for (const SurveyedStore& store : survey.stores) {
    if (store.answered()) programs[store.answer.program()].insert(store.id());
  }
  if (programs.size() < 2) return false;
  problems->push_back(
      MakeProblem("versions-differ", 0,
                  absl::StrCat("The nodes run different programs: ", WhoHasWhat(programs), ".")));
  return true;
}

void CheckUpgrade(const Survey& survey, Problems* problems) {
  StoreStatuses statuses;
  uint32_t in_force = 0;
  for (const SurveyedStore& store : survey.stores) {
    admin::v1::StoreStatus* status = statuses.Add();
    *status->mutable_store() = store.descriptor;
    if (!store.answer.health().has_store()) continue;
    status->set_reachable(true);
    *status->mutable_version() = store.answer.health().store().version();
    in_force = std::max(in_force, status->version().in_force());
  }
  if (in_force == 0) return;
  const admin::v1::UpgradeStatus upgrade = PlanUpgrade(in_force, statuses).status;
  if (upgrade.newest_version() <= in_force) return;
  std::string state = "The upgrade is paused, and does not finish by itself.";
  if (!upgrade.obstacles().empty()) {
    state = AsSentence(upgrade.obstacles(0));
  } else if (upgrade.has_finishes_in_seconds()) {
    state = absl::StrFormat("It finishes by itself in %.1f hours.",
                            static_cast<double>(upgrade.finishes_in_seconds()) / 3600);
  }
  problems->push_back(MakeProblem(
      "upgrade-not-finished", 0,
      absl::StrCat("The cluster still uses version ", in_force,
                   ", although its nodes know version ", upgrade.newest_version(), ". ", state)));
}

void CheckPlacement(const Survey& survey, Problems* problems) {
  const auto paused = [](const SurveyedStore& store) {
    return store.answer.health().store().placement_paused();
  };
  if (std::none_of(survey.stores.begin(), survey.stores.end(), paused)) return;
  problems->push_back(MakeProblem(
      "placement-paused", 0,
      "An operator has paused the placement. The cluster neither balances load nor replaces lost "
      "replicas."));
}

}  // namespace

void FindClusterProblems(const Survey& survey, Problems* problems) {
  CompareFlags(survey, problems);
  CompareClocks(survey, problems);
  CheckPlacement(survey, problems);
  if (!ComparePrograms(survey, problems)) CheckUpgrade(survey, problems);
}

}  // namespace rasputin::server
