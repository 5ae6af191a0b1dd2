// See keyspace_compactor.h.

#include "server/front/etcd/keys/keyspace_compactor.h"

#include <algorithm>
#include <utility>

#include "absl/strings/cord.h"

namespace rasputin::server {
namespace {

using ResultReply = KeyspaceReply<storage::v1::KeyspaceResult>;

// Upkeep rounds this up to its period.
constexpr Duration kNextPeriod{1};
// A visit ends after this long, so that the next one sees a change of the leader or the quota.
constexpr Duration kSweepingPerVisit = std::chrono::seconds(1);
// A sweep that a hold has stopped is tried again after this long.
constexpr Duration kSweepRest = std::chrono::seconds(2);

}  // namespace

KeyspaceCompactor::KeyspaceCompactor(Keyspaces* keyspaces, Upkeep* upkeep) : keyspaces_(keyspaces) {
  upkeep->SetJob(type::v1::COLLECTION_TYPE_ETCD,
                 [this](const ClockReading& now, const UpkeepRange& range, Upkeep::Done done) {
                   Visit(now, range, std::move(done));
                 });
}

void KeyspaceCompactor::Compact(const ClockReading& now, CallId id, uint64_t keyspace,
                                const etcdserverpb::CompactionRequest& request, Instant deadline) {
  auto on_result = [this, id, keyspace, deadline, physical = request.physical()](
                       const ClockReading& when, ResultReply reply) {
    if (reply.error.has_value()) return keyspaces_->calls().Finish(id, *std::move(reply.error));
    const auto answer = [this, id, keyspace, revision = reply.message.state().revision()](
                            const ClockReading&, bool /*more*/ = false) {
      etcdserverpb::CompactionResponse response;
      keyspaces_->FillHeader(keyspace, revision, response.mutable_header());
      keyspaces_->Answer(id, response);
    };
    if (!physical) return answer(when);
    // The compaction is in force, so the client hears of no error. The upkeep sweeps what is left.
    keyspaces_->items().dispatcher().After(when, deadline - when.boot, answer);
    Sweep(when, keyspace, reply.message.state().compacted(), when.boot + kSweepDelay, answer);
  };
  SendCompaction(now, keyspace, request.revision(), deadline, std::move(on_result));
}

void KeyspaceCompactor::Visit(const ClockReading& now, const UpkeepRange& range,
                              Upkeep::Done done) {
  const uint64_t keyspace = range.collection.id();
  const uint64_t retention_ms = range.collection.options().retention_ms();
  const uint64_t now_ms = keyspaces_->items().ClockVersion(now) >> 16;
  storage::v1::KeyspaceRead read;
  if (retention_ms != 0 && retention_ms < now_ms) {
    read.set_revision_at((now_ms - retention_ms) << 16);
  }
  auto on_state = [this, keyspace, ages = retention_ms != 0,
                   hurries = range.collection.over_quota(), done = std::move(done)](
                      const ClockReading& when, KeyspaceReply<storage::v1::KeyspaceAnswer> reply) {
    const storage::v1::KeyspaceState& state = reply.message.state();
    // If a client has compacted beyond the retention, the refusal still shows the state.
    const bool failed = reply.error.has_value() &&
                        reply.message.refusal() != storage::v1::KEYSPACE_REFUSAL_COMPACTED;
    if (failed || state.loading()) return done(when, kNextPeriod);
    // The first revision has no changes, so compacting it would gain nothing.
    const uint64_t compacted = std::max<uint64_t>(state.compacted(), 1);
    if (ages && reply.message.revision() > compacted) {
      return SendCompaction(
          when, keyspace, static_cast<int64_t>(reply.message.revision()),
          when.boot + kEtcdCallDuration,
          [this, keyspace, hurries, done](const ClockReading& later, const ResultReply& result) {
            if (result.error.has_value()) return done(later, kNextPeriod);
            SweepIfDue(later, keyspace, result.message.state(), hurries, done);
          });
    }
    if (state.sweep_from() < state.compacted()) {
      return SweepIfDue(when, keyspace, state, hurries, done);
    }
    schedules_.erase(keyspace);
    done(when, ages && compacted < state.revision() ? kNextPeriod : Duration::max());
  };
  keyspaces_->Read(now, keyspace, std::move(read), now.boot + kEtcdCallDuration,
                   std::move(on_state));
}

void KeyspaceCompactor::SweepIfDue(const ClockReading& now, uint64_t keyspace,
                                   const storage::v1::KeyspaceState& state, bool hurries,
                                   Upkeep::Done done) {
  Schedule& schedule = schedules_[keyspace];
  if (now.boot >= schedule.ripe_at) {
    schedule.ripe = schedule.ripening;
    if (state.compacted() > schedule.ripening) {
      schedule.ripening = state.compacted();
      schedule.ripe_at = now.boot + kSweepDelay;
    }
  }
  const uint64_t below = hurries ? state.compacted() : schedule.ripe;
  if (below <= state.sweep_from() || now.boot < schedule.rests_until) return done(now, kNextPeriod);
  Sweep(now, keyspace, below, now.boot + kSweepingPerVisit,
        [this, keyspace, done = std::move(done)](const ClockReading& when, bool more) {
          if (!more) schedules_[keyspace].rests_until = when.boot + kSweepRest;
          done(when, more ? Duration::zero() : kNextPeriod);
        });
}

void KeyspaceCompactor::SendCompaction(const ClockReading& now, uint64_t keyspace, int64_t revision,
                                       Instant deadline,
                                       Keyspaces::Then<storage::v1::KeyspaceResult> then) {
  storage::v1::KeyspaceCompact compact;
  compact.set_revision(revision);
  keyspaces_->Write(now, keyspace, kv::Operation::kKeyspaceCompact,
                    absl::Cord(compact.SerializeAsString()), deadline, std::move(then));
}

void KeyspaceCompactor::Sweep(const ClockReading& now, uint64_t keyspace, uint64_t below,
                              Instant until, Swept then) {
  storage::v1::KeyspaceSweep sweep;
  sweep.set_below(below);
  auto on_result = [this, keyspace, below, until, then = std::move(then)](
                       const ClockReading& when, const ResultReply& reply) {
    const bool more = !reply.error.has_value() && reply.message.more();
    if (!more || when.boot >= until) return then(when, more);
    Sweep(when, keyspace, below, until, then);
  };
  keyspaces_->Write(now, keyspace, kv::Operation::kKeyspaceSweep,
                    absl::Cord(sweep.SerializeAsString()), now.boot + kEtcdCallDuration,
                    std::move(on_result));
}

}  // namespace rasputin::server
