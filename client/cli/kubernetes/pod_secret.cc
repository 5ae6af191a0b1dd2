// Implements pod_secret.h.

#include "client/cli/kubernetes/pod_secret.h"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "api/identity/cluster_secret.h"
#include "api/identity/secret_file.h"
#include "client/cli/kubernetes/pod_start.h"
#include "client/cli/kubernetes/shared_record.h"

namespace rasputin::client::kubernetes {
namespace {

constexpr char kKeyOfSecret[] = "secret";
constexpr char kKeyOfSecuredMarker[] = "secured";

absl::Status NoAnswerAbout(const std::string& object, const absl::Status& error) {
  return {error.code(),
          absl::StrCat("the API server does not give ", object, ": ", error.message())};
}

absl::Status RefuseClusterWithoutSecret() {
  return absl::FailedPreconditionError(
      "this cluster has run without a secret, and a node that demands one would be cut off from "
      "the others; add the component deploy/insecure to your overlay to stay open, or "
      "deploy/tls_optional to move to the secret without an outage, or deploy/secure if the nodes "
      "have certificates; then apply it, and delete this pod (if all other pods already have the "
      "secret, delete this pod's PVC and the pod instead)");
}

// A pod that runs may have started with the wrong secret, so the one that refuses refills it.
std::string HowToUndo(const std::string& name) {
  return absl::StrCat("if the Secret is wrong, run `kubectl patch secret ", name,
                      " -p '{\"data\":null}'`, delete this pod so that it puts its secret back, "
                      "and then delete each pod that has started with the wrong one");
}

// Returns why a volume without a copy may not make the secret. The ConfigMap has been read.
absl::Status CheckSecretMayBeMade(const PodSecret& pod, const SharedRecord& config_map) {
  if (config_map.Value(kKeyOfSecuredMarker).has_value()) {
    // A restart would do it too, but the hook holds that back while another pod is down.
    return absl::FailedPreconditionError(absl::StrCat(
        "the Secret ", pod.name,
        " is empty, and a new secret would split the cluster; to put the secret back, run "
        "`kubectl exec POD -- rasputin kubernetes start --secret-name=",
        pod.name,
        "` with a pod that runs; if all volumes are lost, clear the ConfigMap as the manual says "
        "under \"Lost volumes\""));
  }
  const bool is_founded = config_map.Value("founder").has_value();
  return is_founded && !pod.accepts_plaintext ? RefuseClusterWithoutSecret() : absl::OkStatus();
}

// Returns the content of the Secret, after filling it if it is empty. `copy` may be missing.
absl::StatusOr<std::string> AgreeOnSecret(const PodSecret& pod,
                                          const std::optional<std::string>& copy) {
  // Whoever writes to the ConfigMap has filled the Secret before, so they are read in this order.
  SharedRecord config_map(pod.ask_for_config_map);
  if (!copy.has_value()) {
    const absl::Status read = config_map.Read();
    if (!read.ok()) return NoAnswerAbout("the ConfigMap", read);
  }
  SharedRecord secret(pod.ask_for_secret, "Secret");
  absl::Status status = secret.Read();
  if (status.ok() && !secret.Value(kKeyOfSecret).has_value()) {
    if (!copy.has_value()) {
      if (absl::Status may = CheckSecretMayBeMade(pod, config_map); !may.ok()) return may;
    }
    status = secret.SetOnce(kKeyOfSecret,
                            absl::Base64Escape(copy.value_or(api::ClusterSecret::NewText())));
  }
  if (!status.ok()) return NoAnswerAbout("the Secret " + pod.name, status);
  std::string text;
  if (absl::Base64Unescape(secret.Value(kKeyOfSecret).value_or(""), &text)) return text;
  return NoAnswerAbout("the Secret " + pod.name, absl::UnavailableError("its answer is damaged"));
}

bool HaveOneSecretInCommon(const api::ClusterSecret& one, const api::ClusterSecret& other) {
  const std::vector<std::string> ones = one.fingerprints();
  const std::vector<std::string> others = other.fingerprints();
  return std::find_first_of(ones.begin(), ones.end(), others.begin(), others.end()) != ones.end();
}

}  // namespace

absl::StatusOr<std::string> PrepareSecret(const PodSecret& pod) {
  const absl::StatusOr<std::string> kept = api::ReadPublicFile(pod.copy_path);
  const absl::StatusOr<api::ClusterSecret> own =
      kept.ok() ? api::ClusterSecret::Parse(*kept, pod.copy_path) : kept.status();
  const bool has_store = HasStore(pod.storage_dir);
  const bool was_open = has_store && absl::IsNotFound(kept.status());
  if (was_open && !pod.accepts_plaintext) return RefuseClusterWithoutSecret();

  const absl::StatusOr<std::string> text =
      AgreeOnSecret(pod, own.ok() ? std::optional<std::string>(*kept) : std::nullopt);
  if (absl::IsUnavailable(text.status()) && api::ClusterSecret::Read(pod.copy_path).ok()) {
    return absl::StrCat("The node keeps its last secret, because ", text.status().message(), ".");
  }
  if (!text.ok()) return text.status();
  const absl::StatusOr<api::ClusterSecret> shared =
      api::ClusterSecret::Parse(*text, "the Secret " + pod.name);
  if (!shared.ok()) {
    return absl::FailedPreconditionError(
        absl::StrCat(shared.status().message(), "; ", HowToUndo(pod.name)));
  }
  if (has_store && own.ok() && !HaveOneSecretInCommon(*own, *shared)) {
    return absl::FailedPreconditionError(absl::StrCat(
        "the Secret ", pod.name, " holds none of this volume's secrets; ", HowToUndo(pod.name),
        "; only if you have replaced the secret without this pod, and all other pods are ready, "
        "delete this pod's PVC and the pod instead"));
  }

  // The marker must precede the first copy. Later starts only repair it, if they can.
  SharedRecord config_map(pod.ask_for_config_map);
  absl::Status marked = config_map.Read();
  if (marked.ok()) marked = config_map.SetOnce(kKeyOfSecuredMarker, "true");
  if (!marked.ok() && !own.ok()) return NoAnswerAbout("the ConfigMap", marked);

  // A node must be able to start on a full disk.
  if (api::ReadSecretFile(pod.copy_path).value_or("") != *text) {
    if (absl::Status written = api::ReplaceFile(pod.copy_path, *text, 0640); !written.ok()) {
      return written;
    }
  }
  return absl::StrCat("The node uses the Secret ", pod.name, ".");
}

}  // namespace rasputin::client::kubernetes
