// Gives the pods of a cluster one secret, without a step by the operator.
//
// The manifests bring an empty Secret, and the first pod fills it with a conditional patch. Each
// pod copies it to its volume before its node starts, because a mounted Secret follows a change
// only after a minute. The copies refill a Secret that was emptied, and the ConfigMap remembers
// that they exist, so that nobody makes a second secret. The function may be killed or repeated at
// any moment. It blocks.

#ifndef RASPUTIN_CLIENT_CLI_KUBERNETES_POD_SECRET_H_
#define RASPUTIN_CLIENT_CLI_KUBERNETES_POD_SECRET_H_

#include <string>

#include "absl/status/statusor.h"
#include "client/cli/kubernetes/shared_record.h"

namespace rasputin::client::kubernetes {

struct PodSecret {
  std::string name;  // Messages call the Secret so.
  AskForRecord ask_for_secret;
  AskForRecord ask_for_config_map;
  std::string storage_dir;
  std::string copy_path;  // It is the node's --secret-file.
  // The node has --tls=optional, so it can join nodes that have no secret yet.
  bool accepts_plaintext = false;
};

// Brings the volume's copy up to date, and returns a sentence that says where the secret is from.
// A volume with a copy needs no answer from the API server. After an error no file has changed, and
// the node must not start.
absl::StatusOr<std::string> PrepareSecret(const PodSecret& pod);

}  // namespace rasputin::client::kubernetes

#endif  // RASPUTIN_CLIENT_CLI_KUBERNETES_POD_SECRET_H_
