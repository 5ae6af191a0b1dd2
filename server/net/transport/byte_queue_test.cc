// Tests who gets room, and in which order.

#include "server/net/transport/byte_queue.h"

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

// The first letter of a claim's name stands for its connection.
class ByteQueueTest : public ::testing::Test {
 protected:
  bool Ask(const std::string& name, size_t bytes) {
    claims_[name] = queue_.Ask(bytes, &turns_[name[0]], [this, name] { granted_ += name; });
    return claims_[name]->granted();
  }

  ByteQueue queue_{100};
  std::string granted_;
  std::map<char, uint64_t> turns_;
  std::map<std::string, std::unique_ptr<ByteQueue::Claim>> claims_;
};

TEST_F(ByteQueueTest, AClaimWaitsUntilAllOfItFits) {
  EXPECT_TRUE(Ask("a1", 60));
  EXPECT_FALSE(claims_["a1"]->IsInDemand());
  EXPECT_FALSE(Ask("a2", 60));
  EXPECT_FALSE(Ask("a3", 10)) << "small claims must not starve a large one";
  EXPECT_EQ(queue_.TryToTake(10), nullptr);
  EXPECT_TRUE(claims_["a1"]->IsInDemand());
  claims_["a1"]->Lower(41);
  EXPECT_EQ(granted_, "");
  claims_["a1"]->Lower(30);
  EXPECT_EQ(granted_, "a2a3");
}

TEST_F(ByteQueueTest, AClaimBeyondTheWholeRoomIsGrantedAlone) {
  EXPECT_EQ(queue_.TryToTake(500), nullptr);
  EXPECT_TRUE(Ask("a1", 1));
  EXPECT_FALSE(Ask("b1", 500));
  EXPECT_FALSE(Ask("c1", 1));
  claims_.erase("a1");
  EXPECT_EQ(granted_, "b1");
  claims_.erase("b1");
  EXPECT_EQ(granted_, "b1c1");
}

TEST_F(ByteQueueTest, AConnectionDoesNotWaitForTheWholeBurstOfAnother) {
  for (const char* name : {"a1", "a2", "a3", "a4", "a5", "b1"}) Ask(name, 100);
  claims_.erase("a3");
  for (const char* name : {"a1", "a2", "b1", "a4"}) claims_.erase(name);
  EXPECT_EQ(granted_, "a2b1a4a5");
}

TEST_F(ByteQueueTest, AConnectionIsNotChargedForClaimsThatGaveUp) {
  for (const char* name : {"b1", "b2", "a1", "a2", "a3", "a4"}) Ask(name, 100);
  for (const char* name : {"a1", "a2", "a3", "a4"}) claims_.erase(name);
  for (const char* name : {"a5", "b3", "b4"}) Ask(name, 100);
  for (const char* name : {"b1", "b2"}) claims_.erase(name);
  EXPECT_EQ(granted_, "b2a5");
}

}  // namespace
}  // namespace rasputin::server
