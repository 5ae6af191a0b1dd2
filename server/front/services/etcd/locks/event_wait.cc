// See event_wait.h.

#include "server/front/services/etcd/locks/event_wait.h"

#include <glog/logging.h>

#include <string>
#include <utility>

#include "server/front/services/etcd/link/etcd_errors.h"

namespace rasputin::server {

EventWait::EventWait(Scheduler* scheduler, CallTable* calls, WatchService* watches,
                     const KeyspaceCall& outer,
                     const std::vector<etcdserverpb::WatchCreateRequest>& wanted)
    : scheduler_(scheduler), calls_(calls), id_(calls_->Add(this)) {
  for (const etcdserverpb::WatchCreateRequest& watch : wanted) {
    etcdserverpb::WatchRequest request;
    *request.mutable_create_request() = watch;
    later_requests_.emplace_back(request.SerializeAsString());
  }
  KeyspaceCall call = outer;
  call.id = id_;
  call.rpc = Rpc::kEtcdWatch;
  call.request = later_requests_.at(0);
  later_requests_.erase(later_requests_.begin());
  call.etcd_user = nullptr;
  call.deadline = Instant::max();
  call.completion = this;
  calls_->Serve(id_, watches->Watch(std::move(call)));
}

bool EventWait::Page(absl::Cord response) {
  if (has_reply_) return false;
  if (announced_bytes_ != 0) {
    parts_.Append(std::move(response));
    if (parts_.size() < announced_bytes_) return true;
    announced_bytes_ = 0;
    response = std::exchange(parts_, {});
  }
  Reply reply;
  CHECK(reply.message.ParseFromString(std::string(response)));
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
