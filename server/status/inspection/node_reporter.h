// Describes this node to whoever inspects the cluster, and tells a survey whom to ask.
//
// It never waits long for the event loop, and not at all for one that hangs. What only the event
// loop knows is then left out. The class is thread-safe.

#ifndef RASPUTIN_SERVER_STATUS_INSPECTION_NODE_REPORTER_H_
#define RASPUTIN_SERVER_STATUS_INSPECTION_NODE_REPORTER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "rasputin/inspection/v1/inspection.pb.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "server/front/ports/keyspace_port.h"
#include "server/loop/runtime/store_runtime.h"
#include "server/net/rpc/client_tally.h"
#include "server/os/flags/flags.h"
#include "server/status/inspection/survey.h"

namespace rasputin::server {

class NodeReporter {
 public:
  struct Ports {
    // Returns nullopt unless the store is open and belongs to its cluster.
    std::function<std::optional<storage::v1::StoreManifest>()> manifest;
    // These two return an empty string if the node is ready, or undamaged.
    std::function<std::string()> not_ready;
    std::function<std::string()> damage;
    std::function<bool()> refuses_connections;
    std::function<bool()> refuses_certificates;
    std::function<std::vector<ClosedKeyspacePort>()> closed_keyspace_ports;
    std::function<std::vector<SecuredKeyspacePort>()> secured_keyspace_ports;
    std::function<std::vector<std::string>()> missing_files;
    std::function<std::vector<std::string>()> quarantined_folders;
    std::function<admin::v1::StoreSecurity()> security;
    std::function<std::vector<ClientTally::Group>(Duration wait)> clients;
    // See StoreList::Addresses. It is called inside the event loop.
    std::function<std::map<uint64_t, std::string>()> addresses;
  };

  // The flags and the runtime must outlive this object.
  NodeReporter(const Flags* flags, std::string program, type::v1::StoreDescriptor own,
               StoreRuntime* runtime, Ports ports);

  const std::string& program() const { return program_; }
  // Notes the listed stores, so that they can be asked even while the event loop hangs.
  void OnStores(std::vector<type::v1::StoreDescriptor> stores);

  inspection::v1::InspectResponse Report(const inspection::v1::InspectRequest& request);
  // Returns a survey that lists the stores, but has no answers yet.
  Survey BeginSurvey(bool with_ranges);
  // Runs `read` inside the event loop. Returns false instead if no store is open or the event loop
  // is stuck.
  bool ReadLoop(const std::function<void(const ClockReading& now, EventLoop* loop)>& read);
  // Returns the time by which the store gives versions, or 0 if its event loop is not free.
  int64_t StoreTimeUs();

 private:
  inspection::v1::Health DescribeHealth();
  inspection::v1::StoreHealth DescribeStoreHealth(const ClockReading& now, EventLoop* loop);
  inspection::v1::Activity DescribeActivity();

  const Flags& flags_;
  const std::string program_;
  const type::v1::StoreDescriptor own_;
  StoreRuntime* const runtime_;
  const Ports ports_;
  const std::function<DiskSpace()> disk_space_;
  const Instant started_;
  std::mutex mutex_;  // Guards the rest.
  std::vector<type::v1::StoreDescriptor> stores_;
  uint64_t range_count_ = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_INSPECTION_NODE_REPORTER_H_
