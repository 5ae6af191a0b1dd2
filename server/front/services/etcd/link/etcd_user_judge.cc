// See etcd_user_judge.h.

#include "server/front/services/etcd/link/etcd_user_judge.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "api/identity/token.h"
#include "server/front/services/etcd/link/keyspace_token.h"

namespace rasputin::server {
namespace {

// After this many old verdicts, the client gets etcd's error for that case, and tries again itself.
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
bool TakesUnknownEtcdUsers(Rpc rpc, EtcdError refusal) {
  if (rpc == Rpc::kEtcdAuthStatus) return refusal == EtcdError::kUserEmpty;
  return rpc == Rpc::kEtcdRange || rpc == Rpc::kEtcdRangeStream || rpc == Rpc::kEtcdPut ||
         rpc == Rpc::kEtcdDeleteRange || rpc == Rpc::kEtcdTxn || rpc == Rpc::kEtcdWatch;
}

// These take further requests, which cannot be served again.
bool TakesInput(Rpc rpc) { return rpc == Rpc::kEtcdWatch || rpc == Rpc::kEtcdLeaseKeepAlive; }

bool MayHaveLostReads(const EtcdUserVerdict& before, const EtcdUserVerdict& after) {
  if (after.has_all_permissions()) return false;
  if (before.has_all_permissions() || before.user == nullptr || after.user == nullptr) return true;
  const auto& had = before.user->permissions.readable();
  const auto& has = after.user->permissions.readable();
  return !std::equal(
      had.begin(), had.end(), has.begin(), has.end(),
      [](const auto& a, const auto& b) { return a.start() == b.start() && a.end() == b.end(); });
}

const EtcdUser& EtcdUserOf(const OpenCall& call) {
  static const EtcdUser* const nobody = new EtcdUser();
  return call.etcd_user != nullptr ? *call.etcd_user : *nobody;
}

}  // namespace

struct EtcdUserJudge::Visit final : CallReview {
  Visit(EtcdUserJudge* owner, const OpenCall& open, Start handler)
      : judge(owner), etcd_user(EtcdUserOf(open)), call(open), start(std::move(handler)) {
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

  EtcdUserJudge* const judge;
  const EtcdUser& etcd_user;
  OpenCall call;
  const Start start;
  EtcdUserVerdict verdict;
  int repeats = 0;
  bool is_confirmed = false;  // The leader has been asked since the call began.
  bool was_denied = false;
  // The token was valid during the call. It does not expire before the call ends.
  bool has_shown_token = false;
  bool is_pending = false;  // These two are for Reconsider.
  bool has_changed = false;
};

// No other part gives calls a review.
EtcdUserJudge::Visit* EtcdUserJudge::VisitOf(CallId id) const {
  return static_cast<Visit*>(calls_->ReviewOf(id));
}

const EtcdUserVerdict* EtcdUserJudge::VerdictOf(CallId id) const {
  const Visit* const visit = VisitOf(id);
  return visit == nullptr ? nullptr : &visit->verdict;
}

bool EtcdUserJudge::LetsIn(const ClockReading& now, const OpenCall& call, Start start) {
  Visit* visit = VisitOf(call.id);
  if (visit == nullptr) {
    if (!calls_->Contains(call.id)) return false;
    auto made = std::make_unique<Visit>(this, call, std::move(start));
    visit = made.get();
    calls_->AddReview(call.id, std::move(made));
    if (visit->etcd_user.is_probe || call.rpc == Rpc::kEtcdAuthenticate) {
      visit->is_confirmed = true;
      if (!visit->etcd_user.is_probe || call.rpc == Rpc::kEtcdStatus ||
          call.rpc == Rpc::kEtcdAlarm) {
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
  const bool is_strict = visit->etcd_user.needs_user || visit->etcd_user.is_probe;
  if (!is_strict && TakesUnknownEtcdUsers(call.rpc, *refusal)) return true;
  calls_->Finish(call.id, EtcdRefusal(*refusal));
  return false;
}

bool EtcdUserJudge::JudgeFromMemory(const ClockReading& now, Visit* visit) {
  const uint64_t keyspace = visit->call.keyspace;
  const uint64_t stamp = link_->UsersStamp(keyspace);
  std::optional<KeyspaceToken> token;
  std::shared_ptr<const FoundUser> found;
  if (stamp != 0) {
    token = ClaimOf(*visit);
    found = lookups_.Find(keyspace, token ? token->user : visit->etcd_user.common_name, stamp);
    if (found == nullptr) return false;
  }
  EtcdUserVerdict verdict = Decide(now, visit, token, stamp, std::move(found), 0);
  if (verdict.refusal.has_value()) return false;
  visit->verdict = std::move(verdict);
  return true;
}

std::optional<KeyspaceToken> EtcdUserJudge::ClaimOf(const Visit& visit) const {
  const std::string& text = visit.etcd_user.token;
  if (text.empty()) return std::nullopt;
  const AcceptedTokens::Use* const use = tokens_.Find(visit.call.keyspace, text);
  if (use != nullptr) return use->token;
  return KeyspaceToken::Parse(text);
}

EtcdUserVerdict EtcdUserJudge::Decide(const ClockReading& now, Visit* visit,
                                      const std::optional<KeyspaceToken>& token, uint64_t stamp,
                                      std::shared_ptr<const FoundUser> found, uint64_t used_ms) {
  const EtcdUser& etcd_user = visit->etcd_user;
  EtcdUserVerdict verdict;
  verdict.stamp = stamp;
  if (stamp == 0 && !etcd_user.needs_user) return verdict;
  const bool exists = stamp != 0 && found->exists();
  if (!etcd_user.token.empty()) {
    if (visit->has_shown_token) used_ms = store_->ClockVersion(now) >> 16;
    if (!exists || !token.has_value() || !IsTokenValid(now, *visit, *token, *found, used_ms)) {
      verdict.refusal = EtcdError::kInvalidAuthToken;
      return verdict;
    }
    visit->has_shown_token = true;
    verdict.name = token->user;
  } else if (etcd_user.common_name.empty()) {
    verdict.refusal = EtcdError::kUserEmpty;
    return verdict;
  } else {
    verdict.name = etcd_user.common_name;
  }
  if (exists) {
    verdict.user = std::move(found);
    if (etcd_user.on_recognized) etcd_user.on_recognized(verdict.name);
  } else if (etcd_user.needs_user) {
    verdict.refusal = EtcdError::kPermissionDenied;
  }
  return verdict;
}

bool EtcdUserJudge::IsTokenValid(const ClockReading& now, const Visit& visit,
                                 const KeyspaceToken& token, const FoundUser& found,
                                 uint64_t used_ms) {
  const std::string& text = visit.etcd_user.token;
  const uint64_t stamp = UsersStampOf(found.state);
  const AcceptedTokens::Use* const use = tokens_.Find(visit.call.keyspace, text);
  if (use == nullptr || use->stamp != stamp) {
    const storage::v1::KeyspaceRights& permissions = found.permissions;
    const std::string genuine =
        token.Sign(permissions.secret(), permissions.account().password_changed());
    if (!api::EqualInConstantTime(text, genuine)) return false;
  }
  return tokens_.Renew(now, visit.call.keyspace, text, token, stamp, used_ms);
}

Task<std::optional<CallResult>> EtcdUserJudge::JudgeByRead(CallId id, bool takes_any_replica) {
  Visit* visit = VisitOf(id);
  CHECK(visit != nullptr);
  const std::optional<KeyspaceToken> token = ClaimOf(*visit);
  UserLookups::Question question;
  question.keyspace = visit->call.keyspace;
  question.takes_any_replica = takes_any_replica;
  if (visit->etcd_user.token.empty()) question.user = visit->etcd_user.common_name;
  if (token.has_value()) question.user = token->user;
  if (token.has_value() && !visit->has_shown_token) question.token = token->id;
  const UserLookups::Reply reply = co_await lookups_.Ask(std::move(question), visit->call.deadline);
  if (reply.error.has_value()) co_return reply.error;
  visit = VisitOf(id);
  if (visit == nullptr) co_return EtcdRefusal(EtcdError::kPermissionDenied);
  const FoundUser& found = *reply.message;
  EtcdUserVerdict verdict = Decide(now(), visit, token, UsersStampOf(found.state), reply.message,
                                   found.permissions.token_used() >> 16);
  // Another replica may lack the change that lets him in.
  if (verdict.refusal.has_value() && !found.is_from_leader) {
    co_return EtcdRefusal(EtcdError::kNoLeader);
  }
  visit->verdict = std::move(verdict);
  visit->is_confirmed = found.is_from_leader;
  co_return std::nullopt;
}

Task<> EtcdUserJudge::JudgeAndStart(CallId id, bool takes_any_replica) {
  std::optional<CallResult> error = co_await JudgeByRead(id, takes_any_replica);
  if (error.has_value()) co_return calls_->Finish(id, *std::move(error));
  const Visit& visit = *VisitOf(id);
  visit.start(now(), visit.call);
}

bool EtcdUserJudge::IsOutdated(CallId id) const {
  const Visit* const visit = VisitOf(id);
  return visit != nullptr && visit->verdict.stamp != link_->UsersStamp(visit->call.keyspace);
}

Task<std::optional<CallResult>> EtcdUserJudge::JudgeAgain(CallId id) {
  Visit* const visit = VisitOf(id);
  if (visit == nullptr) co_return EtcdRefusal(EtcdError::kPermissionDenied);
  if (IsOutdated(id) && JudgeFromMemory(now(), visit)) co_return std::nullopt;
  const std::optional<CallResult> error = co_await JudgeByRead(id, /*takes_any_replica=*/false);
  if (error.has_value()) co_return error;
  const std::optional<EtcdError> refusal = VerdictOf(id)->refusal;
  if (refusal.has_value()) co_return EtcdRefusal(*refusal);
  co_return std::nullopt;
}

EtcdUserJudge::Standing EtcdUserJudge::Reconsider(CallId id, const std::function<void()>& wake) {
  Visit* const visit = VisitOf(id);
  if (visit == nullptr) return Standing::kSame;
  if (!visit->is_pending && visit->verdict.stamp != link_->UsersStamp(visit->call.keyspace)) {
    visit->is_pending = true;
    calls_->Spawn(id, JudgeAndWake(id, wake));
  }
  if (visit->is_pending) return Standing::kPending;
  return std::exchange(visit->has_changed, false) ? Standing::kChanged : Standing::kSame;
}

Task<> EtcdUserJudge::JudgeAndWake(CallId id, std::function<void()> wake) {
  Visit* const visit = VisitOf(id);  // This task ends with the call.
  const EtcdUserVerdict before = visit->verdict;
  if (!JudgeFromMemory(now(), visit)) {
    const std::optional<CallResult> error = co_await JudgeByRead(id, /*takes_any_replica=*/true);
    // A replica that is behind would give the same answer again at once.
    if (error.has_value() || (!visit->is_confirmed && IsOutdated(id)) ||
        (visit->etcd_user.needs_user && visit->verdict.refusal.has_value())) {
      co_return calls_->Finish(id, error.value_or(EtcdRefusal(EtcdError::kPermissionsChanged)));
    }
  }
  visit->has_changed |= MayHaveLostReads(before, visit->verdict);
  visit->is_pending = false;
  wake();
}

void EtcdUserJudge::NoteActivity(const ClockReading& now, CallId id) {
  const Visit* const visit = VisitOf(id);
  if (visit == nullptr || visit->verdict.user == nullptr) return;
  const std::optional<KeyspaceToken> token = ClaimOf(*visit);
  if (!token.has_value()) return;
  tokens_.Renew(now, visit->call.keyspace, visit->etcd_user.token, *token, visit->verdict.stamp,
                store_->ClockVersion(now) >> 16);
}

}  // namespace rasputin::server
