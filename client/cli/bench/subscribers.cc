// See subscribers.h.

#include "client/cli/bench/subscribers.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/cli/bench/routes.h"
#include "client/cli/bench/wire.h"

namespace rasputin::client {
namespace {

constexpr std::chrono::milliseconds kPollWait(20);
constexpr uint32_t kStreamsPerConnection = 100;

}  // namespace

Subscribers::Subscribers(LoopState* state, const Protocol* protocol, std::unique_ptr<Link> link)
    : state_(state), protocol_(protocol), link_(std::move(link)) {}

Subscribers::~Subscribers() {
  for (uint32_t call = 0; call < streams_.size(); ++call) {
    if (!streams_[call].ended) link_->Cancel(call);
  }
  while (ended_ < streams_.size()) Poll();
}

absl::Status Subscribers::Open() {
  const uint32_t count = state_->loop.subscribers;
  const uint32_t connections =
      std::clamp(state_->load.connections, (count - 1) / kStreamsPerConnection + 1, count);
  const std::shared_ptr<const Routes> routes = state_->routes;
  link_->Bind(routes->cluster_id);
  for (uint32_t i = 0; i < connections; ++i) {
    const uint32_t address = routes->Find(i * state_->keys / connections, i);
    if (absl::Status status = link_->Connect(i, routes->addresses[address]); !status.ok()) {
      return status;
    }
  }
  WireWriter request;
  const Protocol::Subscription subscription = protocol_->EncodeSubscription(&request);
  const Link::Shape shape = subscription.is_stream ? Link::Shape::kStream : Link::Shape::kPages;
  streams_.resize(count);
  for (uint32_t call = 0; call < count; ++call) {
    link_->Start(call, call % connections, subscription.method, shape, request.bytes());
  }
  last_progress_ = LoopClock::now();
  while (confirmed_ < count && result_.errors == 0 && !state_->IsStopped()) {
    Poll();
    if (LoopClock::now() > last_progress_ + state_->load.call_deadline) Fail("no answer came");
  }
  if (result_.errors == 0) return absl::OkStatus();
  return absl::UnavailableError(absl::StrCat("only ", confirmed_, " of ", count,
                                             " subscriptions began: ", result_.first_error));
}

void Subscribers::Run(const std::shared_future<void>& writers_ended) {
  while (writers_ended.wait_for(std::chrono::seconds(0)) == std::future_status::timeout) Poll();
  last_progress_ = LoopClock::now();
  const auto is_behind = [this](const Stream& stream) {
    return !stream.ended && stream.events < state_->progress;
  };
  while (std::any_of(streams_.begin(), streams_.end(), is_behind) && !state_->IsStopped() &&
         LoopClock::now() < last_progress_ + state_->load.call_deadline) {
    Poll();
  }
}

void Subscribers::AddTo(LoopResult* result) {
  const uint64_t sets = state_->progress;
  for (const Stream& stream : streams_) {
    // A set that has failed may still have been executed.
    const bool has_too_many = stream.events > sets && result->first_error.empty();
    if (!stream.ended && (stream.events < sets || has_too_many)) {
      Fail(absl::StrCat("a subscriber got ", stream.events, " changes for ", sets, " sets"));
    }
  }
  result->events = result_.events;
  result->delay = result_.delay;
  result->errors += result_.errors;
  if (result->first_error.empty()) result->first_error = result_.first_error;
}

void Subscribers::OnResponse(uint32_t call, absl::string_view response) {
  const LoopClock::time_point now = LoopClock::now();
  Stream& stream = streams_[call];
  if (!std::exchange(stream.confirmed, true)) {
    ++confirmed_;
    last_progress_ = now;
  }
  uint64_t events = 0;
  protocol_->ReadStamps(response, [&](uint64_t stamp) {
    ++events;
    const LoopClock::time_point started{LoopClock::duration(static_cast<int64_t>(stamp))};
    if (started < state_->began || started > now) return Fail("a change is not one of this loop");
    if (now < state_->count_from) return;
    result_.delay.Record(static_cast<uint64_t>(std::chrono::nanoseconds(now - started).count()));
  });
  if (events != 0) last_progress_ = now;
  stream.events += events;
  state_->delivered += events;
  if (now >= state_->count_from && now < state_->count_until) result_.events += events;
}

void Subscribers::OnEnd(uint32_t call, absl::string_view error) {
  streams_[call].ended = true;
  ++ended_;
  Fail(error.empty() ? "the server ended a subscription" : error);
}

void Subscribers::Poll() {
  std::unique_lock<std::mutex> lock(mutex_);
  link_->Poll(kPollWait, &lock, this);
}

void Subscribers::Fail(absl::string_view error) {
  if (result_.errors++ == 0) result_.first_error = std::string(error);
}

}  // namespace rasputin::client
