// See placement_problems.h.

#include "server/status/inspection/placement_problems.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "range/placement/demands.h"
#include "range/placement/spread.h"
#include "server/status/inspection/surveyed_nodes.h"

namespace rasputin::server {
namespace {

constexpr size_t kRequirementsListed = 10;

struct PlacedStore {
  range::PlacementStore view;
  range::Domains domains{};
  uint64_t node = 0;  // This is the id of the node's first store.
};
using PlacedStores = std::map<uint64_t, PlacedStore>;

struct PlacedCollection {
  std::string name;
  range::PlacementCollection demands;
  std::vector<const SurveyedRange*> ranges;
};
using PlacedCollections = std::map<uint64_t, PlacedCollection>;

// Returns "" if the requirement is met.
std::string DescribeUnmet(const PlacedCollection& collection, const PlacedStores& stores) {
  const auto& labels = collection.demands.required_labels;
  if (labels.empty()) return "";
  std::set<uint64_t> fit;
  std::set<uint64_t> nodes;
  std::set<uint64_t> fit_nodes;
  for (const auto& [id, store] : stores) {
    nodes.insert(store.node);
    if (!range::HasRequiredLabels(store.view, collection.demands)) continue;
    fit.insert(id);
    fit_nodes.insert(store.node);
  }
  std::set<uint64_t> foreign;
  size_t wanted = 0;
  for (const SurveyedRange* range : collection.ranges) {
    wanted = std::min<size_t>(range->voters_wanted, nodes.size());
    for (const uint64_t id : range->voters) {
      if (fit.count(id) == 0) foreign.insert(id);
    }
  }
  std::string text;
  if (fit.empty()) {
    text = ", which no store has";
  } else if (fit_nodes.size() < wanted) {
    text = absl::StrCat(", which only ", NameIds("store", fit), fit.size() == 1 ? " has" : " have");
    if (fit_nodes.size() < fit.size()) {
      absl::StrAppend(&text, ", on ", fit_nodes.size(), fit_nodes.size() == 1 ? " node" : " nodes");
    }
  }
  if (!foreign.empty()) absl::StrAppend(&text, "; it has replicas on ", NameIds("store", foreign));
  if (text.empty()) return "";
  return absl::StrCat(collection.name, " requires ",
                      absl::StrJoin(labels, ",", absl::PairFormatter("=")), text, ".");
}

// Returns the collections of which `describe` says something, and the first of those texts.
std::pair<std::set<uint64_t>, std::vector<std::string>> ListUnmet(
    const PlacedCollections& collections, const PlacedStores& stores,
    std::string (*describe)(const PlacedCollection&, const PlacedStores&)) {
  std::set<uint64_t> ids;
  std::vector<std::string> details;
  for (const auto& [id, collection] : collections) {
    std::string detail = describe(collection, stores);
    if (detail.empty()) continue;
    ids.insert(id);
    if (details.size() < kRequirementsListed) details.push_back(std::move(detail));
  }
  return {std::move(ids), std::move(details)};
}

void CheckRequirements(const PlacedCollections& collections, const PlacedStores& stores,
                       Problems* problems) {
  auto [ids, details] = ListUnmet(collections, stores, DescribeUnmet);
  if (ids.empty()) return;
  problems->push_back(MakeProblem(
      "requirement-unmet", 0,
      absl::StrCat("The required labels are not met for ", NameIds("collection", ids), ".")));
  for (std::string& detail : details) problems->back().add_details(std::move(detail));
}

// Returns "" if each range has a preferred voter that can lead.
std::string DescribeUnmetPreference(const PlacedCollection& collection,
                                    const PlacedStores& stores) {
  const auto& labels = collection.demands.leader_labels;
  if (labels.empty()) return "";
  std::set<uint64_t> preferred;
  std::set<uint64_t> able;
  for (const auto& [id, store] : stores) {
    if (!range::IsPreferredLeader(store.view, collection.demands)) continue;
    preferred.insert(id);
    if (store.view.answers && store.view.state <= type::v1::STORE_STATE_ACTIVE) able.insert(id);
  }
  std::set<uint64_t> astray;
  for (const SurveyedRange* range : collection.ranges) {
    const auto is_able = [&able](uint64_t id) { return able.contains(id); };
    if (std::none_of(range->voters.begin(), range->voters.end(), is_able)) astray.insert(range->id);
  }
  const std::string wish = absl::StrCat(collection.name, " prefers leaders with ",
                                        absl::StrJoin(labels, ",", absl::PairFormatter("=")));
  if (preferred.empty()) {
    const bool is_free = collection.demands.required_labels.empty();
    return absl::StrCat(wish, ", which no store has",
                        is_free ? "." : " beside the required labels.");
  }
  if (able.empty()) {
    return absl::StrCat(wish, ", but ", NameIds("store", preferred),
                        preferred.size() == 1 ? " is" : " are", " silent, drained or leaving.");
  }
  if (astray.empty()) return "";
  return absl::StrCat(wish, ", but no active store with those labels holds ",
                      NameIds("range", astray), ".");
}

void CheckPreferences(const PlacedCollections& collections, const PlacedStores& stores,
                      Problems* problems) {
  auto [ids, details] = ListUnmet(collections, stores, DescribeUnmetPreference);
  if (ids.empty()) return;
  problems->push_back(MakeProblem(
      "preference-unmet", 0,
      absl::StrCat("The preferred stores cannot lead all of ", NameIds("collection", ids), ".")));
  for (std::string& detail : details) problems->back().add_details(std::move(detail));
}

// Returns whether the loss of one domain would end the range's majority, and whether other stores
// could avoid that. `usable` has the nodes in each domain that could hold the range.
bool IsBadlySpread(const SurveyedRange& range, const PlacedStores& stores, size_t level,
                   const std::map<uint32_t, std::set<uint64_t>>& usable) {
  // A range with another number of voters is being changed, or is reported as short of replicas.
  if (range.voters.empty() || range.voters.size() != range.voters_wanted) return false;
  const size_t minority = (range.voters.size() - 1) / 2;
  size_t places = 0;
  for (const auto& [domain, nodes] : usable) places += std::min(nodes.size(), minority);
  if (places < range.voters.size()) return false;
  std::map<uint32_t, size_t> held;
  return std::any_of(range.voters.begin(), range.voters.end(), [&](uint64_t id) {
    const auto store = stores.find(id);
    return store != stores.end() && ++held[store->second.domains[level]] > minority;
  });
}

// Returns the ranges that it has reported.
std::set<uint64_t> CheckSiblings(const PlacedCollections& collections, const PlacedStores& stores,
                                 Problems* problems) {
  std::set<uint64_t> ids;
  for (const auto& [collection_id, collection] : collections) {
    for (const SurveyedRange* range : collection.ranges) {
      if (range->is_joint) continue;
      std::set<uint64_t> nodes;
      for (const uint64_t id : range->voters) {
        const auto store = stores.find(id);
        if (store != stores.end() && !nodes.insert(store->second.node).second)
          ids.insert(range->id);
      }
    }
  }
  if (ids.empty()) return ids;
  problems->push_back(
      MakeProblem("range-badly-spread", 0,
                  absl::StrCat("The loss of one node can take two voters of ",
                               NameIds("range", ids), ", which are on stores of the same node.")));
  ListRangeIds(ids, &problems->back());
  return ids;
}

// A range is reported once, for the smallest domain that it depends on.
void CheckSpread(const PlacedCollections& collections, const PlacedStores& stores,
                 Problems* problems) {
  std::set<uint64_t> reported = CheckSiblings(collections, stores, problems);
  for (size_t level = range::kDomainLevels; level-- > 0;) {
    const char* const label = range::kDomainLabels[level];
    // Without its label, a level only repeats the domains of the one above.
    const auto has_label = [&](const auto& one) {
      return one.second.view.labels.count(label) != 0;
    };
    std::set<uint32_t> machines;
    range::DomainTable table;
    for (const auto& [id, store] : stores)
      machines.insert(table.Number({}, store.view.address)[level]);
    if (machines.size() < 2 && std::none_of(stores.begin(), stores.end(), has_label)) continue;
    std::set<uint64_t> ids;
    for (const auto& [collection_id, collection] : collections) {
      std::map<uint32_t, std::set<uint64_t>> usable;
      for (const auto& [id, store] : stores) {
        const bool is_active =
            store.view.answers && store.view.state <= type::v1::STORE_STATE_ACTIVE;
        if (is_active && range::HasRequiredLabels(store.view, collection.demands)) {
          usable[store.domains[level]].insert(store.node);
        }
      }
      for (const SurveyedRange* range : collection.ranges) {
        if (IsBadlySpread(*range, stores, level, usable) && reported.insert(range->id).second) {
          ids.insert(range->id);
        }
      }
    }
    if (ids.empty()) continue;
    problems->push_back(MakeProblem(
        "range-badly-spread", 0,
        absl::StrCat("The loss of one ", label, " can take the majority of ", NameIds("range", ids),
                     ", although the cluster has enough ", label, "s to avoid that.")));
    ListRangeIds(ids, &problems->back());
  }
}

}  // namespace

void FindPlacementProblems(const Survey& survey, Problems* problems) {
  if (!survey.knows_labels) return;
  range::DomainTable table;
  PlacedStores stores;
  for (const SurveyedStore& surveyed : survey.stores) {
    PlacedStore& store = stores[surveyed.id()];
    store.view = range::ToPlacementStore(surveyed.descriptor);
    store.view.answers = surveyed.answered();
    store.domains = table.Number(store.view.labels, store.view.address);
  }
  for (const SurveyedNode& node : ListSurveyedNodes(survey)) {
    for (const SurveyedStore* store : node) stores[store->id()].node = node[0]->id();
  }
  PlacedCollections collections;
  for (const type::v1::Collection& one : survey.collections) {
    collections[one.id()] = {one.name(), range::ToPlacementCollection(one), {}};
  }
  for (const SurveyedRange& range : survey.ranges) {
    if (range.collection_id != 0) collections[range.collection_id].ranges.push_back(&range);
  }
  CheckRequirements(collections, stores, problems);
  CheckSpread(collections, stores, problems);
  CheckPreferences(collections, stores, problems);
}

}  // namespace rasputin::server
