// Tests the decisions that are made when a cluster first starts.

#include "server/node/bootstrap/bootstrap_plan.h"

#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "range/types/formats.h"

namespace rasputin::server {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

peer::v1::ProbeResponse Probe(const std::string& address, const std::vector<std::string>& seeds,
                              uint64_t cluster = 0) {
  peer::v1::ProbeResponse probe;
  probe.set_peer_address(address);
  probe.set_client_address(address + "0");
  probe.set_cluster_id(cluster);
  probe.set_known_version(range::kNewestClusterVersion);
  for (const std::string& seed : seeds) probe.add_seed_peers(seed);
  return probe;
}

TEST(BootstrapPlan, TheFirstRangesAreSpreadOverHostsAndZones) {
  const auto stores_of = [](const std::string& hosts, const std::string& zones) {
    std::vector<peer::v1::ProbeResponse> probes;
    for (size_t i = 0; i < hosts.size(); ++i) {
      probes.push_back(Probe(hosts.substr(i, 1) + ":" + std::to_string(i + 1), {}));
      (*probes.back().mutable_locality())["zone"] = zones.substr(i, 1);
    }
    const storage::v1::BootstrapRecord record = PlanCluster(7, probes);
    std::vector<uint64_t> stores;
    for (const auto& replica : record.ranges(0).replicas()) stores.push_back(replica.store_id());
    return stores;
  };
  EXPECT_THAT(stores_of("aabbcc", "xxxxxx"), ElementsAre(1, 3, 5));
  EXPECT_THAT(stores_of("abcdef", "xxxyyz"), ElementsAre(1, 4, 6));
  EXPECT_THAT(stores_of("aaaaaa", "xxxxxx"), ElementsAre(1, 2, 3));
}

TEST(BootstrapPlan, SeedListsThatDifferInOrderOnlyAreEqual) {
  EXPECT_THAT(NormalizedSeeds({"b:1", "a:1", "b:1"}, "b:1"), ElementsAre("a:1", "b:1"));
  EXPECT_THAT(NormalizedSeeds({}, "b:1"), ElementsAre("b:1"));
}

TEST(BootstrapPlan, ASeedOfAnotherClusterIsRefused) {
  const std::vector<std::string> seeds = {"a:1", "b:1"};
  EXPECT_TRUE(CheckSeed("b:1", Probe("b:1", seeds), seeds).ok());
  EXPECT_THAT(std::string(CheckSeed("b:1", Probe("b:1", seeds, 9), seeds).message()),
              HasSubstr("already part of cluster 9"));
  EXPECT_THAT(std::string(CheckSeed("b:1", Probe("c:1", seeds), seeds).message()),
              HasSubstr("calls itself c:1"));
  EXPECT_THAT(std::string(CheckSeed("b:1", Probe("b:1", {"b:1"}), seeds).message()),
              HasSubstr("must be equal"));
}

TEST(BootstrapPlan, TheFirstRangesCoverTheKeyspaceWithoutAGap) {
  for (const int stores : {1, 2, 3, 5}) {
    std::vector<peer::v1::ProbeResponse> probes;
    for (int i = 0; i < stores; ++i) probes.push_back(Probe(std::string(1, 'a' + i) + ":1", {}));
    const storage::v1::BootstrapRecord record = PlanCluster(77, probes);
    ASSERT_EQ(record.stores_size(), stores);
    ASSERT_EQ(record.ranges_size(), 2);
    EXPECT_EQ(record.ranges(0).end_key(), record.ranges(1).start_key());
    EXPECT_EQ(record.ranges(1).end_key(), "");
    for (const auto& range : record.ranges()) {
      EXPECT_EQ(range.replicas_size(), std::min(stores, 3));
      EXPECT_EQ(range.next_replica_id(), static_cast<uint64_t>(range.replicas_size()) + 1);
    }
  }
}

TEST(BootstrapPlan, TheFirstRangesHaveAsManyReplicasAsAskedForAndNoMoreThanStores) {
  std::vector<peer::v1::ProbeResponse> probes;
  for (int i = 0; i < 5; ++i) probes.push_back(Probe(std::string(1, 'a' + i) + ":1", {}));
  for (const int members : {1, 2, 5, 7}) {
    const storage::v1::BootstrapRecord record = PlanCluster(77, probes, members);
    for (const auto& range : record.ranges()) {
      EXPECT_EQ(range.replicas_size(), std::min(members, 5));
    }
  }
}

TEST(BootstrapPlan, OutdatedSeedsAreNamedWithThePresentAddresses) {
  storage::v1::StoreManifest manifest;
  manifest.set_cluster_id(77);
  manifest.set_store_id(2);
  KnownNodes known;
  known.own_address = "b:1";
  const storage::v1::BootstrapRecord record = PlanCluster(77, {Probe("a:1", {}), Probe("b:1", {})});
  known.stores = {record.stores().begin(), record.stores().end()};
  known.seeds = {"a:1", "b:1"};
  EXPECT_EQ(DescribeOutdatedSeeds(manifest, known), "");
  known.seeds = {"a:1", "x:1", "y:1", "z:1"};
  known.probes["x:1"] = Probe("x:1", {}, 78);
  known.probes["y:1"] = Probe("y:1", {}, 77);  // A store has moved to this address.
  const std::string text = DescribeOutdatedSeeds(manifest, known);
  EXPECT_THAT(text, HasSubstr("outdated: x:1 (of cluster 78 now), z:1 are no stores"));
  EXPECT_THAT(text, HasSubstr("its stores are at a:1,b:1,"));
}

TEST(BootstrapPlan, WhatANodeWaitsForSuitsItsFlags) {
  EXPECT_THAT(DescribeAwaited({}, "a:1", ""), HasSubstr("or start it with --seed-peers"));
  EXPECT_THAT(
      DescribeAwaited({"a:1", "b:1"}, "a:1", ""),
      HasSubstr("start all of --seed-peers=a:1,b:1, then run `rasputin cluster init` once"));
  EXPECT_THAT(DescribeAwaited({"b:1"}, "a:1", ""), HasSubstr("joins the cluster of"));
  EXPECT_THAT(DescribeAwaited({"b:1"}, "a:1", "seed b:1: no leader"), HasSubstr("no leader"));
}

// If the encoding varied, a list with labels would be saved again each time it is read.
TEST(BootstrapPlan, AListOfStoresIsAlwaysWrittenAlike) {
  const auto encode = [](bool backwards) {
    storage::v1::StoreBook book;
    auto& labels = *book.add_stores()->mutable_locality();
    for (int i = 0; i < 26; ++i) {
      labels[std::string(1, static_cast<char>('a' + (backwards ? 25 - i : i)))] = "x";
    }
    return EncodeBook(book);
  };
  const std::string first = encode(false);
  for (int i = 0; i < 10; ++i) EXPECT_EQ(encode(i % 2 == 0), first);
  storage::v1::StoreBook read;
  ASSERT_TRUE(read.ParseFromString(first));
  EXPECT_EQ(read.stores(0).locality_size(), 26);
}

}  // namespace
}  // namespace rasputin::server
