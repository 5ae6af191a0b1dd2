// See event_wait.h.

#include "server/front/etcd/locks/event_wait.h"

#include <glog/logging.h>

#include <string>
#include <utility>

#include "server/front/etcd/link/etcd_errors.h"

namespace rasputin::server {

EventWait::EventWait(const ClockReading& now, CallTable* calls, WatchService* watches,
                     const type::v1::Collection& keyspace,
                     const etcdserverpb::WatchCreateRequest& watch, bool needs_leader,
                     std::function<void()> wake)
    : calls_(calls), watches_(watches), id_(calls->Add(this)), wake_(std::move(wake)) {
  etcdserverpb::WatchRequest request;
  *request.mutable_create_request() = watch;
  ClientCall call;
  call.method = Method::kEtcdWatch;
  call.request = request.SerializeAsString();
  call.completion = this;
  call.keyspace = keyspace.id();
  call.needs_leader = needs_leader;
  watches_->Start(now, id_, std::move(call), keyspace);
}

EventWait::~EventWait() {
  calls_->Cancel(id_);
  watches_->Cancel(id_);
}

bool EventWait::Page(absl::Cord response) {
  etcdserverpb::WatchResponse parsed;
  CHECK(!result_.has_value() && parsed.ParseFromString(std::string(response)));
  if (parsed.events().empty() && !parsed.canceled()) return true;
  result_.emplace();
  if (!parsed.cancel_reason().empty()) {
    result_->error = EtcdRefusal(EtcdError::kTooManyRequests, parsed.cancel_reason());
  }
  result_->message = std::move(parsed);
  wake_();
  return false;
}

void EventWait::Done(CallResult result) {
  if (result_.has_value()) return;
  result_.emplace().error = std::move(result);
  wake_();
}

}  // namespace rasputin::server
