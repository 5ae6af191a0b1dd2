// See credential_files.h.

#include "client/cli/commands/security/credential_files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstddef>
#include <cstdlib>
#include <cstring>
#include <filesystem>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "api/identity/certificate_folder.h"
#include "api/identity/secret_file.h"

namespace rasputin::client {
namespace {

constexpr size_t kTarBlockBytes = 512;

uint32_t ModeOfFile(const CredentialFile& file) { return file.is_secret ? 0600 : 0644; }

absl::Status UnwritableFolder(const std::string& path) {
  return absl::InvalidArgumentError(
      absl::StrCat(path, " cannot be written (", std::strerror(errno), "); choose another --out"));
}

// Owner and entry come from one descriptor, so that no link can lead root to give away another
// file.
absl::Status GiveToOwnerOfFolder(const std::filesystem::path& path) {
  if (geteuid() != 0) return absl::OkStatus();
  const std::filesystem::path around = path.has_parent_path() ? path.parent_path() : ".";
  const int folder = open(around.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC);
  struct stat owner = {};
  const bool done = fstat(folder, &owner) == 0 &&
                    (owner.st_uid == 0 || fchownat(folder, path.filename().c_str(), owner.st_uid,
                                                   owner.st_gid, AT_SYMLINK_NOFOLLOW) == 0);
  absl::Status status = done ? absl::OkStatus() : UnwritableFolder(path);
  if (folder >= 0) close(folder);
  return status;
}

// POSIX defines the offsets of the fields, with its command pax.
std::string TarHeader(const std::string& path, const CredentialFile& file, int64_t now_seconds) {
  std::string header(kTarBlockBytes, '\0');
  const auto put = [&header](size_t at, const std::string& text) {
    header.replace(at, text.size(), text);
  };
  put(0, path);
  put(100, absl::StrFormat("%07o", ModeOfFile(file)));
  put(108, "0000000");  // These two are the owner and the group.
  put(116, "0000000");
  put(124, absl::StrFormat("%011o", file.content.size()));
  put(136, absl::StrFormat("%011o", now_seconds));
  put(148, "        0");  // The checksum counts as blanks, and the type is that of a regular file.
  put(257, "ustar");
  put(263, "00");
  uint32_t checksum = 0;
  for (const char byte : header) checksum += static_cast<uint8_t>(byte);
  put(148, absl::StrFormat("%06o", checksum) + '\0');
  return header;
}

}  // namespace

absl::Status PrepareCredentialFolder(const std::string& folder) {
  std::filesystem::path made;
  for (const std::filesystem::path& part : std::filesystem::path(folder)) {
    made /= part;
    if (access(made.c_str(), F_OK) == 0) continue;
    if (mkdir(made.c_str(), 0755) != 0) return UnwritableFolder(made);
    if (absl::Status given = GiveToOwnerOfFolder(made); !given.ok()) return given;
  }
  std::string trial = folder + "/.XXXXXX";
  const int descriptor = mkstemp(trial.data());
  if (descriptor < 0) return UnwritableFolder(folder);
  close(descriptor);
  unlink(trial.c_str());
  return absl::OkStatus();
}

absl::Status WriteCredentialFiles(const std::string& folder, const CredentialFiles& files) {
  for (const CredentialFile& file : files) {
    const std::string path = absl::StrCat(folder, "/", file.name);
    const bool is_new = access(path.c_str(), F_OK) != 0;
    absl::Status status = api::ReplaceFile(path, file.content, ModeOfFile(file));
    if (status.ok() && is_new) status = GiveToOwnerOfFolder(path);
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

std::string CredentialArchive(const std::string& folder, const CredentialFiles& files,
                              int64_t now_seconds) {
  std::string archive;
  for (const CredentialFile& file : files) {
    absl::StrAppend(&archive, TarHeader(absl::StrCat(folder, "/", file.name), file, now_seconds),
                    file.content);
    archive.append((kTarBlockBytes - archive.size() % kTarBlockBytes) % kTarBlockBytes, '\0');
  }
  archive.append(2 * kTarBlockBytes, '\0');
  return archive;
}

bool IsKubernetesSecretName(const std::string& user) {
  for (const absl::string_view label : absl::StrSplit(user, '.')) {
    if (label.empty() || label.front() == '-' || label.back() == '-') return false;
  }
  return !absl::StrContains(user, '_');
}

Printout CredentialSecret(const std::string& name, const CredentialFiles& files) {
  const char* type = "Opaque";
  Json data = Json::object();
  std::string lines;
  for (const CredentialFile& file : files) {
    if (file.name == api::kKeyFile) type = "kubernetes.io/tls";
    const std::string encoded = absl::Base64Escape(file.content);
    data[file.name] = encoded;
    absl::StrAppend(&lines, "  ", file.name, ": ", encoded, "\n");
  }
  Printout secret;
  secret.json = {{"apiVersion", "v1"},
                 {"kind", "Secret"},
                 {"metadata", {{"name", name}}},
                 {"type", type},
                 {"data", data}};
  secret.text = absl::StrCat("apiVersion: v1\nkind: Secret\nmetadata:\n  name: \"", name,
                             "\"\ntype: ", type, "\ndata:\n", lines);
  return secret;
}

}  // namespace rasputin::client
