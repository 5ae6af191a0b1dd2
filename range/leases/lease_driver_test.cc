// Tests lease_driver.h without a Store around it.

#include "range/leases/lease_driver.h"

#include <gtest/gtest.h>

#include <utility>
#include <variant>
#include <vector>

#include "range/testing/replica_bench.h"

namespace rasputin::range {
namespace {

class LeaseDriverTest : public ReplicaBench {
 protected:
  // Syncs the log and returns the messages that the driver then has to send.
  std::vector<consensus::lease::LeaseMessage> SyncAndTake() {
    driver.OnLogDurable(now, consensus::DualInstant::At(now), SyncLog());
    driver.Tick(now);
    return driver.TakeOutput().send;
  }

  RollbackDetector detector{options, manifest, recovered, log.get(), ports.transport, now};
  LeaseDriver driver{options, manifest, recovered, log.get(), &detector, now};
};

TEST_F(LeaseDriverTest, AsksForSupportOnlyAfterItsEpochIsDurable) {
  driver.SetPeers({StoreId(2)});
  driver.Tick(now);
  EXPECT_TRUE(driver.TakeOutput().send.empty());
  const auto sent = SyncAndTake();
  ASSERT_EQ(sent.size(), 1u);
  EXPECT_EQ(sent[0].to, StoreId(2));
}

TEST_F(LeaseDriverTest, AnswersAPeerButNotAForgottenStore) {
  driver.SetPeers({StoreId(2), StoreId(kForgottenStore)});
  driver.Tick(now);
  for (consensus::lease::LeaseMessage request : SyncAndTake()) {
    std::swap(request.from, request.to);
    driver.Step(now, request);
  }
  std::vector<StoreId> answered;
  for (const auto& message : SyncAndTake()) {
    if (std::holds_alternative<consensus::lease::SupportReply>(message.body)) {
      answered.push_back(message.to);
    }
  }
  EXPECT_EQ(answered, std::vector<StoreId>{StoreId(2)});
}

}  // namespace
}  // namespace rasputin::range
