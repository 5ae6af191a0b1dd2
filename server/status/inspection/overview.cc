// See overview.h.

#include "server/status/inspection/overview.h"

#include <algorithm>
#include <map>
#include <vector>

#include "server/telemetry/metrics/keyspace_uses.h"

namespace rasputin::server {

void AddStoreOfCollection(uint64_t store_id, admin::v1::CollectionUse* use) {
  auto* ids = use->mutable_store_ids();
  if (std::binary_search(ids->begin(), ids->end(), store_id)) return;
  ids->Add(store_id);
  std::sort(ids->begin(), ids->end());
}

admin::v1::GetOverviewResponse MakeOverview(const Survey& survey) {
  admin::v1::GetOverviewResponse overview;
  overview.set_cluster_id(survey.cluster_id);
  overview.set_store_id(survey.own_store_id);
  overview.set_now_ms(survey.now_ms);
  overview.set_ranges(survey.range_count);
  std::map<uint64_t, admin::v1::CollectionUse> collections;
  std::vector<const type::v1::Decision*> decisions;
  for (const SurveyedStore& store : survey.stores) {
    const inspection::v1::Activity& activity = store.answer.activity();
    admin::v1::StoreOverview* shown = overview.add_stores();
    *shown = activity.store();
    *shown->mutable_store() = store.descriptor;
    shown->set_reachable(store.contact != SurveyedStore::Contact::kSilent);
    shown->set_program(store.answer.program());
    shown->set_not_ready(store.answer.not_ready());
    if (store.contact == SurveyedStore::Contact::kAbsent && shown->not_ready().empty()) {
      shown->set_not_ready("the node at this address has another store");
    }
    for (const admin::v1::CollectionUse& part : activity.collections()) {
      admin::v1::CollectionUse& sum = collections[part.collection_id()];
      sum.set_collection_id(part.collection_id());
      sum.set_ranges(sum.ranges() + part.ranges());
      sum.set_size_bytes(sum.size_bytes() + part.size_bytes());
      sum.set_unsized_ranges(sum.unsized_ranges() + part.unsized_ranges());
      if (part.dropped()) sum.set_dropped(true);
      for (const uint64_t id : part.store_ids()) AddStoreOfCollection(id, &sum);
      sum.set_reads_per_second(sum.reads_per_second() + part.reads_per_second());
      sum.set_writes_per_second(sum.writes_per_second() + part.writes_per_second());
      if (part.has_keyspace()) AddKeyspaceUse(part.keyspace(), sum.mutable_keyspace());
    }
    for (const type::v1::Decision& decision : activity.decisions()) decisions.push_back(&decision);
  }
  for (const auto& [id, use] : collections) *overview.add_collections() = use;
  std::stable_sort(decisions.begin(), decisions.end(), [](const auto* one, const auto* other) {
    return one->at_ms() > other->at_ms();
  });
  decisions.resize(std::min(decisions.size(), kOverviewEntriesMax));
  for (const type::v1::Decision* decision : decisions) *overview.add_decisions() = *decision;
  return overview;
}

}  // namespace rasputin::server
