// See fault_tolerance.h.

#include "server/status/inspection/fault_tolerance.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "range/placement/demands.h"
#include "range/placement/spread.h"
#include "range/types/descriptor.h"
#include "server/status/inspection/outages.h"
#include "server/status/inspection/surveyed_nodes.h"

namespace rasputin::server {
namespace {

constexpr int kGroupNamesMax = 10;

// It holds one number each for nodes, hosts and zones.
using ByFault = std::array<uint64_t, 3>;

std::map<uint64_t, ByFault> NumberDomains(const Survey& survey) {
  range::DomainTable table;
  std::map<uint64_t, ByFault> numbers;
  for (const SurveyedStore& surveyed : survey.stores) {
    const range::PlacementStore store = range::ToPlacementStore(surveyed.descriptor);
    const range::Domains labelled = table.Number(store.labels, store.address);
    // One address is one machine, whatever zones its nodes claim.
    const range::Domains machine =
        store.labels.count("host") != 0 ? labelled : table.Number({}, store.address);
    numbers[surveyed.id()] = {surveyed.id(), machine[range::kHostLevel],
                              labelled[range::kZoneLevel]};
  }
  for (const SurveyedNode& node : ListSurveyedNodes(survey)) {
    for (const SurveyedStore* store : node) numbers[store->id()][0] = node[0]->id();
  }
  return numbers;
}

// The worst faults take the domains with most voters first.
ByFault ToleranceOf(size_t voters, const std::vector<uint64_t>& working,
                    const std::map<uint64_t, ByFault>& domains) {
  ByFault tolerance{};
  for (size_t fault = 0; fault < tolerance.size(); ++fault) {
    std::map<uint64_t, size_t> by_domain;
    size_t left = 0;
    for (const uint64_t store : working) {
      const auto listed = domains.find(store);
      if (listed == domains.end()) continue;
      ++by_domain[listed->second[fault]];
      ++left;
    }
    std::vector<size_t> sizes;
    for (const auto& [domain, size] : by_domain) sizes.push_back(size);
    std::sort(sizes.rbegin(), sizes.rend());
    for (const size_t size : sizes) {
      left -= size;
      if (2 * left > voters) ++tolerance[fault];
    }
  }
  return tolerance;
}

ByFault Weaker(const ByFault& a, const ByFault& b) {
  return {std::min(a[0], b[0]), std::min(a[1], b[1]), std::min(a[2], b[2])};
}

void SetTolerance(const ByFault& figures, admin::v1::FaultTolerance* tolerance) {
  tolerance->set_nodes(figures[0]);
  tolerance->set_hosts(figures[1]);
  tolerance->set_zones(figures[2]);
}

}  // namespace

void DescribeTolerance(const Survey& survey, admin::v1::ListProblemsResponse* response) {
  const std::map<uint64_t, ByFault> domains = NumberDomains(survey);
  std::vector<std::vector<uint64_t>> working = ListWorkingVoters(survey);
  for (const SurveyedStore& store : survey.stores) {
    // These take no writes, would not survive a restart, or could not connect again.
    if (!store.answer.health().store().disk_full() && !store.lacks_data() && !store.lacks_tls())
      continue;
    for (std::vector<uint64_t>& voters : working) std::erase(voters, store.id());
  }
  std::map<uint64_t, ByFault> collections;
  for (size_t i = 0; i < survey.ranges.size(); ++i) {
    const SurveyedRange& range = survey.ranges[i];
    if (range.collection_id == 0) continue;
    const ByFault own = ToleranceOf(range.voters.size(), working[i], domains);
    ByFault& weakest = collections.emplace(range.collection_id, own).first->second;
    weakest = Weaker(weakest, own);
  }
  const auto meta = collections.find(range::kMetaCollectionId);
  if (meta == collections.end()) return;
  std::map<uint64_t, std::string> names = {{range::kMetaCollectionId, "(meta)"}};
  for (const type::v1::Collection& one : survey.collections) names[one.id()] = one.name();
  ByFault all = meta->second;
  std::map<ByFault, admin::v1::ToleranceGroup> groups;
  for (const auto& [id, own] : collections) {
    all = Weaker(all, own);
    admin::v1::ToleranceGroup& group = groups[Weaker(own, meta->second)];
    if (group.collections_size() == kGroupNamesMax) {
      group.set_collections_omitted(group.collections_omitted() + 1);
    } else {
      group.add_collections(names.count(id) != 0 ? names[id] : absl::StrCat("(id ", id, ")"));
    }
  }
  SetTolerance(all, response->mutable_tolerance());
  for (auto& [figures, group] : groups) {
    SetTolerance(figures, group.mutable_tolerance());
    response->add_tolerance_groups()->Swap(&group);
  }
}

}  // namespace rasputin::server
