// Gives a test a LocalStore in a fresh temporary directory.
//
// The manifest and the markers are real files, while opening the store is only counted. Nothing
// here is thread-safe.

#ifndef RASPUTIN_SERVER_NODE_STORAGE_TESTING_TEMP_STORE_H_
#define RASPUTIN_SERVER_NODE_STORAGE_TESTING_TEMP_STORE_H_

#include <glog/logging.h>

#include <cstdint>
#include <cstdlib>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "range/types/formats.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "server/node/storage/local_store.h"

namespace rasputin::server {

inline constexpr uint64_t kTestCluster = 77;

inline std::string MakeTempDir() {
  std::string path = ::testing::TempDir() + "/store-XXXXXX";
  CHECK(mkdtemp(path.data()) != nullptr) << path;
  return path;
}

// Returns a manifest of kTestCluster, whose founding stores 1 to 3 are at "n1:1" to "n3:1".
inline storage::v1::StoreManifest TestManifest(uint64_t store_id = 1) {
  storage::v1::StoreManifest manifest;
  manifest.set_cluster_id(kTestCluster);
  manifest.set_store_id(store_id);
  manifest.mutable_bootstrap()->set_cluster_id(kTestCluster);
  manifest.mutable_bootstrap()->set_cluster_version(range::kNewestClusterVersion);
  for (uint64_t id = 1; id <= 3; ++id) {
    auto* store = manifest.mutable_bootstrap()->add_stores();
    store->set_store_id(id);
    store->set_peer_address(absl::StrCat("n", id, ":1"));
  }
  return manifest;
}

struct TempStore {
  TempStore() { Restart(); }

  // Replaces `store` as a new process would, and returns what that finds in the directory.
  LocalStore::Contents Restart() {
    LocalStore::Ports ports;
    ports.open = [this](const auto&, auto*) { return open_result; };
    ports.opened = [this](const auto&) { ++times_opened; };
    ports.new_join_token = [] { return uint64_t{1234}; };
    store = std::make_unique<LocalStore>(path, ports);
    times_opened = 0;
    CHECK(store->Lock().ok());
    LocalStore::Contents found = store->Inspect().value();
    CHECK(store->Publish(found.manifest, absl::OkStatus).ok());
    return found;
  }

  const std::string path = MakeTempDir();
  absl::Status open_result;
  int times_opened = 0;
  std::unique_ptr<LocalStore> store;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_STORAGE_TESTING_TEMP_STORE_H_
