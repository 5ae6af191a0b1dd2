// See replica_bench.h.

#include "range/testing/replica_bench.h"

#include <glog/logging.h>

#include <utility>

#include "absl/strings/str_cat.h"
#include "consensus/driver/group.h"
#include "range/types/descriptor.h"
#include "rasputin/kv/v1/kv.pb.h"

namespace rasputin::range {
namespace {

using consensus::Duration;
using consensus::HardState;
using consensus::Instant;
using consensus::LogPosition;
using consensus::Message;
using consensus::Term;
using consensus::lease::LeaseUpdate;
using consensus::log::Lsn;
using consensus::log::RangeAppend;
using storage::v1::AbsorbedRange;
using storage::v1::StoreManifest;

constexpr LogPosition kStart{Term(kFirstTerm), consensus::Index(kFirstIndex)};
constexpr kv::AppliedState kFirstState{kFirstIndex, kFirstTerm, 0};

std::string FullKey(const std::string& key) { return CollectionPrefix(kDefaultCollectionId) + key; }

}  // namespace

ReplicaBench::ReplicaBench() {
  options.lease_duration = kLease;
  leases.Apply(SupportBy(1));
}

RangeDescriptor ReplicaBench::Range(uint64_t id, const std::string& start, const std::string& end,
                                    const std::vector<uint64_t>& stores, uint64_t generation) {
  RangeDescriptor descriptor;
  descriptor.set_range_id(id);
  descriptor.set_generation(generation);
  descriptor.set_collection_id(kDefaultCollectionId);
  descriptor.set_start_key(FullKey(start));
  descriptor.set_end_key(FullKey(end));
  for (const uint64_t store : stores) {
    auto* member = descriptor.add_replicas();
    member->set_replica_id(store);
    member->set_store_id(store);
  }
  descriptor.set_next_replica_id(stores.back() + 1);
  return descriptor;
}

RangeDescriptor ReplicaBench::MergedRange() { return Range(5, "a", "z", {1, 2, 3}, 4); }

AbsorbedRange ReplicaBench::MergeRecord() {
  const RangeDescriptor merged = MergedRange();
  AbsorbedRange record;
  record.set_range_id(6);
  record.set_generation(merged.generation());
  record.set_start_key(merged.start_key());
  record.set_end_key(merged.end_key());
  return record;
}

Message ReplicaBench::From(uint64_t store, uint64_t range, consensus::MessageBody body) {
  return {RangeId(range), Generation(1), ReplicaId(store), ReplicaId(1),
          StoreId(store), StoreId(1),    Term(1),          std::move(body)};
}

consensus::AppendRequest ReplicaBench::AppendOfOneEntry() {
  consensus::AppendRequest append;
  append.previous = kStart;
  append.entries.push_back({kStart.term, kStart.index.Next(), consensus::EntryType::kNoop, {}});
  append.epoch = consensus::Epoch(1);
  return append;
}

LeaseUpdate ReplicaBench::SupportBy(uint64_t store) const {
  LeaseUpdate update;
  update.peer = StoreId(store);
  update.own_epoch = update.lowest_accepted = consensus::Epoch(1);
  update.disk_works_until = consensus::DualInstant::At(now).Plus(kLease);
  update.support = {update.own_epoch, update.disk_works_until};
  update.held_until = update.support.until;
  return update;
}

Request ReplicaBench::GetRequest(const std::string& key) {
  kv::v1::GetRequest get;
  get.set_key(key);
  Request request;
  request.range = RangeId(5);
  request.generation = Generation(1);
  request.operation = kv::Operation::kGet;
  request.body = get.SerializeAsString();
  request.first_key = request.last_key = FullKey(key);
  request.completion = this;
  return request;
}

Request ReplicaBench::SetRequest(const std::string& key) {
  kv::v1::SetRequest set;
  set.set_key(key);
  Request request = GetRequest(key);
  request.operation = kv::Operation::kSet;
  request.body = set.SerializeAsString();
  return request;
}

void ReplicaBench::WriteRows(const RangeDescriptor& descriptor, const kv::AppliedState& applied,
                             kv::IndexedBatch* to) {
  kv::WriteDescriptor(descriptor.range_id(), descriptor.SerializeAsString(), to);
  kv::WriteAppliedState(descriptor.range_id(), applied, to);
  CHECK(to->Commit().ok());
}

void ReplicaBench::Persist(const RangeDescriptor& descriptor) {
  WriteRows(descriptor, kFirstState, &batch);
  RangeAppend append;
  append.range = RangeId(descriptor.range_id());
  append.hard_state.emplace().term = kStart.term;
  append.log_start = kStart;
  recovered.ranges[append.range] = {*append.hard_state, kStart, kStart};
  log->Append({append});
  SyncLog();
}

Replica* ReplicaBench::AddFollower(const RangeDescriptor& descriptor) {
  return AddStarted(descriptor, /*leads=*/false);
}

Replica* ReplicaBench::AddLeader(const RangeDescriptor& descriptor) {
  Replica* leader = AddStarted(descriptor, /*leads=*/true);
  Replicate(leader);
  Apply(leader);
  return leader;
}

Replica* ReplicaBench::AddLoneLeader() { return AddLeader(Range(5, "a", "m", {1})); }

void ReplicaBench::Drop(uint64_t range) { replicas.Drop(RangeId(range), outbox.answers()); }

void ReplicaBench::Replicate(Replica* replica) {
  consensus::Group& group = replica->group();
  consensus::TurnEffects effects;
  group.core().Tick(now);
  while (group.Collect(&effects)) {
    group.OnAppended(log->Append(std::exchange(effects.appends, {})));
    group.OnDurable(now, SyncLog(), &effects);
  }
}

void ReplicaBench::Apply(Replica* replica) {
  ApplyResults results;
  if (!replica->applier().ApplyCommitted(&batch, &results, /*bytes_max=*/1 << 20).value()) return;
  CHECK(batch.Commit().ok());
  replica->OnCommitted();
}

void ReplicaBench::Advance(Duration time) {
  now.boot += time;
  now.raw += time;
  now.wall_us += std::chrono::duration_cast<std::chrono::microseconds>(time).count();
}

Lsn ReplicaBench::SyncLog() {
  while (log->HasPending()) {
    auto job = log->TakeWrite();
    CHECK(log->Execute(job.get()).ok());
    log->FinishWrite(std::move(job));
  }
  return log->durable();
}

void ReplicaBench::FlushEngine() {
  CHECK(engine.StartFlush().ok());
  engine.CompleteFlush();
}

bool ReplicaBench::HasLog(uint64_t range) const { return log->Start(RangeId(range)).index.IsSet(); }

std::vector<Outcome> ReplicaBench::TakeOutcomes() {
  outbox.GiveAnswers();
  return std::exchange(outcomes_, {});
}

std::vector<Message> ReplicaBench::TakeSent() {
  outbox.SendMessages();
  return std::exchange(sent_, {});
}

ClockReading ReplicaBench::StartTime() {
  ClockReading start;
  start.boot = start.raw = Instant(std::chrono::seconds(1));
  start.wall_us = 1'700'000'000'000'000;
  return start;
}

StoreManifest ReplicaBench::MakeManifest() {
  StoreManifest made;
  made.set_cluster_id(42);
  made.set_store_id(1);
  made.add_forgotten_store_ids(kForgottenStore);
  return made;
}

std::unique_ptr<consensus::log::SharedLog> ReplicaBench::MakeLog() {
  consensus::log::LogOptions small;
  small.store = StoreId(1);
  small.segment_bytes = small.reserve_bytes = 1 << 20;
  return consensus::log::SharedLog::Open(small, &directory, &recovered).value();
}

ReplicaContext ReplicaBench::MakeContext() {
  ReplicaContext context;
  context.store = StoreId(1);
  context.ports = &ports;
  context.log = log.get();
  context.leases = &leases;
  context.versions = &versions;
  context.loads = &loads;
  context.turn_began = now.boot;
  context.lease_duration = kLease;
  return context;
}

Replica* ReplicaBench::AddStarted(const RangeDescriptor& descriptor, bool leads) {
  Persist(descriptor);
  Replica* replica = replicas.Add(descriptor, kFirstState);
  HardState hard_state;
  hard_state.term = kStart.term;
  if (leads) hard_state.vote = replica->self();
  consensus::CoreOptions core;
  core.lease_duration = kLease;
  replica->Start(core, hard_state, leads, now);
  return replica;
}

void ReplicaBench::Send(StoreId /*to*/, std::vector<Message> messages) {
  ++transport_calls;
  for (Message& message : messages) sent_.push_back(std::move(message));
}

void ReplicaBench::OnDescriptor(const RangeDescriptor& descriptor, bool leads) {
  observed.push_back(absl::StrCat(leads ? "leads " : "holds ", descriptor.range_id()));
}

void ReplicaBench::OnLeader(RangeId range, StoreId leader) {
  observed.push_back(absl::StrCat("store ", leader.value(), " leads ", range.value()));
}

void ReplicaBench::OnRemoved(RangeId range) {
  observed.push_back(absl::StrCat("removed ", range.value()));
}

}  // namespace rasputin::range
