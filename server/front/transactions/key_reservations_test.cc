// Tests which writes a reservation defers, and for how long.

#include "server/front/transactions/key_reservations.h"

#include <chrono>
#include <string>

#include "api/route/full_key.h"
#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

class Reservations : public ::testing::Test {
 protected:
  static Instant At(int ms) { return Instant() + std::chrono::milliseconds(ms); }

  // `end` makes it an interval.
  bool Reserve(int ms, uint64_t ticket, const std::string& key, bool shared = false,
               const std::string& end = "") {
    storage::v1::TxnTurn wanted;
    wanted.set_number(ticket);
    wanted.set_key(api::FullKey(2, key));
    wanted.set_shared(shared);
    wanted.set_ran_ms(1000);
    wanted.set_is_interval(!end.empty());
    wanted.set_end(api::FullKey(2, end));
    return !reservations_.Reserve(At(ms), wanted).has_value();
  }

  // The commit compares the key that it writes. It may also write the higher key `other`.
  bool Defers(int ms, const std::string& key, uint64_t ticket = 0, const std::string& other = "") {
    storage::v1::Transaction commit;
    commit.set_turn(ticket);
    commit.add_comparisons()->set_key(api::FullKey(2, key));
    commit.add_operations()->set_kind(storage::v1::TxnOperation::KIND_SET);
    commit.mutable_operations(0)->set_key(api::FullKey(2, key));
    range::RangeRequest request;
    if (!other.empty()) {
      request.last_key = api::FullKey(2, other);
      (*commit.add_operations() = commit.operations(0)).set_key(request.last_key);
    }
    request.operation = kv::Operation::kCommit;
    request.first_key = api::FullKey(2, key);
    request.body = commit.SerializeAsString();
    return reservations_.Defer(At(ms), request).has_value();
  }

  KeyReservations reservations_;
};

TEST_F(Reservations, DeferAllWritersWithoutAReservationUntilTheyEnd) {
  ASSERT_TRUE(Reserve(0, 7, "k"));
  EXPECT_TRUE(Defers(1, "k"));
  EXPECT_TRUE(Defers(2000, "k"));
  EXPECT_FALSE(Defers(2000, "k", 9));
  EXPECT_FALSE(Defers(2000, "k", 7));
  EXPECT_FALSE(Defers(2000, "kk"));
  EXPECT_FALSE(Defers(2250, "k"));
}

TEST_F(Reservations, GiveWritersAsMuchTimeAsTheyHaveLost) {
  ASSERT_TRUE(Reserve(0, 7, "k"));
  reservations_.Release(At(100), 7);
  ASSERT_TRUE(Reserve(100, 9, "k"));
  EXPECT_TRUE(Defers(200, "k"));
  reservations_.Release(At(500), 9);
  EXPECT_FALSE(Defers(500, "k"));
  EXPECT_FALSE(Reserve(799, 11, "k"));
  EXPECT_TRUE(Reserve(800, 11, "k"));
}

TEST_F(Reservations, DoNotAlternateAgainstAWriteOfBothKeys) {
  ASSERT_TRUE(Reserve(0, 7, "k"));
  ASSERT_TRUE(Reserve(90, 9, "l"));
  EXPECT_TRUE(Defers(90, "k", 0, "l"));
  reservations_.Release(At(100), 7);
  for (int ms = 100; ms <= 500; ms += 10) EXPECT_TRUE(Defers(ms, "k", 0, "l"));
  EXPECT_FALSE(Reserve(500, 11, "k"));
  reservations_.Release(At(505), 9);
  EXPECT_FALSE(Defers(510, "k", 0, "l"));
}

TEST_F(Reservations, AreBriefForAQuickTransaction) {
  EXPECT_EQ(KeyReservations::DurationFor(10), std::chrono::milliseconds(140));
  EXPECT_EQ(KeyReservations::DurationFor(UINT64_MAX), KeyReservations::kDurationMax);
}

TEST_F(Reservations, AreSharedOnlyByReadersAndEndTogether) {
  ASSERT_TRUE(Reserve(0, 2, "k", /*shared=*/true));
  EXPECT_FALSE(Reserve(10, 7, "k"));
  EXPECT_TRUE(Reserve(1000, 4, "a", /*shared=*/true, "m"));
  EXPECT_FALSE(Reserve(1500, 6, "k", /*shared=*/true)) << "its run would not fit any more";
  reservations_.Release(At(1600), 2);
  EXPECT_TRUE(Defers(1700, "b"));
  EXPECT_TRUE(Defers(1700, "k"));
  EXPECT_FALSE(Defers(1700, "m"));
  EXPECT_FALSE(Defers(2250, "k"));
}

}  // namespace
}  // namespace rasputin::server
