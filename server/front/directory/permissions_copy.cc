// See permissions_copy.h.

#include "server/front/directory/permissions_copy.h"

#include "range/meta/access_keys.h"

namespace rasputin::server {

using range::AccessKey;
using range::AccessKind;

PermissionsCopy::PermissionsCopy(const storage::v1::AccessFile& saved) {
  const storage::v1::AccessBook& book = saved.book();
  position_.set_history(saved.history());
  position_.set_revision(book.revision());
  for (const auto& role : book.roles()) {
    *entries_[AccessKey(AccessKind::kRole, role.name())].mutable_role() = role;
  }
  for (const auto& user : book.users()) {
    *entries_[AccessKey(AccessKind::kUser, user.user().name())].mutable_user() = user;
  }
  for (const auto& token : book.tokens()) {
    *entries_[AccessKey(AccessKind::kToken, token.token().id())].mutable_token() = token;
  }
  for (const auto& refused : book.refused()) {
    *entries_[AccessKey(AccessKind::kRefused, refused.key_id())].mutable_refused() = refused;
  }
}

void PermissionsCopy::Apply(PermissionsUpdate update) {
  if (update.from_start) entries_.clear();
  for (storage::v1::AccessEntry& entry : update.entries) {
    if (range::HasRecord(entry)) {
      entries_[entry.key()].Swap(&entry);
    } else {
      entries_.erase(entry.key());
    }
  }
  position_ = update.position;
}

storage::v1::AccessBook PermissionsCopy::ToBook(uint64_t cluster_id) const {
  storage::v1::AccessBook book;
  book.set_cluster_id(cluster_id);
  book.set_revision(position_.revision());
  for (const auto& [key, entry] : entries_) {
    if (entry.has_role()) *book.add_roles() = entry.role();
    if (entry.has_user()) *book.add_users() = entry.user();
    if (entry.has_token()) *book.add_tokens() = entry.token();
    if (entry.has_refused()) *book.add_refused() = entry.refused();
  }
  return book;
}

}  // namespace rasputin::server
