// Joins the pages of metrics of a node's stores into one, in Prometheus's text format.
//
// Each series gets the label store_number. The series of one metric stay together, as the format
// demands. The function is pure.

#ifndef RASPUTIN_SERVER_NODE_SUPERVISOR_JOINED_METRICS_H_
#define RASPUTIN_SERVER_NODE_SUPERVISOR_JOINED_METRICS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>

namespace rasputin::server {

// The key is the number of a store. One that has not answered has no page.
std::string JoinMetrics(const std::map<uint32_t, std::optional<std::string>>& pages);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_SUPERVISOR_JOINED_METRICS_H_
