// See comparer.h.

#include "range/integrity/comparer.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kv/engine/state_hash.h"
#include "range/integrity/verdict.h"
#include "range/replica/integrity_book.h"
#include "range/replica/replica.h"
#include "range/types/descriptor.h"

namespace rasputin::range {
namespace {

using consensus::Instant;

// The wait for a slice's digests begins at D and doubles. After the last try, silent members are
// absent.
constexpr int kSliceTriesMax = 4;
// Each slice costs a round of consensus, so a smaller one counts as this share of a whole one.
constexpr uint64_t kSmallSliceDivisor = 32;
// The pauses halve after each such time. Otherwise a pass could chase the end of a log for ever.
constexpr consensus::Duration kPaceDoublesAfter = std::chrono::minutes(10);
constexpr int64_t kPaceDoublingsMax = 16;

// A pass that resumes begins with fresh digests, so it must not skip a difference or an absence.
bool AllAgree(const type::v1::RangeComparison& comparison) {
  const auto& all = comparison.replicas();
  return !DigestsDiffer(comparison) &&
         std::none_of(all.begin(), all.end(), [](const auto& one) { return one.absent(); });
}

}  // namespace

Comparer::Comparer(const StoreOptions* options, ReplicaTable* replicas, Outbox* outbox,
                   RequestIntake* intake, ComparisonSchedule* schedule)
    : options_(options),
      replicas_(replicas),
      outbox_(outbox),
      intake_(intake),
      schedule_(schedule) {}

void Comparer::Submit(const ClockReading& now, Request request) {
  Caller& caller = callers_.emplace_back();
  if (!caller.read.ParseFromString(std::string(request.body))) caller.read.Clear();
  request.deadline = std::min(request.deadline, now.boot + kWaitMax);
  request.completion->OnWaiting();
  caller.request = std::move(request);
  has_news_ = true;
}

void Comparer::OnDigest(StoreId from, const storage::v1::SliceDigest& digest) {
  if (!pass_.has_value() || digest.slice_id() != pass_->slice_id) return;
  pass_->digests[from] = digest;
  has_news_ = true;
}

void Comparer::Done(Response response) {
  CHECK_GT(open_proposals_, 0);
  if (--open_proposals_ == 0 && response.outcome != Outcome::kOk) refusal_ = std::move(response);
  has_news_ = true;
}

Instant Comparer::NextDeadline() const {
  if (has_news_) return Instant::min();
  const bool has_work = pass_.has_value() || schedule_->HasMore();
  Instant at = has_work && open_proposals_ == 0 ? due_ : Instant::max();
  for (const Caller& caller : callers_) at = std::min(at, caller.request.deadline);
  return at;
}

void Comparer::Run(const ClockReading& now) {
  has_news_ = false;
  if (pass_.has_value() && !Leads(pass_->range, pass_->generation)) pass_.reset();
  for (Caller& caller : std::exchange(callers_, {})) {
    if (std::optional<Response> response = Serve(now, caller)) {
      outbox_->answers()->push_back({caller.request.completion, *std::move(response)});
    } else {
      callers_.push_back(std::move(caller));
    }
  }
  if (open_proposals_ > 0) return;
  if (!pass_.has_value() && now.boot >= due_) {
    if (const Replica* replica = schedule_->TakeDue(now)) Begin(now, *replica, {});
  }
  if (pass_.has_value()) Advance(now);
}

bool Comparer::Leads(RangeId range, Generation generation) const {
  const Replica* replica = replicas_->Find(range);
  return replicas_->Leads(range) && replica->halt() == nullptr &&
         replica->descriptor().generation() == generation.value();
}

std::optional<Response> Comparer::Serve(const ClockReading& now, const Caller& caller) {
  const Request& request = caller.request;
  const uint64_t run_id = caller.read.run_id();
  if (run_id == 0) return Refuse(Outcome::kInvalidArgument, "run_id is 0: give a random number");
  const Replica* replica = replicas_->Find(request.range);
  if (replica == nullptr || replica->descriptor().generation() != request.generation.value()) {
    return replicas_->Mismatch(request);
  }
  if (!Leads(request.range, request.generation) ||
      !replica->group().core().IsEstablishedLeader(now))
    return replica->state().NotLeader();
  const ReplicaContext& context = replicas_->context();
  Response response;
  if (const auto& last = context.integrity->VerdictOn(request.range); last.run_id() == run_id) {
    response.body = last.SerializeAsString();
    return response;
  }
  const StoreId trusted(caller.read.trusted_store_id());
  const auto* member = FindStore(replica->descriptor(), trusted);
  if (trusted.IsSet() && (member == nullptr || !IsVoter(*member))) {
    return Refuse(Outcome::kFailedPrecondition,
                  absl::StrCat("store ", trusted.value(), " holds no voting replica of range ",
                               request.range.value(), ": name one from `rasputin range ls`"));
  }
  if (!pass_.has_value() || pass_->result.run_id() == 0) {
    const bool may_begin = open_proposals_ == 0 && !IsJoint(replica->descriptor());
    if (may_begin) Begin(now, *replica, caller.read);
  } else if (pass_->result.run_id() == run_id && refusal_.has_value() &&
             refusal_->outcome == Outcome::kOverloaded) {
    return refusal_;
  }
  if (now.boot < request.deadline) return std::nullopt;
  return response;
}

void Comparer::Begin(const ClockReading& now, const Replica& replica,
                     const storage::v1::ComparisonRead& read) {
  Pass pass;
  pass.range = replica.range();
  pass.generation = Generation(replica.descriptor().generation());
  const storage::v1::HashCommand& resumed =
      replicas_->context().integrity->SliceToResume(pass.range, read.run_id());
  pass.from = resumed.from();
  pass.began = now.boot - std::chrono::milliseconds(resumed.spent_ms());
  due_ = now.boot;
  pass.result.set_run_id(read.run_id());
  pass.result.set_trusted_store_id(read.trusted_store_id());
  const auto progress = replica.group().core().ListProgress(now);
  for (const auto& member : replica.descriptor().replicas()) {
    const auto has_rows = [&member](const consensus::MemberProgress& one) {
      return one.id.value() == member.replica_id() && one.supported && !one.needs_snapshot;
    };
    if (IsLearner(member) && std::none_of(progress.begin(), progress.end(), has_rows)) continue;
    type::v1::ReplicaDigest* digest = pass.result.add_replicas();
    digest->set_store_id(member.store_id());
    digest->set_replica_id(member.replica_id());
  }
  // A copy that was made during a dispute would give its source a second vote.
  const auto& last = replicas_->context().integrity->VerdictOn(pass.range);
  if (last.outcome() == type::v1::COMPARISON_OUTCOME_DISPUTED && read.trusted_store_id() == 0) {
    *pass.result.mutable_replicas() = last.replicas();
    for (type::v1::ReplicaDigest& party : *pass.result.mutable_replicas()) {
      const auto* member = FindStore(replica.descriptor(), StoreId(party.store_id()));
      party.set_absent(member == nullptr || member->replica_id() != party.replica_id());
      party.clear_hash();
      party.clear_rows();
    }
  }
  pass_ = std::move(pass);
  refusal_.reset();
}

void Comparer::Advance(const ClockReading& now) {
  Pass& pass = *pass_;
  const bool is_decided = pass.result.outcome() != type::v1::COMPARISON_OUTCOME_UNSPECIFIED;
  if (is_decided || (refusal_.has_value() && pass.tries == kSliceTriesMax)) {
    pass_.reset();
    has_news_ = !callers_.empty();
  } else if (pass.tries > 0 && CollectDigests(now)) {
    EndSlice(now);
  } else if (now.boot >= due_ && pass.tries == kSliceTriesMax) {
    pass_.reset();  // This store's own digest is missing.
  } else if (now.boot >= due_) {
    storage::v1::HashCommand command;
    pass.slice_id = replicas_->context().next_origin_sequence++;
    command.set_slice_id(pass.slice_id);
    command.set_from(pass.from);
    command.set_size_bytes(options_->compare_slice_bytes);
    command.set_resumable(AllAgree(pass.result));
    command.set_run_id(pass.result.run_id());
    command.set_spent_ms((now.boot - pass.began) / std::chrono::milliseconds(1));
    pass.digests.clear();
    due_ = now.boot + options_->lease_duration * (1 << pass.tries++);
    Propose(now, kv::Operation::kHash, command.SerializeAsString());
  }
}

bool Comparer::CollectDigests(const ClockReading& now) {
  if (pass_->digests.count(replicas_->store()) == 0) return false;
  const bool is_late = pass_->tries == kSliceTriesMax && now.boot >= due_;
  bool has_all = true;
  for (type::v1::ReplicaDigest& member : *pass_->result.mutable_replicas()) {
    const StoreId store(member.store_id());
    if (member.absent() || pass_->digests.count(store) != 0) continue;
    member.set_absent(
        is_late || replicas_->context().leases->HeldSupportFrom(store).until.EndedForHolder(now));
    has_all = has_all && member.absent();
  }
  return has_all;
}

// The verdict waits for the last slice. Counter-example: A is wrong in the first slice and B in the
// second. If A were replaced by a copy of B at once, the two would then outvote the sound C.
void Comparer::EndSlice(const ClockReading& now) {
  Pass& pass = *pass_;
  uint64_t size_bytes = options_->compare_slice_bytes / kSmallSliceDivisor;
  pass.from.clear();
  for (type::v1::ReplicaDigest& member : *pass.result.mutable_replicas()) {
    if (member.absent()) continue;
    const storage::v1::SliceDigest& digest = pass.digests.at(StoreId(member.store_id()));
    member.set_hash(kv::MixHash(member.hash(), digest.hash()));
    member.set_rows(member.rows() + digest.rows());
    size_bytes = std::max(size_bytes, digest.size_bytes());
    // Slices that differ may end at different keys. Going on from the lowest leaves no row out.
    if (!digest.next().empty() && (pass.from.empty() || digest.next() < pass.from)) {
      pass.from = digest.next();
    }
  }
  pass.tries = 0;
  due_ = now.boot;
  if (pass.result.run_id() == 0 && !DigestsDiffer(pass.result)) {
    const int64_t doublings =
        std::min((now.boot - pass.began) / kPaceDoublesAfter, kPaceDoublingsMax);
    due_ += std::chrono::microseconds(size_bytes * 1'000'000 / options_->compare_bytes_per_second >>
                                      doublings);
  }
  if (!pass.from.empty()) return;
  const ReplicaContext& context = replicas_->context();
  pass.result.set_time_ms(context.versions->Now() >> 16);
  DecideVerdict(replicas_->Find(pass.range)->descriptor(), context.integrity->VerdictOn(pass.range),
                &pass.result);
  context.ports->observer->OnCompared(pass.range, pass.result);
  Propose(now, kv::Operation::kVerdict, pass.result.SerializeAsString());
}

void Comparer::Propose(const ClockReading& now, kv::Operation operation, std::string body) {
  Request request;
  request.range = pass_->range;
  request.generation = pass_->generation;
  request.operation = operation;
  request.first_key = replicas_->Find(pass_->range)->descriptor().start_key();
  request.body = std::move(body);
  request.completion = this;
  refusal_.reset();
  ++open_proposals_;
  intake_->Submit(now, std::move(request));
}

}  // namespace rasputin::range
