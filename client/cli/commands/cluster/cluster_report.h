// Describes a cluster's upgrade and the protection of its nodes, for people and as JSON.
//
// The functions are pure.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_CLUSTER_CLUSTER_REPORT_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_CLUSTER_CLUSTER_REPORT_H_

#include <cstdint>
#include <string>
#include <vector>

#include "client/cli/output/output.h"
#include "rasputin/admin/v1/admin.pb.h"

namespace rasputin::client {

// Both return null where the node concerned does not tell.
Json UpgradeJson(const admin::v1::GetStatusResponse& status);
Json SecurityJson(const admin::v1::StoreStatus& store);

// Returns the stores that `cluster upgrade --hold` has paused.
std::vector<uint64_t> PausedStores(const admin::v1::GetStatusResponse& status);
// Returns a sentence on a pause at these stores, of which there must be one.
std::string UpgradePauseText(const std::vector<uint64_t>& stores);
// Returns a line on a pause or release that some store has saved.
std::string PauseResultText(const admin::v1::HoldUpgradeResponse& response, bool release);

// Returns sentences on an unfinished upgrade, or none if there is no such upgrade.
std::vector<std::string> UpgradeWarnings(const admin::v1::GetStatusResponse& status);
// Returns a sentence for each thing that an operator should see to, including the above.
std::vector<std::string> ClusterWarnings(const admin::v1::GetStatusResponse& status,
                                         uint64_t now_seconds);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_CLUSTER_CLUSTER_REPORT_H_
