// See keyspace_users.h.

#include "kv/etcd/keyspace_users.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "api/base/random/splitmix64.h"
#include "etcd/auth.pb.h"
#include "kv/etcd/keyspace_users_judge.h"
#include "kv/etcd/keyspace_users_rows.h"

namespace rasputin::kv {
namespace {

using storage::v1::KeyspaceRefusal;
using storage::v1::KeyspaceUsersChange;

// Whether a command is refused depends on these, so a change needs a new cluster version.
constexpr size_t kAccountNameBytesMax = 512;
constexpr size_t kAccountBytesMax = 1 << 20;
constexpr uint64_t kAllAccountsBytesMax = 16 << 20;
constexpr uint64_t kAccountOverheadBytes = 32;
// The row of a token is kept for twice as long as the token may be idle.
constexpr uint64_t kTokenRowMs = 600'000;

constexpr auto kUsersAccepted = storage::v1::KEYSPACE_REFUSAL_UNSPECIFIED;

bool RemoveRoleFrom(const std::string& role, authpb::User* user) {
  auto& roles = *user->mutable_roles();
  const auto place = std::find(roles.begin(), roles.end(), role);
  if (place == roles.end()) return false;
  roles.erase(place);
  return true;
}

void SortRolesOf(authpb::User* user) {
  auto& roles = *user->mutable_roles();
  std::sort(roles.begin(), roles.end());
  roles.erase(std::unique(roles.begin(), roles.end()), roles.end());
}

// Gathers the changes of one command, and then makes all of them or none.
class AccountEditor {
 public:
  explicit AccountEditor(KeyspaceWriter* writer)
      : writer_(writer), users_(&writer->rows()), settings_(users_.Settings()) {}

  KeyspaceUserRows& users() { return users_; }
  bool authenticates() const { return writer_->state().authenticates != 0; }

  std::optional<authpb::User> User(const std::string& name) {
    const auto account = users_.Find(AccountKind::kUser, name);
    if (!account.has_value()) return std::nullopt;
    return users_.Decode<authpb::User>(account->record());
  }
  std::optional<authpb::Role> Role(const std::string& name) {
    const auto account = users_.Find(AccountKind::kRole, name);
    if (!account.has_value()) return std::nullopt;
    return users_.Decode<authpb::Role>(account->record());
  }

  // A new password ends the user's tokens.
  void Put(const authpb::User& user, bool has_new_password = false) {
    edits_[{AccountKind::kUser, user.name()}] = {user.SerializeAsString(), has_new_password};
  }
  void Put(const authpb::Role& role) {
    edits_[{AccountKind::kRole, role.name()}] = {role.SerializeAsString(), false};
  }
  void Remove(AccountKind kind, const std::string& name) { edits_[{kind, name}] = {}; }
  // An empty secret disables authentication.
  void SetSecret(const std::string& secret) { secret_ = secret; }

  KeyspaceRefusal Commit(bool counts = true) {
    KeyspaceStateRow& state = writer_->state();
    const uint64_t revision = state.users_revision + (counts ? 1 : 0);
    uint64_t bytes = settings_.bytes();
    for (auto& [key, edit] : edits_) {
      if (const auto old = users_.Find(key.first, key.second)) {
        bytes -= old->record().size() + kAccountOverheadBytes;
        edit.password_changed = old->password_changed();
      }
      if (edit.record.empty()) continue;
      bytes += edit.record.size() + kAccountOverheadBytes;
      if (key.second.size() > kAccountNameBytesMax || edit.record.size() > kAccountBytesMax) {
        return storage::v1::KEYSPACE_REFUSAL_USERS_TOO_LARGE;
      }
    }
    if (bytes > kAllAccountsBytesMax) return storage::v1::KEYSPACE_REFUSAL_USERS_TOO_LARGE;
    for (auto& [key, edit] : edits_)
      Write(users_.AccountKey(key.first, key.second), revision, &edit);
    state.users_revision = revision;
    settings_.set_bytes(bytes);
    if (secret_.has_value()) {
      state.authenticates = secret_->empty() ? 0 : 1;
      settings_.set_secret(*secret_);
      settings_.set_enabled_at(revision);
    }
    writer_->PutRow(users_.SettingsKey(), settings_.SerializeAsString());
    return kUsersAccepted;
  }

 private:
  struct Edit {
    std::string record;  // It is empty for a removal.
    bool has_new_password = false;
    uint64_t password_changed = 0;
  };

  void Write(std::string key, uint64_t revision, Edit* edit) {
    if (edit->record.empty()) return writer_->Erase(std::move(key));
    storage::v1::KeyspaceAccount account;
    account.set_record(std::move(edit->record));
    account.set_changed(revision);
    account.set_password_changed(edit->has_new_password ? revision : edit->password_changed);
    writer_->PutRow(std::move(key), account.SerializeAsString());
  }

  KeyspaceWriter* const writer_;
  KeyspaceUserRows users_;
  storage::v1::KeyspaceUserSettings settings_;
  std::map<std::pair<AccountKind, std::string>, Edit> edits_;
  std::optional<std::string> secret_;
};

KeyspaceRefusal AddAccountOfUser(const KeyspaceUsersChange& change, AccountEditor* editor) {
  if (editor->User(change.user()).has_value()) return storage::v1::KEYSPACE_REFUSAL_USER_EXISTS;
  authpb::User user;
  user.set_name(change.user());
  user.set_password(change.password_hash());
  user.mutable_options()->set_no_password(change.no_password());
  editor->Put(user, /*has_new_password=*/true);
  return editor->Commit();
}

// Takes the kinds that concern a user who must exist.
KeyspaceRefusal ChangeAccountOfUser(const KeyspaceUsersChange& change, AccountEditor* editor) {
  const bool deletes = change.kind() == KeyspaceUsersChange::KIND_USER_DELETE;
  const bool revokes = change.kind() == KeyspaceUsersChange::KIND_USER_REVOKE_ROLE;
  if (editor->authenticates() && change.user() == kKeyspaceRoot &&
      (deletes || (revokes && change.role() == kKeyspaceRoot))) {
    return storage::v1::KEYSPACE_REFUSAL_ROOT_IS_NEEDED;
  }
  std::optional<authpb::User> user = editor->User(change.user());
  if (!user.has_value()) return storage::v1::KEYSPACE_REFUSAL_USER_NOT_FOUND;
  if (deletes) {
    editor->Remove(AccountKind::kUser, change.user());
  } else if (revokes) {
    if (!RemoveRoleFrom(change.role(), &*user))
      return storage::v1::KEYSPACE_REFUSAL_ROLE_NOT_GRANTED;
    editor->Put(*user);
  } else if (change.kind() == KeyspaceUsersChange::KIND_USER_GRANT_ROLE) {
    if (change.role() != kKeyspaceRoot && !editor->Role(change.role()).has_value()) {
      return storage::v1::KEYSPACE_REFUSAL_ROLE_NOT_FOUND;
    }
    if (std::count(user->roles().begin(), user->roles().end(), change.role()) != 0) {
      return kUsersAccepted;
    }
    user->add_roles(change.role());
    SortRolesOf(&*user);
    editor->Put(*user);
  } else {
    const bool takes_password = !user->options().no_password();
    if (takes_password && change.no_password()) return storage::v1::KEYSPACE_REFUSAL_NO_PASSWORD;
    user->set_password(takes_password ? change.password_hash() : "");
    editor->Put(*user, /*has_new_password=*/true);
  }
  return editor->Commit();
}

// etcd looks only at the first permission with the same key, and so can fail to lower one. A role
// that was imported from there may name an interval twice.
void GrantToRole(const authpb::Permission& permission, authpb::Role* role) {
  auto& all = *role->mutable_keypermission();
  bool replaces = false;
  for (authpb::Permission& one : all) {
    if (one.key() != permission.key() || one.range_end() != permission.range_end()) continue;
    one.set_permtype(permission.permtype());
    replaces = true;
  }
  if (replaces) return;
  *all.Add() = permission;
  std::stable_sort(all.pointer_begin(), all.pointer_end(),
                   [](const auto* a, const auto* b) { return a->key() < b->key(); });
}

bool RevokeFromRole(const authpb::Permission& permission, authpb::Role* role) {
  auto& all = *role->mutable_keypermission();
  const int before = all.size();
  all.erase(std::remove_if(all.begin(), all.end(),
                           [&](const auto& one) {
                             return one.key() == permission.key() &&
                                    one.range_end() == permission.range_end();
                           }),
            all.end());
  return all.size() != before;
}

// Takes the kinds that concern a role.
KeyspaceRefusal ChangeAccountOfRole(const KeyspaceUsersChange& change,
                                    const authpb::Permission& permission, AccountEditor* editor) {
  const bool deletes = change.kind() == KeyspaceUsersChange::KIND_ROLE_DELETE;
  if (deletes && editor->authenticates() && change.role() == kKeyspaceRoot) {
    return storage::v1::KEYSPACE_REFUSAL_ROOT_IS_NEEDED;
  }
  std::optional<authpb::Role> role = editor->Role(change.role());
  if (change.kind() == KeyspaceUsersChange::KIND_ROLE_ADD) {
    if (role.has_value()) return storage::v1::KEYSPACE_REFUSAL_ROLE_EXISTS;
    role.emplace().set_name(change.role());
  } else if (!role.has_value()) {
    return storage::v1::KEYSPACE_REFUSAL_ROLE_NOT_FOUND;
  } else if (deletes) {
    editor->Remove(AccountKind::kRole, change.role());
    editor->users().ForEach(AccountKind::kUser, "", [&](const std::string&, const auto& account) {
      auto user = editor->users().Decode<authpb::User>(account.record());
      if (RemoveRoleFrom(change.role(), &user)) editor->Put(user);
      return true;
    });
    return editor->Commit();
  } else if (change.kind() == KeyspaceUsersChange::KIND_ROLE_GRANT_PERMISSION) {
    GrantToRole(permission, &*role);
  } else if (!RevokeFromRole(permission, &*role)) {
    return storage::v1::KEYSPACE_REFUSAL_PERMISSION_NOT_GRANTED;
  }
  editor->Put(*role);
  return editor->Commit();
}

KeyspaceRefusal SwitchAuthentication(const std::string& secret, KeyspaceWriter* writer) {
  const bool enables = !secret.empty();
  if (enables == (writer->state().authenticates != 0)) return kUsersAccepted;
  const KeyspaceRefusal refusal = enables ? CheckKeyspaceRoot(&writer->rows()) : kUsersAccepted;
  if (refusal != kUsersAccepted) return refusal;
  AccountEditor editor(writer);
  editor.SetSecret(secret);
  return editor.Commit(/*counts=*/!enables);
}

// [E-32] The version of a token's row is the time of its use. Each command looks at more rows than
// it adds, from a place that differs each time, and removes the old ones.
void NoteUsedTokens(const KeyspaceUsersChange& change, KeyspaceWriter* writer) {
  KeyspaceUserRows users(&writer->rows());
  const KeySpan all = users.TokenSpan();
  const std::string first = users.TokenKey(api::SplitMix64(writer->version()));
  int left = 64 + 2 * change.tokens_size();
  std::vector<std::string> old;
  for (const KeySpan& span : {KeySpan{first, all.end}, KeySpan{all.begin, first}}) {
    writer->rows().ForEachWhile(span, [&](absl::string_view key, absl::string_view row) {
      if ((users.VersionOf(row) >> 16) + kTokenRowMs < writer->version() >> 16)
        old.emplace_back(key);
      return --left > 0;
    });
  }
  for (std::string& key : old) writer->Erase(std::move(key));
  for (const uint64_t id : change.tokens()) writer->PutRow(users.TokenKey(id), "");
}

}  // namespace

std::optional<KeyspaceRefusal> ChangeKeyspaceUsers(const KeyspaceUsersChange& change,
                                                   KeyspaceWriter* writer) {
  authpb::Permission permission;
  if (!permission.ParseFromString(change.permission())) return std::nullopt;
  const KeyspaceRefusal refusal =
      KeyspaceJudge(&writer->rows(), writer->state(), change.caller()).CheckCaller();
  if (refusal != kUsersAccepted) return refusal;
  AccountEditor editor(writer);
  switch (change.kind()) {
    case KeyspaceUsersChange::KIND_AUTH_ENABLE:
      if (change.secret().empty()) return std::nullopt;
      return SwitchAuthentication(change.secret(), writer);
    case KeyspaceUsersChange::KIND_AUTH_DISABLE:
      return SwitchAuthentication("", writer);
    case KeyspaceUsersChange::KIND_USER_ADD:
      if (change.user().empty()) return std::nullopt;
      return AddAccountOfUser(change, &editor);
    case KeyspaceUsersChange::KIND_USER_DELETE:
    case KeyspaceUsersChange::KIND_USER_CHANGE_PASSWORD:
    case KeyspaceUsersChange::KIND_USER_GRANT_ROLE:
    case KeyspaceUsersChange::KIND_USER_REVOKE_ROLE:
      return ChangeAccountOfUser(change, &editor);
    case KeyspaceUsersChange::KIND_ROLE_ADD:
      if (change.role().empty()) return std::nullopt;
      [[fallthrough]];
    case KeyspaceUsersChange::KIND_ROLE_DELETE:
    case KeyspaceUsersChange::KIND_ROLE_GRANT_PERMISSION:
    case KeyspaceUsersChange::KIND_ROLE_REVOKE_PERMISSION:
      return ChangeAccountOfRole(change, permission, &editor);
    case KeyspaceUsersChange::KIND_USE_TOKENS:
      NoteUsedTokens(change, writer);
      return kUsersAccepted;
    default:
      return std::nullopt;
  }
}

std::optional<KeyspaceRefusal> LoadKeyspaceUsers(const storage::v1::KeyspaceUsersLoad& load,
                                                 KeyspaceWriter* writer) {
  AccountEditor editor(writer);
  for (const AccountKind kind : {AccountKind::kUser, AccountKind::kRole}) {
    if (!load.clears()) break;
    editor.users().ForEach(kind, "", [&](const std::string& name, const auto&) {
      editor.Remove(kind, name);
      return true;
    });
  }
  for (const std::string& bytes : load.users()) {
    authpb::User user;
    if (!user.ParseFromString(bytes) || user.name().empty()) return std::nullopt;
    SortRolesOf(&user);
    editor.Put(user, /*has_new_password=*/true);
  }
  for (const std::string& bytes : load.roles()) {
    authpb::Role role;
    if (!role.ParseFromString(bytes) || role.name().empty()) return std::nullopt;
    editor.Put(role);
  }
  editor.SetSecret(load.secret());
  return editor.Commit();
}

KeyspaceRefusal CheckKeyspaceRoot(KeyspaceRows* rows) {
  const storage::v1::KeyspaceRights root = KeyspaceUserRows(rows).PermissionsOf(kKeyspaceRoot);
  if (!root.has_account()) return storage::v1::KEYSPACE_REFUSAL_NO_ROOT_USER;
  return root.is_root() ? kUsersAccepted : storage::v1::KEYSPACE_REFUSAL_NO_ROOT_ROLE;
}

}  // namespace rasputin::kv
