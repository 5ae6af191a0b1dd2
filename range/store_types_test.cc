// Tests how whole stores treat the type of a range.

#include <gtest/gtest.h>

#include <string>

#include "kv/format/item_key.h"
#include "kv/format/key.h"
#include "range/testing/test_cluster.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range {
namespace {

using kv::FullKey;
using kv::ItemKey;
using kv::Operation;

// Range 10 begins the collection 5, which is a log.
class StoreTypes : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_EQ(Split(2, 5, "", 10, type::v1::COLLECTION_TYPE_LOG), Outcome::kOk);
  }

  Outcome Split(uint64_t range, uint64_t collection, const std::string& key, uint64_t child,
                type::v1::CollectionType type = type::v1::COLLECTION_TYPE_UNSPECIFIED) {
    storage::v1::SplitCommand split;
    split.set_split_key(FullKey(collection, key));
    split.set_child_range_id(child);
    split.set_child_collection_id(collection);
    split.set_child_collection_type(type);
    return cluster_
        .CallLeader(range, Operation::kSplit, split.split_key(), split.SerializeAsString())
        .outcome;
  }
  Outcome Set(uint64_t range, uint64_t collection) {
    return cluster_.CallLeader(range, Operation::kSet, FullKey(collection, "z"), SetBody("z", "v"))
        .outcome;
  }
  std::string Nearest(const std::string& key) {
    storage::v1::SurveyRead read;
    read.set_key(key);
    read.set_split_key(true);
    const Response response =
        cluster_.CallLeader(10, Operation::kSurvey, FullKey(5, key), read.SerializeAsString());
    storage::v1::SurveyResult result;
    EXPECT_TRUE(result.ParseFromString(std::string(response.body)));
    return result.key();
  }
  uint64_t SplitSize(uint64_t range) {
    EXPECT_TRUE(cluster_.RunUntil([&] { return cluster_.Leader(range) != 0; }));
    return cluster_.store(1)
        .DescribeLoad(cluster_.Now(), RangeId(range), false)
        .value()
        .thresholds.size_bytes();
  }

  TestCluster cluster_{1};
};

TEST_F(StoreTypes, AChildKeepsTheTypeUnlessItBeginsAnotherCollection) {
  ASSERT_EQ(Split(10, 5, ItemKey("m"), 11), Outcome::kOk);
  ASSERT_EQ(Split(11, 6, "", 12), Outcome::kOk);
  cluster_.Crash(1);
  cluster_.Restart(1);
  EXPECT_EQ(Set(11, 5), Outcome::kInvalidArgument);
  EXPECT_EQ(Set(12, 6), Outcome::kOk);
  EXPECT_EQ(SplitSize(11), uint64_t{1} << 30);
  EXPECT_EQ(SplitSize(12), uint64_t{256} << 20);
}

TEST_F(StoreTypes, AnOperationOfAnotherTypeIsRefused) {
  for (const Operation operation : {Operation::kObjectRead, Operation::kObjectDelete}) {
    for (const Response& response : {cluster_.CallLeader(2, operation, FullKey(2, "a"), ""),
                                     cluster_.CallLeader(10, operation, FullKey(5, "a"), "")}) {
      EXPECT_EQ(response.outcome, Outcome::kInvalidArgument);
      EXPECT_NE(response.message.find("another type"), std::string::npos) << response.message;
    }
  }
}

TEST_F(StoreTypes, ASplitIsOnlyAppliedAtAKeyThatTheTypeAllows) {
  EXPECT_EQ(Nearest("ab"), ItemKey("ab"));
  EXPECT_EQ(Nearest(std::string("ab\0", 3)), ItemKey("ab"));
  EXPECT_EQ(Nearest(std::string("a\0\xffz", 4)), ItemKey(std::string("a\0z", 3)));
  EXPECT_EQ(Nearest(kv::ItemEnd("ab")), ItemKey(std::string("ab\0", 3)));
  const std::string unused_offset = ItemKey("s", std::string(9, '\0') + '\7');
  EXPECT_EQ(Split(10, 5, "ab", 11), Outcome::kInvalidArgument);
  EXPECT_EQ(Split(10, 5, unused_offset, 11), Outcome::kInvalidArgument);
  EXPECT_EQ(Split(10, 5, Nearest(unused_offset), 11), Outcome::kOk);
}

TEST_F(StoreTypes, AFullEngineRefusesOnlyWhatAddsData) {
  ASSERT_EQ(Set(2, 2), Outcome::kOk);
  cluster_.engine(1).SetOutOfSpace(true);
  EXPECT_EQ(Set(2, 2), Outcome::kOverloaded);
  kv::v1::DeleteRequest request;
  request.set_key("z");
  EXPECT_EQ(cluster_.CallLeader(2, Operation::kDelete, FullKey(2, "z"), request.SerializeAsString())
                .outcome,
            Outcome::kOk);
  EXPECT_EQ(cluster_.CallLeader(10, Operation::kDropRange, FullKey(5, ""), "").outcome,
            Outcome::kOk);
}

}  // namespace
}  // namespace rasputin::range
