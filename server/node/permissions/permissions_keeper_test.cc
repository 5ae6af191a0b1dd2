// Tests what a node enforces after restarts and faults of the file ACCESS.

#include "server/node/permissions/permissions_keeper.h"

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <functional>
#include <memory>
#include <string>
#include <thread>

#include "absl/strings/match.h"
#include "server/node/permissions/access_file.h"

namespace rasputin::server {
namespace {

namespace fs = std::filesystem;

struct Process {
  explicit Process(const Flags& flags) : keeper(flags, &holder, &registry) {}

  MetricsRegistry registry;
  PermissionsHolder holder;
  PermissionsKeeper keeper;
};

// The test's time limit ends a wait that is in vain.
void Await(const std::function<bool()>& condition) {
  while (!condition()) std::this_thread::sleep_for(std::chrono::milliseconds(1));
}

class PermissionsKeeperTest : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_NE(mkdtemp(folder_.data()), nullptr);
    Restart();
    EXPECT_EQ(node_->holder.Get(), nullptr);
    PermissionsUpdate update = Update(1);
    update.entries.resize(2);
    update.entries[0].set_key("uweb");
    update.entries[0].mutable_user()->mutable_user()->set_name("web");
    update.entries[1].set_key("kstolen");
    update.entries[1].mutable_refused()->set_key_id("stolen");
    node_->keeper.OnPermissions(update);
    AwaitConfirmed(1);
  }

  void Restart(uint64_t store_id = 1, uint64_t cluster_id = 7) {
    Flags flags;
    flags.storage_dir = folder_;
    flags.certs_dir = "certs";
    flags.permissions_age_max_seconds = 40;
    node_ = std::make_unique<Process>(flags);
    BecomeStore(store_id, cluster_id);
  }
  void BecomeStore(uint64_t store_id, uint64_t cluster_id = 7) {
    storage::v1::StoreManifest manifest;
    manifest.set_cluster_id(cluster_id);
    manifest.set_store_id(store_id);
    node_->keeper.Load(manifest);
  }
  static PermissionsUpdate Update(uint64_t revision, int64_t at_seconds = 100) {
    PermissionsUpdate update;
    update.position.set_history(5);
    update.position.set_revision(revision);
    update.read_at.wall_us = at_seconds * 1'000'000;
    return update;
  }
  void DeleteWeb() {
    PermissionsUpdate update = Update(2);
    update.entries.emplace_back().set_key("uweb");
    node_->keeper.OnPermissions(update);
  }
  void AwaitConfirmed(uint64_t revision) {
    Await([&] { return node_->keeper.Confirmed().revision() == revision; });
  }
  bool KnowsWeb() const { return node_->holder.Get()->FindUser("web") != nullptr; }
  void ExpectOnlyRefusedKeys() const {
    EXPECT_NE(node_->keeper.Trouble(), "");
    EXPECT_FALSE(KnowsWeb());
    EXPECT_TRUE(node_->holder.IsRefused("stolen"));
    EXPECT_LT(node_->holder.confirmed_at_seconds(), 0);
    EXPECT_EQ(node_->keeper.Confirmed().revision(), 0u);
  }

  std::string folder_ = ::testing::TempDir() + "/rightsXXXXXX";
  std::unique_ptr<Process> node_;
};

// etcd did not load its permissions at a restart (its issue 14355).
TEST_F(PermissionsKeeperTest, ARestartKeepsThePermissionsAndTheirAge) {
  EXPECT_EQ(fs::status(folder_ + "/ACCESS").permissions(),
            fs::perms::owner_read | fs::perms::owner_write);
  Restart();
  EXPECT_TRUE(KnowsWeb());
  EXPECT_EQ(node_->keeper.Trouble(), "");
  EXPECT_EQ(node_->holder.confirmed_at_seconds(), 100);
  EXPECT_TRUE(absl::StrContains(node_->registry.Render(), "rasputin_rights_revision 1\n"));
  DeleteWeb();
  AwaitConfirmed(2);
  Restart();
  EXPECT_FALSE(KnowsWeb());
  EXPECT_TRUE(node_->holder.IsRefused("stolen"));
}

TEST_F(PermissionsKeeperTest, AnUnchangedCopyIsNotBuiltAgainButItsTimeIsSaved) {
  node_->keeper.OnPermissions(Update(1, 110));
  Await([&] { return ReadAccessFile(folder_)->file.read_at_us() == 110'000'000; });
  EXPECT_EQ(node_->holder.generation(), 1u);
}

TEST_F(PermissionsKeeperTest, ATimeInTheFutureCountsAsVeryOld) {
  node_->keeper.OnPermissions(Update(2, 100'000'000'000));
  AwaitConfirmed(2);
  Restart();
  EXPECT_EQ(node_->holder.confirmed_at_seconds(), 0);
}

TEST_F(PermissionsKeeperTest, ADamagedFileGivesNoPermissionsAndIsReplaced) {
  const std::string path = folder_ + "/ACCESS";
  const auto flip = [&](std::streamoff at) {
    std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
    const int byte = file.seekg(at).get();
    file.seekp(at).put(static_cast<char>(byte ^ 1));
  };
  for (auto at = static_cast<std::streamoff>(fs::file_size(path)); at-- > 0;) {
    flip(at);
    EXPECT_FALSE(ReadAccessFile(folder_).ok()) << at;
    flip(at);
  }
  fs::resize_file(path, 2);
  Restart();
  EXPECT_FALSE(KnowsWeb());
  EXPECT_LT(node_->holder.confirmed_at_seconds(), 0);
  node_->keeper.OnPermissions(PermissionsUpdate());
  Await([&] { return ReadAccessFile(folder_).ok(); });
}

TEST_F(PermissionsKeeperTest, TheFileOfAnotherStoreAdmitsNoUser) {
  Restart(1, 8);
  EXPECT_EQ(node_->holder.Get(), nullptr);
  Restart();
  BecomeStore(4);
  ExpectOnlyRefusedKeys();
}

TEST_F(PermissionsKeeperTest, ARevocationThatCannotBeSavedIsEnforcedButNotConfirmed) {
  fs::create_directory(folder_ + "/ACCESS.new");
  DeleteWeb();
  Await([&] { return fs::exists(folder_ + "/ACCESS.outdated"); });
  EXPECT_FALSE(KnowsWeb());
  EXPECT_EQ(node_->keeper.Confirmed().revision(), 1u);
  Restart();
  ExpectOnlyRefusedKeys();
  DeleteWeb();
  Await([&] { return !absl::StrContains(node_->registry.Render(), "failures_total 0"); });
  fs::remove(folder_ + "/ACCESS.new");
  AwaitConfirmed(2);
  EXPECT_FALSE(fs::exists(folder_ + "/ACCESS.outdated"));
}

}  // namespace
}  // namespace rasputin::server
