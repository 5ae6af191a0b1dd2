// Lets a new file take the place of an old one, without a change of who may use it.
//
// The function is thread-safe.

#ifndef RASPUTIN_API_IDENTITY_FILE_PERMISSIONS_H_
#define RASPUTIN_API_IDENTITY_FILE_PERMISSIONS_H_

#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <cerrno>
#include <cstddef>
#include <cstring>
#include <string>

namespace rasputin::api {

// Copies the owner, the group, the mode and the extended attributes, such as an access list, and
// returns whether it could. `from` may have been opened with O_PATH.
inline bool CopyOwnerAndPermissions(int from, int to) {
  constexpr size_t kAttributeBytesMax = 64 << 10;
  struct stat old = {};
  if (fstat(from, &old) != 0 || !S_ISREG(old.st_mode)) return false;
  fremovexattr(to, "system.posix_acl_access");  // The folder may have given it one.
  const std::string path = "/proc/self/fd/" + std::to_string(from);
  std::string names(kAttributeBytesMax, '\0');
  std::string value(kAttributeBytesMax, '\0');
  const ssize_t size = listxattr(path.c_str(), names.data(), names.size());
  if (size < 0 && errno != ENOTSUP) return false;
  for (const char* name = names.data(); name < names.data() + size; name += strlen(name) + 1) {
    const ssize_t bytes = getxattr(path.c_str(), name, value.data(), value.size());
    if (bytes < 0 || fsetxattr(to, name, value.data(), static_cast<size_t>(bytes), 0) != 0)
      return false;
  }
  return fchown(to, old.st_uid, old.st_gid) == 0 && fchmod(to, old.st_mode & 0777) == 0;
}

}  // namespace rasputin::api

#endif  // RASPUTIN_API_IDENTITY_FILE_PERMISSIONS_H_
