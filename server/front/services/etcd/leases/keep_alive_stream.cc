// See keep_alive_stream.h.

#include "server/front/services/etcd/leases/keep_alive_stream.h"

#include <algorithm>
#include <chrono>
#include <cstddef>

#include "etcd/rpc.pb.h"
#include "server/front/services/etcd/link/etcd_errors.h"

namespace rasputin::server {
namespace {

constexpr size_t kRenewalsPerRead = 256;
// While the end of a lease is proposed, the leader is asked again after this time.
constexpr Duration kRunOutPause = std::chrono::milliseconds(20);

}  // namespace

Task<CallResult> KeepAliveStream::Serve() {
  TakeRequest(std::exchange(call_.request, {}));
  while (true) {
    while (!asked_.empty()) {
      co_await Renew();
      for (SendAnswers(); !unsent_.empty(); SendAnswers()) co_await calls_->AwaitResume(call_.id);
    }
    if (end_.has_value()) co_return *std::move(end_);
    TakeInput();
    if (asked_.empty() && !end_.has_value()) co_await calls_->AwaitResume(call_.id);
  }
}

void KeepAliveStream::TakeRequest(const absl::Cord& message) {
  if (end_.has_value()) return;
  etcdserverpb::LeaseKeepAliveRequest request;
  end_ = ParseEtcdRequest(message, &request);
  if (!end_.has_value()) asked_.push_back(request.id());
}

void KeepAliveStream::TakeInput() {
  const CallInput input = call_.completion->TakeInput();
  for (const absl::Cord& message : input.messages) TakeRequest(message);
  if (input.ended && !end_.has_value()) end_ = CallResult();
}

Task<> KeepAliveStream::Renew() {
  const Instant deadline = scheduler_->now().boot + kEtcdCallDuration;
  while (!asked_.empty()) {
    storage::v1::KeyspaceLeaseRead read;
    read.set_kind(storage::v1::KeyspaceLeaseRead::KIND_KEEP_ALIVE);
    *read.mutable_caller() = keyspaces_->CallerOf(call_.id, call_.collection);
    const size_t count = std::min(asked_.size(), kRenewalsPerRead);
    for (size_t i = 0; i < count; ++i) read.add_ids(asked_[i]);
    const KeyspaceLeaseReply reply =
        co_await keyspaces_->ReadLeases(call_.keyspace, std::move(read), deadline);
    if (reply.error.has_value()) co_return Fail(*reply.error);
    if (!reply.message.leases().empty() &&
        reply.message.leases(0).refusal() == storage::v1::KEYSPACE_REFUSAL_USERS_CHANGED) {
      const std::optional<CallResult> error =
          co_await keyspaces_->etcd_users().JudgeAgain(call_.id);
      if (error.has_value()) co_return Fail(*error);
      continue;
    }
    keyspaces_->etcd_users().NoteActivity(scheduler_->now(), call_.id);
    if (Answer(reply)) co_return;
    if (scheduler_->now().boot + kRunOutPause >= deadline)
      co_return Fail(EtcdRefusal(EtcdError::kTimeout));
    SendAnswers();
    co_await scheduler_->Sleep(kRunOutPause);
  }
}

bool KeepAliveStream::Answer(const KeyspaceLeaseReply& reply) {
  etcdserverpb::LeaseKeepAliveResponse response;
  keyspaces_->FillHeader(call_.keyspace, reply.message.state().revision(),
                         response.mutable_header());
  for (const auto& countdown : reply.message.leases()) {
    const storage::v1::KeyspaceRefusal refusal = countdown.refusal();
    if (refusal != storage::v1::KEYSPACE_REFUSAL_UNSPECIFIED &&
        refusal != storage::v1::KEYSPACE_REFUSAL_LEASE_NOT_FOUND) {
      Fail(EtcdRefusal(refusal));
    }
    if (asked_.empty()) break;
    // [E-14] Neither answer would be true: the lease ends, unless another leader comes first.
    if (countdown.run_out()) return false;
    response.set_id(asked_.front());
    response.set_ttl(static_cast<int64_t>(countdown.lease().ttl_ms() / 1000));
    unsent_.emplace_back(response.SerializeAsString());
    asked_.pop_front();
  }
  return true;
}

void KeepAliveStream::SendAnswers() {
  blocked_ = blocked_ && call_.completion->IsPageWaiting();
  for (; !blocked_ && !unsent_.empty(); unsent_.pop_front()) {
    blocked_ = !calls_->Page(call_.id, std::move(unsent_.front()));
  }
}

void KeepAliveStream::Fail(CallResult error) {
  end_ = std::move(error);
  asked_.clear();
}

}  // namespace rasputin::server
