// Which keys count as lost, and which ranges take their place, when the directory lags behind.

#include "range/offline/lost_ranges.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kv/client_leases/lease_keys.h"
#include "kv/engine/indexed_batch.h"
#include "kv/engine/testing/memory_engine.h"
#include "kv/format/key.h"
#include "kv/log/log_keys.h"
#include "range/meta/meta_collections.h"
#include "range/offline/recovery_plan.h"
#include "range/types/descriptor.h"

namespace rasputin::range {
namespace {

using storage::v1::SurvivorReport;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

// An empty `end` is that of the key space.
RangeDescriptor Range(uint64_t id, const std::string& start, const std::string& end,
                      uint64_t store) {
  RangeDescriptor range;
  range.set_range_id(id);
  range.set_generation(5);
  range.set_collection_id(2);
  range.set_start_key(kv::FullKey(2, start));
  if (!end.empty()) range.set_end_key(kv::FullKey(2, end));
  range.add_replicas()->set_store_id(store);
  range.mutable_replicas(0)->set_replica_id(store);
  return range;
}

// The stores 1 and 2 survive, and store 3 is lost. Store 1 has the meta range.
class LostRangesTest : public testing::Test {
 protected:
  LostRangesTest() : reports_(2) {
    for (const uint64_t store : {1, 2}) {
      reports_[store - 1].set_store_id(store);
      reports_[store - 1].set_taken_at_ms(1000 * store);
    }
    RangeDescriptor meta = Range(kMetaRangeId, "", "", 1);
    meta.set_start_key(CollectionPrefix(1));
    meta.set_end_key(CollectionPrefix(2));
    Hold(meta);
    List(meta);
    directory()->set_next_range_id(100);
    for (const uint64_t store : {1, 2, 3}) directory()->add_store_ids(store);
    AddCollection(2);
  }

  storage::v1::DirectoryReport* directory() { return reports_[0].mutable_directory(); }
  void List(const RangeDescriptor& range) { *directory()->add_ranges() = range; }
  void Hold(const RangeDescriptor& range) {
    auto* replica = reports_[range.replicas(0).store_id() - 1].add_replicas();
    *replica->mutable_range() = range;
    *replica->mutable_members() = range.replicas();
    replica->set_replica_id(range.replicas(0).replica_id());
  }
  // The other voter is lost, and the descriptor is older than all others.
  void HoldStale(RangeDescriptor range) {
    range.set_generation(1);
    *range.add_replicas() = Range(0, "", "", 3).replicas(0);
    Hold(range);
  }
  void AddCollection(uint64_t id) {
    type::v1::Collection* collection = directory()->add_collections();
    collection->set_id(id);
    collection->set_name(absl::StrCat("c", id));
    collection->set_ready(true);
  }

  // Returns "ID COLLECTION:START" for each new range.
  std::vector<std::string> Plan() {
    plan_ = PlanRecovery(reports_, {consensus::StoreId(3)}).value();
    std::vector<std::string> lines;
    for (const NewRange& made : plan_.new_ranges) {
      lines.push_back(absl::StrCat(made.lost.range().range_id(), " ", made.lost.collection(), ":",
                                   UserKey(made.lost.range().start_key())));
    }
    return lines;
  }

  // Enters the missed rows into the directory, and says what each name then means.
  std::vector<std::string> NamesAfterEntering() {
    kv::MemoryEngine engine;
    kv::IndexedBatch batch(&engine);
    for (const type::v1::Collection& row : directory()->collections())
      EXPECT_TRUE(meta::PutCollection(row, &batch).ok());
    for (const auto* entered : {&plan_.missed.amended, &plan_.missed.collections}) {
      for (const auto& [id, row] : *entered)
        EXPECT_TRUE(meta::EnterMissedCollection(row, &batch).ok());
    }
    std::vector<std::string> lines;
    for (const char* name : {"c2", "c3", "recovered-2", "recovered-3"}) {
      const auto row = meta::LoadCollectionByName(name, batch).value();
      if (!row.has_value()) continue;
      EXPECT_FALSE(row->dropping()) << name;
      lines.push_back(absl::StrCat(row->name(), " is ", row->id()));
    }
    return lines;
  }

  std::vector<SurvivorReport> reports_;
  RecoveryPlan plan_;
};

TEST_F(LostRangesTest, KeepsTheIdAndOutranksTheLostReplicas) {
  List(Range(2, "", "m", 3));
  Hold(Range(7, "m", "", 2));
  ASSERT_THAT(Plan(), ElementsAre("2 c2:"));
  const RangeDescriptor& range = plan_.new_ranges[0].lost.range();
  EXPECT_EQ(range.end_key(), kv::FullKey(2, "m"));
  EXPECT_GT(range.generation(), kIdsSkipped);
  EXPECT_GT(range.replicas(0).replica_id(), kIdsSkipped);
  EXPECT_EQ(range.replicas(0).store_id(), 1u);
  EXPECT_EQ(plan_.new_ranges[0].lost.version(), kv::VersionAfter(0, 1000)) << "the lower median";
  EXPECT_THAT(plan_.obstacle, IsEmpty());
}

TEST_F(LostRangesTest, KnowsWhatTheRevivedMetaRangeHasMissed) {
  *reports_[0].mutable_replicas(0)->add_members() = Range(0, "", "", 3).replicas(0);
  directory()->set_next_collection_id(4);
  directory()->set_next_store_id(5);
  for (const uint64_t store : {4, 5}) reports_[1].add_listed_stores()->set_store_id(store);
  // Collection 3 was dropped earlier, 4 is lost, 5 survives, 6 was dropped, and 7 is too new.
  for (const uint64_t id : {3, 4, 5, 6}) {
    type::v1::Collection* collection = reports_[1].add_listed_collections();
    collection->set_id(id);
    collection->set_name(absl::StrCat("c", id));
    collection->set_ready(true);
  }
  for (const uint64_t id : {2, 5, 6, 7}) {
    RangeDescriptor range = Range(10 + id, "", "", 2);
    range.set_collection_id(id);
    range.set_start_key(CollectionPrefix(id));
    if (id < 7) range.set_end_key(CollectionPrefix(id == 2 ? 4 : id + 1));
    range.set_dropped(id == 6);
    if (id == 7) range.set_collection_type(type::v1::COLLECTION_TYPE_LOG);
    Hold(range);
  }
  directory()->mutable_collections(0)->mutable_options()->set_retention_ms(10);
  type::v1::Collection* seen = reports_[1].add_listed_collections();
  seen->set_id(2);
  seen->set_name(directory()->collections(0).name());
  seen->set_ready(true);
  seen->mutable_options()->set_retention_ms(3000);
  (*directory()->mutable_collection_changes())[2] = 20;
  reports_[1].set_listed_change(19);
  EXPECT_THAT(Plan(), ElementsAre("2 c4:"));
  EXPECT_THAT(plan_.missed.amended, IsEmpty()) << "the list is older than the row";
  reports_[1].set_listed_change(20);
  Plan();
  ASSERT_THAT(plan_.missed.amended, ElementsAre(testing::Key(2)));
  EXPECT_EQ(plan_.missed.amended[2].options().retention_ms(), 3000u);
  directory()->mutable_collections(0)->set_closed_by(77);
  Plan();
  EXPECT_EQ(plan_.missed.amended.at(2).closed_by(), 0u);
  RangeDescriptor half_filled = reports_[1].replicas(0).range();
  reports_[1].mutable_replicas()->DeleteSubrange(0, 1);
  half_filled.mutable_replicas(0)->set_store_id(1);
  half_filled.mutable_replicas(0)->set_replica_id(1);
  HoldStale(half_filled);
  Plan();
  EXPECT_THAT(plan_.missed.amended, IsEmpty());
  EXPECT_THAT(plan_.missed.stores, ElementsAre(testing::Key(5)));
  EXPECT_THAT(plan_.missed.collections, ElementsAre(testing::Key(4), testing::Key(5)));
  EXPECT_THAT(plan_.missed.without_ranges, ElementsAre(testing::Key(6)));
  EXPECT_THAT(plan_.missed.without_rows, ElementsAre(7));
}

TEST_F(LostRangesTest, AStaleLastRangeHidesNoMissedCollection) {
  *reports_[0].mutable_replicas(0)->add_members() = Range(0, "", "", 3).replicas(0);
  directory()->set_next_collection_id(3);
  directory()->set_next_store_id(4);
  HoldStale(Range(2, "", "", 1));
  RangeDescriptor nameless = Range(9, "", "", 2);
  nameless.set_collection_id(4);
  nameless.set_start_key(CollectionPrefix(4));
  Hold(nameless);
  type::v1::Collection* collection = reports_[1].add_listed_collections();
  collection->set_id(3);
  collection->set_name("c3");
  collection->set_ready(true);
  EXPECT_THAT(Plan(), ElementsAre("3 c3:"));
  EXPECT_EQ(plan_.missed.collections.at(4).name(), "recovered-4");
}

TEST_F(LostRangesTest, LeavesAMissedDropToTheOperator) {
  *reports_[0].mutable_replicas(0)->add_members() = Range(0, "", "", 3).replicas(0);
  directory()->set_next_collection_id(3);
  directory()->set_next_store_id(4);
  HoldStale(Range(2, "", "m", 1));
  RangeDescriptor dropped = Range(3, "m", "", 2);
  dropped.set_dropped(true);
  Hold(dropped);
  Plan();
  EXPECT_THAT(plan_.missed.seemingly_dropped, ElementsAre("c2"));
  EXPECT_TRUE(plan_.missed.empty());
}

TEST_F(LostRangesTest, TakesAMissedSwapFromTheNewestList) {
  *reports_[0].mutable_replicas(0)->add_members() = Range(0, "", "", 3).replicas(0);
  AddCollection(3);
  directory()->set_next_collection_id(4);
  directory()->set_next_store_id(4);
  RangeDescriptor stale = Range(2, "", "", 1);
  stale.set_end_key(CollectionPrefix(3));
  HoldStale(stale);
  RangeDescriptor lost = Range(3, "", "", 3);
  lost.set_collection_id(3);
  lost.set_start_key(CollectionPrefix(3));
  List(lost);
  reports_[1].set_listed_change(30);
  for (const type::v1::Collection& row : directory()->collections()) {
    (*directory()->mutable_collection_changes())[row.id()] = 20;
    type::v1::Collection* seen = reports_[1].add_listed_collections();
    *seen = row;
    seen->set_name(absl::StrCat("c", 5 - row.id()));
    seen->set_fence(1);
  }
  ASSERT_THAT(Plan(), ElementsAre("3 c2:"));
  EXPECT_EQ(plan_.new_ranges[0].lost.range().fence(), 1u);
  EXPECT_THAT(plan_.fences, ElementsAre(testing::Pair(2u, 1u))) << "or it would serve as c2";
  EXPECT_THAT(plan_.missed.seemingly_dropped, IsEmpty());
  EXPECT_THAT(NamesAfterEntering(), ElementsAre("c2 is 3", "c3 is 2"));

  // The outgoing side was then dropped, and its name was given to a new collection.
  reports_[1].mutable_listed_collections(0)->set_id(4);
  reports_[1].mutable_listed_collections(0)->clear_fence();
  Plan();
  EXPECT_THAT(plan_.missed.seemingly_dropped, ElementsAre("recovered-2"));
  EXPECT_THAT(NamesAfterEntering(), ElementsAre("c2 is 3", "c3 is 4", "recovered-2 is 2"));
}

TEST_F(LostRangesTest, TakesThePortsFromTheNewestList) {
  *reports_[0].mutable_replicas(0)->add_members() = Range(0, "", "", 3).replicas(0);
  directory()->set_next_collection_id(3);
  directory()->set_next_store_id(4);
  (*directory()->mutable_collection_changes())[2] = 20;
  HoldStale(Range(2, "", "", 1));
  for (const uint32_t i : {0, 1}) {
    reports_[i].set_listed_change(29 - i);
    type::v1::Collection* seen = reports_[i].add_listed_collections();
    *seen = directory()->collections(0);
    seen->mutable_options()->mutable_keyspace()->set_slot_number(2 + i);
  }
  Plan();
  EXPECT_EQ(plan_.missed.amended.at(2).options().keyspace().slot_number(), 2u);
  EXPECT_THAT(plan_.missed.seemingly_dropped, IsEmpty());
  reports_[0].clear_listed_collections();
  Plan();
  EXPECT_TRUE(plan_.missed.empty());
  EXPECT_THAT(plan_.missed.seemingly_dropped, ElementsAre("c2"));
  type::v1::Collection* successor = reports_[0].add_listed_collections();
  *successor = directory()->collections(0);
  successor->set_id(3);
  Plan();
  EXPECT_THAT(plan_.missed.collections, ElementsAre(testing::Key(3)));
  EXPECT_THAT(plan_.missed.seemingly_dropped, IsEmpty()) << "that would drop the successor";
  EXPECT_THAT(plan_.missed.replaced, ElementsAre("c2"));
}

// Store 1 has the keys in range 2, and store 2 has the leases in range 3.
class LeaseRepairsTest : public LostRangesTest {
 protected:
  LeaseRepairsTest() {
    AddCollection(3);
    directory()->mutable_collections(1)->set_type(type::v1::COLLECTION_TYPE_CLIENT_LEASES);
    keys_.set_end_key(CollectionPrefix(3));
    leases_.set_collection_id(3);
    leases_.set_start_key(CollectionPrefix(3));
    for (SurvivorReport& report : reports_) report.set_lists_leased_keys(true);
    for (const uint64_t lease : {7, 8, 9}) {
      storage::v1::LeasedKey* leased = reports_[0].add_leased_keys();
      leased->set_key(kv::FullKey(2, absl::StrCat("lock", lease)));
      leased->set_lease_id(lease);
    }
    // Lease 7 has its key, 8 has given it up, and 9 is unknown.
    storage::v1::LeaseRows* rows = reports_[1].add_lease_rows();
    rows->set_range_id(3);
    rows->add_keys(kv::ClientLeaseKey(7));
    rows->add_keys(kv::AttachmentKey(7, kv::FullKey(2, "lock7")));
    rows->add_keys(kv::ClientLeaseKey(8));
  }

  RangeDescriptor keys_ = Range(2, "", "", 1);
  RangeDescriptor leases_ = Range(3, "", "", 2);
};

TEST_F(LeaseRepairsTest, ARevivedRangeLosesTheKeysThatHaveLeftTheirLease) {
  HoldStale(keys_);
  Hold(leases_);
  Plan();
  const auto lease = [](uint64_t id) {
    return testing::Property(&storage::v1::LeasedKey::lease_id, id);
  };
  EXPECT_THAT(plan_.leases.ended_keys.at(2), ElementsAre(lease(8), lease(9)));
  EXPECT_THAT(plan_.leases.unjudged_keys, IsEmpty());
  reports_[1].mutable_lease_rows(0)->add_keys(kv::AttachmentKey(7, kv::FullKey(2, "lock9")));
  Plan();
  EXPECT_THAT(plan_.leases.unjudged_keys, ElementsAre(kv::FullKey(2, "lock9")));
  reports_[1].clear_lease_rows();
  Plan();
  EXPECT_THAT(plan_.leases.ended_keys, IsEmpty());
  EXPECT_EQ(plan_.leases.unjudged_keys.size(), 3u);
}

TEST_F(LeaseRepairsTest, LeasesThatWereJustRecoveredProveNothing) {
  HoldStale(keys_);
  leases_.set_generation(kIdsSkipped + 5);
  Hold(leases_);
  Plan();
  EXPECT_THAT(plan_.leases.ended_keys, IsEmpty());
}

TEST_F(LeaseRepairsTest, RevivedLeasesProveNothingAndLearnOfAllKeys) {
  HoldStale(keys_);
  HoldStale(leases_);
  Plan();
  EXPECT_THAT(plan_.leases.ended_keys, IsEmpty());
  EXPECT_EQ(plan_.leases.needed_rows.at(3).size(), 6u);
  EXPECT_THAT(plan_.leases.keys_of_lost_leases, ElementsAre(kv::FullKey(2, "lock9")));
}

TEST_F(LeaseRepairsTest, ARangeWithItsMajorityLosesNoKey) {
  Hold(keys_);
  Hold(leases_);
  Plan();
  EXPECT_THAT(plan_.leases.ended_keys, IsEmpty());
  EXPECT_THAT(plan_.leases.needed_rows, IsEmpty());
}

TEST_F(LostRangesTest, AMajorityOfOlderCopiesTakesNoKeysFromANewerReplica) {
  Hold(Range(2, "", "", 2));
  RangeDescriptor newer = Range(3, "m", "", 1);
  newer.set_generation(9);
  *newer.add_replicas() = Range(0, "", "", 3).replicas(0);
  Hold(newer);
  Plan();
  EXPECT_THAT(plan_.obstacle, HasSubstr("are older copies"));
}

TEST_F(LostRangesTest, BelievesAReplicaThatTheDirectoryDoesNotKnow) {
  List(Range(2, "", "", 3));
  Hold(Range(2, "", "", 2));
  EXPECT_THAT(Plan(), IsEmpty());
}

TEST_F(LostRangesTest, GivesUnlistedRangesIdsThatNoSurvivorKnows) {
  List(Range(2, "", "", 2));
  Hold(Range(2, "", "m", 2));
  AddCollection(3);
  reports_[1].add_other_range_ids(3);
  reports_[1].add_absorbed_range_ids(4);
  EXPECT_THAT(Plan(), ElementsAre("5 c2:m", "6 c3:"));
  directory()->set_next_range_id(6);
  Plan();
  EXPECT_THAT(plan_.obstacle, HasSubstr("no id left"));
}

TEST_F(LostRangesTest, DoesNotReviveAnAbsorbedId) {
  List(Range(2, "", "m", 3));
  List(Range(3, "m", "", 3));
  reports_[1].add_absorbed_range_ids(3);
  EXPECT_THAT(Plan(), ElementsAre("2 c2:", "4 c2:m"));
}

TEST_F(LostRangesTest, MarksTheRangeOfARemovedCollectionAsDropped) {
  List(Range(2, "", "", 3));
  directory()->clear_collections();
  ASSERT_THAT(Plan(), ElementsAre("2 :"));
  EXPECT_TRUE(plan_.new_ranges[0].lost.range().dropped());
}

TEST_F(LostRangesTest, ThawsANeighbourThatWasFrozenForTheLostRange) {
  List(Range(2, "", "m", 3));
  RangeDescriptor right = Range(3, "m", "", 2);
  right.mutable_frozen_by()->set_left_range_id(2);
  Hold(right);
  ASSERT_THAT(Plan(), ElementsAre("2 c2:"));
  EXPECT_TRUE(plan_.new_ranges[0].lost.range().merge().abandoned());
  EXPECT_EQ(plan_.new_ranges[0].lost.range().merge().right_generation(), 4u);
}

TEST_F(LostRangesTest, JoinsTheLostRangesOfOnePartition) {
  const std::string middle = kv::LogOffsetKey(kv::LogPartitionKey("s", 0), 10);
  for (RangeDescriptor range : {Range(2, "", middle, 3), Range(3, middle, "", 3)}) {
    range.set_collection_type(type::v1::COLLECTION_TYPE_LOG);
    List(range);
  }
  EXPECT_THAT(Plan(), ElementsAre("2 c2:"));
}

TEST_F(LostRangesTest, NeedsEveryStoreOnlyIfARangeSeemsLost) {
  reports_.pop_back();
  List(Range(2, "", "m", 2));
  EXPECT_THAT(Plan(), IsEmpty());
  EXPECT_THAT(plan_.obstacle, IsEmpty());
  List(Range(3, "m", "", 3));
  reports_[0].add_listed_store_ids(4);
  EXPECT_THAT(Plan(), ElementsAre("3 c2:m"));
  EXPECT_THAT(plan_.obstacle, HasSubstr("the stores 2,4 may hold newer ones"));
}

TEST_F(LostRangesTest, CutsAStaleRangeAtANewerOneAndNamesWhatLiesBehindThat) {
  HoldStale(Range(2, "", "", 1));
  Hold(Range(3, "m", "p", 2));
  EXPECT_THAT(Plan(), ElementsAre("4 c2:p"));
  EXPECT_EQ(plan_.verdicts.at(2).end_key, kv::FullKey(2, "m"));
  EXPECT_THAT(plan_.obstacle, IsEmpty());
}

TEST_F(LostRangesTest, NamesACollectionWhoseCreationTheSurvivorHasMissed) {
  HoldStale(Range(2, "", "", 1));
  RangeDescriptor created = Range(7, "", "", 3);
  created.set_collection_id(3);
  created.set_start_key(CollectionPrefix(3));
  List(created);
  AddCollection(3);
  EXPECT_THAT(Plan(), ElementsAre("7 c3:"));
}

TEST_F(LostRangesTest, RevivesNothingWhileAnyStoreIsUnreported) {
  HoldStale(Range(2, "", "", 1));
  reports_.pop_back();
  Plan();
  EXPECT_THAT(plan_.obstacle, HasSubstr("store 2 may hold newer ones"));
}

TEST_F(LostRangesTest, RefusesTwoMajoritiesForOneKey) {
  Hold(Range(2, "", "", 1));
  Hold(Range(3, "m", "", 2));
  Plan();
  EXPECT_THAT(plan_.obstacle, HasSubstr("range 3 holds some of its keys"));
}

TEST_F(LostRangesTest, RefusesWithoutTheMetaRange) {
  reports_[0].clear_replicas();
  EXPECT_THAT(Plan(), IsEmpty());
  EXPECT_THAT(plan_.obstacle, HasSubstr("restore a backup into a new cluster"));
}

}  // namespace
}  // namespace rasputin::range
