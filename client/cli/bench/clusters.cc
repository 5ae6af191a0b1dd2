// See clusters.h.

#include "client/cli/bench/clusters.h"

#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <optional>
#include <thread>

#include "absl/strings/str_cat.h"
#include "api/identity/certificate_folder.h"
#include "api/identity/pem.h"
#include "api/identity/secret_file.h"
#include "api/route/full_key.h"
#include "client/admin.h"
#include "client/cli/bench/grpc_link.h"
#include "client/cli/bench/rows.h"
#include "client/internal/learned_channel.h"
#include "client/internal/tls/probe.h"
#include "client/internal/tls/tls_session.h"
#include "etcd/rpc.pb.h"

namespace rasputin::client {
namespace {

constexpr std::chrono::seconds kResolvePatience(10);
constexpr uint64_t kSplitsAtOnce = 64;

// Returns the least index whose key is not below the start of the range.
uint64_t FirstKeyOf(const type::v1::RangeDescriptor& range) {
  if (range.start_key().size() <= api::kKeyPrefixBytes) return 0;
  const absl::string_view start = api::UserKeyOf(range.start_key());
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
        credentials_(credentials),
        admin_(ClientOptionsFor(endpoints, credentials, options.cluster_id)),
        cluster_id_(options.cluster_id) {}

  absl::StatusOr<Routes> Resolve() override {
    Routes routes;
    routes.addresses = endpoints_;
    routes.cluster_id = options_.cluster_id;
    if (options_.any_node) return routes;
    const auto listed = ReadRanges();
    if (!listed.ok()) return listed.status();
    const bool has_new_leader = std::any_of(listed->begin(), listed->end(), [&](const auto& route) {
      return address_of_store_.count(route.leader_store_id()) == 0;
    });
    if (has_new_leader && may_inspect_) {
      if (absl::Status status = ReadStores(); !status.ok()) return status;
    }
    if (address_of_store_.empty()) {
      return absl::UnavailableError("the directory lists no range yet; try again in a moment");
    }
    routes.ranges = listed->size();
    // The keys of a range without a leader go to its neighbour's, which forwards them.
    for (const admin::v1::RangeRoute& route : *listed) {
      const auto named = address_of_store_.find(route.leader_store_id());
      if (named == address_of_store_.end()) continue;
      const bool ours = IsOurs(named->second);
      if (!ours) routes.passed_over = named->second;
      const std::string& endpoint = endpoints_[named->first % endpoints_.size()];
      routes.Add(FirstKeyOf(route.range()), PlaceOf(ours ? named->second : endpoint));
    }
    if (addresses_.empty()) addresses_ = endpoints_;
    routes.addresses = addresses_;
    // [L-18] As in the libraries, calls to endpoints are spared the cost of this header.
    for (const std::string& address : addresses_) {
      if (!IsEndpoint(address)) routes.cluster_id = cluster_id_;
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
                                        const Credentials& credentials, uint64_t cluster_id) {
    ClientOptions options;
    options.cluster_id = cluster_id;
    options.endpoints = endpoints;
    options.random_first_endpoint = options.respect_proxies = false;
    options.certs_dir = credentials.certs_dir;
    options.secret_file = credentials.secret_file;
    options.token_file = credentials.token_file;
    options.deadline = kResolvePatience;
    options.logger = ClientLogger::Silent();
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
      LearnStores(*found);
      routes.push_back(found->route());
      const type::v1::RangeDescriptor& range = found->route().range();
      if (api::CollectionOf(range.end_key()) != range.collection_id() ||
          api::UserKeyOf(range.end_key()) <= request.key())
        break;
      request.set_key(std::string(api::UserKeyOf(range.end_key())));
    }
    return routes;
  }

  absl::Status ReadStores() {
    const auto stores = admin_.ListStores();
    if (!stores.ok()) return stores.status();
    LearnStores(*stores);
    return absl::OkStatus();
  }

  template <typename Response>
  void LearnStores(const Response& response) {
    if (cluster_id_ == 0) cluster_id_ = response.cluster_id();
    for (const type::v1::StoreDescriptor& store : response.stores()) {
      address_of_store_[store.store_id()] = store.client_address();
      // The processor time of followers is measured too.
      if (IsOurs(store.client_address())) PlaceOf(store.client_address());
    }
  }

  bool IsEndpoint(const std::string& address) const {
    return std::find(endpoints_.begin(), endpoints_.end(), address) != endpoints_.end();
  }

  // Returns whether the address is an endpoint, or leads to the same cluster [L-18].
  bool IsOurs(const std::string& address) {
    if (IsEndpoint(address)) return true;
    if (cluster_id_ == 0) return false;
    std::optional<LearnedChannel>& check = checks_[address];
    const bool first = !check.has_value();
    if (!first && check->IsReady()) return true;
    if (!first && !check->IsSpent(LearnedChannel::Clock::now())) return false;
    const std::string key = BenchKey(0);
    check.emplace(credentials_, address, Referral{cluster_id_, &options_.collection, &key});
    return check->IsReady(first ? kResolvePatience : std::chrono::seconds(1));
  }

  uint32_t PlaceOf(const std::string& address) {
    auto place = std::find(addresses_.begin(), addresses_.end(), address);
    if (place == addresses_.end()) place = addresses_.insert(place, address);
    return static_cast<uint32_t>(place - addresses_.begin());
  }

  const WorkloadOptions options_;
  const std::vector<std::string> endpoints_;
  const Credentials credentials_;
  Admin admin_;
  uint64_t cluster_id_;
  bool may_inspect_ = true;
  std::vector<std::string> addresses_;
  std::map<uint64_t, std::string> address_of_store_;
  std::map<std::string, std::optional<LearnedChannel>> checks_;
};

absl::StatusOr<std::string> ReadPem(const std::string& path, bool is_key) {
  const auto bytes = is_key ? api::ReadSecretFile(path) : api::ReadPublicFile(path);
  if (!bytes.ok()) return bytes.status();
  const auto unusable = [&](const absl::Status& why) {
    return absl::InvalidArgumentError(absl::StrCat(path, " ", why.message()));
  };
  if (is_key) {
    const auto key = api::ParseKey(*bytes);
    if (!key.ok()) return unusable(key.status());
    return api::KeyPem(key->get());
  }
  const auto certificates = api::ParseCertificates(*bytes);
  if (!certificates.ok()) return unusable(certificates.status());
  return api::CertificatesPem(*certificates);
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
  auto pem = ReadPem(path(api::kAuthoritiesFile), /*is_key=*/false);
  if (!pem.ok()) return pem.status();
  credentials.folder.authorities_pem = *pem;
  pem = ReadPem(path(api::kCertificateFile), /*is_key=*/false);
  if (absl::IsNotFound(pem.status())) return credentials;
  if (!pem.ok()) return pem.status();
  credentials.folder.chain_pem = *pem;
  pem = ReadPem(path(api::kKeyFile), /*is_key=*/true);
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
