// See security_marker.h.

#include "server/node/storage/security_marker.h"

#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <fstream>

#include "absl/strings/str_cat.h"
#include "api/base/files/durable_file.h"

namespace rasputin::server {
namespace {

constexpr char kSecuredFile[] = "/SECURED";

}  // namespace

absl::StatusOr<std::vector<std::string>> ReadSecurityMarker(const std::string& storage_dir) {
  const std::string path = storage_dir + kSecuredFile;
  std::vector<std::string> fingerprints;
  if (access(path.c_str(), F_OK) != 0) {
    // Only the stores of a secured cluster have a copy of the permissions, also those without a
    // marker.
    for (const char* name : {"/ACCESS", "/ACCESS.outdated"}) {
      if (access((storage_dir + name).c_str(), F_OK) == 0) return fingerprints;
    }
    return absl::NotFoundError("the store was never secured");
  }
  std::ifstream file(path);
  for (std::string line; std::getline(file, line);) fingerprints.push_back(line);
  if (file.eof()) return fingerprints;
  return absl::FailedPreconditionError(absl::StrCat(path, " cannot be read (", std::strerror(errno),
                                                    "): check its owner and the disk"));
}

absl::Status WriteSecurityMarker(const std::string& storage_dir,
                                 const std::vector<std::string>& fingerprints) {
  const std::string path = storage_dir + kSecuredFile;
  std::string lines;
  for (const std::string& fingerprint : fingerprints) absl::StrAppend(&lines, fingerprint, "\n");
  const int error = api::ReplaceFileDurably(path, lines);
  if (error == 0) return absl::OkStatus();
  return absl::UnavailableError(absl::StrCat(path, ": ", std::strerror(error)));
}

}  // namespace rasputin::server
