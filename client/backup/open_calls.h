// Shows that some node has kept running, by a call to it that has not ended.
//
// The calls watch gRPC's health service, which every release answers without any right. A node
// counts only while it serves, because any other need not belong to the cluster. The class is not
// thread-safe.

#ifndef RASPUTIN_CLIENT_BACKUP_OPEN_CALLS_H_
#define RASPUTIN_CLIENT_BACKUP_OPEN_CALLS_H_

#include <chrono>
#include <memory>
#include <vector>

#include "absl/status/statusor.h"
#include "client/client_options.h"

namespace rasputin::client {
class Endpoints;
}

namespace rasputin::client::backup {

class OpenCalls {
 public:
  explicit OpenCalls(ClientOptions cluster);
  ~OpenCalls();

  // Returns whether a call has lasted since the last answer, and opens the missing ones. Gives
  // UNAVAILABLE while such a call may have lasted, but its node is silent.
  absl::StatusOr<bool> Renew();

 private:
  class Call;

  void OpenMissing();
  absl::StatusOr<bool> Probe();

  const ClientOptions cluster_;
  std::unique_ptr<Endpoints> endpoints_;
  std::chrono::steady_clock::time_point connected_at_;
  std::vector<std::shared_ptr<Call>> calls_;
  std::vector<std::shared_ptr<Call>> counted_;  // These were open before the last answer.
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_BACKUP_OPEN_CALLS_H_
