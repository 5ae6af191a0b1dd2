// See inner_calls.h.

#include "server/front/calls/inner_calls.h"

#include <glog/logging.h>

#include "absl/strings/cord.h"
#include "server/front/calls/conflict_key.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {

namespace {

// Stands for the client of an inner call. Destroying it cancels the call.
class InnerClient final : public CallCompletion {
 public:
  InnerClient(CallTable* calls, Scheduler* scheduler, CallId outer)
      : calls_(calls),
        outer_(outer),
        id_(calls->Add(this, calls->CallerOf(outer))),
        result_(scheduler) {}
  ~InnerClient() { calls_->Cancel(id_); }

  bool Page(absl::Cord response) override {
    pages_.Append(std::move(response));
    if (pages_.size() < InnerCalls::kPagesBytes) return true;
    calls_->Finish(id_, CallResult());
    return false;
  }
  void Done(CallResult result) override {
    result.body.Append(pages_);
    // The node has chosen the keys of this call, so the outer client may not know them.
    if (result.code == absl::StatusCode::kAborted) ForgetConflictKey(&result.details);
    result_.Set(std::move(result));
  }
  void OnStep(const CallStep& step) override { calls_->ReportStep(outer_, step); }

  CallId id() const { return id_; }
  Task<CallResult> AwaitResult() const { return result_.Get(); }

 private:
  CallTable* const calls_;
  const CallId outer_;
  const CallId id_;
  const Promise<CallResult> result_;
  absl::Cord pages_;
};

}  // namespace

Task<CallResult> InnerCalls::Call(CallId outer, Rpc rpc, absl::Cord request, Instant deadline) {
  CHECK(calls_->Contains(outer)) << "a call that has gone would pass for an anonymous one";
  InnerClient client(calls_, scheduler_, outer);
  start_(now(), {client.id(), rpc, std::move(request), deadline, &client});
  co_return co_await client.AwaitResult();
}

}  // namespace rasputin::server
