// See bulk_writer.h.

#include "client/bulk_writer.h"

#include <glog/logging.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/internal/exit_flush.h"
#include "client/internal/fork_guard.h"
#include "client/internal/quiet_thread.h"
#include "client/internal/repeat_status.h"
#include "client/status.h"

namespace rasputin::client {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::chrono::milliseconds kWaitMin(20);
constexpr std::chrono::milliseconds kWaitMax(1000);

const std::string& KeyOfWrite(const kv::v1::BatchOperation& operation) {
  return operation.has_set() ? operation.set().key() : operation.delete_().key();
}

size_t HashOf(const kv::v1::BatchOperation& operation) {
  return std::hash<std::string>()(KeyOfWrite(operation));
}

// No row is to blame for that, and waiting does not help.
bool ExceedsTheQuota(const absl::Status& status) {
  return ReasonOf(status) == v1::ERROR_REASON_QUOTA_EXCEEDED;
}

// An operation, or all of them together, can never be executed like this.
bool BreaksARule(const absl::Status& status) {
  if (ExceedsTheQuota(status)) return false;
  return absl::IsInvalidArgument(status) ||
         (absl::IsResourceExhausted(status) && ReasonOf(status) != v1::ERROR_REASON_OVERLOADED);
}

}  // namespace

BulkWriter::BulkWriter(Client* client, const BulkOptions& options)
    : guard_(std::make_unique<ThreadGuard>()),
      client_(client),
      options_(options),
      last_done_(Clock::now()) {
  CHECK_GT(options_.operations_max, 0u);
  CHECK_GT(options_.under_way_max, 0u);
  for (size_t i = 0; i < options_.under_way_max; ++i) {
    threads_.push_back(StartQuietThread("bulk-writer", [this] { Work(); }));
  }
  exit_flush_ = std::make_unique<ExitFlush>(
      client_->options().logger, "operations of a bulk writer", [this] { return under_way_ != 0; },
      [this] { return reported_ ? 0 : unconfirmed_.load(); });
}

BulkWriter::~BulkWriter() {
  if (guard_->IsInherited()) {
    Abandon(&changed_, &queue_, &keys_under_way_, &broken_, &refusals_, &threads_);
    return;
  }
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    ending_ = true;
  }
  changed_.notify_all();
  for (std::thread& thread : threads_) thread.join();
  if (unconfirmed_ == 0 || reported_) return;
  client_->options().logger.Write(ClientLogger::Severity::kWarning,
                                  absl::StrCat("a bulk writer has given up ", unconfirmed_.load(),
                                               " operations; call Finish to send them"));
}

absl::Status BulkWriter::Add(kv::v1::BatchOperation operation, uint64_t tag) {
  CHECK(operation.has_set() || operation.has_delete_());
  if (guard_->IsInherited()) return guard_->Check();
  const size_t bytes = operation.ByteSizeLong();
  const auto known = places_.find(KeyOfWrite(operation));
  if (known != places_.end()) {
    // Operations of a batch have no order: the last one of a key stands for all.
    filling_.bytes += bytes;
    filling_.bytes -= filling_.operations[known->second].ByteSizeLong();
    filling_.operations[known->second] = std::move(operation);
    filling_.tags[known->second] = tag;
    return absl::OkStatus();
  }
  if (filling_.operations.size() == options_.operations_max ||
      (!filling_.operations.empty() && filling_.bytes + bytes > options_.bytes_max)) {
    const absl::Status sent = Send();
    if (!sent.ok()) return sent;
  }
  places_[KeyOfWrite(operation)] = filling_.operations.size();
  filling_.operations.push_back(std::move(operation));
  filling_.tags.push_back(tag);
  ++unconfirmed_;
  filling_.bytes += bytes;
  return absl::OkStatus();
}

bool BulkWriter::MayBegin(const Batch& batch) const {
  if (under_way_ >= options_.under_way_max) return false;
  return std::none_of(
      batch.operations.begin(), batch.operations.end(),
      [this](const auto& operation) { return keys_under_way_.count(HashOf(operation)) != 0; });
}

absl::Status BulkWriter::Send() {
  std::unique_lock<std::mutex> lock(mutex_);
  changed_.wait(lock, [this] { return !broken_.ok() || MayBegin(filling_); });
  reported_ = !broken_.ok();
  if (reported_) return broken_;
  for (const auto& operation : filling_.operations) keys_under_way_.insert(HashOf(operation));
  ++under_way_;
  queue_.push_back(std::move(filling_));
  filling_ = Batch();
  places_.clear();
  changed_.notify_all();
  return absl::OkStatus();
}

absl::Status BulkWriter::Finish() {
  if (guard_->IsInherited()) return guard_->Check();
  if (!filling_.operations.empty()) {
    const absl::Status sent = Send();
    if (!sent.ok()) return sent;
  }
  std::unique_lock<std::mutex> lock(mutex_);
  changed_.wait(lock, [this] { return under_way_ == 0; });
  reported_ = !broken_.ok();
  return broken_;
}

void BulkWriter::Work() {
  std::unique_lock<std::mutex> lock(mutex_);
  while (true) {
    changed_.wait(lock, [this] { return ending_ || !queue_.empty(); });
    if (queue_.empty()) return;
    Batch batch = std::move(queue_.front());
    queue_.pop_front();
    std::vector<size_t> keys;
    for (const auto& operation : batch.operations) keys.push_back(HashOf(operation));
    lock.unlock();
    Write(std::move(batch));
    lock.lock();
    for (const size_t key : keys) keys_under_way_.erase(key);
    --under_way_;
    changed_.notify_all();
  }
}

void BulkWriter::Write(Batch batch) {
  const Clock::time_point begun = Clock::now();
  // The id of a request that may still be executed. Sent again it stays that request: another one
  // could be overtaken by it, and by what is written to its keys later.
  type::v1::RequestId open;
  for (uint32_t failures = 0; !batch.operations.empty(); ++failures) {
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      if (!broken_.ok()) return;
    }
    kv::v1::BatchRequest request;
    request.set_collection(options_.collection);
    if (options_.waits_for_quorum) request.set_durability(type::v1::DURABILITY_QUORUM);
    for (const auto& operation : batch.operations) *request.add_operations() = operation;
    const absl::StatusOr<kv::v1::BatchResponse> response =
        client_->Batch(std::move(request), &open);
    const bool whole = open.client_id() != 0;
    const absl::Status status =
        response.ok() ? TakeResults(*response, whole, &batch) : response.status();
    if (status.ok()) continue;
    if (BreaksARule(status)) return Divide(std::move(batch), status);
    if (!WaitAfter(status, begun, failures)) return;
  }
}

absl::Status BulkWriter::TakeResults(const kv::v1::BatchResponse& response, bool whole,
                                     Batch* batch) {
  if (response.results_size() != static_cast<int>(batch->operations.size())) {
    return OutcomeUnknownError("the answer to a batch has another number of results");
  }
  if (whole) {
    for (const kv::v1::BatchResult& result : response.results()) {
      const absl::Status status = result.has_error() ? StatusOf(result.error()) : absl::OkStatus();
      if (OutcomeIsUnknown(status)) return status;
    }
  }
  Batch rest;
  absl::Status first;
  const std::lock_guard<std::mutex> lock(mutex_);
  for (size_t i = 0; i < batch->operations.size(); ++i) {
    const kv::v1::BatchResult& result = response.results(static_cast<int>(i));
    if (!result.has_error()) {
      ++done_;
      if (result.has_delete_() && result.delete_().found()) ++removed_;
      last_done_ = Clock::now();
      continue;
    }
    const absl::Status status = StatusOf(result.error());
    if (BreaksARule(status)) {
      refusals_.push_back({batch->tags[i], status});
      continue;
    }
    if (first.ok()) first = status;
    rest.operations.push_back(std::move(batch->operations[i]));
    rest.tags.push_back(batch->tags[i]);
  }
  unconfirmed_ -= batch->operations.size() - rest.operations.size();
  *batch = std::move(rest);
  return first;
}

void BulkWriter::Divide(Batch batch, const absl::Status& status) {
  if (batch.operations.size() == 1) {
    const std::lock_guard<std::mutex> lock(mutex_);
    refusals_.push_back({batch.tags.front(), status});
    --unconfirmed_;
    return;
  }
  const auto half = static_cast<ptrdiff_t>(batch.operations.size() / 2);
  Batch second;
  second.operations.assign(batch.operations.begin() + half, batch.operations.end());
  second.tags.assign(batch.tags.begin() + half, batch.tags.end());
  batch.operations.resize(static_cast<size_t>(half));
  batch.tags.resize(static_cast<size_t>(half));
  Write(std::move(batch));
  Write(std::move(second));
}

bool BulkWriter::WaitAfter(const absl::Status& status, Clock::time_point begun, uint32_t failures) {
  std::unique_lock<std::mutex> lock(mutex_);
  // Where no node was ever reached, the addresses are wrong.
  const bool nowhere = done_ == 0 && ReasonOf(status) == v1::ERROR_REASON_STORE_UNREACHABLE;
  const Clock::duration silence = Clock::now() - std::max(last_done_, begun);
  if (!MayPass(status) || ExceedsTheQuota(status) || nowhere || silence >= options_.patience) {
    if (broken_.ok()) broken_ = status;
    changed_.notify_all();
    return false;
  }
  const auto wait = std::min(kWaitMax, kWaitMin * (1 << std::min(failures, 6u)));
  return !changed_.wait_for(lock, wait, [this] { return !broken_.ok(); });
}

std::vector<BulkWriter::Refusal> BulkWriter::TakeRefusals() {
  const std::lock_guard<std::mutex> lock(mutex_);
  return std::exchange(refusals_, {});
}

uint64_t BulkWriter::done() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return done_;
}

uint64_t BulkWriter::removed() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return removed_;
}

}  // namespace rasputin::client
