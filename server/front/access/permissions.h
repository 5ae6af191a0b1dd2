// All users, roles, tokens and refused keys at one revision, indexed for the check of calls.
//
// The table trusts its book, which the meta range has validated. It never changes, so any thread
// may read it.

#ifndef RASPUTIN_SERVER_FRONT_ACCESS_PERMISSIONS_H_
#define RASPUTIN_SERVER_FRONT_ACCESS_PERMISSIONS_H_

#include <cstdint>
#include <memory>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/strings/string_view.h"
#include "rasputin/storage/v1/access.pb.h"
#include "server/front/access/grants.h"

namespace rasputin::server {

class Permissions {
 public:
  struct User {
    Grants grants;
    uint64_t client_id_mask = 0;
    const type::v1::RateLimit* limit = nullptr;  // It is null without one.
  };

  // The time that this takes grows with the size of the book. Unchanged roles are shared with
  // `before`, so that streams which began at many revisions keep only one copy alive.
  explicit Permissions(storage::v1::AccessBook book, const Permissions* before = nullptr);
  Permissions(const Permissions&) = delete;
  Permissions& operator=(const Permissions&) = delete;

  const storage::v1::AccessBook& book() const { return book_; }
  uint64_t revision() const { return book_.revision(); }
  // These two return null if there is no such record.
  const User* FindUser(absl::string_view name) const;
  const storage::v1::TokenRecord* FindToken(absl::string_view id) const;
  bool HasRole(absl::string_view name) const { return roles_.contains(name); }
  bool IsRefused(absl::string_view key_id) const { return refused_.contains(key_id); }

 private:
  const storage::v1::AccessBook book_;  // The other members point into it.
  absl::flat_hash_map<absl::string_view, std::shared_ptr<const RoleIndex>> roles_;
  absl::flat_hash_map<absl::string_view, User> users_;
  absl::flat_hash_map<absl::string_view, const storage::v1::TokenRecord*> tokens_;
  absl::flat_hash_set<absl::string_view> refused_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ACCESS_PERMISSIONS_H_
