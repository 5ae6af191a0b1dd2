// See meta_access.h.

#include "range/meta/meta_access.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "range/meta/access_keys.h"
#include "range/meta/access_rows.h"
#include "range/meta/meta_rows.h"
#include "range/meta/meta_version.h"
#include "range/types/former_versions.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range::meta {
namespace {

using kv::OutcomeCode;
using storage::v1::AccessCommand;
using storage::v1::AccessEntry;
using storage::v1::AccessReceipt;

// Each change clears this many expired tokens, and makes at most one token.
constexpr size_t kExpiredPerChangeMax = 100;
constexpr size_t kKeyIdDigits = 64;
// Users without a permission cannot take the last bytes below the limit, and keys can still be
// refused this far beyond it.
constexpr uint64_t kReserveBytes = 4 << 20;

bool IsOk(const kv::Outcome& outcome) { return outcome.code == OutcomeCode::kOk; }

kv::Outcome NoSuch(const char* what, const std::string& name) {
  return Refusal(OutcomeCode::kNotFound,
                 absl::StrCat("there is no ", what, " ", name, "; see `rasputin ", what, " ls`"));
}

// One command that is neither a repetition nor too old. A refused command changes no entry.
class Change {
 public:
  Change(const AccessCommand& command, uint64_t now_seconds, AccessRows* rows)
      : command_(command),
        entry_(command.entry()),
        kind_(static_cast<AccessKind>(entry_.key().front())),
        name_(entry_.key().substr(1)),
        now_seconds_(now_seconds),
        rows_(rows),
        old_(rows->Get(entry_.key())) {}

  AccessReceipt Execute() {
    AccessReceipt receipt;
    kv::Outcome outcome;
    if (IsOvertaken()) {
      receipt.mutable_result()->set_overtaken(true);
    } else if (outcome = Check(); IsOk(outcome)) {
      Write();
      *receipt.mutable_result()->mutable_position() = rows_->head().position();
    }
    receipt.set_code(static_cast<uint32_t>(outcome.code));
    receipt.set_message(outcome.message);
    return receipt;
  }

 private:
  bool Exists(AccessKind kind, const std::string& name) {
    return HasRecord(rows_->Get(AccessKey(kind, name)));
  }

  // Without this check, a call could time out, the operator could take a permission away, and the
  // call's delayed command would give it back. A late token would go to a new user of the same
  // name.
  bool IsOvertaken() {
    const uint64_t seen = command_.seen().position().revision();
    if (old_.revision() > seen) return true;
    return entry_.has_token() &&
           rows_->Get(AccessKey(AccessKind::kUser, entry_.token().token().user())).revision() >
               seen;
  }

  kv::Outcome Check() {
    if (kv::Outcome size = CheckSize(); !IsOk(size)) return size;
    switch (kind_) {
      case AccessKind::kRole:
        return CheckRole();
      case AccessKind::kUser:
        return CheckUser();
      case AccessKind::kToken:
        return HasRecord(entry_) ? CheckNewToken() : CheckRevocation();
      case AccessKind::kRefused:
        if (HasRecord(entry_) || HasRecord(old_)) return {};
        return Refusal(OutcomeCode::kNotFound,
                       "this key is not refused; compare its id with the list of refused keys");
    }
    return Refusal(OutcomeCode::kInvalidArgument, "this kind of entry is not known");
  }

  kv::Outcome CheckSize() {
    uint64_t limit = kAccessBytesMax;
    if (entry_.has_refused()) limit += kReserveBytes;
    if (!entry_.token().parent_id().empty()) limit -= kReserveBytes;
    const bool grows = HasRecord(entry_) && entry_.ByteSizeLong() > old_.ByteSizeLong();
    if (!grows || rows_->head().size_bytes() < limit) return {};
    if (entry_.has_token() && !LongExpired().empty()) return {};  // They will make room for it.
    return Refusal(OutcomeCode::kFailedPrecondition,
                   absl::StrCat("users, roles and tokens take ", rows_->head().size_bytes(),
                                " bytes, and the limit is ", limit, ": delete those not in use"));
  }

  // `what` is "role" or "user".
  kv::Outcome CheckRevision(const char* what) const {
    if (!HasRecord(entry_) && !HasRecord(old_)) return NoSuch(what, name_);
    const uint64_t actual = HasRecord(old_) ? old_.revision() : 0;
    if (!command_.has_expected_revision() || command_.expected_revision() == actual) return {};
    if (command_.expected_revision() == 0) {
      return Refusal(OutcomeCode::kAlreadyExists,
                     absl::StrCat(what, " ", name_, " exists already; use `rasputin ", what,
                                  " update` or another name"));
    }
    return Refusal(OutcomeCode::kFailedPrecondition,
                   absl::StrCat(what, " ", name_, " does not have revision ",
                                command_.expected_revision(), ": list it and try again"));
  }

  kv::Outcome CheckRole() {
    if (HasRecord(entry_)) return CheckRevision("role");
    const std::vector<std::string> users = rows_->Find(AccessRows::Index::kUsersOfRole, name_, 1);
    if (users.empty()) return CheckRevision("role");
    return Refusal(OutcomeCode::kFailedPrecondition,
                   absl::StrCat("user ", users[0].substr(1), " has the role ", name_,
                                ": first take it from all users with `rasputin user update`"));
  }

  kv::Outcome CheckUser() {
    if (kv::Outcome revision = CheckRevision("user"); !IsOk(revision)) return revision;
    for (const std::string& role : entry_.user().user().roles()) {
      if (!Exists(AccessKind::kRole, role)) return NoSuch("role", role);
    }
    return {};
  }

  kv::Outcome CheckNewToken() {
    const std::string& user = entry_.token().token().user();
    if (!Exists(AccessKind::kUser, user)) return NoSuch("user", user);
    if (old_.revision() != 0) {
      return Refusal(OutcomeCode::kAlreadyExists, "the id of the token is taken; try again");
    }
    // The node that admitted the call may not have known of the revocation yet.
    if (!IsInForce(entry_.token().parent_id())) {
      return Refusal(OutcomeCode::kFailedPrecondition,
                     "the credential of this call was revoked; ask an administrator for a new one");
    }
    const std::vector<std::string> tokens = rows_->Find(AccessRows::Index::kTokensOfUser, user);
    if (tokens.size() < kTokensPerUserMax) return {};
    for (const std::string& key : tokens) {
      const uint64_t expiry = rows_->Get(key).token().token().expires_at_seconds();
      if (expiry <= now_seconds_) doomed_.push_back(key);
    }
    if (!doomed_.empty()) return {};
    return Refusal(OutcomeCode::kFailedPrecondition,
                   absl::StrCat("user ", user, " has ", tokens.size(), " tokens, which is the ",
                                "limit: revoke some with `rasputin token revoke`"));
  }

  bool IsInForce(const std::string& parent_id) {
    if (parent_id.size() == kKeyIdDigits) return !Exists(AccessKind::kRefused, parent_id);
    return parent_id.empty() || Exists(AccessKind::kToken, parent_id);
  }

  // The token of another user gets the same answer as one that does not exist.
  kv::Outcome CheckRevocation() const {
    const bool visible =
        command_.owner().empty() || command_.owner() == old_.token().token().user();
    if (HasRecord(old_) && visible) return {};
    return NoSuch("token", "with this id");
  }

  void Write() {
    rows_->BeginRevision(command_.id());
    AccessEntry entry = entry_;
    if (entry.has_user()) SettleLimit(entry.mutable_user()->mutable_user());
    if (entry.has_user() && old_.has_user()) {
      entry.mutable_user()->set_client_id_mask(old_.user().client_id_mask());
    }
    rows_->Write(std::move(entry));
    if (old_.has_user() && !HasRecord(entry_))
      Doom(rows_->Find(AccessRows::Index::kTokensOfUser, name_));
    if (old_.has_token() || entry_.has_refused())
      Doom(rows_->Find(AccessRows::Index::kTokensOfParent, name_));
    Doom(LongExpired());
    DeleteDoomed();
  }

  // A program that knows nothing of limits must not remove one.
  void SettleLimit(type::v1::User* user) const {
    const type::v1::User& before = old_.user().user();
    if (!user->has_limit() && before.has_limit()) *user->mutable_limit() = before.limit();
    if (user->limit().ByteSizeLong() == 0) user->clear_limit();
  }

  std::vector<std::string> LongExpired() {
    if (now_seconds_ <= kExpiredTokenSeconds) return {};
    return rows_->FindExpired(now_seconds_ - kExpiredTokenSeconds, kExpiredPerChangeMax);
  }

  void Doom(const std::vector<std::string>& keys) {
    doomed_.insert(doomed_.end(), keys.begin(), keys.end());
  }

  // Each deleted token takes along those that were made with it.
  void DeleteDoomed() {
    while (!doomed_.empty()) {
      AccessEntry deleted;
      deleted.set_key(doomed_.back());
      doomed_.pop_back();
      if (!HasRecord(rows_->Get(deleted.key()))) continue;
      Doom(rows_->Find(AccessRows::Index::kTokensOfParent, deleted.key().substr(1)));
      rows_->Write(std::move(deleted));
    }
  }

  const AccessCommand& command_;
  const AccessEntry& entry_;
  const AccessKind kind_;
  const std::string name_;
  const uint64_t now_seconds_;
  AccessRows* const rows_;
  const AccessEntry old_;
  std::vector<std::string> doomed_;  // The keys of the tokens that this change deletes.
};

// Tells whether an earlier attempt of the command would still have its receipt.
bool IsRecent(const AccessCommand& command, const storage::v1::AccessHead& head) {
  const uint64_t seen = command.seen().commands();
  return seen <= head.commands() && head.commands() - seen < kAccessChangesKept;
}

kv::Outcome OutcomeOf(const std::optional<AccessReceipt>& receipt, AccessRows* rows) {
  if (!receipt.has_value()) {
    return Refusal(OutcomeCode::kSessionExpired,
                   "the change was delayed for too long, and may or may not have been made: list "
                   "the rights to find out");
  }
  const auto code = static_cast<OutcomeCode>(receipt->code());
  if (code != OutcomeCode::kOk) return Refusal(code, receipt->message());
  storage::v1::MetaResult result;
  *result.mutable_access() = receipt->result();
  for (const uint64_t id : rows->StoreIds()) result.mutable_access()->add_store_ids(id);
  return Done(result);
}

}  // namespace

absl::StatusOr<kv::Outcome> ApplyAccess(const AccessCommand& command, uint64_t proposed_at_seconds,
                                        kv::IndexedBatch* batch) {
  const absl::StatusOr<uint32_t> version = LoadClusterVersion(*batch);
  if (!version.ok()) return version.status();
  if (*version < former::kPermissionsVersion) {
    return Refusal(OutcomeCode::kFailedPrecondition, kPermissionsNeedUpgrade);
  }
  if (command.id() == 0 || command.entry().key().empty()) {
    return Refusal(OutcomeCode::kInvalidArgument, "the change of rights has no id or no entry");
  }
  AccessRows rows(batch);
  std::optional<AccessReceipt> receipt = rows.FindReceipt(command.id());
  if (!receipt.has_value() && IsRecent(command, rows.head())) {
    // One clock that runs ahead must not clear tokens that are still valid.
    const uint64_t now_seconds = std::min(command.now_seconds(), proposed_at_seconds);
    receipt = Change(command, now_seconds, &rows).Execute();
    rows.AddReceipt(command.id(), *receipt);
  }
  kv::Outcome outcome = OutcomeOf(receipt, &rows);
  if (absl::Status status = rows.Finish(); !status.ok()) return status;
  return outcome;
}

absl::Status QueryAccess(const storage::v1::AccessQuery& query, uint32_t limit,
                         const kv::Engine& engine, storage::v1::AccessPage* page) {
  const absl::StatusOr<uint32_t> version = LoadClusterVersion(engine);
  if (!version.ok()) return version.status();
  page->set_changeable(*version >= former::kPermissionsVersion);
  return ReadAccess(query, limit, engine, page);
}

absl::Status SkipAccessRevisions(uint64_t count, kv::IndexedBatch* batch) {
  AccessRows rows(batch);
  rows.Skip(count);
  return rows.Finish();
}

}  // namespace rasputin::range::meta
