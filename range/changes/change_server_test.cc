// Tests reads of changes and watches against real rows, windows and locks.

#include "range/changes/change_server.h"

#include <glog/logging.h>
#include <gtest/gtest.h>

#include <chrono>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "kv/changes/change.h"
#include "kv/collection_type.h"
#include "kv/engine/indexed_batch.h"
#include "kv/engine/testing/memory_engine.h"
#include "kv/format/item_key.h"
#include "kv/history/close.h"
#include "kv/history/row_writer.h"
#include "kv/history/window.h"
#include "kv/locks/lock_table.h"
#include "range/changes/interval_map.h"
#include "rasputin/change/v1/change.pb.h"
#include "rasputin/storage/v1/changes.pb.h"
#include "rasputin/storage/v1/history.pb.h"

namespace rasputin::range {
namespace {

using kv::ChangePosition;
using std::chrono::milliseconds;
using storage::v1::ChangesResult;
using storage::v1::WatchResult;
using Texts = std::vector<std::string>;

constexpr uint64_t kMs = 1 << 16;
constexpr char kDeleted[] = "deleted";

struct Call final : Completion {
  void Done(Response answer) override { response = std::move(answer); }
  bool done() const { return response.has_value(); }
  template <typename Result>
  Result As() const {
    CHECK(response.value().outcome == Outcome::kOk) << response->message;
    Result result;
    CHECK(result.ParseFromString(std::string(response->body)));
    return result;
  }
  // Shows each change as "key@version=value", followed by what else it says.
  Texts Changes() const {
    change::v1::SubscribeResponse decoded;
    CHECK(decoded.ParseFromString(As<ChangesResult>().changes()));
    Texts texts;
    for (const auto& one : decoded.changes()) {
      texts.push_back(
          absl::StrCat(one.key(), "@", one.version(), "=", one.deleted() ? kDeleted : one.value()));
      if (one.expired()) texts.back() += " expired";
      if (one.transaction() != 0) texts.back() += " in a transaction";
      if (one.has_previous()) texts.back() += " after " + one.previous().value();
    }
    return texts;
  }

  std::optional<Response> response;
};

struct FakeReplica final : ChangeSource {
  const kv::RangeScope& scope() const override { return state; }
  void SetChangeSink(kv::ChangeSink* sink) override { state.changes = sink; }
  Response RefuseUnreadable(const kv::ValueWatch&) override {
    ADD_FAILURE() << "this engine separates no values";
    return {};
  }
  std::optional<Response> RefuseChanges(const consensus::ClockReading&, const Request&,
                                        bool) override {
    return std::nullopt;
  }
  StoreId LeaderStore() const override { return StoreId(1); }

  kv::RangeScope state;
};

// One range with the floor 10. Each command has the next version.
struct Bench {
  explicit Bench(const ChangeOptions& options = {})
      : server(options, &engine,
               [](Completion* call, Response answer) { call->Done(std::move(answer)); }) {
    scope.range_id = scope.collection_id = 2;
    scope.floor = 10;
    scope.window = &window;
    scope.locks = &locks;
    scope.removal_version = &removal;
  }

  void Applied() {
    ++scope.floor;
    CHECK(batch.Commit().ok());
    server.OnApplied(&replica);
  }
  void Hold(uint64_t from) {
    storage::v1::CloseCommand close;
    close.mutable_hold()->set_holder(1);
    close.mutable_hold()->set_from(from);
    close.mutable_hold()->set_duration_ms(1000);
    close.set_indexes(indexes);
    Close(close);
  }
  void Close(const storage::v1::CloseCommand& close) {
    kv::Command command;
    command.version = scope.floor + 1;
    command.body = close.SerializeAsString();
    CHECK(kv::ApplyClose(scope, command, &batch).ok());
    Applied();
  }
  // Applies one command. With a version in the header, it stands for a resolve.
  void Write(const std::map<std::string, std::string>& rows, kv::RowHeader header = {},
             uint64_t attempt = 0) {
    if (header.version == 0) header.version = scope.floor + 1;
    auto writer = std::make_unique<kv::RowWriter>(scope, scope.floor + 1, &batch, attempt);
    for (const auto& [key, value] : rows) {
      if (value != kDeleted) {
        CHECK(writer->Put(key, header, value).ok());
      } else if (!writer->Delete(key, header.version).value().has_value()) {
        continue;
      }
      written[{header.version, key}] = absl::StrCat(key, "@", header.version, "=", value);
    }
    writer.reset();
    Applied();
  }
  void Set(const std::string& key, const std::string& value, kv::RowHeader header = {}) {
    Write({std::pair(key, value)}, header);
  }
  void Lock(const std::string& key) {
    kv::Lock lock;
    lock.attempt = {1, 1};
    lock.version = scope.floor + 1;
    lock.key = lock.row_key = key;
    locks.Add(lock);
    Applied();
  }

  void Run(consensus::Duration later = {}) {
    now.boot += later;
    clock += later / milliseconds(1) * kMs;
    while (server.NextDeadline() <= now.boot) CHECK(server.Run(now, clock, stalled).ok());
  }
  const Call& Submit(kv::Operation operation, const std::string& body) {
    Request request;
    request.operation = operation;
    request.body = body;
    request.completion = &calls.emplace_back();
    server.Submit(now, asked, request);
    CHECK(server.Run(now, clock, stalled).ok());
    return calls.back();
  }
  const Call& Read(const ChangePosition& from, const std::string& start = "",
                   const std::string& end = "") {
    storage::v1::ChangesRead read;
    read.set_start(start);
    read.set_end(end);
    read.set_from_version(from.version);
    read.set_from_key(from.key);
    read.set_bytes_wanted(100);
    read.set_previous(previous);
    read.set_wait_us(300'000);
    return Submit(kv::Operation::kChanges, read.SerializeAsString());
  }
  const Call& Watch(uint64_t after, const std::string& key, const std::string& end = "") {
    storage::v1::WatchRead read;
    read.set_start(key);
    read.set_end(end.empty() ? key + '\0' : end);
    read.set_after(after);
    read.set_wait_us(300'000);
    return Submit(kv::Operation::kWatch, read.SerializeAsString());
  }
  const Call& Await(const Call& call) {
    Run();
    if (!call.done()) Run(kWaitMax);
    return call;
  }
  // Reads all changes above a version.
  Texts After(uint64_t version, const std::string& start = "", const std::string& end = "") {
    Texts all;
    for (auto next = ChangePosition::After(version); next.version <= asked->state.floor;) {
      const Call& call = Await(Read(next, start, end));
      for (const std::string& text : call.Changes()) all.push_back(text);
      const auto result = call.As<ChangesResult>();
      next = {result.next_version(), result.next_key()};
    }
    return all;
  }
  bool Changed(const Call& watch) { return Await(watch).As<WatchResult>().changed(); }

  kv::MemoryEngine engine;
  kv::IndexedBatch batch{&engine};
  kv::Window window;
  kv::LockTable locks;
  uint64_t removal = 0;
  FakeReplica replica;
  FakeReplica* asked = &replica;
  kv::RangeScope& scope = replica.state;
  ChangeServer server;
  consensus::ClockReading now;
  uint64_t clock = 0;
  bool stalled = false;
  bool indexes = false;   // Holds begin a change index.
  bool previous = false;  // Reads ask for previous values.
  std::deque<Call> calls;
  std::map<ChangePosition, std::string> written;
};

// Collects the changes of the keys from "b" to before "w".
struct Reader {
  void Step(Bench* bench) {
    if (call == nullptr) call = &bench->Read(next, "b", "w");
    if (!call->done()) return;
    for (const std::string& text : call->Changes()) seen.push_back(text);
    const auto result = std::exchange(call, nullptr)->As<ChangesResult>();
    next = {result.next_version(), result.next_key()};
  }
  void ExpectAll(Bench* bench) {
    for (; next.checkpoint() < bench->scope.floor; Step(bench)) {
      if (call != nullptr) bench->Await(*call);
    }
    Texts expected;
    for (const auto& [position, text] : bench->written) {
      if (position.key >= "b" && position.key < "w") expected.push_back(text);
    }
    EXPECT_EQ(seen, expected);
  }

  ChangePosition next = ChangePosition::After(10);
  const Call* call = nullptr;
  Texts seen;
};

TEST(Changes, ComeOnceAndInOrderWithAnyLimitsWhileWritesGoOn) {
  for (unsigned seed = 0; seed < 32; ++seed) {
    SCOPED_TRACE(seed);
    ChangeOptions options;
    options.ring_bytes = seed & 1 ? 500 : 5000;
    if (seed & 2) options.catch_up_bytes = 300;
    if (seed & 4) options.slice_rows = 1;
    if (seed & 8) options.answer_bytes_max = 20;
    Bench bench(options);
    bench.indexes = (seed & 16) != 0;
    bench.Hold(10);
    std::mt19937 random(seed);
    Reader readers[3];
    for (int step = 0; step < 200; ++step) {
      std::map<std::string, std::string> rows;
      for (auto count = random() % 4; count > 0; --count) {
        const std::string key =
            static_cast<char>('a' + random() % 24) + std::string(step % 2, '\0');
        rows[key] = random() % 3 == 0 ? kDeleted : absl::StrCat(step);
      }
      bench.Write(rows, {0, step % 7 == 0 ? bench.scope.floor + 9 : 0, 0});
      ASSERT_TRUE(bench.server.Run(bench.now, 0, false).ok());
      readers[0].Step(&bench);
      if (step > 60) readers[1 + random() % 2].Step(&bench);
      ASSERT_LE(bench.server.counters().ring_bytes, options.ring_bytes);
    }
    for (Reader& reader : readers) reader.ExpectAll(&bench);
    EXPECT_GT(bench.server.counters().ring_reads, 0u);
    EXPECT_GT(bench.server.counters().history_reads, 0u);
  }
}

TEST(Changes, CostTheSameEachHoweverManyAreCaughtUp) {
  ChangeOptions options;
  options.ring_bytes = 0;
  options.catch_up_bytes = 32 << 10;
  Bench bench(options);
  bench.Hold(10);
  for (int i = 0; i < 4000; ++i) bench.Set(absl::StrCat("k", i % 200), "v");
  Reader().ExpectAll(&bench);
  EXPECT_LT(bench.server.counters().rows_searched, 4000u * 12);
  EXPECT_LE(bench.server.counters().catch_up_bytes, options.catch_up_bytes);
  bench.Run(std::chrono::minutes(1));
  EXPECT_EQ(bench.server.counters().catch_up_bytes, 0u);
}

TEST(Changes, WaitBehindALockUntilItIsResolvedOrUndone) {
  for (const bool commits : {true, false}) {
    Bench bench;
    bench.Hold(10);
    const Call& early = bench.Read({12, ""});
    bench.Lock("y");
    bench.Set("x", "1");
    EXPECT_EQ(bench.Await(early).As<ChangesResult>().next_version(), 12u);
    EXPECT_EQ(bench.Read({12, ""}, "", "y").Changes(), Texts{"x@13=1"});
    const Call& call = bench.Read({12, ""});
    bench.locks.Take({1, 1});
    commits ? bench.Set("y", "2", {12, 0, 0}) : bench.Applied();
    bench.Run();
    EXPECT_EQ(call.Changes(), commits ? (Texts{"y@12=2", "x@13=1"}) : Texts{"x@13=1"});
  }
}

TEST(Changes, IncludeADeletionJustAboveTheHorizonAndRefuseWhatIsBelow) {
  ChangeOptions options;
  options.ring_bytes = 0;
  Bench bench(options);
  bench.Hold(10);
  bench.Set("x", "1");
  bench.Set("x", kDeleted);
  bench.Hold(12);
  EXPECT_EQ(bench.Read({13, ""}).Changes(), Texts{"x@13=deleted"});
  EXPECT_EQ(bench.Read({12, ""}).response.value().outcome, Outcome::kHistoryGone);
}

TEST(Changes, StayInMemoryAtASplitAndAreCompleteAfterAMerge) {
  Bench bench;
  bench.Hold(10);
  bench.Write({{"a", "1"}, {"x", "1"}});
  EXPECT_FALSE(bench.Changed(bench.Watch(12, "x")));
  bench.scope.end = "m";
  bench.Applied();
  FakeReplica child = bench.replica;
  child.state.range_id = 3;
  child.state.start = std::exchange(child.state.end, "");
  child.state.changes = nullptr;
  bench.server.OnSplit(RangeId(2), &child);
  const Call& left = bench.Read({12, ""});
  EXPECT_EQ(left.Changes(), Texts{"a@12=1"});
  EXPECT_EQ(left.As<ChangesResult>().range_end(), "m");
  bench.asked = &child;
  EXPECT_EQ(bench.Read({12, ""}, "m").Changes(), Texts{"x@12=1"});
  EXPECT_EQ(bench.server.counters().history_reads, 0u);

  const Call& waiting = bench.Read({14, ""}, "m");
  ASSERT_TRUE(kv::RowWriter(child.state, 14, &bench.batch).Put("x", {14, 0, 0}, "2").ok());
  bench.server.Forget(RangeId(3));
  EXPECT_EQ(waiting.response.value().outcome, Outcome::kNotLeader);
  bench.scope.end = "";
  bench.Applied();
  bench.asked = &bench.replica;
  EXPECT_EQ(bench.Read({13, ""}).Changes(), Texts{"x@14=2"});
  EXPECT_TRUE(bench.Changed(bench.Watch(12, "x")));
}

TEST(Changes, AreRefusedBeyondTheLimitAndWhileTheEngineIsStalled) {
  ChangeOptions options;
  options.waiting_bytes = 1;
  Bench bench(options);
  bench.Hold(10);
  bench.Set("x", "1");
  EXPECT_EQ(bench.Read({0, ""}).response.value().outcome, Outcome::kInvalidArgument);
  bench.stalled = true;
  const Call& first = bench.Read({11, ""});
  EXPECT_EQ(bench.Read({11, ""}).response.value().outcome, Outcome::kOverloaded);
  EXPECT_FALSE(first.done());
  EXPECT_EQ(bench.Await(first).response.value().outcome, Outcome::kOverloaded);
}

ChangeOptions WithRing(uint64_t bytes) {
  ChangeOptions options;
  options.ring_bytes = bytes;
  return options;
}

struct IndexedBench : Bench {
  explicit IndexedBench(uint64_t ring_bytes = 0) : Bench(WithRing(ring_bytes)) {
    indexes = true;
    Hold(10);
  }
  void Fill(const std::string& prefix, int keys) {
    for (int i = 0; i < keys; ++i) Set(absl::StrCat(prefix, i), "v");
  }
  uint64_t steps() const { return server.counters().rows_searched; }
};

TEST(ChangeIndex, MakesAResumeCostWhatHasChanged) {
  IndexedBench bench;
  bench.Fill("k", 5000);
  bench.Write({{"k17", kDeleted}, {"k4000", "2"}, {"new", "1"}});
  EXPECT_EQ(bench.After(5011), Texts({"k17@5012=deleted", "k4000@5012=2", "new@5012=1"}));
  EXPECT_LT(bench.steps(), 100u);
}

TEST(ChangeIndex, DoesNotMakeANarrowIntervalPayForABusyRange) {
  IndexedBench bench;
  bench.Fill("k", 5000);
  bench.Set("quiet", "1");
  EXPECT_EQ(bench.After(11, "q", "r"), Texts{"quiet@5012=1"});
  EXPECT_LT(bench.steps(), 600u);
}

TEST(ChangeIndex, GivesALongBacklogInSeveralSearches) {
  IndexedBench bench;
  bench.Fill("k", 12'000);
  const uint64_t first = bench.scope.floor;
  Texts expected;
  for (int i = 0; i < 3000; ++i) {
    const std::string key = absl::StrCat("k", i % 2000);
    bench.Write({{key, "2"}, {key + "+", "2"}, {key + "++", "2"}});
  }
  for (const auto& [position, text] : bench.written) {
    if (position.version > first) expected.push_back(text);
  }
  EXPECT_EQ(bench.After(first), expected);
  EXPECT_LT(bench.steps(), 20 * expected.size());
}

TEST(ChangeIndex, IsNotTrustedForVersionsBeforeItsBeginning) {
  Bench bench(WithRing(0));
  bench.Hold(10);
  bench.Set("a", "1");
  bench.indexes = true;
  bench.Hold(10);
  bench.Set("b", "1");
  EXPECT_EQ(bench.After(11), Texts({"a@12=1", "b@14=1"}));
}

TEST(ChangeIndex, IsNotTrustedAcrossASplitOrAMerge) {
  IndexedBench bench;
  bench.Write({{"a", "1"}, {"x", "1"}});
  bench.window.Split(3, bench.scope.floor, &bench.batch);
  bench.scope.end = "m";
  bench.Applied();
  kv::Window window;
  ASSERT_TRUE(window.Load(3, bench.engine).ok());
  FakeReplica child = bench.replica;
  child.state.range_id = 3;
  child.state.start = std::exchange(child.state.end, "");
  child.state.changes = nullptr;
  child.state.window = &window;
  ASSERT_TRUE(kv::RowWriter(child.state, 14, &bench.batch).Put("y", {14}, "1").ok());
  child.state.floor = 14;
  ASSERT_TRUE(bench.batch.Commit().ok());
  EXPECT_EQ(bench.After(11, "", "m"), Texts{"a@12=1"});
  bench.asked = &child;
  EXPECT_EQ(bench.After(11, "m"), Texts({"x@12=1", "y@14=1"}));
  EXPECT_EQ(bench.After(13, "m"), Texts{"y@14=1"});

  bench.server.Forget(RangeId(3));
  bench.window.Merge(bench.scope, window, 14, &bench.batch);
  bench.scope.end = "";
  bench.scope.floor = 14;
  bench.Applied();
  bench.Set("z", "1");
  bench.asked = &bench.replica;
  EXPECT_EQ(bench.After(13), Texts({"y@14=1", "z@16=1"}));
}

TEST(Changes, SayTheSameOfPreviousValuesTransactionsAndExpiriesInRingAndRows) {
  // A ring has previous values only from the first request on.
  for (const int source : {0, 1, 2}) {
    SCOPED_TRACE(source);
    IndexedBench bench(source == 0 ? 0 : 1 << 20);
    bench.previous = true;
    if (source == 1) bench.After(10);
    bench.Write({{"a", "1"}, {"b", "1"}, {"c", "1"}}, {0, 14, 0});
    bench.Write({{"a", kDeleted}, {"d", ""}}, {}, /*attempt=*/7);
    bench.Set("b", "2");
    storage::v1::CloseCommand close;
    for (const char* key : {"a", "b", "c", "c", "d"}) close.add_expired(key);
    bench.Close(close);
    bench.Write({{"c", "3"}, {"d", "3"}});
    const uint64_t reads = bench.server.counters().history_reads;
    EXPECT_EQ(bench.After(12),
              Texts({"a@13=deleted in a transaction after 1", "d@13= in a transaction",
                     "b@14=2 after 1", "c@15=deleted expired after 1", "c@16=3", "d@16=3 after "}));
    EXPECT_EQ(bench.server.counters().history_reads == reads, source == 1);
    bench.previous = false;
    EXPECT_EQ(bench.After(14), Texts({"c@15=deleted expired", "c@16=3", "d@16=3"}));
  }
}

TEST(Watch, ReportsEarlierWritesAndDeletions) {
  Bench bench;
  bench.Write({{"a", "1"}, {"x", "1"}});
  bench.Set("x", kDeleted);
  EXPECT_TRUE(bench.Changed(bench.Watch(10, "a")));
  EXPECT_FALSE(bench.Changed(bench.Watch(11, "a")));
  EXPECT_TRUE(bench.Changed(bench.Watch(11, "x")));
  EXPECT_TRUE(bench.Changed(bench.Watch(11, "m", "z")));
  EXPECT_FALSE(bench.Changed(bench.Watch(12, "m", "z")));
}

TEST(Watch, IsRepeatedWithoutASearchOrAFalseEventAndThenForgotten) {
  Bench bench;
  for (int i = 0; i < 3000; ++i) bench.Set(absl::StrCat("k", i), "v");
  const uint64_t after = bench.scope.floor;
  EXPECT_TRUE(bench.Changed(bench.Watch(after - 1, "k", "l")));
  EXPECT_FALSE(bench.Changed(bench.Watch(after, "k", "l")));
  EXPECT_FALSE(bench.Changed(bench.Watch(after, "absent")));
  const uint64_t searched = bench.server.counters().rows_searched;
  for (int i = 0; i < 30; ++i) {
    bench.Set("other", i % 2 == 0 ? "v" : kDeleted);
    EXPECT_FALSE(bench.Changed(bench.Watch(after, "k", "l")));
    EXPECT_FALSE(bench.Changed(bench.Watch(after, "absent")));
  }
  EXPECT_EQ(bench.server.counters().rows_searched, searched);
  const Call& watch = bench.Watch(after, "k", "l");
  bench.Set("k7", kDeleted);
  bench.Run();
  EXPECT_TRUE(watch.As<WatchResult>().changed());
  bench.Run(std::chrono::minutes(1));
  EXPECT_EQ(bench.scope.changes, nullptr);
  EXPECT_EQ(bench.server.NextDeadline(), consensus::Instant::max());
}

TEST(Watch, PromisesNothingAboveALock) {
  Bench bench;
  bench.Lock("x");
  bench.Set("other", "1");
  EXPECT_EQ(bench.Await(bench.Watch(10, "x")).As<WatchResult>().version(), 10u);
}

TEST(Watch, WakesForEachValueThatExpires) {
  Bench bench;
  bench.Set("a", "1", {0, 100 * kMs, 0});
  bench.Set("b", "1", {0, 201 * kMs, 0});
  for (int i = 0; i < 2; ++i) {
    const uint64_t after = bench.scope.floor;
    const Call& watch = bench.Watch(after, "a", "z");
    bench.Run(milliseconds(99));
    EXPECT_FALSE(watch.done());
    bench.Run(milliseconds(2));
    EXPECT_TRUE(watch.As<WatchResult>().needs_close());
    bench.scope.floor = watch.As<WatchResult>().version();
    EXPECT_TRUE(bench.Changed(bench.Watch(after, "a", "z")));
    EXPECT_TRUE(bench.Changed(bench.Watch(after, i == 0 ? "a" : "b")));
  }
  EXPECT_FALSE(bench.Changed(bench.Watch(bench.scope.floor, "a", "z")));
}

TEST(IntervalMap, FindsExactlyTheIntervalsOfAKey) {
  using Bounds = std::pair<std::string, std::string>;
  std::mt19937 random(1);
  IntervalMap<Bounds> map;
  std::set<Bounds> all;
  for (int step = 0; step < 1000; ++step) {
    const auto start = 100 + random() % 200;
    const Bounds bounds(absl::StrCat(start),
                        step % 40 == 0 ? "" : absl::StrCat(start + 1 + random() % 9));
    all.insert(map.At(bounds.first, bounds.second) = bounds);
    if (step % 100 == 99) {
      map.EraseIf([&](absl::string_view, const Bounds& one) {
        return random() % 2 == 0 && all.erase(one) == 1;
      });
    }
    const std::string key = absl::StrCat(100 + random() % 220);
    std::vector<Bounds> expected;
    for (const Bounds& one : all) {
      if (one.first <= key && (one.second.empty() || key < one.second)) expected.push_back(one);
    }
    std::vector<Bounds> found;
    map.ForEachAt(key, [&](const Bounds& one) { found.push_back(one); });
    ASSERT_EQ(found, expected);
  }
}

// Positions that begin with "b" are written once, and their rows list "position:version" of all
// that was joined. Those with "x" are hidden.
struct FakeType final : kv::CollectionType {
  bool Owns(kv::Operation) const override { return false; }
  absl::StatusOr<kv::Outcome> Apply(const kv::RangeScope&, const kv::Command&,
                                    kv::IndexedBatch*) const override {
    return kv::Outcome();
  }
  kv::Growth GrowthOf(kv::Operation, const absl::Cord&) const override { return kv::Growth::kNone; }
  kv::ReadPlan PlanRead(kv::Operation, const absl::Cord&) const override { return {}; }
  absl::StatusOr<kv::Outcome> Read(const kv::RangeScope&, kv::Operation, const absl::Cord&,
                                   const kv::Engine&) const override {
    return kv::Outcome();
  }
  absl::StatusOr<std::string> SplitPosition(const kv::RangeScope&, absl::string_view,
                                            absl::string_view,
                                            const kv::IndexedBatch&) const override {
    return std::string();
  }
  kv::RowRole RoleOf(absl::string_view position) const override {
    if (position[0] == 'b') return kv::RowRole::kWrittenOnce;
    return position[0] == 'x' ? kv::RowRole::kHidden : kv::RowRole::kChanging;
  }
  absl::Status ListChanges(absl::string_view key, const kv::RowView& row,
                           ChangeVisitor visit) const override {
    if (kv::RoleOfRow(this, key) == kv::RowRole::kChanging) {
      visit(key, row.version, absl::StrCat("public ", row.payload));
      return absl::OkStatus();
    }
    for (const absl::string_view part : absl::StrSplit(row.payload, ',')) {
      const std::pair<std::string, std::string> fields = absl::StrSplit(part, ':');
      visit(kv::ItemKey(kv::ParseItemKey(key)->name, fields.first), std::stoull(fields.second),
            fields.first);
    }
    return absl::OkStatus();
  }
};

struct ItemBench : Bench {
  explicit ItemBench(uint64_t ring_bytes) : Bench(WithRing(ring_bytes)) {
    scope.item_type = &type;
    Hold(10);
  }
  // Silently replaces the rows from `first` to `last` by one, or by none if `parts` is empty.
  void Join(const std::string& first, const std::string& last, uint64_t version,
            const std::string& parts) {
    const std::string key = kv::DataKey(2, kv::ItemKey("s", last));
    batch.DeleteRange(kv::DataKey(2, kv::ItemKey("s", first)), key + '\0');
    if (!parts.empty()) batch.Put(key, kv::EncodeRowHeader({version}, 0) + parts);
    Applied();
  }
  void Append(const std::string& position) {
    Set(kv::ItemKey("s", position), absl::StrCat(position, ":", scope.floor + 1));
  }

  FakeType type;
};

TEST(ItemChanges, RingAndCatchUpAgreeAfterRowsWereJoined) {
  for (const uint64_t ring_bytes : {0, 1 << 20}) {
    ItemBench bench(ring_bytes);
    bench.Append("b1");
    bench.Write({{kv::ItemKey("s", "h"), "1"}, {kv::ItemKey("s", "x"), "1"}});
    bench.Append("b2");
    bench.Write({{kv::ItemKey("s", "h"), kDeleted}, {kv::ItemKey("s", "x"), kDeleted}});
    bench.Join("b1", "b2", 14, "b1:12,b2:14");
    const Call& all = bench.Await(bench.Read({12, ""}));
    EXPECT_EQ(all.Changes(), Texts({"s@12=b1", "s@13=public 1", "s@14=b2", "s@15=deleted"}));
    EXPECT_EQ(kv::SplitChanges(absl::Cord(all.As<ChangesResult>().changes()))->at(2).position.key,
              kv::ItemKey("s", "b2"));
    // These readers keep the bound of two ranges that have merged.
    const std::string bound = kv::ItemKey("s", "b2");
    EXPECT_EQ(bench.Await(bench.Read({12, ""}, "", bound)).Changes(), Texts({"s@12=b1"}));
    EXPECT_EQ(bench.Await(bench.Read({12, ""}, bound, kv::ItemKey("s", "c"))).Changes(),
              Texts({"s@14=b2"}));
  }
}

TEST(ItemChanges, ACatchUpSkipsWhatWasRemovedAfterItsSearch) {
  ItemBench bench(0);
  for (int i = 10; i < 30; ++i) bench.Append(absl::StrCat("b", i));
  const auto first = bench.Await(bench.Read({12, ""})).As<ChangesResult>();
  ASSERT_LT(first.next_version(), 30u);
  bench.Join("b10", "b27", 0, "");
  bench.Join("b28", "b29", 31, "b28:30,b29:31");
  EXPECT_EQ(bench.Await(bench.Read({first.next_version(), first.next_key()})).Changes(),
            Texts({"s@30=b28", "s@31=b29"}));
}

TEST(ItemChanges, OnlyAWatchOfTheVeryRowSeesAHiddenOne) {
  ItemBench bench(0);
  const std::string hidden = kv::ItemKey("s", "x");
  bench.Set(hidden, "1");
  const Call& item = bench.Watch(11, kv::ItemKey("s"), kv::ItemEnd("s"));
  const Call& row = bench.Watch(12, hidden);
  bench.Set(hidden, "2");
  EXPECT_TRUE(bench.Changed(row));
  EXPECT_FALSE(item.done());
  bench.Append("b1");
  EXPECT_TRUE(bench.Changed(item));
}

}  // namespace
}  // namespace rasputin::range
