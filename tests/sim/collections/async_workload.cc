// See async_workload.h. Each set has a value of its own. An answer has survived if a committed
// entry holds its value at its version, and is lost otherwise.

#include "tests/sim/collections/async_workload.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "api/messages/message_text.h"
#include "kv/format/key.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/txn/v1/txn.pb.h"

namespace rasputin::sim::collections {
namespace {

constexpr char kAsyncName[] = "async";
constexpr char kEarly[] = "async: a write was answered early";
constexpr char kBehindSplit[] = "async: a set stood behind a change of the generation";
constexpr char kRepeat[] = "async: a repeat got the version of an early answer";
constexpr char kWindowFull[] = "async: the window was full";
constexpr char kLost[] = "async: an early write was lost";
constexpr char kExact[] = "async: a loss had to be counted exactly";
constexpr char kOfTransaction[] = "transaction";
constexpr size_t kValueBytes = 64;

class AsyncSets final : public Workload {
 public:
  explicit AsyncSets(Stage* stage) : stage_(stage), random_(stage->random) {}

  void Prepare() override;
  void Act(Then done) override;
  std::string SplitKey(const std::string& /*collection*/) override { return SharedKey(); }
  void OnApplied(int node, range::RangeId range, const kv::Command& command, bool first) override;
  void Finish() override;
  void Judge(const std::vector<Feed>& feeds) override;

 private:
  using Write = std::pair<std::string, uint64_t>;  // A value and its version.
  struct Answer {
    std::string key;
    bool early = true;  // No answer for this write has vouched for a quorum.
  };
  struct Read {
    Write after;
    kv::v1::GetResponse response;
  };

  std::string SharedKey() { return std::string(1, static_cast<char>('a' + random_.Below(8))); }
  kv::v1::BatchRequest DrawSets();
  void Send(const kv::v1::BatchRequest& sets, int node, const Then& done);
  void OnAnswer(const kv::v1::SetOperation& set, const kv::v1::SetResponse& response, bool quorum);
  void Commit(const Then& done);
  // Has a leader answer while its messages get lost, and then takes it away.
  void CutOffLeader(const Then& done);
  void JudgeSurvivor(const Write& write, const std::string& key, const std::string& row,
                     const std::vector<Feed>& feeds);
  void JudgeCounters(uint64_t lost);

  Stage* const stage_;
  Random& random_;
  const bool ids_ = stage_->Setting("async.ids", 0, 1) != 0;
  const int64_t commits_ = stage_->Setting("async.commits", 0, 2);
  const int64_t splits_ = stage_->Setting("async.splits", 0, 2);
  int64_t cuts_left_ = stage_->Setting("async.cuts", 0, 2) / 2;
  bool resting_ = false;  // The clients have stopped, so that few calls stay without an answer.
  uint64_t collection_ = 0;
  type::v1::RequestId id_;
  uint64_t sets_ = 0;
  std::set<std::string> unanswered_;  // The values of sets whose outcome no client knows.
  std::map<Write, Answer> answers_;
  std::vector<Read> reads_;
  std::set<Write> committed_;
  std::map<range::RangeId, uint64_t> split_generations_;
  std::set<range::RangeId> ranges_;
};

void AsyncSets::Prepare() {
  type::v1::CollectionOptions options;
  options.set_durability(type::v1::DURABILITY_ASYNC);
  collection_ = stage_->CreateCollection(kAsyncName, type::v1::COLLECTION_TYPE_KV, options);
  id_ = stage_->NewRequestId();
  for (const auto& range : stage_->Ranges(collection_)) ranges_.emplace(range.range_id());
  stage_->cluster.AddDescriptorListener([this](int, const range::RangeDescriptor& range, bool) {
    if (range.collection_id() == collection_) ranges_.emplace(range.range_id());
  });
}

void AsyncSets::Act(Then done) {
  if (resting_) return done();
  if (random_.Between(1, 15) <= commits_) return Commit(done);
  if (cuts_left_ > 0 && random_.Chance(0.2)) return CutOffLeader(done);
  if (random_.Between(1, 30) <= splits_) stage_->Split(kAsyncName, SharedKey());
  const kv::v1::BatchRequest sets = DrawSets();
  Send(sets, -1, done);
  if (!ids_ || !random_.Chance(stage_->load.repeated)) return;
  stage_->After(random_.ExponentialNs(2 * kMillisecond), [this, sets] {
    if (!stage_->ending) Send(sets, -1, [] {});
  });
}

// A key that is longer than one letter is set only once.
kv::v1::BatchRequest AsyncSets::DrawSets() {
  kv::v1::BatchRequest sets;
  sets.set_collection(kAsyncName);
  if (random_.Chance(0.1)) sets.set_durability(type::v1::DURABILITY_QUORUM);
  if (ids_) {
    *sets.mutable_request_id() = id_;
    sets.mutable_request_id()->set_sequence(sets_ + 1);
  }
  const int count = random_.Chance(0.7) ? 1 : 3;
  for (int i = 0; i < count; ++i) {
    kv::v1::SetOperation* set = sets.add_operations()->mutable_set();
    set->set_value(absl::StrCat(++sets_));
    set->set_key(SharedKey());
    if (i > 0 || random_.Chance(0.5)) set->mutable_key()->append(set->value());
    set->mutable_value()->resize(kValueBytes, '.');
  }
  return sets;
}

void AsyncSets::Send(const kv::v1::BatchRequest& sets, int node, const Then& done) {
  const int count = sets.operations_size();
  for (const auto& one : sets.operations()) unanswered_.insert(one.set().value());
  const auto replied = [this, sets, count, done](const Reply& reply) {
    kv::v1::BatchResponse response;
    if (!reply.ok()) {
      if (reply.unknown) return done();
      for (const auto& one : sets.operations()) unanswered_.erase(one.set().value());
    } else if (count == 1) {
      *response.add_results()->mutable_set() = Parse<kv::v1::SetResponse>(reply.body);
    } else {
      response = Parse<kv::v1::BatchResponse>(reply.body);
    }
    for (int i = 0; i < response.results_size(); ++i) {
      if (!response.results(i).has_set()) continue;
      OnAnswer(sets.operations(i).set(), response.results(i).set(),
               sets.durability() == type::v1::DURABILITY_QUORUM);
    }
    done();
  };
  if (count > 1) return stage_->Call(Rpc::kKvBatch, sets, replied, 0, node);
  kv::v1::SetRequest set;
  set.set_collection(kAsyncName);
  set.set_key(sets.operations(0).set().key());
  set.set_value(sets.operations(0).set().value());
  set.set_durability(sets.durability());
  if (ids_) *set.mutable_request_id() = sets.request_id();
  stage_->Call(Rpc::kKvSet, set, replied, 0, node);
}

void AsyncSets::OnAnswer(const kv::v1::SetOperation& set, const kv::v1::SetResponse& response,
                         bool quorum) {
  unanswered_.erase(set.value());
  const Write write(set.value(), response.version());
  const auto [answer, is_new] = answers_.try_emplace(write, Answer{set.key()});
  if (!is_new && answer->second.early) stage_->Hit(kRepeat);
  answer->second.early &= response.early();
  if (!response.early()) return;
  stage_->Hit(kEarly);
  if (quorum) stage_->Violate("Early Answer", "a set that asked for the quorum was early");
  if (!random_.Chance(0.3)) return;
  kv::v1::GetRequest get;
  get.set_collection(kAsyncName);
  get.set_key(set.key());
  get.set_at_least_version(response.version());
  if (random_.Chance(0.3)) get.set_staleness_max_ms(10'000);
  stage_->Call(Rpc::kKvGet, get, [this, write](const Reply& reply) {
    if (reply.ok()) reads_.push_back({write, Parse<kv::v1::GetResponse>(reply.body)});
  });
}

void AsyncSets::Commit(const Then& done) {
  txn::v1::CommitRequest commit;
  *commit.mutable_request_id() = stage_->NewRequestId();
  for (const char* key : {"a", "c", "f", "h"}) {
    auto* operation = commit.add_operations();
    operation->set_collection(kAsyncName);
    operation->mutable_set()->set_key(key);
    operation->mutable_set()->set_value(kOfTransaction);
  }
  stage_->Call(Rpc::kTxnCommit, commit, [done](const Reply&) { done(); });
}

void AsyncSets::CutOffLeader(const Then& done) {
  Cluster* const cluster = &stage_->cluster;
  const int leader =
      cluster->ServingNode(range::RangeId(stage_->Ranges(collection_)[0].range_id()));
  if (leader < 0) return done();
  --cuts_left_;
  resting_ = !ids_ && random_.Chance(0.6);
  for (int to = 0; to < cluster->stores(); ++to) cluster->network().Cut(leader, to);
  for (int64_t left = random_.Between(1, 6); left > 0; --left) Send(DrawSets(), leader, [] {});
  Node* const node = &cluster->node(leader);
  const RealTime length = 2 * cluster->options().store.lease_duration.count();
  stage_->After(random_.Between(0, length / 4), [this, node, cluster] {
    if (!node->alive() || stage_->ending) return;
    const uint64_t bytes = node->store()->counters().early.window_bytes;
    if (bytes + kValueBytes > cluster->options().store.async_window_bytes) stage_->Hit(kWindowFull);
    if (random_.Chance(0.6)) node->Kill(KillKind::kPowerLoss);
  });
  stage_->After(length, [cluster, node, leader, done] {
    for (int to = 0; to < cluster->stores(); ++to) cluster->network().Heal(leader, to);
    if (!node->alive()) node->Start();
    done();
  });
}

void AsyncSets::OnApplied(int /*node*/, range::RangeId range, const kv::Command& command,
                          bool first) {
  if (!first) return;
  if (command.operation == kv::Operation::kSplit) {
    split_generations_[range] = command.generation;
  } else if (command.operation == kv::Operation::kSet) {
    committed_.emplace(Parse<kv::v1::SetRequest>(command.body).value(), command.version);
    if (split_generations_[range] == command.generation) stage_->Hit(kBehindSplit);
  } else if (command.operation == kv::Operation::kBatch) {
    const auto batch = Parse<kv::v1::BatchRequest>(command.body);
    for (const auto& one : batch.operations())
      committed_.emplace(one.set().value(), command.version);
  }
}

void AsyncSets::Finish() {
  stage_->Await([this]() -> std::string {
    for (int number = 0; number < stage_->cluster.stores(); ++number) {
      Node& node = stage_->cluster.node(number);
      if (!node.alive()) continue;
      const range::LeaderOnlyCounters counters = node.store()->counters().early;
      if (counters.in_doubt + counters.window_bytes == 0) continue;
      return absl::StrCat("store ", number + 1, " does not learn the fate of its early writes");
    }
    return "";
  });
}

void AsyncSets::Judge(const std::vector<Feed>& feeds) {
  std::map<std::string, std::string> rows = stage_->Rows(collection_);
  uint64_t lost = 0;
  for (const auto& [write, answer] : answers_) {
    if (committed_.count(write) != 0) {
      JudgeSurvivor(write, answer.key, rows[answer.key], feeds);
    } else if (answer.early) {
      ++lost;
    } else {
      stage_->Violate("Durability", absl::StrCat("version ", write.second, " was not early"));
    }
  }
  for (const auto& [after, read] : reads_) {
    const bool dirty = read.found() && read.value() != kOfTransaction &&
                       committed_.count({read.value(), read.version()}) == 0;
    const uint64_t reached = committed_.count(after) != 0 ? read.version() : read.read_version();
    if (!dirty && reached >= after.second) continue;
    stage_->Violate("Early Read", absl::StrCat("a get of at least version ", after.second, " gave ",
                                               api::MessageText(read)));
  }
  stage_->Hit(kLost, lost);
  JudgeCounters(lost);
}

void AsyncSets::JudgeSurvivor(const Write& write, const std::string& key, const std::string& row,
                              const std::vector<Feed>& feeds) {
  kv::RowView last;
  bool executed =
      kv::DecodeRow(row, &last).ok() && (Write(std::string(last.payload), last.version) == write ||
                                         (key.size() == 1 && last.version > write.second));
  for (const Feed& feed : feeds) {
    if (write.second <= feed.after || write.second > feed.mark) continue;
    executed &= std::any_of(feed.changes.begin(), feed.changes.end(), [&](const auto& change) {
      return Write(change.value(), change.version()) == write;
    });
  }
  if (executed) return;
  stage_->Violate("Early Answer", absl::StrCat("the set of ", key, " at version ", write.second,
                                               " was answered and committed, but not executed"));
}

void AsyncSets::JudgeCounters(uint64_t lost) {
  uint64_t counted = 0;
  uint64_t unknown = 0;
  uint64_t unsaved = 0;
  bool all_returned = true;
  for (int number = 0; number < stage_->cluster.stores(); ++number) {
    Node& node = stage_->cluster.node(number);
    all_returned &= node.alive();
    if (!node.alive()) continue;
    const range::LeaderOnlyCounters counters = node.store()->counters().early;
    unsaved += node.early_writes_unsaved();
    counted += counters.lost;
    unknown += counters.unknown + counters.in_doubt;
    for (const auto& [leadership, loss] : node.early_losses()) {
      if (ranges_.count(loss.range) == 0) {
        (loss.certain ? counted : unknown) -= loss.writes;  // It is another workload's.
      } else if (loss.writes * kValueBytes > stage_->cluster.options().store.async_window_bytes) {
        stage_->Violate("Early Window", absl::StrCat("one leader lost ", loss.writes, " sets"));
      }
    }
  }
  // Being committed proves nothing: a set may be skipped behind a split, and lost when it is
  // resent.
  for (const auto& [key, row] : stage_->Rows(collection_)) {
    kv::RowView last;
    if (kv::DecodeRow(row, &last).ok()) unanswered_.erase(std::string(last.payload));
  }
  // A front end repeats a set with an id by itself, so the client does not see all lost answers.
  const bool too_many = !ids_ && counted > lost + unanswered_.size();
  if (too_many || (all_returned && counted + unknown + unsaved < lost)) {
    stage_->Violate("Loss Count", absl::StrCat("clients lost ", lost, " sets and lack ",
                                               unanswered_.size(), " answers; stores count ",
                                               counted, " as lost and ", unknown, " as unknown"));
  }
  if (lost > 0 && !ids_ && all_returned && unanswered_.size() + unknown == 0) stage_->Hit(kExact);
  if (all_returned && counted + unknown < lost)
    stage_->totals["early sets whose count a crash on a full disk lost"] +=
        lost - counted - unknown;
  stage_->totals["early sets lost"] += lost;
  stage_->totals["early sets counted as lost"] += counted;
}

void TuneForAsync(Random* random, ClusterOptions* cluster) {
  if (random->Chance(0.4)) cluster->store.async_window_bytes = random->Between(128, 512);
  cluster->store.async_window = std::chrono::milliseconds(4 << random->Below(9));
}

}  // namespace

WorkloadKind AsyncWorkload() {
  return {
      kAsyncName,
      {kEarly, kBehindSplit, kRepeat, kWindowFull, kLost, kExact},
      TuneForAsync,
      [](Stage* stage) -> std::unique_ptr<Workload> { return std::make_unique<AsyncSets>(stage); }};
}

}  // namespace rasputin::sim::collections
