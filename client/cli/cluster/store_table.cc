// See store_table.h.

#include "client/cli/cluster/store_table.h"

#include <algorithm>
#include <map>
#include <set>

#include "absl/strings/str_cat.h"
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

// Leaves out what is not known, and the columns in which the two tables differ.
StoreCells CellsOf(const StoreStatus& status) {
  const type::v1::StoreDescriptor& store = status.store();
  const type::v1::StoreLoad& load = status.load();
  StoreCells cells = {
      {"STORE", absl::StrCat(store.store_id())}, {"WANTED", WantedName(store.state())},
      {"RANGES", absl::StrCat(status.ranges())}, {"CLIENTS", store.client_address()},
      {"PEERS", store.peer_address()},           {"LOCALITY", LabelsOf(store)}};
  if (status.reachable()) cells["LEADERS"] = absl::StrCat(status.leaders());
  if (KnowsLoad(status)) {
    cells["REQUESTS/S"] = RateText(load.requests_per_second());
    cells["USED"] = api::SizeText(load.used_bytes());
  }
  if (KnowsDisk(status)) cells["FREE"] = api::SizeText(load.available_bytes());
  return cells;
}

std::string TableOfStores(const StoreStatusList& stores, const std::vector<std::string>& titles) {
  const std::vector<std::string> programs = ProgramTexts(stores);
  std::vector<std::vector<std::string>> rows = {titles};
  for (const StoreStatus& status : stores) {
    StoreCells cells = CellsOf(status);
    cells["VERSION"] = programs[rows.size() - 1];
    cells["STATE"] = status.reachable() ? "alive" : "dead";
    cells["REACHABLE"] = status.reachable() ? "yes" : "no";
    // The directory knows what a silent store should hold.
    if (status.reachable() || status.ranges() != 0) {
      cells["REPLICAS"] = absl::StrCat(status.reachable() ? status.replicas() : status.ranges());
    }
    std::vector<std::string>& row = rows.emplace_back();
    for (const std::string& title : titles)
      row.push_back(cells[title].empty() ? "-" : cells[title]);
  }
  return AlignedTable(rows);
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

std::string ClusterStatusTable(const StoreStatusList& stores) {
  // Scripts may count on the places of the first six, which version 0.1.0 had.
  std::vector<std::string> titles = {"STORE",      "CLIENTS", "PEERS",  "REACHABLE",
                                     "REPLICAS",   "LEADERS", "WANTED", "VERSION",
                                     "REQUESTS/S", "USED",    "FREE"};
  const auto has_labels = [](const StoreStatus& one) { return !one.store().locality().empty(); };
  if (std::any_of(stores.begin(), stores.end(), has_labels)) titles.emplace_back("LOCALITY");
  return TableOfStores(stores, titles);
}

std::string StoreListTable(const StoreStatusList& stores) {
  return TableOfStores(stores, {"STORE", "STATE", "WANTED", "RANGES", "LEADERS", "CLIENTS", "PEERS",
                                "LOCALITY", "VERSION", "REQUESTS/S", "USED", "FREE"});
}

}  // namespace rasputin::client
