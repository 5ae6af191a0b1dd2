// See admin_check.h. It reads the credential, the user, and then his roles until one has `admin`.

#include "server/front/directory/admin_check.h"

#include <memory>
#include <utility>
#include <vector>

#include "client/identity/identity.h"
#include "client/identity/token.h"
#include "range/meta/access_keys.h"

namespace rasputin::server {
namespace {

using range::AccessKind;
using storage::v1::AccessEntry;

// Returns a text that lies below `key` and above all valid keys before it.
std::string JustBefore(std::string key) {
  --key.back();
  return key + '\x7f';
}

class AdminCheck : public std::enable_shared_from_this<AdminCheck> {
 public:
  AdminCheck(Administrator who, Instant deadline, MetaClient* meta, Dispatcher::Done done)
      : who_(std::move(who)),
        by_token_(client::IsTokenId(who_.credential_id)),
        deadline_(deadline),
        meta_(meta),
        done_(std::move(done)) {}

  void Start(const ClockReading& now) {
    Read(now, by_token_ ? AccessKind::kToken : AccessKind::kRefused, who_.credential_id,
         &AdminCheck::OnCredential);
  }

 private:
  using Step = void (AdminCheck::*)(const ClockReading&, const AccessEntry&);

  // Calls `next` with the entry, which has no record if it does not exist.
  void Read(const ClockReading& now, AccessKind kind, const std::string& name, Step next) {
    const std::string key = range::AccessKey(kind, name);
    storage::v1::MetaQuery query;
    query.mutable_access()->mutable_list()->set_after_key(JustBefore(key));
    query.set_limit(1);
    meta_->Query(
        now, query, deadline_,
        [self = shared_from_this(), key, next](const ClockReading& when, const RangeAnswer& answer,
                                               const storage::v1::MetaQueryResult& result) {
          if (answer.response.outcome != range::Outcome::kOk) {
            return self->done_(when, answer);
          }
          const auto& entries = result.access().entries();
          const bool found = !entries.empty() && entries[0].key() == key;
          ((*self).*next)(when, found ? entries[0] : AccessEntry::default_instance());
        });
  }

  void OnCredential(const ClockReading& now, const AccessEntry& entry) {
    if (by_token_ ? !entry.has_token() : entry.has_refused()) return Refuse(now);
    if (who_.user == client::kRootUser) return done_(now, RangeAnswer());
    Read(now, AccessKind::kUser, who_.user, &AdminCheck::OnUser);
  }

  void OnUser(const ClockReading& now, const AccessEntry& entry) {
    const auto& roles = entry.user().user().roles();
    unread_roles_.assign(roles.begin(), roles.end());
    ReadNextRole(now);
  }

  void ReadNextRole(const ClockReading& now) {
    if (unread_roles_.empty()) return Refuse(now);
    Read(now, AccessKind::kRole, unread_roles_.back(), &AdminCheck::OnRole);
  }

  void OnRole(const ClockReading& now, const AccessEntry& entry) {
    for (const type::v1::Grant& grant : entry.role().grants()) {
      if (grant.action() == type::v1::ACTION_ADMIN) return done_(now, RangeAnswer());
    }
    unread_roles_.pop_back();
    ReadNextRole(now);
  }

  void Refuse(const ClockReading& now) const {
    RangeAnswer answer;
    answer.response.outcome = range::Outcome::kFailedPrecondition;
    answer.response.message =
        "the credential of this call or its right admin was revoked, so nothing was changed; ask "
        "an administrator";
    done_(now, std::move(answer));
  }

  const Administrator who_;
  const bool by_token_;
  const Instant deadline_;
  MetaClient* const meta_;
  const Dispatcher::Done done_;
  std::vector<std::string> unread_roles_;
};

}  // namespace

void CheckAdministrator(const ClockReading& now, const Administrator& who, Instant deadline,
                        MetaClient* meta, Dispatcher::Done done) {
  std::make_shared<AdminCheck>(who, deadline, meta, std::move(done))->Start(now);
}

}  // namespace rasputin::server
