// See range_closer.h.
//
// No key is missed. A command executes only at the generation that it names, which fixes the
// range's bounds. What lies outside of them is queued again.

#include "server/front/history/range_closer.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <list>
#include <utility>

#include "api/route/full_key.h"
#include "range/types/formats.h"
#include "server/front/directory/cluster_version.h"

namespace rasputin::server {

using range::Outcome;

namespace {

// One caller has this many ranges closed at a time, which keeps the turns of their stores short.
constexpr size_t kUnderWayMax = 256;
// A job ends this long after its deadline, so that the dispatcher's better message comes first.
constexpr Duration kCloseGrace = std::chrono::microseconds(100);

void GatherHolds(const storage::v1::Window& window, std::map<uint64_t, storage::v1::Hold>* holds) {
  for (storage::v1::Hold hold : window.holds()) {
    hold.set_from(std::max(hold.from(), window.since()));
    storage::v1::Hold& joint = holds->emplace(hold.holder(), hold).first->second;
    if (hold.sequence() > joint.sequence()) joint.Swap(&hold);  // The newest knows the readers.
    joint.set_from(std::min(joint.from(), hold.from()));
    joint.set_until(std::max(joint.until(), hold.until()));
  }
}

}  // namespace

RangeCall CloseCall(const storage::v1::CloseCommand& command, std::string full_key,
                    Instant deadline) {
  RangeCall call;
  call.operation = kv::Operation::kClose;
  call.body = absl::Cord(command.SerializeAsString());
  call.first_key = std::move(full_key);
  call.mutates = true;
  call.repeatable = true;
  call.wants_descriptor = true;
  call.deadline = deadline;
  return call;
}

AnswerOr<storage::v1::CloseResult> ReadCloseResult(RangeAnswer answer) {
  answer.maybe_executed = false;
  if (answer.outcome() == Outcome::kOutcomeUnknown)
    Restate(Outcome::kNotLeader, "the range did not answer in time: try again", &answer.response);
  return DecodeAnswer<storage::v1::CloseResult>(std::move(answer));
}

// What one call of Close shares with the lanes.
struct RangeCloser::Job {
  explicit Job(Scheduler* scheduler) : caller(scheduler->call()), answered(scheduler) {}

  // Queues the keys of the intervals, in order and without overlaps.
  void AddSpans(const std::vector<CollectionInterval>& intervals);
  void NoteAnswer(const Span& span, const AnswerOr<storage::v1::CloseResult>& closed);
  void NoteFloor(const Span& span, const storage::v1::CloseResult& closed);
  void NoteFailure(const RangeAnswer& failure) {
    if (answer.ok()) answer = failure;
  }

  const CallId caller;
  Request request;
  Instant deadline;
  std::list<Span> waiting;
  size_t under_way = 0;
  Condition answered;
  RangeAnswer answer;
  Result result;
};

void RangeCloser::Job::AddSpans(const std::vector<CollectionInterval>& intervals) {
  std::map<std::string, std::string> ends;
  for (const auto& [collection, start, end] : intervals) {
    std::string& known = ends[api::FullKey(collection, start)];
    known = std::max(known, end.empty() ? api::KeyPrefix(collection + 1)
                                        : api::FullKey(collection, std::max(end, start + '\0')));
  }
  for (const auto& [start, end] : ends) {
    if (waiting.empty() || start >= waiting.back().end) {
      waiting.push_back({start, end});
    } else if (end > waiting.back().end) {
      waiting.back().end = end;
    }
  }
}

void RangeCloser::Job::NoteAnswer(const Span& span,
                                  const AnswerOr<storage::v1::CloseResult>& closed) {
  --under_way;
  answered.NotifyAll();
  if (!closed.ok()) return NoteFailure(closed);
  const std::string& end = closed.descriptor.end_key();
  if (!api::KeyInBounds(span.start, closed.descriptor.start_key(), end)) {
    return waiting.push_back(span);
  }
  const bool goes_on = !end.empty() && end < span.end;
  if (request.at != 0) NoteFloor({span.start, goes_on ? end : span.end}, *closed);
  result.floor = std::max(result.floor, closed->floor());
  result.horizon = std::max(result.horizon, closed->horizon());
  if (closed->start_version() > result.start.version) {
    result.start = kv::HistoryStart::Of(closed->start_cause(), closed->start_version());
  }
  ++result.ranges;
  if (request.hold == nullptr) GatherHolds(closed->window(), &result.holds);
  if (closed->ended_before() != 0) {
    uint64_t& ended_before = result.ended_before[api::CollectionOf(span.start)];
    ended_before = std::max(ended_before, closed->ended_before());
  }
  if (goes_on) waiting.push_back({end, span.end});
}

void RangeCloser::Job::NoteFloor(const Span& span, const storage::v1::CloseResult& closed) {
  const uint64_t since = closed.unchanged_since() != 0 ? closed.unchanged_since() : closed.floor();
  result.complete_at =
      std::max({result.complete_at, since, closed.horizon(), closed.start_version()});
  CollectionInterval interval{api::CollectionOf(span.start),
                              std::string(api::UserKeyOf(span.start)),
                              std::string(api::UserKeyOf(span.end))};
  result.floors.emplace_back(std::move(interval), closed.floor());
}

Task<AnswerOr<RangeCloser::Result>> RangeCloser::Close(std::vector<CollectionInterval> intervals,
                                                       Request request, Instant deadline) {
  CHECK(!intervals.empty());
  const auto job = std::make_shared<Job>(scheduler_);
  job->request = std::move(request);
  job->deadline = deadline;
  job->AddSpans(std::exchange(intervals, {}));
  while (true) {
    while (!job->waiting.empty() && job->under_way < kUnderWayMax) {
      Span span = std::move(job->waiting.front());
      job->waiting.pop_front();
      AnswerOr<range::RangeDescriptor> range = co_await meta_->FindRange(span.start, deadline);
      // A gap in the directory passes, and does not mean a dropped collection.
      if (range.outcome() == Outcome::kNotFound) range.response.outcome = Outcome::kNotLeader;
      if (range.ok()) {
        Enqueue(job, std::move(span), *range);
      } else {
        job->NoteFailure(range);
      }
    }
    if (job->under_way == 0) break;
    // The job may wait behind a command that has a later deadline.
    const bool in_time = co_await job->answered.Wait(deadline + kCloseGrace);
    if (!in_time) {
      job->NoteFailure(RefusedAnswer(Outcome::kDeadlineExceeded,
                                     "a range did not answer in time, because it has no leader or "
                                     "a transaction is unfinished: try again"));
      break;
    }
  }
  co_return AnswerOr<Result>(std::move(job->answer), std::move(job->result));
}

void RangeCloser::Enqueue(const std::shared_ptr<Job>& job, Span span,
                          const range::RangeDescriptor& range) {
  const uint64_t collection = api::CollectionOf(span.start);
  // One waiter stands for all the following spans that begin in the same range.
  for (std::list<Span>& rest = job->waiting;
       !rest.empty() && api::CollectionOf(rest.front().start) == collection &&
       api::KeyInBounds(rest.front().start, span.end, range.end_key());
       rest.pop_front()) {
    span.end = std::move(rest.front().end);
  }
  if (!range.end_key().empty() && range.end_key() < span.end) {
    job->waiting.push_front({range.end_key(), std::exchange(span.end, range.end_key())});
  }
  ++job->under_way;
  const Request& request = job->request;
  const Lane lane = {collection,
                     range.range_id(),
                     request.at != 0,
                     request.await_locks,
                     request.hold != nullptr,
                     request.retention_ms,
                     request.end_before,
                     request.seal};
  const auto [place, was_idle] = lanes_.try_emplace(lane);
  place->second.push_back({job, std::move(span)});
  if (was_idle) tasks_.Spawn(Drain(lane));
}

Task<> RangeCloser::Drain(Lane lane) {
  while (true) {
    // All tasks that are ready run first, so that their calls share the command.
    co_await Sleep(Duration::zero());
    std::vector<Waiter> waiters = std::exchange(lanes_.at(lane), {});
    std::erase_if(waiters, [](const Waiter& waiter) { return waiter.job.expired(); });
    if (waiters.empty()) break;
    RangeAnswer answer = co_await dispatcher_->Send(SharedCall(waiters));
    const AnswerOr<storage::v1::CloseResult> closed = ReadCloseResult(std::move(answer));
    for (const Waiter& waiter : waiters) {
      if (const std::shared_ptr<Job> job = waiter.job.lock()) job->NoteAnswer(waiter.span, closed);
    }
  }
  lanes_.erase(lane);
}

bool RangeCloser::Indexes() const { return version_->in_force() >= range::kChangeIndexVersion; }

RangeCall RangeCloser::SharedCall(const std::vector<Waiter>& waiters) const {
  storage::v1::CloseCommand command;
  command.set_indexes(Indexes());
  Instant deadline = Instant::min();
  Callers callers;
  for (const Waiter& waiter : waiters) {
    const std::shared_ptr<Job> job = waiter.job.lock();
    command.set_at(std::max(command.at(), job->request.at));
    deadline = std::max(deadline, job->deadline);
    callers.push_back(job->caller);
  }
  const Request request = waiters[0].job.lock()->request;
  const std::string& key = waiters[0].span.start;
  command.set_await_locks(request.await_locks);
  command.set_end_before(request.end_before);
  command.set_seal(request.seal);
  if (request.retention_ms) command.mutable_retention()->set_duration_ms(*request.retention_ms);
  if (request.hold) *command.mutable_hold() = request.hold(api::CollectionOf(key));
  RangeCall call = CloseCall(command, key, deadline);
  call.callers = std::move(callers);
  return call;
}

}  // namespace rasputin::server
