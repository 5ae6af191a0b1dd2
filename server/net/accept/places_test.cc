// Who goes when places run out. Descriptors are numbers here, nothing is connected.

#include "server/net/accept/places.h"

#include <netdb.h>

#include <string>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

using Limit = Places::Limit;

Origin At(const std::string& host, int port = 1) {
  addrinfo hints{};
  hints.ai_flags = AI_NUMERICHOST;
  addrinfo* found = nullptr;
  EXPECT_EQ(getaddrinfo(host.c_str(), absl::StrCat(port).c_str(), &hints, &found), 0);
  const Origin origin = OriginOf(found->ai_addr);
  freeaddrinfo(found);
  return origin;
}

// Each of them another address.
Origin From(int address, int port = 1) {
  return At(absl::StrCat("10.0.", address / 256, ".", address % 256), port);
}

// Admits one that has descriptor `fd`.
Places::Room Admit(Places* places, int fd, const Origin& from) {
  const Places::Room room = places->MakeRoom(from);
  if (room.admitted) places->Add(fd, static_cast<uint64_t>(fd), from);
  return room;
}

bool Closed(int, uint64_t) { return false; }

TEST(Origin, IsTheSameHoweverItIsWritten) {
  const Origin four = At("127.0.0.1", 5000);
  EXPECT_EQ(ToString(four), "127.0.0.1");
  EXPECT_EQ(four.port, 5000);
  EXPECT_EQ(At("::ffff:127.0.0.1", 5000), four);
  EXPECT_EQ(ToString(At("fe80::1%1")), "fe80::1");
  const sockaddr local{AF_UNIX, {}};
  EXPECT_EQ(OriginOf(&local), Origin());
}

TEST(Places, TheOldestUnauthenticatedMakesRoom) {
  Places places(10);
  for (int fd = 0; fd < 10; ++fd) ASSERT_TRUE(Admit(&places, fd, From(fd)).admitted);
  places.OnCall(From(0));
  const Places::Room room = Admit(&places, 10, From(10));
  EXPECT_TRUE(room.admitted);
  EXPECT_EQ(room.limit, Limit::kPlaces);
  EXPECT_EQ(room.end, 1) << "0 had a call";
}

TEST(Places, WithoutUnauthenticatedTheNewcomerGoesAndNobodyElse) {
  Places places(10);
  for (int fd = 0; fd < 10; ++fd) {
    ASSERT_TRUE(Admit(&places, fd, From(fd)).admitted);
    places.OnCall(From(fd));
  }
  const Places::Room room = Admit(&places, 10, From(10));
  EXPECT_FALSE(room.admitted);
  EXPECT_EQ(room.end, -1);
  EXPECT_EQ(room.limit, Limit::kPlaces);
  places.Remove(3);
  EXPECT_EQ(Admit(&places, 3, From(10)).limit, Limit::kNone);
}

TEST(Places, OneAddressHasAtMostHalfAndTakesTheRestFromItself) {
  Places places(10);
  for (int fd = 0; fd < 5; ++fd) ASSERT_TRUE(Admit(&places, fd, From(7, fd)).admitted);
  ASSERT_TRUE(Admit(&places, 5, From(8)).admitted);
  Places::Room room = Admit(&places, 6, From(7, 6));
  EXPECT_EQ(room.limit, Limit::kAddress);
  EXPECT_EQ(room.end, 0);
  for (const int port : {1, 2, 3, 4, 6}) places.OnCall(From(7, port));
  room = Admit(&places, 7, From(7, 7));
  EXPECT_FALSE(room.admitted) << "the stranger from elsewhere is not touched";
  EXPECT_EQ(places.Greatest(), "10.0.0.7 has 5");
}

TEST(Places, OfIPv6ANetworkCountsAsOneAddress) {
  Places places(4);
  ASSERT_TRUE(Admit(&places, 0, At("2001:db8::1")).admitted);
  ASSERT_TRUE(Admit(&places, 1, At("2001:db8::2")).admitted);
  EXPECT_EQ(places.MakeRoom(At("2001:db8::3")).limit, Limit::kAddress);
  EXPECT_EQ(places.MakeRoom(At("2001:db8:0:1::3")).limit, Limit::kNone);
}

TEST(Places, WhoWasEndedAndIsNotClosedYetIsBoundedToo) {
  Places places(64);
  int fd = 0;
  for (; fd < 64; ++fd) ASSERT_TRUE(Admit(&places, fd, From(fd)).admitted);
  for (uint64_t n = 0; n < Places::EndingMax(64); ++n, ++fd) {
    ASSERT_TRUE(Admit(&places, fd, From(fd)).admitted);
  }
  EXPECT_EQ(places.open(), 64 + Places::EndingMax(64));
  EXPECT_TRUE(places.EndingIsFull());
  places.SweepEnding(Closed);
  EXPECT_EQ(places.open(), 64u);
  EXPECT_FALSE(places.EndingIsFull());
}

TEST(Places, ADescriptorThatIsUsedAgainIsAnotherConnection) {
  Places places(4);
  ASSERT_TRUE(Admit(&places, 5, From(1)).admitted);
  places.OnCall(From(1));
  ASSERT_TRUE(Admit(&places, 5, From(2)).admitted);
  EXPECT_EQ(places.open(), 1u);
  EXPECT_EQ(places.unauthenticated(), 1u);
  EXPECT_EQ(places.EndOldestUnauthenticated(), 5);
  EXPECT_EQ(places.EndOldestUnauthenticated(), -1);
}

TEST(Places, ASweepForgetsWhatIsClosedPieceByPiece) {
  Places places(100);
  for (int fd = 0; fd < 10; ++fd) ASSERT_TRUE(Admit(&places, fd, From(fd)).admitted);
  const auto even_is_open = [](int fd, uint64_t) { return fd % 2 == 0; };
  EXPECT_EQ(places.Sweep(0, 4, even_is_open), 4);
  EXPECT_EQ(places.open(), 8u);
  EXPECT_EQ(places.Sweep(4, 100, even_is_open), -1);
  EXPECT_EQ(places.open(), 5u);
}

}  // namespace
}  // namespace rasputin::server
