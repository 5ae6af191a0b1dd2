// See store_files.h.

#include "server/node/storage/store_files.h"

#include <glog/logging.h>
#include <re2/re2.h>

#include <filesystem>
#include <system_error>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"

namespace rasputin::server {

bool IsStoreFile(const std::string& folder, const std::string& name) {
  static const LazyRE2 kOfLog = {
      R"((APPLYING|ASYNC|CLOCK|CRASHES|HOLD|MANIFEST|NEWEST|OWNER|RELEASE|)"
      R"((segment|spare)-[0-9a-f]{16})(\.new|\.unfinished)?|spare\.unfinished)"};
  static const LazyRE2 kOfState = {
      R"((CURRENT|FORMAT|IDENTITY|LOCK|LOG|OWNER|(MANIFEST|OPTIONS|SYNCED)-\d+))"
      R"((\.new|\.old(\.\d+)?|\.dbtmp)?|\d{6,}\.(sst|log|dbtmp)(\.trash)?|staged|bulk(\.probe)?)"};
  static const LazyRE2 kOfBlobs = {R"(OWNER(\.new)?|RESERVE|\d+)"};
  if (folder.ends_with("/log")) return RE2::FullMatch(name, *kOfLog);
  if (folder.ends_with("/state")) return RE2::FullMatch(name, *kOfState);
  CHECK(folder.ends_with("/state/bulk")) << folder;
  return RE2::FullMatch(name, *kOfBlobs);
}

bool OutlivesStore(const std::string& name) {
  return name == "lost+found" || name.starts_with("quarantined");
}

absl::Status CheckStateIsUnshared(const std::string& storage_dir) {
  const std::string folder = storage_dir + "/state";
  std::error_code error;
  std::filesystem::directory_iterator it(folder, error);
  for (; !error && it != std::filesystem::directory_iterator(); it.increment(error)) {
    const std::string name = it->path().filename().string();
    if (IsStoreFile(folder, name) || OutlivesStore(name)) continue;
    return absl::FailedPreconditionError(
        absl::StrCat(folder, "/", absl::CEscape(name),
                     " is no file of a store, and a new store needs an empty folder: move it away, "
                     "and restart the node"));
  }
  return absl::OkStatus();
}

}  // namespace rasputin::server
