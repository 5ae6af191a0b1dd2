// Which senders a node reports.

#include "server/front/services/timeseries/sender_sample.h"

#include <cstdint>
#include <set>

#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

void AddSampled(uint64_t sender, uint64_t resource, SenderSample* sample) {
  sample->Add(Instant(), 100, {},
              {.time_ms = 5000, .declared = sender, .parting = resource, .start_ns = 1});
}

std::multiset<uint64_t> ListSampled(const SenderSample& sample, Instant now = {}) {
  inspection::v1::StoreHealth health;
  sample.Report(now, &health);
  std::multiset<uint64_t> senders;
  for (const auto& one : health.sender_resources()) senders.insert(one.sender());
  return senders;
}

TEST(SenderSample, NodesChooseTheSameFewSendersAndForgetThem) {
  SenderSample one;
  SenderSample other;
  for (uint64_t i = 0; i < 3000; ++i) {
    AddSampled(i, 1, &one);
    AddSampled(2999 - i, 2, &other);
  }
  EXPECT_EQ(ListSampled(one).size(), SenderSample::kReportedSenders);
  EXPECT_EQ(ListSampled(one), ListSampled(other));
  EXPECT_TRUE(ListSampled(one, Instant() + SenderSample::kKeptFor).empty());
}

TEST(SenderSample, AnySenderWithSeveralResourcesIsReportedWithAFewOfThem) {
  for (uint64_t doubled = 0; doubled < 30; ++doubled) {
    SenderSample sample;
    for (uint64_t i = 0; i < 30; ++i) AddSampled(i, 0, &sample);
    for (uint64_t resource = 1; resource < 10; ++resource) AddSampled(doubled, resource, &sample);
    const std::multiset<uint64_t> listed = ListSampled(sample);
    EXPECT_EQ(listed.size() - std::set(listed.begin(), listed.end()).size(),
              SenderSample::kResourcesMax - 1);
  }
}

}  // namespace
}  // namespace rasputin::server
