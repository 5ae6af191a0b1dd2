// See rollbacks.h.

#include "tests/sim/rollbacks.h"

#include <glog/logging.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "range/types/descriptor.h"
#include "rasputin/storage/v1/lineage.pb.h"

namespace rasputin::sim {
namespace {

// Returns the sequence that `disk` of `owner` would show for the store of `node` after a power
// loss.
uint64_t SequenceOnDisk(const consensus::log::MemoryDirectory& disk, const Node& owner, int node) {
  const auto copy = disk.Clone();
  copy->SetCapacity(uint64_t{1} << 40);
  copy->Crash(consensus::log::CrashKind::kLoseAll, 1);
  consensus::log::Recovered recovered;
  const auto log = consensus::log::SharedLog::Open(owner.LogOptions(), copy.get(), &recovered);
  CHECK(log.ok()) << log.status();
  if (owner.number() == node) return (*log)->DurableSequence();
  uint64_t sequence = 0;
  for (const auto& [key, note] : recovered.notes) {
    storage::v1::Lineage lineage;
    CHECK(lineage.ParseFromString(note));
    if (lineage.store_id() != static_cast<uint64_t>(node) + 1) continue;
    sequence = std::max(sequence, lineage.sequence());
  }
  return sequence;
}

std::map<std::string, std::string> AllRowsOf(const kv::Engine& engine) {
  std::map<std::string, std::string> rows;
  const auto row = engine.NewIterator("", "");
  for (row->Seek(""); row->Valid(); row->Next()) rows.emplace(row->key(), row->value());
  return rows;
}

}  // namespace

// Spares would hear too little of the others for a log to be put back often.
void DrawRollbacks(ClusterOptions* cluster, WorkloadOptions*, FaultPlan* plan) {
  cluster->spares = 0;
  plan->rollbacks = true;
}

void Rollbacks::Start() {
  Scheduler& scheduler = cluster_->scheduler();
  scheduler.After(50 * kMillisecond, "rollback", 0, [this] { Start(); });
  if (is_back_) return Follow();
  if (stopped_ || quarantine_->Busy() || scheduler.now() < due_) return;
  due_ = scheduler.now() + random_.ExponentialNs(2 * kSecond);
  if (victim_ < 0) return TakeCopy();
  if (MayPutBack()) PutBack();
}

void Rollbacks::TakeCopy() {
  Node& node = cluster_->node(static_cast<int>(random_.Between(0, cluster_->stores() - 1)));
  if (node.retired()) return;
  victim_ = node.number();
  with_log_ = random_.Chance(0.75);
  with_state_ = !with_log_ || random_.Chance(0.7);
  log_ = node.directory()->Clone();
  log_->Crash(consensus::log::CrashKind::kLoseAll, 1);
  // These are the rows that a flush at this instant would leave.
  rows_ = AllRowsOf(node.engine());
}

bool Rollbacks::MayPutBack() const {
  const ClusterOptions& options = cluster_->options();
  if (cluster_->stores() >= options.stores + options.replacements) return false;
  Node& victim = cluster_->node(victim_);
  if (victim.disk_full()) return false;
  bool is_member = false;
  for (const auto& [id, descriptor] : cluster_->KnownRanges()) {
    const auto& members = descriptor.replicas();
    if (std::count_if(members.begin(), members.end(), range::IsVoter) < 3) return false;
    is_member |= range::FindStore(descriptor, victim.LogOptions().store) != nullptr;
  }
  if (!is_member || !with_log_) return is_member;
  const uint64_t copied = SequenceOnDisk(*log_, victim, victim_);
  for (int number = 0; number < cluster_->stores(); ++number) {
    Node& other = cluster_->node(number);
    if (number == victim_ || other.retired()) continue;
    if (SequenceOnDisk(*other.directory(), other, victim_) <= copied) return false;
  }
  return true;
}

void Rollbacks::PutBack() {
  Node& victim = cluster_->node(victim_);
  victim.Kill(KillKind::kPowerLoss);
  if (with_log_) {
    const auto present = victim.directory()->List();
    for (const std::string& name : *present) CHECK(victim.directory()->Remove(name).ok());
    const auto copied = log_->List();
    for (const std::string& name : *copied) {
      CHECK(victim.directory()->ReplaceFile(name, *log_->ReadFile(name)).ok());
    }
  }
  if (with_state_) {
    kv::MemoryEngine* engine = victim.mutable_engine();
    kv::EngineBatch batch;
    for (const auto& [key, value] : AllRowsOf(*engine)) batch.Delete(key);
    for (const auto& [key, value] : rows_) batch.Put(key, value);
    CHECK(engine->Write(batch).ok() && engine->StartFlush().ok());
    engine->CompleteFlush();
  }
  is_back_ = true;
  cluster_->set_rolled_back(victim_);
  cluster_->scheduler().Note(absl::StrCat("ROLLBACK of store ", victim_ + 1,
                                          with_log_ ? " log" : "", with_state_ ? " state" : ""));
  cluster_->scheduler().After(random_.ExponentialNs(kSecond), "restart",
                              static_cast<uint64_t>(victim_), [&victim] {
                                if (!victim.alive()) victim.Start();
                              });
}

void Rollbacks::Follow() {
  const Node& victim = cluster_->node(victim_);
  // An old state that opens is brought up to date from the log, as after a crash.
  if (victim.retired() || (!with_log_ && victim.alive())) {
    ++totals_[absl::StrCat(!with_log_    ? "old states"
                           : with_state_ ? "old disks"
                                         : "old logs",
                           victim.retired() ? " found" : " replayed")];
    is_back_ = false;
    victim_ = -1;
    return cluster_->set_rolled_back(-1);
  }
  for (const range::ReplicaStatus& replica : victim.ListReplicas()) {
    if (replica.role != consensus::Role::kLeader) continue;
    cluster_->checkers().Report(
        "Rollback", absl::StrCat("store ", victim_ + 1, " went back in time, and leads range ",
                                 replica.descriptor.range_id()));
  }
}

}  // namespace rasputin::sim
