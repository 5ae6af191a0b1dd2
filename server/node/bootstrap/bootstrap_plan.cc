// Implements bootstrap_plan.h. range/README.md describes the key space of the first ranges.

#include "server/node/bootstrap/bootstrap_plan.h"

#include <glog/logging.h>

#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "google/protobuf/io/coded_stream.h"
#include "google/protobuf/io/zero_copy_stream_impl_lite.h"
#include "range/placement/spread.h"
#include "range/types/descriptor.h"
#include "range/types/formats.h"

namespace rasputin::server {
namespace {

using range::CollectionPrefix;
using range::kDefaultCollectionId;
using range::kMetaCollectionId;
using range::kMetaRangeId;

constexpr uint64_t kFirstRangeId = 2;

// Takes the stores one by one, each time the first that shares the fewest failure domains.
std::set<uint64_t> PickFirstStores(const storage::v1::BootstrapRecord& record, size_t count) {
  range::DomainTable table;
  std::map<uint64_t, range::Domains> left;
  for (const type::v1::StoreDescriptor& store : record.stores()) {
    left[store.store_id()] =
        table.Number({store.locality().begin(), store.locality().end()}, store.peer_address());
  }
  std::set<uint64_t> picked;
  std::vector<range::Domains> taken;
  const auto collisions_with = [&taken](const auto& store) {
    std::vector<range::Domains> domains = taken;
    domains.push_back(store.second);
    return range::CountCollisions(domains);
  };
  while (picked.size() < count && !left.empty()) {
    const auto best = std::min_element(left.begin(), left.end(), [&](const auto& a, const auto& b) {
      return collisions_with(a) < collisions_with(b);
    });
    picked.insert(best->first);
    taken.push_back(best->second);
    left.erase(best);
  }
  return picked;
}

type::v1::RangeDescriptor FirstRange(uint64_t range_id, uint64_t collection_id,
                                     const std::string& end, const std::set<uint64_t>& stores) {
  type::v1::RangeDescriptor range;
  range.set_range_id(range_id);
  range.set_generation(1);
  range.set_collection_id(collection_id);
  range.set_start_key(CollectionPrefix(collection_id));
  range.set_end_key(end);
  for (const uint64_t store : stores) {
    type::v1::ReplicaDescriptor* replica = range.add_replicas();
    replica->set_replica_id(range.replicas_size());
    replica->set_store_id(store);
  }
  range.set_next_replica_id(stores.size() + 1);
  return range;
}

}  // namespace

std::vector<std::string> NormalizedSeeds(const std::vector<std::string>& seeds,
                                         const std::string& own_address) {
  std::vector<std::string> normalized = seeds;
  if (normalized.empty()) normalized.push_back(own_address);
  std::sort(normalized.begin(), normalized.end());
  normalized.erase(std::unique(normalized.begin(), normalized.end()), normalized.end());
  return normalized;
}

absl::Status CheckSeed(const std::string& address, const peer::v1::ProbeResponse& probe,
                       const std::vector<std::string>& seeds) {
  if (probe.cluster_id() != 0) {
    return absl::FailedPreconditionError(
        absl::StrCat("seed ", address, " is already part of cluster ", probe.cluster_id(),
                     "; take it off --seed-peers"));
  }
  if (probe.known_version() < range::kOldestClusterVersion) {
    return absl::FailedPreconditionError(absl::StrCat(
        "seed ", address, " runs an older program: start this one there, and initialise again"));
  }
  if (probe.peer_address() != address) {
    return absl::FailedPreconditionError(
        absl::StrCat("seed ", address, " calls itself ", probe.peer_address(),
                     "; use the same address in --seed-peers and --advertise-host"));
  }
  const std::vector<std::string> theirs(probe.seed_peers().begin(), probe.seed_peers().end());
  if (theirs != seeds) {
    return absl::FailedPreconditionError(absl::StrCat(
        "seed ", address, " was started with --seed-peers=", absl::StrJoin(theirs, ","),
        ", this node with ", absl::StrJoin(seeds, ","), "; the lists must be equal"));
  }
  return absl::OkStatus();
}

storage::v1::BootstrapRecord PlanCluster(uint64_t cluster_id,
                                         const std::vector<peer::v1::ProbeResponse>& probes,
                                         int members) {
  storage::v1::BootstrapRecord record;
  record.set_cluster_id(cluster_id);
  for (size_t i = 0; i < probes.size(); ++i) {
    type::v1::StoreDescriptor* store = record.add_stores();
    store->set_store_id(i + 1);
    store->set_peer_address(probes[i].peer_address());
    store->set_client_address(probes[i].client_address());
    *store->mutable_locality() = probes[i].locality();
  }
  uint32_t version = range::kNewestClusterVersion;
  for (const auto& probe : probes) version = std::min(version, probe.known_version());
  record.set_cluster_version(version);
  type::v1::Setting* replicas = record.add_settings();
  replicas->set_name(range::kReplicasSetting);
  replicas->set_value(absl::StrCat(members));
  replicas->set_pinned(true);
  const std::set<uint64_t> stores = PickFirstStores(record, members);
  *record.add_ranges() =
      FirstRange(kMetaRangeId, kMetaCollectionId, CollectionPrefix(kDefaultCollectionId), stores);
  *record.add_ranges() = FirstRange(kFirstRangeId, kDefaultCollectionId, "", stores);
  type::v1::Collection* collection = record.add_collections();
  collection->set_id(kDefaultCollectionId);
  collection->set_name("default");
  collection->set_type(type::v1::COLLECTION_TYPE_KV);
  collection->set_ready(true);
  return record;
}

// Labels are a map, which protobuf writes in any order unless it is told not to.
std::string EncodeBook(const storage::v1::StoreBook& book) {
  std::string encoded;
  google::protobuf::io::StringOutputStream bytes(&encoded);
  google::protobuf::io::CodedOutputStream out(&bytes);
  out.SetSerializationDeterministic(true);
  CHECK(book.SerializeToCodedStream(&out));
  out.Trim();
  return encoded;
}

std::string DescribeOutdatedSeeds(const storage::v1::StoreManifest& manifest,
                                  const KnownNodes& known) {
  std::set<std::string> present;
  for (const auto& store : known.stores) {
    if (store.store_id() != manifest.store_id()) present.insert(store.peer_address());
  }
  present.insert(known.own_address);
  std::vector<std::string> outdated;
  for (const std::string& seed : known.seeds) {
    const auto probe = known.probes.find(seed);
    const uint64_t cluster = probe == known.probes.end() ? 0 : probe->second.cluster_id();
    if (cluster == manifest.cluster_id()) continue;
    if (cluster != 0) {
      outdated.push_back(absl::StrCat(seed, " (of cluster ", cluster, " now)"));
    } else if (present.count(seed) == 0) {
      outdated.push_back(seed);
    }
  }
  if (outdated.empty()) return "";
  return absl::StrCat("--seed-peers is outdated: ", absl::StrJoin(outdated, ", "),
                      outdated.size() == 1 ? " is no store" : " are no stores",
                      " of this node's cluster ", manifest.cluster_id(), "; its stores are at ",
                      absl::StrJoin(present, ","),
                      ", by which this node starts; write these, for nodes that are to join");
}

std::string DescribeAwaited(const std::vector<std::string>& seed_peers,
                            const std::string& own_address, const std::string& why) {
  if (seed_peers.empty()) {
    return "this node does not belong to a cluster yet: run `rasputin cluster init` to make one of "
           "this node alone, or start it with --seed-peers of the cluster that it is to join";
  }
  const std::string seeds = absl::StrJoin(seed_peers, ",");
  if (!why.empty()) {
    return absl::StrCat("this node has not joined the cluster of --seed-peers=", seeds,
                        " yet, and tries again every second: ", why,
                        "; name another node with `rasputin --endpoints` meanwhile");
  }
  if (std::count(seed_peers.begin(), seed_peers.end(), own_address) > 0) {
    return absl::StrCat("this node does not belong to a cluster yet: start all of --seed-peers=",
                        seeds, ", then run `rasputin cluster init` once");
  }
  return absl::StrCat("this node joins the cluster of --seed-peers=", seeds,
                      " by itself, but none of them answers and is in a cluster: start them, "
                      "correct the list, or give this node their --secret-file; if there is no "
                      "cluster yet, run `rasputin cluster init` at one of them");
}

}  // namespace rasputin::server
