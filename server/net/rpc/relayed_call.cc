// Implements relayed_call.h.

#include "server/net/rpc/relayed_call.h"

#include <glog/logging.h>

#include <utility>

#include "server/front/calls/call_status.h"
#include "server/net/rpc/etcd_refusals.h"
#include "server/net/rpc/etcd_users.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

// It has no ErrorDetail, because nobody knows whether the request was executed.
CallResult Stopped() {
  return {absl::StatusCode::kUnavailable, "the node was stopped before it had an answer", {}, {}};
}

CallResult StoppedBeforeBegin() {
  return RefuseCall(absl::StatusCode::kUnavailable, rasputin::v1::ERROR_REASON_STORE_UNREACHABLE,
                    "the node is stopping: try another one; not executed");
}

}  // namespace

size_t OpenCalls::CutOff() {
  cut_off_ = true;
  size_t count = 0;
  for (; !open_.empty(); ++count) {
    RelayedCall* call = open_.back().get();
    sink_->OnGone(call);
    call->Done(Stopped());
  }
  return count;
}

RelayedCall::RelayedCall(OpenCalls* calls, EventQueue* queue, const std::string& path,
                         CallShape shape, uint64_t stream_number)
    : calls_(calls), queue_(queue), stream_number_(stream_number) {
  path_ = path;
  shape_ = shape;
  started_ = Now();
}

std::string RelayedCall::UserName() const {
  return guarded_etcd_user_ == nullptr ? ServerCall::UserName() : guarded_etcd_user_->ShownName();
}

void RelayedCall::Start(absl::Cord request, consensus::Instant deadline, Receiver* receiver) {
  const size_t bytes = request.size();
  request_ = std::move(request);
  deadline_ = deadline;
  receiver_ = receiver;
  queue_->Deliver([call = shared_from_this()] { call->Begin(); }, bytes);
}

void RelayedCall::ReportRefusal(absl::StatusCode code) {
  queue_->Deliver([call = shared_from_this(), code] {
    call->calls_->sink_->OnFinished(call.get(), static_cast<int>(code));
  });
}

void RelayedCall::ReportPageWritten() {
  queue_->Deliver([call = shared_from_this()] {
    if (call->open_) call->calls_->sink_->OnPageWritten(call.get());
  });
}

void RelayedCall::ReportPagesWritten(size_t cost) {
  queue_->Deliver([call = shared_from_this(), cost] {
    if (!call->open_) return;
    CHECK_GE(call->unwritten_cost_, cost);
    call->unwritten_cost_ -= cost;
    if (!call->page_waiting_ || call->unwritten_cost_ >= kDuplexCostMax) return;
    call->page_waiting_ = false;
    call->calls_->sink_->OnPageWritten(call.get());
  });
}

void RelayedCall::Feed(CallInput input) {
  queue_->Deliver([call = shared_from_this(), input = std::move(input)]() mutable {
    if (!call->open_) return;
    call->input_ = std::move(input);
    call->input_wanted_ = false;
    call->calls_->sink_->OnPageWritten(call.get());
  });
}

void RelayedCall::Withdraw(CallResult refusal) {
  queue_->Deliver([call = shared_from_this(), refusal = std::move(refusal)] {
    if (call->open_) call->calls_->sink_->OnWithdrawn(call.get(), refusal);
  });
}

void RelayedCall::Abandon(bool cancel) {
  receiver_ = nullptr;
  if (!cancel && keyspace == 0) return;
  queue_->Deliver([call = shared_from_this(), cancel] {
    // A call of etcd that waits before the front end has lost its room with its stream, so nothing
    // would bound the memory of its request.
    if (!call->open_ || (!cancel && call->at_front)) return;
    call->calls_->sink_->OnGone(call.get());
    call->End({absl::StatusCode::kCancelled, {}, {}, {}});
  });
}

void RelayedCall::Begin() {
  calls_->ended_.clear();
  queued_for_ = Now() - started_;
  open_ = true;
  index_ = calls_->open_.size();
  calls_->open_.push_back(shared_from_this());
  if (calls_->cut_off_) return Done(StoppedBeforeBegin());
  calls_->sink_->OnCall(this);
}

void RelayedCall::End(const CallResult& result) {
  CHECK(open_);
  open_ = false;
  if (result_observer_) std::exchange(result_observer_, nullptr)(result);
  calls_->sink_->OnFinished(this, static_cast<int>(result.code));
  request_.Clear();
  std::vector<std::shared_ptr<RelayedCall>>& open = calls_->open_;
  open.back()->index_ = index_;
  open[index_].swap(open.back());
  calls_->ended_.push_back(std::move(open.back()));
  open.pop_back();
}

CallInput RelayedCall::TakeInput() {
  if (input_.messages.empty() && !input_.ended && !std::exchange(input_wanted_, true)) {
    queue_->Post([call = shared_from_this()] {
      if (call->receiver_ != nullptr) call->receiver_->OnInputWanted();
    });
  }
  return {std::exchange(input_.messages, {}), input_.ended};
}

void RelayedCall::AnnounceResponse(uint64_t bytes) {
  if (!open_ || bytes == 0) return;
  announced_ = true;
  queue_->Post([call = shared_from_this(), bytes] {
    if (call->receiver_ != nullptr) call->receiver_->OnAnnounced(bytes);
  });
}

bool RelayedCall::Page(absl::Cord page) {
  if (!open_ || (shape_ == CallShape::kUnary && !announced_)) return false;
  bool takes_more = shape_ == CallShape::kPipeline;
  if (shape_ == CallShape::kDuplex) {
    unwritten_cost_ += CostOfPage(page);
    const bool is_crowded = etcd_port_budget_ != nullptr && etcd_port_budget_->IsCrowded();
    takes_more = unwritten_cost_ < kDuplexCostMax && !is_crowded;
    page_waiting_ = !takes_more;
  }
  queue_->Post([call = shared_from_this(), page = std::move(page)]() mutable {
    if (call->receiver_ != nullptr) call->receiver_->OnPage(call.get(), std::move(page));
  });
  if (shape_ == CallShape::kDialogue) Done({});
  return takes_more;
}

void RelayedCall::OnRequestFreed() { calls_->sink_->OnRequestFreed(this); }

void RelayedCall::Done(CallResult result) {
  // The front end words its own errors for etcd's clients.
  if (keyspace != 0 && !at_front) result = WordIntakeForEtcd(std::move(result));
  End(result);
  result_ = std::move(result);
  queue_->Post([call = shared_from_this()] {
    CallResult taken = std::move(call->result_);
    Receiver* receiver = std::exchange(call->receiver_, nullptr);
    if (receiver != nullptr) receiver->OnDone(call.get(), std::move(taken));
  });
}

}  // namespace rasputin::server
