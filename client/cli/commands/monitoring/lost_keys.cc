// See lost_keys.h.

#include "client/cli/commands/monitoring/lost_keys.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "api/nodes/node_of_store.h"
#include "api/route/full_key.h"
#include "client/admin.h"
#include "client/cli/context/records.h"
#include "client/cli/output/output.h"

namespace rasputin::client {
namespace {

// The list of ranges waits for those that have no leader.
constexpr std::chrono::seconds kLostKeysWait{10};

// Returns no store if all ranges have a leader, or if the directory cannot be read for lack of one.
std::set<uint64_t> SilentStoresOf(const admin::v1::ListProblemsResponse& problems) {
  std::set<uint64_t> silent;
  bool is_worth_asking = false;
  for (const admin::v1::Problem& problem : problems.problems()) {
    if (problem.id() == "store-silent") silent.insert(problem.store_id());
    if (problem.id() == "range-without-leader") {
      is_worth_asking = !problem.range_ids().empty() && problem.range_ids(0) != api::kMetaRangeId;
    }
  }
  return is_worth_asking ? silent : std::set<uint64_t>();
}

// A node that is down is one problem, which names only its first store.
void AddSilentSiblings(Admin* admin, std::set<uint64_t>* silent) {
  const auto listed = admin->ListStores();
  if (!listed.ok()) return;
  for (const admin::v1::StoreStatus& one : listed->statuses()) {
    for (const type::v1::StoreDescriptor& other : listed->stores()) {
      if (!one.reachable() && silent->count(other.store_id()) > 0 &&
          api::AreSiblings(one.store(), other)) {
        silent->insert(one.store().store_id());
      }
    }
  }
}

}  // namespace

std::string DescribeLostKeys(const Context& context, const std::string& endpoint,
                             const admin::v1::ListProblemsResponse& problems, Json* json) {
  std::set<uint64_t> silent = SilentStoresOf(problems);
  if (silent.empty()) return "";
  ClientOptions options = context.options;
  options.endpoints = {endpoint};
  options.ends_at = std::min(options.ends_at, std::chrono::steady_clock::now() + kLostKeysWait);
  Admin admin(options);
  AddSilentSiblings(&admin, &silent);
  const auto collections = admin.ListCollections();
  const auto routes = admin.ListRanges("");
  if (!collections.ok() || !routes.ok()) {
    return "The keys of the ranges without a leader could not be read; try `rasputin range "
           "ls`.\n\n";
  }
  std::map<uint64_t, std::string> names;
  for (const auto& collection : collections->collections())
    names[collection.id()] = collection.name();
  const auto is_silent = [&silent](const auto& member) {
    return silent.count(member.store_id()) > 0;
  };
  std::vector<Columns> rows;
  for (const admin::v1::RangeRoute& route : *routes) {
    const type::v1::RangeDescriptor& range = route.range();
    if (!std::all_of(range.replicas().begin(), range.replicas().end(), is_silent)) continue;
    rows.push_back(RangeColumns(range)
                       .Add("COLLECTION", "collection", names[range.collection_id()])
                       .Keep({"RANGE", "COLLECTION", "START", "END"}));
  }
  if (rows.empty()) return "";
  const Printout lost = TableOf(std::move(rows));
  (*json)["ranges_without_replicas"] = lost.json;
  return absl::StrCat("These keys are only on silent stores, and are gone if those are lost:\n",
                      lost.text, "\n");
}

}  // namespace rasputin::client
