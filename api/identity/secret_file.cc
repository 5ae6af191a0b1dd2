// See secret_file.h.

#include "api/identity/secret_file.h"

#include <fcntl.h>
#include <pwd.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <system_error>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "api/base/files/durable_file.h"
#include "api/identity/file_permissions.h"
#include "api/identity/token.h"
#include "api/text/decoding.h"

namespace rasputin::api {
namespace {

template <typename... Parts>
absl::Status UnusableSecret(const Parts&... parts) {
  return absl::FailedPreconditionError(absl::StrCat(parts...));
}

std::string OwnUserName() {
  passwd entry;
  passwd* found = nullptr;
  char buffer[4096];
  getpwuid_r(geteuid(), &entry, buffer, sizeof(buffer), &found);
  return found != nullptr ? found->pw_name : absl::StrCat(geteuid());
}

absl::Status ReadError(const std::string& path, int error) {
  struct stat info;
  if (error == ENOENT && lstat(path.c_str(), &info) == 0) {
    // This is not NOT_FOUND, or a broken client-ca.crt would make a node trust ca.crt instead.
    return UnusableSecret(path, " is a link that leads nowhere; restore its target");
  }
  if (error == ENOENT || error == ENOTDIR) {
    return absl::NotFoundError(absl::StrCat(path, " does not exist; check the path"));
  }
  if (error == EACCES) {
    const std::string user = OwnUserName();
    const std::string remedy =
        stat(path.c_str(), &info) == 0
            ? absl::StrCat("run `sudo chown ", user, " ", path, "`")
            : absl::StrCat("a folder above it is closed, so run `sudo chown -R ", user, " FOLDER`");
    return UnusableSecret(path, " may not be read by the user ", user, "; ", remedy,
                          ", or set fsGroup in Kubernetes");
  }
  return UnusableSecret(path, " cannot be read (", std::generic_category().message(error),
                        "); check the path and the disk");
}

// The user is named by number, because the host of a container knows no name for it.
absl::Status WriteError(const std::string& path, int error) {
  return UnusableSecret(path, " cannot be written (", std::generic_category().message(error),
                        "); check that its folder exists, belongs to user ", geteuid(),
                        " and has room");
}

absl::Status NameIsTaken(const std::string& path) {
  return absl::AlreadyExistsError(
      absl::StrCat(path, " exists already; remove it or choose another name"));
}

absl::StatusOr<std::string> ReadOpened(int descriptor, const std::string& path, bool secret) {
  struct stat info;
  if (fstat(descriptor, &info) != 0) return ReadError(path, errno);
  if (!S_ISREG(info.st_mode)) {
    return UnusableSecret(path, " is ", S_ISDIR(info.st_mode) ? "a folder" : "a pipe or a device",
                          "; use a regular file");
  }
  if (secret && (info.st_mode & (S_IROTH | S_IWOTH)) != 0) {
    return UnusableSecret(path, " holds a secret, but everybody may ",
                          (info.st_mode & S_IROTH) != 0 ? "read" : "change", " it; run `chmod 600 ",
                          path, "`, or set defaultMode: 0440 and fsGroup in Kubernetes");
  }
  std::string content;
  while (content.size() <= kCredentialFileBytesMax) {
    char buffer[16384];
    const ssize_t count = read(descriptor, buffer, sizeof(buffer));
    if (count == 0) return content;
    if (count < 0 && errno != EINTR) return ReadError(path, errno);
    if (count > 0) content.append(buffer, static_cast<size_t>(count));
  }
  return UnusableSecret(path, " is larger than ", kCredentialFileBytesMax >> 20,
                        " MiB; see whether it is the right file");
}

// Tells whether somebody gave a token or a key in the place of a path.
bool HoldsSecret(absl::string_view path) {
  const size_t token = path.rfind("rsp_");
  return absl::StrContains(path, "PRIVATE KEY-----") ||
         (token != path.npos && IsTokenId(path.substr(token + 4, 16)) &&
          absl::StartsWith(path.substr(token + 20), "_"));
}

absl::StatusOr<std::string> Read(const std::string& path, bool secret) {
  const int descriptor = open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
  if (descriptor < 0) {
    if (!HoldsSecret(path)) return ReadError(path, errno);
    return absl::InvalidArgumentError(
        "a secret was given in the place of a path; put it into a file and name that file");
  }
  absl::StatusOr<std::string> content = ReadOpened(descriptor, path, secret);
  close(descriptor);
  return content;
}

// Returns 0 or the errno of the first failure.
int FillAndClose(int descriptor, absl::string_view content, mode_t mode) {
  if (fchmod(descriptor, mode) == 0) return api::WriteSyncAndClose(descriptor, content);
  const int error = errno;
  close(descriptor);
  return error;
}

// Makes the name of a file durable, where the file system allows that. It returns 0 or an errno.
int SyncName(const std::string& path) {
  const int error = SyncFolderOf(path);
  return error == EACCES || error == EINVAL ? 0 : error;
}

}  // namespace

absl::StatusOr<std::string> ReadPublicFile(const std::string& path) {
  return Read(path, /*secret=*/false);
}

absl::StatusOr<std::string> ReadSecretFile(const std::string& path) {
  return Read(path, /*secret=*/true);
}

absl::StatusOr<std::string> ReadTokenFile(const std::string& path) {
  const absl::StatusOr<std::string> bytes = ReadSecretFile(path);
  if (!bytes.ok()) return bytes.status();
  const absl::StatusOr<std::string> decoded = api::DecodeText(*bytes);
  if (!decoded.ok())
    return absl::InvalidArgumentError(absl::StrCat(path, " ", decoded.status().message()));
  const std::string text = absl::AsciiStrToLower(*decoded);
  absl::string_view token = absl::StripAsciiWhitespace(text);
  for (const char* quote : {"\"", "'"})
    token = absl::StripSuffix(absl::StripPrefix(token, quote), quote);
  absl::ConsumePrefix(&token, "bearer ");
  if (ParseToken(token)) return std::string(token);
  const char* fault = "holds no token";
  if (token.empty()) fault = "is empty";
  if (absl::StrContains(token, "rsp_")) fault = "holds a damaged token, or other text beside it";
  if (absl::StartsWith(token, "cnnwx")) fault = "is wrapped in base64";  // This was "rsp_".
  return absl::InvalidArgumentError(absl::StrCat(
      path, " ", fault,
      "; it must hold only rsp_ID_SECRET, as `rasputin token create --out` writes it"));
}

absl::Status WriteSecretFile(const std::string& path, absl::string_view content) {
  const int descriptor = open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (descriptor < 0 && errno == EEXIST) return NameIsTaken(path);
  if (descriptor < 0) return WriteError(path, errno);
  int error = FillAndClose(descriptor, content, 0600);
  if (error == 0) error = SyncName(path);
  if (error == 0) return absl::OkStatus();
  unlink(path.c_str());
  return WriteError(path, error);
}

absl::Status PublishNewFile(const std::string& path, absl::string_view content, uint32_t mode) {
  // The folder of a file that exists need not be writable.
  if (struct stat info = {}; lstat(path.c_str(), &info) == 0) return NameIsTaken(path);
  std::string temporary = path + ".XXXXXX";
  const int descriptor = mkostemp(temporary.data(), O_CLOEXEC);
  if (descriptor < 0) return WriteError(path, errno);
  int error = FillAndClose(descriptor, content, mode);
  constexpr unsigned kNoReplace = 1;
  // Some file systems have no hard links, and others cannot rename without replacing.
  if (error == 0 && link(temporary.c_str(), path.c_str()) != 0 &&
      (errno == EEXIST || syscall(SYS_renameat2, AT_FDCWD, temporary.c_str(), AT_FDCWD,
                                  path.c_str(), kNoReplace) != 0)) {
    error = errno;
  }
  unlink(temporary.c_str());
  if (error == EEXIST) return NameIsTaken(path);
  if (error == 0) error = SyncName(path);
  return error == 0 ? absl::OkStatus() : WriteError(path, error);
}

absl::Status ReplaceFile(const std::string& path, absl::string_view content, uint32_t mode) {
  std::string temporary = path + ".XXXXXX";
  const int descriptor = mkostemp(temporary.data(), O_CLOEXEC);
  if (descriptor < 0) return WriteError(path, errno);
  // A secret takes no mode from a file that everybody could use.
  const int old = open(path.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC);
  struct stat kept = {};
  if (CopyOwnerAndPermissions(old, descriptor) && fstat(descriptor, &kept) == 0 &&
      (kept.st_mode & S_IRWXO & ~mode) == 0)
    mode = kept.st_mode & 0777;
  if (old >= 0) close(old);
  int error = FillAndClose(descriptor, content, mode);
  if (error == 0 && std::rename(temporary.c_str(), path.c_str()) != 0) error = errno;
  if (error != 0) unlink(temporary.c_str());
  if (error == 0) error = SyncName(path);
  return error == 0 ? absl::OkStatus() : WriteError(path, error);
}

}  // namespace rasputin::api
