// Groups a list of stores by their nodes; see node_of_store.h.
//
// A store that has replaced another one at the same address is a group of its own, unless their
// node has further stores. So without such nodes, each group has one store. The function is pure.

#ifndef RASPUTIN_API_NODES_NODE_GROUPS_H_
#define RASPUTIN_API_NODES_NODE_GROUPS_H_

#include <algorithm>
#include <cstddef>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "api/nodes/node_of_store.h"

namespace rasputin::api {

// `describe` returns a reference to the StoreDescriptor of an entry. The groups point into `list`,
// and have the order in which it first mentions their nodes. Within a group the numbers ascend, and
// a store stands before the one that it has replaced.
template <typename List, typename Describe>
auto GroupByNode(const List& list, const Describe& describe) {
  std::set<std::string> with_further;
  for (const auto& entry : list) {
    if (StoreNumberOf(describe(entry)) > 1) with_further.insert(NodeOf(describe(entry)));
  }
  std::vector<std::vector<const typename List::value_type*>> groups;
  std::map<std::string, size_t> places;
  for (const auto& entry : list) {
    const std::string& node = NodeOf(describe(entry));
    size_t place = groups.size();
    if (with_further.count(node) != 0) place = places.emplace(node, place).first->second;
    if (place == groups.size()) groups.emplace_back();
    groups[place].push_back(&entry);
  }
  const auto precedes = [&describe](const auto* one, const auto* other) {
    const auto& left = describe(*one);
    const auto& right = describe(*other);
    if (StoreNumberOf(left) == StoreNumberOf(right)) return left.store_id() > right.store_id();
    return StoreNumberOf(left) < StoreNumberOf(right);
  };
  for (auto& group : groups) std::sort(group.begin(), group.end(), precedes);
  return groups;
}

// This form takes a list of StoreDescriptor.
template <typename List>
auto GroupByNode(const List& stores) {
  return GroupByNode(
      stores, [](const auto& store) -> const auto& { return store; });
}

}  // namespace rasputin::api

#endif  // RASPUTIN_API_NODES_NODE_GROUPS_H_
