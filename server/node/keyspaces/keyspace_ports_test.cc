// Claims: listeners follow the keyspaces, and what fails is reported and tried again.

#include "server/node/keyspaces/keyspace_ports.h"

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "server/os/background/testing/manual_scheduler.h"

namespace rasputin::server {
namespace {

using Listening = std::map<uint64_t, int>;

class KeyspacePortsTest : public ::testing::Test {
 protected:
  KeyspacePorts::Ports FakePorts() {
    KeyspacePorts::Ports ports;
    ports.open = [this](const KeyspaceSlot& slot, int port) {
      if (port == taken_) return absl::UnavailableError("in use");
      for (const auto& [keyspace, held] : open_) EXPECT_EQ(keyspace == slot.keyspace, held == port);
      open_[slot.keyspace] = port;
      return absl::OkStatus();
    };
    ports.close = [this](uint64_t keyspace) { open_.erase(keyspace); };
    ports.create = [this](const auto&, const auto& done) {
      ++creations_;
      done({absl::StatusCode::kUnavailable, "no leader", {}, {}});
    };
    ports.has_authority = [](const std::string& name) { return name == "b"; };
    return ports;
  }
  void Report(std::vector<KeyspaceSlot> slots) {
    ports_.OnKeyspaces(std::move(slots));
    scheduler_.Advance();
  }

  ManualScheduler scheduler_;
  KeyspacePorts ports_{*ParseFlags({"--etcd-ports=100-101", "--etcd-keyspace=a"}), &scheduler_,
                       FakePorts()};
  Listening open_;
  int taken_ = 0;
  int creations_ = 0;
};

TEST_F(KeyspacePortsTest, ListenersFollowCreationsMovesAndDrops) {
  EXPECT_NE(ports_.NotReadyText(), "");
  Report({{7, "a", 1, 0}, {8, "b", 2, 0}});
  EXPECT_EQ(open_, (Listening{{7, 100}, {8, 101}}));
  EXPECT_EQ(ports_.NotReadyText(), "");
  Report({{7, "a", 2, 0}, {8, "b", 1, 0}});
  EXPECT_EQ(open_, (Listening{{7, 101}, {8, 100}}));
  Report({{8, "b", 1, 0}, {9, "c", 1, 0}});
  EXPECT_EQ(open_, (Listening{{9, 100}}));
  EXPECT_EQ(creations_, 0);
}

TEST_F(KeyspacePortsTest, APortThatIsTakenOrBeyondTheFlagIsReported) {
  ports_.Start();
  taken_ = 100;
  Report({{7, "a", 1, 0}, {8, "b", 3, 0}});
  EXPECT_EQ(ports_.ListClosed().size(), 2u);
  taken_ = 0;
  scheduler_.Advance(1000);
  EXPECT_EQ(open_, (Listening{{7, 100}}));
  ASSERT_EQ(ports_.ListClosed().size(), 1u);
  EXPECT_THAT(ports_.ListClosed()[0].why, ::testing::HasSubstr("102"));
}

TEST_F(KeyspacePortsTest, ANameWithCertificatesIsReportedUntilItsKeyspaceExists) {
  KeyspacePorts ports(*ParseFlags({"--etcd-ports=100-101", "--etcd-tls=b=folder", "--tls=off"}),
                      &scheduler_, FakePorts());
  ports.OnKeyspaces({{7, "a", 1, 0}});
  scheduler_.Advance();
  ASSERT_EQ(ports.ListClosed().size(), 1u);
  EXPECT_THAT(ports.ListClosed()[0].why, ::testing::HasSubstr("--etcd-tls names b"));
  EXPECT_TRUE(ports.ListSecured().empty());
  ports.OnKeyspaces({{7, "a", 1, 0}, {8, "b", 2, 0}});
  scheduler_.Advance();
  EXPECT_TRUE(ports.ListClosed().empty());
  ASSERT_EQ(ports.ListSecured().size(), 1u);
  EXPECT_EQ(ports.ListSecured()[0].keyspace, 8u);
  EXPECT_TRUE(ports.ListSecured()[0].has_authority);
}

TEST_F(KeyspacePortsTest, ACreationIsRepeatedButDelaysReadinessOnlyBriefly) {
  ports_.Start();
  Report({});
  EXPECT_NE(ports_.NotReadyText(), "");
  scheduler_.Advance(10'000);
  EXPECT_EQ(creations_, 4);
  EXPECT_EQ(ports_.NotReadyText(), "");
  EXPECT_EQ(ports_.ListClosed().size(), 1u);
  Report({{7, "a", 1, 0}});
  scheduler_.Advance(10'000);
  EXPECT_EQ(creations_, 4);
  EXPECT_TRUE(ports_.ListClosed().empty());
}

}  // namespace
}  // namespace rasputin::server
