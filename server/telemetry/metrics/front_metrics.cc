// See front_metrics.h.

#include "server/telemetry/metrics/front_metrics.h"

#include "absl/strings/str_cat.h"

namespace rasputin::server {
namespace {

constexpr const char* kNames[kFairLimits] = {"",
                                             "range-requests",
                                             "range-bytes",
                                             "collection-requests",
                                             "collection-bytes",
                                             "node-requests",
                                             "node-bytes",
                                             "queue-wait"};

constexpr char kAttemptsHelp[] =
    "Attempts of this node to commit a transaction across several ranges.";
constexpr char kReadsHelp[] =
    "Attempts of this node to run a transaction whose chosen branch only reads.";
constexpr char kFinishedHelp[] =
    "Commit attempts that this node completed because their coordinator had not.";
constexpr struct {
  uint64_t TransactionCounters::*count;
  const char* name;
  const char* help;
  const char* labels;
} kTransactionMetrics[] = {
    {&TransactionCounters::in_one_range, "rasputin_txn_one_range_total",
     "Transactions of this node that ran as a single command in one range.", ""},
    {&TransactionCounters::committed, "rasputin_txn_attempts_total", kAttemptsHelp,
     "outcome=\"committed\""},
    {&TransactionCounters::aborted, "rasputin_txn_attempts_total", kAttemptsHelp,
     "outcome=\"aborted\""},
    {&TransactionCounters::unknown, "rasputin_txn_attempts_total", kAttemptsHelp,
     "outcome=\"unknown\""},
    {&TransactionCounters::ordered_attempts, "rasputin_txn_ordered_attempts_total",
     "Attempts to commit that waited for their locks, in an order that rules out deadlocks.", ""},
    {&TransactionCounters::groups, "rasputin_txn_groups_total",
     "Attempts that committed several transactions of this node at once.", ""},
    {&TransactionCounters::grouped, "rasputin_txn_grouped_total",
     "Transactions that were committed by such attempts.", ""},
    {&TransactionCounters::queued, "rasputin_txn_queued_total",
     "Times that a transaction had to wait for another one at this node.", ""},
    {&TransactionCounters::lock_free_reads, "rasputin_txn_reads_total", kReadsHelp, "locks=\"no\""},
    {&TransactionCounters::locked_reads, "rasputin_txn_reads_total", kReadsHelp, "locks=\"yes\""},
    {&TransactionCounters::finished_committed, "rasputin_txn_finished_total", kFinishedHelp,
     "outcome=\"committed\""},
    {&TransactionCounters::finished_aborted, "rasputin_txn_finished_total", kFinishedHelp,
     "outcome=\"aborted\""},
    {&TransactionCounters::refused, "rasputin_txn_refused_total",
     "Transactions refused because this node had too many.", ""},
};

constexpr struct {
  uint64_t ObjectCounters::*count;
  const char* name;
  const char* help;
} kObjectMetrics[] = {
    {&ObjectCounters::bytes_put, "rasputin_object_put_bytes_total",
     "Bytes of objects that clients wrote through this node."},
    {&ObjectCounters::bytes_got, "rasputin_object_get_bytes_total",
     "Bytes of this node's responses to gets of objects."},
    {&ObjectCounters::uploads_begun, "rasputin_object_uploads_begun_total",
     "Uploads that this node has begun."},
    {&ObjectCounters::uploads_timed_out, "rasputin_object_uploads_timed_out_total",
     "Uploads that this node gave up because nobody prolonged them."},
    {&ObjectCounters::uploads_collected, "rasputin_object_uploads_collected_total",
     "Uploads and deleted, replaced or expired objects whose chunks this node has removed for "
     "good."},
};

Counter* AddMovesCounter(MetricsRegistry* registry, const char* outcome) {
  return registry->AddCounter("rasputin_placement_moves_total",
                              "Replicas and leaderships that this store moved by itself.",
                              absl::StrCat("outcome=\"", outcome, "\""));
}

}  // namespace

Counter* AddRefusedCounter(MetricsRegistry* registry, const std::string& limit) {
  return registry->AddCounter("rasputin_refused_total",
                              "Requests that were refused for overload and not executed. The label "
                              "names the limit that was reached.",
                              absl::StrCat("limit=\"", limit, "\""));
}

FrontMetrics::FrontMetrics(MetricsRegistry* registry)
    : expired_(registry->AddCounter(
          "rasputin_expired_total",
          "Requests whose deadline passed while they waited at this store; not executed.")),
      moves_done_(AddMovesCounter(registry, "done")),
      moves_failed_(AddMovesCounter(registry, "failed")) {
  for (int i = 1; i < kFairLimits; ++i) {
    refused_[static_cast<size_t>(i)] = AddRefusedCounter(registry, kNames[i]);
  }
  for (const auto& metric : kTransactionMetrics) {
    transactions_.push_back(registry->AddCounter(metric.name, metric.help, metric.labels));
  }
  const auto gauge = [&](const char* name, const char* help, std::atomic<uint64_t>* value) {
    registry->AddGauge(name, help, [value] { return static_cast<double>(value->load()); });
  };
  gauge("rasputin_requests_waiting", "Requests of clients that wait in a queue at this store.",
        &waiting_);
  gauge("rasputin_requests_held", "Requests that wait or run here.", &held_);
  gauge("rasputin_requests_held_bytes", "Size of the requests that wait or run here.",
        &held_bytes_);
  for (const auto& metric : kObjectMetrics) {
    objects_.push_back(registry->AddCounter(metric.name, metric.help));
  }
  gauge("rasputin_object_stream_bytes", "Bytes that streams of objects hold.",
        &object_stream_bytes_);
}

void FrontMetrics::Update(const FrontCounters& counters, const FrontLoad& load) {
  for (size_t i = 1; i < kFairLimits; ++i) {
    if (counters.refused[i] == last_.refused[i]) continue;
    refused_[i]->Add(counters.refused[i] - last_.refused[i]);
  }
  if (counters.expired != last_.expired) expired_->Add(counters.expired - last_.expired);
  if (counters.moves_done != last_.moves_done) {
    moves_done_->Add(counters.moves_done - last_.moves_done);
  }
  if (counters.moves_failed != last_.moves_failed) {
    moves_failed_->Add(counters.moves_failed - last_.moves_failed);
  }
  for (size_t i = 0; i < transactions_.size(); ++i) {
    const auto count = kTransactionMetrics[i].count;
    const uint64_t added = counters.transactions.*count - last_.transactions.*count;
    if (added != 0) transactions_[i]->Add(added);
  }
  for (size_t i = 0; i < objects_.size(); ++i) {
    const auto count = kObjectMetrics[i].count;
    const uint64_t added = counters.objects.*count - last_.objects.*count;
    if (added != 0) objects_[i]->Add(added);
  }
  object_stream_bytes_.store(counters.objects.stream_bytes, std::memory_order_relaxed);
  last_ = counters;
  waiting_.store(load.waiting_requests, std::memory_order_relaxed);
  held_.store(load.held_requests, std::memory_order_relaxed);
  held_bytes_.store(load.held_bytes, std::memory_order_relaxed);
}

}  // namespace rasputin::server
