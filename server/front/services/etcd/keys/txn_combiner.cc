// See txn_combiner.h.

#include "server/front/services/etcd/keys/txn_combiner.h"

#include <glog/logging.h>

#include <algorithm>
#include <optional>

#include "absl/strings/cord.h"
#include "api/wire/flat_fields.h"
#include "kv/format/wire.h"

namespace rasputin::server {
namespace {

// The sizes of the message must have been computed since its last change.
void AppendMeasured(uint32_t field, const google::protobuf::MessageLite& message,
                    std::string* out) {
  const auto bytes = static_cast<size_t>(message.GetCachedSize());
  kv::AppendBytesHeader(field, bytes, out);
  out->resize(out->size() + bytes);
  (void)message.SerializeWithCachedSizesToArray(
      reinterpret_cast<uint8_t*>(out->data() + out->size() - bytes));
}

}  // namespace

TxnCombiner::TxnCombiner(PartList* parts, Keyspaces* keyspaces)
    : FrontPart(parts), keyspaces_(keyspaces) {
  tasks_.Spawn(SendOpen());
}

// The request is encoded anew, so the keyspace executes exactly what the checks have seen.
void TxnCombiner::Add(const ClockReading& now, CallId call, uint64_t keyspace,
                      const storage::v1::KeyspaceCaller& caller,
                      const etcdserverpb::TxnRequest& request, const EtcdTxnTraits& traits,
                      Instant deadline, Instant patient_until, Decided decided) {
  using storage::v1::KeyspaceWrite;
  size_t bytes = 0;
  for (const size_t part : {caller.ByteSizeLong(), request.ByteSizeLong()}) {
    bytes += api::FieldHeadBytes(part) + part;
  }
  // A scan may take all the work that one command is allowed. A late deadline would make the
  // others wait too.
  const bool is_alone = traits.scans || !traits.writes || bytes > kCommandBytesMax ||
                        traits.decision_bytes > kDecisionsBytesMax ||
                        deadline > now.boot + kEtcdCallDuration;
  Joined own;
  Joined& joined = is_alone ? own : open_[{keyspace, traits.puts}];
  if (!joined.waiting.empty() &&
      (joined.waiting.size() == kTransactionsMax || joined.body.size() + bytes > kCommandBytesMax ||
       joined.decision_bytes + traits.decision_bytes > kDecisionsBytesMax)) {
    Send(now, keyspace, std::exchange(joined, {}));
  }
  const size_t begin = joined.body.size();
  kv::AppendBytesHeader(KeyspaceWrite::kTransactionsFieldNumber, bytes, &joined.body);
  AppendMeasured(KeyspaceWrite::Transaction::kCallerFieldNumber, caller, &joined.body);
  AppendMeasured(KeyspaceWrite::Transaction::kRequestFieldNumber, request, &joined.body);
  joined.decision_bytes += traits.decision_bytes;
  joined.deadline = std::max(joined.deadline, deadline);
  joined.patient_until = std::max(joined.patient_until, patient_until);
  joined.waiting.push_back({joined.body.size() - begin, std::move(decided), call});
  if (is_alone) return Send(now, keyspace, std::move(own));
  opened_.NotifyAll();
}

Task<> TxnCombiner::SendOpen() {
  while (true) {
    for (auto& [lane, joined] : open_) Send(now(), lane.first, std::move(joined));
    open_.clear();
    co_await opened_.Wait();
  }
}

void TxnCombiner::Send(const ClockReading& now, uint64_t keyspace, Joined joined) {
  const absl::Cord body(std::move(joined.body));
  Callers callers;
  callers.reserve(joined.waiting.size());
  for (const Waiting& one : joined.waiting) callers.push_back(one.call);
  auto on_result = [this, keyspace, body, deadline = joined.deadline,
                    patient_until = joined.patient_until, waiting = std::move(joined.waiting)](
                       const ClockReading& when, KeyspaceWriteReply reply) {
    auto& decisions = *reply.message.mutable_decisions();
    if (reply.error.has_value()) {
      for (const Waiting& one : waiting) one.decided(when, {reply.error, {}});
      return;
    }
    CHECK_EQ(static_cast<size_t>(decisions.size()), waiting.size())
        << "[E-8] each transaction has a decision";
    auto decision = decisions.begin();
    size_t begin = 0;
    for (const Waiting& one : waiting) {
      if (waiting.size() > 1 && decision->refusal() == storage::v1::KEYSPACE_REFUSAL_TOO_LARGE) {
        Send(when, keyspace,
             {std::string(body.Subcord(begin, one.bytes)), 0, deadline, patient_until, {one}});
      } else {
        one.decided(when, {std::nullopt, std::move(*decision)});
      }
      ++decision;
      begin += one.bytes;
    }
  };
  keyspaces_->Write(now, keyspace, kv::Operation::kKeyspaceWrite, body, joined.deadline,
                    std::move(on_result), joined.patient_until, std::move(callers));
}

}  // namespace rasputin::server
