// The commands that make and replace a cluster's secret.
//
// They call no server, and show no secret. `rotate` and `ca` work on the file that
// `context.options.secret_file` names.

#include <cstdlib>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "api/identity/cluster_secret.h"
#include "api/identity/secret_file.h"
#include "client/cli/commands/commands.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/output/output.h"

namespace rasputin::client {
namespace {

struct SecretStep {
  const char* name;
  api::ClusterSecret::Step step;
  const char* advice;
};

constexpr SecretStep kSecretSteps[] = {
    {"add", api::ClusterSecret::Step::kAdd,
     "The old secret still signs, and a new one is trusted too.\n"
     "Copy this file over the old one on all nodes. Do not run this step there.\n"
     "Give every application the ca.crt that `rasputin secret ca` prints now.\n"
     "When all have read their files, run `rasputin secret rotate switch`.\n"},
    {"switch", api::ClusterSecret::Step::kSwitch,
     "The new secret signs, and the old one is still trusted.\n"
     "Copy this file over the old one on all nodes.\n"
     "Tokens stay valid. Give the holders of certificates new ones.\n"
     "When all have read their files, run `rasputin secret rotate finish`.\n"},
    {"finish", api::ClusterSecret::Step::kFinish,
     "The old secret is gone.\n"
     "Copy this file over the old one on all nodes.\n"
     "Give every application the ca.crt that `rasputin secret ca` prints now.\n"},
};

int FailOnSecret(const Context& context, const absl::Status& error) {
  context.Note(absl::IsPermissionDenied(error) ? "this user may not read the secret; use sudo"
                                               : std::string(error.message()));
  return absl::IsInvalidArgument(error) ? kWrongUsage : kRefused;
}

// Reads the file back, and shows the fingerprints by which the logs of nodes name its secrets.
int DescribeSecret(const Context& context, const std::string& path, const std::string& advice) {
  const absl::StatusOr<api::ClusterSecret> secret = api::ClusterSecret::Read(path);
  if (!secret.ok()) return FailOnSecret(context, secret.status());
  const std::vector<std::string> fingerprints = secret->fingerprints();
  std::string text = absl::StrCat(Show(path, /*hex=*/false), " signs with the secret ",
                                  fingerprints.front().substr(0, 8));
  if (fingerprints.size() > 1) {
    absl::StrAppend(&text, ", and also trusts ", fingerprints.back().substr(0, 8));
  }
  Json result;
  result["fingerprints"] = fingerprints;
  context.Write(result, absl::StrCat(text, ".\n", advice));
  return kDone;
}

absl::Status TakeSecretStep(const std::string& path, api::ClusterSecret::Step step) {
  const absl::StatusOr<api::ClusterSecret> secret = api::ClusterSecret::Read(path);
  if (!secret.ok()) return secret.status();
  const absl::StatusOr<std::string> text = secret->TextAfter(step);
  if (!text.ok() || text->empty()) return text.status();
  // If a link were replaced, its target would keep the old secret for those who read it there.
  const std::unique_ptr<char, void (*)(void*)> target(realpath(path.c_str(), nullptr), std::free);
  return api::ReplaceFile(target != nullptr ? target.get() : path, *text, 0640);
}

}  // namespace

int SecretCreate(const Context& context) {
  const std::string path = context.line.Operand(0);
  absl::Status made = path == "-"
                          ? absl::InvalidArgumentError("a secret is never shown; name a file")
                          : api::ClusterSecret::Create(path);
  if (absl::IsAlreadyExists(made)) {
    made = absl::AlreadyExistsError(
        absl::StrCat(path,
                     " exists already; choose another name, or replace a cluster's secret with "
                     "`rasputin secret rotate`"));
  }
  if (!made.ok()) return FailOnSecret(context, made);
  return DescribeSecret(context, path,
                        "Copy the file to every node, and name it there with --secret-file.\n"
                        "Keep it private: whoever has it is root.\n");
}

int SecretRotate(const Context& context) {
  const std::string& path = context.options.secret_file;
  for (const SecretStep& step : kSecretSteps) {
    if (absl::AsciiStrToLower(context.line.Operand(0)) != step.name) continue;
    const absl::Status taken = TakeSecretStep(path, step.step);
    return taken.ok() ? DescribeSecret(context, path, step.advice) : FailOnSecret(context, taken);
  }
  return FailOnSecret(context, absl::InvalidArgumentError("STEP must be add, switch or finish"));
}

int SecretCa(const Context& context) {
  const absl::StatusOr<api::ClusterSecret> secret =
      api::ClusterSecret::Read(context.options.secret_file);
  if (!secret.ok()) return FailOnSecret(context, secret.status());
  const std::string pem = secret->authorities_pem();
  context.Write(Json(pem), pem);
  return kDone;
}

}  // namespace rasputin::client
