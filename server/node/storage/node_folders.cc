// See node_folders.h.

#include "server/node/storage/node_folders.h"

#include <string.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <system_error>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "api/base/files/durable_file.h"
#include "api/nodes/store_folders.h"
#include "server/node/storage/quarantine.h"

namespace rasputin::server {
namespace {

constexpr char kOriginFile[] = "/ORIGIN";

std::string ReadOrigin(const std::string& storage_dir) {
  std::ifstream file(storage_dir + kOriginFile);
  std::string origin;
  std::getline(file, origin);
  return origin;
}

// Unlike RealPath, this also sees through a bind mount.
bool AreOneFolder(const std::string& one, const std::string& other) {
  std::error_code error;
  return std::filesystem::equivalent(one, other, error);
}

std::vector<std::string> ListRecordedFolders(const std::string& storage_dir) {
  std::vector<std::string> stores = ReadStoreDirs(storage_dir);
  stores.push_back(storage_dir);
  for (const auto& [number, path] : api::FindStoreFolders(storage_dir)) stores.push_back(path);
  return ListStoreFolders(stores);
}

}  // namespace

std::string RealPath(const std::string& directory) {
  std::error_code error;
  const std::filesystem::path absolute = std::filesystem::absolute(directory, error) / "";
  const std::filesystem::path canonical = std::filesystem::weakly_canonical(absolute, error);
  return ((error ? absolute.lexically_normal() : canonical) / "").parent_path().string();
}

bool LiesWithin(const std::string& folder, const std::string& directory) {
  return absl::StartsWith(RealPath(folder) + "/", RealPath(directory) + "/");
}

std::vector<std::string> ReadStoreDirs(const std::string& storage_dir) {
  std::vector<std::string> directories;
  std::ifstream recorded(storage_dir + "/STORE_DIRS");
  for (std::string line; std::getline(recorded, line);) directories.push_back(line);
  return directories;
}

std::vector<std::string> ListStoreFolders(const std::vector<std::string>& stores) {
  std::vector<std::string> folders;
  for (const std::string& store : stores) {
    for (const char* name : {"", "/log", "/state", "/state/bulk"}) folders.push_back(store + name);
  }
  return folders;
}

bool IsAmongStores(const std::string& directory, const std::vector<std::string>& stores) {
  const uint64_t id = StoreOfSegments(directory + "/log");
  return std::ranges::any_of(stores, [&](const std::string& store) {
    return AreOneFolder(store, directory) || (id != 0 && StoreOfSegments(store + "/log") == id);
  });
}

std::string FindOriginal(const std::string& storage_dir) {
  const std::string origin = ReadOrigin(storage_dir);
  if (origin.empty() || AreOneFolder(origin, storage_dir)) return "";
  return access((origin + "/log/MANIFEST").c_str(), F_OK) == 0 ? origin : "";
}

absl::Status CheckSharesNothingWithOriginal(const std::vector<std::string>& stores) {
  const std::string original = FindOriginal(stores[0]);
  if (original.empty()) return absl::OkStatus();
  const std::vector<std::string> used = ListRecordedFolders(original);
  for (const std::string& folder : ListStoreFolders(stores)) {
    const auto is_same = [&folder](const std::string& one) { return AreOneFolder(one, folder); };
    if (std::ranges::none_of(used, is_same)) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        "--storage-dir ", stores[0], " is a copy of ", original, ", and would change its folder ",
        RealPath(folder),
        ": copy that too, and correct --store-dirs or the link; if the copy is to take the place "
        "of the original, move the original away"));
  }
  return absl::OkStatus();
}

absl::Status RecordOrigin(const std::string& storage_dir) {
  const std::string path = storage_dir + kOriginFile;
  const auto is_inside = [&](const auto& folder) { return LiesWithin(folder, storage_dir); };
  if (std::ranges::all_of(ListRecordedFolders(storage_dir), is_inside)) return absl::OkStatus();
  const std::string own = RealPath(storage_dir);
  if (ReadOrigin(storage_dir) == own) return absl::OkStatus();
  const int error = api::ReplaceFileDurably(path, own + "\n");
  if (error == 0) return absl::OkStatus();
  return absl::InternalError(absl::StrCat("cannot write ", path, ": ", strerror(error)));
}

}  // namespace rasputin::server
