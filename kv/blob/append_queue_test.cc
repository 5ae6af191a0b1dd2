// Tests the queue of appends against files that are strings.

#include "kv/blob/append_queue.h"

#include <gtest/gtest.h>

#include <atomic>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"

namespace rasputin::kv {
namespace {

class AppendQueueTest : public testing::Test {
 protected:
  using Source = BlobFiles::Source;

  absl::Status WriteRun(absl::Span<const Extent> run, absl::string_view blocks) {
    if (!failure_.ok()) return failure_;
    std::string& file = files_[run.front().file.number];
    EXPECT_EQ(file.size(), run.front().offset);
    file.append(blocks.data(), blocks.size());
    runs_.push_back(run.size());
    return absl::OkStatus();
  }
  // Returns where the payload lies.
  Extent Push(uint64_t number, const std::string& payload) {
    const Extent extent = {{11, number}, ends_[number] + 1, payload.size()};
    EXPECT_EQ(queue_.Push(extent.file, ends_[number], "#", payload), absl::OkStatus());
    ends_[number] = queue_.Padded(extent.end());
    return extent;
  }

  std::string ring_ = std::string(64, '?');
  std::map<uint64_t, uint64_t> ends_;
  std::map<uint64_t, std::string> files_;
  std::vector<size_t> runs_;
  absl::Status failure_;
  AppendQueue queue_{absl::MakeSpan(ring_), 4,
                     [this](absl::Span<const Extent> run, absl::string_view blocks) {
                       return WriteRun(run, blocks);
                     }};
};

TEST_F(AppendQueueTest, JoinsTheNeighboursOfOneFileUpToAQuarterOfTheRing) {
  for (const char* payload : {"a", "bbbb", "ccc", "d"}) Push(1, payload);
  Push(2, "e");
  Push(1, "f");
  EXPECT_EQ(queue_.waiting_bytes(), 28u);
  EXPECT_TRUE(files_.empty());
  ASSERT_TRUE(queue_.WriteAll().ok());
  EXPECT_EQ(runs_, (std::vector<size_t>{3, 1, 1, 1}));
  EXPECT_EQ(files_[1], std::string("#a\0\0#bbbb\0\0\0#ccc#d\0\0#f\0\0", 24));
  EXPECT_EQ(queue_.waiting_bytes(), 0u);
}

TEST_F(AppendQueueTest, ServesWhatWaitsToAllReadsAndWhatIsWrittenUntilItIsForgotten) {
  const Extent written = Push(1, "written");
  ASSERT_TRUE(queue_.WriteNext().ok());
  const Extent waiting = Push(1, "waiting");
  EXPECT_EQ(queue_.Read(written, Source::kMemory), "written");
  EXPECT_EQ(queue_.Read(written, Source::kDisk), std::nullopt);
  EXPECT_EQ(queue_.Read({{11, 2}, 1, 1}, Source::kAny), std::nullopt);
  EXPECT_EQ(queue_.Read({waiting.file, waiting.end(), 1}, Source::kAny), std::nullopt);
  queue_.Forget(written.file);
  EXPECT_EQ(queue_.Read(written, Source::kAny), std::nullopt);
  EXPECT_EQ(queue_.Read(waiting, Source::kDisk), "waiting");
}

TEST_F(AppendQueueTest, WritesAnAppendBeforeItGivesItsRoomAway) {
  EXPECT_FALSE(queue_.Fits(65));
  const Extent first = Push(1, std::string(39, 'a'));
  const Extent whole = Push(1, std::string(63, 'b'));
  EXPECT_EQ(files_[1], "#" + std::string(39, 'a'));
  EXPECT_EQ(queue_.Read(first, Source::kAny), std::nullopt);
  EXPECT_EQ(queue_.Read(whole, Source::kAny), std::string(63, 'b'));
}

TEST_F(AppendQueueTest, AFailedWriteIsFinalAndItsValueStaysReadable) {
  const Extent extent = Push(1, "value");
  failure_ = absl::InternalError("broken");
  EXPECT_EQ(queue_.WriteNext(), failure_);
  failure_ = absl::OkStatus();
  EXPECT_TRUE(absl::IsInternal(queue_.WriteAll()));
  EXPECT_TRUE(absl::IsInternal(queue_.Push(extent.file, 8, "#", "more")));
  EXPECT_EQ(queue_.Read(extent, Source::kDisk), "value");
  EXPECT_EQ(queue_.waiting_bytes(), 0u);
}

TEST_F(AppendQueueTest, LosesNoByteBesideAThreadThatWrites) {
  std::atomic<bool> done{false};
  std::thread writer([&] {
    while (!done) EXPECT_TRUE(queue_.WriteNext().ok());
  });
  std::string expected;
  for (int i = 0; i < 2000; ++i) {
    const std::string payload(1 + i * 7 % 23, static_cast<char>('a' + i % 26));
    EXPECT_EQ(queue_.Read(Push(1, payload), Source::kAny), payload);
    expected += "#" + payload;
    expected.resize(ends_[1]);
  }
  EXPECT_TRUE(queue_.WriteAll().ok());
  EXPECT_EQ(files_[1], expected);
  done = true;
  writer.join();
}

}  // namespace
}  // namespace rasputin::kv
