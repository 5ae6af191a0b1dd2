// Renders the HTML page that a node serves at "/replicas".
//
// The function is pure. The caller collects what the page shows.

#ifndef RASPUTIN_SERVER_STATUS_HEALTH_STATUS_PAGE_H_
#define RASPUTIN_SERVER_STATUS_HEALTH_STATUS_PAGE_H_

#include <optional>
#include <string>
#include <vector>

#include "api/console/http/http_server.h"
#include "range/store.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::server {

struct NodeStatus {
  std::string peer_address;
  std::string client_address;
  // The replicas are absent if the event loop was too busy to list them.
  std::optional<std::vector<range::ReplicaStatus>> replicas;
  std::optional<storage::v1::StoreManifest> manifest;
  std::string out_of_service;  // See Readiness::OutOfServiceText.
};

api::HttpResponse RenderStatusPage(const NodeStatus& status);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_HEALTH_STATUS_PAGE_H_
