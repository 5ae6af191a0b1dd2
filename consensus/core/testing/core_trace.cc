// Turns Readys into steps; see core_trace.h.

#include "consensus/core/testing/core_trace.h"

#include <glog/logging.h>

#include <algorithm>
#include <limits>
#include <variant>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "consensus/core/configuration_codec.h"

namespace rasputin::consensus {
namespace {

std::string IdList(const std::vector<Member>& members) {
  return absl::StrJoin(members, ",", [](std::string* out, const Member& member) {
    absl::StrAppend(out, member.replica.value());
  });
}

std::string VoterLists(const Configuration& configuration) {
  return absl::StrCat(IdList(configuration.voters), "/", IdList(configuration.outgoing));
}

}  // namespace

template <typename... Words>
void CoreTrace::Line(const char* verb, ReplicaId id, const Words&... words) {
  *out_ << verb << ' ' << id;
  ((*out_ << ' ' << words), ...);
  *out_ << '\n' << std::flush;
}

std::string CoreTrace::BodyOf(const Entry& entry) {
  if (entry.type == EntryType::kNoop) return "0";
  if (entry.type == EntryType::kConfig) {
    const auto configuration = DecodeConfiguration(entry.payload);
    return configuration.ok() ? VoterLists(*configuration) : "unreadable";
  }
  return absl::StrCat(commands_.emplace(entry.payload, commands_.size() + 1).first->second);
}

// Each word has a space before it.
std::string CoreTrace::WordsOf(const std::vector<Entry>& entries) {
  std::string words;
  for (const Entry& entry : entries) {
    absl::StrAppend(&words, " ", entry.term.value(), ":", BodyOf(entry));
  }
  return words;
}

std::string CoreTrace::WordsOf(const HardState& hard_state, Index after,
                               const std::vector<Entry>& entries) {
  return absl::StrCat(hard_state.term.value(), " ", hard_state.vote.value(), " ",
                      hard_state.bound_leader.value(), " ", hard_state.bound_term.value(), " ",
                      hard_state.bound_epoch.value(), " ", hard_state.released_term.value(), " ",
                      after.value(), WordsOf(entries));
}

void CoreTrace::Begin(const Configuration& first) {
  *out_ << "group " << IdList(first.voters) << ' ' << name_ << '\n' << std::flush;
}

void CoreTrace::OnFirstVotesGiven(const Configuration& first, ReplicaId leader) {
  HardState voted;
  voted.term = Term(1);
  voted.vote = leader;
  const auto write = [&](ReplicaId id) {
    Line("write", id, WordsOf(voted, Index(), {}));
    Line("durable", id);
  };
  Line("stand", leader, voted.term);
  write(leader);
  for (const Member& voter : first.voters) {
    if (voter.replica == leader) continue;
    Line("raise", voter.replica, voted.term);
    Line("vote", voter.replica, leader);
    write(voter.replica);
  }
}

void CoreTrace::End() { *out_ << "end\n" << std::flush; }

// ---- The life of a replica.

void CoreTrace::OnCreated(const Member& member, const LeaseView* leases) {
  Replica& replica = replicas_[member.replica];
  replica.id = member.replica;
  replica.store = member.store;
  replica.leases = leases;
  for (const auto& [id, grantor] : replicas_) OnLeasesChanged(grantor.store);
}

void CoreTrace::OnStarted(const Core& core, const LogView& log) {
  Replica& replica = replicas_.at(core.self());
  replica.shown = replica.written = core.hard_state();
  replica.written_last = log.Last().index;
  replica.applied = core.applied_index();
  std::vector<Entry> entries;
  if (log.Start().index < log.Last().index) {
    auto read =
        log.Read(log.Start().index.Next(), log.Last().index, std::numeric_limits<uint64_t>::max());
    CHECK(read.ok()) << read.status();
    entries = *std::move(read);
  }
  Line("start", replica.id, core.applied_index(),
       WordsOf(core.hard_state(), log.Start().index, entries));
  Line("members", replica.id, VoterLists(core.configuration()));
}

void CoreTrace::OnCrashed(ReplicaId id, Index applied) {
  Replica& replica = replicas_.at(id);
  Resign(&replica);
  Line("crash", id, applied);
  replica.waiting_writes = 0;
  replica.reads.clear();
  replica.cleared.clear();
}

void CoreTrace::OnInstalled(ReplicaId id, const HardState& hard_state, LogPosition position) {
  Replica& replica = replicas_.at(id);
  Raise(&replica, hard_state.term);
  // A leader that has just restarted may have applied nothing. Its snapshot brings only a term.
  const bool empty = !position.index.IsSet();
  if (!empty) Line("install", id, position.index);
  replica.written = hard_state;
  replica.written_last = position.index;
  ShowWrite(&replica, {});
  while (replica.waiting_writes > 0) OnDurable(id);
  if (!empty) {
    Line("learn", id, position.index);
    Line("restore", id, position.term, position.index);
  }
  OnCrashed(id, position.index);
}

void CoreTrace::OnStoodAlone(ReplicaId id, const HardState& hard_state, Index last, Index applied) {
  Replica& replica = replicas_.at(id);
  Line("stand", id, hard_state.term);
  if (!hard_state.bound_leader.IsSet()) Line("unbind", id);
  replica.written = hard_state;
  replica.written_last = last;
  ShowWrite(&replica, {});
  OnDurable(id);
  OnCrashed(id, applied);
}

// ---- Inputs.

void CoreTrace::OnStep(const Message& message) {
  replicas_.at(message.to).pulls = std::holds_alternative<PullReply>(message.body);
}

void CoreTrace::OnReadIndexRequested(ReplicaId id, uint64_t context) {
  replicas_.at(id).reads[context].number = ++last_read_;
}

// The specification has an epoch for each pair of replicas, where the stores have one for all.
void CoreTrace::OnLeasesChanged(StoreId store) {
  for (auto& [id, grantor] : replicas_) {
    if (grantor.store != store) continue;
    for (auto& [holder_id, holder] : replicas_) {
      if (holder.store == store) continue;
      const Epoch lowest = grantor.leases->LowestAccepted(holder.store);
      Epoch& shown = grantor.lowest.try_emplace(holder_id, 1).first->second;
      if (lowest == shown) continue;
      shown = lowest;
      holder.lease_shown = false;
      Line("withdraw", id, holder_id, lowest);
    }
  }
}

// ---- Effects.

// The steps come from the events and from the core's state, but the write comes from the Ready. The
// checker therefore notices a change that the core does not write.
void CoreTrace::OnReady(const Core& core, const Ready& ready) {
  Replica& replica = replicas_.at(core.self());
  const HardState& hard_state = core.hard_state();
  if (hard_state.released_term != replica.shown.released_term) {
    Line("release", replica.id, hard_state.released_term);
  }
  bool entries_shown = ready.entries.empty();
  bool members_may_differ = false;
  for (const Event& event : ready.events) {
    ShowEvent(&replica, event, ready, &entries_shown);
    members_may_differ = members_may_differ || event.type == EventType::kLogTruncated ||
                         event.type == EventType::kConfigurationChanged;
  }
  Raise(&replica, hard_state.term);
  if (!entries_shown) ShowEntries(&replica, ready.entries);
  if (replica.shown.bound_leader.IsSet() && !hard_state.bound_leader.IsSet()) {
    Line("unbind", replica.id);
  }
  replica.shown = hard_state;
  if (members_may_differ) Line("members", replica.id, VoterLists(core.configuration()));
  if (ready.persist_sequence != 0) {
    replica.written = ready.hard_state.value_or(replica.written);
    ShowWrite(&replica, ready.entries);
  }
  if (replica.led == hard_state.term) BeginRounds(&replica);
  FollowRounds(&replica, ready.send_now);
  FollowRounds(&replica, ready.send_after_persist);
  EndRounds(&replica, ready.reads);
  ShowApplied(&replica, ready.committed);
}

// A Ready does not say where its entries belong among its events. They come as late as they can.
void CoreTrace::ShowEvent(Replica* replica, const Event& event, const Ready& ready,
                          bool* entries_shown) {
  const auto show_entries = [&] {
    if (!std::exchange(*entries_shown, true)) ShowEntries(replica, ready.entries);
  };
  if (event.type != EventType::kCampaignVoting) Raise(replica, event.term);
  switch (event.type) {
    case EventType::kCampaignVoting:
      show_entries();
      Line("stand", replica->id, event.term);
      replica->shown.term = event.term;
      break;
    case EventType::kVoteGranted:
      Line("vote", replica->id, event.peer);
      break;
    case EventType::kBecameLeader:
      if (event.detail == 0) Resign(replica);
      Line("win", replica->id, event.detail);
      replica->led = event.term;
      replica->last_round = 0;
      replica->lease_shown = false;
      break;
    case EventType::kAbdicated:
      if (!*entries_shown && ready.entries.back().term == replica->led) show_entries();
      EndRounds(replica, ready.reads);
      Resign(replica);
      Line("abdicate", replica->id);
      break;
    case EventType::kBound:
      Line("bind", replica->id, event.peer);
      replica->shown.bound_leader = event.peer;
      break;
    case EventType::kCommitAdvanced:
      if (!replica->led.IsSet()) show_entries();
      Line(replica->led.IsSet() ? "commit" : "learn", replica->id, event.index);
      break;
    default:
      break;
  }
}

void CoreTrace::Raise(Replica* replica, Term term) {
  if (term == replica->shown.term) return;
  Line("raise", replica->id, term);
  replica->shown.term = term;
}

void CoreTrace::Resign(Replica* replica) {
  if (!replica->led.IsSet()) return;
  Line("resign", replica->id);
  replica->led = Term();
  replica->lease_shown = false;
}

void CoreTrace::ShowEntries(Replica* replica, const std::vector<Entry>& entries) {
  if (replica->led.IsSet()) {
    for (const Entry& entry : entries) {
      Line("propose", replica->id, BodyOf(entry));
      if (entry.type == EntryType::kConfig) replica->lease_shown = false;
    }
  } else if (replica->pulls) {
    Line("pull", replica->id, entries.back().term, entries.back().index);
  } else {
    Line("accept", replica->id, entries.back().index);
  }
}

void CoreTrace::ShowWrite(Replica* replica, const std::vector<Entry>& entries) {
  const Index after = entries.empty() ? replica->written_last : entries.front().index.Previous();
  Line("write", replica->id, WordsOf(replica->written, after, entries));
  replica->written_last = after.Plus(entries.size());
  ++replica->waiting_writes;
}

void CoreTrace::ShowApplied(Replica* replica, const std::vector<Entry>& entries) {
  if (!entries.empty()) {
    replica->applied = entries.back().index;
    Line("apply", replica->id, absl::StrCat(replica->applied.value(), WordsOf(entries)));
  }
  auto& cleared = replica->cleared;
  while (!cleared.empty() && cleared.begin()->first <= replica->applied) {
    Line("answer", replica->id, cleared.begin()->second, cleared.begin()->first);
    cleared.erase(cleared.begin());
  }
}

void CoreTrace::OnDurable(ReplicaId id) {
  --replicas_.at(id).waiting_writes;
  Line("durable", id);
}

void CoreTrace::OnSent(const Message& message) {
  if (const auto* reply = std::get_if<AppendReply>(&message.body)) {
    if (reply->accepted) Line("held", message.from, message.term, reply->match);
    if (reply->bound_epoch.IsSet()) {
      Line("bound", message.from, message.to, message.term, reply->bound_epoch);
    }
  } else if (const auto* vote = std::get_if<VoteReply>(&message.body)) {
    if (vote->granted) Line("voted", message.from, message.term, message.to);
  } else if (std::holds_alternative<VoteRequest>(message.body)) {
    Line("voted", message.from, message.term, message.from);
  }
}

// ---- Leases and reads.

void CoreTrace::ObserveLease(const Core& core, const ClockReading& now) {
  Replica& replica = replicas_.at(core.self());
  if (replica.lease_shown || core.HasReady() || core.LeaseEnd().EndedForHolder(now)) return;
  replica.lease_shown = true;
  Line("lease", replica.id);
}

void CoreTrace::ReadByLease(const Core& core, const ClockReading& now) {
  if (core.HasReady() || !core.MayServeRead(now)) return;
  const uint64_t number = ++last_read_;
  Line("arrive", core.self(), number);
  Line("clear-by-lease", core.self(), number);
  if (core.applied_index() >= core.commit_index()) {
    Line("answer", core.self(), number, core.applied_index());
  }
}

// A round begins with the first Ready that the leader hands out in a term that it has won. A
// leader that wins again begins its rounds anew [H-12].
void CoreTrace::BeginRounds(Replica* replica) {
  for (auto& [context, read] : replica->reads) {
    if (read.term == replica->led) continue;
    read.term = replica->led;
    read.first_round = replica->last_round + 1;
    read.confirmed.clear();
    Line("arrive", replica->id, read.number);
    Line("confirm", replica->id, read.number, replica->id);
  }
}

// A follower confirms a round when it makes its answer, however late that answer leaves.
void CoreTrace::FollowRounds(Replica* replica, const std::vector<Message>& messages) {
  for (const Message& message : messages) {
    if (const auto* request = std::get_if<AppendRequest>(&message.body)) {
      replica->last_round = std::max(replica->last_round, request->read_context);
    }
    const auto* reply = std::get_if<AppendReply>(&message.body);
    if (reply == nullptr) continue;
    for (auto& [context, read] : replicas_.at(message.to).reads) {
      if (read.term == message.term && read.first_round <= reply->read_context &&
          read.confirmed.insert(replica->id).second) {
        Line("confirm", message.to, read.number, replica->id);
      }
    }
  }
}

void CoreTrace::EndRounds(Replica* replica, const std::vector<ReadIndexResult>& results) {
  for (const ReadIndexResult& result : results) {
    const auto read = replica->reads.find(result.context);
    if (read == replica->reads.end()) continue;
    if (!result.failed) {
      Line("clear-by-round", replica->id, read->second.number);
      replica->cleared.emplace(result.index, read->second.number);
    }
    replica->reads.erase(read);
  }
}

}  // namespace rasputin::consensus
