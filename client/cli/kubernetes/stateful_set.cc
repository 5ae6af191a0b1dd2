// Implements stateful_set.h for the API apps/v1.

#include "client/cli/kubernetes/stateful_set.h"

#include <algorithm>
#include <fstream>
#include <nlohmann/json.hpp>
#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "api/route/host_port.h"
#include "client/cli/storage/s3/http.h"

namespace rasputin::client::kubernetes {
namespace {

constexpr std::chrono::seconds kQuestionTimeout(5);

bool IsObjectName(const std::string& name) {
  return !name.empty() && std::all_of(name.begin(), name.end(), [](char letter) {
    return absl::ascii_isalnum(letter) || letter == '-' || letter == '.';
  });
}

// Returns null where a field is missing.
const nlohmann::json& FieldOf(const nlohmann::json& object, const char* name) {
  static const nlohmann::json* const kMissing = new nlohmann::json();
  const auto found = object.find(name);
  return found == object.end() ? *kMissing : *found;
}

std::string TextOfField(const nlohmann::json& object, const char* name) {
  const nlohmann::json& field = FieldOf(object, name);
  return field.is_string() ? field.get<std::string>() : "";
}

bool IsBeingDeleted(const nlohmann::json& object) {
  return !FieldOf(FieldOf(object, "metadata"), "deletionTimestamp").is_null();
}

std::optional<int64_t> CountOf(const nlohmann::json& number) {
  if (!number.is_number_unsigned() || number.get<uint64_t>() > INT32_MAX) return std::nullopt;
  return number.get<int64_t>();
}

absl::StatusOr<std::string> ReadAccountWord(const std::string& path) {
  std::string word;
  if (std::ifstream(path) >> word) return word;
  return absl::FailedPreconditionError(absl::StrCat(
      path, " cannot be read; mount the service account there, or name it with --account-dir"));
}

absl::StatusOr<storage::HttpAnswer> SendToApiServer(const ApiServer& server,
                                                    const std::string& method,
                                                    const std::string& api,
                                                    const std::string& object,
                                                    const std::string& body) {
  const absl::StatusOr<std::string> token = ReadAccountWord(server.account_dir + "/token");
  if (!token.ok()) return token.status();
  const absl::StatusOr<std::string> space = ReadAccountWord(server.account_dir + "/namespace");
  if (!space.ok()) return space.status();
  storage::HttpRequest request;
  request.origin = "https://" + api::JoinHostPort(server.host, server.port);
  request.path = absl::StrCat("/", api, "/namespaces/", *space, object.empty() ? "" : "/", object);
  request.headers = {{"authorization", "Bearer " + *token}, {"accept", "application/json"}};
  request.method = method;
  request.body = body;
  if (method == "PATCH") request.headers["content-type"] = "application/merge-patch+json";
  if (method == "POST") request.headers["content-type"] = "application/json";
  request.timeout = kQuestionTimeout;
  request.may_use_proxy = false;
  const std::string authority = server.account_dir + "/ca.crt";
  storage::Http http(
      authority, {authority + " does not vouch for its certificate; mount the pod's own account",
                  "check KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT",
                  "it does not answer, so see that no network policy is in the way"});
  absl::StatusOr<storage::HttpAnswer> answer = http.Send(request);
  if (answer.ok()) return answer;
  // The callers name the server.
  return absl::Status(answer.status().code(),
                      absl::StripPrefix(answer.status().message(), request.origin + ": "));
}

// The API server writes a size as a whole number with a suffix, such as "20Gi".
absl::StatusOr<nlohmann::json> BackupClaimOf(const nlohmann::json& set, const std::string& name) {
  for (const nlohmann::json& one : FieldOf(FieldOf(set, "spec"), "volumeClaimTemplates")) {
    const nlohmann::json& spec = FieldOf(one, "spec");
    const std::string size =
        TextOfField(FieldOf(FieldOf(spec, "resources"), "requests"), "storage");
    const size_t digits = std::min(size.find_first_not_of("0123456789"), size.size());
    int64_t number = 0;
    if (TextOfField(FieldOf(one, "metadata"), "name") != "data" ||
        !absl::SimpleAtoi(size.substr(0, digits), &number))
      continue;
    nlohmann::json claim = {{"apiVersion", "v1"}, {"kind", "PersistentVolumeClaim"}};
    claim["metadata"]["name"] = name;
    claim["metadata"]["labels"] = {{"app.kubernetes.io/name", "rasputin"},
                                   {"app.kubernetes.io/component", "backup"}};
    claim["spec"]["accessModes"].push_back("ReadWriteOnce");
    claim["spec"]["resources"]["requests"]["storage"] =
        absl::StrCat(2 * static_cast<uint64_t>(number), size.substr(digits));
    if (spec.contains("storageClassName"))
      claim["spec"]["storageClassName"] = FieldOf(spec, "storageClassName");
    return claim;
  }
  return absl::FailedPreconditionError("the StatefulSet has no template for the volume `data`");
}

// Returns why the API server has not done what it was asked.
absl::Status RefusalOfApiServer(const absl::StatusOr<storage::HttpAnswer>& answer) {
  if (!answer.ok()) return answer.status();
  const std::string reason = TextOfField(
      nlohmann::json::parse(answer->body, nullptr, /*allow_exceptions=*/false), "message");
  return absl::UnavailableError(
      absl::StrCat("the API server answers ", answer->status, reason.empty() ? "" : ", ", reason));
}

}  // namespace

absl::StatusOr<Pod> PodOfName(const std::string& name) {
  const size_t dash = name.rfind('-');
  Pod pod;
  pod.stateful_set = name.substr(0, dash);
  if (dash == std::string::npos || dash == 0 || !IsObjectName(name) ||
      !absl::SimpleAtoi(name.substr(dash + 1), &pod.ordinal)) {
    return absl::InvalidArgumentError(absl::StrCat(
        "POD_NAME must be the name of a StatefulSet's pod, like rasputin-4, not '", name, "'"));
  }
  return pod;
}

absl::StatusOr<Fate> FateOf(const Pod& pod, const storage::HttpAnswer& answer) {
  if (answer.status == 404) return Fate::kSetStops;
  if (answer.status == 401 || answer.status == 403) {
    return absl::PermissionDeniedError(absl::StrCat("it answers ", answer.status,
                                                    "; give the pod a valid token, and a Role that "
                                                    "allows `get` on the StatefulSet ",
                                                    pod.stateful_set));
  }
  if (answer.status != 200)
    return absl::UnavailableError(absl::StrCat("it answers ", answer.status));
  const auto set = nlohmann::json::parse(answer.body, nullptr, /*allow_exceptions=*/false);
  const nlohmann::json& spec = FieldOf(set, "spec");
  const nlohmann::json& first = FieldOf(FieldOf(spec, "ordinals"), "start");
  const std::optional<int64_t> start = first.is_null() ? 0 : CountOf(first);
  const std::optional<int64_t> replicas = CountOf(FieldOf(spec, "replicas"));
  if (FieldOf(set, "kind") != "StatefulSet" || !start.has_value() || !replicas.has_value()) {
    return absl::UnavailableError("its answer is no StatefulSet with a number of replicas");
  }
  // The first ordinal is raised to move pods to another cluster, together with their volumes.
  if (IsBeingDeleted(set) || *replicas < pod.seeds || pod.ordinal < *start) return Fate::kSetStops;
  return pod.ordinal < *start + *replicas ? Fate::kWanted : Fate::kScaledAway;
}

absl::StatusOr<storage::HttpAnswer> AskForObject(const ApiServer& server, const std::string& api,
                                                 const std::string& object,
                                                 const std::string& merge_patch) {
  if (!object.empty() && !IsObjectName(object.substr(object.find('/') + 1))) {
    return absl::InvalidArgumentError(absl::StrCat("'", object, "' names no object"));
  }
  return SendToApiServer(server, merge_patch.empty() ? "GET" : "PATCH", api, object, merge_patch);
}

absl::StatusOr<Fate> AskForFate(const ApiServer& server, const Pod& pod) {
  const absl::StatusOr<storage::HttpAnswer> answer =
      AskForObject(server, "apis/apps/v1", "statefulsets/" + pod.stateful_set, "");
  absl::StatusOr<Fate> fate = answer.ok() ? FateOf(pod, *answer) : answer.status();
  if (fate.ok() && *fate != Fate::kSetStops) {
    // The deletion of a namespace begins with its pods, and leaves the set until they are gone.
    const absl::StatusOr<storage::HttpAnswer> space = AskForObject(server, "api/v1", "", "");
    if (space.ok() && space->status == 200 &&
        IsBeingDeleted(nlohmann::json::parse(space->body, nullptr, /*allow_exceptions=*/false))) {
      return Fate::kSetStops;
    }
  }
  if (fate.ok()) return fate;
  return absl::Status(fate.status().code(),
                      absl::StrCat("API server ", api::JoinHostPort(server.host, server.port), ": ",
                                   fate.status().message()));
}

absl::StatusOr<std::string> ClaimBackupVolume(const ApiServer& server, const Pod& pod) {
  absl::StatusOr<storage::HttpAnswer> answer =
      AskForObject(server, "apis/apps/v1", "statefulsets/" + pod.stateful_set, "");
  if (!answer.ok() || answer->status != 200) return RefusalOfApiServer(answer);
  const auto set = nlohmann::json::parse(answer->body, nullptr, /*allow_exceptions=*/false);
  const std::string name =
      TextOfField(FieldOf(FieldOf(set, "metadata"), "annotations"), "rasputin-backup-claim");
  if (name.empty()) return "";
  // A full quota would refuse the creation even of a claim that exists.
  answer = AskForObject(server, "api/v1", "persistentvolumeclaims/" + name, "");
  if (answer.ok() && answer->status == 200) return "";
  if (!answer.ok() || answer->status != 404) return RefusalOfApiServer(answer);
  const absl::StatusOr<nlohmann::json> claim = BackupClaimOf(set, name);
  if (!claim.ok()) return claim.status();
  answer = SendToApiServer(server, "POST", "api/v1", "persistentvolumeclaims", claim->dump());
  if (answer.ok() && answer->status == 409) return "";  // Another pod was faster.
  if (!answer.ok() || answer->status != 201) return RefusalOfApiServer(answer);
  return absl::StrCat("This pod has made the claim ", name, " for the backups.");
}

}  // namespace rasputin::client::kubernetes
