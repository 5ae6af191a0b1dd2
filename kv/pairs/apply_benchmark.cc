// Measures what applying and reading cost on the RocksDB engine, with uniformly chosen keys.
//
// The column CPU counts all threads, so it includes flushes and compactions. Run it with `bazel run
// -c opt //kv/pairs:apply_benchmark`.

#include <benchmark/benchmark.h>
#include <glog/logging.h>
#include <stdlib.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <memory>
#include <string>

#include "kv/engine/rocks_engine.h"
#include "kv/format/command.h"
#include "kv/format/key.h"
#include "kv/format/wire.h"
#include "kv/pairs/fields.h"
#include "kv/pairs/state_machine.h"
#include "kv/range_state/range_rows.h"

namespace rasputin::kv {
namespace {

constexpr RangeScope kScope{2, 10};
constexpr uint64_t kNowMs = 1'700'000'000'000;
// These are the defaults of rasputind.
constexpr uint64_t kFlushBytes = 32 << 20;
constexpr uint64_t kCacheBytes = 128 << 20;

// An engine in a temporary directory, and the requests that a benchmark gives to it.
class Bench {
 public:
  explicit Bench(const benchmark::State& state)
      : keys_(state.range(0)), value_bytes_(state.range(1)), noise_(2 << 20, '\0') {
    for (char& byte : noise_) byte = static_cast<char>(Draw());
    CHECK(mkdtemp(path_.data()) != nullptr);
    RocksOptions options;
    options.path = path_;
    options.block_cache_bytes = kCacheBytes;
    options.flush_on_close = false;
    engine_ = OpenRocksEngine(options).value();
    edits_ = std::make_unique<IndexedBatch>(engine_.get());
  }
  ~Bench() {
    engine_.reset();
    std::filesystem::remove_all(path_);
  }

  const Engine& engine() const { return *engine_; }
  std::string AnyKey() { return std::to_string(100'000'000'000'000 + Draw() % keys_); }

  // Returns an encoded BatchRequest whose values do not compress.
  absl::Cord Request(int64_t sets) {
    request_.clear();
    for (int64_t i = 0; i < sets; ++i) {
      const std::string key = AnyKey();
      const uint64_t size = 2 + key.size() + 1 + VarintSize(value_bytes_) + value_bytes_;
      AppendBytesHeader(4, 1 + VarintSize(size) + size, &request_);
      AppendBytesHeader(2, size, &request_);
      AppendBytesField(2, key, &request_);
      AppendBytesField(4, {&noise_[Draw() % (1 << 20)], value_bytes_}, &request_);
    }
    return absl::Cord(request_);
  }

  // Applies and commits one command, and starts flushes as the store does.
  void Write(int64_t sets, bool with_id) {
    Command command;
    command.operation = Operation::kBatch;
    command.version = (kNowMs << 16) + ++index_;
    command.body = Request(sets);
    if (with_id) command.session = RequestId{index_ % 4 + 1, index_ / 4 * sets + 1, 0, kNowMs};
    CHECK(Apply(kScope, command, edits_.get()).value().code == OutcomeCode::kOk);
    WriteAppliedState(kScope.range_id, {index_, 1, command.version}, edits_.get());
    absl::Status status;
    while (absl::IsResourceExhausted(status = edits_->Commit())) usleep(10'000);
    CHECK(status.ok()) << status;
    if (engine_->BytesAwaitingFlush() > kFlushBytes) CHECK(engine_->StartFlush().ok());
  }

  // Writes so that most keys exist, some in tables and some in the memtable.
  void Load(uint64_t unflushed_commands) {
    const uint64_t commands = std::max<uint64_t>(keys_, 400'000) / 256 + unflushed_commands;
    for (uint64_t i = 0; i < commands; ++i) {
      Write(256, false);
      if (i + unflushed_commands == commands) CHECK(engine_->StartFlush().ok());
    }
    sleep(2);  // Flushes and compactions should not count as the cost of reads.
  }

 private:
  uint64_t Draw() { return (seed_ = seed_ * 6364136223846793005u + 1442695040888963407u) >> 32; }

  const uint64_t keys_;
  const uint64_t value_bytes_;
  std::string noise_;
  std::string request_;
  std::string path_ = "/tmp/apply_benchmark_XXXXXX";
  std::unique_ptr<Engine> engine_;
  std::unique_ptr<IndexedBatch> edits_;
  uint64_t seed_ = 1;
  uint64_t index_ = 0;
};

// The result includes building the requests.
void Sets(benchmark::State& state) {
  Bench bench(state);
  while (state.KeepRunningBatch(state.range(2))) bench.Write(state.range(2), state.range(3) != 0);
}

void EngineGets(benchmark::State& state) {
  Bench bench(state);
  bench.Load(100);
  const auto get = [&] {
    return bench.engine().Get(DataKey(kScope.collection_id, bench.AnyKey()));
  };
  for (int64_t i = 0; i < state.max_iterations; ++i) CHECK(get().ok());  // This warms the caches.
  for (auto _ : state) CHECK(get().ok());
}

// Every twentieth scan is followed by a set, as in YCSB E.
void Scans(benchmark::State& state) {
  Bench bench(state);
  bench.Load(state.range(3));
  int scans = 0;
  for (auto _ : state) {
    std::string request;
    AppendBytesField(2, bench.AnyKey(), &request);
    AppendNumberField(5, state.range(2), &request);
    CHECK(ScanPage(kScope, "", "", absl::Cord(request), bench.engine()).ok());
    if (++scans % 20 == 0) bench.Write(1, false);
  }
}

void FieldsAndCount(benchmark::State& state) {
  const absl::Cord request = Bench(state).Request(256);
  while (state.KeepRunningBatch(256)) {
    CHECK_EQ(ReadFields(Operation::kBatch, request)->operations,
             CountOperations(request).operations);
  }
}

void OfSets(benchmark::internal::Benchmark* run) {
  run->ArgNames({"keys", "bytes", "batch", "id"})->MeasureProcessCPUTime();
}

BENCHMARK(Sets)
    ->Apply(OfSets)
    ->Args({100'000, 256, 256, 0})
    ->Args({100'000, 256, 256, 1})
    ->Args({100'000, 256, 1, 1})
    ->Args({100'000, 16, 256, 1})
    ->Args({1'000'000'000, 256, 256, 1})
    ->Iterations(3'000'000);
BENCHMARK(Sets)->Apply(OfSets)->Args({1000, 1 << 20, 1, 1})->Iterations(1000);
BENCHMARK(EngineGets)->ArgNames({"keys", "bytes"})->Args({100'000, 256})->Iterations(600'000);
BENCHMARK(EngineGets)->ArgNames({"keys", "bytes"})->Args({1'500'000, 256})->Iterations(150'000);
BENCHMARK(Scans)
    ->ArgNames({"keys", "bytes", "rows", "unflushed"})
    ->Args({100'000, 256, 1, 100})
    ->Args({100'000, 256, 50, 100})
    ->Args({100'000, 256, 50, 1000})
    ->Iterations(20'000);
BENCHMARK(FieldsAndCount)->ArgNames({"keys", "bytes"})->Args({100'000, 256})->Iterations(1'000'000);

}  // namespace
}  // namespace rasputin::kv

BENCHMARK_MAIN();
