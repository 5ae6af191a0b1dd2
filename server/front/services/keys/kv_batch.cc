// See kv_batch.h.
//
// Operations are grouped into parts by the range that the route cache names. A part that turns out
// to span several ranges is divided again. Operations keep their position in the client's batch, so
// their RequestIds mean the same however the batch is divided. The size limit of one range's answer
// also applies to all answers together, so more ranges do not mean a larger response.
//
// [T-115] A part that only gets has a share of that limit, so no range sends values in vain. The
// gets beyond a share are sent again if the whole answer has room for them.

#include "server/front/services/keys/kv_batch.h"

#include <glog/logging.h>

#include <map>
#include <numeric>

#include "api/route/full_key.h"
#include "kv/pairs/batch_division.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/conflict_key.h"
#include "server/front/calls/hidden_ranges.h"
#include "server/front/directory/meta_client.h"

namespace rasputin::server {

Task<CallResult> KvBatch::Run() {
  const RangeAnswer whole = co_await sender_->Send(
      KvRangeCall(kv::Operation::kBatch, call_.request, fields_, collection_, call_.deadline));
  if (!whole.must_split) co_return ToCallResult(whole, *router_, BlockedKeyOf(whole, *router_));
  maybe_executed_ = whole.maybe_executed;
  absl::StatusOr<std::vector<std::string>> keys = kv::BatchKeys(call_.request);
  if (!keys.ok()) co_return RefuseInvalid(keys.status());
  keys_ = *std::move(keys);
  results_.resize(keys_.size());
  Indexes all(keys_.size());
  std::iota(all.begin(), all.end(), 0);
  Divide(all);
  co_await parts_under_way_.Join();
  gives_shares_ = false;
  Divide(ChooseLargeGets());
  co_await parts_under_way_.Join();
  CallResult result;
  result.body = kv::BatchResponseOf(results_);
  co_return result;
}

KvBatch::Indexes KvBatch::ChooseLargeGets() {
  Indexes chosen;
  uint64_t bytes = result_bytes_;
  for (uint32_t index = 0; index < results_.size(); ++index) {
    const uint64_t size = kv::SizeBeyondShare(results_[index]);
    if (size == 0) continue;
    const bool fits = bytes + size <= kv::kBatchAnswerBytesMax;
    results_[index] = fits ? absl::Cord() : kv::GetWithoutRoom();
    if (!fits) continue;
    bytes += size;
    chosen.push_back(index);
  }
  return chosen;
}

void KvBatch::Divide(const Indexes& indexes) {
  std::map<uint64_t, Indexes> by_range;
  Indexes unrouted;
  for (const uint32_t index : indexes) {
    const auto* range = router_->Locate(api::FullKey(collection_, keys_[index]));
    (range == nullptr ? unrouted : by_range[range->range_id()]).push_back(index);
  }
  if (!unrouted.empty()) parts_under_way_.Spawn(SendUnrouted(std::move(unrouted)));
  for (auto& [range, part] : by_range) parts_under_way_.Spawn(SendPart(std::move(part)));
}

// The first operation is looked up and sent alone. That lookup fills the cache, and the others are
// then divided again.
Task<> KvBatch::SendUnrouted(Indexes indexes) {
  co_await meta_->FindRange(api::FullKey(collection_, keys_[indexes.front()]), call_.deadline);
  parts_under_way_.Spawn(SendPart({indexes.front()}));
  Divide(Indexes(indexes.begin() + 1, indexes.end()));
}

Task<> KvBatch::SendPart(Indexes indexes) {
  RangeAnswer answer = co_await sender_->Send(CallForPart(indexes));
  if (answer.must_split) {
    maybe_executed_ |= answer.maybe_executed;
    Divide(indexes);
  } else {
    TakeResults(indexes, std::move(answer));
  }
}

RangeCall KvBatch::CallForPart(const Indexes& indexes) const {
  absl::StatusOr<absl::Cord> body = kv::SubBatch(call_.request, indexes);
  CHECK(body.ok()) << "ReadFields has accepted the batch: " << body.status();
  const absl::StatusOr<kv::RequestFields> fields = kv::ReadFields(kv::Operation::kBatch, *body);
  CHECK(fields.ok()) << "a part of a batch is a batch: " << fields.status();
  if (gives_shares_ && !fields->mutates)
    kv::SetShare(kv::kBatchAnswerBytesMax * indexes.size() / keys_.size(), &*body);
  RangeCall call =
      KvRangeCall(kv::Operation::kBatch, *std::move(body), *fields, collection_, call_.deadline);
  // Unlike the id in the body, this one is masked.
  if (call.id.has_value()) call.id = fields_.request_id;
  call.early = fields_.may_be_early;
  call.maybe_executed = maybe_executed_;
  return call;
}

void KvBatch::TakeResults(const Indexes& indexes, RangeAnswer answer) {
  absl::StatusOr<std::vector<absl::Cord>> results;
  if (answer.ok()) {
    results = kv::BatchResults(answer.response.body, static_cast<uint32_t>(indexes.size()));
    if (!results.ok()) {
      answer.response.outcome = range::Outcome::kOutcomeUnknown;
      answer.response.message = "the range answered with something that cannot be read";
    }
  }
  if (!answer.ok()) {
    google::rpc::Status error = ToRpcStatus(answer, *router_, BlockedKeyOf(answer, *router_));
    HideInDetail(calls_->CallerOf(call_.id), *router_, error.mutable_details(0)->mutable_value());
    const absl::Cord result =
        kv::ErrorResult(error.code(), error.message(), absl::Cord(error.details(0).value()));
    results = std::vector<absl::Cord>(indexes.size(), result);
  }
  for (size_t i = 0; i < indexes.size(); ++i) {
    absl::Cord& result = results_[indexes[i]];
    CHECK(result.empty()) << "one result for each operation";
    result = std::move((*results)[i]);
    // The operation was executed, so its result is still reported, but without the value.
    if (result_bytes_ + result.size() > kv::kBatchAnswerBytesMax) result = kv::WithoutValue(result);
    result_bytes_ += result.size();
  }
}

}  // namespace rasputin::server
