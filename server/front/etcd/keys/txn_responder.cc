// See txn_responder.h.

#include "server/front/etcd/keys/txn_responder.h"

#include <glog/logging.h>

#include <algorithm>
#include <vector>

#include "kv/format/wire.h"
#include "server/front/etcd/link/etcd_errors.h"

namespace rasputin::server {
namespace {

using etcdserverpb::ResponseOp;

std::string AsHeaderField(const etcdserverpb::ResponseHeader& header) {
  std::string field;
  kv::AppendBytesHeader(etcdserverpb::TxnResponse::kHeaderFieldNumber, header.ByteSizeLong(),
                        &field);
  CHECK(header.AppendToString(&field));
  return field;
}

// A transaction without operations is linearizable here, although it is not in etcd.
bool HasOnlySerializableRanges(const etcdserverpb::TxnRequest& txn) {
  const auto is_serializable = [](const etcdserverpb::RequestOp& operation) {
    return operation.request_range().serializable();
  };
  return txn.success_size() + txn.failure_size() > 0 &&
         std::all_of(txn.success().begin(), txn.success().end(), is_serializable) &&
         std::all_of(txn.failure().begin(), txn.failure().end(), is_serializable);
}

bool DoIntervalsMeet(const storage::v1::KeyspaceInterval& a,
                     const storage::v1::KeyspaceInterval& b) {
  return (a.end().empty() || b.start() < a.end()) && (b.end().empty() || a.start() < b.end());
}

}  // namespace

std::string EtcdHeaderField(const Keyspaces& keyspaces, uint64_t keyspace, uint64_t revision) {
  etcdserverpb::ResponseHeader header;
  keyspaces.FillHeader(keyspace, revision, &header);
  return AsHeaderField(header);
}

void TxnResponder::Begin(KeyspaceReply<storage::v1::KeyspaceDecision> reply) {
  CHECK(is_complete() && changed_.empty());
  decision_ = std::move(reply.message);
  if (reply.error.has_value()) {
    result_ = *std::move(reply.error);
  } else if (decision_.refusal() != storage::v1::KEYSPACE_REFUSAL_UNSPECIFIED) {
    result_ = EtcdRefusal(decision_.refusal());
  } else {
    levels_.clear();
    entered_ = 0;
    const uint64_t revision = decision_.began() + (decision_.changed() ? 1 : 0);
    Enter(request_, form_ == Form::kLoneOperation
                        ? ""
                        : EtcdHeaderField(reads_->keyspaces(), call_.keyspace, revision));
    Advance();
  }
}

Task<CallResult> TxnResponder::Complete() {
  AnswerShare share = reads_->NewShare();
  uint64_t read_bytes = 0;
  while (!is_complete()) {
    const Awaited operation = *std::exchange(awaited_, std::nullopt);
    KeyspaceReply<ListedKeys> reply = co_await operation.listing->List();
    read_bytes += reply.message.keys.size();
    if (!reply.error.has_value() && !share.Resize(read_bytes)) {
      reply.error = EtcdRefusal(EtcdError::kTooManyRequests, AnswerShare::kNoRoom);
    }
    if (reply.error.has_value()) {
      // [E-8] Any other error would tell the client that nothing was changed.
      if (decision_.changed()) co_return EtcdRefusal(EtcdError::kTimeout);
      co_return *std::move(reply.error);
    }
    // Previous values come without a count.
    if (operation.kind != ResponseOp::kResponseRangeFieldNumber) reply.message.count = 0;
    AddResponse(operation.kind, reply.message.ToResponse(operation.head));
    Advance();
  }
  co_return TakeResult();
}

Task<CallResult> TxnResponder::DecideByRead() {
  const bool is_serializable = HasOnlySerializableRanges(request_);
  for (int repeats = 0;; ++repeats) {
    storage::v1::KeyspaceRead read;
    read.set_transaction(request_.SerializeAsString());
    KeyspaceReadReply reply = co_await reads_->Read(call_, std::move(read), is_serializable);
    Begin({std::move(reply.error), std::move(*reply.message.mutable_decision())});
    if (is_complete()) co_return TakeResult();
    CallResult result = co_await Complete();
    // This is the code of EtcdError::kCompacted.
    const bool was_swept = result.code == absl::StatusCode::kOutOfRange;
    if (!was_swept || repeats == kSweptReadRepeatsMax) co_return std::move(result);
  }
}

void TxnResponder::Enter(const etcdserverpb::TxnRequest& txn, absl::string_view header) {
  CHECK_LT(entered_, decision_.path_size()) << "[E-7] a decision names its whole path";
  const bool succeeded = decision_.path(entered_++);
  Level& level = levels_.emplace_back();
  level.operations = succeeded ? &txn.success() : &txn.failure();
  if (form_ == Form::kLoneOperation) return;
  std::string head(header);
  if (succeeded) kv::AppendNumberField(etcdserverpb::TxnResponse::kSucceededFieldNumber, 1, &head);
  level.response = std::move(head);
}

void TxnResponder::Advance() {
  while (!awaited_.has_value()) {
    Level& level = levels_.back();
    if (level.next == level.operations->size()) {
      absl::Cord response = std::move(level.response);
      levels_.pop_back();
      if (levels_.empty()) {
        result_.body = std::move(response);
        return;
      }
      AddResponse(ResponseOp::kResponseTxnFieldNumber, std::move(response));
      continue;
    }
    const etcdserverpb::RequestOp& operation = level.operations->Get(level.next++);
    if (operation.has_request_put()) {
      AnswerPut(operation.request_put());
    } else if (operation.has_request_delete_range()) {
      AnswerDeletion(operation.request_delete_range());
    } else if (operation.has_request_range()) {
      AwaitKeys(operation.request_range(), ResponseOp::kResponseRangeFieldNumber,
                OperationHeader(!changed_.empty()));
    } else {
      Enter(operation.request_txn(), AsHeaderField({}));  // In etcd this header is empty too.
    }
  }
}

void TxnResponder::AnswerPut(const etcdserverpb::PutRequest& put) {
  if (put.prev_kv()) {
    etcdserverpb::RangeRequest previous;
    previous.set_key(put.key());
    AwaitKeys(std::move(previous), ResponseOp::kResponsePutFieldNumber, OperationHeader(true));
  } else {
    AddResponse(ResponseOp::kResponsePutFieldNumber, absl::Cord(OperationHeader(true)));
  }
  changed_.emplace_back(put.key(), absl::string_view());
}

void TxnResponder::AnswerDeletion(const etcdserverpb::DeleteRangeRequest& deletion) {
  CHECK_LT(deletions_, decision_.deleted_size()) << "[E-7] a decision counts each deletion";
  const uint64_t deleted = decision_.deleted(deletions_++);
  std::string head = OperationHeader(deleted != 0 || !changed_.empty());
  if (deleted != 0) {
    kv::AppendNumberField(etcdserverpb::DeleteRangeResponse::kDeletedFieldNumber, deleted, &head);
  }
  if (deleted != 0 && deletion.prev_kv()) {
    etcdserverpb::RangeRequest previous;
    previous.set_key(deletion.key());
    previous.set_range_end(deletion.range_end());
    AwaitKeys(std::move(previous), ResponseOp::kResponseDeleteRangeFieldNumber, std::move(head));
  } else {
    AddResponse(ResponseOp::kResponseDeleteRangeFieldNumber, absl::Cord(std::move(head)));
  }
  if (deleted != 0) changed_.emplace_back(deletion.key(), deletion.range_end());
}

// No later operation can put a key of an earlier deletion or change that of an earlier put [E-3].
// So the next revision shows those keys as this operation sees them.
void TxnResponder::AwaitKeys(etcdserverpb::RangeRequest range, uint32_t kind, std::string head) {
  const bool is_past = range.revision() > 0;
  RangeListing::History history;
  history.revision = is_past ? static_cast<uint64_t>(range.revision()) : decision_.began();
  if (!is_past && !changed_.empty()) {
    const storage::v1::KeyspaceInterval own = IntervalOfKeys(range.key(), range.range_end());
    for (const auto& [key, range_end] : changed_) {
      storage::v1::KeyspaceInterval keys = IntervalOfKeys(key, range_end);
      if (DoIntervalsMeet(keys, own)) history.changed.push_back(std::move(keys));
    }
  }
  static_assert(int{etcdserverpb::PutResponse::kPrevKvFieldNumber} ==
                int{etcdserverpb::RangeResponse::kKvsFieldNumber});
  history.field = etcdserverpb::RangeResponse::kKvsFieldNumber;
  if (kind == ResponseOp::kResponseDeleteRangeFieldNumber) {
    history.field = etcdserverpb::DeleteRangeResponse::kPrevKvsFieldNumber;
  }
  awaited_ = {kind, std::move(head),
              std::make_unique<RangeListing>(reads_, call_, std::move(range), std::move(history))};
}

std::string TxnResponder::OperationHeader(bool changed) const {
  const uint64_t revision = decision_.began() + (changed ? 1 : 0);
  if (form_ == Form::kLoneOperation) {
    return EtcdHeaderField(reads_->keyspaces(), call_.keyspace, revision);
  }
  etcdserverpb::ResponseHeader header;
  header.set_revision(static_cast<int64_t>(revision));
  return AsHeaderField(header);
}

void TxnResponder::AddResponse(uint32_t kind, absl::Cord response) {
  if (form_ == Form::kTransaction) {
    response = EnclosedInField(etcdserverpb::TxnResponse::kResponsesFieldNumber,
                               EnclosedInField(kind, std::move(response)));
  }
  levels_.back().response.Append(std::move(response));
}

}  // namespace rasputin::server
