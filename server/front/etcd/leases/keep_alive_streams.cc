// See keep_alive_streams.h.

#include "server/front/etcd/leases/keep_alive_streams.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <utility>

#include "etcd/rpc.pb.h"
#include "server/front/etcd/link/etcd_errors.h"

namespace rasputin::server {
namespace {

constexpr size_t kRenewalsPerRead = 256;
// While the end of a lease is proposed, the leader is asked again after this time.
constexpr Duration kRunOutPause = std::chrono::milliseconds(20);

}  // namespace

void KeepAliveStreams::Start(const ClockReading& now, CallId id, const ClientCall& call,
                             const type::v1::Collection& keyspace) {
  Stream& stream = streams_[id];
  stream.keyspace = keyspace;
  stream.completion = call.completion;
  Take(call.request, &stream);
  Advance(now, id, &stream);
}

void KeepAliveStreams::Resume(const ClockReading& now, CallId id) {
  Stream* const stream = Find(id);
  if (stream == nullptr) return;
  stream->blocked = stream->blocked && stream->completion->IsPageWaiting();
  Advance(now, id, stream);
}

KeepAliveStreams::Stream* KeepAliveStreams::Find(CallId id) {
  const auto found = streams_.find(id);
  return found == streams_.end() ? nullptr : &found->second;
}

void KeepAliveStreams::Take(const absl::Cord& message, Stream* stream) {
  if (stream->end.has_value()) return;
  etcdserverpb::LeaseKeepAliveRequest request;
  stream->end = ParseEtcdRequest(message, &request);
  if (!stream->end.has_value()) stream->asked.push_back(request.id());
}

void KeepAliveStreams::Advance(const ClockReading& now, CallId id, Stream* stream) {
  for (; !stream->blocked && !stream->unsent.empty(); stream->unsent.pop_front()) {
    stream->blocked = !keyspaces_->calls().Page(id, std::move(stream->unsent.front()));
  }
  if (stream->renewing || !stream->unsent.empty()) return;
  if (stream->asked.empty() && !stream->end.has_value()) {
    const CallInput input = stream->completion->TakeInput();
    for (const absl::Cord& message : input.messages) Take(message, stream);
    if (input.ended && !stream->end.has_value()) stream->end = CallResult();
  }
  if (!stream->asked.empty()) {
    stream->renewing = true;
    Renew(now, id, now.boot + kEtcdCallDuration);
  } else if (stream->end.has_value()) {
    keyspaces_->calls().Finish(id, *std::move(stream->end));
    streams_.erase(id);
  }
}

void KeepAliveStreams::Renew(const ClockReading& now, CallId id, Instant deadline) {
  const Stream* const stream = Find(id);
  if (stream == nullptr) return;
  storage::v1::KeyspaceLeaseRead read;
  read.set_kind(storage::v1::KeyspaceLeaseRead::KIND_KEEP_ALIVE);
  *read.mutable_caller() = keyspaces_->CallerOf(id, stream->keyspace);
  const size_t count = std::min(stream->asked.size(), kRenewalsPerRead);
  for (size_t i = 0; i < count; ++i) read.add_ids(stream->asked[i]);
  keyspaces_->ReadLeases(now, stream->keyspace.id(), read, deadline,
                         [this, id, deadline](const ClockReading& when, const auto& reply) {
                           OnRenewed(when, id, deadline, reply);
                         });
}

void KeepAliveStreams::OnRenewed(const ClockReading& now, CallId id, Instant deadline,
                                 const KeyspaceReply<storage::v1::KeyspaceLeaseAnswer>& reply) {
  Stream* const stream = Find(id);
  if (stream == nullptr) return;
  std::optional<CallResult> failure = reply.error;
  bool waits = false;
  etcdserverpb::LeaseKeepAliveResponse response;
  keyspaces_->FillHeader(stream->keyspace.id(), reply.message.state().revision(),
                         response.mutable_header());
  for (const auto& countdown : reply.message.leases()) {
    const storage::v1::KeyspaceRefusal refusal = countdown.refusal();
    if (refusal != storage::v1::KEYSPACE_REFUSAL_UNSPECIFIED &&
        refusal != storage::v1::KEYSPACE_REFUSAL_LEASE_NOT_FOUND) {
      failure = EtcdRefusal(refusal);
    }
    // [E-14] Neither answer would be true: the lease ends, unless another leader comes first.
    waits = countdown.run_out();
    if (waits || failure.has_value() || stream->asked.empty()) break;
    response.set_id(stream->asked.front());
    response.set_ttl(static_cast<int64_t>(countdown.lease().ttl_ms() / 1000));
    stream->unsent.emplace_back(response.SerializeAsString());
    stream->asked.pop_front();
  }
  if (waits && now.boot + kRunOutPause >= deadline) failure = EtcdRefusal(EtcdError::kTimeout);
  stream->renewing = waits && !failure.has_value();
  if (failure.has_value()) {
    stream->end = std::move(failure);
    stream->asked.clear();
  } else if (waits) {
    keyspaces_->items().dispatcher().After(
        now, kRunOutPause,
        [this, id, deadline](const ClockReading& when) { Renew(when, id, deadline); });
  }
  Advance(now, id, stream);
}

}  // namespace rasputin::server
