// See store_layout.h.

#include "server/node/supervisor/store_layout.h"

#include <string.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <map>
#include <optional>
#include <sstream>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/base/files/durable_file.h"
#include "range/startup/manifest.h"
#include "server/node/storage/node_folders.h"

namespace rasputin::server {
namespace {

constexpr char kStoreDirsFile[] = "/STORE_DIRS";
constexpr int kPortMax = 65535;

// Returns as much as can be read. An iterator over the file would end the process at an error.
std::optional<std::string> ReadableContent(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  if (!file.good()) return std::nullopt;
  std::ostringstream content;
  content << file.rdbuf();
  return content.str();
}

std::string FolderOfStore(const Flags& node, uint32_t number) {
  return absl::StrCat(node.storage_dir, "/store-", number);
}

std::string DirOfStore(const Flags& node, uint32_t number) {
  if (number == 1) return node.storage_dir;
  return number - 2 < node.store_dirs.size() ? node.store_dirs[number - 2]
                                             : FolderOfStore(node, number);
}

std::vector<std::string> DirsOfStores(const std::vector<Flags>& stores) {
  std::vector<std::string> directories;
  for (const Flags& store : stores) directories.push_back(store.storage_dir);
  return directories;
}

absl::Status CheckDirs(const Flags& node, const std::vector<Flags>& stores) {
  std::map<std::string, uint32_t> used;
  for (const Flags& store : stores) {
    const auto [other, is_new] = used.emplace(RealPath(store.storage_dir), store.place.number);
    if (is_new) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("the stores number ", other->second, " and ", store.place.number,
                     " would share ", store.storage_dir, ": give each its own in --store-dirs"));
  }
  std::vector<std::string> former = ReadStoreDirs(node.storage_dir);
  // A copy of the node has copies of the stores that its file lists.
  if (!FindOriginal(node.storage_dir).empty()) {
    std::erase_if(former,
                  [&](const auto& one) { return IsAmongStores(one, DirsOfStores(stores)); });
  }
  for (uint32_t number = 2; number <= kStoresMax; ++number) {
    former.push_back(FolderOfStore(node, number));
  }
  for (const std::string& directory : former) {
    if (!HoldsStore(directory) || used.contains(RealPath(directory))) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        directory,
        " holds a store of this node, which --store-dirs would leave out: name it there, and "
        "lower --stores to give it up; if it is a copy, or was decommissioned, move it away; if "
        "--storage-dir is a copy, name a copy of it instead, also in the file STORE_DIRS"));
  }
  return absl::OkStatus();
}

absl::Status CheckSingleNode(const Flags& node, const std::vector<Flags>& stores) {
  if (!node.single_node || HoldsStore(node.storage_dir)) return absl::OkStatus();
  for (const Flags& store : stores) {
    if (!HoldsStore(store.storage_dir)) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        "--storage-dir ", node.storage_dir,
        " is empty, so this node would make a new cluster, but ", store.storage_dir,
        " holds a store of the old one: mount the first disk, or move the other stores away"));
  }
  return absl::OkStatus();
}

// The stores have not been locked yet, so this only reads. Each store reports damage itself.
absl::Status CheckOneCluster(const std::vector<Flags>& stores) {
  const Flags* first = nullptr;
  uint64_t cluster = 0;
  for (const Flags& store : stores) {
    const auto bytes = ReadableContent(store.storage_dir + "/log/MANIFEST");
    storage::v1::StoreManifest manifest;
    if (!bytes || !range::ParseManifest(*bytes, &manifest)) continue;
    if (first == nullptr) {
      first = &store;
      cluster = manifest.cluster_id();
    }
    if (manifest.cluster_id() == cluster) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        first->storage_dir, " holds a store of cluster ", cluster, ", but ", store.storage_dir,
        " one of cluster ", manifest.cluster_id(),
        ": check the mounts and --store-dirs, or move the store of the other cluster away"));
  }
  return absl::OkStatus();
}

absl::Status CheckPorts(const Flags& node, const std::vector<Flags>& stores) {
  std::map<int, std::string> used = {{node.http_port, "--http-port"}};
  for (int port = node.etcd_port_first; port != 0 && port <= node.etcd_port_last; ++port) {
    used[port] = "--etcd-ports";
  }
  for (const Flags& store : stores) {
    for (const auto& [port, flag] :
         {std::pair(store.peer_port, "--peer-port"), std::pair(store.cli_port, "--cli-port")}) {
      const auto [other, is_new] = used.emplace(port, flag);
      if (is_new && port <= kPortMax) continue;
      return absl::InvalidArgumentError(
          absl::StrCat("each store takes the next port after ", flag, ", and store number ",
                       store.place.number, " would get ", port, ", which ",
                       is_new ? "is too high" : "belongs to " + other->second, ": change ", flag));
    }
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::vector<Flags>> LayOutStores(const Flags& node) {
  const bool has_had_more = access((node.storage_dir + kStoreDirsFile).c_str(), F_OK) == 0;
  if (node.stores == 1 && node.store_dirs.empty() && !has_had_more) {
    const absl::Status own = CheckSharesNothingWithOriginal({node.storage_dir});
    if (!own.ok()) return own;
    return std::vector{node};
  }
  std::vector<uint32_t> numbers;
  for (uint32_t number = 1; number <= kStoresMax; ++number) {
    if (number <= node.stores || HoldsStore(DirOfStore(node, number))) numbers.push_back(number);
  }
  std::vector<Flags> stores;
  for (const uint32_t number : numbers) {
    StorePlace place;
    place.number = number;
    place.count = static_cast<uint32_t>(numbers.size());
    place.is_given_up = number > node.stores;
    stores.push_back(FlagsOfStore(node, std::move(place), DirOfStore(node, number)));
  }
  absl::Status status = CheckSharesNothingWithOriginal(DirsOfStores(stores));
  if (status.ok()) status = CheckDirs(node, stores);
  if (status.ok()) status = CheckSingleNode(node, stores);
  if (status.ok()) status = CheckOneCluster(stores);
  if (status.ok()) status = CheckPorts(node, stores);
  if (!status.ok()) return status;
  return stores.size() == 1 ? std::vector{node} : stores;
}

absl::Status RecordStoreDirs(const Flags& node) {
  std::string lines;
  for (const std::string& directory : node.store_dirs) {
    absl::StrAppend(&lines, RealPath(directory), "\n");
  }
  const std::string path = node.storage_dir + kStoreDirsFile;
  // A full disk must not keep a node from starting as it did before.
  if (ReadableContent(path) == lines) return RecordOrigin(node.storage_dir);
  std::error_code made;
  const bool is_new = std::filesystem::create_directories(node.storage_dir, made);
  int error = made ? made.value() : api::ReplaceFileDurably(path, lines);
  if (error == 0 && is_new) error = api::SyncFolder(node.storage_dir + "/..");
  if (error == 0) return RecordOrigin(node.storage_dir);
  return absl::InternalError(absl::StrCat("cannot write ", path, ": ", strerror(error)));
}

bool HoldsStore(const std::string& directory) {
  const auto names = {"/log/MANIFEST", "/DAMAGED", "/REPLACES", "/REMOVED"};
  return std::any_of(names.begin(), names.end(), [&directory](const char* name) {
    return access((directory + name).c_str(), F_OK) == 0;
  });
}

}  // namespace rasputin::server
