// Writes gather only behind other work, and only up to the gate's limits.

#include "server/loop/turn/write_gate.h"

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>

namespace rasputin::server {
namespace {

constexpr consensus::Instant kOpened{std::chrono::seconds(5)};
constexpr consensus::Instant kLatest = kOpened + WriteGate::kClosedMax;
constexpr consensus::Instant kAtOnce = consensus::Instant::min();

WriteGate WithWrites(uint64_t writes) {
  WriteGate gate;
  gate.OnCall(Rpc::kKvSet);
  gate.OnCall(Rpc::kKvGet);
  gate.OnOpened(kOpened);
  for (uint64_t i = 0; i < writes; ++i) gate.OnCall(Rpc::kKvSet);
  return gate;
}

TEST(WriteGate, ALoneWriteNeverWaits) {
  EXPECT_EQ(WithWrites(1).OpensAt(0, false), kAtOnce);
  EXPECT_EQ(WithWrites(1).OpensAt(0, true), kAtOnce);
}

TEST(WriteGate, ASecondWriteWaitsOnlyForTheLog) {
  EXPECT_EQ(WithWrites(1).OpensAt(1, true), kLatest);
  EXPECT_EQ(WithWrites(1).OpensAt(1, false), kAtOnce);
}

TEST(WriteGate, WritesGatherBehindOthersUntilTheyAreMany) {
  EXPECT_EQ(WithWrites(WriteGate::kWritesMax - 1).OpensAt(2, false), kLatest);
  EXPECT_EQ(WithWrites(WriteGate::kWritesMax).OpensAt(2, true), kAtOnce);
}

TEST(WriteGate, NoOtherCallWaits) {
  for (const Rpc method : {Rpc::kKvGet, Rpc::kKvPipeline, Rpc::kClusterSplitRange}) {
    WriteGate gate = WithWrites(1);
    gate.OnCall(method);
    EXPECT_EQ(gate.OpensAt(100, true), kAtOnce);
  }
}

}  // namespace
}  // namespace rasputin::server
