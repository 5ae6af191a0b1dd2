// Spoils surveys of a healthy cluster, and checks which problems are found in them.

#include "server/status/inspection/problem_finder.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <deque>

#include "server/front/ports/value_sketch.h"
#include "server/status/inspection/collection_problems.h"
#include "server/status/inspection/subscriber_problems.h"
#include "server/status/inspection/testing/test_survey.h"

namespace rasputin::server {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using Contact = SurveyedStore::Contact;

class ProblemFinderTest : public ::testing::Test {
 protected:
  Survey Next() {
    ++surveys_;
    if (first_.empty()) return survey_;
    Survey next = first_.front();
    first_.pop_front();
    return next;
  }
  std::vector<std::string> Ids() { return IdsOf((found_ = finder_.List()).problems()); }
  inspection::v1::StoreHealth* Store(uint64_t id) {
    return HealthAt(&survey_, id)->mutable_store();
  }
  const std::string& Text(int index = 0) const { return found_.problems(index).text(); }

  std::deque<Survey> first_;  // These come before `survey_`.
  Survey survey_ = HealthySurvey();
  int surveys_ = 0;
  consensus::Instant now_{};
  ProblemFinder finder_{{[this] { return Next(); }, [this] { return now_; },
                         [this](consensus::Duration pause) { now_ += pause; }}};
  admin::v1::ListProblemsResponse found_;
};

TEST_F(ProblemFinderTest, AsksAHealthyClusterOnce) {
  EXPECT_THAT(Ids(), IsEmpty());
  EXPECT_EQ(surveys_, 1);
  EXPECT_EQ(found_.stores(), 3u);
}

TEST_F(ProblemFinderTest, AStoreWhoseProgramIsTooOldForTheClusterCountsAsDown) {
  Store(3)->mutable_version()->set_known(3);
  EXPECT_THAT(Ids(), testing::Contains("store-silent"));
  EXPECT_THAT(Text(), HasSubstr("knows cluster version 4"));
  EXPECT_EQ(found_.tolerance().nodes(), 0u);
}

TEST_F(ProblemFinderTest, IgnoresAHandover) {
  Store(2)->clear_led_range_ids();
  first_.push_back(std::exchange(survey_, HealthySurvey()));
  Store(3)->clear_led_range_ids();
  EXPECT_THAT(Ids(), IsEmpty());
}

TEST_F(ProblemFinderTest, ReportsADeadStoreBeforeItsEffectsAndThenLooksOnlyOnce) {
  LoseContact(&survey_, 3);
  EXPECT_THAT(Ids(),
              ElementsAre("store-silent", "range-without-leader", "range-short-of-replicas"));
  EXPECT_THAT(found_.problems(1).range_ids(), ElementsAre(3));
  EXPECT_THAT(Text(2), HasSubstr("Ranges 1 and 2 have fewer"));
  EXPECT_EQ(surveys_, 2);
  EXPECT_EQ(Ids().size(), 3u);
  EXPECT_EQ(surveys_, 3);
  now_ += std::chrono::minutes(1);
  EXPECT_EQ(Ids().size(), 3u);
  EXPECT_EQ(surveys_, 5);
}

TEST_F(ProblemFinderTest, SaysThatNothingIsServedBeforeTheLeasesOfALostMajorityEnd) {
  for (const uint64_t id : {2, 3}) Store(1)->add_supporting_store_ids(id);
  LoseContact(&survey_, 3);
  EXPECT_THAT(Ids(), ElementsAre("store-silent"));
  EXPECT_THAT(Text(), testing::Not(HasSubstr("majority")));
  LoseContact(&survey_, 2);
  EXPECT_THAT(Ids(), ElementsAre("store-silent", "store-silent"));
  EXPECT_THAT(Text(), HasSubstr("the cluster serves nothing"));
  survey_.ranges[0] = {1, 1, {1}};
  EXPECT_THAT(Ids(), ElementsAre("store-silent", "store-silent"));
  EXPECT_THAT(Text(), HasSubstr("Without stores 2 and 3, ranges 2 and 3 cannot serve"));
}

TEST_F(ProblemFinderTest, BlamesTheNetworkIfAnotherStoreHearsTheSilentOne) {
  LoseContact(&survey_, 3);
  Store(2)->add_supporting_store_ids(3);
  EXPECT_THAT(Ids(), ElementsAre("store-silent"));
  EXPECT_THAT(Text(), HasSubstr("store 2 still hears it"));
}

TEST_F(ProblemFinderTest, IgnoresARangeThatOnlyTheDirectoryStillLists) {
  survey_.ranges.push_back({9, 3, {1, 2, 3}});
  EXPECT_THAT(Ids(), IsEmpty());
}

TEST_F(ProblemFinderTest, CountsNoReplicaThatNeedsASnapshot) {
  Store(1)->add_lagging_range_ids(1);
  Store(1)->add_lagging_store_ids(2);
  EXPECT_THAT(Ids(), ElementsAre("range-short-of-replicas"));
}

TEST_F(ProblemFinderTest, SaysWhyTheReplicaOfARunningStoreDoesNotWork) {
  Store(1)->add_lagging_range_ids(1);
  Store(1)->add_lagging_store_ids(2);
  const auto advice = [this] { return finder_.List().problems().rbegin()->advice(); };
  EXPECT_THAT(advice(), HasSubstr("Store 2 runs, but grants store 1 no lease"));
  Store(1)->add_supporting_store_ids(2);
  EXPECT_THAT(advice(), HasSubstr("copies the missing replicas by itself"));
  Store(2)->set_disk_full(true);
  EXPECT_THAT(advice(), HasSubstr("range replicas 1 remove 2"));
}

TEST_F(ProblemFinderTest, AsksForNodesIfThereAreFewerThanReplicas) {
  survey_.ranges[1].voters_wanted = 5;
  EXPECT_THAT(Ids(), ElementsAre("range-short-of-replicas"));
  EXPECT_THAT(found_.problems(0).advice(), HasSubstr("Add nodes"));
}

TEST_F(ProblemFinderTest, ReportsADamagedStoreAsDamagedAndNotAsSilent) {
  LoseContact(&survey_, 3, Contact::kAbsent);
  HealthAt(&survey_, 3)->set_damage("a checksum is wrong");
  Store(1)->add_led_range_ids(3);
  EXPECT_THAT(Ids(), ElementsAre("replica-damaged", "range-short-of-replicas"));
}

TEST_F(ProblemFinderTest, NeverAsksForAStoreThatWasDeclaredLost) {
  LoseContact(&survey_, 3);
  survey_.stores[2].declared_lost = true;
  Store(1)->add_led_range_ids(3);
  Store(1)->add_lagging_range_ids(1);
  Store(1)->add_lagging_store_ids(3);
  EXPECT_THAT(Ids(), ElementsAre("store-silent", "range-short-of-replicas"));
  EXPECT_EQ(found_.problems(0).command(), "rasputin store forget 3");
  EXPECT_THAT(found_.problems(1).advice(), ::testing::Not(HasSubstr("Store 3 runs")));
  EXPECT_THAT(found_.problems(1).advice(), ::testing::Not(HasSubstr("Bring store 3")));
}

TEST_F(ProblemFinderTest, WarnsBeforeDisksOfAnySizeAreFull) {
  constexpr uint64_t kGib = uint64_t{1} << 30;
  for (const auto& [size, limit] : {std::pair(5, 1), {20, 2}, {500, 50}, {8000, 100}}) {
    Store(2)->set_disk_bytes(size * kGib);
    Store(2)->set_disk_free_bytes(limit * kGib);
    EXPECT_THAT(Ids(), IsEmpty()) << size;
    Store(2)->set_disk_free_bytes(limit * kGib - 1);
    EXPECT_THAT(Ids(), ElementsAre("disk-nearly-full")) << size;
  }
  Store(2)->set_disk_full(true);
  EXPECT_THAT(Ids(), ElementsAre("disk-full"));
}

TEST_F(ProblemFinderTest, BlamesTheAskingNodeIfItsOwnClockIsTheOddOne) {
  survey_.stores[1].clock_offset_ms = survey_.stores[2].clock_offset_ms = 3000;
  EXPECT_THAT(Ids(), ElementsAre("clock-differs"));
  EXPECT_EQ(Text(), "The clock of store 1 is 3.0 s behind the others.");
}

TEST_F(ProblemFinderTest, AcceptsAClockOnlyWithinATenthOfASecond) {
  survey_.stores[1].clock_offset_ms = 100;
  EXPECT_THAT(Ids(), ElementsAre());
  survey_.stores[1].clock_offset_ms = 200;
  ASSERT_THAT(Ids(), ElementsAre("clock-differs"));
  EXPECT_EQ(Text(), "The clock of store 2 is 0.2 s ahead of the others.");
}

TEST_F(ProblemFinderTest, NamesWhoHasWhichValueOfAFlag) {
  (*HealthAt(&survey_, 2)->mutable_flags())["lease-duration-ms"] = "3000";
  EXPECT_THAT(Ids(), ElementsAre("flags-differ"));
  EXPECT_THAT(Text(), HasSubstr("2000 at stores 1 and 3; 3000 at store 2"));
}

TEST_F(ProblemFinderTest, ReportsAnUnfinishedUpgradeOnlyWhenAllProgramsAgree) {
  for (const uint64_t id : {1, 2, 3}) Store(id)->mutable_version()->set_in_force(3);
  EXPECT_THAT(Ids(), ElementsAre("upgrade-not-finished"));
  survey_.stores[0].answer.set_program("0.3.0");
  EXPECT_THAT(Ids(), ElementsAre("versions-differ"));
}

TEST_F(ProblemFinderTest, CountsABackupOnceAndKeepsItsNameOutOfTheText) {
  backup::v1::Backup nightly;
  nightly.set_name("nightly");
  nightly.set_overdue_after_ms(1000);
  nightly.set_age_ms(2000);
  for (const uint64_t id : {1, 2}) *Store(id)->add_troubled_backups() = nightly;
  EXPECT_THAT(Ids(), ElementsAre("backup-overdue"));
  EXPECT_EQ(Text(), "1 backup is overdue.");
  Store(1)->mutable_troubled_backups(0)->set_problem("the disk is full");
  EXPECT_THAT(Ids(), ElementsAre("backup-failing", "backup-overdue"));
  EXPECT_EQ(Text(), "1 backup is failing.");
}

TEST_F(ProblemFinderTest, TellsASubscriberNearTheEndOfItsHistoryFromOneBeyondIt) {
  inspection::v1::SubscriberLag lag;
  lag.set_name("mailer");
  lag.set_retention_ms(10'000);
  lag.set_lag_ms(7'999);
  EXPECT_FALSE(IsSubscriberLate(lag));
  lag.set_orphaned(true);
  EXPECT_TRUE(IsSubscriberLate(lag));
  lag.set_orphaned(false);
  lag.set_lag_ms(8'000);
  EXPECT_TRUE(IsSubscriberLate(lag));
  for (const uint64_t id : {1, 2}) *Store(id)->add_late_subscribers() = lag;
  EXPECT_THAT(Ids(), ElementsAre("subscriber-behind"));
  EXPECT_EQ(Text(), "1 named subscriber has used 80% of the time for which history is kept.");
  for (const uint64_t id : {1, 2}) Store(id)->mutable_late_subscribers(0)->set_lag_ms(10'000);
  EXPECT_THAT(Ids(), ElementsAre("subscriber-behind"));
  EXPECT_EQ(Text(), "1 named subscriber has fallen out of the history that is kept.");
}

TEST_F(ProblemFinderTest, ALostRangeIsReportedFromTheRecoveryUntilItsCollectionIsSetAside) {
  type::v1::RangeDescriptor& range = survey_.directory.emplace_back();
  range.set_range_id(90);
  range.set_collection_id(9);
  range.set_lost_at(7);
  type::v1::Collection& collection = survey_.collections.emplace_back();
  collection.set_id(9);
  collection.set_name("orders");
  const auto advice = [this] {
    Problems problems;
    FindCollectionProblems(survey_, &problems);
    return problems.size() == 1 ? problems[0].id() + ": " + problems[0].advice() : "";
  };
  EXPECT_THAT(advice(), HasSubstr("the end of an upgrade"));
  collection.set_closed_by(1);
  EXPECT_THAT(advice(), HasSubstr("Repeat that restore"));
  collection.mutable_loss()->set_name("orders");
  EXPECT_THAT(advice(), HasSubstr("collection-damaged: Bring the lost data back"));
  collection.set_name("orders.lost-9");
  EXPECT_THAT(advice(), HasSubstr("collection-set-aside"));
}

TEST_F(ProblemFinderTest, ACollectionOverItsQuotaIsNotAlsoNearIt) {
  Store(1)->add_near_quota_collection_ids(5);
  EXPECT_THAT(Ids(), ElementsAre("collection-near-quota"));
  survey_.collections_over_quota = {5};
  Store(2)->add_uncompacted_collection_ids(5);
  EXPECT_THAT(Ids(), ElementsAre("etcd-not-compacted", "collection-over-quota"));
  EXPECT_EQ(Text(), "Old values take more than half of the quota in collection 5.");
}

TEST_F(ProblemFinderTest, JoinsTheValuesOfALabelOverRangesAndNamesItOnlyInTheDetails) {
  for (const uint64_t id : {1, 2}) {
    EXPECT_THAT(Ids(), IsEmpty());
    inspection::v1::LargeMetric* const metric = Store(id)->add_large_metrics();
    metric->set_collection("web");
    metric->set_metric("hits");
    metric->set_series(70'000);
    metric->set_series_max(1'000'000);
    ValueSketch users;
    for (int i = 0; i < 35'000; ++i) users.Add(std::to_string(id * 100'000 + i));
    metric->add_labels()->set_name("user");
    metric->mutable_labels(0)->mutable_hashes()->Add(users.hashes().begin(), users.hashes().end());
  }
  EXPECT_THAT(Ids(), ElementsAre("metric-many-series"));
  EXPECT_EQ(Text(), "A metric has very many series, and may reach its limit.");
  EXPECT_THAT(found_.problems(0).details(),
              ElementsAre(HasSubstr("may have 1000000. Its label 'user' has about"),
                          "  rasputin metrics delete --collection='web' --label='user!=' 'hits'"));
  Store(2)->mutable_large_metrics(0)->set_series(1'000'000);
  EXPECT_THAT(Ids(), ElementsAre("metric-at-series-limit"));
}

TEST_F(ProblemFinderTest, NamesTheStoreThatCannotListenForKeyspaces) {
  auto& closed = *HealthAt(&survey_, 2)->mutable_closed_etcd_ports();
  closed[9] = "port 2380 is in use";
  closed[4] = "port 2379 is in use";
  ASSERT_THAT(Ids(), ElementsAre("etcd-port-closed"));
  EXPECT_EQ(found_.problems(0).store_id(), 2u);
  EXPECT_THAT(Text(), HasSubstr("collections 4 and 9. Port 2379 is in use."));
}

TEST_F(ProblemFinderTest, WarnsIfAnotherPortLeavesAGuardedKeyspaceOpen) {
  Store(1)->add_authenticating_collection_ids(4);
  EXPECT_THAT(Ids(), ElementsAre());
  HealthAt(&survey_, 3)->set_admits_anybody(true);
  ASSERT_THAT(Ids(), ElementsAre("etcd-open-elsewhere"));
  EXPECT_THAT(Text(), HasSubstr("collection 4. But anybody who reaches the --cli-port of store 3"));
  Store(1)->clear_authenticating_collection_ids();
  HealthAt(&survey_, 1)->add_tls_keyspace_ids(4);
  EXPECT_THAT(Ids(), ElementsAre()) << "TLS alone keeps nobody out";
  HealthAt(&survey_, 1)->add_authority_keyspace_ids(4);
  EXPECT_THAT(Ids(), ElementsAre("etcd-open-elsewhere"));
}

TEST_F(ProblemFinderTest, NamesTheStoreThatServesAKeyspaceWithLessTlsThanOthers) {
  for (const int index : {0, 1}) survey_.stores[index].descriptor.set_etcd_port(2379);
  HealthAt(&survey_, 1)->add_tls_keyspace_ids(4);
  HealthAt(&survey_, 1)->add_authority_keyspace_ids(4);
  ASSERT_THAT(Ids(), ElementsAre("etcd-tls-differs"));
  EXPECT_THAT(Text(), HasSubstr("Store 2 serves collection 4 without the keyspace's own TLS"));
  HealthAt(&survey_, 2)->add_tls_keyspace_ids(4);
  ASSERT_THAT(Ids(), ElementsAre("etcd-tls-differs"));
  EXPECT_THAT(Text(), HasSubstr("own authority"));
  HealthAt(&survey_, 2)->add_authority_keyspace_ids(4);
  EXPECT_THAT(Ids(), ElementsAre());
}

TEST_F(ProblemFinderTest, AddsUpTheLossesOfAGroupAndNamesItOnlyInTheDetails) {
  for (const uint64_t id : {1, 2}) {
    inspection::v1::LogGroupWarning* group = Store(id)->add_log_groups();
    group->set_collection_id(5);
    group->set_collection("shop");
    group->set_stream("sales\n");
    group->set_group("billing");
    group->set_lost(id);
  }
  ASSERT_THAT(Ids(), ElementsAre("log-group-stuck"));
  EXPECT_THAT(Text(), HasSubstr("in collection 5 have positions outside"));
  EXPECT_THAT(found_.problems(0).details(),
              ElementsAre("Group 'billing' of stream 'sales\\n' in collection 'shop' has lost 3 "
                          "unread records."));
}

TEST_F(ProblemFinderTest, TheMetricFollowsTheLastList) {
  MetricsRegistry registry;
  finder_.AddMetrics(&registry);
  Store(1)->set_placement_paused(true);
  Ids();
  EXPECT_THAT(registry.Render(), HasSubstr("rasputin_problem{id=\"placement-paused\"} 1\n"));
  Store(1)->set_placement_paused(false);
  Ids();
  EXPECT_THAT(registry.Render(), HasSubstr("rasputin_problem{id=\"placement-paused\"} 0\n"));
}

// The stores 4 to 6 are the empty second stores of the three nodes.
class ProblemsOfNodesTest : public ProblemFinderTest {
 protected:
  ProblemsOfNodesTest() {
    for (uint64_t id = 4; id <= 6; ++id) {
      survey_.stores.push_back(HealthySurvey().stores[id - 4]);
      survey_.stores.back().descriptor.set_store_id(id);
      survey_.stores.back().descriptor.set_peer_address("node" + std::to_string(id - 3) + ":7771");
      MakeSibling(&survey_, id, id - 3);
      Store(id)->clear_led_range_ids();
      Store(id)->clear_other_range_ids();
    }
  }
};

TEST_F(ProblemsOfNodesTest, ANodeThatIsDownIsOneProblemAndOneSilentStoreMayBeADisk) {
  LoseContact(&survey_, 6);
  ASSERT_THAT(Ids(), ElementsAre("store-silent"));
  EXPECT_THAT(Text(), HasSubstr("Store 3 of the same node runs, so the cause may be"));
  LoseContact(&survey_, 3);
  Store(1)->add_led_range_ids(3);
  ASSERT_THAT(Ids(), ElementsAre("store-silent", "range-short-of-replicas"));
  EXPECT_THAT(Text(), HasSubstr("Node node3:7770 with stores 3 and 6 does not answer"));
}

TEST_F(ProblemsOfNodesTest, ReplicasNeedNodesAndNotStores) {
  survey_.ranges[1].voters_wanted = 5;
  ASSERT_THAT(Ids(), ElementsAre("range-short-of-replicas"));
  EXPECT_THAT(found_.problems(0).advice(), HasSubstr("as many nodes, but the cluster has 3."));
}

TEST_F(ProblemsOfNodesTest, ANodeHasOneClockWithOneVote) {
  survey_.stores.resize(4);
  survey_.stores[0].clock_offset_ms = survey_.stores[3].clock_offset_ms = 3000;
  ASSERT_THAT(Ids(), ElementsAre("clock-differs"));
  EXPECT_EQ(Text(),
            "The clock of store 1 is 3.0 s ahead of the others. That is also true of store 4 of "
            "the same node.");
}

TEST_F(ProblemsOfNodesTest, ADiskThatSiblingsShareIsOneProblem) {
  for (const uint64_t id : {2, 5}) {
    Store(id)->set_disk_bytes(uint64_t{100} << 30);
    Store(id)->set_disk_free_bytes((uint64_t{1} << 30) + id);
  }
  ASSERT_THAT(Ids(), ElementsAre("disk-nearly-full"));
  EXPECT_THAT(Text(), HasSubstr("store 5 of the same node, probably on the same disk."));
  Store(5)->set_disk_free_bytes(uint64_t{2} << 30);
  EXPECT_THAT(Ids(), ElementsAre("disk-nearly-full", "disk-nearly-full"));
}

}  // namespace
}  // namespace rasputin::server
