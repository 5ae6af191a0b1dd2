// See keyspace_users_judge.h.

#include "kv/etcd/keyspace_users_judge.h"

#include <algorithm>
#include <string>

#include "absl/strings/string_view.h"
#include "kv/engine/indexed_batch.h"

namespace rasputin::kv {
namespace {

constexpr auto kCallerPasses = storage::v1::KEYSPACE_REFUSAL_UNSPECIFIED;
constexpr auto kCallerIsOutdated = storage::v1::KEYSPACE_REFUSAL_USERS_CHANGED;
constexpr auto kCallerLacksLease = storage::v1::KEYSPACE_REFUSAL_FOREIGN_LEASE;

storage::v1::KeyspaceCaller CallerOfRead(const storage::v1::KeyspaceRead& read) {
  storage::v1::KeyspaceCaller caller;
  *caller.mutable_visitor() = read.visitor();
  return caller;
}

}  // namespace

// A change of other users refuses nobody, so that no call starves while users are being added.
KeyspaceJudge::Refusal KeyspaceJudge::CheckCaller() {
  if (!caller_.has_visitor()) return kCallerPasses;
  const uint64_t judged = caller_.visitor().users_revision();
  const uint64_t stamp = state_.authenticates == 0 ? 0 : state_.users_revision;
  if (judged == stamp) return kCallerPasses;
  if (judged == 0 || judged > stamp || judged < users_.Settings().enabled_at()) {
    return kCallerIsOutdated;
  }
  uint64_t changed = 0;
  permissions_ = users_.PermissionsOf(caller_.visitor().name(), &changed);
  return permissions_->has_account() && changed <= judged ? kCallerPasses : kCallerIsOutdated;
}

KeyspaceJudge::Refusal KeyspaceJudge::CheckTransaction(const etcdserverpb::TxnRequest& request) {
  if (const Refusal refusal = CheckCaller(); refusal != kCallerPasses) return refusal;
  if (caller_.any_user() || !caller_.has_visitor()) return kCallerPasses;
  return MayUseLeasesOf(request) ? kCallerPasses : kCallerLacksLease;
}

bool KeyspaceJudge::MayUseLeasesOf(const etcdserverpb::TxnRequest& request) {
  const auto may = [this](const etcdserverpb::RequestOp& operation) {
    if (operation.has_request_txn()) return MayUseLeasesOf(operation.request_txn());
    const int64_t lease = operation.request_put().lease();
    return lease == 0 || MayWriteKeysOf(lease);
  };
  return std::all_of(request.success().begin(), request.success().end(), may) &&
         std::all_of(request.failure().begin(), request.failure().end(), may);
}

KeyspaceJudge::Refusal KeyspaceJudge::CheckLease(
    const std::optional<storage::v1::KeyspaceLease>& lease) {
  if (!lease.has_value()) return storage::v1::KEYSPACE_REFUSAL_LEASE_NOT_FOUND;
  if (caller_.any_user()) return kCallerPasses;
  if (!caller_.has_visitor()) {
    const bool is_own = caller_.user() == lease->user();
    if (is_own && !caller_.judges_own_leases()) return kCallerPasses;
    if (!is_own && (!lease->user().empty() || caller_.writable().empty())) return kCallerLacksLease;
  }
  return MayWriteKeysOf(lease->id()) ? kCallerPasses : kCallerLacksLease;
}

KeyspaceJudge::Refusal KeyspaceJudge::CheckListed(
    const google::protobuf::RepeatedPtrField<storage::v1::KeyspaceLease>& leases) {
  if (state_.authenticates == 0 || Permissions().is_root()) return kCallerPasses;
  const bool may = std::all_of(leases.begin(), leases.end(), [this](const auto& lease) {
    return AreAttachedWithin(lease.id(), Permissions().readable());
  });
  return may ? kCallerPasses : kCallerLacksLease;
}

const storage::v1::KeyspaceRights& KeyspaceJudge::Permissions() {
  if (permissions_.has_value()) return *permissions_;
  if (caller_.has_visitor())
    return permissions_.emplace(users_.PermissionsOf(caller_.visitor().name()));
  *permissions_.emplace().mutable_writable() = caller_.writable();
  JoinKeyspaceIntervals(permissions_->mutable_writable());
  return *permissions_;
}

bool KeyspaceJudge::MayWriteKeysOf(int64_t lease) {
  const auto [judged, is_new] = judged_leases_.try_emplace(lease, false);
  if (is_new) judged->second = AreAttachedWithin(lease, Permissions().writable());
  return judged->second;
}

// Each step skips a whole interval, so a lease with a million keys costs no more than one with few.
bool KeyspaceJudge::AreAttachedWithin(int64_t lease, const KeyspaceIntervals& intervals) {
  const auto id = static_cast<uint64_t>(lease);
  const size_t prefix_bytes = rows_->AttachedKey(id, "").size();
  for (std::string from;;) {
    std::optional<std::string> key;
    rows_->ForEachWhile(rows_->AttachedSpan(id, from),
                        [&](absl::string_view row_key, absl::string_view) {
                          key.emplace(row_key.substr(prefix_bytes));
                          return false;
                        });
    if (!key.has_value()) return true;
    const storage::v1::KeyspaceInterval* const keys = FindKeyspaceInterval(intervals, *key);
    if (keys == nullptr || keys->end().empty()) return keys != nullptr;
    from = keys->end();
  }
}

absl::StatusOr<std::vector<storage::v1::KeyspaceRefusal>> JudgeKeyspaceLeaseRead(
    const RangeScope& scope, const storage::v1::KeyspaceLeaseRead& read, const Engine& engine) {
  const IndexedBatch unwritten(const_cast<Engine*>(&engine));
  KeyspaceRows rows(scope, unwritten);
  const KeyspaceStateRow state = read.caller().has_visitor() ? rows.State() : KeyspaceStateRow();
  KeyspaceJudge judge(&rows, state, read.caller());
  const KeyspaceJudge::Refusal of_caller = judge.CheckCaller();
  const bool needs_permissions = of_caller == kCallerPasses && !read.caller().any_user() &&
                                 read.kind() == storage::v1::KeyspaceLeaseRead::KIND_KEEP_ALIVE;
  std::vector<storage::v1::KeyspaceRefusal> refusals;
  for (const int64_t id : read.ids()) {
    const auto lease = needs_permissions ? rows.Lease(static_cast<uint64_t>(id)) : std::nullopt;
    refusals.push_back(lease.has_value() ? judge.CheckLease(lease) : of_caller);
  }
  if (!rows.ok()) return rows.status();
  return refusals;
}

storage::v1::KeyspaceRefusal JudgeKeyspaceReader(const storage::v1::KeyspaceRead& read,
                                                 const KeyspaceStateRow& state,
                                                 KeyspaceRows* rows) {
  const uint64_t stamp = state.authenticates == 0 ? 0 : state.users_revision;
  if (!read.has_visitor() || read.visitor().users_revision() == stamp) return kCallerPasses;
  const storage::v1::KeyspaceCaller caller = CallerOfRead(read);
  return KeyspaceJudge(rows, state, caller).CheckCaller();
}

void JudgeListedLeases(const storage::v1::KeyspaceRead& read, const KeyspaceStateRow& state,
                       KeyspaceRows* rows, storage::v1::KeyspaceAnswer* answer) {
  if (!read.has_visitor()) return;
  const storage::v1::KeyspaceCaller caller = CallerOfRead(read);
  answer->set_refusal(KeyspaceJudge(rows, state, caller).CheckListed(answer->leases()));
  if (answer->refusal() != kCallerPasses) answer->clear_leases();
}

}  // namespace rasputin::kv
