// Hot keys reach only the callers who may read them.

#include "server/front/services/admin/hot_key_finder.h"

#include <gtest/gtest.h>

#include <string>

#include "api/route/full_key.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/testing/fake_cluster.h"

namespace rasputin::server {
namespace {

// It may read the keys from "a" up to "bb" of the default collection.
struct SightUpToBb final : Sight {
  bool ShowsCollection(const std::string&) const override { return true; }
  bool ShowsAllRanges() const override { return true; }
  bool Cut(const std::string&, range::RangeDescriptor*) const override { return true; }
  bool MayRead(const std::string& collection, const std::string& start,
               const std::string& end) const override {
    return collection == "default" && start >= "a" && !end.empty() && end <= "bb";
  }
  bool MayWrite(const std::string&, const std::string&, const std::string&) const override {
    return true;
  }
};

class HotKeyFinderTest : public testing::Test {
 protected:
  void AddHotKey(uint64_t collection, const std::string& key, bool is_cut = false) {
    cluster_.reviews[2].load.set_hot_share(0.3);
    type::v1::HotKey& hot = cluster_.reviews[2].hot_keys.emplace_back();
    hot.set_key(api::FullKey(collection, key));
    hot.set_is_cut(is_cut);
    hot.set_share(0.3);
  }

  // Returns what both calls show, as a text such as "default/a -".
  std::string Shown() {
    admin::v1::DescribeRangeRequest request;
    request.set_range_id(2);
    const auto report = cluster_.Call(3, Rpc::kClusterDescribeRange, request)
                            .Body<admin::v1::DescribeRangeResponse>();
    const auto loads = cluster_.Call(3, Rpc::kClusterListLoads, admin::v1::ListLoadsRequest())
                           .Body<admin::v1::ListLoadsResponse>();
    std::string listed;
    for (const admin::v1::RangeActivity& range : loads.ranges()) listed += TextOf(range);
    EXPECT_EQ(listed, TextOf(report));
    return listed;
  }

  template <typename Report>
  static std::string TextOf(const Report& report) {
    std::string text;
    for (const type::v1::HotKey& hot : report.hot_keys()) {
      EXPECT_EQ(hot.share(), 0.3);
      text += hot.collection() + (hot.withheld() ? "-" : "/") + hot.key();
      text += hot.is_cut() ? "... " : " ";
    }
    return text;
  }

  FakeCluster cluster_{3};
};

TEST_F(HotKeyFinderTest, WithholdsWhatTheCallerMayNotRead) {
  EXPECT_EQ(Shown(), "");
  AddHotKey(api::kDefaultCollectionId, "b");
  AddHotKey(api::kDefaultCollectionId, "b", /*is_cut=*/true);
  AddHotKey(api::kDefaultCollectionId, "c");
  EXPECT_EQ(Shown(), "default/b default/b... default/c ");
  const SightUpToBb sight{};
  Caller caller;
  caller.user = "ann";
  caller.sight = &sight;
  cluster_.caller = &caller;
  EXPECT_EQ(Shown(), "default/b - - ") << "the key that is cut may be bz";
  cluster_.caller = nullptr;
}

TEST_F(HotKeyFinderTest, WithholdsTheKeysOfAnUnknownCollection) {
  AddHotKey(99, "b");
  EXPECT_EQ(Shown(), "- ");
}

}  // namespace
}  // namespace rasputin::server
