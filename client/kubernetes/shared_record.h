// Reads and patches the ConfigMap that the pods of a cluster share.
//
// Its resourceVersion makes each patch a compare-and-set. The class blocks, and is not thread-safe.

#ifndef RASPUTIN_CLIENT_KUBERNETES_SHARED_RECORD_H_
#define RASPUTIN_CLIENT_KUBERNETES_SHARED_RECORD_H_

#include <functional>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/kubernetes/http_answer.h"

namespace rasputin::client::kubernetes {

// Returns the ConfigMap, after applying the patch unless that is empty.
using AskForRecord = std::function<absl::StatusOr<HttpAnswer>(const std::string& merge_patch)>;

class SharedRecord {
 public:
  explicit SharedRecord(AskForRecord ask) : ask_(std::move(ask)) {}

  // After UNAVAILABLE it is worth asking again. Other errors need an operator.
  absl::Status Read() { return Ask(""); }
  // Applies the merge patch, unless the ConfigMap has changed since the last answer. That gives
  // UNAVAILABLE too. The last call must have succeeded.
  absl::Status Patch(nlohmann::json patch);
  // Returns the text at a path such as "/data/founder" in the last answer, if there is one.
  std::optional<std::string> TextAt(const std::string& path) const;

 private:
  absl::Status Ask(const std::string& merge_patch);

  const AskForRecord ask_;
  nlohmann::json record_;
};

}  // namespace rasputin::client::kubernetes

#endif  // RASPUTIN_CLIENT_KUBERNETES_SHARED_RECORD_H_
