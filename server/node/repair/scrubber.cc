// Implements the pacing of scrubber.h.

#include "server/node/repair/scrubber.h"

#include <glog/logging.h>

#include <chrono>
#include <utility>

namespace rasputin::server {
namespace {

constexpr std::chrono::milliseconds kFirstPassDelay = std::chrono::seconds(2);
constexpr std::chrono::milliseconds kPassPause = std::chrono::minutes(10);
constexpr std::chrono::milliseconds kTablePauseMin(100);

}  // namespace

Scrubber::Scrubber(uint64_t bytes_per_second, WorkScheduler* scheduler, Ports ports)
    : bytes_per_second_(bytes_per_second), scheduler_(scheduler), ports_(std::move(ports)) {}

void Scrubber::AddMetrics(MetricsRegistry* registry) const {
  registry->AddCounterSource("rasputin_scrubbed_bytes_total",
                             "Bytes of tables and blob files that were read to find damage.",
                             [this] { return static_cast<double>(scrubbed_bytes_.load()); });
}

void Scrubber::Start() {
  if (bytes_per_second_ > 0) scheduler_->AddAfter(kFirstPassDelay, [this] { Step(); });
}

void Scrubber::Stop() {
  const std::lock_guard<std::mutex> lock(mutex_);
  stopped_ = true;
}

void Scrubber::Step() {
  uint64_t bytes = 0;
  bool pass_done = false;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (scheduler_->shutting_down() || stopped_) return;
    const absl::StatusOr<uint64_t> read =
        at_values_ ? ports_.verify_next_values(&last_) : ports_.verify_next_table(&last_);
    if (absl::IsDataLoss(read.status())) return ports_.fatal(read.status());
    LOG_IF(ERROR, !read.ok()) << "The search for damage cannot read a file: "
                              << read.status().message() << ". Check the disk. event=scrub-failed";
    bytes = read.value_or(0);
    pass_done = last_.empty() && at_values_;
    if (last_.empty()) at_values_ = !at_values_;
  }
  scrubbed_bytes_ += bytes;
  const std::chrono::milliseconds wait(bytes * 1000 / bytes_per_second_);
  scheduler_->AddAfter(pass_done ? kPassPause : kTablePauseMin + wait, [this] { Step(); });
}

}  // namespace rasputin::server
