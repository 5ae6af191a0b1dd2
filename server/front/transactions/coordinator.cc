// See coordinator.h.

#include "server/front/transactions/coordinator.h"

#include <chrono>
#include <string>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "client/route/full_key.h"
#include "kv/locks/lock_rows.h"
#include "server/front/ports/wait_tally.h"
#include "server/front/transactions/attempt.h"
#include "server/front/transactions/job.h"
#include "server/front/transactions/plan.h"

namespace rasputin::server {

Coordinator::Coordinator(const FrontContext& context, Resolver* resolver)
    : FrontPart(context),
      resolver_(resolver),
      numbers_(options_->seed ^ (self_.value() << 48), options_->transactions.crowded_sequences) {}

Coordinator::~Coordinator() = default;

Task<RangeAnswer> Coordinator::Commit(CommitCall call) {
  const KeyExtent extent = ExtentOf(*call.transaction);
  // Without a route, the dispatcher finds out whether the keys lie in one range.
  const range::RangeDescriptor* range = router_->Locate(extent.first_key);
  if (HomeOf(*call.transaction) == nullptr || (range != nullptr && !extent.FitsInto(*range)) ||
      client::CollectionOf(extent.first_key) != client::CollectionOf(extent.last_key)) {
    co_return co_await CommitAsJob(std::move(call), /*maybe_executed=*/false);
  }
  RangeCall whole =
      CallTo(extent, kv::Operation::kCommit, call.transaction->SerializeAsString(), call.deadline);
  whole.id = call.id;
  whole.repeatable = call.id.has_value();
  const Promise<RangeAnswer> sent = dispatcher_->Post(std::move(whole));
  RangeAnswer answer = co_await sent.Take();
  if (IsDivided(extent, answer)) {
    co_return co_await CommitAsJob(std::move(call), answer.maybe_executed);
  }
  if (answer.ok()) ++counters_->transactions.in_one_range;
  if (answer.maybe_executed) AdmitUnknown(&answer);
  co_return answer;
}

Task<RangeAnswer> Coordinator::CommitAsJob(CommitCall call, bool maybe_executed) {
  const TransactionOptions& limits = options_->transactions;
  if (jobs_.size() >= limits.transactions_max || bytes_ >= limits.bytes_max) {
    ++counters_->transactions.refused;
    RangeAnswer refusal =
        RefusedAnswer(range::Outcome::kOverloaded,
                      absl::StrCat("this node works on ", jobs_.size(), " transactions of ", bytes_,
                                   " bytes; its limits are ", limits.transactions_max, " and ",
                                   limits.bytes_max, ": try again later; not executed"));
    refusal.response.retry_after = std::chrono::milliseconds(100);
    if (maybe_executed) AdmitUnknown(&refusal);
    co_return refusal;
  }
  const uint64_t ticket = next_ticket_++;
  const uint64_t bytes = call.transaction->ByteSizeLong();
  const Job::Shared shared{resolver_, &numbers_, &queue_};
  jobs_[ticket] = std::make_unique<Job>(*this, shared, ticket, std::move(call), maybe_executed);
  bytes_ += bytes;
  const absl::Cleanup abandon = [this, ticket] {
    if (const auto job = jobs_.find(ticket); job != jobs_.end()) job->second->Abandon();
  };
  const Promise<RangeAnswer> answered(scheduler_);
  tasks_.Spawn(RunJob(ticket, bytes, answered));
  co_return co_await answered.Take();
}

Task<> Coordinator::RunJob(uint64_t ticket, uint64_t bytes, Promise<RangeAnswer> answered) {
  Job& job = *jobs_.at(ticket);
  answered.Set(co_await job.Run());
  co_await job.CleanUp();
  bytes_ -= bytes;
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
  for (const auto& [ticket, job] : jobs_) {
    if (++examined > WaitTally::kExaminedMax) break;
    job->CountWait(now, tally);
  }
  tally->AddUnexamined(admin::v1::WAITER_TRANSACTION, jobs_.size());
}

}  // namespace rasputin::server
