// Judges the callers at a keyspace's port who are no users of the cluster [E-31].
//
// It finds out who an etcd user is, keeps that verdict with his call, and has the call served again
// if the verdict turns out to be old. keyspaces.h says what a verdict allows. The class is
// deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LINK_ETCD_USER_JUDGE_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LINK_ETCD_USER_JUDGE_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "server/front/calls/call_table.h"
#include "server/front/routing/front_part.h"
#include "server/front/services/etcd/link/accepted_tokens.h"
#include "server/front/services/etcd/link/etcd_errors.h"
#include "server/front/services/etcd/link/keyspace_link.h"
#include "server/front/services/etcd/link/keyspace_token.h"
#include "server/front/services/etcd/link/user_lookups.h"

namespace rasputin::server {

struct EtcdUserVerdict {
  bool is_root() const { return user != nullptr && user->permissions.is_root(); }
  bool has_all_permissions() const { return !refusal.has_value() && (stamp == 0 || is_root()); }

  uint64_t stamp = 0;  // See UsersStampOf.
  // It is set if he has not proved who he is, although he must.
  std::optional<EtcdError> refusal;
  std::string name;
  std::shared_ptr<const FoundUser> user;  // It is null unless he has proved a user who exists.
};

class EtcdUserJudge : public FrontPart {
 public:
  using Start = std::function<void(const ClockReading& now, OpenCall call)>;
  enum class Standing : uint8_t { kSame, kPending, kChanged };

  EtcdUserJudge(PartList* parts, StorePort* store, CallTable* calls, KeyspaceLink* link)
      : FrontPart(parts),
        store_(store),
        calls_(calls),
        link_(link),
        lookups_(parts, link),
        tokens_(parts, store, link) {}

  // Returns true if the handler may take the call now. Otherwise the call is refused, or comes to
  // `start` later, which must ask here again. So does a call that is served again.
  bool LetsIn(const ClockReading& now, const OpenCall& call, Start start);
  // Returns null if the call is no etcd user's, or has gone. Do not keep the pointer.
  const EtcdUserVerdict* VerdictOf(CallId id) const;

  // The next four serve calls that last.
  //
  // Returns whether the node has noted another stamp than that of the call's verdict.
  bool IsOutdated(CallId id) const;
  // Renews an outdated verdict. Returns an error if that fails, or if the etcd user is now refused.
  Task<std::optional<CallResult>> JudgeAgain(CallId id);
  // Brings the verdict of a watch stream up to date. With kPending the stream must neither create
  // a watch nor send an event, and either `wake` follows or the call ends. kChanged comes once
  // after its permissions have changed.
  Standing Reconsider(CallId id, const std::function<void()>& wake);
  // Lets the five minutes of the call's token begin again.
  void NoteActivity(const ClockReading& now, CallId id);

  UserLookups& lookups() { return lookups_; }

 private:
  struct Visit;

  Visit* VisitOf(CallId id) const;
  // Returns false, and keeps the old verdict, unless what the node remembers lets the etcd user in.
  bool JudgeFromMemory(const ClockReading& now, Visit* visit);
  // Returns what the etcd user's token claims to be.
  std::optional<KeyspaceToken> ClaimOf(const Visit& visit) const;
  // `found` may be null if the stamp is 0. `used_ms` is a time at which the token was used, or 0.
  EtcdUserVerdict Decide(const ClockReading& now, Visit* visit,
                         const std::optional<KeyspaceToken>& token, uint64_t stamp,
                         std::shared_ptr<const FoundUser> found, uint64_t used_ms);
  bool IsTokenValid(const ClockReading& now, const Visit& visit, const KeyspaceToken& token,
                    const FoundUser& found, uint64_t used_ms);
  // Gives the call a new verdict, or returns why it cannot.
  Task<std::optional<CallResult>> JudgeByRead(CallId id, bool takes_any_replica);
  Task<> JudgeAndStart(CallId id, bool takes_any_replica);
  Task<> JudgeAndWake(CallId id, std::function<void()> wake);

  StorePort* const store_;
  CallTable* const calls_;
  KeyspaceLink* const link_;
  UserLookups lookups_;
  AcceptedTokens tokens_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LINK_ETCD_USER_JUDGE_H_
