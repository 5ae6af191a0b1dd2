// The runs of core_runs.h.

#include "consensus/core/testing/core_runs.h"

#include <algorithm>
#include <array>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"

namespace rasputin::consensus {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr std::pair<CoreRun, const char*> kNames[] = {
    {CoreRun::kRandom, "random"},
    {CoreRun::kUnlucky, "unlucky"},
    {CoreRun::kChanges, "changes"},
    {CoreRun::kReboundFollower, "rebound-follower"},
    {CoreRun::kLearnersGo, "learners-go"},
    {CoreRun::kHalves, "halves"},
    {CoreRun::kLateVote, "late-vote"},
    {CoreRun::kLostAppend, "lost-append"},
    {CoreRun::kLateSnapshot, "late-snapshot"},
    {CoreRun::kStranded, "stranded"},
    {CoreRun::kStrandedQuery, "stranded-query"},
    {CoreRun::kOvertakenVote, "overtaken-vote"},
    {CoreRun::kLateAppend, "late-append"},
    {CoreRun::kAbdication, "abdication"},
    {CoreRun::kLatePull, "late-pull"},
    {CoreRun::kNewEpoch, "new-epoch"},
    {CoreRun::kSplitChild, "split-child"},
};
constexpr int kSteps = 200;
constexpr Duration kTimeout = seconds(20);

ClusterOptions OptionsOf(CoreRun run, uint64_t seed) {
  ClusterOptions options;
  options.seed = seed;
  switch (run) {
    case CoreRun::kRandom:
    case CoreRun::kChanges:
      options.replicas = seed % 4 == 0 ? 5 : 3;
      options.loss = 0.05;
      options.duplicate = 0.2;
      options.long_delay = 0.05;
      break;
    case CoreRun::kUnlucky:
      options.replicas = 5;
      options.loss = 0.3;
      options.delay_max = milliseconds(20);
      options.append_bytes_max = 1;
      break;
    case CoreRun::kReboundFollower:
    case CoreRun::kStranded:
    case CoreRun::kStrandedQuery:
      options.replicas = 5;
      break;
    case CoreRun::kLearnersGo:
    case CoreRun::kHalves:
      options.stores = 5;
      break;
    case CoreRun::kLateSnapshot:
      options.stores = 4;
      break;
    case CoreRun::kSplitChild:
      options.child_of_split = true;
      break;
    case CoreRun::kLateVote:
    case CoreRun::kLostAppend:
    case CoreRun::kOvertakenVote:
    case CoreRun::kLateAppend:
    case CoreRun::kAbdication:
    case CoreRun::kLatePull:
    case CoreRun::kNewEpoch:
      break;
  }
  if (run == CoreRun::kChanges) {
    options.replicas = 3;
    options.stores = 6;
    options.partition_at_change = 0.6;
  }
  return options;
}

int Sender(const Message& message) { return static_cast<int>(message.from_store.value()) - 101; }
int Receiver(const Message& message) { return static_cast<int>(message.to_store.value()) - 101; }

template <typename Body>
bool Is(const Message& message) {
  return std::holds_alternative<Body>(message.body);
}

bool Leads(CoreCluster* cluster, int replica) {
  return cluster->up(replica) && cluster->core(replica).role() == Role::kLeader;
}

int AnyLeader(CoreCluster* cluster) {
  for (int i = 0; i < cluster->stores(); ++i) {
    if (Leads(cluster, i)) return i;
  }
  return -1;
}

// Waits until a leader serves and returns it. Returns -1 on a timeout, which is not a violation.
int AwaitLeader(CoreCluster* cluster) {
  cluster->RunUntil(kTimeout, [cluster] { return cluster->Leader() >= 0; });
  return cluster->Leader();
}

void Partition(CoreCluster* cluster, const std::vector<int>& side) {
  const auto within = [&side](int i) {
    return std::find(side.begin(), side.end(), i) != side.end();
  };
  for (int i = 0; i < cluster->stores(); ++i) {
    for (int j = 0; j < i; ++j) {
      if (within(i) != within(j)) cluster->CutBoth(i, j);
    }
  }
}

void ProposeSome(CoreCluster* cluster, int leader) {
  for (int i = 0; i < 3; ++i) {
    cluster->Propose(leader);
    cluster->RunFor(milliseconds(50));
  }
}

// Ends all faults and checks that a leader emerges and that every voter learns the commit index.
// With `clients`, replicas query their bindings as they do when clients are waiting.
std::string CheckConvergence(CoreCluster* cluster, bool clients) {
  cluster->EndAllFaults();
  for (int i = 0; i < 20; ++i) {
    cluster->RunFor(seconds(1));
    if (clients) cluster->QueryBindings();
  }
  const int leader = cluster->Leader();
  if (leader < 0) return "Liveness: nobody leads 10 D after all faults have ended";
  const Core& core = cluster->core(leader);
  for (const Member& member : core.configuration().voters) {
    const int at = static_cast<int>(member.store.value()) - 101;
    if (cluster->up(at) && cluster->core(at).commit_index() == core.commit_index()) continue;
    return absl::StrCat("Convergence: replica ", member.replica.value(),
                        " does not know what is committed 10 D after all faults have ended");
  }
  return "";
}

// Keeps three of five replicas up, and picks three again soon after each election.
void RunUnlucky(CoreCluster* cluster) {
  for (int round = 0; round < 40 && cluster->violations().empty(); ++round) {
    std::array<int, 5> order = {0, 1, 2, 3, 4};
    for (size_t i = 5; i > 1; --i) std::swap(order[i - 1], order[cluster->Random(i)]);
    for (const size_t i : {3, 4}) cluster->Crash(order[i]);
    for (const size_t i : {0, 1, 2}) cluster->Restart(order[i]);
    cluster->RunUntil(seconds(10), [&] { return AnyLeader(cluster) >= 0; });
    for (int step = static_cast<int>(cluster->Random(6)); step > 0; --step) {
      if (const int leader = AnyLeader(cluster); leader >= 0) cluster->Propose(leader);
      cluster->RunFor(milliseconds(cluster->Random(20)));
    }
  }
}

void RunReboundFollower(CoreCluster* cluster) {
  const int leader = AwaitLeader(cluster);
  if (leader < 0) return;
  const int follower = (leader + 1 + static_cast<int>(cluster->Random(4))) % 5;
  cluster->CutBoth(leader, follower);
  cluster->RunFor(seconds(5));
  cluster->HealAll();
  cluster->RunFor(seconds(2));
  Partition(cluster, {leader, follower});
  ProposeSome(cluster, leader);
  cluster->RunFor(seconds(10));
}

bool IsCaughtUp(CoreCluster* cluster, int store, int leader) {
  return cluster->up(store) &&
         cluster->core(store).commit_index() >= cluster->core(leader).last_index();
}

// Adds a learner on each spare store and waits until all have caught up.
bool AddLearners(CoreCluster* cluster, int leader) {
  Configuration target = cluster->core(leader).configuration();
  Member next = cluster->NewMember(leader, 3);
  for (int store = 3; store < cluster->stores(); ++store) {
    target.learners.push_back({next.replica, StoreId(static_cast<uint64_t>(101 + store))});
    next.replica = next.replica.Next();
  }
  if (cluster->Change(leader, target) != ProposeStatus::kAccepted) return false;
  return cluster->RunUntil(kTimeout, [&] {
    for (int store = 3; store < cluster->stores(); ++store) {
      if (!IsCaughtUp(cluster, store, leader)) return false;
    }
    return true;
  });
}

void RunLearnersGo(CoreCluster* cluster) {
  const int leader = AwaitLeader(cluster);
  if (leader < 0 || !AddLearners(cluster, leader)) return;
  const int follower = (leader + 1 + static_cast<int>(cluster->Random(2))) % 3;
  Partition(cluster, {leader, follower});
  Configuration target = cluster->core(leader).configuration();
  target.learners.clear();
  cluster->Change(leader, target);
  ProposeSome(cluster, leader);
  cluster->RunFor(seconds(10));
}

void RunHalves(CoreCluster* cluster, uint64_t seed) {
  const int leader = AwaitLeader(cluster);
  if (leader < 0 || !AddLearners(cluster, leader)) return;
  cluster->RunFor(seconds(1));
  const Configuration before = cluster->core(leader).configuration();
  Configuration target;
  for (const Member& voter : before.voters) {
    if (voter.replica == cluster->core(leader).self()) target.voters.push_back(voter);
  }
  target.voters.insert(target.voters.end(), before.learners.begin(), before.learners.end());
  // Even seeds partition the network before anyone hears of the change. Odd seeds do so when the
  // leader leaves the joint configuration, before the old voters hear of that.
  const bool at_once = seed % 2 == 0;
  if (at_once) Partition(cluster, {leader, 3, 4});
  if (cluster->Change(leader, target) != ProposeStatus::kAccepted) return;
  if (!at_once) {
    cluster->RunUntil(kTimeout, [&] { return !cluster->core(leader).configuration().IsJoint(); });
    Partition(cluster, {leader, 3, 4});
  }
  cluster->RunFor(seconds(10));
}

// The replica `gone` gets a snapshot, acknowledges its own removal and is removed. The replica
// `behind` does not hear of the removal. If a late copy of the snapshot recreated `gone`, the two
// would form a majority of the old voters.
void RunLateSnapshot(CoreCluster* cluster) {
  const int leader = AwaitLeader(cluster);
  if (leader < 0) return;
  const int behind = (leader + 1) % 3;
  const int gone = (leader + 2) % 3;
  cluster->Crash(gone);
  ProposeSome(cluster, leader);
  cluster->CutLog(leader);
  cluster->Restart(gone);
  if (!cluster->RunUntil(kTimeout, [&] { return IsCaughtUp(cluster, gone, leader); })) return;
  if (!AddLearners(cluster, leader)) return;
  cluster->RunFor(seconds(3));
  cluster->Isolate(behind);
  Configuration target = cluster->core(leader).configuration();
  const ReplicaId leaving = cluster->core(gone).self();
  target.voters.erase(std::find_if(target.voters.begin(), target.voters.end(),
                                   [&](const Member& m) { return m.replica == leaving; }));
  target.voters.push_back(target.learners.front());
  target.learners.clear();
  if (cluster->Change(leader, target) != ProposeStatus::kAccepted) return;
  cluster->RunFor(seconds(1));
  cluster->QueryBindings();
  if (!cluster->RunUntil(kTimeout, [&] { return !cluster->up(gone); })) return;
  cluster->HealAll();
  Partition(cluster, {behind, gone});
  cluster->RepeatSnapshots();
  cluster->RunFor(seconds(10));
}

// Delays a vote until the candidate's next campaign. That campaign reaches nobody, so the other
// replicas may elect a different leader in the same term.
void RunLateVote(CoreCluster* cluster) {
  std::optional<Message> vote;
  cluster->drop = [&vote](const Message& message) {
    const auto* reply = std::get_if<VoteReply>(&message.body);
    if (reply != nullptr && reply->granted && !vote.has_value()) vote = message;
    return reply != nullptr || (vote.has_value() && message.from == vote->to &&
                                std::holds_alternative<VoteRequest>(message.body));
  };
  if (!cluster->RunUntil(kTimeout, [&] { return vote.has_value(); })) return;
  const int candidate = static_cast<int>(vote->to_store.value()) - 101;
  const bool stands_again = cluster->RunUntil(kTimeout, [&] {
    const Core& core = cluster->core(candidate);
    return core.role() == Role::kCandidate && core.term() > vote->term;
  });
  if (!stands_again) return;
  cluster->Isolate(candidate);
  cluster->drop = nullptr;
  cluster->RunFor(milliseconds(10));  // Let the candidate's own vote become durable.
  cluster->core(candidate).Step(cluster->Now(candidate), *vote);
  cluster->RunFor(seconds(10));
}

std::string RunLostAppend(CoreCluster* cluster) {
  const int leader = AwaitLeader(cluster);
  if (leader < 0) return "";
  cluster->RunFor(seconds(2));
  const StoreId victim(static_cast<uint64_t>(101 + (leader + 1) % 3));
  cluster->drop = [victim](const Message& message) { return message.to_store == victim; };
  cluster->Propose(leader);
  cluster->RunFor(milliseconds(100));
  cluster->drop = nullptr;
  return CheckConvergence(cluster, /*clients=*/false);
}

// Raises the term of the replica after `leader` above the leader's, and lets the two meet.
void Strand(CoreCluster* cluster, int leader) {
  const int stranded = (leader + 1) % cluster->stores();
  cluster->Isolate(stranded);
  cluster->RunFor(seconds(5));
  cluster->RaiseTermAlone(stranded, 1 + cluster->Random(3));
  cluster->HealAll();
  cluster->Propose(leader);
}

void RunStranded(CoreCluster* cluster, uint64_t seed) {
  const int leader = AwaitLeader(cluster);
  if (leader < 0) return;
  // Without two of the votes, the quorum needs the stranded replica, which is not bound.
  cluster->drop = [leader, seed](const Message& message) {
    return seed % 2 == 1 && Is<VoteReply>(message) && (Sender(message) + 5 - leader) % 5 > 2;
  };
  Strand(cluster, leader);
  cluster->RunUntil(kTimeout, [&] {
    return cluster->core(leader).term() > cluster->core((leader + 2) % 5).term();
  });
  for (int step = 0; step < 40; ++step) {
    cluster->TryRead(leader);
    cluster->RunFor(milliseconds(step));
  }
  cluster->drop = nullptr;
  ProposeSome(cluster, leader);
  cluster->TryRead(leader);
  cluster->RunFor(seconds(1));
}

// No append of the new term arrives, so the lease rests on the bindings of the old term alone.
void RunStrandedQuery(CoreCluster* cluster) {
  const int leader = AwaitLeader(cluster);
  if (leader < 0) return;
  const Term old_term = cluster->core(leader).term();
  cluster->drop = [leader, old_term](const Message& message) {
    return Sender(message) == leader && Is<AppendRequest>(message) && message.term > old_term;
  };
  Strand(cluster, leader);
  if (!cluster->RunUntil(kTimeout, [&] { return cluster->counts().reelections > 0; })) return;
  // The others do not talk to the leader's replica about their campaigns.
  cluster->drop = [leader](const Message& message) {
    return Sender(message) == leader ? !Is<Release>(message)
                                     : Receiver(message) == leader && !Is<ReleaseQuery>(message);
  };
  cluster->QueryBindings();
  cluster->RunFor(seconds(5));
}

// Cuts the leader off while it appends, and waits until it has given up. Returns it, or -1.
int LeaveUncommittedEntries(CoreCluster* cluster) {
  const int leader = AwaitLeader(cluster);
  if (leader < 0) return -1;
  cluster->RunFor(seconds(1));
  cluster->Isolate(leader);
  ProposeSome(cluster, leader);
  cluster->drop = [](const Message&) { return true; };
  cluster->RunFor(seconds(4));
  cluster->HealAll();
  return leader;
}

// The replica `longer` has the longest log. While its request for a vote is under way, `voter`
// helps `newer` to commit an entry of a higher term, and is released again.
void RunOvertakenVote(CoreCluster* cluster) {
  const int longer = LeaveUncommittedEntries(cluster);
  if (longer < 0) return;
  const int newer = (longer + 1) % 3;
  const int voter = (longer + 2) % 3;
  std::optional<Message> append;
  std::optional<Message> request;
  cluster->drop = [&](const Message& message) {
    if (Sender(message) == longer && !Leads(cluster, newer)) return true;
    if (Is<AppendRequest>(message) && Receiver(message) == voter && !append) append = message;
    if (Is<VoteRequest>(message) && Sender(message) == longer) request = message;
    return Is<AppendRequest>(message) || (Is<ProbeRequest>(message) && Sender(message) == voter) ||
           (Is<VoteRequest>(message) && Sender(message) == longer);
  };
  const bool staged = cluster->RunUntil(kTimeout, [&] { return append && request; });
  cluster->drop = nullptr;
  if (!staged) return;
  cluster->CutBoth(longer, newer);
  cluster->Deliver(*append);
  cluster->RunFor(milliseconds(30));
  cluster->AbdicateLeader(newer);
  cluster->RunFor(milliseconds(10));
  cluster->Deliver(*request);
  cluster->RunFor(seconds(3));
}

std::string RunLateAppend(CoreCluster* cluster) {
  std::optional<Message> append;
  cluster->drop = [&append](const Message& message) {
    if (!Is<AppendRequest>(message)) return false;
    if (!append.has_value()) append = message;
    return message.to == append->to;
  };
  const int leader = AwaitLeader(cluster);
  cluster->drop = nullptr;
  if (leader < 0 || !append.has_value()) return "";
  const Core& follower = cluster->core(Receiver(*append));
  cluster->AbdicateLeader(leader);
  cluster->RunUntil(kTimeout, [&] { return follower.hard_state().released_term >= append->term; });
  const Term bound_before = follower.hard_state().bound_term;
  cluster->Deliver(*append);
  cluster->RunFor(milliseconds(10));
  if (bound_before < append->term && follower.hard_state().bound_term == append->term) {
    return "Promise Durability: a released term binds again";
  }
  return CheckConvergence(cluster, /*clients=*/true);
}

void RunAbdication(CoreCluster* cluster) {
  const int leader = AwaitLeader(cluster);
  if (leader < 0) return;
  ProposeSome(cluster, leader);
  cluster->AbdicateLeader(leader);
  cluster->RunFor(milliseconds(10));
  cluster->Isolate(leader);
  for (int step = 0; step < 20 && cluster->violations().empty(); ++step) {
    cluster->RandomStep(/*fault_rate=*/0);
  }
}

// The answer to a pull arrives when the puller has acknowledged the first entry of a new leader,
// and does not know yet that this entry is committed.
void RunLatePull(CoreCluster* cluster) {
  const int donor = LeaveUncommittedEntries(cluster);
  if (donor < 0) return;
  const int puller = (donor + 1) % 3;
  const int successor = (donor + 2) % 3;
  const Index shared = cluster->core(puller).last_index();
  std::optional<Message> answer;
  cluster->drop = [&](const Message& message) {
    if (!answer.has_value() && Is<PullReply>(message)) answer = message;
    const int idle = answer.has_value() ? donor : successor;
    const int campaigner = answer.has_value() ? successor : puller;
    return Sender(message) == idle || Receiver(message) == idle ||
           (Is<ProbeRequest>(message) && Sender(message) != campaigner);
  };
  const bool staged =
      cluster->RunUntil(kTimeout, [&] { return cluster->core(puller).last_index() > shared; });
  cluster->drop = nullptr;
  if (!staged || !answer.has_value()) return;
  cluster->Cut(successor, puller);
  cluster->Deliver(*answer);
  cluster->RunFor(milliseconds(50));
  cluster->Isolate(successor);
  cluster->RunFor(seconds(6));
}

// The store of `free` withdraws its support and then supports a new epoch. When the leader loses
// the other follower, it has no lease, and the two followers may elect one of themselves.
void RunNewEpoch(CoreCluster* cluster) {
  const int leader = AwaitLeader(cluster);
  if (leader < 0) return;
  const int free = (leader + 1) % 3;
  cluster->RunFor(seconds(1));
  cluster->CutBoth(leader, free);
  cluster->RunFor(seconds(4));
  cluster->drop = [leader, free](const Message& message) {
    return Sender(message) == leader && Receiver(message) == free;
  };
  cluster->HealAll();
  cluster->RunFor(seconds(2));
  cluster->CutBoth(leader, (leader + 2) % 3);
  for (int step = 0; step < 20; ++step) {
    cluster->RunFor(milliseconds(400));
    cluster->TryRead(leader);
  }
}

// With even seeds the first leader is cut off before it has bound anybody, and with odd ones after
// it has served.
std::string RunSplitChild(CoreCluster* cluster, uint64_t seed) {
  if (seed % 2 == 1 && AwaitLeader(cluster) == 0) ProposeSome(cluster, 0);
  cluster->Isolate(0);
  for (int step = 0; step < 30; ++step) cluster->RandomStep(/*fault_rate=*/0);
  return CheckConvergence(cluster, /*clients=*/true);
}

// Returns what the run's own checks found. The cluster keeps the violations that it found itself.
std::string Play(CoreRun run, uint64_t seed, CoreCluster* cluster) {
  switch (run) {
    case CoreRun::kRandom:
    case CoreRun::kChanges:
      for (int step = 0; step < kSteps && cluster->violations().empty(); ++step) {
        cluster->RandomStep(run == CoreRun::kChanges ? 0.2 : 0.4);
        if (run == CoreRun::kChanges) cluster->RandomChange();
      }
      return cluster->violations().empty() ? CheckConvergence(cluster, /*clients=*/true) : "";
    case CoreRun::kLostAppend:
      return RunLostAppend(cluster);
    case CoreRun::kLateAppend:
      return RunLateAppend(cluster);
    case CoreRun::kSplitChild:
      return RunSplitChild(cluster, seed);
    case CoreRun::kUnlucky:
      RunUnlucky(cluster);
      break;
    case CoreRun::kReboundFollower:
      RunReboundFollower(cluster);
      break;
    case CoreRun::kLearnersGo:
      RunLearnersGo(cluster);
      break;
    case CoreRun::kHalves:
      RunHalves(cluster, seed);
      break;
    case CoreRun::kLateVote:
      RunLateVote(cluster);
      break;
    case CoreRun::kLateSnapshot:
      RunLateSnapshot(cluster);
      break;
    case CoreRun::kStranded:
      RunStranded(cluster, seed);
      break;
    case CoreRun::kStrandedQuery:
      RunStrandedQuery(cluster);
      break;
    case CoreRun::kOvertakenVote:
      RunOvertakenVote(cluster);
      break;
    case CoreRun::kAbdication:
      RunAbdication(cluster);
      break;
    case CoreRun::kLatePull:
      RunLatePull(cluster);
      break;
    case CoreRun::kNewEpoch:
      RunNewEpoch(cluster);
      break;
  }
  return "";
}

}  // namespace

std::vector<CoreRun> AllCoreRuns() {
  std::vector<CoreRun> runs;
  for (const auto& [run, name] : kNames) runs.push_back(run);
  return runs;
}

const char* ToString(CoreRun run) {
  for (const auto& [known, name] : kNames) {
    if (known == run) return name;
  }
  return "";
}

std::optional<CoreRun> CoreRunOf(const std::string& name) {
  for (const auto& [run, known] : kNames) {
    if (name == known) return run;
  }
  return std::nullopt;
}

CoreRunResult RunCores(CoreRun run, uint64_t seed,
                       const std::function<void(ClusterOptions*)>& adjust) {
  ClusterOptions options = OptionsOf(run, seed);
  if (adjust) adjust(&options);
  CoreCluster cluster(options);
  const std::string end = Play(run, seed, &cluster);
  cluster.CheckLogs();
  CoreRunResult result;
  result.counts = cluster.counts();
  result.violation = cluster.violations().empty() ? end : cluster.violations().front();
  return result;
}

}  // namespace rasputin::consensus
