// Tests who waits, and who goes next.

#include "server/net/rpc/login_queue.h"

#include <string>

#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

class LoginQueueTest : public ::testing::Test {
 protected:
  // Adds a call that writes `name` when it begins, and then costs this much.
  uint64_t Add(const std::string& address, char name, size_t cost) {
    return line_.Wait(address, [this, name, cost] {
      begun_ += name;
      line_.Enter(cost);
    });
  }

  LoginQueue line_{2};
  std::string begun_;
};

TEST_F(LoginQueueTest, ACallThatIsRefusedOrGoneHoldsNobodyUp) {
  line_.Enter(5);
  EXPECT_FALSE(line_.HasRoom());
  Add("10.0.0.1", 'a', 2);
  line_.Forget(Add("10.0.0.1", 'b', 2));
  Add("10.0.0.1", 'c', 2);
  Add("10.0.0.1", 'd', 0);
  line_.Leave(5);
  EXPECT_EQ(begun_, "da");
  line_.Leave(2);
  line_.Leave(2);
  EXPECT_EQ(begun_, "dac");
  EXPECT_TRUE(line_.HasRoom());
}

TEST_F(LoginQueueTest, AFloodFromOneAddressDelaysAnotherByAFewTurns) {
  line_.Enter(2);
  for (int i = 0; i < 200; ++i) i == 100 ? Add("10.0.0.2", 'u', 2) : Add("10.0.0.1", 'x', 2);
  for (int i = 0; i < 4; ++i) line_.Leave(2);
  EXPECT_EQ(begun_, "xxxu");
}

}  // namespace
}  // namespace rasputin::server
