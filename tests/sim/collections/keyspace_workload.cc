// See keyspace_workload.h.

#include "tests/sim/collections/keyspace_workload.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "api/messages/message_text.h"
#include "kv/engine/indexed_batch.h"
#include "kv/etcd/keyspace_rows.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/keyspace/v1/keyspace.pb.h"
#include "tests/sim/collections/blob_workload.h"
#include "tests/sim/collections/keyspace_judge.h"
#include "tests/sim/collections/keyspace_leases.h"
#include "tests/sim/collections/keyspace_requests.h"
#include "tests/sim/collections/keyspace_watcher.h"

namespace rasputin::sim::collections::keyspace {

namespace {

namespace own = rasputin::keyspace::v1;

constexpr char kMain[] = "keyspace";
constexpr char kCopy[] = "copy";

constexpr char kLoggedTwice[] = "keyspace: a write was logged twice";
constexpr char kUnanswered[] = "keyspace: a write was executed but never answered";
constexpr char kListCompacted[] = "keyspace: a compaction ended a paged list";
constexpr char kSwept[] = "keyspace: changes were swept";
constexpr char kLeaseExpired[] = "keyspace: a lease with keys ran out";
constexpr char kDropped[] = "keyspace: a neighbour was dropped";
constexpr char kDumpedBelow[] = "keyspace: a snapshot was dumped below the compacted revision";
constexpr char kLoaded[] = "keyspace: a dump was loaded under faults";
constexpr char kBetweenSlices[] = "keyspace: a client called while a replica was between slices";
constexpr char kDownBetweenSlices[] =
    "keyspace: a store was down with a part of a command's slices";

Changes KeysOf(const google::protobuf::RepeatedPtrField<own::Key>& keys) {
  Changes changes;
  for (const own::Key& key : keys) {
    KeyValue& kv = changes.emplace_back();
    kv.set_key(key.key());
    kv.set_create_revision(key.create_revision());
    kv.set_mod_revision(key.mod_revision());
    kv.set_version(key.version());
    kv.set_value(key.value());
    kv.set_lease(key.lease());
  }
  return changes;
}

// Returns the request of the method, which `txn` may hold as its only operation.
const Stage::Message& RequestOf(Rpc method, const pb::TxnRequest& txn) {
  if (method == Rpc::kEtcdTxn) return txn;
  if (method == Rpc::kEtcdPut) return txn.success(0).request_put();
  if (method == Rpc::kEtcdDeleteRange) return txn.success(0).request_delete_range();
  return txn.success(0).request_range();
}

pb::TxnResponse ResponseOf(Rpc method, const absl::Cord& body) {
  if (method == Rpc::kEtcdTxn) return Parse<pb::TxnResponse>(body);
  pb::TxnResponse txn;
  txn.set_succeeded(true);
  const auto take = [&](auto* response) {
    CHECK(response->ParseFromString(std::string(body)));
    *txn.mutable_header() = response->header();
  };
  pb::ResponseOp* const op = txn.add_responses();
  if (method == Rpc::kEtcdPut) {
    take(op->mutable_response_put());
  } else if (method == Rpc::kEtcdDeleteRange) {
    take(op->mutable_response_delete_range());
  } else {
    take(op->mutable_response_range());
  }
  return txn;
}

pb::TxnRequest AsTxn(const pb::RangeRequest& range) {
  pb::TxnRequest txn;
  *txn.add_success()->mutable_request_range() = range;
  return txn;
}

pb::RangeRequest AllKeys() {
  pb::RangeRequest range;
  range.set_key("a");
  range.set_range_end(std::string(1, '\0'));
  return range;
}

class KeyspaceClients final : public Workload {
 public:
  explicit KeyspaceClients(Stage* stage)
      : stage_(stage),
        random_(stage->random),
        requests_(&random_, &journal_, stage->Setting("keyspace.keys", 4, 12),
                  stage->Setting("keyspace.leased", 20, 70)),
        leases_(stage, &journal_, &requests_) {}

  void Prepare() override;
  void Act(Then done) override;
  void ReadAt(const Snapshot& snapshot, Then done) override;
  void OnApplied(int node, range::RangeId range, const kv::Command& command, bool first) override;
  RealTime HoldBack(int from, const server::ForwardRequest& request) override;
  void Finish() override;
  void Judge(const std::vector<Feed>& feeds) override;

 private:
  using Ended = std::function<void(const KeyCall&)>;

  Process ProcessOf(int node) { return {node, stage_->cluster.node(node).counters().starts}; }
  int SomeNode();
  KeyCall* Begin(const pb::TxnRequest& request, const Process& process);
  void End(KeyCall* call, Rpc method, const Process& process, const Reply& reply);
  void Call(Rpc method, const pb::TxnRequest& request, int node, Ended ended);
  void Write(const Then& done);
  void ListPage(const pb::RangeRequest& range, int node, const Then& done);
  void StreamRange(const Then& done);
  void ListChanges(const Then& done);
  void Compact(const Then& done);
  void Dump(const std::optional<Snapshot>& snapshot, const Then& done);
  void PlanLoad(const own::DumpResponse& dump);
  void Load();
  void ChangeNeighbour(const Then& done);
  void LookForSlices();
  int Leader();
  void KillLeader();
  void KillBriefly(Node* node);
  void IsolateLeader();

  Stage* const stage_;
  Random& random_;
  Journal journal_;
  Requests requests_;
  LeaseClients leases_;
  std::deque<Watcher> watchers_;
  std::vector<std::function<void(const Then&)>> actions_;  // Each stands here by its weight.
  const int64_t deaths_percent_ = stage_->Setting("keyspace.deaths", 0, 6);
  const int64_t late_percent_ = stage_->Setting("keyspace.late", 0, 10);
  const int64_t cuts_percent_ = stage_->Setting("keyspace.cuts", 0, 30);
  std::set<std::pair<uint64_t, uint64_t>> logged_;  // Holds the request ids of the writes.
  uint64_t neighbours_ = 0;
  std::string neighbour_;  // It is empty if there is none.
  bool merge_asked_ = false;
  std::optional<own::DumpResponse> copied_;
  std::deque<own::LoadRequest> load_steps_;  // These are not acknowledged yet.
};

void KeyspaceClients::Prepare() {
  stage_->CreateCollection(kCopy, type::v1::COLLECTION_TYPE_ETCD);
  stage_->collections.pop_back();  // The faults are to aim at the other keyspace.
  stage_->keyspace = stage_->CreateCollection(kMain, type::v1::COLLECTION_TYPE_ETCD);
  for (int i = 0; i < 2; ++i) watchers_.emplace_back(stage_, &journal_, &requests_);
  const auto add = [this](const char* name, int64_t low, int64_t high, const auto& action) {
    actions_.insert(actions_.end(), stage_->Setting(absl::StrCat("keyspace.", name), low, high),
                    action);
  };
  add("writes", 8, 16, [this](const Then& done) { Write(done); });
  add("ranges", 0, 8, [this](const Then& done) {
    Call(Rpc::kEtcdRange, AsTxn(requests_.Range()), SomeNode(), [done](const KeyCall&) { done(); });
  });
  add("lists", 0, 3, [this](const Then& done) {
    pb::RangeRequest range = AllKeys();
    range.set_limit(random_.Between(1, 3));
    ListPage(range, SomeNode(), done);
  });
  add("streams", 0, 2, [this](const Then& done) { StreamRange(done); });
  add("compactions", 0, 3,
      [this](const Then& done) { ListChanges([this, done] { Compact(done); }); });
  add("watches", 0, 8, [this](const Then& done) {
    watchers_[random_.Below(watchers_.size())].Act();
    done();
  });
  add("leases", 0, 5, [this](const Then& done) { leases_.Act(done); });
  add("dumps", 0, 1, [this](const Then& done) { Dump(std::nullopt, done); });
  add("neighbours", 0, 1, [this](const Then& done) { ChangeNeighbour(done); });
  journal_.calm_until = stage_->now();
  leases_.Grant([] {});
}

void KeyspaceClients::Act(Then done) {
  LookForSlices();
  actions_[random_.Below(actions_.size())](done);
}

void KeyspaceClients::LookForSlices() {
  for (int number = 0; number < stage_->cluster.stores(); ++number) {
    Node& node = stage_->cluster.node(number);
    const kv::IndexedBatch rows(node.mutable_engine());
    if (kv::KeyspaceRows({0, stage_->keyspace}, rows).State().unfinished == 0) continue;
    stage_->Hit(node.alive() ? kBetweenSlices : kDownBetweenSlices);
    if (!node.alive() || !random_.Chance(0.1)) continue;
    // By chance alone, a store's last flush hardly ever falls between two slices.
    stage_->After(0, [this, &node] {
      if (stage_->ending || !node.alive() || !node.mutable_engine()->StartFlush().ok()) return;
      node.mutable_engine()->CompleteFlush();
      KillBriefly(&node);
    });
  }
}

// Calls at the node of a watcher put [E-9] to the test.
int KeyspaceClients::SomeNode() {
  const int watched = watchers_[0].node();
  return watched >= 0 && random_.Chance(0.3) ? watched : stage_->SomeNode();
}

KeyCall* KeyspaceClients::Begin(const pb::TxnRequest& request, const Process& process) {
  KeyCall* const call = &journal_.calls.emplace_back();
  call->request = request;
  call->began = journal_.Know(stage_->now(), process);
  call->node = process.first;
  return call;
}

void KeyspaceClients::End(KeyCall* call, Rpc method, const Process& process, const Reply& reply) {
  call->ended = stage_->now();
  // After a restart, it is unknown which process has answered.
  if (ProcessOf(process.first) != process) call->began.shown = 0;
  if (reply.ok()) {
    call->response = ResponseOf(method, reply.body);
    return journal_.Show(call->ended, process, call->response.header().revision());
  }
  call->error = reply.message.empty() ? "an error without a text" : reply.message;
  call->unknown =
      reply.unknown || reply.message == kTimedOut || reply.code == absl::StatusCode::kCancelled;
  if (reply.code == absl::StatusCode::kInvalidArgument && reply.message != kNoKey &&
      reply.message != kDuplicate)
    stage_->Violate("Errors", api::MessageText(call->request) + " got " + reply.message);
}

void KeyspaceClients::Call(Rpc method, const pb::TxnRequest& request, int node, Ended ended) {
  const Process process = ProcessOf(node);
  KeyCall* const call = Begin(request, process);
  const auto replied = [this, call, method, process, ended = std::move(ended)](const Reply& reply) {
    End(call, method, process, reply);
    ended(*call);
  };
  const RealTime patience = random_.Chance(0.3) ? 0 : 2500 * kMillisecond;
  if (patience == 0) call->began.shown = 0;  // The node has no second to wait for a leader [E-9].
  stage_->Call(method, RequestOf(method, request), replied, patience, node);
}

void KeyspaceClients::Write(const Then& done) {
  const uint64_t choice = random_.Below(10);
  pb::TxnRequest txn;
  Rpc method = Rpc::kEtcdTxn;
  if (choice < 4) {
    method = Rpc::kEtcdPut;
    *txn.add_success()->mutable_request_put() = requests_.Put();
  } else if (choice == 4) {
    method = Rpc::kEtcdDeleteRange;
    *txn.add_success()->mutable_request_delete_range() = requests_.Delete();
  } else {
    txn = requests_.Txn();
  }
  Call(method, txn, SomeNode(), [done](const KeyCall&) { done(); });
}

// Lists as Kubernetes does: the later pages name the revision of the first.
void KeyspaceClients::ListPage(const pb::RangeRequest& range, int node, const Then& done) {
  Call(Rpc::kEtcdRange, AsTxn(range), node, [this, range, node, done](const KeyCall& call) {
    if (call.error == kCompacted) stage_->Hit(kListCompacted);
    if (!call.error.empty()) return done();
    const pb::RangeResponse& page = call.response.responses(0).response_range();
    if (!page.more() || page.kvs().empty()) return done();
    pb::RangeRequest next = range;
    next.set_key(page.kvs().rbegin()->key() + '\0');
    if (next.revision() == 0) next.set_revision(page.header().revision());
    stage_->After(random_.ExponentialNs(random_.Chance(0.3) ? 200 * kMillisecond : kMillisecond),
                  [this, next, node, done] {
                    ListPage(next, random_.Chance(0.8) ? node : SomeNode(), done);
                  });
  });
}

void KeyspaceClients::StreamRange(const Then& done) {
  struct Gathered {
    KeyCall* call = nullptr;
    Process process;
    pb::RangeResponse response;
  };
  const auto gathered = std::make_shared<Gathered>();
  const auto page = [this, gathered](const absl::Cord& bytes) {
    if (gathered->response.has_header()) stage_->Violate("Answers", "a page follows the last one");
    gathered->response.MergeFrom(Parse<pb::RangeStreamResponse>(bytes).range_response());
    return true;
  };
  const auto ended = [this, gathered, done](Reply reply) {
    reply.body = gathered->response.SerializeAsString();
    End(gathered->call, Rpc::kEtcdRangeStream, gathered->process, reply);
    done();
  };
  const pb::RangeRequest range = requests_.Range(/*in_key_order=*/true);
  const auto stream = stage_->Stream(Rpc::kEtcdRangeStream, range, page, ended);
  gathered->process = ProcessOf(stream->node->number());
  gathered->call = Begin(AsTxn(range), gathered->process);
}

// Gives the model the next changes. No compaction passes the model, so none is lost to it.
void KeyspaceClients::ListChanges(const Then& done) {
  if (journal_.model.revision() >= journal_.seen()) return done();
  own::ListChangesRequest request;
  request.set_collection(kMain);
  request.set_from_revision(journal_.model.revision() + 1);
  stage_->Call(Rpc::kKeyspaceListChanges, request, [this, done](const Reply& reply) {
    if (!reply.ok()) return done();
    const auto page = Parse<own::ListChangesResponse>(reply.body);
    std::map<int64_t, Changes> revisions;
    for (const KeyValue& kv : KeysOf(page.keys())) revisions[kv.mod_revision()].push_back(kv);
    revisions.erase(static_cast<int64_t>(page.next_revision()));  // It may be incomplete.
    for (const auto& [revision, changes] : revisions) {
      Model& model = journal_.model;
      if (revision == model.revision() + 1) model.Append(changes);
      if (revision < 2 || revision > model.revision() ||
          TextOf(model.ChangesOf(revision)) != TextOf(changes)) {
        stage_->Violate("Changes", absl::StrCat("after revision ", model.revision(),
                                                ", the keyspace lists ", TextOf(changes)));
      }
      journal_.See(stage_->now(), revision);
    }
    done();
  });
}

void KeyspaceClients::Compact(const Then& done) {
  pb::CompactionRequest request;
  const int64_t revision = std::max<int64_t>(1, journal_.model.revision() - random_.Between(0, 3));
  request.set_revision(revision);
  request.set_physical(random_.Chance(0.8));
  journal_.compactions.emplace_back(stage_->now(), revision);
  const auto replied = [this, done, revision, before = journal_.compacted](const Reply& reply) {
    const auto as_high = std::count_if(journal_.compactions.begin(), journal_.compactions.end(),
                                       [&](const auto& sent) { return sent.second >= revision; });
    if (reply.ok() ? revision <= before
                   : reply.message == kFuture || (reply.message == kCompacted && as_high == 1)) {
      stage_->Violate("Compaction", absl::StrCat("a compaction to ", revision, " after one to ",
                                                 before, " got \"", reply.message, "\""));
    }
    if (reply.ok()) journal_.compacted = std::max(journal_.compacted, revision);
    done();
  };
  stage_->Call(Rpc::kEtcdCompact, request, replied);
}

void KeyspaceClients::ReadAt(const Snapshot& snapshot, Then done) { Dump(snapshot, done); }

void KeyspaceClients::Dump(const std::optional<Snapshot>& snapshot, const Then& done) {
  own::DumpRequest request;
  request.set_collection(kMain);
  const RealTime asked = snapshot ? snapshot->asked : stage_->now();
  if (snapshot) request.set_at_version(snapshot->version);
  const Knowledge began{asked, journal_.SeenAt(asked), 0, journal_.compacted};
  stage_->Call(Rpc::kKeyspaceDump, request, [this, snapshot, began, done](const Reply& reply) {
    const bool gone = reply.reason == v1::ERROR_REASON_HISTORY_GONE || reply.message == kCompacted;
    const bool held = snapshot && !merge_asked_ && stage_->clocks.Highest() < snapshot->held_until;
    if (gone && held) stage_->Violate("Kept History", "a dump within a hold got: " + reply.message);
    if (!reply.ok()) return done();
    const auto dump = Parse<own::DumpResponse>(reply.body);
    const auto revision = static_cast<int64_t>(dump.revision());
    if (!dump.resume_key().empty()) stage_->Violate("Dumps", "a few keys do not fit into a page");
    if (revision < began.compacted) stage_->Hit(kDumpedBelow);
    journal_.See(stage_->now(), revision);
    journal_.dumps.push_back(
        {began, held ? snapshot->answered : stage_->now(), revision, KeysOf(dump.keys())});
    if (!copied_ && dump.keys_size() > 1) PlanLoad(dump);
    done();
  });
}

// Each key has a step of its own. Leases are left out.
void KeyspaceClients::PlanLoad(const own::DumpResponse& dump) {
  copied_ = dump;
  load_steps_.emplace_back().set_begin(true);
  for (own::Key& key : *copied_->mutable_keys()) {
    key.clear_lease();
    *load_steps_.emplace_back().add_keys() = key;
  }
  load_steps_.emplace_back().set_end_revision(dump.revision());
  Load();
}

void KeyspaceClients::Load() {
  load_steps_.front().set_collection(kCopy);
  stage_->Call(Rpc::kKeyspaceLoad, load_steps_.front(), [this](const Reply& reply) {
    if (reply.ok()) load_steps_.pop_front();
    if (!load_steps_.empty()) return stage_->After(20 * kMillisecond, [this] { Load(); });
    if (!stage_->ending) stage_->Hit(kLoaded);
  });
}

// A new collection splits the keyspace's range at its end, and a dropped one may be absorbed.
void KeyspaceClients::ChangeNeighbour(const Then& done) {
  if (neighbour_.empty()) {
    if (neighbours_ == 2) return done();
    admin::v1::CreateCollectionRequest request;
    request.set_name(neighbour_ = absl::StrCat("neighbour", ++neighbours_));
    request.set_type(random_.Chance(0.5) ? type::v1::COLLECTION_TYPE_ETCD
                                         : type::v1::COLLECTION_TYPE_KV);
    return stage_->Call(
        Rpc::kCollectionCreateCollection, request, [done](const Reply&) { done(); }, 2 * kSecond);
  }
  admin::v1::DropCollectionRequest request;
  request.set_name(std::exchange(neighbour_, ""));
  const auto dropped = [this, done](const Reply& reply) {
    if (!reply.ok()) return done();
    stage_->Hit(kDropped);
    merge_asked_ = true;
    admin::v1::MergeRangesRequest merge;
    merge.set_range_id(stage_->Ranges(stage_->keyspace).at(0).range_id());
    stage_->Call(
        Rpc::kClusterMergeRanges, merge, [done](const Reply&) { done(); }, 2 * kSecond);
  };
  stage_->Call(Rpc::kCollectionDropCollection, request, dropped, 2 * kSecond);
}

void KeyspaceClients::OnApplied(int, range::RangeId, const kv::Command& command, bool first) {
  if (!first) return;
  // The leader will find the lease due while it can no longer commit [E-14].
  if (command.operation == kv::Operation::kKeyspaceGrant && random_.Between(0, 99) < cuts_percent_)
    stage_->After(1950 * kMillisecond, [this] { IsolateLeader(); });
  if (command.operation == kv::Operation::kKeyspaceSweep) stage_->Hit(kSwept);
  if (command.operation == kv::Operation::kKeyspaceWrite && command.session.has_value() &&
      !logged_.emplace(command.session->client_id, command.session->sequence).second)
    stage_->Hit(kLoggedTwice);
}

int KeyspaceClients::Leader() {
  return stage_->cluster.LeadingNode(
      range::RangeId(stage_->Ranges(stage_->keyspace).at(0).range_id()));
}

void KeyspaceClients::IsolateLeader() {
  const int leader = Leader();
  if (leader < 0 || stage_->ending) return;
  for (int other = 0; other < stage_->cluster.stores(); ++other) {
    if (other == leader) continue;
    stage_->cluster.network().CutBoth(leader, other);
    stage_->After(800 * kMillisecond,
                  [this, leader, other] { stage_->cluster.network().HealBoth(leader, other); });
  }
}

void KeyspaceClients::KillLeader() {
  const int leader = Leader();
  if (leader < 0 || stage_->ending) return;
  KillBriefly(&stage_->cluster.node(leader));
}

void KeyspaceClients::KillBriefly(Node* node) {
  node->Kill(random_.Chance(0.5) ? KillKind::kProcess : KillKind::kPowerLoss);
  stage_->After(random_.Between(10, 500) * kMillisecond, [node] {
    if (!node->alive()) node->Start();
  });
}

// Leaders die about when they commit a write. Renewals overtake the expiry of a former leader.
RealTime KeyspaceClients::HoldBack(int, const server::ForwardRequest& request) {
  const kv::Operation operation = request.payload.operation;
  if (operation == kv::Operation::kKeyspaceWrite && random_.Between(0, 99) < deaths_percent_)
    stage_->After(random_.ExponentialNs(2 * kMillisecond), [this] { KillLeader(); });
  if (operation == kv::Operation::kKeyspaceExpire) stage_->After(0, [this] { leases_.RenewAll(); });
  const bool late = operation == kv::Operation::kKeyspaceExpire ||
                    (kv::IsOfKeyspaces(operation) && random_.Between(0, 99) < late_percent_);
  return late ? random_.ExponentialNs(200 * kMillisecond) : 0;
}

void KeyspaceClients::Finish() {
  leases_.AwaitExpiry();
  stage_->Insist("the last list", [this](const Stage::Tried& tried) {
    Call(Rpc::kEtcdRange, AsTxn(AllKeys()), stage_->SomeNode(),
         [tried](const KeyCall& call) { tried(call.error.empty()); });
  });
  for (Watcher& watcher : watchers_) {
    stage_->Await([&, last = journal_.seen()] { return watcher.Behind(last); });
    watcher.Stop();
  }
  stage_->Insist("listing all changes", [this](const Stage::Tried& tried) {
    ListChanges([this, tried] { tried(journal_.model.revision() >= journal_.seen()); });
  });
  stage_->Await([this] { return load_steps_.empty() ? "" : "a load does not end"; });
  if (!copied_) return;
  own::DumpRequest request;
  request.set_collection(kCopy);
  const auto dump = Parse<own::DumpResponse>(stage_->Demand(Rpc::kKeyspaceDump, request).body);
  const std::string loaded = TextOf(KeysOf(copied_->keys()));
  if (!stage_->Failed() &&
      (TextOf(KeysOf(dump.keys())) != loaded || dump.revision() < copied_->revision()))
    stage_->Violate("Loads", "a load of " + loaded + " gave " + api::MessageText(dump));
}

void KeyspaceClients::Judge(const std::vector<Feed>&) {
  const Verdict verdict = JudgeKeyspace(journal_);
  if (!verdict.guarantee.empty()) return stage_->Violate(verdict.guarantee, verdict.details);
  for (const auto& [key, kv] : journal_.model.At(journal_.model.revision())) {
    if (kv.lease() != 0) stage_->Violate("Leases", api::MessageText(kv) + " outlives its lease");
  }
  for (const auto& [name, count] : verdict.totals) stage_->totals[name] += count;
  stage_->Hit(kUnanswered, verdict.unknown_writes_executed);
  stage_->Hit(kLeaseExpired, verdict.expiries);
}

void TuneKeyspaces(Random* random, ClusterOptions* cluster) {
  BlobWorkload().tune(random, cluster);  // Large values lie in blob files.
  cluster->front.upkeep_period = std::chrono::milliseconds(random->Between(100, 1000));
  // With so short a log, a store that was away needs a snapshot.
  if (random->Chance(0.5)) {
    cluster->store.log_retain_sizes = 0;
    cluster->store.log_retain_bytes = cluster->store.log_retain_dead_bytes = 256;
  }
  // A few keys are then too many for a turn [E-19].
  if (random->Chance(0.6)) cluster->store.slice_rows = random->Between(1, 2);
  // Answers then come in parts, and wait for each other's memory.
  if (random->Chance(0.6)) {
    cluster->front.etcd_whole_answer_bytes_max = random->Between(1, 400);
    cluster->front.etcd_answers_bytes_max = random->Between(100, 8000);
  }
}

}  // namespace

WorkloadKind KeyspaceWorkload() {
  WorkloadKind kind{"keyspace", Watcher::Situations(), TuneKeyspaces,
                    [](Stage* stage) -> std::unique_ptr<Workload> {
                      return std::make_unique<KeyspaceClients>(stage);
                    }};
  kind.situations.insert(kind.situations.end(),
                         {kLoggedTwice, kUnanswered, kListCompacted, kSwept, kLeaseExpired,
                          kDropped, kDumpedBelow, kLoaded, kBetweenSlices, kDownBetweenSlices});
  return kind;
}

}  // namespace rasputin::sim::collections::keyspace
