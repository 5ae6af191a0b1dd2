// The checksum of messages between nodes.

#include "consensus/wire/checksum.h"

#include <gtest/gtest.h>

#include <string>

#include "consensus/wire/frame.h"

namespace rasputin::consensus::wire {
namespace {

absl::Cord Greeting() { return EncodeHelloFrame({ClusterId(7), StoreId(1), StoreId(2)}); }

TEST(Checksum, IsRemovedByItsReaderAndSkippedByOlderPrograms) {
  EXPECT_EQ(ChecksumReader().Read(AddChecksum(Greeting())).value(), Greeting());
  EXPECT_EQ(ChecksumReader().Read(AddChecksum({})).value(), "");
  EXPECT_EQ(DecodeFrame(AddChecksum(Greeting())).value().hello->store, StoreId(1));
  EXPECT_EQ(DecodeLeaseFrame(AddChecksum(Greeting())).value().hello->store, StoreId(1));
}

TEST(Checksum, RevealsEveryFlippedBitAndEveryCutEvenInTheFirstMessage) {
  const std::string sent(AddChecksum(Greeting()));
  for (size_t bit = 0; bit < 8 * sent.size(); ++bit) {
    std::string changed = sent;
    changed[bit / 8] = static_cast<char>(changed[bit / 8] ^ 1 << bit % 8);
    EXPECT_FALSE(ChecksumReader().Read(absl::Cord(changed)).ok()) << bit;
  }
  for (size_t size = 2; size < sent.size(); ++size) {
    EXPECT_FALSE(ChecksumReader().Read(absl::Cord(sent.substr(0, size))).ok()) << size;
  }
}

TEST(Checksum, MayBeMissingOnlyInAStreamThatNeverHadOne) {
  ChecksumReader reader;
  EXPECT_EQ(reader.Read(Greeting()).value(), Greeting());
  EXPECT_TRUE(reader.Read(AddChecksum(Greeting())).ok());
  EXPECT_FALSE(reader.Read(Greeting()).ok());
}

}  // namespace
}  // namespace rasputin::consensus::wire
