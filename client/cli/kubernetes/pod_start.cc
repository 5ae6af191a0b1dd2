// Implements pod_start.h.

#include "client/cli/kubernetes/pod_start.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <fstream>
#include <random>

#include "absl/strings/str_cat.h"
#include "api/base/files/durable_file.h"

namespace rasputin::client::kubernetes {
namespace {

constexpr size_t kFounderTokenBytes = 32;

std::string NewFounderToken() {
  std::random_device random;
  std::string token;
  while (token.size() < kFounderTokenBytes) {
    absl::StrAppend(&token, absl::Hex(random(), absl::kZeroPad8));
  }
  return token;
}

absl::Status CannotWrite(const std::string& path, int error = errno) {
  return absl::FailedPreconditionError(
      absl::StrCat(path, " cannot be written (", std::strerror(error), "); check the volume"));
}

// Returns the volume's token, which is durable by then. One that a crash cut short was never sent.
absl::StatusOr<std::string> KeepToken(const std::string& folder, const std::string& path) {
  if (mkdir(folder.c_str(), S_IRWXU) != 0 && errno != EEXIST) return CannotWrite(folder);
  std::string token;
  std::ifstream(path) >> token;
  if (token.size() != kFounderTokenBytes) {
    token = NewFounderToken();
    std::ofstream file(path);
    if (!(file << token << std::flush)) return CannotWrite(path);
  }
  int error = api::SyncFile(path);
  if (error == 0) error = api::SyncFolder(folder);
  if (error == 0) error = api::SyncFolder(folder + "/..");
  if (error != 0) return CannotWrite(path, error);
  return token;
}

// Records the token unless there is one, and returns whether it is the recorded one.
absl::StatusOr<bool> ClaimFounding(const std::string& token, const AskForRecord& ask) {
  SharedRecord record(ask);
  absl::Status status = record.Read();
  if (status.ok()) status = record.SetOnce("founder", token);
  if (status.ok()) return record.Value("founder") == token;
  return absl::Status(status.code(),
                      absl::StrCat("the API server does not say whether a cluster was founded: ",
                                   status.message()));
}

}  // namespace

bool HasStore(const std::string& storage_dir) {
  return access((storage_dir + "/log/MANIFEST").c_str(), F_OK) == 0;
}

absl::StatusOr<std::string> PrepareStart(int64_t ordinal, const std::string& storage_dir,
                                         const AskForRecord& ask) {
  if (HasStore(storage_dir)) {
    // The cluster may be older than the ConfigMap. No volume has this token.
    const absl::Status recorded = ClaimFounding(NewFounderToken(), ask).status();
    return absl::StrCat("This volume has a store", recorded.ok() ? "" : ", but ",
                        recorded.message(), ".");
  }
  const std::string permit = storage_dir + "/FOUNDER";
  const std::string claim = permit + ".claim";
  if (ordinal != 0) return "This volume is empty, so its node waits for the cluster and joins it.";
  if (access(permit.c_str(), F_OK) != 0) {
    const absl::StatusOr<std::string> token = KeepToken(storage_dir, claim);
    if (!token.ok()) return token.status();
    const absl::StatusOr<bool> is_founder = ClaimFounding(*token, ask);
    if (!is_founder.ok()) return is_founder.status();
    if (!*is_founder) {
      unlink(claim.c_str());
      return "This volume is empty, and another has founded the cluster, so its node only joins.";
    }
    if (rename(claim.c_str(), permit.c_str()) != 0) return CannotWrite(permit);
    if (const int error = api::SyncFolder(storage_dir)) return CannotWrite(permit, error);
  }
  return "This volume founds the cluster, as soon as all seeds answer.";
}

}  // namespace rasputin::client::kubernetes
