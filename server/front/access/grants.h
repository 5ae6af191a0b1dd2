// Says what a list of roles allows.
//
// Each role is indexed once and shared by its users, so memory grows with the size of the
// permissions and not with users times grants. Nothing changes after construction, so any thread
// may read it.

#ifndef RASPUTIN_SERVER_FRONT_ACCESS_GRANTS_H_
#define RASPUTIN_SERVER_FRONT_ACCESS_GRANTS_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/string_view.h"
#include "rasputin/type/v1/rights.pb.h"
#include "server/front/access/key_set.h"

namespace rasputin::server {

// The grants of one role, by collection.
class RoleIndex {
 public:
  // A grant with an unknown action allows nothing.
  explicit RoleIndex(type::v1::Role role);
  RoleIndex(const RoleIndex&) = delete;
  RoleIndex& operator=(const RoleIndex&) = delete;

  const type::v1::Role& role() const { return role_; }

 private:
  friend class Grants;

  // What the role allows in the collections of one name or pattern.
  struct Scope {
    const KeySet& keys(type::v1::Action action) const {
      return action == type::v1::ACTION_READ ? read : write;
    }

    KeySet read;
    KeySet write;
    bool manage = false;
  };

  const type::v1::Role role_;  // The other members point into it.
  uint32_t actions_ = 0;       // It has one bit for each action.
  absl::flat_hash_map<absl::string_view, Scope> by_name_;
  absl::flat_hash_map<absl::string_view, Scope> by_prefix_;
  std::set<size_t> prefix_sizes_;
};

// The grants of one principal. Collections are given by their real names, which are never empty.
class Grants {
 public:
  using Roles = std::vector<std::shared_ptr<const RoleIndex>>;

  explicit Grants(Roles roles = {});

  const Roles& roles() const { return roles_; }

  // Returns whether any grant has this action.
  bool Has(type::v1::Action action) const { return (actions_ >> action & 1) != 0; }
  bool Manages(absl::string_view collection) const;
  // Returns whether any grant names the collection.
  bool Names(absl::string_view collection) const;
  // For these two, `action` is READ or WRITE. An empty interval counts as its first key.
  bool CoversKey(type::v1::Action action, absl::string_view collection,
                 absl::string_view key) const;
  bool Covers(type::v1::Action action, absl::string_view collection, KeyInterval keys) const;
  // Returns the least interval that holds all keys within `bounds` that may be read or written.
  std::optional<KeyInterval> Hull(absl::string_view collection, KeyInterval bounds) const;
  // Returns the intervals that may be written. They may overlap.
  std::vector<KeyInterval> ListWritable(absl::string_view collection) const;
  // Returns whether these grants allow every read and write that the others allow.
  bool CoversKeysOf(const Grants& others) const;

 private:
  // Calls `test` with the scopes that name the collection, until it returns true.
  template <typename Test>
  bool AnyScope(absl::string_view collection, Test test) const;
  const KeyInterval* Find(type::v1::Action action, absl::string_view collection,
                          absl::string_view key) const;

  Roles roles_;
  uint32_t actions_ = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ACCESS_GRANTS_H_
