// Tests probing many nodes in parallel.

#include "server/net/peer/probe_all.h"

#include <condition_variable>
#include <mutex>
#include <string>
#include <vector>

#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

TEST(ProbeAll, AsksEachOnceAndReturnsWhatAnswers) {
  std::mutex mutex;
  std::map<std::string, int> asked;
  std::vector<std::string> addresses;
  for (int i = 0; i < 100; ++i) addresses.push_back("node" + std::to_string(i % 50));
  const Probes probes =
      ProbeAll(addresses, [&](const std::string& address, peer::v1::ProbeResponse* response) {
        const std::lock_guard<std::mutex> lock(mutex);
        ++asked[address];
        if (address == "node7") return absl::UnavailableError("refused");
        response->set_peer_address(address);
        return absl::OkStatus();
      });
  EXPECT_EQ(asked.size(), 50u);
  for (const auto& [address, times] : asked) EXPECT_EQ(times, 1) << address;
  EXPECT_EQ(probes.size(), 49u);
  EXPECT_EQ(probes.count("node7"), 0u);
  EXPECT_EQ(probes.at("node8").peer_address(), "node8");
  EXPECT_TRUE(ProbeAll({}, nullptr).empty());
}

// Each probe waits until both have begun, so the test would hang if they ran one after another.
TEST(ProbeAll, NobodyWaitsForTheSilent) {
  std::mutex mutex;
  std::condition_variable both;
  int begun = 0;
  const Probes probes = ProbeAll({"a", "b"}, [&](const std::string&, peer::v1::ProbeResponse*) {
    std::unique_lock<std::mutex> lock(mutex);
    ++begun;
    both.notify_all();
    both.wait(lock, [&begun] { return begun == 2; });
    return absl::OkStatus();
  });
  EXPECT_EQ(probes.size(), 2u);
}

}  // namespace
}  // namespace rasputin::server
