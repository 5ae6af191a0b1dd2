// Tests the retries of refused batches against a model of RocksDB's throttling.

#include "range/turn/write_pacer.h"

#include <gtest/gtest.h>

namespace rasputin::range {
namespace {

using consensus::Duration;
using consensus::Instant;
using std::chrono::milliseconds;

// Slows writers down as RocksDB's WriteController does: what is refused is charged all the same.
class Slowdown {
 public:
  explicit Slowdown(uint64_t bytes_per_second) : rate_(static_cast<double>(bytes_per_second)) {}

  bool Write(Instant now, uint64_t bytes) {
    if (refill_ == Instant()) refill_ = now;
    if (refill_ <= now) {
      credit_ += std::chrono::duration<double>(now - refill_ + milliseconds(1)).count() * rate_;
      refill_ = now + milliseconds(1);
    }
    const auto wanted = static_cast<double>(bytes);
    if (credit_ >= wanted) {
      credit_ -= wanted;
      return true;
    }
    const double seconds = (wanted - credit_) / rate_;
    refill_ += std::chrono::duration_cast<Duration>(std::chrono::duration<double>(seconds));
    credit_ = 0;
    return false;
  }

 private:
  const double rate_;
  double credit_ = 0;
  Instant refill_;
};

constexpr Instant kStart = Instant() + std::chrono::seconds(1);

TEST(WritePacer, ABatchGetsThroughThatWouldBeRefusedForEverIfEachTurnTried) {
  constexpr uint64_t kBatch = 1 << 20;
  Slowdown impatient(1 << 20);
  for (int turn = 0; turn < 100'000; ++turn) {
    ASSERT_FALSE(impatient.Write(kStart + turn * milliseconds(1), kBatch)) << turn;
  }
  Slowdown patient(1 << 20);
  WritePacer pacer;
  Instant now = kStart;
  for (int batch = 0; batch < 10; ++batch) {
    int tries = 0;
    for (; !patient.Write(now, kBatch); now = pacer.retry_at()) {
      ASSERT_LT(++tries, 3);
      pacer.OnRefused(now, kBatch, 1 << 20);
      EXPECT_TRUE(pacer.stalled());
    }
    pacer.OnWritten();
    EXPECT_FALSE(pacer.stalled());
  }
  EXPECT_LT(now - kStart, std::chrono::seconds(25)) << "for ten seconds' worth";
}

TEST(WritePacer, AnEngineThatTakesNothingIsAskedAgainSoon) {
  WritePacer pacer;
  for (int i = 0; i < 10; ++i) {
    pacer.OnRefused(kStart, 1 << 30, 0);
    EXPECT_EQ(pacer.retry_at(), kStart + WritePacer::kPauseMin);
  }
  pacer.OnRefused(kStart, 1 << 30, 1);
  EXPECT_EQ(pacer.retry_at(), kStart + WritePacer::kPauseMin + WritePacer::kPauseMax);
}

TEST(WritePacer, AsksForLessAfterARefusalAndForMoreAgainWhileAllIsWell) {
  WritePacer pacer;
  EXPECT_EQ(pacer.bytes_max(), WritePacer::kBytesMax);
  for (int i = 0; i < 10; ++i) pacer.OnRefused(kStart, 1000, 0);
  EXPECT_EQ(pacer.bytes_max(), WritePacer::kBytesMin);
  pacer.OnWritten();
  EXPECT_EQ(pacer.bytes_max(), WritePacer::kBytesMin);
  for (int i = 0; i < 100; ++i) pacer.OnWritten();
  EXPECT_EQ(pacer.bytes_max(), WritePacer::kBytesMax);
}

}  // namespace
}  // namespace rasputin::range
