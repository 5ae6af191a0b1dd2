// See event_wait.h.

#include "server/front/etcd/locks/event_wait.h"

#include <glog/logging.h>

#include <string>
#include <utility>

#include "server/front/etcd/link/etcd_errors.h"

namespace rasputin::server {

EventWait::EventWait(WatchService* watches, const KeyspaceCall& outer,
                     const etcdserverpb::WatchCreateRequest& watch)
    : FrontContext(*watches), id_(calls_->Add(this)) {
  etcdserverpb::WatchRequest request;
  *request.mutable_create_request() = watch;
  KeyspaceCall call = outer;
  call.id = id_;
  call.rpc = Rpc::kEtcdWatch;
  call.request = request.SerializeAsString();
  call.deadline = Instant::max();
  call.completion = this;
  calls_->Serve(id_, watches->Watch(std::move(call)));
}

bool EventWait::Page(absl::Cord response) {
  Reply reply;
  CHECK(!has_reply_ && reply.message.ParseFromString(std::string(response)));
  if (reply.message.events().empty() && !reply.message.canceled()) return true;
  if (!reply.message.cancel_reason().empty()) {
    reply.error = EtcdRefusal(EtcdError::kTooManyRequests, reply.message.cancel_reason());
  }
  has_reply_ = true;
  reply_.Set(std::move(reply));
  return false;
}

void EventWait::Done(CallResult result) {
  if (!std::exchange(has_reply_, true)) reply_.Set({std::move(result), {}});
}

}  // namespace rasputin::server
