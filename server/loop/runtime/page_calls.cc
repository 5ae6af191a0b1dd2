// Implements page_calls.h.

#include "server/loop/runtime/page_calls.h"

#include <chrono>

#include "absl/status/status.h"
#include "client/console/question.h"
#include "server/loop/runtime/callback_completion.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

constexpr std::chrono::seconds kPageLoopWaitMax(1);
constexpr std::chrono::seconds kPageCallTimeout(4);

CallResult PageCallFailure(absl::StatusCode code, const char* sentence) {
  CallResult result;
  result.code = code;
  result.message = sentence;
  return result;
}

}  // namespace

client::Console::Call PageCalls::port() {
  return [this](const std::string& path, std::string request, const client::Console::Done& done) {
    Start(path, absl::Cord(std::move(request)), [done](const CallResult& result) {
      if (result.code != absl::StatusCode::kOk) {
        return done(absl::Status(result.code, result.message));
      }
      done(std::string(result.body));
    });
  };
}

void PageCalls::Start(const std::string& path, const absl::Cord& request, const Finish& finish) {
  const bool is_range = path == client::RpcPathOf(client::ConsoleTopic::kRange);
  if (!is_range && path != client::RpcPathOf(client::ConsoleTopic::kCollections)) {
    if (inspect_(path, request, finish)) return;
    return finish(PageCallFailure(absl::StatusCode::kResourceExhausted,
                                  "This node has too many questions to answer. Ask again."));
  }
  const std::lock_guard<std::mutex> lock(mutex_);
  if (waiting_.empty()) background_->AddAfter({}, [this] { EnterLoop(); });
  waiting_.push_back(
      {is_range ? Method::kDescribeRange : Method::kListCollections, request, finish});
}

void PageCalls::EnterLoop() {
  const auto take = [this] {
    const std::lock_guard<std::mutex> lock(mutex_);
    return std::exchange(waiting_, {});
  };
  const bool entered = loop_->RunWithin(kPageLoopWaitMax, [&] {
    for (const Waiting& call : take()) StartInLoop(call);
  });
  if (entered) return;
  for (const Waiting& call : take()) {
    call.finish(PageCallFailure(absl::StatusCode::kUnavailable,
                                "The store of this node is busy. Ask again, or ask another node."));
  }
}

void PageCalls::StartInLoop(const Waiting& call) {
  if (!loop_->attached()) {
    return call.finish(PageCallFailure(absl::StatusCode::kUnavailable,
                                       "This node has no open store. Its page /readyz says why."));
  }
  const ClockReading now = ReadClocks();
  ClientCall started;
  started.method = call.method;
  started.request = call.request;
  started.deadline = now.boot + kPageCallTimeout;
  started.completion = new CallbackCompletion(call.finish);
  loop_->front()->Start(now, std::move(started));
}

}  // namespace rasputin::server
