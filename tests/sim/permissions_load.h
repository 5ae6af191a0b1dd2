// Changes permissions through any front end, and writes as their users.
//
// Each call passes the real check of server/front/access on its node's copy, and is sent only once.
// The class reports a verdict or an answer that contradicts permissions_truth.h, and a user who
// gets the answer of another. It is not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_PERMISSIONS_LOAD_H_
#define RASPUTIN_TESTS_SIM_PERMISSIONS_LOAD_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "server/front/ports/ports.h"
#include "server/front/rpc_table.h"
#include "tests/sim/cluster.h"
#include "tests/sim/node_permissions.h"
#include "tests/sim/permissions_truth.h"
#include "tests/sim/random.h"

namespace rasputin::sim {

class PermissionsLoad {
 public:
  // The cluster must have front ends, and must not have started yet.
  PermissionsLoad(Cluster* cluster, int endpoint, const Random& random);

  void Start() { Tick(); }
  void Stop() { stopped_ = true; }
  // Tells whether every running node enforces and has saved the newest permissions.
  bool Converged() const;

 private:
  struct Credential {
    std::string user;
    std::string id;
    std::string token;  // It is empty for a certificate.
  };
  struct Request {
    Credential credential;
    server::Rpc method;
    server::Demand demand;
    std::string body;
    std::string key;  // The key of a set.
    std::function<void(const server::CallResult&)> answered;
  };

  void OnApplied(int node, consensus::Index index, const absl::Cord& entry);
  void Tick();
  void ChangeRole();
  void ChangeUser();
  void ChangeToken();
  void ChangeRefusal();
  void Write();
  // `key` names the entry, and is empty for a new token.
  template <typename Response, typename Message>
  void Change(server::Rpc method, const Message& message, const std::string& key,
              const Credential& by);
  void OnRefused(const std::string& key, absl::StatusCode code);
  void CheckChangesOf(const std::string& key);
  void Send(Request request);
  void Admit(int node, const Request& request);
  void CheckStaleRead(int node, const std::string& user, const server::CallCredentials& credentials,
                      int64_t now_seconds);
  absl::StatusCode ExpectedVerdict(int node, const Request& request) const;
  std::string SomeUser();
  Credential SomeCredential();
  static Credential CertificateOf(const std::string& user);

  Cluster* const cluster_;
  const int endpoint_;
  Random random_;
  PermissionsTruth truth_;
  std::vector<std::unique_ptr<NodePermissions>> nodes_;
  bool stopped_ = false;
  consensus::Index applied_;          // The truth has seen the meta range's log up to here.
  std::set<uint64_t> maybe_retired_;  // Nobody waits for these stores to confirm.
  std::vector<Credential> tokens_;
  // For each entry, the calls that were not reported as having done nothing.
  std::map<std::string, uint64_t> possible_changes_;
  // The user who got each version of a key, and the first who was answered under each sequence.
  std::map<std::pair<std::string, uint64_t>, std::string> writers_;
  std::map<uint64_t, std::string> sequences_;
};

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_PERMISSIONS_LOAD_H_
