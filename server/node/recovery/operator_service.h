// Serves WithdrawPromises [S-9] and ListAudit, both for operators and for the node that an operator
// has asked.
//
// These calls wait for other nodes and for the disk, so they run on the scheduler.
// PromiseWithdrawer does the actual work. The class is thread-safe.

#ifndef RASPUTIN_SERVER_NODE_RECOVERY_OPERATOR_SERVICE_H_
#define RASPUTIN_SERVER_NODE_RECOVERY_OPERATOR_SERVICE_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/cord.h"
#include "range/store.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "server/front/ports/ports.h"
#include "server/net/peer/peer_caller.h"
#include "server/net/peer/peer_listener.h"
#include "server/node/recovery/audit_file.h"
#include "server/node/recovery/promise_withdrawer.h"
#include "server/os/background/work_scheduler.h"

namespace rasputin::server {

class OperatorService {
 public:
  using Done = std::function<void(CallResult)>;
  // PromiseWithdrawer::Ports describes the functions of the same names.
  struct Ports {
    PeerCaller call_peer;
    std::function<std::map<uint64_t, std::string>()> other_stores;
    std::function<std::optional<range::Store::LeaseWithdrawal>(uint64_t dead_store)> withdraw;
    std::function<std::optional<storage::v1::StoreManifest>()> manifest;
  };

  // The scheduler must outlive this object.
  OperatorService(const std::string& storage_dir, uint64_t lease_duration_ms,
                  WorkScheduler* scheduler, Ports ports);

  // Starts the call of ClusterService that `path` names. `done` is called on a background thread.
  // Returns false, without calling `done`, if the scheduler is full.
  bool StartClientCall(const std::string& path, const absl::Cord& request, const Done& done);
  // Returns the handlers for the peer port. They refer to this object.
  std::vector<InboundCallMethod> PeerMethods();
  // Copies the audit file into the log, and reports an offline recovery that was not finished.
  void LogAudit() const;

 private:
  void AnswerInBackground(const Done& done, std::function<CallResult()> work);

  WorkScheduler* const scheduler_;
  const AuditFile audit_;
  const PromiseWithdrawer withdrawer_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_RECOVERY_OPERATOR_SERVICE_H_
