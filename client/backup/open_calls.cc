// See open_calls.h.

#include "client/backup/open_calls.h"

#include <grpcpp/client_context.h>
#include <grpcpp/completion_queue.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/support/byte_buffer.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <iterator>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "client/internal/endpoints.h"

namespace rasputin::client::backup {
namespace {

constexpr std::chrono::seconds kFirstAnswerWait{5};
// A node that is down must not slow the backup.
constexpr std::chrono::milliseconds kFurtherAnswerWait{100};
// Proxies end connections and streams that are old or silent.
constexpr std::chrono::seconds kConnectionAgeMax{15};

template <typename Condition>
bool AwaitAnswers(std::chrono::milliseconds wait, const Condition& has_come) {
  const auto until = std::chrono::steady_clock::now() + wait;
  while (!has_come()) {
    if (std::chrono::steady_clock::now() >= until) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  return true;
}

}  // namespace

// A watch that gets on only while somebody asks for its state.
class OpenCalls::Call {
 public:
  enum class State : uint8_t { kStarting, kWriting, kReading, kOpen, kEnded };

  explicit Call(std::shared_ptr<grpc::Channel> channel) : channel_(std::move(channel)) {
    context_.set_wait_for_ready(true);
    stream_ =
        grpc::GenericStub(channel_).PrepareCall(&context_, "/grpc.health.v1.Health/Watch", &queue_);
    stream_->StartCall(this);
  }
  ~Call() {
    context_.TryCancel();
    queue_.Shutdown();
    void* tag = nullptr;
    for (bool ok = false; queue_.Next(&tag, &ok);) continue;
  }

  const std::shared_ptr<grpc::Channel>& channel() const { return channel_; }
  bool IsOpen() { return Poll() == State::kOpen; }
  bool HasEnded() { return Poll() == State::kEnded; }
  // These bytes encode the status SERVING.
  bool Serves() { return IsOpen() && said_ == "\x08\x01"; }

 private:
  State Poll() {
    void* tag = nullptr;
    bool ok = false;
    while (state_ != State::kEnded &&
           queue_.AsyncNext(&tag, &ok, std::chrono::system_clock::now()) ==
               grpc::CompletionQueue::GOT_EVENT) {
      if (!ok) return state_ = State::kEnded;
      if (state_ == State::kStarting) {
        const grpc::Slice empty;
        stream_->WriteLast(grpc::ByteBuffer(&empty, 1), {}, this);
        state_ = State::kWriting;
      } else {
        if (grpc::Slice bytes; page_.Valid() && page_.DumpToSingleSlice(&bytes).ok())
          said_.assign(bytes.begin(), bytes.end());
        page_.Clear();
        stream_->Read(&page_, this);
        state_ = state_ == State::kWriting ? State::kReading : State::kOpen;
      }
    }
    return state_;
  }

  const std::shared_ptr<grpc::Channel> channel_;
  grpc::CompletionQueue queue_;
  grpc::ClientContext context_;
  grpc::ByteBuffer page_;
  std::string said_;
  std::unique_ptr<grpc::GenericClientAsyncReaderWriter> stream_;
  State state_ = State::kStarting;
};

OpenCalls::OpenCalls(ClientOptions cluster) : cluster_(std::move(cluster)) {}

OpenCalls::~OpenCalls() = default;

// New calls must be open before an old one is probed. Otherwise all nodes could restart in between.
absl::StatusOr<bool> OpenCalls::Renew() {
  OpenMissing();
  std::vector<std::shared_ptr<Call>> open;
  std::ranges::copy_if(calls_, std::back_inserter(open), &Call::IsOpen);
  absl::StatusOr<bool> has_lasted = Probe();
  if (has_lasted.ok() && !(*has_lasted && open.empty())) counted_ = std::move(open);
  return has_lasted;
}

void OpenCalls::OpenMissing() {
  if (const auto now = std::chrono::steady_clock::now();
      endpoints_ == nullptr || now >= connected_at_ + kConnectionAgeMax) {
    endpoints_ = std::make_unique<Endpoints>(cluster_);
    connected_at_ = now;
  }
  endpoints_->AwaitNames({nullptr, std::chrono::steady_clock::now() + kFirstAnswerWait});
  const std::vector<std::shared_ptr<grpc::Channel>> channels = endpoints_->Channels();
  std::erase_if(calls_, [&](const auto& call) {
    return call->HasEnded() || std::ranges::count(channels, call->channel()) == 0;
  });
  for (const std::shared_ptr<grpc::Channel>& channel : channels) {
    if (std::ranges::count(calls_, channel, &Call::channel) == 0)
      calls_.push_back(std::make_shared<Call>(channel));
  }
  const auto all_have_answered = [this] {
    return std::ranges::count_if(calls_, [](const auto& call) {
             return call->IsOpen() || call->HasEnded();
           }) == std::ssize(calls_);
  };
  AwaitAnswers(kFirstAnswerWait,
               [&] { return all_have_answered() || std::ranges::any_of(calls_, &Call::IsOpen); });
  AwaitAnswers(kFurtherAnswerWait, all_have_answered);
}

// A machine that was switched off ends no call. That shows only when bytes are sent to it.
absl::StatusOr<bool> OpenCalls::Probe() {
  std::vector<std::pair<Call*, std::unique_ptr<Call>>> probes;
  for (const std::shared_ptr<Call>& call : counted_) {
    if (call->IsOpen()) probes.emplace_back(call.get(), std::make_unique<Call>(call->channel()));
  }
  bool has_lasted = false;
  const bool is_known = AwaitAnswers(kFirstAnswerWait, [&] {
    bool is_awaited = false;
    for (const auto& [call, probe] : probes) {
      const bool has_answered = probe->IsOpen();
      has_lasted |= probe->Serves() && call->IsOpen();
      is_awaited |= !has_answered && call->IsOpen();
    }
    return has_lasted || !is_awaited;
  });
  if (!is_known) return absl::UnavailableError("no node has answered a check of its health");
  return has_lasted;
}

}  // namespace rasputin::client::backup
