// Lets a following import outlast outages of etcd and of the cluster.
//
// Any other import gets one attempt. The class is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_ETCD_PATIENCE_H_
#define RASPUTIN_CLIENT_CLI_ETCD_PATIENCE_H_

#include <functional>

#include "absl/status/status.h"
#include "client/cli/etcd/import_options.h"

namespace rasputin::client::etcd {

class Patience {
 public:
  explicit Patience(const ImportOptions* options) : options_(options) {}

  // Until this is called, the first error counts, because it is likely that of a wrong flag.
  void Begin() { waits_ = options_->follow; }
  // Repeats `attempt` while its error may pass, for at most ten minutes. `who` names the side that
  // it waits for. Returns CANCELLED after `should_stop`.
  absl::Status Insist(const char* who, const std::function<absl::Status()>& attempt) const;

 private:
  const ImportOptions* const options_;
  bool waits_ = false;
};

}  // namespace rasputin::client::etcd

#endif  // RASPUTIN_CLIENT_CLI_ETCD_PATIENCE_H_
