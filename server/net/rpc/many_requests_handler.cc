// See many_requests_handler.h.

#include "server/net/rpc/many_requests_handler.h"

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "server/front/access/request_check.h"
#include "server/net/rpc/request_weight.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

uint64_t NewStreamNumber() {
  static std::atomic<uint64_t> last{0};
  return ++last;
}

// A stream's status speaks for all operations without a result, so the most doubtful error must end
// it. A refusal says that nothing was executed, and an error without details promises nothing.
int DoubtOf(const CallResult& result) {
  if (result.code == absl::StatusCode::kOk) return 0;
  if (result.details.empty()) return 3;
  return result.code == absl::StatusCode::kInvalidArgument ? 1 : 2;
}

class ManyRequestsHandler final : public CallHandler {
 public:
  using CallHandler::CallHandler;

  bool Advance() override {
    stream_->BeginResponse();  // Some clients wait for the headers before they send.
    if (MayTake()) TakeRequest();
    ServeHeld();
    FinishIfOver();
    return MayTake();
  }
  void OnWritten() override {
    silent_seconds_ = 0;
    ResumeIfPossible();
  }
  void ReviewCaller() override {
    if (Review()) return BeatIfSilent();
    if (unanswered_.empty()) return FinishIfOver();
    if (std::exchange(withdrawn_, true)) return CutOff(LostOutcome());
    for (const Message& message : unanswered_) message.call->Withdraw(Refusal());
  }
  void Abandon() override {
    // Operations hold memory until they end, so they must count against the sink's limits until
    // then.
    const bool cancel = method_.shape != CallShape::kPipeline;
    for (const Message& message : unanswered_) message.call->Abandon(cancel);
  }
  void OnPage(RelayedCall* call, absl::Cord page) override {
    if (method_.shape == CallShape::kDialogue) {
      CountAnswer(1, page.size());
      return stream_->Send(std::move(page));
    }
    const auto message = Find(call);
    size_t errors = 0;
    if (call->has_failed_operations()) {
      WatchWaitOf(*message);
      errors = watch_.OnPipelinePage(Now(), page, message->request.Flatten());
    }
    const size_t answered = std::min(message->operations, CountEntries(page));
    message->operations -= answered;
    unanswered_operations_ -= answered;
    CountAnswer(answered, page.size(), errors);
    stream_->WatchRelease(page);
    stream_->SendJoinable(std::move(page));
    ResumeIfPossible();
  }
  void OnDone(RelayedCall* call, CallResult result) override {
    const auto message = Find(call);
    unanswered_bytes_ -= message->request.size();
    unanswered_operations_ -= message->operations;
    unanswered_.erase(message);
    if (DoubtOf(result) > DoubtOf(error_)) error_ = std::move(result);
    FinishIfOver();
    ResumeIfPossible();
  }

 private:
  struct Message {
    std::shared_ptr<RelayedCall> call;
    absl::Cord request;
    size_t operations = 0;  // Those that have no result yet.
  };

  std::vector<Message>::iterator Find(const RelayedCall* call) {
    return std::find_if(unanswered_.begin(), unanswered_.end(),
                        [call](const Message& message) { return message.call.get() == call; });
  }
  void UpdateWatch() override {
    if (unanswered_.empty()) return watch_.EndWait();
    WatchWaitOf(unanswered_.front());
    watch_.ReadCollectionOfPipeline(unanswered_.front().request.Flatten());
  }
  // A client that leaves many results unread holds its own operations up.
  void WatchWaitOf(const Message& message) {
    if (stream_->unsent_bytes() >= kPipelineUnsentBytesMax) return watch_.EndWait();
    watch_.BeginWait(message.call->started());
  }
  bool failed() const { return error_.code != absl::StatusCode::kOk; }
  bool HasRoom() const {
    const size_t calls_max = method_.shape == CallShape::kPipeline ? kPipelineMessagesMax : 1;
    return unanswered_.size() < calls_max && unanswered_bytes_ < kPipelineRequestBytesMax &&
           unanswered_operations_ < kUnansweredOperationsMax &&
           stream_->unsent_bytes() < kPipelineUnsentBytesMax;
  }
  // Held messages stop no others, whose clients must learn in time that they cannot wait.
  bool MayTake() const {
    return !failed() && !refused() && stream_->input().HasMessage() && !stream_->draining() &&
           HasRoom();
  }
  bool MayServeHeld() const { return is_holding() && !refused() && HasRoom(); }
  void ResumeIfPossible() {
    if (MayTake() || MayServeHeld()) stream_->Resume();
  }
  void TakeRequest() {
    std::optional<absl::Cord> request = stream_->Take();
    if (!request.has_value()) return;
    if (!MayParse(*request) || !Allows(&*request)) {
      // An unreadable message does not cost the caller a permission, so its other messages may take
      // their time.
      if (absl::IsInvalidArgument(refusal_)) error_ = ToRefusal(std::exchange(refusal_, {}));
      return;
    }
    if (!Hold(&*request)) Serve(*std::move(request));
  }
  void ServeHeld() {
    while (MayServeHeld()) {
      std::optional<absl::Cord> request = TakeHeld();
      if (!request.has_value()) break;
      Serve(*std::move(request));
    }
  }
  void Serve(absl::Cord request) {
    size_t operations = CountRequest(request);
    absl::Cord response;
    const bool served = ServeDirectly(&request, &response);
    if (!response.empty()) {
      const size_t left = served ? 0 : std::min(operations, CountEntries(request));
      CountAnswer(std::exchange(operations, left) - left, response.size());
      stream_->SendJoinable(std::move(response));
    }
    if (served) return;
    request.Flatten();  // The event loop would do so too, and now shares these bytes.
    unanswered_.push_back({NewCall(number_), request, operations});
    const Message& message = unanswered_.back();
    unanswered_bytes_ += message.request.size();
    unanswered_operations_ += message.operations;
    Start(message.call.get(), std::move(request));
  }
  // A bad or refused message also waits for the answers to all others. Its refusal tells the client
  // that what is still unanswered was not executed.
  void FinishIfOver() {
    if (!unanswered_.empty() || (is_holding() && !refused())) return;
    if (failed()) return Finish(error_);
    if (refused()) return Refuse();
    if (stream_->input().AtEnd()) return stream_->Finish(stream_->input().status());
    if (stream_->draining()) stream_->Finish(NodeStops());
  }

  const uint64_t number_ = NewStreamNumber();
  CallResult error_;  // It ends the stream when all messages that were taken are answered.
  std::vector<Message> unanswered_;
  size_t unanswered_operations_ = 0;
  size_t unanswered_bytes_ = 0;
};

}  // namespace

std::unique_ptr<CallHandler> MakeManyRequestsHandler(ServerStream* stream,
                                                     const MethodTraits& method,
                                                     const ExecutorParts& executor) {
  return std::make_unique<ManyRequestsHandler>(stream, method, executor);
}

}  // namespace rasputin::server
