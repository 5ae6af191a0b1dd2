// Which series a lease gives to which times, and when its row goes [C-66].

#include "kv/timeseries/label_lease.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "kv/engine/testing/memory_engine.h"
#include "kv/format/item_key.h"
#include "kv/format/key.h"
#include "kv/range_state/read_cache.h"
#include "kv/timeseries/timeseries_type.h"
#include "rasputin/storage/v1/journal.pb.h"
#include "rasputin/storage/v1/timeseries.pb.h"

namespace rasputin::kv {
namespace {

class LabelLeaseTest : public testing::Test {
 protected:
  // Each letter is a label, and each claim asks for 10 more than its time.
  storage::v1::ClaimLabelsResult ClaimAll(const std::vector<uint64_t>& leases,
                                          const std::string& labels, uint64_t time,
                                          bool may_have_past = false) {
    std::string series = ItemKey("");
    for (const char label : labels) series += ItemKey({&label, 1}) + ItemKey("");
    storage::v1::ClaimLabelsCommand body;
    for (const uint64_t lease : leases) {
      storage::v1::LabelClaim& claim = *body.add_claims();
      claim.set_lease(lease);
      claim.set_series(series + ItemKey(""));
      claim.set_time_ns(time);
      claim.set_until_ns(time + 10);
      claim.set_may_have_past(may_have_past);
      claim.MergeFrom(extras_);
      if (claim.has_restored())
        claim.mutable_restored()->mutable_series()->swap(*claim.mutable_series());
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

  // Returns the terms of the answer, and its end.
  std::string Claim(const std::string& labels, uint64_t time, bool may_have_past = false) {
    const storage::v1::LabelLease lease = ClaimAll({1}, labels, time, may_have_past).leases(0);
    std::string shown;
    for (const storage::v1::LabelLease::Term& term : lease.terms())
      absl::StrAppend(&shown, term.series(), term.from_ns(), " ");
    std::erase_if(shown, [](char byte) { return byte < ' '; });
    return absl::StrCat(shown, lease.until_ns());
  }

  bool Has(uint64_t lease) const {
    return batch_.Get(DataKey(scope_.collection_id, LabelLeaseKey(lease))).value().has_value();
  }

  MemoryEngine engine_;
  IndexedBatch batch_{&engine_};
  RangeScope scope_;
  uint64_t now_ms_ = 1;
  storage::v1::LabelClaim extras_;  // Each claim has these fields.
};

TEST_F(LabelLeaseTest, OnlyFurtherLabelsGetATermAndOnlyAfterTheEnd) {
  EXPECT_EQ(Claim("a", 5), "0 15");
  EXPECT_EQ(Claim("ab", 15), "a0 15");
  EXPECT_EQ(Claim("b", 40), "a0 50");
  EXPECT_EQ(Claim("bc", 51), "a0 bc51 61");
  EXPECT_EQ(Claim("bc", 51), "a0 bc51 61");
  EXPECT_EQ(Claim("a", 70), "a0 bc51 80");
}

TEST_F(LabelLeaseTest, ANewerChoiceOfAttributesGetsOneTermAndAnOlderOneNone) {
  Claim("ab", 5);
  extras_.set_choice(2);
  EXPECT_EQ(Claim("c", 15), "ab0 15");
  EXPECT_EQ(Claim("c", 20), "ab0 c20 30");
  EXPECT_EQ(Claim("d", 40), "ab0 c20 50");
  extras_.set_choice(1);
  EXPECT_EQ(Claim("ab", 60), "ab0 c20 70");
}

TEST_F(LabelLeaseTest, RestoredTermsComeBackInAnyOrder) {
  extras_.mutable_restored()->set_from_ns(20);
  Claim("bc", 30);
  extras_.mutable_restored()->set_from_ns(0);
  EXPECT_EQ(Claim("a", 10), "a0 bc20 40");
  EXPECT_EQ(Claim("d", 10), "a0 bc20 40");
  extras_.Clear();
  EXPECT_EQ(Claim("bcd", 40), "a0 bc20 40");
  extras_.set_choice(1);
  EXPECT_EQ(Claim("d", 41), "a0 bc20 d41 51");
  EXPECT_EQ(Claim("e", 52), "a0 bc20 d41 62");
}

TEST_F(LabelLeaseTest, ARestoredPointMustLieWithinItsLiveTerm) {
  extras_.set_choice(1);
  Claim("a", 5);
  const storage::v1::LabelLease lease = ClaimAll({1}, "ab", 20).leases(0);
  storage::v1::LabelClaim claim;
  *claim.mutable_restored() = lease.terms(0);
  claim.set_until_ns(20);
  EXPECT_TRUE(MayRestoreTerm(lease, claim));
  claim.set_until_ns(21);
  EXPECT_FALSE(MayRestoreTerm(lease, claim));
  *claim.mutable_restored() = lease.terms(1);
  EXPECT_TRUE(MayRestoreTerm(lease, claim));
  claim.mutable_restored()->set_from_ns(19);
  EXPECT_FALSE(MayRestoreTerm(lease, claim));
}

TEST_F(LabelLeaseTest, ALeaseKeepsOnlyItsNewestTerms) {
  for (uint64_t from = 1; from < 100; ++from) {
    extras_.mutable_restored()->set_from_ns(from);
    Claim("a", from);
  }
  const storage::v1::LabelLease lease = ClaimAll({1}, "a", 1).leases(0);
  EXPECT_EQ(lease.terms_size(), 64);
  EXPECT_EQ(lease.terms(0).from_ns(), 36);
}

TEST_F(LabelLeaseTest, ANewLeaseLeavesThePastOfAnOldStreamAlone) {
  Claim("a", 5, /*may_have_past=*/true);
  EXPECT_EQ(Claim("b", 1), "a5 15");
}

TEST_F(LabelLeaseTest, NewLeasesDeleteThoseThatHaveRestedForADay) {
  ClaimAll({2, 3}, "a", 1);
  now_ms_ += 24 * 3600 * 1000;
  ClaimAll({3}, "a", 20);
  ++now_ms_;
  ClaimAll({1}, "a", 1);
  EXPECT_FALSE(Has(2));
  EXPECT_TRUE(Has(3));
}

TEST_F(LabelLeaseTest, ARangeThatEndsAmongLeasesHasOnlyItsOwnAndNoLanes) {
  const std::string end = LabelLeaseKey(3);
  scope_.end = end;
  EXPECT_EQ(ClaimAll({1, 2, 3, 4}, "a", 1).leases_size(), 2);
  EXPECT_FALSE(Has(3));
  ReadCache cache(1 << 20);
  scope_.read_cache = &cache;
  const auto lanes = TimeseriesType().Read(scope_, Operation::kJournalRead, {}, engine_);
  ASSERT_TRUE(lanes.ok()) << lanes.status();
  EXPECT_EQ(lanes->code, OutcomeCode::kOk);
}

}  // namespace
}  // namespace rasputin::kv
