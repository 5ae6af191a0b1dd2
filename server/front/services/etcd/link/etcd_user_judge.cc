// See etcd_user_judge.h.

#include "server/front/services/etcd/link/etcd_user_judge.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "api/identity/token.h"
#include "server/front/services/etcd/link/keyspace_token.h"

namespace rasputin::server {
namespace {

// After so many old verdicts, the client gets etcd's error for that case, and tries again itself.
constexpr int kVisitRepeatsMax = 8;

// These calls pass their verdict to the keyspace, or in the case of Watch ask Reconsider. So they
// can begin with what the node remembers. Any other call waits for a read.
bool ChecksItsVerdict(Rpc rpc) {
  switch (rpc) {
    case Rpc::kEtcdRange:
    case Rpc::kEtcdRangeStream:
    case Rpc::kEtcdPut:
    case Rpc::kEtcdDeleteRange:
    case Rpc::kEtcdTxn:
    case Rpc::kEtcdWatch:
    case Rpc::kEtcdLeaseGrant:
    case Rpc::kEtcdLeaseRevoke:
    case Rpc::kEtcdLeaseKeepAlive:
    case Rpc::kEtcdLeaseTimeToLive:
    case Rpc::kEtcdLeaseLeases:
    case Rpc::kEtcdLock:
    case Rpc::kEtcdUnlock:
    case Rpc::kEtcdCampaign:
    case Rpc::kEtcdProclaim:
    case Rpc::kEtcdResign:
    case Rpc::kEtcdLeader:
    case Rpc::kEtcdObserve:
      return true;
    default:
      return false;
  }
}

bool MayWorkWithoutLeader(Rpc rpc) {
  return rpc == Rpc::kEtcdRange || rpc == Rpc::kEtcdRangeStream || rpc == Rpc::kEtcdTxn ||
         rpc == Rpc::kEtcdWatch || rpc == Rpc::kEtcdStatus || rpc == Rpc::kEtcdMemberList ||
         rpc == Rpc::kEtcdDefragment || rpc == Rpc::kEtcdHash || rpc == Rpc::kEtcdHashKV ||
         rpc == Rpc::kEtcdSnapshot;
}

// etcd checks the form of these before it asks who calls, and refuses each watch on its own.
bool TakesUnknownVisitors(Rpc rpc, EtcdError refusal) {
  if (rpc == Rpc::kEtcdAuthStatus) return refusal == EtcdError::kUserEmpty;
  return rpc == Rpc::kEtcdRange || rpc == Rpc::kEtcdRangeStream || rpc == Rpc::kEtcdPut ||
         rpc == Rpc::kEtcdDeleteRange || rpc == Rpc::kEtcdTxn || rpc == Rpc::kEtcdWatch;
}

// These take further requests, which cannot be served again.
bool TakesInput(Rpc rpc) { return rpc == Rpc::kEtcdWatch || rpc == Rpc::kEtcdLeaseKeepAlive; }

bool MayHaveLostReads(const VisitorVerdict& before, const VisitorVerdict& after) {
  if (after.has_all_rights()) return false;
  if (before.has_all_rights() || before.user == nullptr || after.user == nullptr) return true;
  const auto& had = before.user->rights.readable();
  const auto& has = after.user->rights.readable();
  return !std::equal(
      had.begin(), had.end(), has.begin(), has.end(),
      [](const auto& a, const auto& b) { return a.start() == b.start() && a.end() == b.end(); });
}

const Visitor& VisitorOf(const OpenCall& call) {
  static const Visitor* const nobody = new Visitor();
  return call.visitor != nullptr ? *call.visitor : *nobody;
}

}  // namespace

struct VisitorJudge::Visit final : CallReview {
  Visit(VisitorJudge* owner, const OpenCall& open, Start handler)
      : judge(owner), visitor(VisitorOf(open)), call(open), start(std::move(handler)) {
    verdict.refusal = EtcdError::kPermissionDenied;
  }

  bool Accepts(CallResult* result) override {
    if (result->code == absl::StatusCode::kOk) {
      // Only an empty transaction gets so far.
      if (verdict.refusal == EtcdError::kInvalidAuthToken && call.rpc == Rpc::kEtcdTxn) {
        *result = EtcdRefusal(EtcdError::kInvalidAuthToken);
      }
      return true;
    }
    was_denied = IsEtcdRefusal(*result, EtcdError::kPermissionDenied);
    const bool is_doubtful =
        was_denied ? !is_confirmed : IsEtcdRefusal(*result, EtcdError::kOldAuthRevision);
    if (is_doubtful && !TakesInput(call.rpc) && repeats++ < kVisitRepeatsMax) return false;
    if (was_denied && verdict.refusal.has_value()) *result = EtcdRefusal(*verdict.refusal);
    return true;
  }
  void Repeat() override {
    // A replica that is behind would give the same old verdict each time.
    const bool takes_any_replica = repeats == 1 && !was_denied && MayWorkWithoutLeader(call.rpc);
    judge->calls_->Spawn(call.id, judge->JudgeAndStart(call.id, takes_any_replica));
  }

  VisitorJudge* const judge;
  const Visitor& visitor;
  OpenCall call;
  const Start start;
  VisitorVerdict verdict;
  int repeats = 0;
  bool is_confirmed = false;  // The leader has been asked since the call began.
  bool was_denied = false;
  // The token was valid during the call. It does not expire before the call ends.
  bool has_shown_token = false;
  bool is_pending = false;  // These two are for Reconsider.
  bool has_changed = false;
};

// No other part gives calls a review.
VisitorJudge::Visit* VisitorJudge::VisitOf(CallId id) const {
  return static_cast<Visit*>(calls_->ReviewOf(id));
}

const VisitorVerdict* VisitorJudge::VerdictOf(CallId id) const {
  const Visit* const visit = VisitOf(id);
  return visit == nullptr ? nullptr : &visit->verdict;
}

bool VisitorJudge::LetsIn(const ClockReading& now, const OpenCall& call, Start start) {
  Visit* visit = VisitOf(call.id);
  if (visit == nullptr) {
    if (!calls_->Contains(call.id)) return false;
    auto made = std::make_unique<Visit>(this, call, std::move(start));
    visit = made.get();
    calls_->AddReview(call.id, std::move(made));
    if (visit->visitor.is_probe || call.rpc == Rpc::kEtcdAuthenticate) {
      visit->is_confirmed = true;
      if (!visit->visitor.is_probe || call.rpc == Rpc::kEtcdStatus || call.rpc == Rpc::kEtcdAlarm) {
        return true;
      }
    } else if (!ChecksItsVerdict(call.rpc) || !JudgeFromMemory(now, visit)) {
      calls_->Spawn(call.id, JudgeAndStart(call.id, MayWorkWithoutLeader(call.rpc)));
      return false;
    }
  }
  if (TakesInput(call.rpc)) visit->call.request.Clear();
  const std::optional<EtcdError>& refusal = visit->verdict.refusal;
  if (!refusal.has_value()) return true;
  const bool is_strict = visit->visitor.needs_user || visit->visitor.is_probe;
  if (!is_strict && TakesUnknownVisitors(call.rpc, *refusal)) return true;
  calls_->Finish(call.id, EtcdRefusal(*refusal));
  return false;
}

bool VisitorJudge::JudgeFromMemory(const ClockReading& now, Visit* visit) {
  const uint64_t keyspace = visit->call.keyspace;
  const uint64_t stamp = link_->UsersStamp(keyspace);
  std::optional<KeyspaceToken> token;
  std::shared_ptr<const FoundUser> found;
  if (stamp != 0) {
    token = ClaimOf(*visit);
    found = lookups_.Find(keyspace, token ? token->user : visit->visitor.common_name, stamp);
    if (found == nullptr) return false;
  }
  VisitorVerdict verdict = Decide(now, visit, token, stamp, std::move(found), 0);
  if (verdict.refusal.has_value()) return false;
  visit->verdict = std::move(verdict);
  return true;
}

std::optional<KeyspaceToken> VisitorJudge::ClaimOf(const Visit& visit) const {
  const std::string& text = visit.visitor.token;
  if (text.empty()) return std::nullopt;
  const AcceptedTokens::Use* const use = tokens_.Find(visit.call.keyspace, text);
  if (use != nullptr) return use->token;
  return KeyspaceToken::Parse(text);
}

VisitorVerdict VisitorJudge::Decide(const ClockReading& now, Visit* visit,
                                    const std::optional<KeyspaceToken>& token, uint64_t stamp,
                                    std::shared_ptr<const FoundUser> found, uint64_t used_ms) {
  const Visitor& visitor = visit->visitor;
  VisitorVerdict verdict;
  verdict.stamp = stamp;
  if (stamp == 0 && !visitor.needs_user) return verdict;
  const bool exists = stamp != 0 && found->exists();
  if (!visitor.token.empty()) {
    if (visit->has_shown_token) used_ms = store_->ClockVersion(now) >> 16;
    if (!exists || !token.has_value() || !IsTokenValid(now, *visit, *token, *found, used_ms)) {
      verdict.refusal = EtcdError::kInvalidAuthToken;
      return verdict;
    }
    visit->has_shown_token = true;
    verdict.name = token->user;
  } else if (visitor.common_name.empty()) {
    verdict.refusal = EtcdError::kUserEmpty;
    return verdict;
  } else {
    verdict.name = visitor.common_name;
  }
  if (exists) {
    verdict.user = std::move(found);
    if (visitor.on_recognized) visitor.on_recognized(verdict.name);
  } else if (visitor.needs_user) {
    verdict.refusal = EtcdError::kPermissionDenied;
  }
  return verdict;
}

bool VisitorJudge::IsTokenValid(const ClockReading& now, const Visit& visit,
                                const KeyspaceToken& token, const FoundUser& found,
                                uint64_t used_ms) {
  const std::string& text = visit.visitor.token;
  const uint64_t stamp = UsersStampOf(found.state);
  const AcceptedTokens::Use* const use = tokens_.Find(visit.call.keyspace, text);
  if (use == nullptr || use->stamp != stamp) {
    const storage::v1::KeyspaceRights& rights = found.rights;
    const std::string genuine = token.Sign(rights.secret(), rights.account().password_changed());
    if (!api::EqualInConstantTime(text, genuine)) return false;
  }
  return tokens_.Renew(now, visit.call.keyspace, text, token, stamp, used_ms);
}

Task<std::optional<CallResult>> VisitorJudge::JudgeByRead(CallId id, bool takes_any_replica) {
  Visit* visit = VisitOf(id);
  CHECK(visit != nullptr);
  const std::optional<KeyspaceToken> token = ClaimOf(*visit);
  UserLookups::Question question;
  question.keyspace = visit->call.keyspace;
  question.takes_any_replica = takes_any_replica;
  if (visit->visitor.token.empty()) question.user = visit->visitor.common_name;
  if (token.has_value()) question.user = token->user;
  if (token.has_value() && !visit->has_shown_token) question.token = token->id;
  const UserLookups::Reply reply = co_await lookups_.Ask(std::move(question), visit->call.deadline);
  if (reply.error.has_value()) co_return reply.error;
  visit = VisitOf(id);
  if (visit == nullptr) co_return EtcdRefusal(EtcdError::kPermissionDenied);
  const FoundUser& found = *reply.message;
  VisitorVerdict verdict = Decide(now(), visit, token, UsersStampOf(found.state), reply.message,
                                  found.rights.token_used() >> 16);
  // Another replica may lack the change that lets him in.
  if (verdict.refusal.has_value() && !found.is_from_leader) {
    co_return EtcdRefusal(EtcdError::kNoLeader);
  }
  visit->verdict = std::move(verdict);
  visit->is_confirmed = found.is_from_leader;
  co_return std::nullopt;
}

Task<> VisitorJudge::JudgeAndStart(CallId id, bool takes_any_replica) {
  std::optional<CallResult> error = co_await JudgeByRead(id, takes_any_replica);
  if (error.has_value()) co_return calls_->Finish(id, *std::move(error));
  const Visit& visit = *VisitOf(id);
  visit.start(now(), visit.call);
}

bool VisitorJudge::IsOutdated(CallId id) const {
  const Visit* const visit = VisitOf(id);
  return visit != nullptr && visit->verdict.stamp != link_->UsersStamp(visit->call.keyspace);
}

Task<std::optional<CallResult>> VisitorJudge::JudgeAgain(CallId id) {
  Visit* const visit = VisitOf(id);
  if (visit == nullptr) co_return EtcdRefusal(EtcdError::kPermissionDenied);
  if (IsOutdated(id) && JudgeFromMemory(now(), visit)) co_return std::nullopt;
  const std::optional<CallResult> error = co_await JudgeByRead(id, /*takes_any_replica=*/false);
  if (error.has_value()) co_return error;
  const std::optional<EtcdError> refusal = VerdictOf(id)->refusal;
  if (refusal.has_value()) co_return EtcdRefusal(*refusal);
  co_return std::nullopt;
}

VisitorJudge::Standing VisitorJudge::Reconsider(CallId id, const std::function<void()>& wake) {
  Visit* const visit = VisitOf(id);
  if (visit == nullptr) return Standing::kSame;
  if (!visit->is_pending && visit->verdict.stamp != link_->UsersStamp(visit->call.keyspace)) {
    visit->is_pending = true;
    calls_->Spawn(id, JudgeAndWake(id, wake));
  }
  if (visit->is_pending) return Standing::kPending;
  return std::exchange(visit->has_changed, false) ? Standing::kChanged : Standing::kSame;
}

Task<> VisitorJudge::JudgeAndWake(CallId id, std::function<void()> wake) {
  Visit* const visit = VisitOf(id);  // This task ends with the call.
  const VisitorVerdict before = visit->verdict;
  if (!JudgeFromMemory(now(), visit)) {
    const std::optional<CallResult> error = co_await JudgeByRead(id, /*takes_any_replica=*/true);
    // A replica that is behind would give the same answer again at once.
    if (error.has_value() || (!visit->is_confirmed && IsOutdated(id)) ||
        (visit->visitor.needs_user && visit->verdict.refusal.has_value())) {
      co_return calls_->Finish(id, error.value_or(EtcdRefusal(EtcdError::kRightsChanged)));
    }
  }
  visit->has_changed |= MayHaveLostReads(before, visit->verdict);
  visit->is_pending = false;
  wake();
}

void VisitorJudge::NoteActivity(const ClockReading& now, CallId id) {
  const Visit* const visit = VisitOf(id);
  if (visit == nullptr || visit->verdict.user == nullptr) return;
  const std::optional<KeyspaceToken> token = ClaimOf(*visit);
  if (!token.has_value()) return;
  tokens_.Renew(now, visit->call.keyspace, visit->visitor.token, *token, visit->verdict.stamp,
                store_->ClockVersion(now) >> 16);
}

}  // namespace rasputin::server
