// See key_reads.h.

#include "server/front/etcd/keys/key_reads.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "server/front/tasks/waits.h"

namespace rasputin::server {
namespace {

constexpr Duration kLeaderPatience = std::chrono::seconds(1);

}  // namespace

KeyReads::KeyReads(const FrontContext& context, Keyspaces* keyspaces)
    : FrontPart(context),
      keyspaces_(keyspaces),
      free_bytes_(std::make_shared<uint64_t>(options_->etcd_answers_bytes_max)) {}

Task<KeyspaceReadReply> KeyReads::Read(KeyCall call, storage::v1::KeyspaceRead read,
                                       bool is_serializable) {
  const Promise<KeyspaceReadReply> reply(scheduler_);
  Read(now(), call, std::move(read), is_serializable, reply);
  co_return co_await reply.Take();
}

void KeyReads::Read(const ClockReading& now, const KeyCall& call, storage::v1::KeyspaceRead read,
                    bool is_serializable, Keyspaces::Then<storage::v1::KeyspaceAnswer> then) {
  const uint64_t keyspace = call.keyspace;
  const Instant deadline = EtcdStepDeadline(now, call.deadline);
  if (!is_serializable) {
    return keyspaces_->Read(now, keyspace, std::move(read), deadline, std::move(then));
  }
  read.set_any_replica(true);
  read.set_applied_min(std::max(keyspaces_->Shown(keyspace), read.page().revision()));
  auto on_reply = [this, keyspace, read, deadline, then = std::move(then)](
                      const ClockReading& when, KeyspaceReadReply reply) mutable {
    if (!reply.error.has_value() || reply.error->code != absl::StatusCode::kUnavailable) {
      return then(when, std::move(reply));
    }
    read.clear_applied_min();
    keyspaces_->Read(when, keyspace, std::move(read), deadline, std::move(then));
  };
  const Duration patience = std::min(kLeaderPatience, (deadline - now.boot) / 2);
  keyspaces_->Read(now, keyspace, std::move(read), now.boot + patience, std::move(on_reply));
}

}  // namespace rasputin::server
