// See store_table.h.

#include "client/cli/commands/cluster/store_table.h"

#include <algorithm>
#include <cstdint>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "api/nodes/node_of_store.h"
#include "api/text/amounts.h"
#include "client/cli/context/load_text.h"
#include "client/cli/context/records.h"

namespace rasputin::client {
namespace {

using admin::v1::StoreStatus;

std::string WantedName(type::v1::StoreState state) {
  switch (state) {
    case type::v1::STORE_STATE_DRAINING:
      return "draining";
    case type::v1::STORE_STATE_DECOMMISSIONING:
      return "decommissioning";
    default:
      return "active";
  }
}

std::string ProgramOf(const StoreStatus& status) {
  if (!status.reachable() || status.program().empty()) return "-";
  return Show(status.program(), /*hex=*/false);
}

// Returns a text such as "1 of 2 down".
std::string ShareText(size_t count, const NodeStores& node, const std::string& state) {
  return absl::StrCat(count, " of ", node.size(), " ", state);
}

std::string WantedOf(const NodeStores& node) {
  for (const auto state : {type::v1::STORE_STATE_DECOMMISSIONING, type::v1::STORE_STATE_DRAINING}) {
    size_t count = 0;
    for (const StoreStatus* status : node) count += status->store().state() == state ? 1 : 0;
    if (count == node.size()) return WantedName(state);
    if (count > 0) return ShareText(count, node, WantedName(state));
  }
  return WantedName(type::v1::STORE_STATE_ACTIVE);
}

void AddLoadColumns(const NodeStores& node, Columns* columns) {
  bool has_load = false;
  double requests = 0;
  double cores = 0;
  uint64_t used_bytes = 0;
  uint64_t free_bytes = UINT64_MAX;
  uint64_t capacity_bytes = 0;
  for (const StoreStatus* status : node) {
    if (!status->reachable() || !status->has_load()) continue;
    has_load = true;
    requests += status->load().requests_per_second();
    cores += status->load().cpu_cores();
    used_bytes += status->load().used_bytes();
    if (status->load().capacity_bytes() == 0) continue;
    free_bytes = std::min<uint64_t>(free_bytes, status->load().available_bytes());
    capacity_bytes = status->load().capacity_bytes();
  }
  const auto add = [&](bool known, const char* heading, const char* name, const Json& value,
                       const std::string& text = "") {
    columns->Add(heading, name, known ? value : Json(), known ? text : "-");
  };
  add(has_load, "REQUESTS/S", "requests_per_second", requests, RateText(requests));
  add(has_load, "", "cpu_cores", cores);
  add(has_load, "USED", "used_bytes", used_bytes, api::SizeText(used_bytes));
  add(capacity_bytes != 0, "FREE", "available_bytes", free_bytes, api::SizeText(free_bytes));
  add(capacity_bytes != 0, "", "capacity_bytes", capacity_bytes);
}

// Adds up some of `stores`: those of a node, or a single one. Only the latter is shown as JSON.
Columns SumColumns(const NodeStores& node, const StoreStatusList& stores, bool has_directory) {
  NodeStores up;
  uint64_t ranges = 0;
  uint64_t replicas = 0;
  uint64_t leaders = 0;
  for (const StoreStatus* status : node) {
    if (status->reachable()) up.push_back(status);
    ranges += status->ranges();
    // The directory knows what a silent store should hold.
    replicas += status->reachable() ? status->replicas() : status->ranges();
    leaders += status->leaders();
  }
  const bool answers = !up.empty();
  const size_t down = node.size() - up.size();
  Columns columns = StoreColumns(node[0]->store(), absl::StrJoin(StoreIdsOf(node), ","));
  columns
      .Add("REACHABLE", "reachable", answers,
           !answers    ? "no"
           : down == 0 ? "yes"
                       : ShareText(down, node, "down"))
      .Add("STATE", "state", answers ? "alive" : "dead")
      .Add("WANTED", "wanted", WantedOf(node))
      .Add("VERSION", "program", answers ? Json(ProgramOf(*up[0])) : Json(),
           answers ? ProgramText(*up[0], stores) : "-")
      .Add("RANGES", "ranges", has_directory ? Json(ranges) : Json())
      .Add("REPLICAS", "replicas", answers ? Json(replicas) : Json(),
           answers ? absl::StrCat(replicas) : OrDash(replicas))
      .Add("LEADERS", "leaders", answers ? Json(leaders) : Json());
  AddLoadColumns(node, &columns);
  return columns;
}

}  // namespace

std::string ProgramText(const StoreStatus& status, const StoreStatusList& stores) {
  const auto release_of = [](const std::string& text) { return text.substr(0, text.find(' ')); };
  const std::string own = ProgramOf(status);
  const auto is_other_build = [&](const StoreStatus& other) {
    return other.program() != status.program() && release_of(ProgramOf(other)) == release_of(own);
  };
  return std::any_of(stores.begin(), stores.end(), is_other_build) ? own : release_of(own);
}

Printout StoreListOf(const StoreStatusList& stores, bool has_directory) {
  std::set<const StoreStatus*> with_siblings;
  for (const NodeStores& node : ListNodes(stores)) {
    if (node.size() > 1) with_siblings.insert(node.begin(), node.end());
  }
  return ListOf(stores, [&](const StoreStatus& status) {
    Columns columns = SumColumns({&status}, stores, has_directory);
    columns.Keep({"STORE", "STATE", "WANTED", "RANGES", "LEADERS", "CLIENTS", "PEERS", "LOCALITY",
                  "VERSION", "REQUESTS/S", "USED", "FREE"});
    if (with_siblings.empty()) return columns;
    const bool has_siblings = with_siblings.count(&status) != 0;
    columns.Add("NODE", has_siblings ? "node" : "", api::NodeOf(status.store()))
        .Add("NUMBER", has_siblings ? "store_number" : "", api::StoreNumberOf(status.store()));
    return columns;
  });
}

std::string ClusterStatusTable(const StoreStatusList& stores) {
  // Scripts may count on the places of the first six.
  std::vector<std::string> titles = {"STORE",      "CLIENTS", "PEERS",  "REACHABLE",
                                     "REPLICAS",   "LEADERS", "WANTED", "VERSION",
                                     "REQUESTS/S", "USED",    "FREE"};
  const auto has_labels = [](const StoreStatus& one) { return !LabelsOf(one.store()).empty(); };
  if (std::any_of(stores.begin(), stores.end(), has_labels)) titles.emplace_back("LOCALITY");
  const auto describe = [&](const NodeStores& node) -> Columns {
    return SumColumns(node, stores, /*has_directory=*/false).Keep(titles);
  };
  std::vector<Columns> rows;
  for (const NodeStores& node : ListNodes(stores)) rows.push_back(describe(node));
  return TableOf(std::move(rows), describe({&StoreStatus::default_instance()})).text;
}

}  // namespace rasputin::client
