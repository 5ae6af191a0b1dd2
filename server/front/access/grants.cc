// See grants.h.

#include "server/front/access/grants.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/strip.h"
#include "api/restores/closed_name.h"
#include "server/front/services/transactions/idempotency_row.h"

namespace rasputin::server {

using type::v1::Action;

RoleIndex::RoleIndex(type::v1::Role role) : role_(std::move(role)) {
  std::map<absl::string_view, std::map<Action, std::vector<KeyInterval>>> by_pattern;
  for (const type::v1::Grant& grant : role_.grants()) {
    switch (grant.action()) {
      case type::v1::ACTION_READ:
      case type::v1::ACTION_WRITE:
      case type::v1::ACTION_MANAGE:
        by_pattern[grant.collection()][grant.action()].push_back({grant.start(), grant.end()});
        if (grant.collection() == "*" && grant.start().empty() && grant.end().empty())
          by_pattern[kIdempotencyCollection][grant.action()].emplace_back();
        [[fallthrough]];
      case type::v1::ACTION_INSPECT:
      case type::v1::ACTION_OPERATE:
      case type::v1::ACTION_ADMIN:
        actions_ |= 1u << grant.action();
        break;
      default:
        break;
    }
  }
  for (auto& [pattern, intervals] : by_pattern) {
    absl::string_view name = pattern;
    const bool is_prefix = absl::ConsumeSuffix(&name, "*");
    if (is_prefix) prefix_sizes_.insert(name.size());
    Scope& scope = (is_prefix ? by_prefix_ : by_name_)[name];
    scope.read = KeySet(std::move(intervals[type::v1::ACTION_READ]));
    scope.write = KeySet(std::move(intervals[type::v1::ACTION_WRITE]));
    scope.manage = intervals.count(type::v1::ACTION_MANAGE) != 0;
  }
}

Grants::Grants(Roles roles) : roles_(std::move(roles)) {
  for (const auto& role : roles_) actions_ |= role->actions_;
}

template <typename Test>
bool Grants::AnyScope(absl::string_view collection, Test test) const {
  collection = api::NameWithoutId(collection);
  for (const auto& role : roles_) {
    const auto named = role->by_name_.find(collection);
    if (named != role->by_name_.end() && test(named->second)) return true;
    // [T-97] Its rows show the values of all users. So only its name or a grant for everything
    // reaches it, and no pattern or interval that was meant for other data.
    if (collection == kIdempotencyCollection) continue;
    for (const size_t size : role->prefix_sizes_) {
      if (size > collection.size()) break;
      const auto matched = role->by_prefix_.find(collection.substr(0, size));
      if (matched != role->by_prefix_.end() && test(matched->second)) return true;
    }
  }
  return false;
}

bool Grants::Manages(absl::string_view collection) const {
  return AnyScope(collection, [](const RoleIndex::Scope& scope) { return scope.manage; });
}

bool Grants::Names(absl::string_view collection) const {
  return AnyScope(collection, [](const RoleIndex::Scope&) { return true; });
}

const KeyInterval* Grants::Find(Action action, absl::string_view collection,
                                absl::string_view key) const {
  const KeyInterval* found = nullptr;
  AnyScope(collection, [&](const RoleIndex::Scope& scope) {
    found = scope.keys(action).Find(key);
    return found != nullptr;
  });
  return found;
}

bool Grants::CoversKey(Action action, absl::string_view collection, absl::string_view key) const {
  return Find(action, collection, key) != nullptr;
}

// The intervals of different roles and patterns are joined here, by walking from one to the next.
bool Grants::Covers(Action action, absl::string_view collection, KeyInterval keys) const {
  while (const KeyInterval* granted = Find(action, collection, keys.start)) {
    if (HigherEnd(granted->end, keys.end) == granted->end) return true;
    keys.start = granted->end;
  }
  return false;
}

std::optional<KeyInterval> Grants::Hull(absl::string_view collection, KeyInterval bounds) const {
  std::optional<KeyInterval> hull;
  AnyScope(collection, [&](const RoleIndex::Scope& scope) {
    for (const KeySet* keys : {&scope.read, &scope.write}) {
      const std::optional<KeyInterval> part = keys->Hull(bounds);
      if (!part.has_value()) continue;
      const KeyInterval before = hull.value_or(*part);
      hull = KeyInterval{std::min(before.start, part->start), HigherEnd(before.end, part->end)};
    }
    return false;
  });
  return hull;
}

std::vector<KeyInterval> Grants::ListWritable(absl::string_view collection) const {
  std::vector<KeyInterval> all;
  AnyScope(collection, [&all](const RoleIndex::Scope& scope) {
    all.insert(all.end(), scope.write.intervals().begin(), scope.write.intervals().end());
    return false;
  });
  return all;
}

// A pattern serves as a name here. No name has a `*`, so only wider patterns match it.
bool Grants::CoversKeysOf(const Grants& others) const {
  for (const auto& role : others.roles_) {
    if (std::find(roles_.begin(), roles_.end(), role) != roles_.end()) continue;
    for (const type::v1::Grant& grant : role->role().grants()) {
      const Action action = grant.action();
      if (action != type::v1::ACTION_READ && action != type::v1::ACTION_WRITE) continue;
      const KeyInterval keys{grant.start(), grant.end()};
      if (!keys.empty() && !Covers(action, grant.collection(), keys)) return false;
    }
  }
  return true;
}

}  // namespace rasputin::server
