// See clusters.h.

#include "client/bench/clusters.h"

#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <thread>

#include "absl/strings/str_cat.h"
#include "client/admin.h"
#include "client/bench/grpc_link.h"
#include "client/bench/rows.h"
#include "client/identity/certificate_folder.h"
#include "client/identity/pem.h"
#include "client/identity/secret_file.h"
#include "client/route/full_key.h"
#include "client/tls/probe.h"
#include "client/tls/tls_session.h"
#include "etcd/rpc.pb.h"

namespace rasputin::client {
namespace {

constexpr std::chrono::seconds kResolvePatience(10);
constexpr uint64_t kSplitsAtOnce = 64;

// Returns the least index whose key is not below the start of the range.
uint64_t FirstKeyOf(const type::v1::RangeDescriptor& range) {
  if (range.start_key().size() <= kKeyPrefixBytes) return 0;
  const absl::string_view start = UserKeyOf(range.start_key());
  uint64_t low = 0;
  uint64_t high = kBenchKeysMax;
  while (low < high) {
    const uint64_t middle = (low + high) / 2;
    char key[kBenchKeyBytes];
    WriteBenchKey(middle, key);
    if (absl::string_view(key, sizeof(key)) < start) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low;
}

class Rasputin : public ClusterControl {
 public:
  Rasputin(const WorkloadOptions& options, const std::vector<std::string>& endpoints,
           const Credentials& credentials)
      : options_(options),
        endpoints_(endpoints),
        admin_(ClientOptionsFor(endpoints, credentials)) {}

  absl::StatusOr<Routes> Resolve() override {
    Routes routes;
    routes.addresses = endpoints_;
    if (options_.any_node) return routes;
    const auto listed = ReadRanges();
    if (!listed.ok()) return listed.status();
    const bool has_new_leader = std::any_of(listed->begin(), listed->end(), [&](const auto& route) {
      return place_of_store_.count(route.leader_store_id()) == 0;
    });
    if (has_new_leader && may_inspect_) {
      if (absl::Status status = ReadStores(); !status.ok()) return status;
    }
    if (addresses_.empty()) {
      return absl::UnavailableError("the directory lists no range yet; try again in a moment");
    }
    routes.addresses = addresses_;
    routes.ranges = listed->size();
    // The keys of a range without a leader go to its neighbour's, which forwards them.
    for (const admin::v1::RangeRoute& route : *listed) {
      const auto place = place_of_store_.find(route.leader_store_id());
      if (place != place_of_store_.end()) routes.Add(FirstKeyOf(route.range()), place->second);
    }
    return routes;
  }

  absl::Status Split(uint64_t key) override {
    admin::v1::SplitRangeRequest request;
    request.set_collection(options_.collection);
    request.set_split_key(BenchKey(key));
    return admin_.SplitRange(request).status();
  }

 private:
  static ClientOptions ClientOptionsFor(const std::vector<std::string>& endpoints,
                                        const Credentials& credentials) {
    ClientOptions options;
    options.endpoints = endpoints;
    options.certs_dir = credentials.certs_dir;
    options.token_file = credentials.token_file;
    options.deadline = kResolvePatience;
    return options;
  }

  absl::StatusOr<std::vector<admin::v1::RangeRoute>> ReadRanges() {
    if (may_inspect_) {
      auto listed = admin_.ListRanges(options_.collection);
      if (!absl::IsPermissionDenied(listed.status())) return listed;
      may_inspect_ = false;
    }
    // This takes a call for each range, but needs no right beyond the benchmark's keys.
    std::vector<admin::v1::RangeRoute> routes;
    admin::v1::LookupRangeRequest request;
    request.set_collection(options_.collection);
    request.set_key(BenchKey(0));
    while (request.key() <= BenchKey(options_.keys - 1)) {
      const auto found = admin_.LookupRange(request);
      if (!found.ok()) return found.status();
      for (const type::v1::StoreDescriptor& store : found->stores()) LearnStore(store);
      routes.push_back(found->route());
      const type::v1::RangeDescriptor& range = found->route().range();
      if (CollectionOf(range.end_key()) != range.collection_id() ||
          UserKeyOf(range.end_key()) <= request.key())
        break;
      request.set_key(std::string(UserKeyOf(range.end_key())));
    }
    return routes;
  }

  absl::Status ReadStores() {
    const auto stores = admin_.ListStores();
    if (!stores.ok()) return stores.status();
    for (const type::v1::StoreDescriptor& store : stores->stores()) LearnStore(store);
    return absl::OkStatus();
  }

  void LearnStore(const type::v1::StoreDescriptor& store) {
    const auto known = std::find(addresses_.begin(), addresses_.end(), store.client_address());
    place_of_store_[store.store_id()] = static_cast<uint32_t>(known - addresses_.begin());
    if (known == addresses_.end()) addresses_.push_back(store.client_address());
  }

  const WorkloadOptions options_;
  const std::vector<std::string> endpoints_;
  Admin admin_;
  bool may_inspect_ = true;
  std::vector<std::string> addresses_;
  std::map<uint64_t, uint32_t> place_of_store_;
};

absl::StatusOr<std::string> ReadPem(const std::string& path, bool is_key) {
  const auto bytes = is_key ? ReadSecretFile(path) : ReadPublicFile(path);
  if (!bytes.ok()) return bytes.status();
  const auto unusable = [&](const absl::Status& why) {
    return absl::InvalidArgumentError(absl::StrCat(path, " ", why.message()));
  };
  if (is_key) {
    const auto key = ParseKey(*bytes);
    if (!key.ok()) return unusable(key.status());
    return KeyPem(key->get());
  }
  const auto certificates = ParseCertificates(*bytes);
  if (!certificates.ok()) return unusable(certificates.status());
  return CertificatesPem(*certificates);
}

class Etcd : public ClusterControl {
 public:
  Etcd(const WorkloadOptions& options, const std::vector<std::string>& endpoints,
       const Credentials& credentials)
      : options_(options), endpoints_(endpoints), credentials_(credentials) {}

  absl::StatusOr<Routes> Resolve() override {
    Routes routes;
    routes.addresses = endpoints_;
    if (options_.any_node) return routes;
    absl::Status last = absl::UnavailableError("no etcd member says that it leads");
    for (size_t i = 0; i < endpoints_.size(); ++i, leader_ = (leader_ + 1) % endpoints_.size()) {
      const std::string& member = endpoints_[leader_];
      const absl::StatusOr<std::string> answer =
          CallOnce(member, credentials_, "/etcdserverpb.Maintenance/Status", "", kResolvePatience);
      if (!answer.ok()) {
        last = answer.status();
        continue;
      }
      etcdserverpb::StatusResponse status;
      if (!status.ParseFromString(*answer)) {
        return absl::InternalError(absl::StrCat(member, " does not answer like etcd"));
      }
      if (status.leader() == 0 || status.leader() != status.header().member_id()) continue;
      routes.Add(0, static_cast<uint32_t>(leader_));
      return routes;
    }
    if (absl::Status tls = CheckHandshakes(endpoints_, credentials_); !tls.ok()) return tls;
    return absl::UnavailableError(
        absl::StrCat("the leader is not among the members given with --etcd: ", last.message()));
  }

  absl::Status Split(uint64_t) override { return absl::OkStatus(); }

 private:
  const WorkloadOptions options_;
  const std::vector<std::string> endpoints_;
  const Credentials credentials_;
  size_t leader_ = 0;  // The member that led last is asked first.
};

}  // namespace

std::unique_ptr<ClusterControl> RasputinCluster(const WorkloadOptions& options,
                                                const std::vector<std::string>& endpoints,
                                                const Credentials& credentials) {
  return std::make_unique<Rasputin>(options, endpoints, credentials);
}

std::unique_ptr<ClusterControl> EtcdCluster(const WorkloadOptions& options,
                                            const std::vector<std::string>& endpoints,
                                            const Credentials& credentials) {
  return std::make_unique<Etcd>(options, endpoints, credentials);
}

absl::StatusOr<Credentials> ReadEtcdCredentials(const std::string& certs_dir) {
  Credentials credentials;
  if (certs_dir.empty()) return credentials;
  credentials.certs_dir = certs_dir;
  credentials.foreign_server = true;
  const auto path = [&](const char* name) { return absl::StrCat(certs_dir, "/", name); };
  auto pem = ReadPem(path(kAuthoritiesFile), /*is_key=*/false);
  if (!pem.ok()) return pem.status();
  credentials.folder.authorities_pem = *pem;
  pem = ReadPem(path(kCertificateFile), /*is_key=*/false);
  if (absl::IsNotFound(pem.status())) return credentials;
  if (!pem.ok()) return pem.status();
  credentials.folder.chain_pem = *pem;
  pem = ReadPem(path(kKeyFile), /*is_key=*/true);
  if (!pem.ok()) return pem.status();
  credentials.folder.key_pem = *pem;
  return credentials;
}

absl::Status CheckHandshakes(const std::vector<std::string>& addresses,
                             const Credentials& credentials) {
  absl::Status status;
  if (!credentials.uses_tls()) return status;
  const TlsClientContext context(credentials);
  const std::atomic<bool> never{false};
  for (const std::string& address : addresses) status.Update(Probe(address, context, never));
  return status;
}

// A range takes one split at a time. So this thread cuts off large parts, and each part gets a
// thread that divides it further.
absl::Status SplitEvenly(ClusterControl* cluster, uint64_t keys, uint64_t ranges,
                         const std::atomic<int>* stop) {
  const auto split = [=](uint64_t range) {
    if (stop != nullptr && stop->load() != 0) return absl::CancelledError("interrupted");
    return range == 0 ? absl::OkStatus() : cluster->Split(range * keys / ranges);
  };
  const uint64_t parts = std::min(ranges, kSplitsAtOnce);
  std::vector<absl::Status> results(parts);
  std::vector<std::thread> threads;
  absl::Status status;
  for (uint64_t part = parts; part-- > 0;) {
    const uint64_t first = part * ranges / parts;
    const uint64_t last = (part + 1) * ranges / parts - 1;
    status = split(first);
    if (!status.ok()) break;
    threads.emplace_back([=, result = &results[part]] {
      pthread_setname_np(pthread_self(), "bench-split");
      for (uint64_t range = last; range > first && result->ok(); --range) *result = split(range);
    });
  }
  for (std::thread& thread : threads) thread.join();
  for (const absl::Status& result : results) status.Update(result);
  return status;
}

}  // namespace rasputin::client
