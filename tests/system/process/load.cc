// See load.h.

#include "tests/system/process/load.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <future>
#include <random>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/status.h"

namespace rasputin::process {

using linearizability::Kind;
using linearizability::Operation;
using linearizability::Result;

namespace {

constexpr int kBurstOperations = 48;
// The pause keeps the history small enough to be checked.
constexpr std::chrono::milliseconds kBurstPause(40);

// Starts an operation of the pipeline and waits for its result alone.
template <typename Request, typename Response>
absl::StatusOr<Response> Await(
    client::Pipeline* pipeline,
    void (client::Pipeline::*start)(Request, client::Pipeline::Callback<Response>),
    const Request& request) {
  const auto promise = std::make_shared<std::promise<absl::StatusOr<Response>>>();
  auto result = promise->get_future();
  (pipeline->*start)(request, [promise](const auto& response) { promise->set_value(response); });
  return result.get();
}

client::ClientOptions ClientOptionsOf(const LoadOptions& load) {
  client::ClientOptions options;
  options.endpoints = load.endpoints;
  options.certs_dir = load.certs_dir;
  return options;
}

}  // namespace

int64_t Load::NowNs() {
  return std::chrono::duration_cast<std::chrono::nanoseconds>(
             std::chrono::steady_clock::now().time_since_epoch())
      .count();
}

Load::Load(const LoadOptions& options)
    : options_(options),
      client_(ClientOptionsOf(options)),
      tallies_(static_cast<size_t>(options.counters)) {
  if (options.pipeline) {
    client::PipelineOptions window;
    window.deadline = client_.options().deadline;
    window.unordered = true;  // The workers race for their keys, also after unknown outcomes.
    pipeline_ = std::make_unique<client::Pipeline>(ClientOptionsOf(options), window);
  }
}

Load::~Load() {
  if (!threads_.empty()) Stop();
}

void Load::Start() {
  stop_ = false;
  for (int i = 0; i < options_.workers; ++i) {
    threads_.emplace_back([this, i] { Work(static_cast<uint64_t>(i)); });
  }
  if (options_.pipeline) threads_.emplace_back([this] { SendBursts(); });
}

void Load::Stop() {
  stop_ = true;
  for (std::thread& thread : threads_) thread.join();
  threads_.clear();
}

void Load::Work(uint64_t process) {
  std::mt19937_64 random(options_.seed * 1000 + process);
  std::uniform_int_distribution<int> pick(0, options_.counters - 1);
  while (!stop_) Increment(process, pick(random));
}

void Load::SendBursts() {
  std::mt19937_64 random(options_.seed);
  while (!stop_) {
    for (int i = 0; i < kBurstOperations; ++i) {
      Operation operation;
      operation.process = static_cast<uint64_t>(options_.workers + i);
      operation.key = absl::StrCat(Key(i % options_.counters), "/", random() % 4);
      if (random() % 2 == 0) {
        operation.kind = Kind::kSet;
        operation.value = absl::StrCat(NowNs(), "-", i);
      }
      StartInBurst(std::move(operation));
    }
    pipeline_->Flush();
    std::this_thread::sleep_for(kBurstPause);
  }
}

void Load::StartInBurst(Operation operation) {
  const auto record = [this](Operation ended, const absl::Status& status) {
    if (!status.ok()) {
      LOG(WARNING) << "an operation of a burst failed: " << status;
      ++failed_;
      if (ended.kind == Kind::kGet) return;
    }
    if (!client::OutcomeIsUnknown(status)) {
      ended.returned_ns = NowNs();
      ended.result = status.ok() ? Result::kOk : Result::kNotExecuted;
    }
    Record(std::move(ended));
  };
  operation.called_ns = NowNs();
  if (operation.kind == Kind::kSet) {
    kv::v1::SetRequest write;
    write.set_key(operation.key);
    write.set_value(operation.value);
    return pipeline_->Set(write, [record, operation](const auto& set) mutable {
      if (set.ok()) operation.version = set->version();
      record(operation, set.status());
    });
  }
  kv::v1::GetRequest read;
  read.set_key(operation.key);
  pipeline_->Get(read, [record, operation](const auto& got) mutable {
    if (got.ok() && got->found()) {
      operation.observed = got->value();
      operation.version = got->version();
    }
    record(operation, got.status());
  });
}

void Load::Record(Operation operation) {
  const std::lock_guard<std::mutex> lock(mutex_);
  history_.push_back(std::move(operation));
}

void Load::Increment(uint64_t process, int counter) {
  const bool pipelined = options_.pipeline && process % 2 == 1;
  Operation get;
  get.process = process;
  get.kind = Kind::kGet;
  get.key = Key(counter);
  get.called_ns = NowNs();
  kv::v1::GetRequest read;
  read.set_key(get.key);
  const auto current =
      pipelined ? Await(pipeline_.get(), &client::Pipeline::Get, read) : client_.Get(read);
  if (!current.ok()) {  // A read without an answer says nothing.
    LOG(WARNING) << "read failed: " << current.status();
    ++failed_;
    return;
  }
  get.returned_ns = NowNs();
  get.result = Result::kOk;
  if (current->found()) get.observed = current->value();
  get.version = current->version();
  Record(get);

  const uint64_t value = current->found() ? std::stoull(current->value()) : 0;
  kv::v1::CasRequest write;
  write.set_key(get.key);
  write.set_value(std::to_string(value + 1));
  if (current->found()) {
    write.set_expected_value(current->value());
  } else {
    write.set_expected_absent(true);
  }
  Operation cas;
  cas.process = process;
  cas.kind = Kind::kCas;
  cas.key = get.key;
  cas.value = write.value();
  cas.expected = get.observed;
  cas.called_ns = NowNs();
  const auto swapped =
      pipelined ? Await(pipeline_.get(), &client::Pipeline::Cas, write) : client_.Cas(write);
  const int64_t returned = NowNs();
  if (!swapped.ok()) ++failed_;
  const std::lock_guard<std::mutex> lock(mutex_);
  CounterTally& tally = tallies_[static_cast<size_t>(counter)];
  if (swapped.ok()) {
    cas.returned_ns = returned;
    cas.result = Result::kOk;
    cas.swapped = swapped->success();
    if (swapped->found()) cas.observed = swapped->value();
    if (swapped->success()) {
      ++tally.acknowledged;
      ++acknowledged_;
      write_times_.push_back(returned);
    }
  } else if (client::OutcomeIsUnknown(swapped.status())) {
    LOG(WARNING) << "outcome unknown: " << swapped.status();
    ++tally.unknown;
  } else {
    LOG(WARNING) << "not executed: " << swapped.status();
    cas.returned_ns = returned;
    cas.result = Result::kNotExecuted;
  }
  history_.push_back(std::move(cas));
}

void Load::AwaitWrites(uint64_t more, std::chrono::seconds at_most,
                       const std::function<void()>& meanwhile) const {
  const auto end = std::chrono::steady_clock::now() + at_most;
  for (const uint64_t target = acknowledged_ + more; acknowledged_ < target;) {
    CHECK(std::chrono::steady_clock::now() < end)
        << "not " << more << " writes in " << at_most.count() << " s; servers' logs are in the "
        << "folders of the cluster";
    if (meanwhile != nullptr) meanwhile();
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  }
}

std::vector<int64_t> Load::WriteTimes() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  std::vector<int64_t> times = write_times_;
  std::sort(times.begin(), times.end());
  return times;
}

CounterVerdict Load::JudgeCounters() {
  CounterVerdict verdict;
  for (size_t i = 0; i < tallies_.size(); ++i) {
    const CounterTally& tally = tallies_[i];
    const uint64_t value = ReadCounter(static_cast<int>(i));
    const bool lost = value < tally.acknowledged;
    const bool doubled = value > tally.acknowledged + tally.unknown;
    verdict.acknowledged += tally.acknowledged;
    verdict.unknown += tally.unknown;
    verdict.lost += lost ? 1 : 0;
    verdict.doubled += doubled ? 1 : 0;
    if (!lost && !doubled) continue;
    absl::StrAppend(&verdict.explanation, "counter ", i, " is ", value, " after ",
                    tally.acknowledged, " acknowledged and ", tally.unknown, " unknown\n");
  }
  return verdict;
}

uint64_t Load::ReadCounter(int counter) {
  kv::v1::GetRequest request;
  request.set_key(Key(counter));
  for (int attempt = 1;; ++attempt) {
    const auto response = client_.Get(request);
    if (response.ok()) return response->found() ? std::stoull(response->value()) : 0;
    LOG(WARNING) << "final read of " << request.key() << ": " << response.status();
    CHECK_LT(attempt, 6) << "the counter could not be read within 60 s";
  }
}

}  // namespace rasputin::process
