// Tests the rate and order of handshakes, in virtual time.

#include "server/net/tls/handshake_queue.h"

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

using std::chrono::milliseconds;

constexpr consensus::Instant kStart(std::chrono::hours(1));

TEST(HandshakeQueue, BeginsItsRateAndOneBurstInASecond) {
  HandshakeQueue line(500);
  for (uint64_t id = 1; id <= 16000; ++id) line.Add(id, "192.0.2.1");
  int begun = 0;
  for (int ms = 0; ms <= 1000; ms += 25) {
    while (line.Take(kStart + milliseconds(ms)).has_value()) ++begun;
  }
  EXPECT_EQ(begun, 550);
  EXPECT_EQ(line.due(), kStart + milliseconds(1002));
}

TEST(HandshakeQueue, ALongBurstBeginsAtOnceUnlessItIsEnded) {
  HandshakeQueue line(500, std::chrono::seconds(20));
  for (uint64_t id = 1; id <= 16000; ++id) line.Add(id, "192.0.2.1");
  for (int i = 0; i < 5000; ++i) ASSERT_TRUE(line.Take(kStart).has_value());
  line.EndBurst(kStart);
  int begun = 0;
  while (line.Take(kStart).has_value()) ++begun;
  EXPECT_EQ(begun, 51);
}

TEST(HandshakeQueue, NobodyWaitsAtTheFullRate) {
  HandshakeQueue line(500);
  for (uint64_t id = 1; id <= 5000; ++id) {
    line.Add(id, "192.0.2.1");
    ASSERT_EQ(line.Take(kStart + milliseconds(2 * id)), id);
  }
}

TEST(HandshakeQueue, ANewClientPassesWhatAFloodHasLeft) {
  HandshakeQueue line(500);
  for (uint64_t id = 1; id < 16000; ++id)
    line.Add(id, absl::StrCat("127.0.", id / 256, ".", id % 256));
  line.Add(16000, "127.0.0.1");
  EXPECT_TRUE(line.Take(kStart) == 16000u || line.Take(kStart) == 16000u);
}

TEST(HandshakeQueue, OneNetworkStarvesNoOther) {
  HandshakeQueue line(500);
  for (uint64_t id = 1; id < 2000; ++id)
    line.Add(id, id == 1000 ? "192.0.2.1" : absl::StrCat("2001:db8::", id));
  std::set<uint64_t> first;
  for (int i = 0; i < 4; ++i) first.insert(line.Take(kStart).value());
  EXPECT_EQ(first.count(1000), 1u);
}

TEST(HandshakeQueue, ForgetsWhoHasLeft) {
  HandshakeQueue line(500);
  line.Add(1, "::1");
  line.Remove(1);
  line.Remove(1);
  EXPECT_EQ(line.Take(kStart), std::nullopt);
}

}  // namespace
}  // namespace rasputin::server
