// Tests the greetings and the bookkeeping of links. The event loop has no store, so no stream is
// opened.

#include "server/loop/runtime/peer_links.h"

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "consensus/wire/frame.h"
#include "gtest/gtest.h"
#include "server/loop/runtime/flag_options.h"
#include "server/loop/runtime/store_runtime.h"
#include "server/node/storage/testing/temp_store.h"
#include "server/os/flags/flags.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {
namespace {

class PeerLinksTest : public ::testing::Test {
 protected:
  MetricsRegistry registry_;
  StoreRuntime runtime_{Flags(), &registry_, [](const absl::Status&) {}};
  PeerLinks links_{"n1:1", LeaseRulesOf(Flags()), &registry_, runtime_.loop(),
                   runtime_.lease_thread()};
};

TEST_F(PeerLinksTest, TheGreetingsNameBothStoresAndTheLeaseRules) {
  const PeerLinks::Initial initial = links_.MakeInitial(TestManifest(), {{2, "n2:1"}}, nullptr);
  const absl::Cord frame = initial.links.at(StoreId(2))->NextFrame(/*first=*/true);
  const consensus::wire::Hello sent = consensus::wire::DecodeFrame(frame).value().hello.value();
  EXPECT_EQ(sent.peer_address, "n1:1");
  EXPECT_EQ(initial.lease_peers.at(0).address, "n2:1");
  for (const consensus::wire::Hello& hello : {sent, initial.lease_peers.at(0).hello}) {
    EXPECT_EQ(hello.cluster.value(), kTestCluster);
    EXPECT_EQ(hello.store, StoreId(1));
    EXPECT_EQ(hello.to_store, StoreId(2));
    EXPECT_TRUE(CheckLeaseRules(StoreId(2), LeaseRulesOf(Flags()), hello).ok());
  }
}

TEST_F(PeerLinksTest, TheLoopHasOneLinkForEachConnectedStore) {
  links_.MakeInitial(TestManifest(), {}, nullptr);
  links_.Connect(StoreId(2), "n2:1");
  links_.Connect(StoreId(2), "moved:1");
  links_.Connect(StoreId(3), "n3:1");
  links_.Disconnect(StoreId(3));
  ASSERT_EQ(runtime_.loop()->Contacts().size(), 1u);
  EXPECT_EQ(runtime_.loop()->Contacts()[0].store, StoreId(2));
}

}  // namespace
}  // namespace rasputin::server
