// See admin.h.

#include "client/admin.h"

#include <grpcpp/client_context.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <map>
#include <random>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "api/text/reason.h"
#include "client/internal/attempts.h"
#include "client/internal/endpoints.h"
#include "client/internal/fork_guard.h"
#include "client/status.h"
#include "rasputin/admin/v1/admin.grpc.pb.h"

namespace rasputin::client {

using admin::v1::ClusterService;
using admin::v1::CollectionService;
using admin::v1::DirectoryService;

namespace {

// How long one call of a change of members lasts: so often is told what it waits for.
constexpr std::chrono::seconds kStepTime(5);
constexpr std::chrono::milliseconds kStepTimeMin(100);

template <typename Request>
bool IsRepeatable(const Request& request) {
  if constexpr (std::is_same_v<Request, admin::v1::MergeRangesRequest>) {
    return request.right_range_id() != 0;
  }
  return true;
}

// Lists the options that are asked for, but stored with another value. The messages of librasputin
// are lite ones, which have no reflection.
void ListUnmetOptions(const type::v1::CollectionOptions& asked,
                      const type::v1::CollectionOptions& stored, std::string* names) {
  const auto compare = [names](const char* name, auto wish, const auto& has) {
    if (wish != decltype(wish)() && wish != has)
      absl::StrAppend(names, names->empty() ? "" : ", ", name);
  };
  const auto texts = [](const auto& list) {
    return std::vector<std::string>(list.begin(), list.end());
  };
  const auto labels = [](const auto& all) {
    return std::map<std::string, std::string>(all.begin(), all.end());
  };
  const auto levels = [](const type::v1::CollectionOptions& options) {
    std::string encoded;
    for (const type::v1::Level& level : options.levels()) encoded += level.SerializeAsString();
    return encoded;
  };
  compare("replication_factor", asked.replication_factor(), stored.replication_factor());
  compare("history_retention_ms", asked.history_retention_ms(), stored.history_retention_ms());
  compare("real_time_order", asked.real_time_order(), stored.real_time_order());
  compare("durability", asked.durability(), stored.durability());
  compare("quota_bytes", asked.quota_bytes(), stored.quota_bytes());
  compare("retention_ms", asked.retention_ms(), stored.retention_ms());
  compare("retention_bytes", asked.retention_bytes(), stored.retention_bytes());
  compare("partitions", asked.partitions(), stored.partitions());
  compare("no_record_isolation", asked.no_record_isolation(), stored.no_record_isolation());
  compare("keep_ms", asked.keep_ms(), stored.keep_ms());
  compare("size_bytes", asked.split().size_bytes(), stored.split().size_bytes());
  compare("requests_per_second", asked.split().requests_per_second(),
          stored.split().requests_per_second());
  compare("cpu_millicores", asked.split().cpu_millicores(), stored.split().cpu_millicores());
  compare("read_bytes_per_second", asked.split().read_bytes_per_second(),
          stored.split().read_bytes_per_second());
  compare("written_bytes_per_second", asked.split().written_bytes_per_second(),
          stored.split().written_bytes_per_second());
  compare("slot_number", asked.keyspace().slot_number(), stored.keyspace().slot_number());
  compare("request_bytes_max", asked.keyspace().request_bytes_max(),
          stored.keyspace().request_bytes_max());
  compare("operations_max", asked.keyspace().operations_max(), stored.keyspace().operations_max());
  compare("client_urls", texts(asked.keyspace().client_urls()),
          texts(stored.keyspace().client_urls()));
  compare("resource_attributes", texts(asked.resource_attributes()),
          texts(stored.resource_attributes()));
  compare("required_labels", labels(asked.placement().required_labels()),
          labels(stored.placement().required_labels()));
  compare("leader_labels", labels(asked.placement().leader_labels()),
          labels(stored.placement().leader_labels()));
  compare("levels", levels(asked), levels(stored));
}

void WarnOfUnmetOptions(const admin::v1::CreateCollectionRequest& request,
                        type::v1::CollectionOptions stored, const ClientLogger& logger) {
  if (stored.durability() == type::v1::DURABILITY_UNSPECIFIED) {
    stored.set_durability(type::v1::DURABILITY_QUORUM);
  }
  std::string names;
  ListUnmetOptions(request.options(), stored, &names);
  if (names.empty()) return;
  logger.Write(
      ClientLogger::Severity::kWarning,
      absl::StrCat("the collection ", request.name(), " exists already, and keeps its own ", names,
                   "; update it, or choose another name"));
}

}  // namespace

class Admin::Impl {
 public:
  explicit Impl(const ClientOptions& options)
      : options_(options),
        endpoints_(new Endpoints(options), ForkGuard()),
        seed_(std::random_device()()) {}
  Impl(Impl& other, const CallOptions& options)
      : options_(other.options_),
        cancellation_(options.cancellation != nullptr ? options.cancellation : other.cancellation_),
        endpoints_(other.endpoints_),
        seed_(other.seed_.fetch_add(1)) {
    options_.deadline = options.deadline.value_or(options_.deadline);
  }

  template <typename Service, typename Request, typename Response>
  absl::StatusOr<Response> Call(bool mutation,
                                grpc::Status (Service::Stub::*method)(grpc::ClientContext*,
                                                                      const Request&, Response*),
                                const Request& request) {
    return CallUntil<Service>(Deadline(), mutation, method, request);
  }

  const ClientLogger& logger() const { return options_.logger; }

  std::chrono::steady_clock::time_point Deadline() const {
    return std::min(options_.ends_at, std::chrono::steady_clock::now() + options_.deadline);
  }

  template <typename Service, typename Request, typename Response>
  absl::StatusOr<Response> CallUntil(std::chrono::steady_clock::time_point deadline, bool mutation,
                                     grpc::Status (Service::Stub::*method)(grpc::ClientContext*,
                                                                           const Request&,
                                                                           Response*),
                                     const Request& request) {
    if (mutation && std::is_same_v<Service, CollectionService> && endpoints_->size() > 1) {
      const absl::Status found = FindServingNode(deadline);
      if (absl::IsUnavailable(found) || absl::IsDeadlineExceeded(found)) return found;
    }
    AttemptOptions options;
    options.deadline = deadline;
    options.repeatable = IsRepeatable(request);
    options.connect_time_max = options_.connect_time_max;
    options.mutation = mutation;
    options.cluster_id = options_.cluster_id;
    // A node that is cut off holds a call to its end. A change has no request id and must not run
    // at two nodes, because the first might carry it out after the caller's next change.
    options.spares_time = !mutation;
    if (!mutation && options.repeatable) options.request_bytes = request.ByteSizeLong();
    options.seed = seed_.fetch_add(1);
    options.cancellation = cancellation_;
    Response response;
    AttemptHooks hooks;
    hooks.address = [] { return std::string(); };
    hooks.call = [&](const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context) {
      response.Clear();
      return (Service::NewStub(channel).get()->*method)(context, request, &response);
    };
    const absl::Status status = RunAttempts(options, endpoints_.get(), hooks);
    if (!status.ok()) return status;
    return response;
  }

  // Moves on to a node that reaches the meta range, by a call that may be repeated anywhere.
  absl::Status FindServingNode(std::chrono::steady_clock::time_point deadline) {
    admin::v1::ListCollectionsRequest request;
    request.set_after_id(INT64_MAX);  // An empty page is the cheapest.
    return CallUntil<CollectionService>(deadline, /*mutation=*/false,
                                        &CollectionService::Stub::ListCollections, request)
        .status();
  }

  Endpoints& endpoints() { return *endpoints_; }

 private:
  ClientOptions options_;
  const Cancellation* const cancellation_ = nullptr;
  const std::shared_ptr<Endpoints> endpoints_;
  std::atomic<uint64_t> seed_;
};

Admin::Admin(const ClientOptions& options) : impl_(std::make_unique<Impl>(options)) {}
Admin::Admin(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Admin::Admin(Admin&& other) noexcept = default;
Admin::~Admin() = default;

Admin Admin::With(const CallOptions& options) const {
  return Admin(std::make_unique<Impl>(*impl_, options));
}

absl::StatusOr<admin::v1::InitResponse> Admin::Init() {
  return impl_->Call<ClusterService>(true, &ClusterService::Stub::Init, admin::v1::InitRequest());
}

absl::StatusOr<admin::v1::FinishUpgradeResponse> Admin::FinishUpgrade() {
  return impl_->Call<ClusterService>(true, &ClusterService::Stub::FinishUpgrade,
                                     admin::v1::FinishUpgradeRequest());
}

absl::StatusOr<admin::v1::HoldUpgradeResponse> Admin::HoldUpgrade(bool release) {
  admin::v1::HoldUpgradeRequest request;
  request.set_release(release);
  return impl_->Call<ClusterService>(true, &ClusterService::Stub::HoldUpgrade, request);
}

absl::StatusOr<admin::v1::ListProblemsResponse> Admin::ListProblems() {
  return impl_->Call<ClusterService>(false, &ClusterService::Stub::ListProblems,
                                     admin::v1::ListProblemsRequest());
}

absl::StatusOr<admin::v1::GetOverviewResponse> Admin::GetOverview() {
  return impl_->Call<ClusterService>(false, &ClusterService::Stub::GetOverview,
                                     admin::v1::GetOverviewRequest());
}

absl::StatusOr<admin::v1::GetHeatMapResponse> Admin::GetHeatMap(
    const admin::v1::GetHeatMapRequest& request) {
  return impl_->Call<ClusterService>(false, &ClusterService::Stub::GetHeatMap, request);
}

absl::StatusOr<admin::v1::GetStatusResponse> Admin::GetStatus() {
  absl::StatusOr<admin::v1::GetStatusResponse> response;
  for (size_t i = 0; i < impl_->endpoints().size(); ++i) {
    absl::StatusOr<admin::v1::GetStatusResponse> one = impl_->Call<ClusterService>(
        false, &ClusterService::Stub::GetStatus, admin::v1::GetStatusRequest());
    if (i == 0 || one.ok()) response = std::move(one);
    if (!response.ok() || response->initialized()) break;
    // Another endpoint may belong to the cluster that is meant.
    impl_->endpoints().Advance();
  }
  return response;
}

absl::StatusOr<admin::v1::ListStoresResponse> Admin::ListStores() {
  return impl_->Call<ClusterService>(false, &ClusterService::Stub::ListStores,
                                     admin::v1::ListStoresRequest());
}

absl::StatusOr<admin::v1::ListCollectionsResponse> Admin::ListCollectionsPage(
    const admin::v1::ListCollectionsRequest& request) {
  return impl_->Call<CollectionService>(false, &CollectionService::Stub::ListCollections, request);
}

absl::StatusOr<admin::v1::ListCollectionsResponse> Admin::ListCollections() {
  admin::v1::ListCollectionsResponse all;
  admin::v1::ListCollectionsRequest request;
  while (true) {
    auto page = ListCollectionsPage(request);
    if (!page.ok()) return page.status();
    auto& listed = *page->mutable_collections();
    if (all.more() && !listed.empty() && listed[0].id() <= request.after_id())
      return api::Because(
          api::Reason::kNodeTooOld,
          UnmetConditionError(absl::StrCat("the node repeats a page; ", kUpgradeAdvice)));
    for (type::v1::Collection& one : listed) *all.add_collections() = std::move(one);
    all.set_more(page->more());
    all.set_next_id(page->next_id());
    if (!all.more() || listed.empty()) return all;
    request.set_after_id(all.collections().rbegin()->id());
  }
}

absl::StatusOr<admin::v1::CreateCollectionResponse> Admin::CreateCollection(
    const admin::v1::CreateCollectionRequest& request) {
  auto response =
      impl_->Call<CollectionService>(true, &CollectionService::Stub::CreateCollection, request);
  if (response.ok()) WarnOfUnmetOptions(request, response->collection().options(), impl_->logger());
  return response;
}

absl::StatusOr<admin::v1::GetCollectionResponse> Admin::GetCollection(const std::string& name) {
  admin::v1::GetCollectionRequest request;
  request.set_name(name);
  return impl_->Call<CollectionService>(false, &CollectionService::Stub::GetCollection, request);
}

absl::StatusOr<admin::v1::UpdateCollectionResponse> Admin::UpdateCollection(
    const admin::v1::UpdateCollectionRequest& request) {
  return impl_->Call<CollectionService>(true, &CollectionService::Stub::UpdateCollection, request);
}

absl::StatusOr<admin::v1::DropCollectionResponse> Admin::DropCollection(const std::string& name) {
  admin::v1::DropCollectionRequest request;
  request.set_name(name);
  return impl_->Call<CollectionService>(true, &CollectionService::Stub::DropCollection, request);
}

absl::StatusOr<admin::v1::ListHoldsResponse> Admin::ListHolds(const std::string& collection) {
  admin::v1::ListHoldsRequest request;
  request.set_name(collection);
  return impl_->Call<CollectionService>(false, &CollectionService::Stub::ListHolds, request);
}

absl::StatusOr<admin::v1::EndHoldsResponse> Admin::EndHolds(const std::string& collection) {
  admin::v1::EndHoldsRequest request;
  request.set_name(collection);
  return impl_->Call<CollectionService>(true, &CollectionService::Stub::EndHolds, request);
}

absl::StatusOr<admin::v1::LookupRangeResponse> Admin::LookupRange(
    const admin::v1::LookupRangeRequest& request) {
  return impl_->Call<DirectoryService>(false, &DirectoryService::Stub::LookupRange, request);
}

absl::StatusOr<std::vector<admin::v1::RangeRoute>> Admin::ListRanges(
    const std::string& collection) {
  std::vector<admin::v1::RangeRoute> routes;
  admin::v1::ListRangesRequest request;
  request.set_collection(collection);
  do {
    absl::StatusOr<admin::v1::ListRangesResponse> page = ListRangesPage(request);
    if (!page.ok()) return page.status();
    for (admin::v1::RangeRoute& route : *page->mutable_routes()) {
      routes.push_back(std::move(route));
    }
    request.set_from_key(page->resume_key());
  } while (!request.from_key().empty());
  return routes;
}

absl::StatusOr<admin::v1::ListRangesResponse> Admin::ListRangesPage(
    const admin::v1::ListRangesRequest& request) {
  return impl_->Call<DirectoryService>(false, &DirectoryService::Stub::ListRanges, request);
}

absl::StatusOr<admin::v1::DescribeRangeResponse> Admin::DescribeRange(uint64_t range_id) {
  admin::v1::DescribeRangeRequest request;
  request.set_range_id(range_id);
  return impl_->Call<ClusterService>(false, &ClusterService::Stub::DescribeRange, request);
}

absl::StatusOr<admin::v1::SplitRangeResponse> Admin::SplitRange(
    const admin::v1::SplitRangeRequest& request) {
  return impl_->Call<ClusterService>(true, &ClusterService::Stub::SplitRange, request);
}

absl::StatusOr<admin::v1::MergeRangesResponse> Admin::MergeRanges(uint64_t left_range_id,
                                                                  uint64_t right_range_id) {
  admin::v1::MergeRangesRequest request;
  request.set_range_id(left_range_id);
  request.set_right_range_id(right_range_id);
  return impl_->Call<ClusterService>(true, &ClusterService::Stub::MergeRanges, request);
}

absl::StatusOr<admin::v1::ChangeReplicasResponse> Admin::ChangeReplicas(
    const admin::v1::ChangeReplicasRequest& request,
    const std::function<void(const std::string&)>& progress) {
  const auto deadline = impl_->Deadline();
  while (true) {
    const auto now = std::chrono::steady_clock::now();
    absl::StatusOr<admin::v1::ChangeReplicasResponse> response = impl_->CallUntil<ClusterService>(
        std::min(deadline, now + kStepTime), true, &ClusterService::Stub::ChangeReplicas, request);
    const absl::Status& status = response.status();
    if (status.ok()) return response;
    const bool not_yet =
        absl::IsDeadlineExceeded(status) || OutcomeIsUnknown(status) ||
        (absl::IsUnavailable(status) && ReasonOf(status) != v1::ERROR_REASON_STORE_UNREACHABLE);
    if (!not_yet || std::chrono::steady_clock::now() + kStepTimeMin > deadline) return response;
    if (progress) progress(std::string(status.message()));
  }
}

absl::StatusOr<admin::v1::DecommissionStoreResponse> Admin::DecommissionStore(uint64_t store_id) {
  admin::v1::DecommissionStoreRequest request;
  request.set_store_id(store_id);
  return impl_->Call<ClusterService>(true, &ClusterService::Stub::DecommissionStore, request);
}

absl::StatusOr<admin::v1::DrainStoreResponse> Admin::DrainStore(uint64_t store_id,
                                                                type::v1::StoreState state) {
  admin::v1::DrainStoreRequest request;
  request.set_store_id(store_id);
  request.set_state(state);
  return impl_->Call<ClusterService>(true, &ClusterService::Stub::DrainStore, request);
}

absl::StatusOr<admin::v1::GetPlanResponse> Admin::GetPlan() {
  return impl_->Call<ClusterService>(false, &ClusterService::Stub::GetPlan,
                                     admin::v1::GetPlanRequest());
}

absl::StatusOr<admin::v1::CheckStopResponse> Admin::CheckStop(
    const std::vector<uint64_t>& store_ids) {
  admin::v1::CheckStopRequest request;
  request.mutable_store_ids()->Add(store_ids.begin(), store_ids.end());
  return impl_->Call<ClusterService>(false, &ClusterService::Stub::CheckStop, request);
}

absl::StatusOr<admin::v1::ListSettingsResponse> Admin::ListSettings() {
  return impl_->Call<ClusterService>(false, &ClusterService::Stub::ListSettings,
                                     admin::v1::ListSettingsRequest());
}

absl::StatusOr<admin::v1::ChangeSettingResponse> Admin::ChangeSetting(const std::string& name,
                                                                      const std::string& value) {
  admin::v1::ChangeSettingRequest request;
  request.set_name(name);
  request.set_value(value);
  return impl_->Call<ClusterService>(true, &ClusterService::Stub::ChangeSetting, request);
}

absl::StatusOr<admin::v1::SetPlacementResponse> Admin::SetPlacement(bool paused) {
  admin::v1::SetPlacementRequest request;
  request.set_paused(paused);
  return impl_->Call<ClusterService>(true, &ClusterService::Stub::SetPlacement, request);
}

absl::StatusOr<admin::v1::WithdrawPromisesResponse> Admin::WithdrawPromises(
    const admin::v1::WithdrawPromisesRequest& request) {
  return impl_->Call<ClusterService>(true, &ClusterService::Stub::WithdrawPromises, request);
}

absl::StatusOr<admin::v1::ListLoadsResponse> Admin::ListLoads(uint32_t limit) {
  admin::v1::ListLoadsRequest request;
  request.set_limit(limit);
  return impl_->Call<ClusterService>(false, &ClusterService::Stub::ListLoads, request);
}

absl::StatusOr<admin::v1::ListAuditResponse> Admin::ListAudit() {
  return impl_->Call<ClusterService>(false, &ClusterService::Stub::ListAudit,
                                     admin::v1::ListAuditRequest());
}

absl::StatusOr<admin::v1::VerifyRangeResponse> Admin::VerifyRange(
    const admin::v1::VerifyRangeRequest& request) {
  return impl_->Call<ClusterService>(false, &ClusterService::Stub::VerifyRange, request);
}

absl::StatusOr<admin::v1::TransferLeaseResponse> Admin::TransferLease(uint64_t range_id,
                                                                      uint64_t target_store_id) {
  admin::v1::TransferLeaseRequest request;
  request.set_range_id(range_id);
  request.set_target_store_id(target_store_id);
  return impl_->Call<ClusterService>(true, &ClusterService::Stub::TransferLease, request);
}

}  // namespace rasputin::client
