// See collection_problems.h.

#include "server/status/inspection/collection_problems.h"

#include <cstdint>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"

namespace rasputin::server {
namespace {

void CheckCreations(const Survey& survey, Problems* problems) {
  if (survey.stuck_creations.empty()) return;
  problems->push_back(
      MakeProblem("creation-stuck", 0,
                  absl::StrCat("The creation of ", NameIds("collection", survey.stuck_creations),
                               " has not ended within 30 s.")));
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
  WarnOfQuotas(near_quota, problems);
  WarnOfOldValues(uncompacted, problems);
}

}  // namespace rasputin::server
