// Tests whom a store blames for late answers.

#include "range/health/vitals_exchange.h"

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <map>
#include <vector>

#include "range/testing/listed_nodes.h"

namespace rasputin::range {
namespace {

// Returns the jitter in milliseconds that store 1 takes for its own, if its links have these.
int64_t OwnJitterMs(const std::map<uint64_t, uint64_t>& links_ms) {
  const consensus::StoreId self(1);
  const consensus::Instant now(std::chrono::seconds(100));
  VitalsExchange vitals(self, std::chrono::seconds(2));
  for (const auto& [store, jitter_ms] : links_ms) {
    consensus::lease::LeaseMessage message{consensus::StoreId(store), self, {}};
    message.vitals.fitness = static_cast<uint64_t>(Fitness::kWell);
    message.vitals.link_jitter_us = jitter_ms * 1000;
    vitals.Hear(now, message);
  }
  const Siblings siblings(self, ListNodes({{1, 4, 5}, {2, 6, 7}, {3}}));
  return vitals.Measure(now, siblings).own.jitter / std::chrono::milliseconds(1);
}

TEST(VitalsExchange, TheBadNetworkOfALargeNodeIsNotBlamedOnOthers) {
  EXPECT_EQ(OwnJitterMs({{2, 80}, {6, 80}, {7, 80}, {3, 0}}), 0);
}

TEST(VitalsExchange, LinksToSiblingsDoNotHideABadNetwork) {
  EXPECT_EQ(OwnJitterMs({{4, 0}, {5, 0}, {2, 80}, {3, 90}}), 80);
}

TEST(VitalsExchange, PingsEndOnceAPeerSendsNothingButPings) {
  const consensus::StoreId self(1);
  consensus::Instant now(std::chrono::seconds(100));
  VitalsExchange vitals(self, std::chrono::seconds(2));
  for (int second = 0; second < 4; ++second, now += std::chrono::seconds(1)) {
    consensus::lease::LeaseMessage bare{consensus::StoreId(2), self,
                                        consensus::lease::SupportReply()};
    bare.vitals.fitness = static_cast<uint64_t>(Fitness::kWell);
    vitals.Hear(now, bare);
    vitals.OnTick(now, now - std::chrono::milliseconds(500));
    std::vector<consensus::lease::LeaseMessage> sent;
    vitals.Tell(now, &sent);
    EXPECT_EQ(sent.size(), second < 2 ? 1u : 0u) << second;
  }
}

TEST(VitalsExchange, ASingleOtherNodeLeavesTheBlameOpen) {
  EXPECT_EQ(OwnJitterMs({{2, 80}, {6, 80}}), 0);
}

}  // namespace
}  // namespace rasputin::range
