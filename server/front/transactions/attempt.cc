// See attempt.h.

#include "server/front/transactions/attempt.h"

#include <glog/logging.h>

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "kv/locks/lock_rows.h"
#include "kv/txn/answer.h"

namespace rasputin::server {
namespace {

using range::Outcome;
using storage::v1::TxnOutcome;
using storage::v1::TxnRow;
using storage::v1::TxnVotes;
using Kind = AttemptResult::Kind;

// Sessions admit requests from ten minutes ago to one minute ahead. Attempts are dated back to
// about the middle, so that the coordinator's clock may be wrong in either direction.
constexpr uint64_t kDatedBackMs = 4 * 60 * 1000;
// If each range may use the whole size of the answer, so many with gets are asked at a time.
constexpr size_t kLargeReadsMax = 16;

Kind KindOf(TxnVotes::Verdict verdict) {
  switch (verdict) {
    case TxnVotes::VERDICT_YES:
      return Kind::kDone;
    case TxnVotes::VERDICT_NO:
      return Kind::kConflict;
    case TxnVotes::VERDICT_COMPARISON_FAILED:
      return Kind::kComparisonFailed;
    case TxnVotes::VERDICT_GUARD_FAILED:
      return Kind::kGuardFailed;
    case TxnVotes::VERDICT_TOO_LARGE:
      return Kind::kTooLarge;
    case TxnVotes::VERDICT_CANNOT_ADD:
      return Kind::kCannotAdd;
    case TxnVotes::VERDICT_ANSWERED:
      return Kind::kAnswered;
    default:
      return Kind::kStale;
  }
}

Kind KindOf(Outcome failure) {
  if (failure == Outcome::kLocked) return Kind::kConflict;
  // The dispatcher has already repeated an overloaded call as often as is good.
  if (failure == Outcome::kOverloaded) return Kind::kRefused;
  return IsNotExecuted(failure) || failure == Outcome::kOutcomeUnknown ? Kind::kUnavailable
                                                                       : Kind::kRefused;
}

// Says what one range's answer means.
AttemptResult Interpret(const Plan::Part& part, RangeAnswer answer) {
  AttemptResult result;
  range::Response& response = answer.response;
  if (response.outcome == Outcome::kOk) {
    if (!result.votes.ParseFromString(std::string(response.body))) result.votes.Clear();
    result.kind = KindOf(result.votes.verdict());
    if (result.votes.verdict() != TxnVotes::VERDICT_CLOCKS_DIFFER) return result;
    response.outcome = Outcome::kClocksDiffer;
    response.message =
        "the clock of this node is minutes ahead of a range: set the clocks and try again; not "
        "executed";
  }
  result.kind = IsDivided(part.extent, answer) ? Kind::kStale : KindOf(response.outcome);
  result.failure = std::move(answer);
  return result;
}

void Combine(AttemptResult one, AttemptResult* all) {
  if (one.kind == Kind::kDone && all->kind == Kind::kDone) {
    kv::JoinVotes(std::move(one.votes), &all->votes);
  } else if (one.kind > all->kind ||
             (one.kind == all->kind &&
              one.votes.failed_comparison() < all->votes.failed_comparison())) {
    *all = std::move(one);
  }
}

bool HasGets(const Plan::Part& part) {
  return std::any_of(part.body.participants().begin(), part.body.participants().end(),
                     [](const auto& participant) { return participant.gets() > 0; });
}

class VotedAttempt : public std::enable_shared_from_this<VotedAttempt> {
 public:
  VotedAttempt(const AttemptContext* context, Plan plan, VoteOrder order, Instant deadline,
               AttemptDone done, std::function<void()> releasing, std::function<void()> cleaned)
      : context_(*context),
        plan_(std::move(plan)),
        order_(std::move(order)),
        deadline_(deadline),
        done_(std::move(done)),
        releasing_(std::move(releasing)),
        cleaned_(std::move(cleaned)) {}

  void Start(const ClockReading& now) {
    const auto has_home = [](const Plan::Part& part) { return part.has_home; };
    CHECK_EQ(std::count_if(plan_.parts.begin(), plan_.parts.end(), has_home), 1) << "[T-11]";
    CHECK_EQ(order_.kind == VoteOrder::Kind::kByRank, order_.rank != 0) << "[T-15]";
    const kv::AttemptId id = context_.numbers->Begin(plan_.outline.keys_size());
    const uint64_t clock_ms = context_.store->ClockVersion(now) >> 16;
    attempt_.set_client_id(id.client_id);
    attempt_.set_first_sequence(id.first_sequence);
    attempt_.set_issued_at_ms(clock_ms > kDatedBackMs ? clock_ms - kDatedBackMs : 1);
    attempt_.set_coordinator_store(context_.dispatcher->self().value());
    attempt_.set_rank(order_.rank);
    if (order_.kind != VoteOrder::Kind::kAtOnce) ++context_.counters->ordered_attempts;
    const auto contested = std::find_if(
        plan_.parts.begin(), plan_.parts.end(),
        [this](const Plan::Part& part) { return part.extent.first_key == order_.contested; });
    if (contested != plan_.parts.end()) std::iter_swap(plan_.parts.begin(), contested);
    first_goes_alone_ = order_.kind == VoteOrder::Kind::kByKey || contested != plan_.parts.end();
    while (MayPrepareNext()) PrepareNext(now);
  }

 private:
  bool MayPrepareNext() const {
    if (sent_ == plan_.parts.size() || result_.kind != Kind::kDone) return false;
    if (answered_ == sent_) return true;
    if (order_.kind == VoteOrder::Kind::kByKey || (first_goes_alone_ && answered_ == 0))
      return false;
    // The last range learns exactly what is left, so an answer that is too large lacks a yes.
    return !order_.reads_much || (sent_ + 1 < plan_.parts.size() && reads_ < kLargeReadsMax);
  }

  void PrepareNext(const ClockReading& now) {
    Plan::Part* part = &plan_.parts[sent_++];
    if (order_.kind == VoteOrder::Kind::kByKey && sent_ > 1) {
      CHECK_EQ(answered_ + 1, sent_) << "[T-15] one range is asked after the other";
      CHECK(part[-1].extent.first_key < part->extent.first_key) << "[T-15] by ascending keys";
    }
    reads_ += HasGets(*part) ? 1 : 0;
    *part->body.mutable_attempt() = attempt_;
    part->body.set_home(plan_.outline.keys(0));
    if (part->has_home) *part->body.mutable_outline() = plan_.outline;
    part->body.set_waits(order_.kind != VoteOrder::Kind::kAtOnce);
    part->body.set_holds_locks(part->body.waits() && (sent_ > 1 || !first_goes_alone_));
    if (order_.kind == VoteOrder::Kind::kByKey || order_.reads_much) {
      part->body.set_get_bytes_max(kv::kTxnGetBytesMax - get_bytes_);
    }
    context_.dispatcher->Send(
        now,
        CallTo(part->extent, kv::Operation::kPrepare, part->body.SerializeAsString(), deadline_),
        [self = shared_from_this(), part](const ClockReading& when, RangeAnswer answer) {
          self->OnVotes(when, *part, std::move(answer));
        });
  }

  void OnVotes(const ClockReading& now, const Plan::Part& part, RangeAnswer answer) {
    CHECK_LT(answered_, sent_) << "[T-9] a range votes once";
    const bool sent_before = answer.maybe_executed || answer.response.outcome == Outcome::kDataLoss;
    AttemptResult one = Interpret(part, std::move(answer));
    if (one.votes.verdict() == TxnVotes::VERDICT_FORGOTTEN) ++context_.counters->votes_forgotten;
    if (one.kind == Kind::kAnswered) ++context_.counters->answers_repeated;
    if (one.kind == Kind::kConflict) one.contested = part.extent.first_key;
    reads_ -= HasGets(part) ? 1 : 0;
    // A missing or forgotten vote is a no only if no prepare can have been executed.
    const bool lacks_vote = one.failure.has_value() || one.kind == Kind::kStale;
    if (one.kind == Kind::kDone || (lacks_vote && sent_before)) {
      NoteLocks(part, one.votes);
    } else {
      has_no_ = true;
    }
    Combine(std::move(one), &result_);
    ++answered_;
    if (get_bytes_ > kv::kTxnGetBytesMax) result_.kind = std::max(result_.kind, Kind::kTooLarge);
    while (MayPrepareNext()) PrepareNext(now);
    if (answered_ < sent_) return;
    if (sent_ < plan_.parts.size()) has_no_ = true;  // The remaining ranges are never asked.
    Decide(now);
  }

  void NoteLocks(const Plan::Part& part, const TxnVotes& votes) {
    auto row = votes.rows().begin();
    for (const auto& participant : part.body.participants()) {
      const uint32_t number = participant.number();
      locked_.push_back({participant.key(), plan_.outline.ends(static_cast<int>(number)), number});
      if (row == votes.rows().end() || row->participant() != number) continue;
      get_bytes_ += participant.gets() * row->value().size();
      ++row;
    }
  }

  void Decide(const ClockReading& now) {
    CHECK_EQ(answered_, sent_) << "[T-12] a prepare under way could take a lock that stays";
    const uint64_t version = result_.kind == Kind::kDone ? kv::CommitVersionOf(result_.votes) : 0;
    if (result_.kind == Kind::kDone && version == 0) {
      result_.kind = Kind::kStale;
      has_no_ = true;
    }
    auto cleaned = [self = shared_from_this()](const ClockReading&, bool) {
      self->context_.numbers->End(kv::IdOf(self->attempt_));
      self->cleaned_();
    };
    if (has_no_) {
      context_.resolver->Undo(now, attempt_, std::move(locked_), std::move(cleaned));
      return OnOutcome(now, TxnOutcome());
    }
    storage::v1::TxnResolve resolve;
    *resolve.mutable_attempt() = attempt_;
    resolve.set_home(plan_.outline.keys(0));
    if (version == 0) {
      // All votes may be yes, and a finisher may have seen them. So the home must agree to abort.
      return context_.resolver->Resolve(
          now, std::move(resolve), std::move(locked_),
          [self = shared_from_this()](const ClockReading& when, const TxnOutcome& stands) {
            self->OnOutcome(when, stands);
          },
          std::move(cleaned));
    }
    CHECK_EQ(answered_, plan_.parts.size()) << "[T-10] all ranges have voted";
    CHECK_EQ(locked_.size(), static_cast<size_t>(plan_.outline.keys_size())) << "[T-10] with yes";
    resolve.mutable_outcome()->set_committed_at(version);
    if (plan_.outline.has_request_id()) {
      resolve.mutable_outcome()->set_answer(
          kv::EncodeRememberedAnswer(plan_.outline, result_.votes, version));
    }
    auto on_home = [self = shared_from_this()](const ClockReading&, const TxnOutcome& stands) {
      if (!stands.unknown()) self->releasing_();
    };
    context_.resolver->Resolve(now, std::move(resolve), std::move(locked_), std::move(on_home),
                               std::move(cleaned));
    ++context_.counters->committed;
    Report(now);
  }

  void OnOutcome(const ClockReading& now, const TxnOutcome& stands) {
    CHECK(result_.kind != Kind::kDone) << "[T-10] only a decision to commit reports success";
    if (stands.committed_at() == 0 && !stands.unknown()) {
      ++context_.counters->aborted;
      result_.aborted = attempt_;
    } else if (plan_.writes && !stands.answer().empty()) {
      ++context_.counters->committed;
      result_.kind = Kind::kAnswered;
      *result_.votes.mutable_outcome() = stands;
    } else {
      ++context_.counters->unknown;
      result_.maybe_committed = plan_.writes;
    }
    Report(now);
  }

  void Report(const ClockReading& now) {
    done_(now, plan_, std::move(result_));
    plan_ = Plan();  // The values are not needed for cleaning up, which may take long.
  }

  const AttemptContext& context_;
  Plan plan_;
  const VoteOrder order_;
  const Instant deadline_;
  const AttemptDone done_;
  const std::function<void()> releasing_;
  const std::function<void()> cleaned_;
  storage::v1::TxnAttempt attempt_;
  bool first_goes_alone_ = false;
  size_t sent_ = 0;  // This and `answered_` count parts.
  size_t answered_ = 0;
  size_t reads_ = 0;  // So many parts with gets are under way.
  uint64_t get_bytes_ = 0;
  AttemptResult result_;
  bool has_no_ = false;           // The attempt can never commit.
  std::vector<LockSite> locked_;  // The participants that have voted yes, or may have.
};

class LockFreeRead : public std::enable_shared_from_this<LockFreeRead> {
 public:
  LockFreeRead(const AttemptContext* context, Plan plan, bool once, Instant deadline,
               AttemptDone done)
      : context_(*context),
        plan_(std::move(plan)),
        once_(once || plan_.parts.size() == 1),
        deadline_(deadline),
        done_(std::move(done)),
        first_(plan_.parts.size()) {}

  void ReadAll(const ClockReading& now) {
    under_way_ = plan_.parts.size();
    for (size_t i = 0; i < plan_.parts.size(); ++i) {
      const Plan::Part& part = plan_.parts[i];
      context_.dispatcher->Send(
          now,
          CallTo(part.extent, kv::Operation::kTxnRead, part.body.SerializeAsString(), deadline_),
          [self = shared_from_this(), i](const ClockReading& when, RangeAnswer answer) {
            self->OnRead(when, i, Interpret(self->plan_.parts[i], std::move(answer)));
          });
    }
  }

 private:
  // An absent key has no version that would show a change, and neither has a gap in an interval.
  bool ShowsAbsence(const TxnRow& row) const {
    return row.version() == 0 || !plan_.outline.ends(static_cast<int>(row.participant())).empty();
  }

  bool IsUnchanged(const TxnVotes& first, const TxnVotes& second) const {
    return std::equal(first.rows().begin(), first.rows().end(), second.rows().begin(),
                      second.rows().end(), [&](const TxnRow& before, const TxnRow& after) {
                        return before.version() == after.version() &&
                               before.expires() == after.expires() &&
                               (!ShowsAbsence(before) || second.removed_at() <= first.version());
                      });
  }

  void OnRead(const ClockReading& now, size_t part, AttemptResult one) {
    if (one.kind == Kind::kDone && !once_) {
      if (version_ == 0) {
        first_[part] = std::exchange(one.votes, {});
      } else if (!IsUnchanged(first_[part], one.votes)) {
        one.kind = Kind::kConflict;
      }
    }
    Combine(std::move(one), &result_);
    if (--under_way_ > 0) return;
    if (result_.kind == Kind::kDone && !once_) {
      if (version_ == 0) return ReadAgain(now);
      result_.votes.set_version(version_);
    }
    done_(now, plan_, std::move(result_));
  }

  void ReadAgain(const ClockReading& now) {
    for (const TxnVotes& votes : first_) {
      for (const TxnRow& row : votes.rows()) {
        version_ = std::max(version_, ShowsAbsence(row) ? votes.version() : row.version());
      }
    }
    for (Plan::Part& part : plan_.parts) part.body.set_closed_at(version_);
    ReadAll(now);
  }

  const AttemptContext& context_;
  Plan plan_;
  const bool once_;
  const Instant deadline_;
  const AttemptDone done_;
  std::vector<TxnVotes> first_;  // What each part's first read saw.
  uint64_t version_ = 0;         // This is 0 during the first reads.
  size_t under_way_ = 0;
  AttemptResult result_;
};

}  // namespace

RangeCall CallTo(const KeyExtent& extent, kv::Operation operation, std::string body,
                 Instant deadline) {
  RangeCall call;
  call.operation = operation;
  call.body = absl::Cord(std::move(body));
  call.first_key = extent.first_key;
  call.last_key = extent.last_key;
  call.mutates = kv::IsWrite(operation);
  call.repeatable = true;
  call.wants_descriptor = !extent.end.empty();
  call.deadline = deadline;
  return call;
}

bool IsDivided(const KeyExtent& extent, const RangeAnswer& answer) {
  return answer.must_split || (answer.response.outcome == Outcome::kFailedPrecondition &&
                               !extent.end.empty() && !extent.FitsInto(answer.descriptor));
}

void CommitByVotes(const ClockReading& now, const AttemptContext* context, Plan plan,
                   VoteOrder order, Instant deadline, AttemptDone done,
                   std::function<void()> releasing, std::function<void()> cleaned) {
  std::make_shared<VotedAttempt>(context, std::move(plan), std::move(order), deadline,
                                 std::move(done), std::move(releasing), std::move(cleaned))
      ->Start(now);
}

void ReadWithoutLocks(const ClockReading& now, const AttemptContext* context, Plan plan, bool once,
                      Instant deadline, AttemptDone done) {
  CHECK(!plan.writes && !plan.parts.empty()) << "[T-16]";
  std::make_shared<LockFreeRead>(context, std::move(plan), once, deadline, std::move(done))
      ->ReadAll(now);
}

}  // namespace rasputin::server
