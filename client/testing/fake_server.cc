// See fake_server.h. One mutex guards all state. A hanging call releases it while it waits.

#include "client/testing/fake_server.h"

#include <arpa/inet.h>
#include <glog/logging.h>
#include <grpcpp/security/server_credentials.h>
#include <grpcpp/server.h>
#include <grpcpp/server_builder.h>
#include <sys/socket.h>
#include <unistd.h>

#include <condition_variable>
#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <tuple>
#include <utility>
#include <vector>

#include "api/route/full_key.h"
#include "google/rpc/status.pb.h"
#include "rasputin/admin/v1/admin.grpc.pb.h"
#include "rasputin/kv/v1/kv.grpc.pb.h"

namespace rasputin::client {
namespace {

using admin::v1::ClusterService;
using admin::v1::CollectionService;
using admin::v1::DirectoryService;

constexpr uint64_t kRangeId = 7;

type::v1::RangeDescriptor FakeRange() {
  type::v1::RangeDescriptor range;
  range.set_range_id(kRangeId);
  range.set_generation(1);
  range.set_collection_id(api::kDefaultCollectionId);
  range.set_start_key(api::KeyPrefix(api::kDefaultCollectionId));
  for (const uint64_t store : {1, 2}) {
    type::v1::ReplicaDescriptor* replica = range.add_replicas();
    replica->set_replica_id(store);
    replica->set_store_id(store);
  }
  return range;
}

grpc::Status ToStatus(const FakeFailure& failure) {
  const auto code = static_cast<grpc::StatusCode>(failure.code);
  if (failure.reason == v1::ERROR_REASON_UNSPECIFIED) return {code, failure.message};
  v1::ErrorDetail detail;
  detail.set_reason(failure.reason);
  if (failure.retry_after_seconds != 0) {
    detail.mutable_retry_after()->set_seconds(failure.retry_after_seconds);
  }
  if (failure.names_range || !failure.hint_address.empty()) {
    *detail.mutable_range() = FakeRange();
  }
  if (!failure.hint_address.empty()) {
    detail.mutable_hint()->set_store_id(2);
    detail.mutable_hint()->set_client_address(failure.hint_address);
  }
  if (!failure.conflict_key.empty()) {
    detail.mutable_conflict()->set_collection("default");
    detail.mutable_conflict()->set_key(failure.conflict_key);
  }
  google::rpc::Status rich;
  rich.set_code(failure.code);
  rich.set_message(failure.message);
  CHECK(rich.add_details()->PackFrom(detail));
  return {code, failure.message, rich.SerializeAsString()};
}

// The state that all services share.
struct State {
  struct Stored {
    std::string value;
    uint64_t version = 0;
  };

  std::mutex mutex;
  std::condition_variable stopping_changed;
  bool stopping = false;
  std::map<std::string, Stored> rows;
  uint64_t version = 100;
  // The encoded responses, keyed by client id and sequence.
  std::map<std::pair<uint64_t, uint64_t>, std::string> outcomes;
  std::map<std::string, std::deque<FakeFailure>> failures;
  std::map<std::string, int> calls;
  int break_scan_after = -1;
  std::chrono::milliseconds scan_pause{0};
  std::string leader;
  std::string split_key;  // If this is empty, there is one range.
  std::string right_leader;
  bool initialized = true;
  bool meta_available = true;
  bool paused = false;
  type::v1::RangeDescriptor range = FakeRange();  // Replica changes and merges update it.

  // Executes the call unless it was told to fail.
  grpc::Status Call(grpc::ServerContext* context, const std::string& method,
                    const std::function<void()>& execute) {
    std::unique_lock<std::mutex> lock(mutex);
    ++calls[method];
    std::deque<FakeFailure>& queue = failures[method];
    if (queue.empty()) {
      execute();
      return grpc::Status::OK;
    }
    const FakeFailure failure = queue.front();
    queue.pop_front();
    if (failure.executed) execute();
    if (failure.hangs) {
      stopping_changed.wait_until(lock, context->deadline(), [this] { return stopping; });
    }
    return ToStatus(failure);
  }

  // Waits between two rows of a scan. Returns false if the server is stopping.
  bool Pause() {
    std::unique_lock<std::mutex> lock(mutex);
    if (scan_pause.count() == 0) return !stopping;
    return !stopping_changed.wait_for(lock, scan_pause, [this] { return stopping; });
  }

  // Works like Call, but executes a mutation only once for each RequestId.
  template <typename Request, typename Response>
  grpc::Status Mutate(grpc::ServerContext* context, const std::string& method,
                      const Request& request, Response* response,
                      const std::function<void()>& execute) {
    return Call(context, method, [&] {
      if (!request.has_request_id()) return execute();
      const std::pair<uint64_t, uint64_t> id(request.request_id().client_id(),
                                             request.request_id().sequence());
      const auto known = outcomes.find(id);
      if (known != outcomes.end()) {
        CHECK(response->ParseFromString(known->second));
        return;
      }
      execute();
      outcomes[id] = response->SerializeAsString();
    });
  }
};

class FakeKv : public kv::v1::KvService::Service {
 public:
  explicit FakeKv(State* state) : state_(state) {}

  grpc::Status Get(grpc::ServerContext* context, const kv::v1::GetRequest* request,
                   kv::v1::GetResponse* response) override {
    return state_->Call(context, "Get", [&] {
      const auto row = state_->rows.find(request->key());
      response->set_found(row != state_->rows.end());
      if (!response->found()) return;
      response->set_value(row->second.value);
      response->set_version(row->second.version);
    });
  }

  grpc::Status Set(grpc::ServerContext* context, const kv::v1::SetRequest* request,
                   kv::v1::SetResponse* response) override {
    return state_->Mutate(context, "Set", *request, response, [&] {
      state_->rows[request->key()] = {request->value(), ++state_->version};
      response->set_version(state_->version);
    });
  }

  grpc::Status Cas(grpc::ServerContext* context, const kv::v1::CasRequest* request,
                   kv::v1::CasResponse* response) override {
    return state_->Mutate(context, "Cas", *request, response, [&] {
      const auto row = state_->rows.find(request->key());
      const bool found = row != state_->rows.end();
      const bool holds = request->has_expected_absent() ? !found
                         : request->has_expected_version()
                             ? found && row->second.version == request->expected_version()
                             : found && row->second.value == request->expected_value();
      if (holds) state_->rows[request->key()] = {request->value(), ++state_->version};
      response->set_success(holds);
      response->set_found(holds || found);
      if (!response->found()) return;
      response->set_value(state_->rows[request->key()].value);
      response->set_version(state_->rows[request->key()].version);
    });
  }

  grpc::Status Delete(grpc::ServerContext* context, const kv::v1::DeleteRequest* request,
                      kv::v1::DeleteResponse* response) override {
    return state_->Mutate(context, "Delete", *request, response, [&] {
      const auto row = state_->rows.find(request->key());
      response->set_found(row != state_->rows.end());
      if (!response->found()) return;
      response->set_previous_value(row->second.value);
      response->set_previous_version(row->second.version);
      response->set_version(++state_->version);
      state_->rows.erase(row);
    });
  }

  grpc::Status Scan(grpc::ServerContext* context, const kv::v1::ScanRequest* request,
                    grpc::ServerWriter<kv::v1::ScanResponse>* writer) override {
    bool broken = false;
    std::vector<kv::v1::ScanResponse> pages;
    const grpc::Status status = state_->Call(context, "Scan", [&] {
      for (auto row = state_->rows.lower_bound(request->start()); row != state_->rows.end();
           ++row) {
        if (!request->end().empty() && row->first >= request->end()) return;
        if (request->limit() != 0 && pages.size() == request->limit()) return;
        if (state_->break_scan_after == static_cast<int>(pages.size())) {
          state_->break_scan_after = -1;
          state_->failures["Scan"].swap(state_->failures["after break"]);
          broken = true;
          return;
        }
        pages.emplace_back().set_more(true);
        if (request->count_only()) {
          pages.back().set_count(1);
          pages.back().set_resume_key(row->first + '\0');
          continue;
        }
        kv::v1::KeyValue* pair = pages.back().add_rows();
        pair->set_key(row->first);
        pair->set_version(row->second.version);
        if (!request->keys_only()) pair->set_value(row->second.value);
      }
    });
    if (!broken && !pages.empty()) pages.back().set_more(false);
    for (const kv::v1::ScanResponse& page : pages) {
      if (!state_->Pause()) return {grpc::StatusCode::UNAVAILABLE, "stopping"};
      if (!writer->Write(page)) break;
    }
    return broken ? grpc::Status(grpc::StatusCode::UNAVAILABLE, "broken") : status;
  }

  // Each call after the first removes one key.
  grpc::Status DeleteInterval(grpc::ServerContext* context,
                              const kv::v1::DeleteIntervalRequest* request,
                              kv::v1::DeleteIntervalResponse* response) override {
    return state_->Call(context, "DeleteInterval", [&] {
      const auto row = state_->rows.lower_bound(request->start());
      if (row == state_->rows.end() || (!request->end().empty() && row->first >= request->end()))
        return;
      response->set_continuation("more");
      if (request->continuation().empty()) return;
      state_->rows.erase(row);
      response->set_deleted(1);
    });
  }

  grpc::Status Batch(grpc::ServerContext* context, const kv::v1::BatchRequest* request,
                     kv::v1::BatchResponse* response) override {
    return state_->Call(context, "Batch", [&] {
      std::pair id(request->request_id().client_id(), request->request_id().sequence());
      for (const kv::v1::BatchOperation& one : request->operations()) {
        kv::v1::BatchResult* result = response->add_results();
        const std::string& key = one.has_set() ? one.set().key() : one.delete_().key();
        std::deque<FakeFailure>& failures = state_->failures["Batch:" + key];
        if (!failures.empty()) {
          result->mutable_error()->set_code(failures.front().code);
          result->mutable_error()->set_message(failures.front().message);
          result->mutable_error()->mutable_detail()->set_reason(failures.front().reason);
          failures.pop_front();
        } else if (state_->outcomes.count(id) != 0) {
          CHECK(result->ParseFromString(state_->outcomes[id]));
        } else if (one.has_set()) {
          state_->rows[key] = {one.set().value(), ++state_->version};
          result->mutable_set()->set_version(state_->version);
        } else {
          result->mutable_delete_()->set_found(state_->rows.erase(key) != 0);
        }
        if (id.first != 0 && !result->has_error()) {
          state_->outcomes[id] = result->SerializeAsString();
        }
        ++id.second;
      }
    });
  }

  // Executes and answers the operations of each message in reverse order.
  grpc::Status Pipeline(grpc::ServerContext* context,
                        grpc::ServerReaderWriter<kv::v1::PipelineResponse, kv::v1::PipelineRequest>*
                            stream) override {
    grpc::Status status = state_->Call(context, "Pipeline", [] {});
    kv::v1::PipelineRequest request;
    while (status.ok() && stream->Read(&request)) {
      status = state_->Call(context, "PipelineMessage", [] {});
      kv::v1::PipelineResponse response;
      for (int i = request.operations_size() - 1; i >= 0 && status.ok(); --i) {
        status = Execute(context, request.operations(i), response.add_results());
      }
      if (status.ok()) stream->Write(response);
    }
    return status;
  }

 private:
  // Returns an error only if it ends the stream.
  grpc::Status Execute(grpc::ServerContext* context, const kv::v1::PipelineOperation& one,
                       kv::v1::PipelineResult* result) {
    result->set_id(one.id());
    grpc::Status status = one.has_get()   ? Get(context, &one.get(), result->mutable_get())
                          : one.has_set() ? Set(context, &one.set(), result->mutable_set())
                          : one.has_cas()
                              ? Cas(context, &one.cas(), result->mutable_cas())
                              : Delete(context, &one.delete_(), result->mutable_delete_());
    if (status.error_details().empty()) return status;
    google::rpc::Status rich;
    CHECK(rich.ParseFromString(status.error_details()));
    result->mutable_error()->set_code(rich.code());
    result->mutable_error()->set_message(rich.message());
    CHECK(rich.details(0).UnpackTo(result->mutable_error()->mutable_detail()));
    return grpc::Status::OK;
  }

  State* const state_;
};

class FakeDirectory : public DirectoryService::Service {
 public:
  explicit FakeDirectory(State* state) : state_(state) {}

  grpc::Status LookupRange(grpc::ServerContext* context,
                           const admin::v1::LookupRangeRequest* request,
                           admin::v1::LookupRangeResponse* response) override {
    return state_->Call(context, "LookupRange", [&] {
      response->set_cluster_id(UINT64_MAX);
      *response->mutable_route()->mutable_range() = FakeRange();
      response->mutable_route()->set_leader_store_id(1);
      response->add_stores()->set_store_id(1);
      response->mutable_stores(0)->set_client_address(state_->leader);
      if (state_->split_key.empty()) return;
      type::v1::RangeDescriptor* range = response->mutable_route()->mutable_range();
      const std::string border = api::FullKey(api::kDefaultCollectionId, state_->split_key);
      range->set_generation(2);
      if (request->key() < state_->split_key) return range->set_end_key(border);
      range->set_range_id(kRangeId + 1);
      range->set_start_key(border);
      response->mutable_route()->set_leader_store_id(2);
      response->mutable_stores(0)->set_store_id(2);
      response->mutable_stores(0)->set_client_address(state_->right_leader);
    });
  }

  grpc::Status ListRanges(grpc::ServerContext* context, const admin::v1::ListRangesRequest*,
                          admin::v1::ListRangesResponse* response) override {
    return state_->Call(context, "ListRanges", [&] {
      *response->add_routes()->mutable_range() = state_->range;
      response->mutable_routes(0)->set_leader_store_id(1);
    });
  }

 private:
  State* const state_;
};

class FakeClusterService : public ClusterService::Service {
 public:
  explicit FakeClusterService(State* state) : state_(state) {}

  grpc::Status Init(grpc::ServerContext* context, const admin::v1::InitRequest*,
                    admin::v1::InitResponse* response) override {
    return state_->Call(context, "Init", [&] {
      response->set_cluster_id(UINT64_MAX);
      response->set_already_initialized(state_->initialized);
      state_->initialized = true;
    });
  }

  grpc::Status GetStatus(grpc::ServerContext* context, const admin::v1::GetStatusRequest*,
                         admin::v1::GetStatusResponse* response) override {
    return state_->Call(context, "GetStatus", [&] {
      response->set_initialized(state_->initialized);
      if (!state_->initialized) return;
      response->set_cluster_id(UINT64_MAX);
      response->set_meta_available(state_->meta_available);
      response->set_ranges(state_->meta_available ? 3 : 0);
      response->add_stores()->mutable_store()->set_store_id(1);
      response->mutable_stores(0)->set_reachable(true);
      response->add_stores()->mutable_store()->set_store_id(2);
      response->mutable_stores(1)->set_reachable(state_->meta_available);
    });
  }

  grpc::Status ListProblems(grpc::ServerContext* context, const admin::v1::ListProblemsRequest*,
                            admin::v1::ListProblemsResponse* response) override {
    return state_->Call(context, "ListProblems", [&] {
      if (!state_->initialized) return;
      response->set_store_id(1);
      response->set_stores(2);
      response->set_ranges(3);
      if (!state_->paused) return;
      admin::v1::Problem* problem = response->add_problems();
      problem->set_id("placement-paused");
      problem->set_severity(admin::v1::SEVERITY_WARNING);
      problem->set_text("Placement is paused.");
      problem->set_command("rasputin plan resume");
    });
  }

  // Store 2 never saves a hold, and store 1 does only while the meta range is available.
  grpc::Status HoldUpgrade(grpc::ServerContext* context,
                           const admin::v1::HoldUpgradeRequest* request,
                           admin::v1::HoldUpgradeResponse* response) override {
    return state_->Call(context, request->release() ? "ReleaseUpgrade" : "HoldUpgrade", [&] {
      response->mutable_upgrade()->set_cluster_version(1);
      if (state_->meta_available) response->add_saved_store_ids(1);
      response->add_failures("store 2 does not answer");
    });
  }

  grpc::Status ListStores(grpc::ServerContext* context, const admin::v1::ListStoresRequest*,
                          admin::v1::ListStoresResponse* response) override {
    return state_->Call(context, "ListStores", [&] {
      response->add_stores()->set_store_id(1);
      response->mutable_stores(0)->set_client_address(state_->leader);
      for (const bool alive : {true, false}) {
        admin::v1::StoreStatus* status = response->add_statuses();
        status->mutable_store()->set_store_id(alive ? 1 : 3);
        if (alive) *status->mutable_store() = response->stores(0);
        status->set_reachable(alive);
        status->set_ranges(1);
      }
    });
  }

  grpc::Status ChangeReplicas(grpc::ServerContext* context,
                              const admin::v1::ChangeReplicasRequest* request,
                              admin::v1::ChangeReplicasResponse* response) override {
    return state_->Call(context, "ChangeReplicas", [&] {
      type::v1::RangeDescriptor changed = state_->range;
      changed.clear_replicas();
      for (const auto& replica : state_->range.replicas()) {
        if (replica.store_id() != request->remove_store_id()) *changed.add_replicas() = replica;
      }
      if (request->add_store_id() != 0) {
        changed.add_replicas()->set_store_id(request->add_store_id());
      }
      state_->range = changed;
      *response->mutable_range() = changed;
    });
  }

  grpc::Status MergeRanges(grpc::ServerContext* context, const admin::v1::MergeRangesRequest*,
                           admin::v1::MergeRangesResponse* response) override {
    return state_->Call(context, "MergeRanges", [&] {
      state_->range.set_generation(state_->range.generation() + 1);
      *response->mutable_range() = state_->range;
    });
  }

  grpc::Status DecommissionStore(grpc::ServerContext* context,
                                 const admin::v1::DecommissionStoreRequest*,
                                 admin::v1::DecommissionStoreResponse*) override {
    return state_->Call(context, "DecommissionStore", [] {});
  }

  grpc::Status DrainStore(grpc::ServerContext* context, const admin::v1::DrainStoreRequest* request,
                          admin::v1::DrainStoreResponse* response) override {
    return state_->Call(context, "DrainStore", [&] {
      response->mutable_store()->set_store_id(request->store_id());
      response->mutable_store()->set_state(request->state());
      if (state_->paused) response->add_obstacles("placement is paused");
    });
  }

  grpc::Status GetPlan(grpc::ServerContext* context, const admin::v1::GetPlanRequest*,
                       admin::v1::GetPlanResponse* response) override {
    return state_->Call(context, "GetPlan", [&] {
      response->set_controller_store_id(1);
      type::v1::Decision* done = response->add_done();
      done->set_range_id(7);
      done->set_outcome(type::v1::DECISION_OUTCOME_DONE);
      done->set_reason("replica from store 3 to store 4; store 3 is being decommissioned");
      response->add_obstacles("store 3 does not answer");
      response->set_ranges_short(2);
    });
  }

  grpc::Status SetPlacement(grpc::ServerContext* context,
                            const admin::v1::SetPlacementRequest* request,
                            admin::v1::SetPlacementResponse*) override {
    return state_->Call(context, request->paused() ? "PausePlacement" : "ResumePlacement",
                        [&] { state_->paused = request->paused(); });
  }

  // Store 1 always withdraws. If the request names store 9, store 2 refuses as if it had just heard
  // from that store.
  grpc::Status WithdrawPromises(grpc::ServerContext* context,
                                const admin::v1::WithdrawPromisesRequest* request,
                                admin::v1::WithdrawPromisesResponse* response) override {
    return state_->Call(context, "WithdrawPromises", [&] {
      auto* one = response->add_stores();
      one->set_store_id(1);
      one->set_outcome(admin::v1::WITHDRAWAL_OUTCOME_WITHDRAWN);
      if (request->store_id() != 9) return;
      auto* two = response->add_stores();
      two->set_store_id(2);
      two->set_outcome(admin::v1::WITHDRAWAL_OUTCOME_REFUSED);
      two->set_message("store 9 asked it");
    });
  }

  grpc::Status ListAudit(grpc::ServerContext* context, const admin::v1::ListAuditRequest*,
                         admin::v1::ListAuditResponse* response) override {
    return state_->Call(context, "ListAudit", [&] {
      auto* one = response->add_stores();
      one->set_store_id(1);
      one->set_reachable(true);
      one->add_lines("TIME something");
      response->add_stores()->set_store_id(2);
    });
  }

  grpc::Status DescribeRange(grpc::ServerContext* context, const admin::v1::DescribeRangeRequest*,
                             admin::v1::DescribeRangeResponse* response) override {
    return state_->Call(context, "DescribeRange", [&] {
      *response->mutable_range() = FakeRange();
      response->set_serving(true);
      response->mutable_load()->set_reads_per_second(1200);
      response->mutable_thresholds()->set_requests_per_second(2500);
      response->add_decisions()->set_kind(type::v1::DECISION_KIND_SPLIT);
      response->mutable_decisions(0)->set_outcome(type::v1::DECISION_OUTCOME_NOT_TAKEN);
      response->mutable_decisions(0)->set_reason("one key has all requests");
      response->mutable_lease_left()->set_nanos(1500 * 1000 * 1000 / 2);
    });
  }

  grpc::Status GetOverview(grpc::ServerContext* context, const admin::v1::GetOverviewRequest*,
                           admin::v1::GetOverviewResponse* response) override {
    return state_->Call(context, "GetOverview", [&] {
      admin::v1::ClientGroup* client = response->add_stores()->add_clients();
      client->set_tag("importer");
      client->set_operations_per_second(31);
    });
  }

  grpc::Status ListLoads(grpc::ServerContext* context, const admin::v1::ListLoadsRequest*,
                         admin::v1::ListLoadsResponse* response) override {
    return state_->Call(context, "ListLoads", [&] {
      admin::v1::RangeActivity* one = response->add_ranges();
      *one->mutable_route()->mutable_range() = FakeRange();
      one->mutable_route()->set_leader_store_id(1);
      one->mutable_load()->set_range_id(kRangeId);
      one->mutable_load()->set_writes_per_second(31);
      one->mutable_load()->set_size_bytes(2048);
      response->add_stores()->mutable_store()->set_store_id(1);
      response->mutable_stores(0)->set_reachable(true);
      response->mutable_stores(0)->mutable_load()->set_used_bytes(3 << 20);
      response->mutable_stores(0)->mutable_load()->add_led_range_ids(kRangeId);
      response->mutable_stores(0)->mutable_load()->add_led_bytes(4096);
    });
  }

  grpc::Status SplitRange(grpc::ServerContext* context, const admin::v1::SplitRangeRequest* request,
                          admin::v1::SplitRangeResponse* response) override {
    return state_->Call(context, "SplitRange", [&] {
      const std::string key = api::FullKey(api::kDefaultCollectionId, request->split_key());
      *response->mutable_left() = FakeRange();
      response->mutable_left()->set_end_key(key);
      *response->mutable_right() = FakeRange();
      response->mutable_right()->set_range_id(kRangeId + 1);
      response->mutable_right()->set_start_key(key);
    });
  }

  grpc::Status TransferLease(grpc::ServerContext* context,
                             const admin::v1::TransferLeaseRequest* request,
                             admin::v1::TransferLeaseResponse* response) override {
    return state_->Call(context, "TransferLease", [&] {
      response->mutable_route()->set_leader_store_id(request->target_store_id());
    });
  }

 private:
  State* const state_;
};

class FakeCollections : public CollectionService::Service {
 public:
  explicit FakeCollections(State* state) : state_(state) {}

  grpc::Status CreateCollection(grpc::ServerContext* context,
                                const admin::v1::CreateCollectionRequest* request,
                                admin::v1::CreateCollectionResponse* response) override {
    return state_->Call(context, "CreateCollection", [&] {
      response->mutable_collection()->set_id(9);
      response->mutable_collection()->set_name(request->name());
      response->mutable_collection()->set_type(request->type());
    });
  }

  grpc::Status GetCollection(grpc::ServerContext* context,
                             const admin::v1::GetCollectionRequest* request,
                             admin::v1::GetCollectionResponse* response) override {
    return state_->Call(context, "GetCollection", [&] {
      response->mutable_collection()->set_id(9);
      response->mutable_collection()->set_name(request->name());
      response->mutable_collection()->set_ready(true);
      response->mutable_collection()->mutable_options()->set_replication_factor(5);
    });
  }

  grpc::Status UpdateCollection(grpc::ServerContext* context,
                                const admin::v1::UpdateCollectionRequest* request,
                                admin::v1::UpdateCollectionResponse* response) override {
    return state_->Call(context, "UpdateCollection", [&] {
      response->mutable_collection()->set_name(request->name());
      *response->mutable_collection()->mutable_options() = request->options();
    });
  }

  grpc::Status DropCollection(grpc::ServerContext* context, const admin::v1::DropCollectionRequest*,
                              admin::v1::DropCollectionResponse* response) override {
    return state_->Call(context, "DropCollection", [&] { response->set_ranges_emptied(4); });
  }

  grpc::Status ListCollections(grpc::ServerContext* context,
                               const admin::v1::ListCollectionsRequest*,
                               admin::v1::ListCollectionsResponse* response) override {
    return state_->Call(context, "ListCollections", [&] {
      response->add_collections()->set_id(api::kDefaultCollectionId);
      response->mutable_collections(0)->set_name("default");
      response->mutable_collections(0)->set_type(type::v1::COLLECTION_TYPE_KV);
      response->mutable_collections(0)->set_ready(true);
    });
  }

 private:
  State* const state_;
};

}  // namespace

class FakeServer::Impl {
 public:
  explicit Impl(const std::string& address)
      : kv_(&state_), directory_(&state_), cluster_(&state_), collections_(&state_) {
    grpc::ServerBuilder builder;
    int port = 0;
    builder.AddListeningPort(address, grpc::InsecureServerCredentials(), &port);
    builder.AddChannelArgument(GRPC_ARG_ALLOW_REUSEPORT, 0);
    builder.RegisterService(&kv_);
    builder.RegisterService(&directory_);
    builder.RegisterService(&cluster_);
    builder.RegisterService(&collections_);
    server_ = builder.BuildAndStart();
    CHECK(server_ != nullptr && port != 0);
    address_ = "127.0.0.1:" + std::to_string(port);
    state_.leader = address_;
  }

  ~Impl() {
    {
      const std::lock_guard<std::mutex> lock(state_.mutex);
      state_.stopping = true;
    }
    state_.stopping_changed.notify_all();
    server_->Shutdown();
  }

  // Calls `use` with the state while holding the mutex.
  template <typename Use>
  auto With(const Use& use) {
    const std::lock_guard<std::mutex> lock(state_.mutex);
    return use(&state_);
  }

  const std::string& address() const { return address_; }

 private:
  State state_;
  FakeKv kv_;
  FakeDirectory directory_;
  FakeClusterService cluster_;
  FakeCollections collections_;
  std::unique_ptr<grpc::Server> server_;
  std::string address_;
};

FakeServer::FakeServer(const std::string& address) : impl_(std::make_unique<Impl>(address)) {}
FakeServer::~FakeServer() = default;

const std::string& FakeServer::address() const { return impl_->address(); }

void FakeServer::Fail(const std::string& method, const FakeFailure& failure, int times) {
  impl_->With([&](State* state) {
    for (int i = 0; i < times; ++i) state->failures[method].push_back(failure);
  });
}

int FakeServer::Calls(const std::string& method) const {
  return impl_->With([&](State* state) { return state->calls[method]; });
}

void FakeServer::BreakScanAfter(int rows) {
  impl_->With([&](State* state) { state->break_scan_after = rows; });
}

void FakeServer::FailAfterBreak(const FakeFailure& failure) { Fail("after break", failure, 2); }

void FakeServer::SlowDownScans(std::chrono::milliseconds pause) {
  impl_->With([&](State* state) { state->scan_pause = pause; });
}

void FakeServer::SetLeader(const std::string& client_address) {
  impl_->With([&](State* state) { state->leader = client_address; });
}

void FakeServer::Split(const std::string& key, const std::string& client_address) {
  impl_->With([&](State* state) {
    state->split_key = key;
    state->right_leader = client_address;
  });
}

void FakeServer::SetMetaAvailable(bool available) {
  impl_->With([&](State* state) { state->meta_available = available; });
}

void FakeServer::SetInitialized(bool initialized) {
  impl_->With([&](State* state) { state->initialized = initialized; });
}

void FakeServer::Put(const std::string& key, const std::string& value) {
  impl_->With([&](State* state) { state->rows[key] = {value, ++state->version}; });
}

std::string FakeServer::Value(const std::string& key) const {
  return impl_->With([&](State* state) { return state->rows[key].value; });
}

namespace {

// Binds a socket to a free loopback port, and returns it with its address.
std::pair<int, std::string> BindAnywhere() {
  const int bound = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in address = {};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t size = sizeof(address);
  PCHECK(bind(bound, reinterpret_cast<sockaddr*>(&address), size) == 0);
  PCHECK(getsockname(bound, reinterpret_cast<sockaddr*>(&address), &size) == 0);
  return {bound, "127.0.0.1:" + std::to_string(ntohs(address.sin_port))};
}

}  // namespace

std::string DeadAddress() {
  const auto [bound, address] = BindAnywhere();
  close(bound);
  return address;
}

SilentListener::SilentListener() {
  std::tie(listener_, address_) = BindAnywhere();
  PCHECK(listen(listener_, SOMAXCONN) == 0);
}

SilentListener::~SilentListener() { close(listener_); }

}  // namespace rasputin::client
