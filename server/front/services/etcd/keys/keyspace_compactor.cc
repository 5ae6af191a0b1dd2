// See keyspace_compactor.h.

#include "server/front/services/etcd/keys/keyspace_compactor.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "api/route/full_key.h"
#include "api/wire/big_endian.h"
#include "rasputin/storage/v1/history.pb.h"
#include "server/front/calls/admin_message.h"
#include "server/front/history/range_closer.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {
namespace {

// Upkeep rounds this up to its period.
constexpr Duration kNextPeriod{1};
// A visit ends after this long, so that the next one sees a change of the leader or the quota.
constexpr Duration kSweepingPerVisit = std::chrono::seconds(1);
// A sweep that a protected timestamp or a pin has stopped is tried again after this long.
constexpr Duration kSweepRest = std::chrono::seconds(2);

}  // namespace

KeyspaceCompactor::KeyspaceCompactor(PartList* parts, const FrontOptions* options, StorePort* store,
                                     api::Router* router, Dispatcher* dispatcher,
                                     Keyspaces* keyspaces, Upkeep* upkeep, const RevisionPins* pins)
    : FrontPart(parts),
      options_(options),
      store_(store),
      router_(router),
      dispatcher_(dispatcher),
      keyspaces_(keyspaces),
      pins_(pins) {
  upkeep->SetJob(type::v1::COLLECTION_TYPE_ETCD,
                 [this](UpkeepRange range) { return Visit(std::move(range)); });
}

Task<CallResult> KeyspaceCompactor::Compact(uint64_t keyspace,
                                            etcdserverpb::CompactionRequest request,
                                            Instant deadline) {
  return Shield(&tasks_, CompactAndSweep(keyspace, std::move(request), deadline));
}

Task<CallResult> KeyspaceCompactor::CompactAndSweep(uint64_t keyspace,
                                                    etcdserverpb::CompactionRequest request,
                                                    Instant deadline) {
  const KeyspaceWriteReply reply = co_await SendCompaction(keyspace, request.revision(), deadline);
  if (reply.error.has_value()) co_return *reply.error;
  const storage::v1::KeyspaceState& state = reply.message.state();
  if (request.physical()) {
    // The compaction is in force, so the client hears of no error. The upkeep sweeps what is left.
    Task<bool> sweep = Sweep(keyspace, state.compacted(), kSweepDelay);
    co_await WithDeadline(scheduler_, deadline, Shield(&tasks_, std::move(sweep)));
  }
  etcdserverpb::CompactionResponse response;
  keyspaces_->FillHeader(keyspace, state.revision(), response.mutable_header());
  co_return OkResult(response);
}

Task<Duration> KeyspaceCompactor::Visit(UpkeepRange range) {
  const uint64_t keyspace = range.collection.id();
  const bool hurries = range.collection.over_quota();
  const uint64_t retention_ms = range.collection.options().retention_ms();
  const bool ages = retention_ms != 0;
  const uint64_t now_ms = store_->ClockVersion(now()) >> 16;
  storage::v1::KeyspaceRead read;
  if (ages && retention_ms < now_ms) read.set_revision_at((now_ms - retention_ms) << 16);
  const KeyspaceReadReply reply =
      co_await keyspaces_->Read(keyspace, std::move(read), now().boot + kEtcdCallDuration);
  const storage::v1::KeyspaceState& state = reply.message.state();
  // If a client has compacted beyond the retention, the refusal still shows the state.
  const bool failed =
      reply.error.has_value() && reply.message.refusal() != storage::v1::KEYSPACE_REFUSAL_COMPACTED;
  if (failed || state.loading()) co_return kNextPeriod;
  // The first revision has no changes, so compacting it would gain nothing.
  const uint64_t compacted = std::max<uint64_t>(state.compacted(), 1);
  if (ages && reply.message.revision() > compacted) {
    const KeyspaceWriteReply result = co_await SendCompaction(
        keyspace, static_cast<int64_t>(reply.message.revision()), now().boot + kEtcdCallDuration);
    if (result.error.has_value()) co_return kNextPeriod;
    co_return co_await SweepIfDue(keyspace, result.message.state(), hurries);
  }
  if (state.sweep_from() < state.compacted())
    co_return co_await SweepIfDue(keyspace, state, hurries);
  schedules_.erase(keyspace);
  co_return ages&& compacted < state.revision() ? kNextPeriod : Duration::max();
}

Task<Duration> KeyspaceCompactor::SweepIfDue(uint64_t keyspace, storage::v1::KeyspaceState state,
                                             bool hurries) {
  Schedule& schedule = schedules_[keyspace];
  if (now().boot >= schedule.ripe_at) {
    schedule.ripe = schedule.ripening;
    if (state.compacted() > schedule.ripening) {
      schedule.ripening = state.compacted();
      schedule.ripe_at = now().boot + kSweepDelay;
    }
  }
  const uint64_t below = hurries ? state.compacted() : schedule.ripe;
  if (below <= state.sweep_from() || now().boot < schedule.rests_until) co_return kNextPeriod;
  const bool is_stuck =
      std::exchange(schedule.tried_from, state.sweep_from()) == state.sweep_from();
  if (hurries && is_stuck) co_await EndReleasedHolds(keyspace);
  const bool more = co_await Sweep(keyspace, below, kSweepingPerVisit);
  if (more) co_return Duration::zero();
  schedules_[keyspace].rests_until = now().boot + kSweepRest;
  co_return kNextPeriod;
}

Task<KeyspaceWriteReply> KeyspaceCompactor::SendCompaction(uint64_t keyspace, int64_t revision,
                                                           Instant deadline) {
  storage::v1::KeyspaceCompact compact;
  compact.set_revision(revision);
  return keyspaces_->Write(keyspace, kv::Operation::kKeyspaceCompact,
                           absl::Cord(compact.SerializeAsString()), deadline);
}

Task<> KeyspaceCompactor::EndReleasedHolds(uint64_t keyspace) {
  storage::v1::CloseCommand close;
  close.set_end_released(true);
  RangeCall call = CloseCall(close, api::KeyPrefix(keyspace), now().boot + kEtcdCallDuration);
  co_await dispatcher_->Ask<storage::v1::CloseResult>(std::move(call));
}

Task<bool> KeyspaceCompactor::Sweep(uint64_t keyspace, uint64_t below, Duration duration) {
  storage::v1::KeyspaceSweep sweep;
  sweep.set_below(co_await FindLowestPin(keyspace, below));
  const Instant until = now().boot + duration;
  const absl::Cord command(sweep.SerializeAsString());
  do {
    const KeyspaceWriteReply reply = co_await keyspaces_->Write(
        keyspace, kv::Operation::kKeyspaceSweep, command, now().boot + kEtcdCallDuration);
    if (reply.error.has_value() || !reply.message.more()) co_return false;
  } while (now().boot < until);
  co_return true;
}

// The compaction is in force, so no answer can begin below it after a store has been asked.
Task<uint64_t> KeyspaceCompactor::FindLowestPin(uint64_t keyspace, uint64_t below) {
  below = std::min(below, pins_->Lowest(keyspace).value_or(below));
  std::vector<Promise<RangeAnswer>> answers;
  for (const type::v1::StoreDescriptor& store : router_->Stores()) {
    RangeCall question;
    question.kind = ForwardKind::kPinnedRevision;
    question.store = StoreId(store.store_id());
    question.body = api::BigEndian(keyspace, sizeof(keyspace));
    question.deadline = now().boot + options_->status_wait;
    if (question.store != dispatcher_->self())
      answers.push_back(dispatcher_->Post(std::move(question)));
  }
  for (const Promise<RangeAnswer>& promised : answers) {
    const RangeAnswer answer = co_await promised.Take();
    if (!answer.ok() || answer.response.body.empty()) continue;
    below = std::min(below, api::ReadBigEndian(std::string(answer.response.body)));
  }
  co_return below;
}

}  // namespace rasputin::server
