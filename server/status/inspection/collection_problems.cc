// See collection_problems.h.

#include "server/status/inspection/collection_problems.h"

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "api/restores/closed_name.h"

namespace rasputin::server {
namespace {

void CheckCreations(const Survey& survey, Problems* problems) {
  if (survey.stuck_creations.empty()) return;
  problems->push_back(
      MakeProblem("creation-stuck", 0,
                  absl::StrCat("The creation of ", NameIds("collection", survey.stuck_creations),
                               " has not ended within 30 s.")));
}

// Returns the key of the advice, or null for a sound collection.
const char* AdviceOnLoss(const type::v1::Collection& collection, bool has_lost_range) {
  if (collection.dropping()) return nullptr;
  if (api::IsSetAside(collection)) return "collection-set-aside";
  if (collection.loss().accepted()) return "collection-damaged/accepted";
  if (collection.has_loss()) return "collection-damaged";
  if (!has_lost_range) return nullptr;
  return collection.closed_by() != 0 ? "collection-damaged/restoring"
                                     : "collection-damaged/unrecorded";
}

void CheckLosses(const Survey& survey, Problems* problems) {
  std::multimap<uint64_t, uint64_t> lost_ranges;  // The keys are ids of collections.
  for (const type::v1::RangeDescriptor& range : survey.directory) {
    if (range.lost_at() != 0 && !range.dropped())
      lost_ranges.emplace(range.collection_id(), range.range_id());
  }
  std::map<std::string, std::set<uint64_t>> by_advice;
  for (const type::v1::Collection& one : survey.collections) {
    if (const char* key = AdviceOnLoss(one, lost_ranges.contains(one.id())))
      by_advice[key].insert(one.id());
  }
  for (const auto& [key, ids] : by_advice) {
    const std::string names = NameIds("collection", ids);
    if (key == "collection-set-aside") {
      problems->push_back(MakeProblem(
          key, 0,
          absl::StrCat("A swap has set the damaged ", names, " aside. No client is affected.")));
      continue;
    }
    std::set<uint64_t> ranges;
    for (const auto& [collection, range] : lost_ranges) {
      if (ids.contains(collection)) ranges.insert(range);
    }
    problems->push_back(MakeProblem(
        key, 0, absl::StrCat("Clients cannot use ", names, ", because data is lost there.")));
    ListRangeIds(ranges, &problems->back());
  }
}

void CheckQuotas(const Survey& survey, Problems* problems) {
  if (survey.collections_over_quota.empty()) return;
  problems->push_back(
      MakeProblem("collection-over-quota", 0,
                  absl::StrCat("A quota refuses writes that add data to ",
                               NameIds("collection", survey.collections_over_quota), ".")));
}

void WarnOfQuotas(const std::set<uint64_t>& ids, Problems* problems) {
  if (ids.empty()) return;
  problems->push_back(MakeProblem(
      "collection-near-quota", 0,
      absl::StrCat("More than 80% of the quota is in use in ", NameIds("collection", ids), ".")));
}

void WarnOfOldValues(const std::set<uint64_t>& ids, Problems* problems) {
  if (ids.empty()) return;
  problems->push_back(MakeProblem("etcd-not-compacted", 0,
                                  absl::StrCat("Old values take more than half of the quota in ",
                                               NameIds("collection", ids), ".")));
}

void CheckKeyspacePorts(const SurveyedStore& store, Problems* problems) {
  const auto& reasons = store.answer.health().closed_etcd_ports();
  std::set<uint64_t> ids;
  for (const auto& [id, reason] : reasons) ids.insert(id);  // Any order will do.
  if (ids.empty()) return;
  const std::string& reason = reasons.at(*ids.begin());
  ids.erase(0);
  const std::string whose =
      ids.empty() ? "a keyspace that its flags name" : NameIds("collection", ids);
  problems->push_back(
      MakeProblem("etcd-port-closed", store.id(),
                  absl::StrCat("Store ", store.id(), " does not listen for clients of etcd for ",
                               whose, ". ", AsSentence(reason))));
}

}  // namespace

void FindCollectionProblems(const Survey& survey, Problems* problems) {
  std::set<uint64_t> near_quota;
  std::set<uint64_t> uncompacted;
  for (const SurveyedStore& store : survey.stores) {
    if (!store.answered()) continue;
    CheckKeyspacePorts(store, problems);
    const inspection::v1::StoreHealth& health = store.answer.health().store();
    for (const uint64_t id : health.near_quota_collection_ids()) {
      if (survey.collections_over_quota.count(id) == 0) near_quota.insert(id);
    }
    for (const uint64_t id : health.uncompacted_collection_ids()) uncompacted.insert(id);
  }
  CheckCreations(survey, problems);
  CheckQuotas(survey, problems);
  CheckLosses(survey, problems);
  WarnOfQuotas(near_quota, problems);
  WarnOfOldValues(uncompacted, problems);
}

}  // namespace rasputin::server
