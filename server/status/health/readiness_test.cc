// Tests when a node is ready, and which reason it gives first when it is not.

#include "server/status/health/readiness.h"

#include <string>

#include "consensus/core/types.h"
#include "gtest/gtest.h"
#include "server/loop/turn/arrival.h"
#include "server/os/background/testing/manual_scheduler.h"
#include "server/status/health/isolation.h"

namespace rasputin::server {
namespace {

class ReadinessTest : public ::testing::Test {
 protected:
  Readiness::Ports Ports() {
    Readiness::Ports ports;
    ports.store_is_open = [this] { return open_; };
    ports.lost = [this] { return lost_; };
    ports.waiting = [this] { return waiting_; };
    ports.retired = [this] { return retired_; };
    ports.fault = [this] { return fault_; };
    ports.arrival.view = [this] { return view_; };
    ports.arrival.now = [] { return consensus::Instant{}; };
    ports.arrival.list = [] { return Arrival::Ranges(); };
    ports.isolation.view = [this] { return Isolation::View{view_.peers, {}}; };
    ports.isolation.reaches_meta_range = [] { return false; };
    return ports;
  }
  void OpenStore() {
    readiness_.WatchCatchUp(consensus::StoreId(1));
    open_ = true;
  }

  bool open_ = false;
  std::string lost_, waiting_, retired_, fault_;
  Arrival::View view_;
  ManualScheduler scheduler_;
  Readiness readiness_{&scheduler_, Ports()};
};

TEST_F(ReadinessTest, WithoutAStoreALossComesBeforeTheWait) {
  EXPECT_EQ(readiness_.Page().code, 503);
  EXPECT_EQ(readiness_.Page().body, "the store is being recovered\n");
  waiting_ = "joining";
  EXPECT_EQ(readiness_.Page().body, "joining\n");
  lost_ = "damaged";
  EXPECT_EQ(readiness_.Page().body, "damaged\n");
  EXPECT_EQ(readiness_.OutOfServiceText(), "damaged");
}

TEST_F(ReadinessTest, ASingleNodeIsReadyAsSoonAsItsStoreIsOpen) {
  waiting_ = "joining";
  OpenStore();
  EXPECT_EQ(readiness_.Page().code, 200);
}

TEST_F(ReadinessTest, PollsUntilTheOthersReachTheNode) {
  view_.peers.push_back({consensus::StoreId(2)});
  OpenStore();
  scheduler_.Advance(1000);
  EXPECT_EQ(readiness_.Page().code, 503);
  view_.peers[0].reaches_us = true;
  scheduler_.Advance(200);
  EXPECT_EQ(readiness_.Page().code, 200);
  view_.peers[0].reaches_us = false;
  scheduler_.Advance(5000);
  EXPECT_EQ(readiness_.Page().code, 200);
}

TEST_F(ReadinessTest, ANodeThatAllOthersRefuseIsNotReadyForAMoment) {
  view_.peers = {{consensus::StoreId(2), false, false, true},
                 {consensus::StoreId(3), false, false, true}};
  OpenStore();
  EXPECT_EQ(readiness_.Page().code, 503);
  scheduler_.Advance(1000);
  EXPECT_EQ(readiness_.Page().code, 503);
  view_.peers[0] = {consensus::StoreId(2), true, true};
  scheduler_.Advance(200);
  EXPECT_EQ(readiness_.Page().code, 200);
}

TEST_F(ReadinessTest, AStopComesBeforeAllElse) {
  OpenStore();
  readiness_.MarkStopping();
  EXPECT_EQ(readiness_.Page().code, 503);
  fault_ = "the disk hangs";
  EXPECT_EQ(readiness_.Page().body, "the node stops; use another one\n");
}

TEST_F(ReadinessTest, AFaultEndsReadinessButOnlyRetirementEndsService) {
  OpenStore();
  fault_ = "the disk hangs";
  EXPECT_EQ(readiness_.Page().body, "the disk hangs\n");
  EXPECT_EQ(readiness_.OutOfServiceText(), "");
  retired_ = "retired";
  EXPECT_EQ(readiness_.Page().body, "retired\n");
  EXPECT_EQ(readiness_.OutOfServiceText(), "retired");
}

}  // namespace
}  // namespace rasputin::server
