// See kv_pipeline_calls.h.

#include "server/calls/kv_pipeline_calls.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <string>
#include <utility>

#include "client/route/full_key.h"
#include "server/calls/call_deadline.h"
#include "server/calls/call_status.h"
#include "server/calls/flat_fields.h"
#include "server/calls/pipeline_message.h"
#include "server/calls/pipeline_results.h"
#include "server/calls/result_budget.h"
#include "server/calls/set_combiner.h"

namespace rasputin::server {
namespace {

// A lane's window grows with each small result, so that it is 16, 64 and 256 in three round trips.
constexpr uint32_t kWindowAtFirst = 16;
constexpr uint32_t kWindowStep = 3;
constexpr uint32_t kWindowMax = 256;
// Nothing reports when the network has taken a result, so a message without room looks again.
constexpr Duration kLookAgainMin = std::chrono::milliseconds(1);
constexpr Duration kLookAgainMax = std::chrono::milliseconds(32);
// A log entry keeps the message in memory that it shares bytes with. So a write is copied if its
// message is more than this many times as large.
constexpr size_t kSharingFactorMax = 32;

}  // namespace

struct KvPipelineCalls::Operation final : CallCompletion {
  Operation(Message* of, const PipelineEntry& entry)
      : message(of), id(entry.id), request(entry.request), kind(entry.kind) {}
  bool Page(absl::Cord) override { return false; }  // A single call has no pages.
  void Done(CallResult result) override;

  Message* message;
  uint64_t id;
  absl::string_view request;
  PipelineKind kind;
  Lane* lane = nullptr;  // This is null if the result cannot hold a value.
  CallId call = 0;       // This is 0 unless the operation runs.
};

// The gets, compare-and-sets and deletes of one message for one range.
struct KvPipelineCalls::Lane {
  std::vector<Operation*> queue;  // Those from index `started` on still wait.
  size_t started = 0;
  uint32_t running = 0;
  uint32_t window = kWindowAtFirst;  // This many may run at a time.
};

struct KvPipelineCalls::Message {
  Message(KvPipelineCalls* calls, CallId call_id, ClientCall call)
      : owner(calls),
        id(call_id),
        request(std::move(call.request)),
        bytes(request.Flatten()),
        results(call.completion) {}

  KvPipelineCalls* const owner;
  const CallId id;
  absl::Cord request;
  const absl::string_view bytes;
  PipelineResults results;
  ResultBudget budget;
  Instant deadline;
  std::vector<Operation> operations;  // It does not grow once an operation has started.
  size_t unanswered = 0;
  std::map<uint64_t, Lane> lanes;  // The key is the range id.
  uint32_t waiting = 0;            // These two are sums over the lanes.
  uint32_t running = 0;
  Duration look_again = kLookAgainMin;
  bool has_timer = false;
  bool awake = false;
};

void KvPipelineCalls::Operation::Done(CallResult result) {
  message->owner->OnResult(this, std::move(result));
}

KvPipelineCalls::KvPipelineCalls(const FrontOptions* options, CallTable* calls, KvCalls* kv_calls,
                                 Dispatcher* dispatcher, const client::Router* router)
    : options_(options),
      calls_(calls),
      kv_calls_(kv_calls),
      dispatcher_(dispatcher),
      router_(router) {}

KvPipelineCalls::~KvPipelineCalls() = default;

void KvPipelineCalls::Start(const ClockReading& now, CallId id, ClientCall call) {
  const Instant stream_ends = AnswerBy(*options_, now.boot, call.deadline);
  auto message = std::make_unique<Message>(this, id, std::move(call));
  PipelineReader reader(message->bytes);
  for (PipelineEntry entry; reader.Next(&entry);) {
    message->operations.emplace_back(message.get(), entry);
  }
  if (!reader.ok()) {
    return calls_->Finish(id, RefuseInvalid(absl::InvalidArgumentError(reader.problem())));
  }
  if (message->operations.empty()) return calls_->Finish(id, CallResult());
  const std::chrono::milliseconds timeout(reader.timeout_ms());
  message->deadline = std::min(
      stream_ends, timeout.count() == 0 ? now.boot + options_->call_duration_max
                                        : AnswerBy(*options_, now.boot, now.boot + timeout));
  message->unanswered = message->operations.size();
  for (Operation& operation : message->operations) {
    if (operation.kind == PipelineKind::kSet || operation.kind == PipelineKind::kError) {
      StartOperation(now, &operation);
    } else {
      operation.lane = &message->lanes[RangeOf(operation.request)];
      operation.lane->queue.push_back(&operation);
      ++message->waiting;
    }
  }
  StartWaiting(now, message.get());
  messages_.emplace(id, std::move(message));
}

uint64_t KvPipelineCalls::RangeOf(absl::string_view request) const {
  const absl::string_view name = FindBytes(request, 1);
  const type::v1::Collection* collection = router_->FindCollection(name.empty() ? "default" : name);
  if (collection == nullptr) return 0;
  const range::RangeDescriptor* range =
      router_->Locate(client::FullKey(collection->id(), FindBytes(request, 2)));
  return range == nullptr ? 0 : range->range_id();
}

void KvPipelineCalls::StartOperation(const ClockReading& now, Operation* operation) {
  operation->call = calls_->Add(operation);
  if (operation->kind == PipelineKind::kError) {
    return calls_->Finish(
        operation->call,
        RefuseInvalid(absl::InvalidArgumentError(
            "an operation needs exactly one of get, set, cas and delete, and no field that this "
            "server does not know: is the client newer?")));
  }
  const Message& message = *operation->message;
  const size_t size = operation->request.size();
  const bool copied_later =
      operation->kind == PipelineKind::kSet && size <= SetCombiner::kRequestBytesMax;
  const bool shares = copied_later || size * kSharingFactorMax >= message.bytes.size();
  const auto offset = static_cast<size_t>(operation->request.data() - message.bytes.data());
  kv_calls_->Start(now, operation->call, MethodOf(operation->kind),
                   shares ? message.request.Subcord(offset, size) : absl::Cord(operation->request),
                   message.deadline);
}

void KvPipelineCalls::StartWaiting(const ClockReading& now, Message* message) {
  if (message->waiting == 0) return;
  // After the deadline all operations start, and the dispatcher ends them as not executed.
  const bool late = now.boot >= message->deadline;
  bool has_room = true;
  for (auto& [range, lane] : message->lanes) {
    while (has_room && lane.started < lane.queue.size() && (late || lane.running < lane.window)) {
      has_room = late || message->budget.HasRoom(message->running);
      if (!has_room) break;
      --message->waiting;
      ++message->running;
      ++lane.running;
      message->look_again = kLookAgainMin;
      StartOperation(now, lane.queue[lane.started++]);
    }
  }
  if (has_room || message->has_timer) return;
  message->has_timer = true;
  dispatcher_->After(now, std::min(message->look_again, message->deadline - now.boot),
                     [this, id = message->id](const ClockReading&) {
                       const auto found = messages_.find(id);
                       if (found == messages_.end()) return;
                       found->second->has_timer = false;
                       Wake(found->second.get());
                     });
  message->look_again = std::min(2 * message->look_again, kLookAgainMax);
}

void KvPipelineCalls::OnResult(Operation* operation, CallResult result) {
  Message& message = *operation->message;
  operation->call = 0;
  Wake(&message);
  if (Lane* lane = operation->lane; lane != nullptr) {
    --lane->running;
    --message.running;
    if (result.body.size() < ResultBudget::kLargeBytesMin) {
      lane->window = std::min(lane->window + kWindowStep, kWindowMax);
    } else if (operation->kind == PipelineKind::kGet && message.budget.IsOverdrawn()) {
      // The value is dropped, and read again when there is room.
      lane->queue.push_back(operation);
      ++message.waiting;
      return;
    } else {
      result.body = message.budget.Count(std::move(result.body));
    }
  }
  --message.unanswered;
  message.results.Add(operation->id, operation->kind, result);
}

void KvPipelineCalls::Wake(Message* message) {
  if (!std::exchange(message->awake, true)) awake_.push_back(message->id);
}

bool KvPipelineCalls::Run(const ClockReading& now) {
  if (awake_.empty()) return false;
  for (const CallId id : std::exchange(awake_, {})) {
    const auto found = messages_.find(id);
    if (found == messages_.end()) continue;
    Message* message = found->second.get();
    message->awake = false;
    message->results.Flush();
    if (message->unanswered > 0) {
      StartWaiting(now, message);
    } else {
      messages_.erase(found);
      calls_->Finish(id, CallResult());
    }
  }
  return true;
}

void KvPipelineCalls::Cancel(CallId id) {
  const auto found = messages_.find(id);
  if (found == messages_.end()) return;
  for (const Operation& operation : found->second->operations) {
    if (operation.call != 0) calls_->Cancel(operation.call);
  }
  messages_.erase(found);
}

}  // namespace rasputin::server
