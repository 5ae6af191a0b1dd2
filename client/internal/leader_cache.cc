// See leader_cache.h.

#include "client/internal/leader_cache.h"

#include <grpcpp/client_context.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "api/nodes/distance.h"
#include "api/nodes/node_of_store.h"
#include "api/route/full_key.h"
#include "api/route/host_port.h"
#include "client/internal/request_stamp.h"
#include "rasputin/admin/v1/admin.grpc.pb.h"

namespace rasputin::client {
namespace {

// A route is trusted for this long.
constexpr auto kCheckInterval = std::chrono::milliseconds(500);
// While nothing changes, this much time and this many requests lie between two checks. So checks
// stay a small part of the load with any number of ranges and clients.
constexpr auto kTimePerCredit = std::chrono::milliseconds(10);
constexpr uint64_t kUsesPerCredit = 64;
// One change suggests more. The number of checks doubles for as long as each brings news.
constexpr uint32_t kCreditsForNews = 2;
constexpr uint32_t kChecksMax = 32;
constexpr auto kCheckTimeout = std::chrono::seconds(3);
// Other nodes keep naming a leader that is silent only towards this client.
constexpr auto kAvoidTime = std::chrono::seconds(10);

absl::string_view NameOrDefault(const std::string& collection) {
  return collection.empty() ? absl::string_view("default") : absl::string_view(collection);
}

// Returns the address of the first store of the store's node. Its stores have consecutive ports.
std::string NodeAddressOf(const type::v1::StoreDescriptor& store) {
  const std::optional<api::HostPort> own = api::SplitHostPort(store.client_address());
  const bool further = store.locality().count(api::kNodeLabel) != 0;
  const uint32_t before = further ? api::StoreNumberOf(store) - 1 : 0;
  if (!own.has_value() || before >= static_cast<uint32_t>(own->port)) return store.client_address();
  return api::JoinHostPort(own->host, own->port - static_cast<int>(before));
}

}  // namespace

struct LeaderCache::Lookup {
  grpc::ClientContext context;
  admin::v1::LookupRangeRequest request;
  admin::v1::LookupRangeResponse response;
  grpc::Status status;
  bool endpoint = false;
};

LeaderCache::LeaderCache(const ClientOptions& options)
    : only_cluster_(options.cluster_id), follower_choice_(RandomId()) {
  if (options.respect_proxies) proxies_.emplace(options.endpoints);
}

LeaderCache::~LeaderCache() {
  if (queue_ == nullptr) return;
  for (const auto& [tag, lookup] : lookups_) lookup->context.TryCancel();
  queue_->Shutdown();
  void* tag = nullptr;
  bool ok = false;
  while (queue_->Next(&tag, &ok)) lookups_.erase(tag);
}

LeaderCache::Route LeaderCache::Find(const std::string& collection, const std::string& key,
                                     Clock::time_point now, bool follower) {
  const std::lock_guard<std::mutex> lock(mutex_);
  Route route;
  route.range_id = RangeOf(collection, key);
  route.wants_check = TakeCheck(route.range_id, now);
  if (proxies_.has_value() && !proxies_->FoundNode()) return route;
  if (follower && SpansZones(route.range_id)) return route;
  if (follower) route.address = FollowerOf(route.range_id, now);
  if (route.address.empty()) route.address = AddressOf(router_.Leader(route.range_id), now);
  return route;
}

uint64_t LeaderCache::CollectionId(const std::string& collection) {
  const std::lock_guard<std::mutex> lock(mutex_);
  const type::v1::Collection* known = router_.FindCollection(NameOrDefault(collection));
  return known == nullptr ? 0 : known->id();
}

absl::string_view LeaderCache::AddressOf(uint64_t store_id, Clock::time_point now) {
  const type::v1::StoreDescriptor* store = router_.FindStore(store_id);
  if (store == nullptr) return {};
  const auto& [address, until] = *avoided_until_.try_emplace(store->client_address()).first;
  return now >= until ? absl::string_view(address) : absl::string_view();
}

absl::string_view LeaderCache::FollowerOf(uint64_t range_id, Clock::time_point now) {
  const type::v1::RangeDescriptor* range = router_.Find(range_id);
  if (range == nullptr) return {};
  std::vector<absl::string_view> followers;
  for (const type::v1::ReplicaDescriptor& replica : range->replicas()) {
    if (replica.store_id() == router_.Leader(range_id)) continue;
    if (replica.role() == type::v1::REPLICA_ROLE_LEARNER) continue;
    const absl::string_view address = AddressOf(replica.store_id(), now);
    if (!address.empty()) followers.push_back(address);
  }
  return followers.empty() ? absl::string_view() : followers[follower_choice_ % followers.size()];
}

bool LeaderCache::SpansZones(uint64_t range_id) const {
  const type::v1::RangeDescriptor* range = router_.Find(range_id);
  if (range == nullptr) return false;
  const type::v1::StoreDescriptor* first = nullptr;
  for (const type::v1::ReplicaDescriptor& replica : range->replicas()) {
    const type::v1::StoreDescriptor* store = router_.FindStore(replica.store_id());
    if (store == nullptr) continue;
    if (first == nullptr) first = store;
    if (api::DistanceBetween(*first, *store) != api::Distance::kSameZone) return true;
  }
  return false;
}

uint64_t LeaderCache::RangeOf(const std::string& collection, const std::string& key) const {
  const type::v1::Collection* known = router_.FindCollection(NameOrDefault(collection));
  if (known == nullptr) return 0;
  const type::v1::RangeDescriptor* range = router_.Locate(api::FullKey(known->id(), key));
  return range != nullptr && range->collection_id() == known->id() ? range->range_id() : 0;
}

bool LeaderCache::TakeCheck(uint64_t range_id, Clock::time_point now) {
  if (++uses_since_check_ >= kUsesPerCredit && now >= last_check_ + kTimePerCredit) {
    credits_ = std::max(credits_, 1u);
  }
  if (credits_ == 0 || lookups_.size() >= kChecksMax) return false;
  if (range_id != 0) {
    Clock::time_point& due = check_due_[range_id];
    if (now < due) return false;
    due = now + kCheckInterval;
  }
  --credits_;
  uses_since_check_ = 0;
  last_check_ = now;
  return true;
}

void LeaderCache::Check(const std::shared_ptr<grpc::Channel>& channel, bool endpoint,
                        const std::string& collection, const std::string& key) {
  auto owned = std::make_unique<Lookup>();
  Lookup* const lookup = owned.get();
  lookup->endpoint = endpoint;
  lookup->request.set_collection(collection);
  lookup->request.set_key(key);
  lookup->context.set_deadline(std::chrono::system_clock::now() + kCheckTimeout);
  const std::lock_guard<std::mutex> lock(mutex_);
  if (queue_ == nullptr) queue_ = std::make_unique<grpc::CompletionQueue>();
  lookups_[lookup] = std::move(owned);
  checking_ = true;
  admin::v1::DirectoryService::NewStub(channel)
      ->AsyncLookupRange(&lookup->context, lookup->request, queue_.get())
      ->Finish(&lookup->response, &lookup->status, lookup);
}

void LeaderCache::CollectChecks(Clock::time_point now) {
  void* tag = nullptr;
  bool ok = false;
  while (checking_ && queue_->AsyncNext(&tag, &ok, gpr_inf_past(GPR_CLOCK_MONOTONIC)) ==
                          grpc::CompletionQueue::GOT_EVENT) {
    const auto* lookup = static_cast<const Lookup*>(tag);
    if (lookup->status.ok())
      Learn(lookup->endpoint, lookup->request.collection(), lookup->response, now);
    const std::lock_guard<std::mutex> lock(mutex_);
    lookups_.erase(tag);
    checking_ = !lookups_.empty();
  }
}

void LeaderCache::Learn(bool endpoint, const std::string& collection,
                        const admin::v1::LookupRangeResponse& response, Clock::time_point now) {
  const type::v1::RangeDescriptor& range = response.route().range();
  const uint64_t leader = response.route().leader_store_id();
  type::v1::Collection named;
  named.set_id(range.collection_id());
  named.set_name(std::string(NameOrDefault(collection)));
  named.set_ready(true);

  const std::lock_guard<std::mutex> lock(mutex_);
  const uint64_t cluster = response.cluster_id();
  if (!endpoint && cluster != cluster_id_) return;
  if (cluster != 0 && cluster != routers_cluster_) {
    if (only_cluster_ != 0 && cluster != only_cluster_) return;
    if (std::exchange(routers_cluster_, cluster) != 0) router_ = api::Router();
  }
  cluster_id_ = cluster;
  router_.LearnCollection(named);
  for (const type::v1::StoreDescriptor& store : response.stores()) {
    router_.LearnStore(store);
    if (!proxies_.has_value()) continue;
    proxies_->Compare(store.client_address(), now);
    proxies_->Compare(NodeAddressOf(store), now);
  }
  const type::v1::RangeDescriptor* known = router_.Find(range.range_id());
  const bool news = known == nullptr || known->generation() < range.generation() ||
                    router_.Leader(range.range_id()) != leader;
  router_.Learn(range);
  if (router_.Find(range.range_id()) == nullptr) return;  // Newer ranges have replaced it.
  router_.LearnLeader(range.range_id(), leader);
  if (news) credits_ = std::min(credits_ + kCreditsForNews, kChecksMax);
  // Ranges that were merged away leave their entries behind.
  if (check_due_.size() > 2 * router_.RangeCount()) check_due_.clear();
  check_due_[range.range_id()] = now + kCheckInterval;
}

bool LeaderCache::LearnFromError(const std::optional<v1::ErrorDetail>& detail,
                                 const std::string& address, Clock::time_point now) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!detail.has_value()) {
    // All operations of a broken stream come here, and only the first has anything to forget.
    if (std::exchange(avoided_until_[address], now + kAvoidTime) == now + kAvoidTime) return false;
    for (const type::v1::StoreDescriptor& store : router_.Stores()) {
      if (store.client_address() == address) router_.ForgetLeadersOn(store.store_id());
    }
    return false;
  }
  if (!detail->has_range()) return false;
  router_.Learn(detail->range());
  if (!detail->has_hint()) return false;
  const type::v1::StoreDescriptor& hint = detail->hint();
  if (!hint.client_address().empty()) {
    router_.LearnStore(hint);
    // Going around the leader has failed, so the leader gets another chance.
    avoided_until_[hint.client_address()] = Clock::time_point();
  }
  const uint64_t range_id = detail->range().range_id();
  const bool better = router_.Leader(range_id) != hint.store_id();
  router_.LearnLeader(range_id, hint.store_id());
  return better;
}

}  // namespace rasputin::client
