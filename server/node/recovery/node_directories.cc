// See node_directories.h.

#include "server/node/recovery/node_directories.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <set>
#include <system_error>

#include "api/nodes/node_groups.h"
#include "api/nodes/store_folders.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "server/node/storage/quarantine.h"

namespace rasputin::server {
namespace {

// A directory that cannot be read may hold a store too.
bool MayHoldStore(const std::string& directory) {
  for (const char* name : {"/log/MANIFEST", "/DAMAGED"}) {
    if (access((directory + name).c_str(), F_OK) == 0 || (errno != ENOENT && errno != ENOTDIR)) {
      return true;
    }
  }
  return false;
}

}  // namespace

std::vector<std::string> ListStoreDirectories(const std::string& storage_dir) {
  std::vector<std::string> candidates;
  std::ifstream recorded(storage_dir + "/STORE_DIRS");
  for (std::string line; std::getline(recorded, line);) candidates.push_back(line);
  for (const auto& [number, path] : api::FindStoreFolders(storage_dir)) candidates.push_back(path);
  std::vector<std::string> directories = {storage_dir};
  for (const std::string& candidate : candidates) {
    const auto is_same = [&candidate](const std::string& known) {
      std::error_code error;
      return std::filesystem::equivalent(known, candidate, error);
    };
    if (MayHoldStore(candidate) && std::none_of(directories.begin(), directories.end(), is_same)) {
      directories.push_back(candidate);
    }
  }
  return directories;
}

std::set<uint64_t> ListPresentStores(const std::string& storage_dir) {
  std::set<uint64_t> stores;
  for (const std::string& directory : ListStoreDirectories(storage_dir)) {
    stores.insert(StoreOfSegments(directory + "/log"));
    const auto replacement = Quarantine(directory).ReadReplacement().value_or(std::nullopt);
    if (replacement.has_value())
      stores.insert(replacement->stores.begin(), replacement->stores.end());
  }
  return stores;
}

bool HasAllListedStores(const std::string& storage_dir) {
  storage::v1::StoreBook book;
  std::ifstream file(storage_dir + "/STORES", std::ios::binary);
  if (!book.ParseFromIstream(&file)) return false;
  const std::set<uint64_t> present = ListPresentStores(storage_dir);
  const auto is_present = [&present](const auto* store) {
    return present.contains(store->store_id());
  };
  for (const auto& node : api::GroupByNode(book.stores())) {
    if (std::any_of(node.begin(), node.end(), is_present))
      return std::all_of(node.begin(), node.end(), is_present);
  }
  return false;
}

size_t CountListedStoresOfNode(const StorageDir& directory) {
  storage::v1::StoreBook book;
  if (!book.ParseFromString(directory.ReadStores())) return 1;
  const uint64_t own = StoreOfSegments(directory.log_path());
  for (const auto& node : api::GroupByNode(book.stores())) {
    if (node[0]->store_id() != own || api::StoreNumberOf(*node[0]) != 1) continue;
    // A store and the one that it replaces have the same directory.
    std::set<uint32_t> numbers;
    for (const auto* store : node) numbers.insert(api::StoreNumberOf(*store));
    return numbers.size();
  }
  return 1;
}

}  // namespace rasputin::server
