// See transfer_pool.h.

#include "client/cli/commands/collections/transfer_pool.h"

#include <pthread.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/text/amounts.h"
#include "client/cli/context/interrupt.h"
#include "client/status.h"

namespace rasputin::client {
namespace {

constexpr size_t kQueuedTransfersMax = 16384;
// A large transfer has about 8 MiB under way. Two of them fill a link, and more would meet
// timeouts.
constexpr uint64_t kTransferWeightMax = 8 << 20;
constexpr uint64_t kPoolWeightMax = 2 * kTransferWeightMax;
// If the cluster refuses this many transfers before any succeeds, the command itself is wrong.
constexpr uint64_t kFirstRefusalsMax = 16;
constexpr size_t kFailuresInJsonMax = 1000;
constexpr const char* kTransferWords[] = {"sent", "received", "removed"};

uint64_t WeightOf(const TransferPool::Transfer& transfer) {
  return std::min(transfer.bytes, kTransferWeightMax);
}

// An outage outweighs a refusal, because a script should then try again.
int GravityOf(ExitCode code) { return code == kNotReached ? 2 * kRefused + 1 : 2 * code; }

}  // namespace

TransferResult TransferResult::Unchanged() {
  TransferResult result;
  result.is_unchanged = true;
  return result;
}

TransferResult TransferResult::Failed(const absl::Status& error, ExitCode code) {
  return {code, std::string(error.message())};
}

TransferResult TransferResult::FailedInCluster(const absl::Status& error, bool mutation) {
  TransferResult result{ExitCodeOf(error, mutation), ExplainError(error, mutation)};
  result.is_from_cluster = true;
  result.is_overloaded = ReasonOf(error) == v1::ERROR_REASON_OVERLOADED;
  result.stops = result.code != kRefused || absl::IsNotFound(error) ||
                 absl::IsUnauthenticated(error) || absl::IsResourceExhausted(error);
  return result;
}

TransferPool::TransferPool(const Context& context, Kind kind, size_t parallel)
    : context_(context),
      kind_(kind),
      parallel_(parallel),
      dry_run_(context.line.Has("dry-run")),
      progress_(context, kind == kRemove ? "objects removed" : kTransferWords[kind],
                kind == kRemove ? Progress::kItems : Progress::kBytes) {}

void TransferPool::Add(Transfer transfer) {
  std::unique_lock<std::mutex> lock(mutex_);
  if (dry_run_) {
    Count(transfer.source, transfer.bytes, {});
    if (context_.json) return;
    std::ostream& out = *context_.streams.out;
    out << Show(transfer.source, kind_ != kPut && context_.hex());
    if (kind_ != kRemove) out << '\t' << Show(transfer.target, kind_ == kPut && context_.hex());
    stopped_ = !(out << '\n').good();
    return;
  }
  room_.wait(lock, [this] { return stopped_ || queue_.size() < kQueuedTransfersMax; });
  if (stopped_) return;
  total_ += kind_ == kRemove ? 1 : transfer.bytes;
  queue_.push_back(std::move(transfer));
  if (threads_.size() < parallel_) threads_.emplace_back(&TransferPool::Work, this);
  work_.notify_one();
}

void TransferPool::Report(const std::string& source, const TransferResult& result) {
  const std::lock_guard<std::mutex> lock(mutex_);
  Count(source, 0, result);
}

bool TransferPool::stopped() {
  const std::lock_guard<std::mutex> lock(mutex_);
  return stopped_ || Interrupt::signal() != 0;
}

bool TransferPool::MayStart() const {
  return !queue_.empty() && under_way_ < under_way_max_ &&
         weight_under_way_ + WeightOf(queue_.front()) <= kPoolWeightMax;
}

void TransferPool::Work() {
  pthread_setname_np(pthread_self(), "transfer");
  std::unique_lock<std::mutex> lock(mutex_);
  while (true) {
    work_.wait(lock, [this] { return stopped_ || MayStart() || (all_added_ && queue_.empty()); });
    if (Interrupt::signal() != 0) stopped_ = true;
    if (stopped_ || queue_.empty()) break;
    Transfer transfer = std::move(queue_.front());
    queue_.pop_front();
    weight_under_way_ += WeightOf(transfer);
    ++under_way_;
    const size_t allowed = under_way_max_;
    room_.notify_one();
    if (MayStart()) work_.notify_one();
    lock.unlock();
    uint64_t passed = 0;
    const TransferResult result = transfer.run([&](uint64_t bytes) {
      const std::lock_guard<std::mutex> again(mutex_);
      bytes = std::min(bytes, transfer.bytes);
      passed_ += bytes - std::exchange(passed, bytes);
      ShowProgress();
    });
    lock.lock();
    weight_under_way_ -= WeightOf(transfer);
    --under_way_;
    if (result.is_overloaded && allowed > 1) {
      under_way_max_ = std::min(under_way_max_, allowed / 2);
      passed_ -= passed;
      queue_.push_front(std::move(transfer));
      continue;
    }
    passed_ += kind_ == kRemove ? 1 : transfer.bytes - passed;
    if (result.code == kDone || Interrupt::signal() == 0)
      Count(transfer.source, transfer.bytes, result);
    ShowProgress();
  }
  work_.notify_all();
  room_.notify_all();
}

void TransferPool::ShowProgress() { progress_.Show(passed_, all_added_ ? total_ : 0); }

void TransferPool::Count(const std::string& source, uint64_t bytes, const TransferResult& result) {
  if (result.code == kDone) {
    ++(result.is_unchanged ? unchanged_ : done_);
    if (!result.is_unchanged) done_bytes_ += bytes;
    return;
  }
  ++failed_;
  if (GravityOf(result.code) > GravityOf(code_)) code_ = result.code;
  context_.Note(
      absl::StrCat("'", Show(source, kind_ != kPut && context_.hex()), "': ", result.why));
  if (failures_.size() < kFailuresInJsonMax) {
    Json& failure = failures_.emplace_back();
    SetBytes(&failure, "source", source);
    failure["error"] = result.why;
  }
  refused_ += result.is_from_cluster ? 1 : 0;
  if (!result.stops && (refused_ < kFirstRefusalsMax || done_ + unchanged_ != 0)) return;
  stopped_ = true;
  work_.notify_all();
}

void TransferPool::Join() {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    all_added_ = true;
    ShowProgress();
  }
  work_.notify_all();
  for (std::thread& thread : threads_) thread.join();
  threads_.clear();
}

int TransferPool::Finish() {
  Join();
  progress_.End();
  const bool is_cut_short = stopped();
  std::string line =
      absl::StrCat(Counted(done_, "object"), dry_run_ ? " to be " : " ", kTransferWords[kind_]);
  if (kind_ != kRemove)
    absl::StrAppend(&line, " (", api::SizeText(static_cast<double>(done_bytes_)), ")");
  if (unchanged_ != 0) absl::StrAppend(&line, ", ", unchanged_, " unchanged");
  if (failed_ != 0) absl::StrAppend(&line, ", ", failed_, " failed");
  Json json = {{kTransferWords[kind_], done_}};
  if (kind_ != kRemove) json.update({{"bytes", done_bytes_}, {"unchanged", unchanged_}});
  json.update({{"failed", failed_}, {"complete", !is_cut_short && failed_ == 0}});
  json["failures"] = failures_;
  if (dry_run_) json["dry_run"] = true;
  context_.Write(json, line + "\n");
  if (!is_cut_short) return code_;
  context_.Note("the command has stopped early; run it again to go on");
  return code_ == kDone ? kRefused : code_;
}

}  // namespace rasputin::client
