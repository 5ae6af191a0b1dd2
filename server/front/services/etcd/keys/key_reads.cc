// See key_reads.h.

#include "server/front/services/etcd/keys/key_reads.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "google/rpc/status.pb.h"
#include "rasputin/v1/error.pb.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {
namespace {

constexpr Duration kLeaderPatience = std::chrono::seconds(1);
// More reads of whole pages at a time would only make small ones wait at the replica.
constexpr uint64_t kPortionsPerBudget = 16;
// This many clients can be slow to take a part before another one waits for them.
constexpr uint64_t kPartsPerBudget = 128;
constexpr uint64_t kAnswerPartBytesMax = 1 << 20;
constexpr uint64_t kSmallAnswerBytesMax = 32 << 10;

// Only a leader says when to come back.
bool ComesFromBusyLeader(const CallResult& error) {
  google::rpc::Status status;
  v1::ErrorDetail detail;
  return status.ParseFromString(error.details) && !status.details().empty() &&
         status.details(0).UnpackTo(&detail) && detail.has_retry_after();
}

}  // namespace

AnswerSizes::AnswerSizes(const FrontOptions& options)
    : budget_bytes(std::max(options.etcd_answers_bytes_max / 2, kPortionsPerBudget)),
      portion_bytes(budget_bytes / kPortionsPerBudget),
      kept_bytes(std::min(options.etcd_whole_answer_bytes_max, portion_bytes)),
      part_bytes(std::min({kept_bytes, budget_bytes / kPartsPerBudget, kAnswerPartBytesMax})),
      small_bytes(std::min(kept_bytes, kSmallAnswerBytesMax)) {}

KeyReads::KeyReads(PartList* parts, const FrontOptions* options, CallTable* calls,
                   Keyspaces* keyspaces, RevisionPins* pins)
    : FrontPart(parts),
      options_(options),
      calls_(calls),
      keyspaces_(keyspaces),
      pins_(pins),
      sizes_(*options_),
      survey_budget_(scheduler_, sizes_.budget_bytes),
      part_budget_(scheduler_, sizes_.budget_bytes) {}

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
  keyspaces_->NameEtcdUser(call.id, &read);
  if (!is_serializable || !keyspaces_->MayReadStale(now.boot, call.id, keyspace)) {
    return keyspaces_->Read(now, keyspace, std::move(read), deadline, std::move(then),
                            call.deadline, call.id);
  }
  read.set_any_replica(true);
  read.set_applied_min(std::max(keyspaces_->Shown(keyspace), read.page().revision()));
  auto on_reply = [this, call, read, deadline, then = std::move(then)](
                      const ClockReading& when, KeyspaceReadReply reply) mutable {
    if (!reply.error.has_value() || reply.error->code != absl::StatusCode::kUnavailable) {
      return then(when, std::move(reply));
    }
    if (!ComesFromBusyLeader(*reply.error)) read.clear_applied_min();
    keyspaces_->Read(when, call.keyspace, std::move(read), deadline, std::move(then), call.deadline,
                     call.id);
  };
  const Duration patience = std::min(kLeaderPatience, (deadline - now.boot) / 2);
  keyspaces_->Read(now, keyspace, std::move(read), now.boot + patience, std::move(on_reply),
                   Instant::min(), call.id);
}

}  // namespace rasputin::server
