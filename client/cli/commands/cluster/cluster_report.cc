// See cluster_report.h.

#include "client/cli/commands/cluster/cluster_report.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/cli/commands/cluster/node_list.h"
#include "client/cli/context/load_text.h"

namespace rasputin::client {

namespace {

using admin::v1::StoreSecurity;

const char* ModeName(admin::v1::TlsMode mode) {
  switch (mode) {
    case admin::v1::TLS_MODE_UNSPECIFIED:
      return "unset";
    case admin::v1::TLS_MODE_OFF:
      return "off";
    case admin::v1::TLS_MODE_OPTIONAL:
      return "optional";
    case admin::v1::TLS_MODE_REQUIRED:
      return "required";
    default:
      return "unknown";
  }
}

std::string PlaintextText(const StoreSecurity& security) {
  std::vector<std::string> callers;
  for (const auto& caller : security.plaintext_callers()) {
    callers.push_back(absl::StrCat(caller.peer_port() ? "node " : "client ",
                                   Show(caller.address(), false), " (",
                                   TimeText(caller.seconds_ago()), " ago)"));
  }
  if (callers.empty()) return "nobody has used plaintext lately, so restart it without that flag";
  return absl::StrCat("plaintext is still used by ", absl::StrJoin(callers, ", "),
                      security.more_plaintext_callers() ? " and others" : "");
}

// Siblings have the same flags and certificates, but each has its own callers.
StoreSecurity SecurityOfNode(const NodeStores& node) {
  StoreSecurity all;
  bool is_first = true;
  for (const admin::v1::StoreStatus* store : node) {
    if (!store->has_security()) continue;
    const StoreSecurity& own = store->security();
    if (std::exchange(is_first, false)) {
      all = own;
      continue;
    }
    if (own.more_plaintext_callers()) all.set_more_plaintext_callers(true);
    for (const auto& caller : own.plaintext_callers()) {
      const auto is_same = [&caller](const auto& known) {
        return known.address() == caller.address() && known.peer_port() == caller.peer_port();
      };
      if (std::none_of(all.plaintext_callers().begin(), all.plaintext_callers().end(), is_same)) {
        *all.add_plaintext_callers() = caller;
      }
    }
  }
  return all;
}

std::vector<std::string> SecurityWarnings(const StoreSecurity& security, uint64_t now_seconds) {
  std::vector<std::string> warnings;
  const bool open = !security.open_address().empty();
  const std::string danger =
      absl::StrCat("anybody who reaches ", open ? Show(security.open_address(), false) : "it",
                   " can read and change all data; ");
  if (security.tls() == admin::v1::TLS_MODE_OPTIONAL) {
    warnings.push_back(absl::StrCat("with --tls=optional, ", danger, PlaintextText(security)));
  } else if (open && security.tls() == admin::v1::TLS_MODE_UNSPECIFIED) {
    warnings.push_back(danger +
                       "run `rasputin secret create` and start with --secret-file, or use "
                       "--certs-dir, or say --tls=off if this is meant");
  }
  for (const auto& certificate : security.expiring_certificates()) {
    const uint64_t end = certificate.expires_at_seconds();
    warnings.push_back(absl::StrCat(
        "the certificate in ", Show(certificate.file(), false),
        end <= now_seconds ? " has expired" : " expires in " + TimeText(end - now_seconds),
        "; put a new one into --certs-dir, which needs no restart"));
  }
  return warnings;
}

}  // namespace

Json UpgradeJson(const admin::v1::GetStatusResponse& status) {
  if (!status.has_upgrade()) return Json();
  const admin::v1::UpgradeStatus& upgrade = status.upgrade();
  Json json;
  json["cluster_version"] = upgrade.cluster_version();
  json["newest_version"] = upgrade.newest_version();
  json["finished"] = upgrade.newest_version() <= upgrade.cluster_version();
  json["finishes_in_seconds"] =
      upgrade.has_finishes_in_seconds() ? Json(upgrade.finishes_in_seconds()) : Json();
  json["obstacles"] = upgrade.obstacles();
  json["holding_store_ids"] = upgrade.holding_store_ids();
  json["held_store_ids"] = PausedStores(status);
  json["prepared_store_ids"] = upgrade.prepared_store_ids();
  return json;
}

Json SecurityJson(const admin::v1::StoreStatus& store) {
  if (!store.has_security()) return Json();
  const StoreSecurity& security = store.security();
  Json json;
  json["tls"] = ModeName(security.tls());
  json["open_address"] = security.open_address().empty() ? Json() : Json(security.open_address());
  json["plaintext_callers"] = Json::array();
  for (const auto& caller : security.plaintext_callers()) {
    Json one;
    one["address"] = caller.address();
    one["port"] = caller.peer_port() ? "peer" : "client";
    one["seconds_ago"] = caller.seconds_ago();
    json["plaintext_callers"].push_back(std::move(one));
  }
  json["more_plaintext_callers"] = security.more_plaintext_callers();
  json["expiring_certificates"] = Json::array();
  for (const auto& certificate : security.expiring_certificates()) {
    Json one;
    one["file"] = certificate.file();
    one["expires_at_seconds"] = certificate.expires_at_seconds();
    json["expiring_certificates"].push_back(std::move(one));
  }
  return json;
}

std::vector<uint64_t> PausedStores(const admin::v1::GetStatusResponse& status) {
  const uint32_t version = std::max(status.upgrade().cluster_version(), 1U);
  std::vector<uint64_t> held;
  for (const admin::v1::StoreStatus& one : status.stores()) {
    if (one.version().held_at() >= version) held.push_back(one.store().store_id());
  }
  return held;
}

std::string UpgradePauseText(const std::vector<uint64_t>& stores) {
  return absl::StrCat("an operator's hold at ", StoreIdsText(stores),
                      " keeps the way back open; `rasputin cluster upgrade --release` ends it");
}

std::string PauseResultText(const admin::v1::HoldUpgradeResponse& response, bool release) {
  const admin::v1::UpgradeStatus& upgrade = response.upgrade();
  const std::string stores = StoreIdsText(response.saved_store_ids());
  if (!release) {
    return absl::StrCat("cluster version ", upgrade.cluster_version(), " is held at ", stores,
                        "; no upgrade finishes until `rasputin cluster upgrade --release` or "
                        "`--finish`\n");
  }
  std::string text = absl::StrCat("the hold has ended at ", stores);
  if (!upgrade.holding_store_ids().empty()) {
    absl::StrAppend(&text, "; the version is still kept by ",
                    StoreIdsText(upgrade.holding_store_ids()),
                    ", and `rasputin cluster upgrade` says why");
  } else if (upgrade.has_finishes_in_seconds()) {
    absl::StrAppend(&text, "; the way back closes by itself in ",
                    TimeText(upgrade.finishes_in_seconds()));
  }
  return text + "\n";
}

std::vector<std::string> UpgradeWarnings(const admin::v1::GetStatusResponse& status) {
  const admin::v1::UpgradeStatus& upgrade = status.upgrade();
  if (upgrade.newest_version() <= upgrade.cluster_version()) return {};
  std::vector<std::string> warnings = {absl::StrCat(
      "the upgrade from cluster version ", upgrade.cluster_version(), " to ",
      upgrade.newest_version(),
      " is unfinished; `rasputin cluster upgrade --finish` ends it and closes the way back")};
  for (const std::string& obstacle : upgrade.obstacles()) warnings.push_back(Show(obstacle, false));
  const std::vector<uint64_t> held = PausedStores(status);
  std::vector<uint64_t> flagged;
  for (const admin::v1::StoreStatus& one : status.stores()) {
    const uint64_t id = one.store().store_id();
    const auto& holding = upgrade.holding_store_ids();
    if (std::count(holding.begin(), holding.end(), id) == 0) continue;
    if (!one.version().has_agrees_in_seconds()) flagged.push_back(id);
  }
  if (!upgrade.prepared_store_ids().empty()) {
    warnings.push_back(
        absl::StrCat("finishing has begun and ",
                     held.empty() ? "goes on by itself" : "waits for --finish or --release",
                     "; the way back is closed at ", StoreIdsText(upgrade.prepared_store_ids())));
    return warnings;
  }
  if (!held.empty()) warnings.push_back(UpgradePauseText(held));
  if (!flagged.empty()) {
    warnings.push_back(absl::StrCat("--finish-upgrade-after-seconds=0 at ", StoreIdsText(flagged),
                                    " keeps the way back open"));
  }
  if (upgrade.has_finishes_in_seconds()) {
    warnings.push_back(absl::StrCat("the way back closes by itself in ",
                                    TimeText(upgrade.finishes_in_seconds()),
                                    "; `rasputin cluster upgrade --hold` keeps it open"));
  }
  return warnings;
}

std::vector<std::string> ClusterWarnings(const admin::v1::GetStatusResponse& status,
                                         uint64_t now_seconds) {
  std::vector<std::string> warnings = UpgradeWarnings(status);
  for (const NodeStores& node : ListNodes(status.stores())) {
    for (const std::string& warning : SecurityWarnings(SecurityOfNode(node), now_seconds)) {
      warnings.push_back(absl::StrCat(StoreIdsText(StoreIdsOf(node)), ": ", warning));
    }
  }
  return warnings;
}

}  // namespace rasputin::client
