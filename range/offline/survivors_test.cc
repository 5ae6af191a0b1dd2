// Tests which ranges are recovered from which survivor, and which inputs are refused.

#include "range/offline/survivors.h"

#include <gtest/gtest.h>

#include <string>

#include "absl/strings/match.h"
#include "kv/format/key.h"

namespace rasputin::range {
namespace {

using consensus::Index;
using consensus::LogPosition;
using consensus::StoreId;
using consensus::Term;
using storage::v1::ReplicaReport;
using storage::v1::SurvivorReport;

struct Replica {
  uint64_t range = 7;
  uint64_t store = 0;  // This is also the replica's id.
  LogPosition last;
  std::vector<uint64_t> voters;         // Stores, which are also the replicas' ids.
  std::vector<uint64_t> outgoing = {};  // These vote only in the old half of a joint configuration.
};

LogPosition At(uint64_t term, uint64_t index) { return {Term(term), Index(index)}; }

std::vector<SurvivorReport> Reports(const std::vector<uint64_t>& stores,
                                    const std::vector<Replica>& replicas) {
  std::vector<SurvivorReport> reports;
  for (const uint64_t store : stores) {
    SurvivorReport report;
    report.set_cluster_id(42);
    report.set_store_id(store);
    for (const Replica& replica : replicas) {
      if (replica.store != store) continue;
      ReplicaReport* one = report.add_replicas();
      one->mutable_range()->set_range_id(replica.range);
      one->set_replica_id(store);
      one->set_last_term(replica.last.term.value());
      one->set_last_index(replica.last.index.value());
      for (const auto& [members, role] :
           {std::make_pair(replica.voters, replica.outgoing.empty()
                                               ? type::v1::REPLICA_ROLE_VOTER
                                               : type::v1::REPLICA_ROLE_INCOMING),
            std::make_pair(replica.outgoing, type::v1::REPLICA_ROLE_OUTGOING)}) {
        for (const uint64_t id : members) {
          auto* member = one->add_members();
          member->set_replica_id(id);
          member->set_store_id(id);
          member->set_role(role);
        }
      }
    }
    reports.push_back(report);
  }
  return reports;
}

TEST(Survivors, AReportIsOutdatedIfAnotherStoreHasSeenALaterStart) {
  std::vector<SurvivorReport> reports = Reports({1, 2}, {});
  (*reports[0].mutable_start_counts())[2] = 4;
  (*reports[1].mutable_start_counts())[2] = 4;
  EXPECT_EQ(Survivors::Of(&reports, {})->FindOutdated(), 0u);
  (*reports[0].mutable_start_counts())[2] = 5;
  EXPECT_EQ(Survivors::Of(&reports, {})->FindOutdated(), 2u);
}

TEST(Survivors, OfEqualLogsThatWithMoreLargeValuesIsBest) {
  std::vector<SurvivorReport> reports =
      Reports({1, 2}, {{7, 1, At(1, 5), {1, 2, 3, 4, 5}}, {7, 2, At(1, 5), {1, 2, 3, 4, 5}}});
  const auto best = [&] { return Survivors::Of(&reports, {})->ranges().at(7).best().store; };
  reports[0].add_lacking_keys(kv::DataKeyOfFull(CollectionPrefix(2) + "a"));
  EXPECT_EQ(best(), StoreId(2));
  reports[1].add_lacking_keys(reports[0].lacking_keys(0));
  EXPECT_EQ(best(), StoreId(1));
}

struct Case {
  std::string name;
  std::vector<uint64_t> inspected;
  std::vector<Replica> replicas;
  std::vector<StoreId> lost;
  uint64_t survivor;
};

constexpr uint64_t kKeeps = 0;

std::vector<Case> Cases() {
  const StoreId s2(2), s3(3), s4(4), s5(5);
  return {
      {"the last of three", {1}, {{7, 1, At(3, 9), {1, 2, 3}}}, {s2, s3}, 1},
      {"one of three is lost",
       {1, 2},
       {{7, 1, At(3, 9), {1, 2, 3}}, {7, 2, At(3, 8), {1, 2, 3}}},
       {s3},
       kKeeps},
      {"a store that was not inspected may live", {1}, {{7, 1, At(3, 9), {1, 2, 3}}}, {s3}, kKeeps},
      {"the longer log of two",
       {1, 2},
       {{7, 1, At(3, 8), {1, 2, 3, 4, 5}}, {7, 2, At(3, 9), {1, 2, 3, 4, 5}}},
       {s3, s4, s5},
       2},
      {"the later term before the longer log",
       {1, 2},
       {{7, 1, At(4, 5), {1, 2, 3, 4, 5}}, {7, 2, At(3, 9), {1, 2, 3, 4, 5}}},
       {s3, s4, s5},
       1},
      {"of equals the lowest store",
       {2, 1},
       {{7, 1, At(3, 9), {1, 2, 3, 4, 5}}, {7, 2, At(3, 9), {1, 2, 3, 4, 5}}},
       {s3, s4, s5},
       1},
      {"a replica that is no member by the chosen one's log goes",
       {1, 4},
       {{7, 1, At(3, 9), {1, 2, 3}}, {7, 4, At(2, 5), {3, 4, 5}}},
       {s2, s3, s5},
       1},
      {"both halves of a joint configuration must live",
       {1, 2, 4},
       {{7, 1, At(3, 9), {1, 4, 5}, {2, 3}}, {7, 4, At(3, 9), {1, 4, 5}, {2, 3}}},
       {s3, s5},
       1},
      {"a joint configuration that lives",
       {1, 2, 4},
       {{7, 1, At(3, 9), {1, 4}, {1, 2}},
        {7, 4, At(3, 9), {1, 4}, {2}},
        {7, 2, At(3, 9), {1, 4}, {2}}},
       {s3, s5},
       kKeeps},
      {"whoever was recovered already is its own majority",
       {1},
       {{7, 1, At(4, 10), {1}}},
       {s2, s3},
       kKeeps},
      {"a fellow of the recovered one is left to it",
       {1, 2},
       {{7, 1, At(4, 10), {1}}, {7, 2, At(3, 8), {1, 2, 3, 4, 5}}},
       {s3, s4, s5},
       kKeeps},
      {"a quorum of an older configuration elects nobody",
       {1, 2},
       {{7, 1, At(3, 5), {1, 2, 3}}, {7, 2, At(3, 9), {2, 4, 5}}},
       {s3, s4, s5},
       2},
      {"stores that live without the replica do not vote",
       {1, 2, 3, 6},
       {{7, 1, At(2, 5), {1, 2, 3}}, {7, 6, At(3, 9), {4, 5, 6}}},
       {s4, s5},
       6},
  };
}

TEST(Survivors, ChoosesTheReplicaThatHoldsMostWhereTheMajorityIsLost) {
  for (const Case& one : Cases()) {
    const auto reports = Reports(one.inspected, one.replicas);
    const SurvivingRange range = Survivors::Of(&reports, one.lost).value().ranges().at(7);
    EXPECT_EQ(range.keeps_majority ? kKeeps : range.best().store.value(), one.survivor) << one.name;
  }
}

TEST(Survivors, ListsAMemberThatIsNeitherLostNorInspected) {
  const auto reports = Reports({1}, {{7, 1, At(3, 9), {1, 2, 3, 4}}});
  EXPECT_EQ(Survivors::Of(&reports, {StoreId(3), StoreId(4)})->ListUnreported(),
            std::set<uint64_t>{2});
}

TEST(Survivors, RefusesReportsOfDifferentClusters) {
  std::vector<SurvivorReport> reports = Reports({1, 2}, {});
  reports[1].set_cluster_id(43);
  EXPECT_TRUE(absl::IsFailedPrecondition(Survivors::Of(&reports, {StoreId(3)}).status()));
}

TEST(Survivors, RefusesNoReportTwoOfOneStoreAndOneOfALostStore) {
  for (const auto& reports : {Reports({}, {}), Reports({1, 1}, {}), Reports({3}, {})}) {
    EXPECT_TRUE(absl::IsInvalidArgument(Survivors::Of(&reports, {StoreId(3)}).status()));
  }
}

TEST(Survivors, JudgesEachRangeByItself) {
  const auto reports = Reports(
      {1, 2},
      {{7, 1, At(3, 9), {1, 3, 4}}, {8, 1, At(3, 9), {1, 2, 3}}, {8, 2, At(3, 9), {1, 2, 3}}});
  const Survivors survivors = Survivors::Of(&reports, {StoreId(3), StoreId(4)}).value();
  EXPECT_FALSE(survivors.ranges().at(7).keeps_majority);
  EXPECT_TRUE(survivors.ranges().at(8).keeps_majority);
}

}  // namespace
}  // namespace rasputin::range
