// See clock_run.h.

#include "tests/sim/clock_run.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <iterator>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "kv/engine/state_hash.h"
#include "kv/format/command.h"
#include "kv/format/key.h"
#include "range/types/descriptor.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "tests/sim/caller.h"
#include "tests/sim/cluster.h"
#include "tests/sim/directory_keeper.h"
#include "tests/sim/quarantine.h"

namespace rasputin::sim {
namespace {

constexpr int64_t kDayMs = 86'400'000;
constexpr int64_t kYearMs = 365 * kDayMs;
constexpr int64_t kErrorsMs[] = {kYearMs, kYearMs, 50'000, 50'000, 0, -7'200'000, -kYearMs};
constexpr int kFaults = 20;
constexpr int kWriters = 2;
constexpr int kReplacementsMax = 4;
constexpr range::RangeId kKeysRange(2);

ClusterOptions ClockRunOptions(uint64_t seed, bool rewinds, bool lone) {
  ClusterOptions options;
  options.seed = seed;
  options.stores = seed % 3 == 0 ? 5 : 3;
  options.replacements = kReplacementsMax;
  options.clients = kWriters + 3;
  options.store.slice_rows = 1;
  options.store.lease_duration = std::chrono::milliseconds(800);
  options.store.log_segment_bytes = options.store.log_reserve_bytes = 64 << 10;
  options.store.rewinds_versions = rewinds;
  if (lone) {
    options.stores = options.replicas = 1;
    options.store.lease_duration = std::chrono::seconds(2);
    options.sample_interval = kSecond;
  }
  return options;
}

class ClockRun {
 public:
  ClockRun(uint64_t seed, bool lone)
      : random_(Random(seed).Fork(23)),
        rewinds_(random_.Chance(0.5)),
        cluster_(ClockRunOptions(seed, rewinds_, lone)),
        quarantine_(&cluster_, cluster_.ClientEndpoint(kWriters), random_.Fork(1)),
        asker_(&cluster_, cluster_.ClientEndpoint(kWriters + 1), random_.Fork(2)),
        directory_(&cluster_, cluster_.ClientEndpoint(kWriters + 2), random_.Fork(9)),
        odd_(static_cast<int>(random_.Below(cluster_.stores()))) {
    for (int i = 0; i < kWriters; ++i)
      writers_.emplace_back(&cluster_, cluster_.ClientEndpoint(i), random_.Fork(3 + i));
    cluster_.set_applied_listener([this](int node, range::RangeId, consensus::Index,
                                         const absl::Cord& command) { OnApplied(node, command); });
  }

  ClockReport Go() {
    cluster_.Start();
    quarantine_.Start();
    directory_.Start();
    Tick();
    Set("lasting", 30 * kDayMs, /*with_id=*/true);
    for (int fault = 0; fault < kFaults && !Failed(); ++fault) {
      Fault();
      cluster_.RunFor(random_.Between(0, 3000) * kMillisecond);
    }
    SetOddClock(0);
    cluster_.RunFor(10 * kSecond);
    ExpectKey("lasting", true);
    ExpectService();
    if (rewinds_ && !Failed()) VisitTheFuture();
    return Finish();
  }

  ClockReport GoAlone() {
    cluster_.Start();
    Set("lasting", kDayMs, /*with_id=*/true);
    cluster_.node(0).Kill(random_.Chance(0.5) ? KillKind::kProcess : KillKind::kPowerLoss);
    cluster_.node(0).Start();
    ExpectService();
    const int64_t jump_ms = random_.Between(2 * kDayMs, kYearMs);
    SetOddClock(jump_ms);
    cluster_.RunFor(random_.Between(0, 3000) * kMillisecond);
    Call dated = SetCall("of the new date", 20'000);
    dated.id = kv::RequestId{random_.Next() | 1, 1, 0, TrueMs() + jump_ms};
    const auto first = Demand("a set of the new date", dated);
    Set("of the former date", 20'000, /*with_id=*/true);
    // This outlasts the session of an idle client.
    for (int minute = 0; minute < 30 && !Failed(); ++minute) {
      cluster_.node(0).Pause(random_.Between(1, 55) * kSecond, /*suspend=*/false);
      cluster_.RunFor(60 * kSecond);
      ExpectService();
    }
    ExpectKey("lasting", true);
    ExpectKey("of the new date", true);
    ExpectKey("of the former date", false);
    // Sessions are swept only while the clock agrees with the versions.
    for (const int64_t error_ms : {int64_t{0}, jump_ms}) {
      SetOddClock(error_ms);
      for (int minute = 0; minute < 3 && !Failed(); ++minute) {
        cluster_.RunFor(60 * kSecond);
        ExpectService();
      }
    }
    const auto again = Demand("the repeat of a set of the new date", dated);
    if (again.has_value() && again != first) Violate("a set of the new date was executed twice");
    return Finish();
  }

 private:
  ClockReport Finish() {
    if (const auto& violation = cluster_.checkers().violation())
      report_.violation = absl::StrCat(violation->guarantee, ": ", violation->details);
    return report_;
  }

  bool Failed() const { return cluster_.checkers().violation().has_value(); }
  void Violate(const std::string& what) { cluster_.checkers().Report("True Time", what); }
  RealTime Now() { return cluster_.scheduler().now(); }
  uint64_t TrueMs() { return SimClock(ClockErrors()).At(Now()).wall_us / 1000; }
  bool Runs(int node) { return cluster_.node(node).alive() && !cluster_.node(node).paused(); }

  void OnApplied(int node, const absl::Cord& encoded) {
    const uint64_t time_ms = kv::DecodeCommand(encoded)->version >> 16;
    if (report_.rewound || time_ms <= TrueMs() + 1500) return;
    Violate(absl::StrCat("store ", node + 1, " applies a version that is ", time_ms - TrueMs(),
                         " ms ahead, although only one machine has a wrong clock"));
  }

  // Does what the greetings between real nodes do [T-2], and keeps some writes under way.
  void Tick() {
    cluster_.scheduler().After(100 * kMillisecond, "clocks", 0, [this] { Tick(); });
    for (int to = 0; to < cluster_.stores(); ++to) {
      for (int from = 0; from < cluster_.stores() && Runs(to); ++from) {
        if (from == to || !Runs(from)) continue;
        cluster_.node(to).store()->OnPeerClock(range::StoreId(from + 1),
                                               cluster_.node(to).clock()->At(Now()).boot,
                                               cluster_.node(from).clock()->At(Now()).wall_us);
      }
    }
    for (Caller& writer : writers_) Write(&writer);
  }

  void Write(Caller* writer) {
    if (writer->busy()) return;
    writer->Start(SetCall("busy", 0), [this, writer](const CallResult&) {
      if (hurried_) Write(writer);
    });
  }

  void SetOddClock(int64_t error_ms) {
    const int64_t step_us = (error_ms - std::exchange(odd_error_ms_, error_ms)) * 1000;
    // A store that is about to join takes the clock of the one that it replaces.
    cluster_.node(odd_).clock()->StepWall(step_us);
    for (int node = odd_ + 1; node < cluster_.stores(); ++node) {
      if (node >= cluster_.options().stores) cluster_.node(node).clock()->StepWall(step_us);
    }
  }

  void Fault() {
    if (cluster_.stores() > cluster_.options().stores) odd_ = cluster_.stores() - 1;
    const uint64_t kind = random_.Below(8);
    if (kind == 0 || odd_error_ms_ == 0) {
      SetOddClock(kErrorsMs[random_.Below(std::size(kErrorsMs))]);
    } else if (kind < 4 && !quarantine_.Busy() && Runs(odd_) &&
               report_.replaced < kReplacementsMax) {
      ++report_.replaced;
      cluster_.node(odd_).Kill(KillKind::kProcess);
      quarantine_.Lose(odd_);
    } else if (kind < 6) {
      cluster_.node(std::max(cluster_.LeadingNode(kKeysRange), 0))
          .TransferLease(kKeysRange, range::StoreId(odd_ + 1));
    } else {
      Stop(static_cast<int>(random_.Below(cluster_.stores())), random_.Between(500, 8000));
    }
  }

  void Stop(int number, int64_t for_ms) {
    if (number < 0 || !Runs(number)) return;
    Node* node = &cluster_.node(number);
    if (random_.Chance(0.5)) return node->Pause(for_ms * kMillisecond, /*suspend=*/false);
    node->Kill(random_.Chance(0.5) ? KillKind::kProcess : KillKind::kPowerLoss);
    cluster_.scheduler().After(for_ms * kMillisecond, "restart", 0, [node] {
      if (!node->alive() && !node->retired()) node->Start();
    });
  }

  void StepAllClocks(int64_t by_ms) {
    for (int node = 0; node < cluster_.stores(); ++node)
      cluster_.node(node).clock()->StepWall(by_ms * 1000);
  }

  void VisitTheFuture() {
    report_.rewound = true;
    StepAllClocks(kYearMs);
    cluster_.RunFor(3 * kSecond);
    Set("from the future", 30 * kDayMs, /*with_id=*/false);
    Set("brief", 20'000, /*with_id=*/false);
    hurried_ = true;
    StepAllClocks(-kYearMs);
    cluster_.RunFor(random_.Between(50, 700) * kMillisecond);
    if (random_.Chance(0.5)) Stop(cluster_.LeadingNode(kKeysRange), random_.Between(100, 2000));
    cluster_.RunFor(500 * kMillisecond);
    hurried_ = false;
    cluster_.RunFor(8 * kSecond);
    ExpectKey("from the future", true);
    ExpectKey("brief", true);
    ExpectKey("lasting", false);
    ExpectService();
    cluster_.RunFor(20 * kSecond);
    ExpectKey("brief", false);
    ExpectEqualRows();
  }

  static Call CallOn(const std::string& key, kv::Operation operation, const std::string& body) {
    Call call;
    call.operation = operation;
    call.body = absl::Cord(body);
    call.first_key = call.last_key = kv::FullKey(range::kDefaultCollectionId, key);
    call.is_read = !kv::IsWrite(operation);
    call.repeatable = true;
    return call;
  }

  static Call SetCall(const std::string& key, uint64_t expires_after_ms) {
    kv::v1::SetRequest set;
    set.set_key(key);
    set.set_value("value");
    set.set_expires_after_ms(expires_after_ms);
    return CallOn(key, kv::Operation::kSet, set.SerializeAsString());
  }

  // Lets time pass. Returns nullopt after a violation.
  std::optional<absl::Cord> Demand(const std::string& what, Call call) {
    if (Failed()) return std::nullopt;
    std::optional<CallResult> result;
    call.patience = 10 * kSecond;
    asker_.Start(std::move(call), [&result](CallResult given) { result = std::move(given); });
    while (!result.has_value()) cluster_.RunFor(10 * kMillisecond);
    if (result->outcome == CallOutcome::kAnswered) return result->response.body;
    Violate(absl::StrCat(what, " fails: ", result->response.message));
    return std::nullopt;
  }

  void Set(const std::string& key, uint64_t expires_after_ms, bool with_id) {
    Call call = SetCall(key, expires_after_ms);
    if (with_id) call.id = kv::RequestId{random_.Next() | 1, 1, 0, TrueMs()};
    Demand("the set of " + key, std::move(call));
  }

  void ExpectKey(const std::string& key, bool is_there) {
    kv::v1::GetRequest get;
    get.set_key(key);
    const auto body = Demand("a get", CallOn(key, kv::Operation::kGet, get.SerializeAsString()));
    kv::v1::GetResponse found;
    if (body.has_value() && found.ParseFromString(std::string(*body)) &&
        found.value().empty() == is_there)
      Violate(
          absl::StrCat("the key '", key, is_there ? "' has expired early" : "' is still there"));
  }

  void ExpectService() {
    Set("with an id", 0, /*with_id=*/true);
    Demand("a close", CallOn("", kv::Operation::kClose, ""));
  }

  // It leaves out the key that the writers keep changing.
  void ExpectEqualRows() {
    const range::RangeDescriptor keys = cluster_.KnownRanges().at(kKeysRange);
    std::set<uint64_t> hashes;
    for (const auto& replica : keys.replicas()) {
      const Node& node = cluster_.node(static_cast<int>(replica.store_id()) - 1);
      if (!node.alive()) continue;
      hashes.insert(kv::StateHash(node.engine(), kv::DataKey(keys.collection_id(), "c"),
                                  kv::DataEnd(keys.collection_id()))
                        .value());
    }
    if (hashes.size() != 1) Violate("the replicas differ after the rewind");
  }

  Random random_;
  const bool rewinds_;
  Cluster cluster_;
  Quarantine quarantine_;
  Caller asker_;
  DirectoryKeeper directory_;
  std::deque<Caller> writers_;
  int odd_;  // The node of the machine with the wrong clock, or one that it has replaced.
  int64_t odd_error_ms_ = 0;
  bool hurried_ = false;  // Each write follows the last one at once.
  ClockReport report_;
};

}  // namespace

ClockReport RunWrongClocks(uint64_t seed) { return ClockRun(seed, /*lone=*/false).Go(); }

ClockReport RunUnconfirmedDate(uint64_t seed) { return ClockRun(seed, /*lone=*/true).GoAlone(); }

}  // namespace rasputin::sim
