// Turns what a node knows of the keyspaces of etcd into figures for the console and for Prometheus.
//
// Keyspaces come and go, so they are no metrics of the registry. Only the leader reports a
// keyspace's state, because other nodes may hold an old one. The functions are pure.

#ifndef RASPUTIN_SERVER_TELEMETRY_METRICS_KEYSPACE_USES_H_
#define RASPUTIN_SERVER_TELEMETRY_METRICS_KEYSPACE_USES_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "range/types/census.h"
#include "rasputin/admin/v1/inspection.pb.h"
#include "server/front/ports/keyspace_report.h"

namespace rasputin::server {

using KeyspaceUses = std::map<uint64_t, admin::v1::KeyspaceUse>;  // The key is the collection's id.

KeyspaceUses DescribeKeyspaceUses(const std::vector<KeyspaceReport>& reports,
                                  const range::Census& census);
// Adds one node's figures to those of others.
void AddKeyspaceUse(const admin::v1::KeyspaceUse& part, admin::v1::KeyspaceUse* sum);
// Returns the text format 0.0.4.
std::string RenderKeyspaceUses(const KeyspaceUses& uses);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_TELEMETRY_METRICS_KEYSPACE_USES_H_
