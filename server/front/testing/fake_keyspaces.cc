// The functions of FakeCluster that concern keyspaces and their streams.
//
// See fake_cluster.h.

#include <glog/logging.h>

#include <chrono>
#include <string>

#include "api/route/router.h"
#include "kv/etcd/keyspace_type.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/storage/v1/keyspace.pb.h"
#include "server/front/testing/fake_cluster.h"

namespace rasputin::server {

type::v1::Collection FakeCluster::CreateKeyspace(const std::string& name,
                                                 const type::v1::CollectionOptions& options) {
  admin::v1::CreateCollectionRequest request;
  request.set_name(name);
  request.set_type(type::v1::COLLECTION_TYPE_ETCD);
  *request.mutable_options() = options;
  const FakeCall call = Call(1, Rpc::kCollectionCreateCollection, request);
  CHECK(call.ok()) << call.result->message;
  const auto response = call.Body<admin::v1::CreateCollectionResponse>();
  keyspace = response.collection().id();
  return response.collection();
}

void FakeCluster::Open(uint64_t store, Rpc method, const google::protobuf::MessageLite& first,
                       FakeCall* call) {
  call->input.ended = false;
  Start(store, method, first.SerializeAsString(), call, Duration::max());
  Settle();
}

void FakeCluster::Send(const google::protobuf::MessageLite& message, FakeCall* call) {
  CHECK(!call->input.ended) << "a message after the end of the input";
  call->input.messages.emplace_back(message.SerializeAsString());
  Resume(*call);
}

void FakeCluster::EndInput(FakeCall* call) {
  call->input.ended = true;
  Resume(*call);
}

void FakeCluster::TakeWaitingPage(FakeCall* call) {
  call->page_waits = false;
  Resume(*call);
}

void FakeCluster::Resume(const FakeCall& call) {
  if (!call.result.has_value()) front(call.store).Resume(call.id);
  Settle();
}

Duration FakeCluster::WaitForChanges(const range::Request& request) const {
  const auto range = ranges_.find(request.range.value());
  if (request.operation != kv::Operation::kKeyspaceChanges || range == ranges_.end() ||
      range->second.dropped()) {
    return {};
  }
  storage::v1::KeyspaceRead read;
  CHECK(read.ParseFromString(std::string(request.body)));
  const auto state = kv::ReadKeyspaceState(ScopeOf(range->second), engine_);
  CHECK(state.ok()) << state.status();
  if (state->revision() >= read.changes().from()) return {};
  return std::chrono::microseconds(read.changes().wait_us());
}

kv::RangeScope FakeCluster::ScopeOf(const range::RangeDescriptor& range) const {
  kv::RangeScope scope{range.range_id(), range.collection_id()};
  if (range.collection_type() == type::v1::COLLECTION_TYPE_ETCD) {
    scope.item_type = &kv::KeyspaceType();
    scope.floor = (next_version_ - 1) << 16;
    scope.term = 1;
  }
  return scope;
}

bool FakeCluster::AnyReplicaAnswers(uint64_t store, const range::Request& request,
                                    const range::RangeDescriptor& range) const {
  return kv::IsOfKeyspaces(request.operation) && !kv::IsWrite(request.operation) &&
         api::HasMember(range, store) &&
         kv::KeyspaceType().PlanRead(request.operation, request.body).any_state;
}

}  // namespace rasputin::server
