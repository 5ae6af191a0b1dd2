// Tests how large requests at an etcd port get room, and how they lose it.

#include "server/net/transport/input_pacer.h"

#include <unistd.h>

#include <chrono>
#include <cstddef>

#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

using Finding = InputPacer::Finding;
using std::chrono::seconds;

constexpr size_t kRequestBytes = 48 << 10;

// A pipe stands in for the socket.
struct Pipe {
  Pipe() { EXPECT_EQ(pipe(ends), 0); }
  ~Pipe() {
    for (const int end : ends) close(end);
  }

  int ends[2] = {-1, -1};
};

// The first stream has all the room of its queue, and the second waits.
class InputPacerTest : public testing::Test {
 protected:
  InputPacerTest() {
    pacer_.AskForRoom(&first_, kRequestBytes, /*is_stranger=*/false, [] {});
    pacer_.AskForRoom(&second_, kRequestBytes, /*is_stranger=*/false, [this] { ++grants_; });
    InputPacer::Cover(&first_, kRequestBytes);
  }
  // Lets the seconds pass, and returns what the last review has found.
  Finding ReviewFor(int count, EtcdPortStream* stream) {
    Finding finding = Finding::kNothing;
    for (int i = 0; i < count; ++i) finding = pacer_.Review(stream, now_ += seconds(1), heard_at_);
    return finding;
  }

  Pipe socket_;
  int grants_ = 0;
  consensus::Instant now_{};
  consensus::Instant heard_at_{};
  EtcdPortBudget etcd_port_{8 * kRequestBytes};
  InputPacer pacer_{&etcd_port_, socket_.ends[0]};
  EtcdPortStream first_{1 << 20};
  EtcdPortStream second_{1 << 20};
};

TEST_F(InputPacerTest, OnlyALargeRequestNeedsRoom) {
  EXPECT_FALSE(InputPacer::NeedsRoom(first_, kFreeRequestBytes));
  EXPECT_TRUE(InputPacer::NeedsRoom(first_, kFreeRequestBytes + 1));
}

TEST_F(InputPacerTest, ARequestWaitsUntilAnotherGivesItsRoomBack) {
  EXPECT_TRUE(second_.WaitsForRoom());
  InputPacer::TakeRoomFrom(&first_);
  EXPECT_EQ(grants_, 1);
  EXPECT_TRUE(InputPacer::Cover(&second_, kRequestBytes));
  EXPECT_FALSE(InputPacer::Cover(&second_, kRequestBytes));
  EXPECT_EQ(second_.covered_bytes, kRequestBytes);
}

TEST_F(InputPacerTest, UnauthenticatedAndVeryLargeRequestsHaveLinesOfTheirOwn) {
  EtcdPortStream strange(1 << 20), large(1 << 20);
  pacer_.AskForRoom(&strange, kRequestBytes, /*is_stranger=*/true, [] {});
  pacer_.AskForRoom(&large, EtcdPortBudget::kUsualRequestBytes + 1, /*is_stranger=*/false, [] {});
  EXPECT_FALSE(strange.WaitsForRoom());
  EXPECT_FALSE(large.WaitsForRoom());
}

TEST_F(InputPacerTest, ALongWaitIsFoundOnce) {
  EXPECT_EQ(ReviewFor(2, &second_), Finding::kWaits);
  EXPECT_EQ(ReviewFor(1, &second_), Finding::kWaitsLong);
  EXPECT_EQ(ReviewFor(1, &second_), Finding::kWaits);
}

TEST_F(InputPacerTest, ARequestKeepsItsRoomWhileItArrivesOrNobodyWaits) {
  EXPECT_EQ(ReviewFor(3, &first_), Finding::kNothing);
  first_.data_bytes += 16 << 10;
  EXPECT_EQ(ReviewFor(1, &first_), Finding::kArrives);
  heard_at_ = now_ + seconds(4);
  EXPECT_EQ(ReviewFor(4, &first_), Finding::kStopped);
  InputPacer::TakeRoomFrom(&second_);
  EXPECT_EQ(ReviewFor(1, &first_), Finding::kNothing);
}

TEST_F(InputPacerTest, ASenderHasMoreTimeWhileItsBytesLieUnread) {
  ASSERT_EQ(write(socket_.ends[1], "x", 1), 1);
  EXPECT_EQ(ReviewFor(30, &first_), Finding::kNothing);
  EXPECT_EQ(ReviewFor(1, &first_), Finding::kStopped);
}

TEST_F(InputPacerTest, ASilentClientIsParkedUntilItIsHeardAgain) {
  EXPECT_EQ(ReviewFor(4, &first_), Finding::kClientStopped);
  EXPECT_EQ(ReviewFor(1, &first_), Finding::kStopped);
  InputPacer::ParkStream(&first_);
  InputPacer::ParkStream(&second_);
  EXPECT_FALSE(first_.parked);
  EXPECT_TRUE(second_.parked && second_.room == nullptr);
  EXPECT_FALSE(pacer_.Unpark(heard_at_));
  EXPECT_TRUE(pacer_.Unpark(now_));
  EXPECT_FALSE(pacer_.Unpark(now_));
}

TEST_F(InputPacerTest, WindowsWidenAtTheThirdReviewAfterTheLastWait) {
  EXPECT_TRUE(pacer_.NarrowWindows());
  EXPECT_FALSE(pacer_.ReviewNarrowWindows());
  EXPECT_FALSE(pacer_.NarrowWindows());
  EXPECT_FALSE(pacer_.ReviewNarrowWindows());
  EXPECT_FALSE(pacer_.ReviewNarrowWindows());
  EXPECT_TRUE(pacer_.ReviewNarrowWindows());
  EXPECT_FALSE(pacer_.has_narrow_windows());
}

}  // namespace
}  // namespace rasputin::server
