// See txn_responder.h.

#include "server/front/etcd/keys/txn_responder.h"

#include <glog/logging.h>

#include <optional>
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

absl::Cord EnclosedInField(uint32_t field, absl::Cord message) {
  std::string head;
  kv::AppendBytesHeader(field, message.size(), &head);
  absl::Cord enclosed(head);
  enclosed.Append(std::move(message));
  return enclosed;
}

TxnResponder::TxnResponder(KeyReads* reads, const KeyCall& call, etcdserverpb::TxnRequest request,
                           Form form, Keyspaces::Then<absl::Cord> then)
    : reads_(reads),
      call_(call),
      request_(std::move(request)),
      form_(form),
      then_(std::move(then)),
      share_(reads->free_bytes) {}

void TxnResponder::OnDecision(const ClockReading& now,
                              KeyspaceReply<storage::v1::KeyspaceDecision> reply) {
  if (reply.error.has_value()) return then_(now, {std::move(reply.error), {}});
  decision_ = std::move(reply.message);
  if (decision_.refusal() != storage::v1::KEYSPACE_REFUSAL_UNSPECIFIED) {
    return then_(now, {EtcdRefusal(decision_.refusal()), {}});
  }
  const uint64_t revision = decision_.began() + (decision_.changed() ? 1 : 0);
  Enter(request_, form_ == Form::kLoneOperation
                      ? ""
                      : EtcdHeaderField(*reads_->keyspaces, call_.keyspace, revision));
  Advance(now);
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

void TxnResponder::Advance(const ClockReading& now) {
  for (bool goes_on = true; goes_on;) {
    Level& level = levels_.back();
    if (level.next == level.operations->size()) {
      absl::Cord response = std::move(level.response);
      levels_.pop_back();
      if (levels_.empty()) return then_(now, {std::nullopt, std::move(response)});
      AddResponse(ResponseOp::kResponseTxnFieldNumber, std::move(response));
      continue;
    }
    const etcdserverpb::RequestOp& operation = level.operations->Get(level.next++);
    if (operation.has_request_put()) {
      goes_on = AnswerPut(now, operation.request_put());
    } else if (operation.has_request_delete_range()) {
      goes_on = AnswerDeletion(now, operation.request_delete_range());
    } else if (operation.has_request_range()) {
      goes_on = AnswerRange(now, operation.request_range());
    } else {
      Enter(operation.request_txn(), AsHeaderField({}));  // In etcd this header is empty too.
    }
  }
}

bool TxnResponder::AnswerRange(const ClockReading& now, const etcdserverpb::RangeRequest& range) {
  Read(now, range, ResponseOp::kResponseRangeFieldNumber, OperationHeader(!changed_.empty()));
  return false;
}

bool TxnResponder::AnswerPut(const ClockReading& now, const etcdserverpb::PutRequest& put) {
  if (put.prev_kv()) {
    etcdserverpb::RangeRequest previous;
    previous.set_key(put.key());
    Read(now, std::move(previous), ResponseOp::kResponsePutFieldNumber, OperationHeader(true));
  } else {
    AddResponse(ResponseOp::kResponsePutFieldNumber, absl::Cord(OperationHeader(true)));
  }
  changed_.emplace_back(put.key(), absl::string_view());
  return !put.prev_kv();
}

bool TxnResponder::AnswerDeletion(const ClockReading& now,
                                  const etcdserverpb::DeleteRangeRequest& deletion) {
  CHECK_LT(deletions_, decision_.deleted_size()) << "[E-7] a decision counts each deletion";
  const uint64_t deleted = decision_.deleted(deletions_++);
  std::string head = OperationHeader(deleted != 0 || !changed_.empty());
  if (deleted != 0) {
    kv::AppendNumberField(etcdserverpb::DeleteRangeResponse::kDeletedFieldNumber, deleted, &head);
  }
  const bool reads = deleted != 0 && deletion.prev_kv();
  if (reads) {
    etcdserverpb::RangeRequest previous;
    previous.set_key(deletion.key());
    previous.set_range_end(deletion.range_end());
    Read(now, std::move(previous), ResponseOp::kResponseDeleteRangeFieldNumber, std::move(head));
  } else {
    AddResponse(ResponseOp::kResponseDeleteRangeFieldNumber, absl::Cord(std::move(head)));
  }
  if (deleted != 0) changed_.emplace_back(deletion.key(), deletion.range_end());
  return !reads;
}

// No later operation can put a key of an earlier deletion or change that of an earlier put [E-3].
// So the next revision shows those keys as this operation sees them.
void TxnResponder::Read(const ClockReading& now, etcdserverpb::RangeRequest range, uint32_t kind,
                        std::string head) {
  const bool is_past = range.revision() > 0;
  const uint64_t revision = is_past ? static_cast<uint64_t>(range.revision()) : decision_.began();
  std::vector<storage::v1::KeyspaceInterval> changed;
  if (!is_past && !changed_.empty()) {
    const storage::v1::KeyspaceInterval own = IntervalOfKeys(range.key(), range.range_end());
    for (const auto& [key, range_end] : changed_) {
      storage::v1::KeyspaceInterval keys = IntervalOfKeys(key, range_end);
      if (DoIntervalsMeet(keys, own)) changed.push_back(std::move(keys));
    }
  }
  const auto listing = std::make_shared<RangeListing>(
      reads_, call_, std::move(range),
      [self = shared_from_this(), kind, head = std::move(head)](const ClockReading& when,
                                                                KeyspaceReply<ListedKeys> reply) {
        self->OnRead(when, kind, head, std::move(reply));
      });
  static_assert(int{etcdserverpb::PutResponse::kPrevKvFieldNumber} ==
                int{etcdserverpb::RangeResponse::kKvsFieldNumber});
  uint32_t field = etcdserverpb::RangeResponse::kKvsFieldNumber;
  if (kind == ResponseOp::kResponseDeleteRangeFieldNumber) {
    field = etcdserverpb::DeleteRangeResponse::kPrevKvsFieldNumber;
  }
  listing->ReadFromHistory(revision, std::move(changed), field);
  listing->Continue(now);
}

void TxnResponder::OnRead(const ClockReading& now, uint32_t kind, const std::string& head,
                          KeyspaceReply<ListedKeys> reply) {
  if (reply.error.has_value() && reply.error->code == EtcdRefusal(EtcdError::kCompacted).code &&
      decide_again_ != nullptr && repeats_left_-- > 0) {
    levels_.clear();
    entered_ = 0;
    read_bytes_ = 0;
    share_.Resize(0);
    return decide_again_(now, shared_from_this());
  }
  read_bytes_ += reply.message.keys.size();
  if (!reply.error.has_value() && !share_.Resize(read_bytes_)) {
    reply.error = EtcdRefusal(EtcdError::kTooManyRequests, AnswerShare::kNoRoom);
  }
  if (!reply.error.has_value() && call_.IsAbandoned(reads_->keyspaces->calls())) {
    reply.error = EtcdRefusal(EtcdError::kStopped);
  }
  if (reply.error.has_value()) {
    // [E-8] Any other error would tell the client that nothing was changed.
    if (decision_.changed()) reply.error = EtcdRefusal(EtcdError::kTimeout);
    return then_(now, {std::move(reply.error), {}});
  }
  // Previous values come without a count.
  if (kind != ResponseOp::kResponseRangeFieldNumber) reply.message.count = 0;
  AddResponse(kind, reply.message.ToResponse(head));
  Advance(now);
}

std::string TxnResponder::OperationHeader(bool changed) const {
  const uint64_t revision = decision_.began() + (changed ? 1 : 0);
  if (form_ == Form::kLoneOperation) {
    return EtcdHeaderField(*reads_->keyspaces, call_.keyspace, revision);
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
