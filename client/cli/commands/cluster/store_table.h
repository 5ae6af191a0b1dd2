// The state of the stores as `cluster status` and `store ls` show it.
//
// Both have the same facts, but the first has a row for each node, and the second for each store.
// The functions are pure. What is not known is "-" in a table, and null in JSON.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_CLUSTER_STORE_TABLE_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_CLUSTER_STORE_TABLE_H_

#include <string>

#include "client/cli/commands/cluster/node_list.h"
#include "client/cli/output/output.h"
#include "rasputin/admin/v1/admin.pb.h"

namespace rasputin::client {

// Returns the version of a store's program. It names the commit only where `stores` differ in
// nothing else.
std::string ProgramText(const admin::v1::StoreStatus& status, const StoreStatusList& stores);

// Scripts rely on the first columns of the table, and on their words.
// `has_directory` says that the meta range has answered, so that StoreStatus.ranges is known.
Printout StoreListOf(const StoreStatusList& stores, bool has_directory);
// Siblings may share a disk, so FREE is that of the node's fullest store, and no sum.
std::string ClusterStatusTable(const StoreStatusList& stores);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_CLUSTER_STORE_TABLE_H_
