// See keyspaces.h.

#include "server/front/services/etcd/link/keyspaces.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <string>
#include <utility>

namespace rasputin::server {
namespace {

using storage::v1::KeyspaceInterval;

// A node that is cut off learns of no revocation, so it trusts the users that it knows only so
// long.
constexpr Duration kUsersAgeMax = std::chrono::minutes(1);

// As in etcd, an empty interval counts as its first key.
bool IsGranted(const google::protobuf::RepeatedPtrField<KeyspaceInterval>& granted,
               const KeyspaceInterval& keys) {
  const auto above = std::partition_point(
      granted.begin(), granted.end(), [&](const auto& one) { return one.start() <= keys.start(); });
  if (above == granted.begin()) return false;
  const std::string& end = std::prev(above)->end();
  return end.empty() || (keys.start() < end && !keys.end().empty() && keys.end() <= end);
}

bool PutsWithLease(const etcdserverpb::TxnRequest& txn) {
  const auto has_lease = [](const etcdserverpb::RequestOp& operation) {
    return operation.has_request_txn() ? PutsWithLease(operation.request_txn())
                                       : operation.request_put().lease() != 0;
  };
  return std::any_of(txn.success().begin(), txn.success().end(), has_lease) ||
         std::any_of(txn.failure().begin(), txn.failure().end(), has_lease);
}

void DescribeEtcdUser(const EtcdUserVerdict& verdict, storage::v1::KeyspaceVisitor* etcd_user) {
  if (!verdict.name.empty()) etcd_user->set_name(verdict.name);
  etcd_user->set_users_revision(verdict.stamp);
}

}  // namespace

const Caller* Keyspaces::ClusterUserOf(CallId id) const {
  const Caller* const caller = calls_->CallerOf(id);
  const bool is_anonymous = caller == nullptr || (caller->user.empty() && caller->sight == nullptr);
  return is_anonymous ? nullptr : caller;
}

// A call that has gone has no caller either, and must not pass for an anonymous one.
bool Keyspaces::HasAllPermissions(CallId id) const {
  if (const EtcdUserVerdict* verdict = etcd_users_.VerdictOf(id))
    return verdict->has_all_permissions();
  const Caller* const caller = calls_->CallerOf(id);
  return caller == nullptr ? calls_->Contains(id) : caller->sight == nullptr;
}

bool Keyspaces::MayRead(CallId id, const Collection& collection,
                        const KeyspaceInterval& keys) const {
  if (HasAllPermissions(id)) return true;
  if (const EtcdUserVerdict* verdict = etcd_users_.VerdictOf(id)) {
    return verdict->user != nullptr && IsGranted(verdict->user->permissions.readable(), keys);
  }
  const Caller* const caller = calls_->CallerOf(id);
  return caller != nullptr && caller->sight->MayRead(collection.name(), keys.start(), keys.end());
}

bool Keyspaces::MayWrite(CallId id, const Collection& collection,
                         const KeyspaceInterval& keys) const {
  if (HasAllPermissions(id)) return true;
  if (const EtcdUserVerdict* verdict = etcd_users_.VerdictOf(id)) {
    return verdict->user != nullptr && IsGranted(verdict->user->permissions.writable(), keys);
  }
  const Caller* const caller = calls_->CallerOf(id);
  return caller != nullptr && caller->sight->MayWrite(collection.name(), keys.start(), keys.end());
}

// Root must be able to save data from a node whose cluster is lost.
bool Keyspaces::MayReadStale(Instant now, CallId id, uint64_t keyspace) const {
  const EtcdUserVerdict* const verdict = etcd_users_.VerdictOf(id);
  return verdict == nullptr || verdict->has_all_permissions() ||
         ConfirmedAt(keyspace) >= now - kUsersAgeMax;
}

EtcdError Keyspaces::DenialOf(CallId id) const {
  const EtcdUserVerdict* const verdict = etcd_users_.VerdictOf(id);
  return verdict != nullptr && verdict->refusal.has_value() ? *verdict->refusal
                                                            : EtcdError::kPermissionDenied;
}

std::optional<EtcdError> Keyspaces::CheckAdministrator(CallId id, const Collection& collection,
                                                       ClusterPermission needed) const {
  if (const EtcdUserVerdict* verdict = etcd_users_.VerdictOf(id)) {
    if (verdict->has_all_permissions()) return std::nullopt;
    if (verdict->refusal.has_value()) return verdict->refusal;
    return verdict->user == nullptr ? EtcdError::kUserNotFound : EtcdError::kPermissionDenied;
  }
  const Caller* const user = ClusterUserOf(id);
  const KeyspaceInterval& all = KeyspaceInterval::default_instance();
  bool may = calls_->Contains(id);
  if (needed == ClusterPermission::kReadAll) may = MayRead(id, collection, all);
  if (needed == ClusterPermission::kWriteAll) may = MayWrite(id, collection, all);
  if (user != nullptr && needed == ClusterPermission::kOperate)
    may = user->operates || user->is_admin;
  if (user != nullptr && needed == ClusterPermission::kAdmin) may = user->is_admin;
  if (may) return std::nullopt;
  return EtcdError::kPermissionDenied;
}

storage::v1::KeyspaceCaller Keyspaces::CallerOf(CallId id, const Collection& collection) const {
  return DescribeCaller(id, collection, nullptr);
}

storage::v1::KeyspaceCaller Keyspaces::CallerOf(CallId id, const Collection& collection,
                                                const etcdserverpb::TxnRequest& txn) const {
  return DescribeCaller(id, collection, &txn);
}

storage::v1::KeyspaceCaller Keyspaces::DescribeCaller(CallId id, const Collection& collection,
                                                      const etcdserverpb::TxnRequest* txn) const {
  storage::v1::KeyspaceCaller result;
  if (const EtcdUserVerdict* verdict = etcd_users_.VerdictOf(id)) {
    DescribeEtcdUser(*verdict, result.mutable_visitor());
    result.set_any_user(verdict->has_all_permissions());
    return result;
  }
  result.set_any_user(MayWrite(id, collection, KeyspaceInterval::default_instance()));
  const Caller* const caller = calls_->CallerOf(id);
  // A call that has gone may have had an old verdict, so its command must be refused.
  if (!calls_->Contains(id)) result.mutable_visitor()->set_users_revision(UINT64_MAX);
  if (caller == nullptr) return result;
  result.set_user(caller->user);
  if (!result.any_user() && (txn == nullptr || PutsWithLease(*txn))) {
    result.set_judges_own_leases(txn == nullptr);
    for (auto& [start, end] : caller->sight->ListWritable(collection.name())) {
      KeyspaceInterval* const keys = result.add_writable();
      keys->set_start(std::move(start));
      keys->set_end(std::move(end));
    }
  }
  return result;
}

void Keyspaces::NameEtcdUser(CallId id, storage::v1::KeyspaceRead* read) const {
  const EtcdUserVerdict* const verdict = etcd_users_.VerdictOf(id);
  if (verdict == nullptr || read->page().continued()) return;
  DescribeEtcdUser(*verdict, read->mutable_visitor());
}

}  // namespace rasputin::server
