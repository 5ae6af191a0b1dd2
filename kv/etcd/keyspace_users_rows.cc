// See keyspace_users_rows.h.

#include "kv/etcd/keyspace_users_rows.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "etcd/auth.pb.h"
#include "kv/format/key.h"

namespace rasputin::kv {
namespace {

using storage::v1::KeyspaceUsersRead;

constexpr int kAccountsPerPage = 4000;
constexpr size_t kAccountPageBytes = 1 << 20;

void AddPermittedKeys(const authpb::Permission& permission, KeyspaceIntervals* intervals) {
  if (permission.key().empty()) return;  // Older versions of etcd store this, and grant nothing.
  storage::v1::KeyspaceInterval* const keys = intervals->Add();
  keys->set_start(permission.key());
  if (permission.range_end().empty()) {
    keys->set_end(permission.key() + '\0');
  } else if (permission.range_end() != std::string(1, '\0')) {
    keys->set_end(permission.range_end());
  }
}

void AddPermissions(const authpb::Role& role, storage::v1::KeyspaceRights* permissions) {
  for (const authpb::Permission& permission : role.keypermission()) {
    const bool both = permission.permtype() == authpb::Permission::READWRITE;
    if (both || permission.permtype() == authpb::Permission::READ) {
      AddPermittedKeys(permission, permissions->mutable_readable());
    }
    if (both || permission.permtype() == authpb::Permission::WRITE) {
      AddPermittedKeys(permission, permissions->mutable_writable());
    }
  }
}

void ReadAccountPage(AccountKind kind, const std::string& start, KeyspaceUserRows* users,
                     storage::v1::KeyspaceAnswer* answer) {
  size_t bytes = 0;
  users->ForEach(kind, start, [&](const std::string& name, KeyspaceUserRows::Account account) {
    if (answer->records_size() == kAccountsPerPage || bytes >= kAccountPageBytes) {
      answer->set_more(true);
      answer->set_resume_key(name);
      return false;
    }
    bytes += account.record().size();
    answer->add_records(std::move(*account.mutable_record()));
    return true;
  });
}

}  // namespace

void JoinKeyspaceIntervals(KeyspaceIntervals* intervals) {
  std::sort(intervals->pointer_begin(), intervals->pointer_end(),
            [](const auto* a, const auto* b) { return a->start() < b->start(); });
  KeyspaceIntervals joined;
  for (storage::v1::KeyspaceInterval& keys : *intervals) {
    if (!keys.end().empty() && keys.end() <= keys.start()) continue;
    auto* const last = joined.empty() ? nullptr : joined.Mutable(joined.size() - 1);
    if (last == nullptr || (!last->end().empty() && last->end() < keys.start())) {
      *joined.Add() = std::move(keys);
    } else if (!last->end().empty() && (keys.end().empty() || keys.end() > last->end())) {
      last->set_end(keys.end());
    }
  }
  intervals->Swap(&joined);
}

const storage::v1::KeyspaceInterval* FindKeyspaceInterval(const KeyspaceIntervals& joined,
                                                          const std::string& key) {
  const auto above = std::partition_point(joined.begin(), joined.end(),
                                          [&](const auto& keys) { return keys.start() <= key; });
  if (above == joined.begin()) return nullptr;
  const storage::v1::KeyspaceInterval& keys = *std::prev(above);
  return keys.end().empty() || key < keys.end() ? &keys : nullptr;
}

std::string KeyspaceUserRows::AccountKey(AccountKind kind, absl::string_view name) const {
  return rows_->ItemStart(static_cast<char>(kind), name) + '\0';
}

std::string KeyspaceUserRows::SettingsKey() const { return rows_->ItemStart('p', "") + '\0'; }

std::string KeyspaceUserRows::TokenKey(uint64_t id) const {
  std::string key = rows_->ItemStart('t', "") + '\0';
  AppendFixed64(id, &key);
  return key;
}

KeySpan KeyspaceUserRows::TokenSpan() const { return {TokenKey(0), rows_->ItemStart('u', "")}; }

storage::v1::KeyspaceUserSettings KeyspaceUserRows::Settings() {
  const std::optional<std::string> row = rows_->Get(SettingsKey());
  if (!row.has_value()) return {};
  return Decode<storage::v1::KeyspaceUserSettings>(rows_->PayloadOf(*row));
}

std::optional<KeyspaceUserRows::Account> KeyspaceUserRows::Find(AccountKind kind,
                                                                absl::string_view name) {
  const std::optional<std::string> row = rows_->Get(AccountKey(kind, name));
  if (!row.has_value()) return std::nullopt;
  return Decode<Account>(rows_->PayloadOf(*row));
}

// The names of these items are built like those of key rows.
void KeyspaceUserRows::ForEach(
    AccountKind kind, absl::string_view start,
    absl::FunctionRef<bool(const std::string& name, Account account)> visit) {
  const auto next_kind = static_cast<char>(static_cast<char>(kind) + 1);
  rows_->ForEachWhile({AccountKey(kind, start), rows_->ItemStart(next_kind, "")},
                      [&](absl::string_view key, absl::string_view row) {
                        return visit(rows_->KeyOfKeyRow(key),
                                     Decode<Account>(rows_->PayloadOf(row)));
                      });
}

storage::v1::KeyspaceRights KeyspaceUserRows::PermissionsOf(absl::string_view user,
                                                            uint64_t* changed) {
  storage::v1::KeyspaceRights permissions;
  std::optional<Account> account = Find(AccountKind::kUser, user);
  if (!account.has_value()) return permissions;
  const auto record = Decode<authpb::User>(account->record());
  uint64_t newest = account->changed();
  *permissions.mutable_account() = *std::move(account);
  permissions.set_is_root(std::count(record.roles().begin(), record.roles().end(), kKeyspaceRoot) !=
                          0);
  for (const std::string& name : record.roles()) {
    const std::optional<Account> role =
        permissions.is_root() ? std::nullopt : Find(AccountKind::kRole, name);
    if (!role.has_value()) continue;
    newest = std::max(newest, role->changed());
    AddPermissions(Decode<authpb::Role>(role->record()), &permissions);
  }
  JoinKeyspaceIntervals(permissions.mutable_readable());
  JoinKeyspaceIntervals(permissions.mutable_writable());
  if (changed != nullptr) *changed = newest;
  return permissions;
}

uint64_t KeyspaceUserRows::VersionOf(absl::string_view row) {
  RowView view;
  rows_->Fail(DecodeRow(row, &view));
  return view.version;
}

bool ReadKeyspaceUsers(const KeyspaceUsersRead& read, const KeyspaceStateRow& state,
                       KeyspaceRows* rows, storage::v1::KeyspaceAnswer* answer) {
  KeyspaceUserRows users(rows);
  switch (read.kind()) {
    case KeyspaceUsersRead::KIND_RIGHTS: {
      if (state.authenticates == 0) return true;
      storage::v1::KeyspaceRights* const permissions = answer->mutable_rights();
      *permissions = users.PermissionsOf(read.name());
      permissions->set_secret(users.Settings().secret());
      const auto use = read.token() == 0 ? std::nullopt : rows->Get(users.TokenKey(read.token()));
      if (use.has_value()) permissions->set_token_used(users.VersionOf(*use));
      return true;
    }
    case KeyspaceUsersRead::KIND_USER:
    case KeyspaceUsersRead::KIND_ROLE: {
      const bool is_user = read.kind() == KeyspaceUsersRead::KIND_USER;
      const auto account =
          users.Find(is_user ? AccountKind::kUser : AccountKind::kRole, read.name());
      if (account.has_value()) {
        answer->add_records(account->record());
      } else {
        answer->set_refusal(is_user ? storage::v1::KEYSPACE_REFUSAL_USER_NOT_FOUND
                                    : storage::v1::KEYSPACE_REFUSAL_ROLE_NOT_FOUND);
      }
      return true;
    }
    case KeyspaceUsersRead::KIND_USERS:
      ReadAccountPage(AccountKind::kUser, read.name(), &users, answer);
      return true;
    case KeyspaceUsersRead::KIND_ROLES:
      ReadAccountPage(AccountKind::kRole, read.name(), &users, answer);
      return true;
    default:
      return false;
  }
}

}  // namespace rasputin::kv
