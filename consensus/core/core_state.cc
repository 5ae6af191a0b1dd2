// See core_state.h.

#include "consensus/core/core_state.h"

#include <glog/logging.h>

#include <algorithm>

#include "api/base/random/splitmix64.h"
#include "consensus/core/configuration_codec.h"

namespace rasputin::consensus {
namespace {

Message MakeMessage(const CoreState& from, const Member& to, MessageBody body) {
  Message m;
  m.range = from.options.range;
  m.from = from.options.self;
  m.to = to.replica;
  m.from_store = from.options.self_store;
  m.to_store = to.store;
  m.term = from.hs.term;
  m.body = std::move(body);
  return m;
}

}  // namespace

bool WellFormed(const LogPosition& previous, absl::Span<const Entry> entries, Term term) {
  Index expected = previous.index;
  Term lowest = previous.term;
  for (const Entry& entry : entries) {
    expected = expected.Next();
    if (entry.index != expected || entry.term < lowest || entry.term > term) return false;
    lowest = entry.term;
    if (entry.type == EntryType::kConfig && !DecodeConfiguration(entry.payload).ok()) return false;
  }
  return true;
}

CoreState::CoreState(const CoreOptions& given, const InitialState& initial, const LogView* view,
                     const LeaseView* store_leases, const ClockReading& start)
    : options(given),
      leases(store_leases),
      log(view),
      hs(initial.hard_state),
      commit(std::max(initial.applied, initial.committed)),
      applied(initial.applied),
      now(start),
      random_state(api::MixBits(options.seed) ^ api::SplitMix64(options.self.value())) {
  CHECK(options.self.IsSet() && options.self_store.IsSet());
  CHECK(applied <= log.Last().index) << "the state machine is ahead of the log";
  CHECK(commit <= log.Last().index) << "what is committed is not in the log";
  CHECK(log.Start().index <= applied) << "entries to be applied were cut from the log";
  CHECK(options.election_delay_min > Duration::zero() &&
        options.election_delay_min < options.election_delay_max);
  // A log that ends in a term above one's own could still be overwritten by a leader of a lower
  // one. Only a snapshot leaves such a log; whoever voted in that term has it on record already.
  if (hs.term < log.Last().term) {
    hs.term = log.Last().term;
    hs.vote = ReplicaId();
    hard_state_changed = true;
  }
  was_bound = IsBound();
}

void CoreState::Advance(const ClockReading& to) {
  CHECK(to.boot >= now.boot && to.raw >= now.raw) << "time went backwards";
  now = to;
}

uint64_t CoreState::Random() { return api::NextSplitMix64(&random_state); }

Duration CoreState::RandomBetween(Duration min, Duration max) {
  const uint64_t span = static_cast<uint64_t>(std::max<int64_t>(1, (max - min).count()));
  return min + Duration(static_cast<int64_t>(Random() % span));
}

bool CoreState::IsBound() const {
  // Until the store has durably withdrawn the epoch: expired alone is still bound.
  return hs.bound_leader.IsSet() && hs.bound_term > hs.released_term &&
         hs.bound_epoch >= leases->LowestAccepted(hs.bound_store);
}

StoreId CoreState::StoreOf(ReplicaId id) const {
  const Member* member = configuration.Find(id);
  return member == nullptr ? StoreId() : member->store;
}

StoreId CoreState::LeaderStoreHint() const {
  const StoreId store = leader == options.self ? options.self_store : StoreOf(leader);
  // A leader that this replica's log does not know yet, or no more, has bound it.
  if (!store.IsSet() && leader.IsSet() && leader == hs.bound_leader) return hs.bound_store;
  return store;
}

void CoreState::Send(const Member& to, MessageBody body) {
  ready.send_after_persist.push_back(MakeMessage(*this, to, std::move(body)));
}

void CoreState::SendNow(const Member& to, MessageBody body) {
  ready.send_now.push_back(MakeMessage(*this, to, std::move(body)));
}

void CoreState::Emit(EventType type, ReplicaId peer, Index index, uint64_t detail) {
  Event event;
  event.type = type;
  event.range = options.range;
  event.replica = options.self;
  event.term = hs.term;
  event.peer = peer;
  event.index = index;
  event.detail = detail;
  if (type == EventType::kBound) event.epoch = hs.bound_epoch;
  ready.events.push_back(event);
}

bool CoreState::RestoreConfigurations(const Configuration& as_applied) {
  configurations.push_back({applied, as_applied});
  Index next = applied.Next();
  while (next <= log.Last().index) {
    const auto read = log.Read(next, log.Last().index, options.max_append_bytes);
    if (!read.ok()) return false;
    for (const Entry& entry : *read) {
      if (entry.type != EntryType::kConfig) continue;
      auto decoded = DecodeConfiguration(entry.payload);
      if (!decoded.ok()) return false;
      configurations.push_back({entry.index, *std::move(decoded)});
    }
    next = read->back().index.Next();
  }
  return true;
}

void CoreState::SetConfiguration() {
  configuration = configurations.back().configuration;
  others.clear();
  for (const Member& member : configuration.AllMembers()) {
    if (member.replica != options.self) others.push_back(member);
  }
}

bool CoreState::Append(std::vector<Entry> entries) {
  const Index first = entries.front().index;
  bool changed = false;
  while (configurations.back().index >= first) {
    CHECK(configurations.size() > 1) << "[H-14] would truncate an applied configuration";
    configurations.pop_back();
    changed = true;
  }
  for (const Entry& entry : entries) {
    if (entry.type != EntryType::kConfig) continue;
    auto decoded = DecodeConfiguration(entry.payload);
    CHECK(decoded.ok()) << "not well-formed, and appended";
    configurations.push_back({entry.index, *std::move(decoded)});
    changed = true;
  }
  log.Append(std::move(entries), commit);
  if (!changed) return false;
  SetConfiguration();
  Emit(EventType::kConfigurationChanged, ReplicaId(), configurations.back().index);
  return true;
}

void CoreState::CommitTo(Index index) {
  if (index <= commit) return;
  CHECK(index <= log.Last().index) << "committed beyond the log";
  commit = index;
  Emit(EventType::kCommitAdvanced, ReplicaId(), index);
}

void CoreState::ForgetAppliedConfigurations() {
  while (configurations.size() > 1 && configurations[1].index <= applied) {
    configurations.pop_front();
  }
}

}  // namespace rasputin::consensus
