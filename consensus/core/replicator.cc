// See replicator.h.

#include "consensus/core/replicator.h"

#include <glog/logging.h>

#include <algorithm>
#include <functional>
#include <iterator>
#include <limits>
#include <utility>

#include "consensus/core/prefetch.h"

namespace rasputin::consensus {
namespace {

// Counts against the limits besides the payload, so that empty entries are not free.
constexpr uint64_t kEntryOverheadBytes = 32;
// How far behind the commit index a new voter may be, in entries: what is on its way.
constexpr uint64_t kCaughtUpEntries = 1024;
constexpr int kSnapshotBackoffMax = 6;  // Doublings of retry_interval.

bool AVoterAwaitsARead(const std::map<ReplicaId, Progress>& members, const Configuration& group) {
  return std::any_of(members.begin(), members.end(), [&group](const auto& member) {
    return member.second.reading_from.IsSet() && group.IsVoter(member.first);
  });
}

}  // namespace

void Replicator::Begin(bool keeps_bindings) {
  CHECK(state_->role == Role::kLeader);
  const std::map<ReplicaId, Progress> before = std::exchange(progress_, {});
  round_ = 0;
  lazy_after_ = lazy_last_ = Index();
  announce_at_ = Instant::max();
  term_start_ = state_->log.Last().index.Next();
  // What the members have is asked anew, as in any new term.
  for (const Member& member : state_->others) {
    Progress& progress = progress_.emplace(member.replica, NewProgress(member)).first->second;
    if (keeps_bindings) progress.bound_epoch = before.at(member.replica).bound_epoch;
  }
  reads_.AskAgain();
}

void Replicator::End() {
  progress_.clear();
  read_.clear();
  disk_wait_since_ = Instant::max();
  reads_.Fail(&state_->ready.reads);
}

void Replicator::AdoptMembers(std::map<ReplicaId, StoreId>* former_members) {
  for (auto progress = progress_.begin(); progress != progress_.end();) {
    if (state_->configuration.Find(progress->first) != nullptr) {
      ++progress;
      continue;
    }
    const Member* former = nullptr;
    for (const AppendedConfiguration& earlier : state_->configurations) {
      if (const Member* found = earlier.configuration.Find(progress->first)) former = found;
    }
    if (former != nullptr) (*former_members)[former->replica] = former->store;
    progress = progress_.erase(progress);
  }
  for (const Member& member : state_->others) {
    if (progress_.count(member.replica) == 0) {
      progress_.emplace(member.replica, NewProgress(member));
    }
  }
  flush_needed_ = true;
}

// Only the last configuration may be uncommitted, so only those whom it adds may not be told of
// themselves yet; the replica of such a one does not exist before a snapshot makes it.
Progress Replicator::NewProgress(const Member& member) const {
  Progress progress(state_->log.Last().index.Next());
  const size_t count = state_->configurations.size();
  if (count > 1 &&
      state_->configurations[count - 2].configuration.Find(member.replica) == nullptr) {
    progress.added_at = state_->configurations.back().index;
    progress.absent = true;
  }
  return progress;
}

Progress* Replicator::Find(ReplicaId id) {
  const auto found = progress_.find(id);
  return found == progress_.end() ? nullptr : &found->second;
}

const Progress* Replicator::Find(ReplicaId id) const {
  const auto found = progress_.find(id);
  return found == progress_.end() ? nullptr : &found->second;
}

bool Replicator::Flush() {
  if (!std::exchange(flush_needed_, false) || state_->role != Role::kLeader) return true;
  // [H-12]: nothing in a term not led.
  if (state_->reelection == Reelection::kVoting) return true;
  // Entries of earlier terms that are committed lie before the first of this one [H-10].
  reads_.Begin(round_ + 1, std::max(state_->commit, term_start_));
  for (const Member& member : state_->others) {
    if (!FlushFollower(member, &progress_.at(member.replica))) return false;
  }
  read_.clear();
  CompleteReads();  // A quorum of one needs no answers.
  return true;
}

bool Replicator::FlushFollower(const Member& member, Progress* progress) {
  if (progress->dormant || !Reachable(*progress)) return true;
  if (progress->next <= state_->log.Start().index && progress->mode == Progress::Mode::kReplicate) {
    progress->Probe(progress->next, round_);  // What was to be sent ahead was cut meanwhile.
  }
  AskForSnapshot(member, progress);
  if (progress->absent) return true;
  bool sent = false;
  if (progress->mode == Progress::Mode::kReplicate) {
    // What follows a lost append would only be refused, so a silent member must answer first.
    while (progress->failures == 0 &&
           progress->in_flight_bytes() < state_->options.max_inflight_bytes &&
           PrepareEntries(member, progress)) {
      if (!SendAppend(member, progress, /*with_entries=*/true)) return false;
      sent = true;
    }
  } else if (progress->probe_round == 0 && PrepareEntries(member, progress)) {
    if (!SendAppend(member, progress, /*with_entries=*/true)) return false;
    sent = true;
  }
  if (!sent) {
    const Epoch epoch = state_->leases->OwnEpoch(member.store);
    const bool bind = epoch.IsSet() && progress->sent_epoch != epoch;  // [H-8]
    // A late refusal leaves one that has all in kProbe, with nothing that is waited for.
    const bool matched =
        progress->mode == Progress::Mode::kReplicate ||
        (progress->probe_round == 0 && progress->match >= state_->log.Start().index &&
         progress->next.Previous() == progress->match);
    const bool commit = matched && !DefersAnnouncement(*progress) &&
                        std::min(Announced(), progress->next.Previous()) > progress->sent_commit;
    const bool read = reads_.newest_round() > progress->sent_round;
    // An empty probe would open the whole window to a member that takes no entries.
    const bool retry = progress->must_send && !OnlyAwaitsDisk(member, *progress);
    if (bind || commit || read || retry) {
      if (!SendAppend(member, progress, /*with_entries=*/false)) return false;
    }
  }
  AskForSnapshot(member, progress);
  ArmRetry(member, progress);
  return true;
}

bool Replicator::PrepareEntries(const Member& member, Progress* progress) {
  const Index next = progress->next;
  if (next > state_->log.Last().index) return false;
  if (next <= state_->log.Start().index) return true;  // SendAppend notices that they were cut.
  if (const auto read = read_.find(member.replica); read != read_.end()) {
    if (read->second.front().index == next) return true;
    read_.erase(read);
  }
  if (state_->log.IsInMemory(next)) return true;
  if (progress->reading_from.IsSet()) return false;
  progress->reading_from = next;
  if (state_->configuration.IsVoter(member.replica)) {
    disk_wait_since_ = std::min(disk_wait_since_, state_->now.boot);
  }
  const uint64_t window = progress->mode == Progress::Mode::kReplicate
                              ? state_->options.max_inflight_bytes - progress->in_flight_bytes()
                              : 0;
  state_->ready.entries_wanted.push_back(
      {member.replica, next, std::max(window, state_->options.max_append_bytes)});
  return false;
}

// Since the read, another leader may have overwritten the entries. If the last one is still in the
// log, then so are all before it.
void Replicator::OnEntriesRead(ReplicaId member, std::vector<Entry> entries) {
  Progress* progress = Find(member);
  if (progress == nullptr) return;
  // If the answer to an earlier term's question ended the wait, each would cause another question.
  if (!entries.empty() && entries.front().index != progress->reading_from) return;
  progress->reading_from = Index();
  flush_needed_ = true;
  if (entries.empty() || !state_->log.Holds({entries.back().term, entries.back().index})) return;
  read_[member] = std::move(entries);
}

absl::StatusOr<std::vector<Entry>> Replicator::TakeEntries(ReplicaId member, Index first) {
  const uint64_t max_bytes = state_->options.max_append_bytes;
  const auto found = read_.find(member);
  if (found == read_.end()) return state_->log.Read(first, state_->log.Last().index, max_bytes);
  std::vector<Entry>& read = found->second;
  CHECK(read.front().index == first) << "entries were read for another place";
  auto end = read.begin() + 1;
  for (uint64_t bytes = read.front().payload.size(); end != read.end(); ++end) {
    bytes += end->payload.size();
    if (bytes > max_bytes) break;
  }
  std::vector<Entry> taken(std::make_move_iterator(read.begin()), std::make_move_iterator(end));
  read.erase(read.begin(), end);
  if (read.empty()) read_.erase(found);
  return taken;
}

bool Replicator::SendAppend(const Member& member, Progress* progress, bool with_entries) {
  AppendRequest request;
  Index previous = progress->next.Previous();
  progress->below_log_start = previous < state_->log.Start().index;
  if (progress->below_log_start) {
    // Its entries were cut: only a snapshot helps, but it can be bound meanwhile [H-4].
    previous = state_->log.Start().index;
    with_entries = false;
  }
  request.previous = state_->log.At(previous);
  uint64_t bytes = 0;
  if (with_entries) {
    auto read = TakeEntries(member.replica, progress->next);
    if (!read.ok()) return false;
    request.entries = *std::move(read);
    if (previous == progress->match && !progress->KeepsLosingEntries()) ++progress->offers;
    for (const Entry& entry : request.entries) bytes += entry.payload.size() + kEntryOverheadBytes;
  }
  request.commit = Announced();
  request.held_by_all = HeldByAll();
  request.epoch = state_->leases->OwnEpoch(member.store);
  request.read_context = ++round_;
  progress->sent_round = round_;
  progress->sent_epoch = request.epoch;
  progress->must_send = false;
  const Index reach = previous.Plus(request.entries.size());
  if (std::min(request.commit, reach) > progress->sent_commit) {
    progress->sent_commit = std::min(request.commit, reach);
    progress->commit_round = round_;
  }
  if (progress->mode == Progress::Mode::kReplicate) {
    progress->next = progress->below_log_start ? progress->next : reach.Next();
  } else if (progress->probe_round == 0) {
    progress->probe_round = round_;
  }
  if (!request.entries.empty()) progress->Sent(reach, bytes, round_);
  state_->ready.send_now.reserve(
      state_->others.size());  // The other members usually get an append too.
  state_->SendNow(member, std::move(request));
  return true;
}

// [H-15]: a split must not be applied by others before the leader applied it, and stopped to serve
// the keys that leave.
Index Replicator::Announced() const { return std::min(state_->commit, state_->applied); }

void Replicator::AnnounceLazily() {
  const Index last = state_->log.Last().index;
  if (lazy_last_ != last.Previous()) lazy_after_ = last.Previous();
  lazy_last_ = last;
  announce_at_ = state_->now.boot + state_->options.retry_interval;
}

bool Replicator::DefersAnnouncement(const Progress& progress) const {
  return announce_at_ != Instant::max() && progress.sent_commit >= lazy_after_ &&
         Announced() <= lazy_last_;
}

bool Replicator::RequestReadIndex(const ClockReading& now, uint64_t context) {
  state_->Advance(now);
  if (state_->role != Role::kLeader || state_->damaged) return false;
  reads_.Add(context);
  flush_needed_ = true;
  return true;
}

void Replicator::CompleteReads() {
  if (reads_.oldest_round() == 0) return;
  const std::function<uint64_t(ReplicaId)> acked = [this](ReplicaId id) -> uint64_t {
    if (id == state_->options.self) return std::numeric_limits<uint64_t>::max();
    const auto progress = progress_.find(id);
    return progress == progress_.end() ? 0 : progress->second.acked_round;
  };
  const uint64_t confirmed = QuorumValue<uint64_t>(state_->configuration, acked);
  reads_.Complete(confirmed, &state_->ready.reads);
}

bool Replicator::OwesBindingOrRead(const Member& member, const Progress& progress) const {
  const Epoch epoch = state_->leases->OwnEpoch(member.store);
  return (epoch.IsSet() && progress.bound_epoch < epoch) ||
         reads_.oldest_round() > progress.acked_round;
}

bool Replicator::OnlyAwaitsDisk(const Member& member, const Progress& progress) const {
  return progress.reading_from.IsSet() && !OwesBindingOrRead(member, progress);
}

bool Replicator::Outstanding(const Member& member, const Progress& progress) const {
  if (!Reachable(progress) || progress.absent) return false;
  if (OwesBindingOrRead(member, progress)) return true;
  if (progress.below_log_start) return false;
  return progress.match < state_->log.Last().index || progress.probe_round != 0 ||
         progress.commit_round != 0;
}

void Replicator::ArmRetry(const Member& member, Progress* progress) {
  if (progress->dormant || OnlyAwaitsDisk(member, *progress) || !Outstanding(member, *progress)) {
    progress->retry_at = Instant::max();
  } else if (progress->retry_at == Instant::max()) {
    progress->retry_at =
        state_->now.boot + state_->options.retry_interval * (1 << std::min(progress->failures, 3));
  }
}

void Replicator::Tick() {
  if (state_->now.boot >= announce_at_) announce_at_ = Instant::max();
  for (const Member& member : state_->others) TickFollower(member, &progress_.at(member.replica));
  flush_needed_ = true;
}

void Replicator::TickFollower(const Member& member, Progress* progress) {
  const bool supported =
      !state_->leases->HeldSupportFrom(member.store).until.EndedForHolder(state_->now);
  if (progress->dormant) {
    if (!supported) return;
    progress->dormant = false;
    progress->failures = 0;
    progress->ForgetInFlight();  // Its store was gone, and the connection with it.
  } else if (state_->now.boot < progress->retry_at) {
    return;
  } else if (++progress->failures >= 4 && !supported) {
    progress->dormant = true;
    progress->retry_at = Instant::max();
    return;
  }
  progress->retry_at = Instant::max();
  // A learner that never answers though its store is there: its replica is not.
  if (progress->failures >= 2 && progress->acked_round == 0 && supported &&
      !state_->configuration.IsVoter(member.replica)) {
    progress->absent = true;
    return;
  }
  progress->must_send = true;
  // [H-27] An empty append follows the entries that are under way. Its answer shows their fate.
  if (progress->in_flight_bytes() > 0) return;
  // While it is not known where the logs match, the place that was tried last is tried again: from
  // the first entry on, a member that comes back would be sent the whole log.
  const bool known = progress->mode == Progress::Mode::kReplicate;
  progress->Probe(known ? progress->match.Next() : progress->next, round_);
}

Instant Replicator::NextDeadline() const {
  // TakeDiskWait counts until it is called, so that is due as soon as the wait has ended.
  if (disk_wait_since_ != Instant::max() && !AVoterAwaitsARead(progress_, state_->configuration)) {
    return state_->now.boot;
  }
  Instant deadline = announce_at_;
  for (const Member& member : state_->others) {
    const Progress& progress = progress_.at(member.replica);
    deadline = std::min(deadline, progress.retry_at);
    if (MayAskForSnapshot(member, progress)) {
      deadline = std::min(deadline, std::max(progress.snapshot_retry_at, state_->now.boot));
    }
  }
  return deadline;
}

bool Replicator::OnAppendReply(Progress* progress, const AppendReply& reply) {
  progress->absent = false;
  progress->failures = 0;
  progress->dormant = false;
  progress->retry_at = Instant::max();
  progress->bound_epoch = std::max(progress->bound_epoch, reply.bound_epoch);
  progress->acked_round = std::max(progress->acked_round, reply.read_context);
  // A later append that reached less far told it of less: then the one that told it may be lost.
  if (reply.accepted && reply.read_context >= progress->commit_round &&
      reply.match >= progress->sent_commit) {
    progress->commit_round = 0;
  }
  if (reply.accepted) {
    const bool took_less = progress->TookLess(reply.read_context, reply.match);
    const bool advanced = progress->Accepted(reply.match);
    if (took_less) {
      // Its disk is full: the rest is offered again on the timer, not at once and for ever.
      progress->Probe(progress->match.Next(), round_);
      progress->probe_round = round_ + 1;
    } else if (progress->probe_round != 0 && reply.read_context >= progress->probe_round) {
      progress->probe_round = 0;
      progress->mode = Progress::Mode::kReplicate;
      progress->ForgetInFlight();  // What the probe carried has arrived by now, or is lost.
    }
    return advanced;
  }
  return OnAppendRefused(progress, reply);
}

bool Replicator::OnAppendRefused(Progress* progress, const AppendReply& reply) {
  if (reply.read_context < progress->refusals_from_round) return false;  // Acted on already.
  // Its log may end before ours begins: then only a snapshot helps.
  const LogPosition hint = reply.conflict_hint;
  const Index agreed = hint.index < state_->log.Start().index
                           ? hint.index
                           : state_->log.LastNotAfter(hint, Index()).index;
  const Index next = std::max(agreed, progress->match).Next();
  const bool moved = next != progress->next || progress->mode == Progress::Mode::kReplicate;
  progress->Probe(next, round_);
  // With nothing new to try, it needs a snapshot. The next append then waits for the timer.
  if (!moved) progress->probe_round = progress->sent_round;
  return moved && !progress->KeepsLosingEntries();
}

Index Replicator::QuorumMatch() const {
  const std::function<Index(ReplicaId)> matched = [this](ReplicaId id) {
    if (id == state_->options.self) return state_->log.Persisted();
    const auto progress = progress_.find(id);
    return progress == progress_.end() ? Index() : progress->second.match;
  };
  return QuorumValue<Index>(state_->configuration, matched);
}

Index Replicator::HeldByAll() const {
  Index slowest = state_->log.Persisted();
  for (const auto& [id, progress] : progress_) slowest = std::min(slowest, progress.match);
  return slowest;
}

void Replicator::AnnounceHeldByAll() {
  for (auto& [id, progress] : progress_) progress.must_send = true;
  flush_needed_ = true;
}

bool Replicator::IsCaughtUp(ReplicaId id) const {
  if (id == state_->options.self) return true;
  const auto found = progress_.find(id);
  if (found == progress_.end()) return false;
  const Progress& progress = found->second;
  return progress.mode == Progress::Mode::kReplicate && progress.failures == 0 &&
         !progress.NeedsSnapshot() && progress.match.Plus(kCaughtUpEntries) >= state_->commit;
}

bool Replicator::IsServedFromDisk(ReplicaId id) const {
  const Index next = progress_.at(id).next;
  return next > state_->log.Start().index && next <= state_->log.Last().index &&
         !state_->log.IsInMemory(next);
}

Duration Replicator::TakeDiskWait() {
  if (disk_wait_since_ == Instant::max()) return Duration::zero();
  const bool lasts = AVoterAwaitsARead(progress_, state_->configuration);
  const Instant now = state_->now.boot;
  return now - std::exchange(disk_wait_since_, lasts ? now : Instant::max());
}

bool Replicator::MayAskForSnapshot(const Member& member, const Progress& progress) const {
  return progress.NeedsSnapshot() && !progress.snapshot_under_way && Reachable(progress) &&
         !state_->leases->HeldSupportFrom(member.store).until.EndedForHolder(state_->now);
}

void Replicator::AskForSnapshot(const Member& member, Progress* progress) {
  if (!MayAskForSnapshot(member, *progress) || state_->now.boot < progress->snapshot_retry_at)
    return;
  progress->snapshot_under_way = true;
  state_->ready.snapshots_wanted.push_back(member.replica);
}

void Replicator::OnSnapshotSent(const ClockReading& now, ReplicaId to, bool installed) {
  state_->Advance(now);
  if (state_->damaged || state_->role != Role::kLeader) return;
  const auto found = progress_.find(to);
  if (found == progress_.end()) return;
  Progress* progress = &found->second;
  progress->snapshot_under_way = false;
  const int doublings = std::min(progress->snapshot_failures, kSnapshotBackoffMax);
  progress->snapshot_retry_at =
      state_->now.boot + state_->options.retry_interval * (1 << doublings);
  flush_needed_ = true;
  if (!installed) {
    ++progress->snapshot_failures;
    return;
  }
  // Where its log ends now it says in answer to an append behind our own last entry.
  progress->snapshot_failures = 0;
  progress->failures = 0;
  progress->dormant = false;
  progress->absent = false;
  progress->below_log_start = false;
  progress->retry_at = Instant::max();
  progress->Probe(state_->log.Last().index.Next(), round_);
  progress->must_send = true;
}

std::vector<MemberProgress> Replicator::ListProgress(const ClockReading& now) const {
  std::vector<MemberProgress> list;
  if (state_->role != Role::kLeader) return list;
  for (const Member& member : state_->others) {
    const Progress& progress = progress_.at(member.replica);
    const Support support = state_->leases->HeldSupportFrom(member.store);
    MemberProgress out;
    out.id = member.replica;
    out.match = progress.match;
    out.bound = progress.bound_epoch.IsSet() && progress.bound_epoch == support.epoch;
    out.supported = !support.until.EndedForHolder(now);
    out.needs_snapshot = progress.NeedsSnapshot();
    out.caught_up = IsCaughtUp(member.replica);
    list.push_back(out);
  }
  return list;
}

void Replicator::Prefetch() const {
  if (progress_.empty()) return;
  PrefetchObject(&*progress_.begin());
  PrefetchObject(&*progress_.rbegin());
}

}  // namespace rasputin::consensus
