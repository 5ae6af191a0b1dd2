// See permissions.h.

#include "server/front/access/permissions.h"

#include <string>
#include <utility>

namespace rasputin::server {

Permissions::Permissions(storage::v1::AccessBook book, const Permissions* before)
    : book_(std::move(book)) {
  for (const type::v1::Role& role : book_.roles()) {
    std::shared_ptr<const RoleIndex>& index = roles_[role.name()];
    if (before != nullptr && before->roles_.contains(role.name())) {
      index = before->roles_.at(role.name());
    }
    if (index == nullptr || index->role().SerializeAsString() != role.SerializeAsString()) {
      index = std::make_shared<const RoleIndex>(role);
    }
  }
  for (const storage::v1::UserRecord& record : book_.users()) {
    Grants::Roles roles;
    for (const std::string& name : record.user().roles()) {
      const auto role = roles_.find(name);
      if (role != roles_.end()) roles.push_back(role->second);
    }
    const type::v1::User& user = record.user();
    users_.try_emplace(user.name(), User{Grants(std::move(roles)), record.client_id_mask(),
                                         user.has_limit() ? &user.limit() : nullptr});
  }
  for (const auto& record : book_.tokens()) tokens_[record.token().id()] = &record;
  for (const auto& certificate : book_.refused()) refused_.insert(certificate.key_id());
}

const Permissions::User* Permissions::FindUser(absl::string_view name) const {
  const auto found = users_.find(name);
  return found == users_.end() ? nullptr : &found->second;
}

const storage::v1::TokenRecord* Permissions::FindToken(absl::string_view id) const {
  const auto found = tokens_.find(id);
  return found == tokens_.end() ? nullptr : found->second;
}

}  // namespace rasputin::server
