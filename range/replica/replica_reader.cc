// See replica_reader.h.

#include "range/replica/replica_reader.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "kv/engine/no_wait.h"
#include "kv/txn/txn_commands.h"
#include "kv/types/table.h"
#include "range/replica/refusals.h"
#include "range/types/descriptor.h"

namespace rasputin::range {
namespace {

using consensus::Instant;
using kv::Operation;

// Reads that waited for a lock have left admission control. Beyond this many bytes of answers at
// once, they are sent back through it.
constexpr uint64_t kReleasedBytesMax = 4 << 20;

kv::ReadPlan PlanOf(const kv::RangeScope& scope, const Request& request) {
  const kv::CollectionType& type = kv::TypeOf(scope);
  return type.Owns(request.operation) ? type.PlanRead(request.operation, request.body)
                                      : kv::ReadPlan();
}

// [S-15] A lease may lapse often, so a long read must not begin anew because of that.
bool HasLapsedLease(const consensus::Core& core, const ClockReading& now) {
  return core.IsEstablishedLeader(now) && !core.MayServeRead(now);
}

}  // namespace

void ReplicaReader::Submit(const ClockReading& now, Request request, std::vector<Answer>* answers) {
  CHECK(!kv::IsWrite(request.operation));
  consensus::Core& core = state_->group->core();
  const kv::ReadPlan time = PlanOf(state_->scope(), request);
  PendingRequest read;
  // [E-9] After a crash, the rows lack what the replica has shown, such as the revocation of a
  // right, until it has applied its log again. Entries that a leader has replaced were never
  // applied.
  const bool is_rewound = state_->applied() < state_->logged_at_start &&
                          kv::IsOfKeyspaces(request.operation) &&
                          state_->applied() < context_->log->Last(state_->range()).index;
  read.any_replica = time.at != 0 || time.staleness_max_ms != 0 || (time.any_state && !is_rewound);
  if (!state_->Leads() &&
      (!read.any_replica || FindReplica(state_->descriptor, state_->self) == nullptr)) {
    answers->push_back({request.completion, state_->NotLeader()});
    return;
  }
  read.is_long = time.is_long;
  read.arrived = now.boot;
  read.waits_until = locks_->DeadlineOf(now, request);
  read.clock = context_->versions->Now();
  read.closed_at = read.at = time.at;
  if (time.staleness_max_ms != 0) {
    const uint64_t bound = std::min(time.staleness_max_ms, read.clock >> 16) << 16;
    read.closed_at = read.clock - bound;
    proposer_->OnStaleRead(now);
    // This close lets followers answer the next reads. If this read needs it, KeepWaiting meets a
    // refusal again.
    if (state_->Leads()) proposer_->CloseAt(now, read.clock - bound / 4, answers);
  }
  read.at_least = time.at_least_version;
  read.closed_at = std::max(read.closed_at, read.at_least);
  if (!read.any_replica) {
    read.needed = core.commit_index();
    if (request.read_index || !core.MayServeRead(now)) {
      read.context = next_read_context_++;
      read.refused = !core.RequestReadIndex(now, read.context);
    }
  }
  request.completion->OnPhase(now.boot, read.context != 0 ? Phase::kReplication : Phase::kApplying);
  read.request = std::move(request);
  reads_.push_back(std::move(read));
}

void ReplicaReader::Resume(PendingRequest read) {
  CHECK(read.has_waited && !kv::IsWrite(read.request.operation));
  reads_.push_back(std::move(read));
}

// Reads that take longer than a lease would fail their check each time, so none tries that twice.
void ReplicaReader::Requeue(const ClockReading& now, ReadAnswer read) {
  CHECK(read.by_lease) << "[H-10] only a lease can end during a read";
  consensus::Core& core = state_->group->core();
  read.pending.request.read_index = true;
  read.pending.needed = core.commit_index();
  read.pending.context = next_read_context_++;
  read.pending.refused = !core.RequestReadIndex(now, read.pending.context);
  read.pending.request.completion->OnPhase(now.boot, Phase::kReplication);
  reads_.push_back(std::move(read.pending));
}

void ReplicaReader::OnReadIndex(const consensus::ReadIndexResult& result) {
  for (PendingRequest& read : reads_) {
    if (read.context != result.context || read.context == 0) continue;
    read.context = 0;
    read.refused = result.failed;
    read.confirmed = !result.failed;
    if (read.confirmed) read.needed = std::max(read.needed, result.index);
    if (read.confirmed) read.request.completion->OnPhase(context_->turn_began, Phase::kApplying);
  }
}

bool ReplicaReader::Servable(const ClockReading& now, const PendingRequest& read) const {
  if (!state_->IsWritten() || state_->scope().floor < read.closed_at) return false;
  if (state_->apply_state.Is(ApplyState::kHalted) || state_->applied() < state_->half_applied)
    return false;
  // [E-19] Nobody has heard of the entries that a leader has yet to apply, as with a permit.
  // So a read by lease, such as the renewal of a client's lease, need not wait for the slices.
  const bool passes = state_->apply_state.Is(ApplyState::kSlicingCommand) && !read.confirmed;
  if (state_->applied() < read.needed && !passes) return false;
  if (read.confirmed || read.any_replica) return true;
  return !read.request.read_index && state_->group->core().MayServeRead(now);
}

absl::StatusOr<kv::Outcome> ReplicaReader::Execute(const PendingRequest& read) {
  CHECK(state_->IsWritten()) << "the rows of range " << state_->range()
                             << " are behind its state in memory";
  const kv::Engine& engine = *context_->ports->engine;
  const absl::Cord& body = read.request.body;
  kv::RangeScope scope = state_->data.scope();
  scope.clock = read.clock;
  scope.scan_passes_max = context_->scan_passes_max;
  scope.empty_spans = context_->empty_spans;
  scope.read_cache = context_->read_cache.get();
  if (!kv::HasTrait(read.request.operation, kv::Trait::kCountdowns)) {
    return ExecuteRead(scope, read.request.operation, body, engine);
  }
  ClientLeaseKeeper::Moment moment;
  moment.now = context_->ports->clock->Now().boot;
  moment.term = state_->group->core().term();
  moment.generation = Generation(state_->descriptor.generation());
  moment.settled = state_->Leads() && state_->last_applied.term == moment.term.value();
  moment.clock_rate_error_max = context_->clock_rate_error_max;
  return state_->data.client_leases().Answer(moment, scope, read.request.operation, body, engine);
}

std::optional<absl::StatusOr<kv::Outcome>> ReplicaReader::TryRead(
    const ClockReading& now, PendingRequest* read, std::shared_ptr<const RangeView>* view) {
  // These reads move the countdowns of leases, so they can be neither repeated nor copied.
  if (kv::HasTrait(read->request.operation, kv::Trait::kCountdowns)) return Execute(*read);
  const consensus::Term term = state_->group->core().term();
  if (read->cold != nullptr && read->cold->stage == ColdRead::Stage::kDone) {
    const std::shared_ptr<ColdRead> cold = std::exchange(read->cold, nullptr);
    // [H-10] A lease vouches only for views of its own term. A paused store may have taken the view
    // after another leader's write, and may have been elected again since.
    if (cold->term == term || read->confirmed || read->any_replica) {
      // The lock may have gone since the view was taken, and then nothing would wake the read.
      const bool met_lock = cold->outcome.ok() && cold->outcome->code == kv::OutcomeCode::kLocked;
      if (cold->unread.has_value()) cold->unread->Report();
      if (!met_lock || cold->applied == state_->applied() || now.boot >= read->waits_until) {
        return std::move(cold->outcome);
      }
    }
  }
  // A job gets a view of this very state, so the read set speaks for that too.
  if (read->request.operation == Operation::kTxnRead)
    kv::TrackReads(state_->scope(), &read->request.body);
  kv::EmptySpans* const spans = context_->empty_spans;
  const size_t spans_added = spans == nullptr ? 0 : spans->added();
  if (!read->is_long) {
    const kv::NoWait no_wait;
    const kv::ValueWatch watch(kv::ValueWatch::Files::kIfInMemory);
    absl::StatusOr<kv::Outcome> outcome = Execute(*read);
    if (!no_wait.refused() && watch.failure().ok()) {
      read->cold.reset();
      return outcome;
    }
    // A refused scan may have missed rows.
    if (spans != nullptr && spans->added() != spans_added) spans->Clear();
    context_->loader.OnRefusal(now.boot, state_->descriptor.collection_id());
  }
  if (!context_->read_jobs.Admit(read)) return std::nullopt;
  if (*view == nullptr) {
    *view = std::make_shared<RangeView>(state_->data, *context_->ports->engine, spans,
                                        context_->read_cache);
  }
  read->cold->term = term;
  read->cold->applied = state_->applied();
  context_->read_jobs.Start(*read, *view, context_->scan_passes_max, context_->ports->readers);
  return std::nullopt;
}

absl::StatusOr<bool> ReplicaReader::Serve(const ClockReading& now, PendingRequest* read,
                                          std::shared_ptr<const RangeView>* view,
                                          std::vector<ReadAnswer>* done,
                                          std::vector<Answer>* answers) {
  if (read->cold != nullptr && (read->cold->stage == ColdRead::Stage::kQueued ||
                                read->cold->stage == ColdRead::Stage::kRunning)) {
    return false;
  }
  const Request& request = read->request;
  // Reads of many rows are timed, because their cost depends on deleted entries.
  const bool timed = kv::HasTrait(request.operation, kv::Trait::kManyRows);
  const Instant began = timed ? context_->ports->clock->Now().boot : Instant();
  // A job has read an older view than the replica has by now.
  const bool by_job = read->cold != nullptr && read->cold->stage == ColdRead::Stage::kDone;
  const consensus::Index seen = by_job ? read->cold->applied : state_->applied();
  const kv::ValueWatch watch;
  const std::optional<absl::StatusOr<kv::Outcome>> result = TryRead(now, read, view);
  if (!result.has_value()) return false;
  if (!watch.failure().ok()) {
    answers->push_back({request.completion, state_->RefuseUnreadable(watch)});
    return true;
  }
  const absl::StatusOr<kv::Outcome>& outcome = *result;
  if (!outcome.ok()) return outcome.status();
  if (outcome->code == kv::OutcomeCode::kNotClosed) {
    read->closed_at = outcome->version;
    return false;
  }
  const bool same_range = request.generation.value() == state_->descriptor.generation();
  if (outcome->code == kv::OutcomeCode::kLocked && same_range) {
    if (state_->Leads()) {
      locks_->Add(now.boot, std::move(*read), answers);
    } else {
      answers->push_back({request.completion, state_->NotLeader()});
    }
    return true;
  }
  ReadAnswer& answer = done->emplace_back();
  answer.generation = request.generation;
  answer.applied = seen;
  answer.by_lease = !read->confirmed && !read->any_replica;
  answer.answer = {request.completion, ToResponse(*outcome)};
  if (timed) answer.answer.response.took = context_->ports->clock->Now().boot - began;
  if (request.operation == Operation::kScan || !outcome->scanned_to.empty()) {
    answer.last_key =
        outcome->scanned_to.empty()
            ? state_->descriptor.end_key()
            : CollectionPrefix(state_->descriptor.collection_id()) + outcome->scanned_to;
  }
  answer.pending = std::move(*read);
  return true;
}

std::optional<Response> ReplicaReader::KeepWaiting(const ClockReading& now,
                                                   const PendingRequest& read,
                                                   std::vector<Answer>* answers) {
  if (read.cold != nullptr) {
    if (now.boot < read.request.deadline) return std::nullopt;
    return Refuse(Outcome::kDeadlineExceeded,
                  "the deadline passed while the read waited for the disk");
  }
  if (read.refused || (!state_->Leads() && !read.confirmed)) return state_->NotLeader();
  if (now.boot >= read.request.deadline) {
    return Refuse(Outcome::kDeadlineExceeded,
                  "the deadline passed while the leader waited for its lease or its log");
  }
  if (state_->scope().floor >= read.closed_at) return std::nullopt;
  if (read.request.generation.value() != state_->descriptor.generation()) return state_->Mismatch();
  // A client may name any version. One that no clock has reached must not raise the floor, because
  // values would expire early and other ranges would refuse transactions with this one.
  if (const uint64_t limit = context_->versions->Fastest(); read.at > limit) {
    return RefuseAhead(context_->store, read.at, context_->versions->Now(), limit);
  }
  if (const uint64_t limit = std::max(context_->versions->Fastest(), state_->highest_version);
      read.at_least > limit) {
    return RefuseAhead(context_->store, read.at_least, context_->versions->Now(), limit);
  }
  read.request.completion->OnPhase(now.boot, Phase::kReplication);
  return proposer_->CloseAt(now, read.closed_at, answers);
}

absl::Status ReplicaReader::ExecuteReads(const ClockReading& now, std::vector<ReadAnswer>* done,
                                         std::vector<Answer>* answers, uint64_t* turn_bytes) {
  size_t kept = 0;
  const auto keep = [this, &kept](PendingRequest* read) {
    if (&reads_[kept] != read) reads_[kept] = std::move(*read);
    ++kept;
  };
  uint64_t released_bytes = 0;
  std::shared_ptr<const RangeView> view;
  for (PendingRequest& read : reads_) {
    const bool released = read.has_waited;
    if (*turn_bytes >= kTurnBytesMax && !released) {
      keep(&read);
      continue;
    }
    if (released && released_bytes >= kReleasedBytesMax) {
      answers->push_back({read.request.completion, RefuseLocked()});
      continue;
    }
    // [E-19] Only a lease lets a read pass a long command, so one that came in a lapse uses it too.
    if (read.confirmed && !read.request.read_index &&
        state_->apply_state.Is(ApplyState::kSlicingCommand)) {
      read.confirmed = !state_->group->core().MayServeRead(now);
    }
    if (Servable(now, read)) {
      const size_t before = done->size();
      const absl::StatusOr<bool> taken = Serve(now, &read, &view, done, answers);
      if (!taken.ok()) return taken.status();
      const uint64_t bytes = done->size() > before ? done->back().answer.response.body.size() : 0;
      *turn_bytes += bytes;
      if (released) released_bytes += bytes;
      if (*taken) continue;
    } else if (!HasLapsedLease(state_->group->core(), now)) {
      read.cold.reset();  // The read begins anew, so that no result is kept without a limit.
    }
    if (std::optional<Response> refusal = KeepWaiting(now, read, answers); refusal.has_value()) {
      answers->push_back({read.request.completion, *std::move(refusal)});
      continue;
    }
    keep(&read);
  }
  reads_.resize(kept);
  return absl::OkStatus();
}

void ReplicaReader::RecordRead(const ClockReading& now, const ClockReading& after,
                               const ReadAnswer& read) {
  const Request& request = read.pending.request;
  const uint64_t answer_bytes = read.answer.response.body.size();
  // Only leaders measure ranges, because neither a split nor a new leader would relieve a follower.
  if (read.pending.any_replica && !state_->Leads()) {
    ++context_->follower_reads;
    return context_->loads->OnFollowed(answer_bytes);
  }
  absl::string_view last_key = request.last_key;
  if (request.operation == Operation::kScan || !read.last_key.empty()) {
    // This key sorts after every collection, so it stands for the end of the keyspace.
    static constexpr char kBehindAll[] = "\xff\xff\xff\xff\xff\xff\xff\xff";
    last_key = read.last_key.empty() ? absl::string_view(kBehindAll) : read.last_key;
  }
  state_->RecordLoad(now, request, last_key, answer_bytes);
  context_->loads->OnAnswer(request.operation, after.boot - read.pending.arrived,
                            request.body.size() + answer_bytes, &state_->load);
}

void ReplicaReader::RefuseAll(const Response& refusal, std::vector<Answer>* answers) {
  for (const PendingRequest& read : reads_) answers->push_back({read.request.completion, refusal});
  reads_.clear();
}

}  // namespace rasputin::range
