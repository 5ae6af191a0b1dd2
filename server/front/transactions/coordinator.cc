// See coordinator.h.

#include "server/front/transactions/coordinator.h"

#include <chrono>
#include <string>

#include "absl/strings/str_cat.h"
#include "client/route/full_key.h"
#include "kv/locks/lock_rows.h"
#include "server/front/ports/wait_tally.h"
#include "server/front/transactions/attempt.h"
#include "server/front/transactions/job.h"
#include "server/front/transactions/plan.h"

namespace rasputin::server {

Coordinator::Coordinator(const FrontOptions* options, StorePort* store, MetaClient* meta,
                         Dispatcher* dispatcher, const client::Router* router, Resolver* resolver,
                         const ClusterVersion* cluster_version, FrontCounters* counters)
    : numbers_(options->seed ^ (store->manifest().store_id() << 48),
               options->transactions.crowded_sequences),
      context_(std::make_unique<JobContext>()) {
  context_->store = store;
  context_->dispatcher = dispatcher;
  context_->resolver = resolver;
  context_->numbers = &numbers_;
  context_->counters = &counters->transactions;
  context_->options = &options->transactions;
  context_->meta = meta;
  context_->cluster_version = cluster_version;
  context_->router = router;
  context_->queue = &queue_;
  context_->on_end = [this](uint64_t ticket) { OnEnd(ticket); };
}

Coordinator::~Coordinator() = default;

void Coordinator::Commit(const ClockReading& now, CommitCall call, Dispatcher::Done done) {
  KeyExtent extent = ExtentOf(*call.transaction);
  // Without a route, the dispatcher finds out whether the keys lie in one range.
  const range::RangeDescriptor* range = context_->router->Locate(extent.first_key);
  if (HomeOf(*call.transaction) == nullptr || (range != nullptr && !extent.FitsInto(*range)) ||
      client::CollectionOf(extent.first_key) != client::CollectionOf(extent.last_key)) {
    return StartJob(now, std::move(call), /*maybe_executed=*/false, std::move(done));
  }
  RangeCall whole =
      CallTo(extent, kv::Operation::kCommit, call.transaction->SerializeAsString(), call.deadline);
  whole.id = call.id;
  whole.repeatable = call.id.has_value();
  auto on_answer = [this, extent = std::move(extent), call = std::move(call),
                    done = std::move(done)](const ClockReading& when, RangeAnswer answer) mutable {
    if (IsDivided(extent, answer))
      return StartJob(when, std::move(call), answer.maybe_executed, std::move(done));
    if (answer.response.outcome == range::Outcome::kOk) ++context_->counters->in_one_range;
    if (answer.maybe_executed) AdmitUnknown(&answer);
    done(when, std::move(answer));
  };
  context_->dispatcher->Send(now, std::move(whole), std::move(on_answer));
}

void Coordinator::StartJob(const ClockReading& now, CommitCall call, bool maybe_executed,
                           Dispatcher::Done done) {
  const TransactionOptions& limits = *context_->options;
  if (jobs_.size() >= limits.transactions_max || bytes_ >= limits.bytes_max) {
    ++context_->counters->refused;
    RangeAnswer answer;
    answer.response.outcome = range::Outcome::kOverloaded;
    answer.response.message = absl::StrCat(
        "this node works on ", jobs_.size(), " transactions of ", bytes_, " bytes; its limits are ",
        limits.transactions_max, " and ", limits.bytes_max, ": try again later; not executed");
    answer.response.retry_after = std::chrono::milliseconds(100);
    if (maybe_executed) AdmitUnknown(&answer);
    return done(now, std::move(answer));
  }
  const uint64_t ticket = next_ticket_++;
  const uint64_t bytes = call.transaction->ByteSizeLong();
  const auto job = std::make_shared<Job>(context_.get(), ticket, std::move(call), maybe_executed,
                                         std::move(done));
  jobs_[ticket] = {job, bytes};
  bytes_ += bytes;
  deadlines_.insert({job->deadline(), ticket});
  job->Start(now);
}

void Coordinator::OnEnd(uint64_t ticket) {
  const Running& ended = jobs_.at(ticket);
  bytes_ -= ended.bytes;
  deadlines_.erase({ended.job->deadline(), ticket});
  jobs_.erase(ticket);
}

range::Response Coordinator::DescribeAttempt(const absl::Cord& attempt) const {
  storage::v1::TxnAttempt named;
  range::Response response;
  if (named.ParseFromString(std::string(attempt)) && numbers_.IsAtWork(kv::IdOf(named)))
    response.body = "at work";
  return response;
}

void Coordinator::CountWaits(const ClockReading& now, WaitTally* tally) const {
  size_t examined = 0;
  for (const auto& [ticket, running] : jobs_) {
    if (++examined > WaitTally::kExaminedMax) break;
    running.job->CountWait(now, tally);
  }
  tally->AddUnexamined(admin::v1::WAITER_TRANSACTION, jobs_.size());
}

// A job may end during its call, so the callers here hold on to it.
bool Coordinator::Run(const ClockReading& now) {
  if (NextDeadline() > now.boot) return false;
  for (const KeyQueue::Woken& woken : queue_.TakeWoken()) {
    const auto it = jobs_.find(woken.ticket);
    if (it != jobs_.end()) std::shared_ptr<Job>(it->second.job)->Wake(now, woken.has_keys);
  }
  while (!deadlines_.empty() && deadlines_.begin()->first <= now.boot) {
    const uint64_t ticket = deadlines_.extract(deadlines_.begin()).value().second;
    std::shared_ptr<Job>(jobs_.at(ticket).job)->GiveUp(now);
  }
  return true;
}

Instant Coordinator::NextDeadline() const {
  if (queue_.HasWoken()) return Instant::min();
  return deadlines_.empty() ? Instant::max() : deadlines_.begin()->first;
}

}  // namespace rasputin::server
