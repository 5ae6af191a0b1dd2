// Reads and patches the ConfigMap or the Secret that the pods of a cluster share.
//
// Its resourceVersion makes each patch a compare-and-set. The class blocks, and is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_KUBERNETES_SHARED_RECORD_H_
#define RASPUTIN_CLIENT_CLI_KUBERNETES_SHARED_RECORD_H_

#include <functional>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/cli/storage/s3/http.h"

namespace rasputin::client::kubernetes {

// Returns the object, after applying the patch unless that is empty.
using AskForRecord =
    std::function<absl::StatusOr<storage::HttpAnswer>(const std::string& merge_patch)>;

class SharedRecord {
 public:
  // Errors call the object by its `kind`.
  explicit SharedRecord(AskForRecord ask, std::string kind = "ConfigMap")
      : ask_(std::move(ask)), kind_(std::move(kind)) {}

  // After UNAVAILABLE it is worth asking again. Other errors need an operator.
  absl::Status Read() { return Ask(""); }
  // Applies the merge patch, unless the object has changed since the last answer. That gives
  // UNAVAILABLE too. The last call must have succeeded.
  absl::Status Patch(nlohmann::json patch);
  // Gives the key this value unless it has one, even if others change the object meanwhile. The
  // last call must have succeeded.
  absl::Status SetOnce(const std::string& key, const std::string& value);
  // Returns the key's value in the last answer, unless it is missing or empty.
  std::optional<std::string> Value(const std::string& key) const;
  // Returns the text at a path such as "/data/founder" in the last answer, if there is one.
  std::optional<std::string> TextAt(const std::string& path) const;

 private:
  absl::Status Ask(const std::string& merge_patch);

  const AskForRecord ask_;
  const std::string kind_;
  nlohmann::json record_;
  bool has_lost_race_ = false;  // The last answer said that the object has changed.
};

}  // namespace rasputin::client::kubernetes

#endif  // RASPUTIN_CLIENT_CLI_KUBERNETES_SHARED_RECORD_H_
