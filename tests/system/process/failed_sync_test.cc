// A claim about a real server on a real file system: what a disk refused to write is never vouched
// for because it can still be read.
//
// Needs root and loop devices; skipped otherwise.

#include <gtest/gtest.h>
#include <sys/stat.h>

#include <chrono>
#include <iostream>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/client.h"
#include "client/status.h"
#include "tests/harness/cluster/server_cluster.h"
#include "tests/system/process/faulty_disk.h"

namespace rasputin::process {
namespace {

constexpr int kRounds = 3;
constexpr int kTriesMax = 12;

class FailedSyncTest : public ::testing::Test {
 protected:
  // A server alone, whose data lie on a faulty disk.
  void Begin() {
    std::string directory = testing::TempDir() + "/failed_sync_XXXXXX";
    ASSERT_NE(mkdtemp(directory.data()), nullptr);
    ServerClusterOptions options;
    options.nodes = 1;
    options.binary = "server/rasputind";
    options.directory = directory;
    options.flags = {"--log-segment-bytes=4194304", "--log-reserve-bytes=8388608"};
    server_ = std::make_unique<ServerCluster>(options);
    const std::string data = server_->Home(0) + "/data";
    ASSERT_EQ(mkdir(data.c_str(), 0700), 0);
    disk_ = std::make_unique<FaultyDisk>(data, 256);
    if (!disk_->mounted()) {
      GTEST_SKIP() << "SKIPPED: no disk can be made to fail here (it needs root and loop devices): "
                      "failed syncs of a real disk are NOT tested";
    }
    server_->Start(0);
    server_->Init();
    client::ClientOptions client_options;
    client_options.endpoints = server_->ClientAddresses();
    client_options.deadline = std::chrono::seconds(30);
    client_ = std::make_unique<client::Client>(client_options);
  }

  absl::Status Set(const std::string& key, size_t bytes) {
    kv::v1::SetRequest request;
    request.set_key(key);
    request.set_value(std::string(bytes, 'v'));
    const absl::Status status = client_->Set(request).status();
    if (status.ok()) acknowledged_.push_back(key);
    return status;
  }

  void ExpectNothingIsLost() {
    for (const std::string& key : acknowledged_) {
      kv::v1::GetRequest request;
      request.set_key(key);
      const auto response = client_->Get(request);
      ASSERT_TRUE(response.ok()) << key << ": " << response.status();
      EXPECT_TRUE(response->found()) << key;
    }
    std::cout << acknowledged_.size() << " acknowledged writes are there" << std::endl;
  }

  void ExpectAbsent(const std::string& key) {
    kv::v1::GetRequest request;
    request.set_key(key);
    const auto response = client_->Get(request);
    ASSERT_TRUE(response.ok()) << key << ": " << response.status();
    EXPECT_FALSE(response->found()) << key;
  }

  std::unique_ptr<ServerCluster> server_;
  std::unique_ptr<FaultyDisk> disk_;  // Unmounted before the server goes: lazily.
  std::unique_ptr<client::Client> client_;
  std::vector<std::string> acknowledged_;
};

TEST_F(FailedSyncTest, AWriteThatTheDiskRefusedIsWrittenAgainBeforeAnythingIsBuiltOnIt) {
  Begin();
  if (IsSkipped() || HasFatalFailure()) return;
  int rounds = 0;
  for (int round = 0; rounds < kRounds; ++round) {
    ASSERT_LT(round, kTriesMax) << "another write met the fault first each time";
    ASSERT_EQ(Set(absl::StrCat("before", round), 10), absl::OkStatus());
    disk_->FailWrites(true);
    // Of several pages, so that later writes do not happen to write all of it.
    kv::v1::SetRequest request;
    request.set_key(absl::StrCat("refused", round));
    request.set_value(std::string(50'000, 'r'));
    client::ClientOptions once;
    once.endpoints = server_->ClientAddresses();
    once.deadline = std::chrono::seconds(2);
    const absl::Status refused = client::Client(once).Set(request).status();
    std::cout << "write that the disk refuses -> " << refused << std::endl;
    // A write of the server's own may meet the fault first, and end it before the client connects.
    const bool arrived = client::OutcomeIsUnknown(refused);
    EXPECT_TRUE(arrived || absl::IsUnavailable(refused));
    EXPECT_EQ(server_->AwaitExit(0), 1);
    disk_->FailWrites(false);
    if (!disk_->TakesFiles()) {
      // Something else was synced at this moment. Then nothing goes on before a restart.
      disk_->Restart();
      server_->Start(0);
      ExpectNothingIsLost();
      continue;
    }
    if (arrived) ++rounds;
    server_->Start(0);
    ASSERT_EQ(Set(absl::StrCat("after", round), 10), absl::OkStatus());
    if (!arrived) ExpectAbsent(request.key());
    ExpectNothingIsLost();
    server_->Kill(0);
    disk_->Restart();
    server_->Start(0);
    ExpectNothingIsLost();
  }
  EXPECT_EQ(server_->Stop(0), 0);
}

}  // namespace
}  // namespace rasputin::process
