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

#include "client/route/full_key.h"

namespace rasputin::server {

using range::Outcome;

namespace {

// One caller has so many ranges closed at a time, which keeps the turns of their stores short.
constexpr size_t kUnderWayMax = 256;
// A job ends this long after its deadline, so that the dispatcher's better message comes first.
constexpr Duration kGrace = std::chrono::microseconds(100);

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

storage::v1::CloseResult ReadCloseResult(RangeAnswer* answer) {
  storage::v1::CloseResult result;
  range::Response& response = answer->response;
  answer->maybe_executed = false;
  if (response.outcome == Outcome::kOutcomeUnknown) {
    response.outcome = Outcome::kNotLeader;
    response.message = "the range did not answer in time: try again";
  } else if (response.outcome == Outcome::kOk &&
             !result.ParseFromString(std::string(response.body))) {
    response.outcome = Outcome::kDataLoss;
    response.message = "the range answered with something that cannot be read";
  }
  return result;
}

// The full keys from `start` to just before `end`, in one collection.
struct RangeCloser::Span {
  std::string start;
  std::string end;
};

struct RangeCloser::Job {
  void NoteFailure(const RangeAnswer& failure) {
    if (answer.response.outcome == Outcome::kOk) answer = failure;
  }

  Request request;
  Instant deadline;
  Done done;
  Jobs::iterator place;
  std::list<Span> waiting;
  size_t under_way = 0;
  bool looking_up = false;
  bool continuing = false;
  bool ended = false;
  RangeAnswer answer;
  Result result;
};

struct RangeCloser::Waiter {
  std::weak_ptr<Job> job;
  Span span;
};

RangeCloser::RangeCloser(MetaClient* meta, Dispatcher* dispatcher)
    : meta_(meta), dispatcher_(dispatcher) {}

RangeCloser::~RangeCloser() = default;

void RangeCloser::Close(const ClockReading& now, const std::vector<CollectionInterval>& intervals,
                        Request request, Instant deadline, Done done) {
  CHECK(!intervals.empty());
  std::map<std::string, std::string> ends;
  for (const auto& [collection, start, end] : intervals) {
    std::string& known = ends[client::FullKey(collection, start)];
    known = std::max(known, end.empty() ? client::KeyPrefix(collection + 1)
                                        : client::FullKey(collection, std::max(end, start + '\0')));
  }
  auto job = std::make_shared<Job>();
  for (const auto& [start, end] : ends) {
    if (job->waiting.empty() || start >= job->waiting.back().end) {
      job->waiting.push_back({start, end});
    } else if (end > job->waiting.back().end) {
      job->waiting.back().end = end;
    }
  }
  job->request = std::move(request);
  job->deadline = deadline;
  job->done = std::move(done);
  job->place = jobs_.emplace(deadline + kGrace, job);
  WatchDeadlines(now);
  Continue(now, job);
}

// Cached lookups call back at once, so this function loops instead of recursing.
void RangeCloser::Continue(const ClockReading& now, const std::shared_ptr<Job>& job) {
  if (job->ended || std::exchange(job->continuing, true)) return;
  while (!job->looking_up && job->under_way < kUnderWayMax && !job->waiting.empty()) {
    job->looking_up = true;
    const Span span = std::move(job->waiting.front());
    job->waiting.pop_front();
    meta_->FindRange(now, span.start, job->deadline,
                     [this, job, span](const ClockReading& when, RangeAnswer answer,
                                       const range::RangeDescriptor& range) {
                       job->looking_up = false;
                       // A gap in the directory passes, and does not mean a dropped collection.
                       if (answer.response.outcome == Outcome::kNotFound) {
                         answer.response.outcome = Outcome::kNotLeader;
                       }
                       if (answer.response.outcome != Outcome::kOk) {
                         job->NoteFailure(answer);
                       } else if (!job->ended) {
                         Enqueue(when, job, span, range);
                       }
                       Continue(when, job);
                     });
  }
  job->continuing = false;
  if (!job->looking_up && job->under_way == 0) End(now, job);
}

void RangeCloser::Enqueue(const ClockReading& now, const std::shared_ptr<Job>& job, Span span,
                          const range::RangeDescriptor& range) {
  const uint64_t collection = client::CollectionOf(span.start);
  // One waiter stands for all the following spans that begin in the same range.
  for (std::list<Span>& rest = job->waiting;
       !rest.empty() && client::CollectionOf(rest.front().start) == collection &&
       client::KeyInBounds(rest.front().start, span.end, range.end_key());
       rest.pop_front()) {
    span.end = std::move(rest.front().end);
  }
  if (!range.end_key().empty() && range.end_key() < span.end) {
    job->waiting.push_front({range.end_key(), std::exchange(span.end, range.end_key())});
  }
  ++job->under_way;
  const Request& request = job->request;
  const Lane lane = {collection,          range.range_id(),        request.at != 0,
                     request.await_locks, request.hold != nullptr, request.retention_ms,
                     request.end_before};
  const auto [place, was_idle] = lanes_.try_emplace(lane);
  place->second.push_back({job, std::move(span)});
  if (!was_idle) return;
  // The callers of the present turn share the first command.
  dispatcher_->After(now, Duration::zero(),
                     [this, lane](const ClockReading& when) { SendNext(when, lane); });
}

void RangeCloser::SendNext(const ClockReading& now, const Lane& lane) {
  std::vector<Waiter> waiters;
  storage::v1::CloseCommand command;
  Instant deadline = now.boot;
  for (Waiter& waiter : std::exchange(lanes_.at(lane), {})) {
    const std::shared_ptr<Job> job = waiter.job.lock();
    if (job == nullptr) continue;
    command.set_at(std::max(command.at(), job->request.at));
    deadline = std::max(deadline, job->deadline);
    waiters.push_back(std::move(waiter));
  }
  if (waiters.empty()) {
    lanes_.erase(lane);
    return;
  }
  const Request request = waiters[0].job.lock()->request;
  const std::string& key = waiters[0].span.start;
  command.set_await_locks(request.await_locks);
  command.set_end_before(request.end_before);
  if (request.retention_ms) command.mutable_retention()->set_duration_ms(*request.retention_ms);
  if (request.hold) *command.mutable_hold() = request.hold(now, client::CollectionOf(key));
  RangeCall call = CloseCall(command, key, deadline);
  dispatcher_->Send(
      now, std::move(call),
      [this, lane, waiters = std::move(waiters)](const ClockReading& when, RangeAnswer answer) {
        OnAnswer(when, waiters, std::move(answer));
        SendNext(when, lane);
      });
}

void RangeCloser::OnAnswer(const ClockReading& now, const std::vector<Waiter>& waiters,
                           RangeAnswer answer) {
  const storage::v1::CloseResult closed = ReadCloseResult(&answer);
  const std::string& end = answer.descriptor.end_key();
  for (const auto& [weak_job, span] : waiters) {
    const std::shared_ptr<Job> job = weak_job.lock();
    if (job == nullptr) continue;
    --job->under_way;
    if (answer.response.outcome != Outcome::kOk) {
      job->NoteFailure(answer);
    } else if (!client::KeyInBounds(span.start, answer.descriptor.start_key(), end)) {
      job->waiting.push_back(span);
    } else {
      Result& result = job->result;
      result.floors_differ |= result.floor != 0 && result.floor != closed.floor();
      result.floor = std::max(result.floor, closed.floor());
      result.horizon = std::max(result.horizon, closed.horizon());
      if (closed.start_version() > result.start.version) {
        result.start = kv::HistoryStart::Of(closed.start_cause(), closed.start_version());
      }
      if (job->request.hold == nullptr) GatherHolds(closed.window(), &result.holds);
      if (closed.ended_before() != 0) {
        uint64_t& ended_before = result.ended_before[client::CollectionOf(span.start)];
        ended_before = std::max(ended_before, closed.ended_before());
      }
      if (!end.empty() && end < span.end) job->waiting.push_back({end, span.end});
    }
    Continue(now, job);
  }
}

void RangeCloser::End(const ClockReading& now, const std::shared_ptr<Job>& job) {
  job->ended = true;
  jobs_.erase(job->place);
  if (job->done != nullptr) job->done(now, job->answer, job->result);
}

// A job may wait behind a command that has a later deadline. One timer serves all jobs, because a
// timer for each would outlive it by its whole deadline.
void RangeCloser::WatchDeadlines(const ClockReading& now) {
  if (jobs_.empty() || jobs_.begin()->first >= timer_at_) return;
  timer_at_ = jobs_.begin()->first;
  dispatcher_->After(now, timer_at_ - now.boot, [this, at = timer_at_](const ClockReading& when) {
    if (at != timer_at_) return;
    RangeAnswer late;
    late.response.outcome = Outcome::kDeadlineExceeded;
    late.response.message =
        "a range did not answer in time, because it has no leader or a transaction is unfinished: "
        "try again";
    while (!jobs_.empty() && jobs_.begin()->first <= when.boot) {
      const std::shared_ptr<Job> job = jobs_.begin()->second;
      job->NoteFailure(late);
      End(when, job);
    }
    timer_at_ = Instant::max();
    WatchDeadlines(when);
  });
}

}  // namespace rasputin::server
