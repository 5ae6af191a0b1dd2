// See txn_responder.h.

#include "server/front/services/etcd/keys/txn_responder.h"

#include <glog/logging.h>

#include <functional>
#include <optional>

#include "absl/strings/cord.h"
#include "api/wire/flat_fields.h"
#include "kv/format/wire.h"
#include "server/front/services/etcd/keys/listed_answer.h"
#include "server/front/services/etcd/link/etcd_errors.h"

namespace rasputin::server {
namespace {

using etcdserverpb::ResponseOp;

// A nested transaction has a header without a revision in etcd too.
std::string BriefHeaderField(uint64_t revision) {
  std::string header;
  kv::AppendNumberField(etcdserverpb::ResponseHeader::kRevisionFieldNumber, revision, &header);
  std::string field;
  kv::AppendBytesHeader(etcdserverpb::TxnResponse::kHeaderFieldNumber, header.size(), &field);
  return field + header;
}

uint64_t BytesAsField(uint64_t bytes) { return api::FieldHeadBytes(bytes) + bytes; }

}  // namespace

void TxnResponder::Begin(KeyspaceReply<storage::v1::KeyspaceDecision> reply) {
  decision_ = std::move(reply.message);
  entered_ = deletions_ = 0;
  steps_.clear();
  listing_steps_.clear();
  changes_.Clear();
  if (reply.error.has_value()) {
    result_ = *std::move(reply.error);
  } else if (decision_.refusal() != storage::v1::KEYSPACE_REFUSAL_UNSPECIFIED) {
    result_ = EtcdRefusal(decision_.refusal());
  } else {
    Step& whole = steps_.emplace_back();
    if (form_ == Form::kTransaction) {
      whole.head = EtcdHeaderField(reads_->keyspaces(), call_.keyspace,
                                   decision_.began() + (decision_.changed() ? 1 : 0));
    }
    Enter(request_);
    result_ = {};
    if (is_complete()) result_.body = std::move(Frame({})[0]);
  }
}

Task<CallResult> TxnResponder::Complete() {
  if (is_complete()) co_return TakeResult();
  ListedAnswer answer(reads_, call_, listing_steps_.size(),
                      std::bind_front(&TxnResponder::NewListing, this), &share_);
  answer.Pin(decision_.began());
  for (const size_t step : listing_steps_) {
    const int64_t revision = steps_[step].listed->request_range().revision();
    if (revision > 0) answer.Pin(static_cast<uint64_t>(revision));
  }
  std::optional<CallResult> result = co_await answer.Survey();
  if (!result.has_value()) result = co_await answer.Send(Frame(answer.lists()));
  // [E-8] Any other error would tell the client that nothing was changed.
  const bool misleads = result->code != absl::StatusCode::kOk && decision_.changed() &&
                        !IsEtcdRefusal(*result, EtcdError::kTimeout);
  if (misleads) co_return EtcdRefusal(EtcdError::kTimeout, result->message);
  co_return *std::move(result);
}

void TxnResponder::Enter(const etcdserverpb::TxnRequest& txn) {
  CHECK_LT(entered_, decision_.path_size()) << "[E-7] a decision names its whole path";
  const bool succeeded = decision_.path(entered_++);
  const size_t own = steps_.size() - 1;
  if (succeeded && form_ == Form::kTransaction) {
    kv::AppendNumberField(etcdserverpb::TxnResponse::kSucceededFieldNumber, 1, &steps_[own].head);
  }
  for (const etcdserverpb::RequestOp& operation : succeeded ? txn.success() : txn.failure()) {
    Step& step = steps_.emplace_back();
    step.parent = own;
    if (operation.has_request_txn()) {
      step.kind = ResponseOp::kResponseTxnFieldNumber;
      step.head = BriefHeaderField(0);
      Enter(operation.request_txn());
    } else {
      Answer(operation);
    }
  }
}

void TxnResponder::Answer(const etcdserverpb::RequestOp& operation) {
  const size_t own = steps_.size() - 1;
  Step& step = steps_[own];
  step.kind = ResponseOp::kResponseRangeFieldNumber;
  bool lists = true;
  uint64_t deleted = 0;
  if (operation.has_request_put()) {
    step.kind = ResponseOp::kResponsePutFieldNumber;
    lists = operation.request_put().prev_kv();
    changes_.Add(own, operation.request_put().key(), "");
  } else if (operation.has_request_delete_range()) {
    const etcdserverpb::DeleteRangeRequest& deletion = operation.request_delete_range();
    CHECK_LT(deletions_, decision_.deleted_size()) << "[E-7] a decision counts each deletion";
    deleted = decision_.deleted(deletions_++);
    step.kind = ResponseOp::kResponseDeleteRangeFieldNumber;
    lists = deleted != 0 && deletion.prev_kv();
    if (deleted != 0) changes_.Add(own, deletion.key(), deletion.range_end());
  }
  step.head = OperationHeader(!changes_.empty());
  kv::AppendNumberField(etcdserverpb::DeleteRangeResponse::kDeletedFieldNumber, deleted,
                        &step.head);
  if (!lists) return;
  step.listed = &operation;
  listing_steps_.push_back(own);
}

std::string TxnResponder::OperationHeader(bool changed) const {
  const uint64_t revision = decision_.began() + (changed ? 1 : 0);
  if (form_ == Form::kTransaction) return BriefHeaderField(revision);
  return EtcdHeaderField(reads_->keyspaces(), call_.keyspace, revision);
}

// No later operation can put a key of an earlier deletion or change that of an earlier put [E-3].
// So the next revision shows those keys as this operation sees them.
RangeListing TxnResponder::NewListing(size_t index) {
  static_assert(int{etcdserverpb::PutResponse::kPrevKvFieldNumber} ==
                int{etcdserverpb::RangeResponse::kKvsFieldNumber});
  const size_t own = listing_steps_[index];
  const etcdserverpb::RequestOp& operation = *steps_[own].listed;
  etcdserverpb::RangeRequest range = operation.request_range();
  RangeListing::History history;
  history.revision = decision_.began();
  history.field = etcdserverpb::RangeResponse::kKvsFieldNumber;
  if (operation.has_request_put()) {
    range.set_key(operation.request_put().key());
  } else if (operation.has_request_delete_range()) {
    range.set_key(operation.request_delete_range().key());
    range.set_range_end(operation.request_delete_range().range_end());
    history.field = etcdserverpb::DeleteRangeResponse::kPrevKvsFieldNumber;
  }
  if (range.revision() > 0) {
    history.revision = static_cast<uint64_t>(range.revision());
  } else if (changes_.AreAllBefore(own)) {
    ++history.revision;
  } else if (!changes_.empty() && !operation.has_request_put()) {
    history.changed = changes_.ListBefore(own, IntervalOfKeys(range.key(), range.range_end()));
  }
  return RangeListing(reads_->counts(), call_.keyspace, std::move(range), std::move(history));
}

std::vector<std::string> TxnResponder::Frame(const std::vector<ListedKeys>& lists) {
  const bool encloses = form_ == Form::kTransaction;
  std::vector<std::string> frame(lists.size() + 1);
  for (size_t i = 0; i < lists.size(); ++i) {
    Step& step = steps_[listing_steps_[i]];
    // Previous values come without a count.
    if (step.listed->has_request_range()) frame[i + 1] = lists[i].EncodeTail();
    step.bytes = lists[i].bytes() + frame[i + 1].size();
  }
  for (size_t i = steps_.size() - 1; i > 0; --i) {
    Step& step = steps_[i];
    step.bytes += step.head.size();
    steps_[step.parent].bytes += BytesAsField(BytesAsField(step.bytes));
  }
  std::string* out = frame.data();
  for (size_t i = 0; i < steps_.size(); ++i) {
    const Step& step = steps_[i];
    if (encloses && i > 0) {
      kv::AppendBytesHeader(etcdserverpb::TxnResponse::kResponsesFieldNumber,
                            BytesAsField(step.bytes), out);
      kv::AppendBytesHeader(step.kind, step.bytes, out);
    }
    out->append(step.head);
    if (step.listed != nullptr) ++out;
  }
  return frame;
}

}  // namespace rasputin::server
