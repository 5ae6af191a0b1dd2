// Implements keyspace_files.h.

#include "server/net/tls/keyspace_files.h"

#include <filesystem>
#include <initializer_list>
#include <system_error>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "api/identity/pem.h"
#include "api/identity/secret_file.h"

namespace rasputin::server {
namespace {

using OptionalFile = std::optional<KeyspaceFiles::File>;

// In the place of a file of authorities, this word says that the port asks for no certificate.
constexpr char kNoKeyspaceAuthority[] = "none";

// Reads the file at `named`, which must exist. Without that, it reads the first of `names` that the
// folder has. Even a key may be open to everybody, since Kubernetes mounts secrets so by default.
absl::StatusOr<OptionalFile> ReadFirstFile(const std::string& named, const std::string& folder,
                                           std::initializer_list<const char*> names) {
  if (named.empty() && folder.empty()) return OptionalFile();
  for (const char* name : names) {
    const std::string path =
        named.empty() ? absl::StrCat(absl::StripSuffix(folder, "/"), "/", name) : named;
    absl::StatusOr<std::string> bytes = api::ReadPublicFile(path);
    if (bytes.ok()) return OptionalFile(KeyspaceFiles::File{path, *std::move(bytes)});
    if (!named.empty() || !absl::IsNotFound(bytes.status())) return bytes.status();
  }
  return OptionalFile();
}

// A list under another name than ca.crl would let its holders in without a word.
absl::Status CheckNoListIsOverlooked(const std::string& folder) {
  std::error_code error;
  for (std::filesystem::directory_iterator file(folder, error), end; !error && file != end;
       file.increment(error)) {
    const std::string path = file->path();
    if (std::error_code ignored; !file->is_regular_file(ignored)) continue;
    if (!api::ParseRevocations(api::ReadPublicFile(path).value_or("")).ok()) continue;
    return absl::FailedPreconditionError(
        absl::StrCat(path,
                     " revokes certificates, but the port would not use it; rename it to ca.crl, "
                     "name it with KEYSPACE:crl=FILE, or move it away"));
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<KeyspaceFiles> ReadKeyspaceFiles(const KeyspaceTlsPaths& paths) {
  const bool admits_all = paths.authorities == kNoKeyspaceAuthority;
  const absl::StatusOr<OptionalFile> found[] = {
      ReadFirstFile(paths.certificate, paths.folder, {"server.crt", "tls.crt"}),
      ReadFirstFile(paths.key, paths.folder, {"server.key", "tls.key"}),
      admits_all ? OptionalFile() : ReadFirstFile(paths.authorities, paths.folder, {"ca.crt"}),
      ReadFirstFile(paths.revocations, paths.folder, {"ca.crl"})};
  for (const absl::StatusOr<OptionalFile>& file : found) {
    if (!file.ok()) return file.status();
  }
  const auto& [certificate, key, authorities, revocations] = found;
  if (!certificate->has_value() || !key->has_value()) {
    return absl::NotFoundError(absl::StrCat(
        "there is no folder ", paths.folder, " with ",
        certificate->has_value() ? "server.key or tls.key" : "server.crt or tls.crt",
        "; check the path, or name the files with KEYSPACE:cert=FILE and KEYSPACE:key=FILE"));
  }
  if (!authorities->has_value() && !admits_all) {
    return absl::NotFoundError(
        "the port has no authority for the certificates of its clients; add ca.crt to its folder, "
        "name the file with KEYSPACE:ca=FILE, or ask for no certificate with KEYSPACE:ca=none");
  }
  if (!admits_all && !revocations->has_value()) {
    if (absl::Status all = CheckNoListIsOverlooked(paths.folder); !all.ok()) return all;
  }
  return KeyspaceFiles{**certificate, **key, *authorities, *revocations};
}

}  // namespace rasputin::server
