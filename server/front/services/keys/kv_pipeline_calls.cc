// See kv_pipeline_calls.h.

#include "server/front/services/keys/kv_pipeline_calls.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <utility>

#include "api/route/full_key.h"
#include "api/wire/flat_fields.h"
#include "server/front/calls/call_deadline.h"
#include "server/front/calls/call_status.h"
#include "server/front/services/keys/pipeline_message.h"
#include "server/front/services/keys/pipeline_results.h"
#include "server/front/services/keys/result_budget.h"
#include "server/front/services/keys/set_combiner.h"

namespace rasputin::server {
namespace {

// A window grows with each small result, so that it is 16, 64 and 256 in three round trips.
constexpr uint32_t kWindowAtFirst = 16;
constexpr uint32_t kWindowStep = 3;
constexpr uint32_t kWindowMax = 2048;
// The result of a write cannot be dropped and read again, so fewer of them run in a window.
constexpr uint32_t kWindowWritesMax = 256;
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
  void OnStep(const CallStep& step) override;
  // These three concern the window and the budget, and need a lane.
  bool HasRoom() const;
  void TakeRoom();
  void ReturnRoom() const;

  Message* message;
  uint64_t id;
  absl::string_view request;
  PipelineKind kind;
  Lane* lane = nullptr;  // This is null if the result cannot hold a value.
  CallId call = 0;       // This is 0 unless the operation runs.
  uint64_t reserved_bytes = 0;
};

// Counts the running gets, compare-and-sets and deletes of one stream for one range.
struct KvPipelineCalls::Window {
  uint32_t size = kWindowAtFirst;  // This many may run at a time.
  uint32_t running = 0;
  uint32_t running_writes = 0;
  uint64_t reserved_bytes = 0;
};

// What the messages of a stream share. It ends with the last of them. Results may still be
// unwritten then, but the port takes no further message while they are many.
struct KvPipelineCalls::Stream {
  uint64_t number = 0;
  size_t messages = 0;
  ResultBudget budget;
  uint64_t reserved_bytes = 0;         // The sum over the windows.
  std::map<uint64_t, Window> windows;  // The key is the range id.
  std::map<CallId, Message*> waiting;  // The messages with operations to start, oldest first.
  bool awake = false;
};

// The gets, compare-and-sets and deletes of one message for one range.
struct KvPipelineCalls::Lane {
  std::vector<Operation*> queue;  // Those from index `started` on still wait.
  size_t started = 0;
  Window* window = nullptr;
};

struct KvPipelineCalls::Message {
  Message(KvPipelineCalls* calls, OpenCall call)
      : owner(calls),
        id(call.id),
        caller(calls->calls_->CallerOf(id)),
        request(std::move(call.request)),
        bytes(request.Flatten()),
        results(call.completion) {}

  KvPipelineCalls* const owner;
  const CallId id;
  const Caller* const caller;
  absl::Cord request;
  const absl::string_view bytes;
  PipelineResults results;
  std::shared_ptr<Stream> stream;
  Instant deadline;
  std::vector<Operation> operations;  // It does not grow once an operation has started.
  size_t unanswered = 0;
  std::map<uint64_t, Lane> lanes;  // The key is the range id.
  uint32_t waiting = 0;            // The sum over the lanes.
  Duration look_again = kLookAgainMin;
  bool has_timer = false;
  bool awake = false;
};

void KvPipelineCalls::Operation::Done(CallResult result) {
  message->owner->OnResult(this, std::move(result));
}

void KvPipelineCalls::Operation::OnStep(const CallStep& step) {
  message->owner->calls_->ReportStep(message->id, step);
}

bool KvPipelineCalls::Operation::HasRoom() const {
  const Window& window = *lane->window;
  if (window.running >= window.size) return false;
  if (kind != PipelineKind::kGet && window.running_writes >= kWindowWritesMax) return false;
  // The range's own part counts twice, so that a slow range leaves room for others.
  return message->stream->budget.HasRoom(message->stream->reserved_bytes + window.reserved_bytes);
}

void KvPipelineCalls::Operation::TakeRoom() {
  reserved_bytes = message->stream->budget.expected_bytes();
  message->stream->reserved_bytes += reserved_bytes;
  lane->window->reserved_bytes += reserved_bytes;
  ++lane->window->running;
  if (kind != PipelineKind::kGet) ++lane->window->running_writes;
}

void KvPipelineCalls::Operation::ReturnRoom() const {
  message->stream->reserved_bytes -= reserved_bytes;
  lane->window->reserved_bytes -= reserved_bytes;
  --lane->window->running;
  if (kind != PipelineKind::kGet) --lane->window->running_writes;
}

KvPipelineCalls::KvPipelineCalls(PartList* parts, const FrontOptions* options, api::Router* router,
                                 CallTable* calls, KvCalls* kv_calls)
    : FrontPart(parts), options_(options), router_(router), calls_(calls), kv_calls_(kv_calls) {}

KvPipelineCalls::~KvPipelineCalls() = default;

void KvPipelineCalls::Pipeline(const ClockReading& now, OpenCall call) {
  const CallId id = call.id;
  const Instant stream_ends = call.deadline;
  const uint64_t stream_number = call.completion->stream_number();
  auto message = std::make_unique<Message>(this, std::move(call));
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
  message->stream = JoinStream(stream_number);
  message->unanswered = message->operations.size();
  for (Operation& operation : message->operations) {
    if (operation.kind == PipelineKind::kSet || operation.kind == PipelineKind::kError) {
      StartOperation(now, &operation);
    } else {
      const uint64_t range = RangeOf(operation.request);
      operation.lane = &message->lanes[range];
      if (operation.lane->queue.empty()) operation.lane->window = &message->stream->windows[range];
      operation.lane->queue.push_back(&operation);
      ++message->waiting;
    }
  }
  if (message->stream->waiting.empty()) {
    StartWaiting(now, message.get());
  } else {
    Wake(message.get());  // Older messages get the room first.
  }
  messages_.emplace(id, std::move(message));
}

std::shared_ptr<KvPipelineCalls::Stream> KvPipelineCalls::JoinStream(uint64_t number) {
  std::shared_ptr<Stream> unshared;
  std::shared_ptr<Stream>& stream = number == 0 ? unshared : streams_[number];
  if (stream == nullptr) stream = std::make_shared<Stream>();
  stream->number = number;
  ++stream->messages;
  return stream;
}

void KvPipelineCalls::Remove(Message* message) {
  const CallId id = message->id;
  message->stream->waiting.erase(id);
  if (--message->stream->messages == 0) streams_.erase(message->stream->number);
  messages_.erase(id);
}

uint64_t KvPipelineCalls::RangeOf(absl::string_view request) const {
  const absl::string_view name = api::FindBytes(request, 1);
  const type::v1::Collection* collection = router_->FindCollection(name.empty() ? "default" : name);
  if (collection == nullptr) return 0;
  const range::RangeDescriptor* range =
      router_->Locate(api::FullKey(collection->id(), api::FindBytes(request, 2)));
  return range == nullptr ? 0 : range->range_id();
}

void KvPipelineCalls::StartOperation(const ClockReading& now, Operation* operation) {
  operation->call = calls_->Add(operation, operation->message->caller);
  if (operation->kind == PipelineKind::kError) {
    return calls_->Finish(operation->call,
                          RefuseInvalid(absl::InvalidArgumentError(kUnclearOperation)));
  }
  const Message& message = *operation->message;
  const size_t size = operation->request.size();
  const bool copied_later =
      operation->kind == PipelineKind::kSet && size <= SetCombiner::kRequestBytesMax;
  const bool shares = copied_later || size * kSharingFactorMax >= message.bytes.size();
  const auto offset = static_cast<size_t>(operation->request.data() - message.bytes.data());
  kv_calls_->Start(now,
                   {operation->call, MethodOf(operation->kind),
                    shares ? message.request.Subcord(offset, size) : absl::Cord(operation->request),
                    message.deadline, operation});
}

void KvPipelineCalls::StartWaiting(const ClockReading& now, Message* message) {
  if (message->waiting == 0) return;
  // After the deadline all operations start, and the dispatcher ends them as not executed.
  const bool late = now.boot >= message->deadline;
  for (auto& [range, lane] : message->lanes) {
    while (lane.started < lane.queue.size() && (late || lane.queue[lane.started]->HasRoom())) {
      Operation* operation = lane.queue[lane.started++];
      --message->waiting;
      message->look_again = kLookAgainMin;
      operation->TakeRoom();
      StartOperation(now, operation);
    }
  }
  if (message->waiting == 0) {
    message->stream->waiting.erase(message->id);
    return;
  }
  message->stream->waiting.try_emplace(message->id, message);
  if (std::exchange(message->has_timer, true)) return;
  tasks_.Spawn(
      LookAgainAt(std::min(now.boot + message->look_again, message->deadline), message->id));
  message->look_again = std::min(2 * message->look_again, kLookAgainMax);
}

Task<> KvPipelineCalls::LookAgainAt(Instant at, CallId id) {
  co_await SleepUntil(at);
  const auto found = messages_.find(id);
  if (found == messages_.end()) co_return;
  found->second->has_timer = false;
  Wake(found->second.get());
}

void KvPipelineCalls::OnResult(Operation* operation, CallResult result) {
  Message& message = *operation->message;
  operation->call = 0;
  Wake(&message);
  if (Lane* lane = operation->lane; lane != nullptr) {
    operation->ReturnRoom();
    ResultBudget& budget = message.stream->budget;
    if (result.body.size() < ResultBudget::kLargeBytesMin) {
      lane->window->size = std::min(lane->window->size + kWindowStep, kWindowMax);
      budget.NoteSmallResult();
    } else if (operation->kind == PipelineKind::kGet && budget.IsOverdrawn()) {
      // The value is dropped, and read again when there is room.
      lane->queue.push_back(operation);
      ++message.waiting;
      return;
    } else {
      result.body = budget.Count(std::move(result.body));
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
  std::vector<std::shared_ptr<Stream>> streams;
  for (const CallId id : std::exchange(awake_, {})) {
    const auto found = messages_.find(id);
    if (found == messages_.end()) continue;
    Message* message = found->second.get();
    message->awake = false;
    message->results.Flush();
    if (!std::exchange(message->stream->awake, true)) streams.push_back(message->stream);
    if (message->waiting > 0) message->stream->waiting.try_emplace(id, message);
    if (message->unanswered == 0) {
      Remove(message);
      calls_->Finish(id, CallResult());
    }
  }
  for (const std::shared_ptr<Stream>& stream : streams) {
    stream->awake = false;
    for (auto next = stream->waiting.begin(); next != stream->waiting.end();) {
      StartWaiting(now, (next++)->second);
    }
  }
  return true;
}

void KvPipelineCalls::Cancel(CallId id) {
  const auto found = messages_.find(id);
  if (found == messages_.end()) return;
  for (const Operation& operation : found->second->operations) {
    if (operation.call == 0) continue;
    calls_->Cancel(operation.call);
    if (operation.lane != nullptr) operation.ReturnRoom();
  }
  Remove(found->second.get());
}

}  // namespace rasputin::server
