// Which keys are named, and when, from the requests that a LoadBook takes down.

#include "range/load/hot_keys.h"

#include <gtest/gtest.h>

#include <functional>
#include <random>
#include <string>
#include <vector>

#include "range/load/load_book.h"
#include "range/types/descriptor.h"
#include "rasputin/kv/v1/kv.pb.h"

namespace rasputin::range {
namespace {

class HotRange {
 public:
  explicit HotRange(uint64_t seed) : book_(now_, seed), random_(seed) {}

  uint64_t Draw(uint64_t count) { return random_() % count; }
  std::string AnyKey() { return std::to_string(Draw(100'000)); }
  void Send(kv::Operation operation, const std::string& user_key, const absl::Cord& body = {},
            uint32_t operations = 1) {
    const std::string key = CollectionPrefix(2) + user_key;
    RequestWork work{operation, kv::IsWrite(operation), operations, 0, key, key};
    work.body = &body;
    if (operation == kv::Operation::kBatch) work.batch = &body;
    book_.OnRequest(now_, consensus::RangeId(7), work, &load_);
  }
  void Get(const std::string& key) { Send(kv::Operation::kGet, key); }
  void GetDirectly(const std::string& user_key, uint32_t reads) {
    const std::string key = CollectionPrefix(2) + user_key;
    book_.OnDirectReads(now_, consensus::RangeId(7), {key, reads}, &load_);
  }
  void Run(int seconds, int per_second, const std::function<void()>& request) {
    for (int i = 0; i < seconds * per_second; ++i) {
      request();
      now_ += std::chrono::nanoseconds(1'000'000'000 / per_second);
    }
  }
  std::vector<type::v1::HotKey> Hottest() { return load_.meter->hot_keys.Hottest(now_); }

 private:
  consensus::Instant now_{std::chrono::seconds(100)};
  LoadBook book_;
  RangeLoadState load_;
  std::mt19937_64 random_;
};

TEST(HotKeys, AKeyWithMostRequestsIsNamedAtAnyRateAndAfterAnyLoad) {
  for (const int per_second : {5, 20, 5000}) {
    for (uint64_t seed = 0; seed < 3; ++seed) {
      HotRange range(seed);
      range.Run(2, 10'000, [&] { range.Get(range.Draw(2) == 0 ? "earlier" : range.AnyKey()); });
      range.Run(14, per_second, [&] { range.Get(range.Draw(10) > 0 ? "hot" : range.AnyKey()); });
      const auto hot = range.Hottest();
      ASSERT_EQ(hot.size(), 1u) << per_second << " " << seed;
      EXPECT_EQ(hot[0].key(), CollectionPrefix(2) + "hot");
      EXPECT_NEAR(hot[0].share(), 0.9, per_second < 100 ? 0.15 : 0.03);
      EXPECT_EQ(hot[0].write_share(), 0);
      range.Run(12, 1, [] {});
      EXPECT_TRUE(range.Hottest().empty());
    }
  }
}

TEST(HotKeys, AnEvenLoadHasNone) {
  for (const uint64_t keys : {5, 10, 20, 1000}) {
    for (const int per_second : {3, 20, 1000}) {
      HotRange range(keys);
      for (int second = 0; second < 30; ++second) {
        range.Run(1, per_second, [&] { range.Get(std::to_string(range.Draw(keys))); });
        EXPECT_TRUE(range.Hottest().empty()) << keys << " keys at " << per_second;
      }
    }
  }
}

TEST(HotKeys, TheThreeHottestOfBatchesComeInOrder) {
  HotRange range(1);
  range.Run(10, 20, [&] {
    kv::v1::BatchRequest batch;
    for (int i = 0; i < 100; ++i) {
      if (i < 40) {
        batch.add_operations()->mutable_set()->set_key("a");
      } else {
        batch.add_operations()->mutable_get()->set_key(i < 65   ? "b"
                                                       : i < 80 ? "c"
                                                                : range.AnyKey());
      }
    }
    range.Send(kv::Operation::kBatch, "0", absl::Cord(batch.SerializeAsString()), 100);
  });
  const auto hot = range.Hottest();
  ASSERT_EQ(hot.size(), 3u);
  EXPECT_NEAR(hot[0].share(), 0.4, 0.05);
  EXPECT_EQ(hot[0].write_share(), 1);
  EXPECT_EQ(hot[1].write_share(), 0);
  EXPECT_EQ(hot[2].key(), CollectionPrefix(2) + "c");
}

TEST(HotKeys, ASampleOfDirectReadsCountsForAllThatItStandsFor) {
  HotRange range(1);
  range.Run(10, 50, [&] {
    range.GetDirectly("read", 900);
    for (int i = 0; i < 100; ++i) range.Send(kv::Operation::kSet, range.AnyKey());
  });
  ASSERT_EQ(range.Hottest().size(), 1u);
  EXPECT_NEAR(range.Hottest()[0].share(), 0.9, 0.05);
}

TEST(HotKeys, LongKeysAreToldApartBehindTheirCut) {
  for (const size_t bytes : {200, 5000}) {
    const std::string stem(bytes, 'k');
    HotRange range(1);
    range.Run(10, 50, [&] { range.Get(stem + range.AnyKey()); });
    EXPECT_TRUE(range.Hottest().empty());
    range.Run(12, 50, [&] { range.Get(stem + "hot"); });
    const auto hot = range.Hottest();
    ASSERT_EQ(hot.size(), 1u);
    EXPECT_EQ(UserKey(hot[0].key()), (stem + "hot").substr(0, HotKeys::kKeyBytesMax));
    EXPECT_EQ(hot[0].is_cut(), bytes == 5000);
  }
}

TEST(HotKeys, ScansLowerAShareButSubscribersDoNot) {
  HotRange range(1);
  range.Run(10, 50, [&] {
    for (const auto operation : {kv::Operation::kSet, kv::Operation::kScan, kv::Operation::kWatch})
      range.Send(operation, "a");
  });
  ASSERT_EQ(range.Hottest().size(), 1u);
  EXPECT_NEAR(range.Hottest()[0].share(), 0.5, 0.01);
}

}  // namespace
}  // namespace rasputin::range
