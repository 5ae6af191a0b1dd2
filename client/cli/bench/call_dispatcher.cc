// See call_dispatcher.h.

#include "client/cli/bench/call_dispatcher.h"

#include <algorithm>
#include <utility>

namespace rasputin::client {
namespace {

constexpr size_t kBatchBytesMax = 256 << 10;

}  // namespace

CallDispatcher::CallDispatcher(const LoopState& state, const Protocol* protocol, Link* link,
                               absl::Span<const BenchRequest> table, Done done)
    : protocol_(protocol),
      link_(link),
      table_(table),
      done_(std::move(done)),
      pipeline_(state.load.pipeline),
      batching_(protocol->batching()),
      pending_(table.size()) {
  const size_t fitting = kBatchBytesMax / std::max<size_t>(state.value_bytes, 1);
  batching_.operations_max = std::clamp<size_t>(fitting, 1, batching_.operations_max);
}

void CallDispatcher::Add(uint32_t place, uint32_t connection, LoopClock::time_point now) {
  if (connection >= lanes_.size()) lanes_.resize(size_t{connection} + 1);
  Lane& lane = lanes_[connection];
  const Action action = table_[place].operation.action;
  const bool batched = pipeline_ && action != Action::kScan && !IsTransaction(action);
  (batched ? lane.batched : lane.singles).push_back(place);
  pending_[place].added = now;
  Wake(connection);
}

void CallDispatcher::Wake(uint32_t connection) {
  if (!std::exchange(lanes_[connection].woken, true)) woken_.push_back(connection);
}

void CallDispatcher::Flush() {
  for (const uint32_t connection : woken_) {
    lanes_[connection].woken = false;
    SendSingles(connection);
    SendBatches(connection);
  }
  woken_.clear();
}

uint32_t CallDispatcher::NewCall(Kind kind, uint32_t connection) {
  if (free_calls_.empty()) {
    free_calls_.push_back(static_cast<uint32_t>(calls_.size()));
    calls_.emplace_back();
  }
  const uint32_t call = free_calls_.back();
  free_calls_.pop_back();
  calls_[call].kind = kind;
  calls_[call].connection = connection;
  calls_[call].response.clear();
  return call;
}

void CallDispatcher::SendSingles(uint32_t connection) {
  std::vector<uint32_t>& places = lanes_[connection].singles;
  if (places.size() > 1) link_->Gather(connection, true);
  for (const uint32_t place : places) {
    const uint32_t call = NewCall(Kind::kSingle, connection);
    calls_[call].places.assign(1, place);
    pending_[place].call = call;
    writer_.Clear();
    protocol_->Encode(table_[place], &writer_);
    const Action action = table_[place].operation.action;
    const Link::Shape shape = action == Action::kScan ? Link::Shape::kPages : Link::Shape::kUnary;
    link_->Start(call, connection, protocol_->Method(action), shape, writer_.bytes());
  }
  if (places.size() > 1) link_->Gather(connection, false);
  places.clear();
}

void CallDispatcher::SendBatches(uint32_t connection) {
  Lane& lane = lanes_[connection];
  while (!lane.batched.empty() && !lane.writing) {
    const auto places = absl::MakeConstSpan(lane.batched).subspan(0, batching_.operations_max);
    writer_.Clear();
    protocol_->EncodeBatch({table_, places}, &writer_);
    uint32_t call = lane.stream;
    if (call != kNone) {
      link_->Write(call, writer_.bytes());
    } else if (batching_.is_stream) {
      call = lane.stream = NewCall(Kind::kStream, connection);
      link_->Start(call, connection, batching_.method, Link::Shape::kStream, writer_.bytes());
    } else {
      call = NewCall(Kind::kBatch, connection);
      calls_[call].places.assign(places.begin(), places.end());
      link_->Start(call, connection, batching_.method, Link::Shape::kUnary, writer_.bytes());
    }
    lane.writing = batching_.is_stream;
    for (const uint32_t place : places) pending_[place].call = call;
    lane.batched.erase(lane.batched.begin(),
                       lane.batched.begin() + static_cast<ptrdiff_t>(places.size()));
  }
}

void CallDispatcher::CancelOlderThan(LoopClock::time_point time) {
  for (const Pending& pending : pending_) {
    if (pending.call != kNone && pending.added < time) link_->Cancel(pending.call);
  }
}

void CallDispatcher::CancelStreams() {
  for (const Lane& lane : lanes_) {
    if (lane.stream != kNone) link_->Cancel(lane.stream);
  }
}

void CallDispatcher::OnResponse(uint32_t call, absl::string_view response) {
  if (calls_[call].kind != Kind::kStream) {
    calls_[call].response.append(response.data(), response.size());
    return;
  }
  const LoopClock::time_point now = LoopClock::now();
  protocol_->CheckBatch({table_, {}}, response, [&](uint32_t place, absl::string_view error) {
    Judge(call, place, now, error);
  });
}

void CallDispatcher::OnWritten(uint32_t call) {
  lanes_[calls_[call].connection].writing = false;
  Wake(calls_[call].connection);
}

void CallDispatcher::OnEnd(uint32_t call, absl::string_view error) {
  const LoopClock::time_point now = LoopClock::now();
  const Call& ended = calls_[call];
  const auto judge = [&](uint32_t place, absl::string_view text) { Judge(call, place, now, text); };
  if (ended.kind == Kind::kStream) {
    EndStream(call, now, error.empty() ? "the stream ended without a result" : error);
  } else if (!error.empty()) {
    for (const uint32_t place : ended.places) judge(place, error);
  } else if (ended.kind == Kind::kBatch) {
    protocol_->CheckBatch({table_, ended.places}, ended.response, judge);
  } else {
    response_ = ended.response;
    judge(ended.places[0], protocol_->Check(table_[ended.places[0]].operation, ended.response));
  }
  free_calls_.push_back(call);
}

// Requests that still wait for the stream fail with it, because their route may be wrong by now.
void CallDispatcher::EndStream(uint32_t call, LoopClock::time_point now, absl::string_view error) {
  Lane& lane = lanes_[calls_[call].connection];
  for (const uint32_t place : lane.batched) pending_[place].call = call;
  lane.batched.clear();
  lane.stream = kNone;
  lane.writing = false;
  for (size_t place = 0; place < pending_.size(); ++place) {
    Judge(call, static_cast<uint32_t>(place), now, error);
  }
}

void CallDispatcher::Judge(uint32_t call, uint32_t place, LoopClock::time_point now,
                           absl::string_view error) {
  if (pending_[place].call != call) return;
  pending_[place].call = kNone;
  done_(place, now, error);
}

}  // namespace rasputin::client
