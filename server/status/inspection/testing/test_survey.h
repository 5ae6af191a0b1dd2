// Builds surveys of a small healthy cluster, which tests then spoil.
//
// The functions are pure.

#ifndef RASPUTIN_SERVER_STATUS_INSPECTION_TESTING_TEST_SURVEY_H_
#define RASPUTIN_SERVER_STATUS_INSPECTION_TESTING_TEST_SURVEY_H_

#include <cstdint>
#include <string>
#include <vector>

#include "api/nodes/node_of_store.h"
#include "server/status/inspection/problem_kinds.h"
#include "server/status/inspection/survey.h"

namespace rasputin::server {

// Three stores hold ranges 1, 2 and 3. Each leads the range with its own number. Store 1 asks.
inline Survey HealthySurvey() {
  Survey survey;
  survey.cluster_id = 7;
  survey.own_store_id = 1;
  survey.now_ms = 1'800'000'000'000;
  survey.range_count = 3;
  for (uint64_t id = 1; id <= 3; ++id) {
    survey.ranges.push_back({id, 3, {1, 2, 3}});
    SurveyedStore& store = survey.stores.emplace_back();
    store.descriptor.set_store_id(id);
    store.descriptor.set_peer_address("node" + std::to_string(id) + ":7770");
    store.contact = SurveyedStore::Contact::kAnswered;
    store.answer.set_program("0.2.0");
    (*store.answer.mutable_health()->mutable_flags())["lease-duration-ms"] = "2000";
    inspection::v1::StoreHealth* health = store.answer.mutable_health()->mutable_store();
    health->add_led_range_ids(id);
    for (uint64_t other = 1; other <= 3; ++other) {
      if (other != id) health->add_other_range_ids(other);
    }
    health->mutable_version()->set_known(4);
    health->mutable_version()->set_in_force(4);
  }
  return survey;
}

// Each letter is the host of one store. The survey has no ranges.
inline Survey SurveyOfHosts(const std::string& hosts) {
  Survey survey;
  survey.own_store_id = 1;
  for (const char host : hosts) {
    SurveyedStore& store = survey.stores.emplace_back();
    store.descriptor.set_store_id(survey.stores.size());
    store.descriptor.set_peer_address(host + (":" + std::to_string(store.id())));
    store.contact = SurveyedStore::Contact::kAnswered;
  }
  return survey;
}

// Makes the store `id` the second one of the node of the store `first`.
inline void MakeSibling(Survey* survey, uint64_t id, uint64_t first) {
  api::SetNode(survey->stores[first - 1].descriptor.peer_address(), 2,
               &survey->stores[id - 1].descriptor);
}

// Each letter is the value of the label at one store.
inline void LabelStores(Survey* survey, const std::string& label, const std::string& values) {
  for (SurveyedStore& store : survey->stores) {
    (*store.descriptor.mutable_locality())[label] = values.substr(store.id() - 1, 1);
  }
}

inline inspection::v1::Health* HealthAt(Survey* survey, uint64_t id) {
  return survey->stores[id - 1].answer.mutable_health();
}

inline void LoseContact(Survey* survey, uint64_t id,
                        SurveyedStore::Contact contact = SurveyedStore::Contact::kSilent) {
  survey->stores[id - 1].contact = contact;
  survey->stores[id - 1].answer.Clear();
}

template <typename List>
std::vector<std::string> IdsOf(const List& problems) {
  std::vector<std::string> ids;
  for (const admin::v1::Problem& problem : problems) ids.push_back(problem.id());
  return ids;
}

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_INSPECTION_TESTING_TEST_SURVEY_H_
