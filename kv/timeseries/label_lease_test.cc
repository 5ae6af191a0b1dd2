// Which labels a lease gives to which times, and when its row goes [C-66].

#include "kv/timeseries/label_lease.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "kv/engine/testing/memory_engine.h"
#include "kv/format/key.h"
#include "kv/timeseries/timeseries_type.h"
#include "rasputin/storage/v1/journal.pb.h"
#include "rasputin/storage/v1/timeseries.pb.h"

namespace rasputin::kv {
namespace {

class LabelLeaseTest : public testing::Test {
 protected:
  // Each claim asks for 10 more than its last time.
  storage::v1::ClaimLabelsResult ClaimAll(const std::vector<uint64_t>& leases, char labels,
                                          uint64_t first, uint64_t last) {
    storage::v1::ClaimLabelsCommand body;
    body.add_labels()->set_labels_hash(labels);
    body.mutable_labels(0)->add_labels(std::string(1, labels));
    for (const uint64_t lease : leases) {
      storage::v1::ClaimLabelsCommand::Claim& claim = *body.add_claims();
      claim.set_lease(lease);
      claim.set_first_ns(first);
      claim.set_last_ns(last);
      claim.set_until_ns(last + 10);
    }
    Command command;
    command.version = now_ms_ << 16;
    command.body = body.SerializeAsString();
    storage::v1::ClaimLabelsResult result;
    EXPECT_TRUE(result.ParseFromString(
        std::string(ApplyClaimLabels(scope_, command, &batch_).value().response)));
    EXPECT_TRUE(batch_.Commit().ok());
    return result;
  }

  // Returns the terms and the end. A dot stands for labels that the answer leaves out.
  std::string Claim(char labels, uint64_t first, uint64_t last) {
    const storage::v1::LabelLease lease = ClaimAll({1}, labels, first, last).leases(0);
    std::string shown;
    for (const storage::v1::LabelLease::Term& term : lease.terms())
      absl::StrAppend(&shown, term.labels().empty() ? "." : term.labels(0), term.from_ns(), " ");
    return absl::StrCat(shown, lease.until_ns());
  }

  bool Has(uint64_t lease) const {
    return batch_.Get(DataKey(scope_.collection_id, LabelLeaseKey(lease))).value().has_value();
  }

  MemoryEngine engine_;
  IndexedBatch batch_{&engine_};
  RangeScope scope_;
  uint64_t now_ms_ = 1;
};

TEST_F(LabelLeaseTest, OtherLabelsGetATermOnlyAfterItsEnd) {
  EXPECT_EQ(Claim('a', 5, 5), ".0 15");
  EXPECT_EQ(Claim('b', 15, 15), "a0 15");
  EXPECT_EQ(Claim('a', 1, 1), ".0 15");
  EXPECT_EQ(Claim('a', 40, 40), ".0 50");
  EXPECT_EQ(Claim('b', 51, 55), "a0 .51 65");
  EXPECT_EQ(Claim('b', 51, 55), "a0 .51 65");
  EXPECT_EQ(Claim('a', 60, 70), ".0 b51 .70 80");
}

TEST_F(LabelLeaseTest, RemembersEightTerms) {
  for (uint64_t time = 0; time < 180; time += 20) Claim(time % 40 == 0 ? 'a' : 'b', time, time);
  EXPECT_EQ(Claim('a', 0, 0), "b20 .40 b60 .80 b100 .120 b140 .160 170");
}

TEST_F(LabelLeaseTest, NewLeasesDeleteThoseThatHaveRestedForADay) {
  ClaimAll({2, 3}, 'a', 1, 1);
  now_ms_ += 24 * 3600 * 1000;
  ClaimAll({3}, 'a', 2, 2);
  ++now_ms_;
  ClaimAll({1}, 'a', 1, 1);
  EXPECT_FALSE(Has(2));
  EXPECT_TRUE(Has(3));
}

TEST_F(LabelLeaseTest, ARangeThatEndsAmongLeasesHasOnlyItsOwnAndNoLanes) {
  const std::string end = LabelLeaseKey(3);
  scope_.end = end;
  EXPECT_EQ(ClaimAll({1, 2, 3, 4}, 'a', 1, 1).leases_size(), 2);
  EXPECT_FALSE(Has(3));
  const auto lanes = TimeseriesType().Read(scope_, Operation::kJournalRead, {}, engine_);
  ASSERT_TRUE(lanes.ok()) << lanes.status();
  EXPECT_EQ(lanes->code, OutcomeCode::kOk);
}

}  // namespace
}  // namespace rasputin::kv
