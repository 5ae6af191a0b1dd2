// See node_directories.h.

#include "server/node/recovery/node_directories.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <fstream>
#include <set>

#include "absl/strings/str_cat.h"
#include "api/nodes/node_groups.h"
#include "api/nodes/store_folders.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "server/node/storage/node_folders.h"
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

void AddStoreDirectory(const std::string& directory, std::vector<std::string>* directories) {
  const auto is_same = [&](const auto& one) { return RealPath(one) == RealPath(directory); };
  if (std::ranges::none_of(*directories, is_same)) directories->push_back(directory);
}

// Returns `storage_dir` and those of its folders store-K and of `further` that have a store.
std::vector<std::string> ListStoreDirectories(const std::string& storage_dir,
                                              std::vector<std::string> further) {
  for (const auto& [number, path] : api::FindStoreFolders(storage_dir)) further.push_back(path);
  std::vector<std::string> directories = {storage_dir};
  for (const std::string& candidate : further) {
    if (MayHoldStore(candidate)) AddStoreDirectory(candidate, &directories);
  }
  return directories;
}

absl::Status CheckLinksStayWithin(const std::vector<std::string>& stores,
                                  const std::vector<std::string>& given) {
  for (const std::string& folder : ListStoreFolders(stores)) {
    const auto contains = [&folder](const std::string& one) { return LiesWithin(folder, one); };
    if (std::ranges::any_of(given, contains)) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        folder, " leads to ", RealPath(folder),
        ", which you have not named: if this is a copy of the node, copy that folder too, and "
        "correct the link; then add a --storage-dir for the link's target; nothing was changed"));
  }
  return absl::OkStatus();
}

absl::Status CheckNoDiskIsLeftOut(const std::vector<std::string>& stores) {
  for (const std::string& disk : ReadStoreDirs(stores[0])) {
    if (!MayHoldStore(disk) || IsAmongStores(disk, stores)) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        "the node has another store in ", disk,
        ": add a further --storage-dir with that directory, or with its copy if you work on a copy "
        "of the node; nothing was changed"));
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::vector<std::string>> ChooseStoreDirectories(
    const std::vector<std::string>& given) {
  std::vector<std::string> stores = ListStoreDirectories(given[0], given);
  const std::vector<std::string> folders = ListStoreFolders(stores);
  // The command reports a directory that is empty or mistyped.
  for (const std::string& one : given) {
    const auto is_within = [&one](const std::string& folder) { return LiesWithin(folder, one); };
    if (std::ranges::none_of(folders, is_within)) AddStoreDirectory(one, &stores);
  }
  absl::Status status = CheckLinksStayWithin(stores, given);
  status.Update(CheckNoDiskIsLeftOut(stores));
  if (!status.ok()) return status;
  return stores;
}

std::set<uint64_t> ListPresentStores(const std::string& storage_dir) {
  std::set<uint64_t> stores;
  for (const std::string& directory :
       ListStoreDirectories(storage_dir, ReadStoreDirs(storage_dir))) {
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
