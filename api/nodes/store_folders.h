// Finds the folders `store-2`, `store-3`, ... in which a node keeps its further stores by default.
//
// The function reads the directory, and is thread-safe.

#ifndef RASPUTIN_API_NODES_STORE_FOLDERS_H_
#define RASPUTIN_API_NODES_STORE_FOLDERS_H_

#include <dirent.h>

#include <cstdint>
#include <map>
#include <string>

#include "absl/strings/numbers.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"

namespace rasputin::api {

// Returns the paths by the numbers of their stores, and nothing if `storage_dir` cannot be read.
inline std::map<uint32_t, std::string> FindStoreFolders(const std::string& storage_dir) {
  std::map<uint32_t, std::string> folders;
  DIR* const directory = opendir(storage_dir.c_str());
  if (directory == nullptr) return folders;
  while (const dirent* entry = readdir(directory)) {
    absl::string_view name = entry->d_name;
    uint32_t number = 0;
    if (absl::ConsumePrefix(&name, "store-") && absl::SimpleAtoi(name, &number) && number > 1 &&
        name == std::to_string(number)) {
      folders[number] = storage_dir + "/" + entry->d_name;
    }
  }
  closedir(directory);
  return folders;
}

}  // namespace rasputin::api

#endif  // RASPUTIN_API_NODES_STORE_FOLDERS_H_
