// See coordinator.h.

#include "server/front/transactions/coordinator.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "api/route/full_key.h"
#include "kv/locks/lock_rows.h"
#include "server/front/ports/wait_tally.h"
#include "server/front/transactions/attempt.h"
#include "server/front/transactions/commit_gate.h"
#include "server/front/transactions/commit_queue.h"
#include "server/front/transactions/job.h"
#include "server/front/transactions/plan.h"

namespace rasputin::server {
namespace {

// A step that takes a few bytes on the wire takes far more as a message.
uint64_t MemoryOfJob(const storage::v1::Transaction& transaction) {
  constexpr uint64_t kJobBytes = 2 << 10;
  constexpr uint64_t kBytesOfStep = 256;
  constexpr uint64_t kBytesOfComparedRow = 48;
  uint64_t bytes = kJobBytes + transaction.ByteSizeLong() +
                   kBytesOfStep * (transaction.operations_size() + transaction.otherwise_size());
  for (const storage::v1::TxnComparison& comparison : transaction.comparisons())
    bytes += kBytesOfStep + kBytesOfComparedRow * comparison.interval().keys_size();
  return bytes;
}

}  // namespace

Coordinator::Coordinator(PartList* parts, const FrontOptions* options, StoreId self,
                         StorePort* store, FrontCounters* counters, api::Router* router,
                         Dispatcher* dispatcher, MetaClient* meta, Resolver* resolver)
    : FrontPart(parts),
      options_(options),
      store_(store),
      counters_(counters),
      router_(router),
      dispatcher_(dispatcher),
      meta_(meta),
      numbers_(options_->seed ^ (self.value() << 48), options_->transactions.crowded_sequences),
      gate_(std::make_unique<CommitGate>(options, counters, router, parts->scheduler, dispatcher,
                                         &tasks_)),
      queue_(std::make_unique<CommitQueue>(
          options, router, &tasks_, [this, resolver](const RangeIds& common) {
            return std::make_unique<GroupAttempt>(options_, store_, counters_, router_, scheduler_,
                                                  dispatcher_, resolver, &numbers_, gate_.get(),
                                                  common);
          })) {}

Coordinator::~Coordinator() = default;

Task<RangeAnswer> Coordinator::Commit(CommitCall call) {
  call.renames = std::min(scheduler_->stamp(), router_->renames());
  call.caller = scheduler_->call();
  const KeyExtent extent = ExtentOf(*call.transaction);
  // Without a route, the dispatcher finds out whether the keys lie in one range.
  const range::RangeDescriptor* range = router_->Locate(extent.first_key);
  if (PrimaryOf(*call.transaction) == nullptr || (range != nullptr && !extent.FitsInto(*range)) ||
      api::CollectionOf(extent.first_key) != api::CollectionOf(extent.last_key)) {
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
  if (transactions_ >= limits.transactions_max || bytes_ >= limits.bytes_max) {
    ++counters_->transactions.refused;
    RangeAnswer refusal =
        RefusedAnswer(range::Outcome::kOverloaded,
                      absl::StrCat("this node works on ", transactions_, " transactions of ",
                                   bytes_, " bytes; its limits are ", limits.transactions_max,
                                   " and ", limits.bytes_max, ": try again later; not executed"));
    refusal.response.retry_after = std::chrono::milliseconds(100);
    if (maybe_executed) AdmitUnknown(&refusal);
    if (call.was_turned_away != nullptr) *call.was_turned_away = !maybe_executed;
    co_return refusal;
  }
  const uint64_t serial = next_job_++;
  call.bytes = MemoryOfJob(*call.transaction);
  call.share = TakeShare(call.bytes);
  Job job(options_, store_, counters_, router_, scheduler_, dispatcher_, meta_, gate_.get(),
          queue_.get(), serial, std::move(call), maybe_executed);
  jobs_.emplace_hint(jobs_.end(), serial, &job);
  const absl::Cleanup forget = [this, serial] { jobs_.erase(serial); };
  co_return co_await job.Run();
}

std::shared_ptr<void> Coordinator::TakeShare(uint64_t bytes) {
  ++transactions_;
  bytes_ += bytes;
  return {nullptr, [this, bytes](void*) {
            --transactions_;
            bytes_ -= bytes;
          }};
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
  for (const auto& [serial, job] : jobs_) {
    if (++examined > WaitTally::kExaminedMax) break;
    job->CountWait(now, tally);
  }
  tally->AddUnexamined(admin::v1::WAITER_TRANSACTION, jobs_.size());
}

}  // namespace rasputin::server
