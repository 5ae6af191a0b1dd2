// Lets the pods of a cluster stop one at a time.
//
// Pods that are deleted together all see a sound cluster, so each takes this lock before it stops.
// The lock only has to last until the others see that the pod is down. It ends when the pod starts
// again, or after a minute. It is an annotation of the pods' ConfigMap. The class blocks, and is
// not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_KUBERNETES_STOP_LOCK_H_
#define RASPUTIN_CLIENT_CLI_KUBERNETES_STOP_LOCK_H_

#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "client/cli/kubernetes/shared_record.h"

namespace rasputin::client::kubernetes {

// The errors are those of SharedRecord.
class StopLock {
 public:
  StopLock(std::string pod_name, AskForRecord ask)
      : pod_name_(std::move(pod_name)), record_(std::move(ask)) {}

  // Returns the name of another pod that holds the lock, or "".
  absl::StatusOr<std::string> FindOtherHolder(absl::Time now);
  // Succeeds only if nobody has taken or released the lock since FindOtherHolder.
  absl::Status Take(absl::Time now);
  // Does nothing unless this pod has taken the lock last.
  absl::Status Release();

 private:
  // Returns the pod that has taken the lock last, and the time.
  std::pair<std::string, std::string> LastTaken() const;

  const std::string pod_name_;
  SharedRecord record_;
};

}  // namespace rasputin::client::kubernetes

#endif  // RASPUTIN_CLIENT_CLI_KUBERNETES_STOP_LOCK_H_
