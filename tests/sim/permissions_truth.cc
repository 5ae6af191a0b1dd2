// See permissions_truth.h.

#include "tests/sim/permissions_truth.h"

#include <algorithm>

#include "range/meta/access_keys.h"

namespace rasputin::sim {

using storage::v1::AccessCommand;
using storage::v1::AccessEntry;

bool PermissionsTruth::IsBacked(const storage::v1::TokenRecord& token) const {
  const std::string& parent = token.parent_id();
  const bool by_token = parent.size() == token.token().id().size();
  return Has("u" + token.token().user()) && (by_token ? Has("t" + parent) : !Has("k" + parent));
}

bool PermissionsTruth::Allows(const AccessCommand& command) const {
  const AccessEntry& entry = command.entry();
  const uint64_t present = Has(entry.key()) ? changed_at_.at(entry.key()) : 0;
  if (command.has_expected_revision() && command.expected_revision() != present) return false;
  if (entry.has_token()) return IsBacked(entry.token());
  if (range::HasRecord(entry)) {
    const auto& roles = entry.user().user().roles();
    return std::all_of(roles.begin(), roles.end(),
                       [&](const auto& role) { return Has("r" + role); });
  }
  if (present == 0) return false;
  for (const auto& [key, other] : entries_) {
    for (const std::string& role : other.user().user().roles()) {
      if ("r" + role == entry.key()) return false;
    }
  }
  return command.owner().empty() ||
         command.owner() == entries_.at(entry.key()).token().token().user();
}

void PermissionsTruth::RemoveOrphans(uint64_t revision) {
  for (auto it = entries_.begin(); it != entries_.end();) {
    const AccessEntry& entry = it->second;
    if (!entry.has_token() || IsBacked(entry.token())) {
      ++it;
      continue;
    }
    if (Has("u" + entry.token().token().user()))
      coverage_->Hit(Situation::kTokenEndedWithItsParent);
    changed_at_[entry.key()] = revision;
    entries_.erase(it);
    it = entries_.begin();
  }
}

void PermissionsTruth::Apply(const AccessCommand& command) {
  if (!command_ids_.insert(command.id()).second) {
    return coverage_->Hit(Situation::kPermissionsChangeRepeated);
  }
  const std::string& key = command.entry().key();
  AccessEntry entry = command.entry();
  const uint64_t last_change =
      changed_at_[entry.has_token() ? "u" + entry.token().token().user() : key];
  if (last_change > command.seen().position().revision()) {
    return coverage_->Hit(Situation::kPermissionsChangeOvertaken);
  }
  if (!Allows(command)) return;
  const uint64_t next = revision() + 1;
  if (entry.has_role()) entry.mutable_role()->set_revision(next);
  if (entry.has_user()) {
    entry.mutable_user()->mutable_user()->set_revision(next);
    if (Has(key)) entry.mutable_user()->set_client_id_mask(entries_[key].user().client_id_mask());
  }
  entries_.erase(key);
  if (range::HasRecord(entry)) entries_[key] = entry;
  changed_at_[key] = next;
  changes_[key].insert(next);
  RemoveOrphans(next);
  storage::v1::AccessBook& book = books_.emplace_back();
  book.set_revision(next);
  for (const auto& [name, one] : entries_) {
    if (one.has_role()) *book.add_roles() = one.role();
    if (one.has_user()) *book.add_users() = one.user();
    if (one.has_token()) *book.add_tokens() = one.token();
    if (one.has_refused()) *book.add_refused() = one.refused();
  }
}

}  // namespace rasputin::sim
