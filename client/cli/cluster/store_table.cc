// See store_table.h.

#include "client/cli/cluster/store_table.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "api/nodes/node_of_store.h"
#include "api/text/amounts.h"
#include "client/cli/context/load_text.h"
#include "client/cli/context/records.h"

namespace rasputin::client {
namespace {

using admin::v1::StoreStatus;
using StoreCells = std::map<std::string, std::string>;  // The key is the title of the column.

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
  if (!status.reachable()) return "-";
  if (!status.program().empty()) return Show(status.program(), /*hex=*/false);
  return status.has_version() ? ">0.1.0" : "0.1.0";
}

bool KnowsLoad(const StoreStatus& status) { return status.reachable() && status.has_load(); }

bool KnowsDisk(const StoreStatus& status) {
  return KnowsLoad(status) && status.load().capacity_bytes() != 0;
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

void AddLoadCells(const NodeStores& node, StoreCells* cells) {
  double requests = 0;
  uint64_t used_bytes = 0;
  uint64_t free_bytes = UINT64_MAX;
  for (const StoreStatus* status : node) {
    if (!KnowsLoad(*status)) continue;
    requests += status->load().requests_per_second();
    used_bytes += status->load().used_bytes();
    (*cells)["REQUESTS/S"] = RateText(requests);
    (*cells)["USED"] = api::SizeText(used_bytes);
    if (!KnowsDisk(*status)) continue;
    free_bytes = std::min<uint64_t>(free_bytes, status->load().available_bytes());
    (*cells)["FREE"] = api::SizeText(free_bytes);
  }
}

// Adds the stores up, and leaves out what is not known.
StoreCells CellsOf(const NodeStores& node) {
  size_t down = 0;
  uint64_t ranges = 0;
  uint64_t replicas = 0;
  uint64_t leaders = 0;
  for (const StoreStatus* status : node) {
    down += status->reachable() ? 0 : 1;
    ranges += status->ranges();
    // The directory knows what a silent store should hold.
    replicas += status->reachable() ? status->replicas() : status->ranges();
    leaders += status->leaders();
  }
  const bool answers = down < node.size();
  const type::v1::StoreDescriptor& first = node[0]->store();
  StoreCells cells = {{"STORE", absl::StrJoin(StoreIdsOf(node), ",")},
                      {"STATE", answers ? "alive" : "dead"},
                      {"REACHABLE", answers ? "yes" : "no"},
                      {"WANTED", WantedOf(node)},
                      {"RANGES", absl::StrCat(ranges)},
                      {"CLIENTS", first.client_address()},
                      {"PEERS", first.peer_address()},
                      {"LOCALITY", LabelsOf(first)},
                      {"NODE", api::NodeOf(first)},
                      {"NUMBER", absl::StrCat(api::StoreNumberOf(first))}};
  if (answers && down > 0) cells["REACHABLE"] = ShareText(down, node, "down");
  if (answers) cells["LEADERS"] = absl::StrCat(leaders);
  if (answers || replicas != 0) cells["REPLICAS"] = absl::StrCat(replicas);
  AddLoadCells(node, &cells);
  return cells;
}

// Each of `groups` gets a row.
std::string TableOfStores(const StoreStatusList& stores, const std::vector<NodeStores>& groups,
                          const std::vector<std::string>& titles) {
  const std::vector<std::string> texts = ProgramTexts(stores);
  std::map<const StoreStatus*, std::string> programs;
  for (int i = 0; i < stores.size(); ++i) programs[&stores[i]] = texts[i];
  std::vector<std::vector<std::string>> rows = {titles};
  for (const NodeStores& group : groups) {
    StoreCells cells = CellsOf(group);
    for (const StoreStatus* status : group) {
      if (status->reachable()) cells.emplace("VERSION", programs[status]);
    }
    std::vector<std::string>& row = rows.emplace_back();
    for (const std::string& title : titles)
      row.push_back(cells[title].empty() ? "-" : cells[title]);
  }
  return AlignedTable(rows);
}

std::set<uint64_t> ListStoresWithSiblings(const StoreStatusList& stores) {
  std::set<uint64_t> ids;
  for (const NodeStores& node : ListNodes(stores)) {
    if (node.size() == 1) continue;
    for (const uint64_t id : StoreIdsOf(node)) ids.insert(id);
  }
  return ids;
}

}  // namespace

std::vector<std::string> ProgramTexts(const StoreStatusList& stores) {
  const auto release_of = [](const std::string& text) { return text.substr(0, text.find(' ')); };
  std::vector<std::string> texts;
  std::map<std::string, std::set<std::string>> builds;
  for (const StoreStatus& status : stores) {
    texts.push_back(ProgramOf(status));
    builds[release_of(texts.back())].insert(texts.back());
  }
  for (std::string& text : texts) {
    if (builds[release_of(text)].size() == 1) text = release_of(text);
  }
  return texts;
}

Json StoreStatusJson(const StoreStatus& status, bool has_directory) {
  const auto if_known = [](bool known, const auto& value) { return known ? Json(value) : Json(); };
  const type::v1::StoreLoad& load = status.load();
  Json json = StoreJson(status.store());
  json["reachable"] = status.reachable();
  json["state"] = status.reachable() ? "alive" : "dead";
  json["wanted"] = WantedName(status.store().state());
  json["program"] = if_known(status.reachable(), ProgramOf(status));
  json["ranges"] = if_known(has_directory, status.ranges());
  json["replicas"] = if_known(status.reachable(), status.replicas());
  json["leaders"] = if_known(status.reachable(), status.leaders());
  json["requests_per_second"] = if_known(KnowsLoad(status), load.requests_per_second());
  json["cpu_cores"] = if_known(KnowsLoad(status), load.cpu_cores());
  json["used_bytes"] = if_known(KnowsLoad(status), load.used_bytes());
  json["available_bytes"] = if_known(KnowsDisk(status), load.available_bytes());
  json["capacity_bytes"] = if_known(KnowsDisk(status), load.capacity_bytes());
  return json;
}

Json StoreListJson(const StoreStatusList& stores, bool has_directory) {
  const std::set<uint64_t> with_siblings = ListStoresWithSiblings(stores);
  Json list = Json::array();
  for (const StoreStatus& status : stores) {
    Json json = StoreStatusJson(status, has_directory);
    if (with_siblings.count(status.store().store_id()) != 0) {
      json["node"] = api::NodeOf(status.store());
      json["store_number"] = api::StoreNumberOf(status.store());
    }
    list.push_back(std::move(json));
  }
  return list;
}

std::string ClusterStatusTable(const StoreStatusList& stores) {
  // Scripts may count on the places of the first six, which version 0.1.0 had.
  std::vector<std::string> titles = {"STORE",      "CLIENTS", "PEERS",  "REACHABLE",
                                     "REPLICAS",   "LEADERS", "WANTED", "VERSION",
                                     "REQUESTS/S", "USED",    "FREE"};
  const auto has_labels = [](const StoreStatus& one) { return !LabelsOf(one.store()).empty(); };
  if (std::any_of(stores.begin(), stores.end(), has_labels)) titles.emplace_back("LOCALITY");
  return TableOfStores(stores, ListNodes(stores), titles);
}

std::string StoreListTable(const StoreStatusList& stores) {
  std::vector<std::string> titles = {"STORE",   "STATE",      "WANTED", "RANGES",
                                     "LEADERS", "CLIENTS",    "PEERS",  "LOCALITY",
                                     "VERSION", "REQUESTS/S", "USED",   "FREE"};
  if (!ListStoresWithSiblings(stores).empty()) {
    titles.emplace_back("NODE");
    titles.emplace_back("NUMBER");
  }
  std::vector<NodeStores> singly;
  for (const StoreStatus& status : stores) singly.push_back({&status});
  return TableOfStores(stores, singly, titles);
}

}  // namespace rasputin::client
