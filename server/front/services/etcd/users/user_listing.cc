// See user_listing.h.

#include "server/front/services/etcd/users/user_listing.h"

#include <utility>

#include "server/front/services/etcd/link/etcd_errors.h"

namespace rasputin::server {
namespace {

// A listing begins anew so often if the users change between two of its pages.
constexpr int kUserListingRepeatsMax = 32;

}  // namespace

Task<KeyspaceReply<ListedUsers>> ReadAllUsers(Keyspaces* keyspaces, Scheduler* scheduler,
                                              uint64_t keyspace, Instant deadline,
                                              bool any_replica) {
  using storage::v1::KeyspaceUsersRead;
  KeyspaceReply<ListedUsers> result;
  ListedUsers& listed = result.message;
  storage::v1::KeyspaceRead read;
  read.set_any_replica(any_replica);
  KeyspaceUsersRead& next = *read.mutable_users();
  for (int repeats = 0; repeats <= kUserListingRepeatsMax;) {
    const bool is_first = next.kind() == KeyspaceUsersRead::KIND_UNSPECIFIED;
    if (is_first) next.set_kind(KeyspaceUsersRead::KIND_ROLES);
    KeyspaceReadReply page = co_await keyspaces->Read(
        keyspace, read, EtcdStepDeadline(scheduler->now(), deadline), deadline);
    if (page.error.has_value()) co_return {std::move(page.error), {}};
    const storage::v1::KeyspaceState& state = page.message.state();
    if (is_first) listed.state = state;
    if (state.users_revision() == 0) co_return std::move(result);
    if (state.users_revision() != listed.state.users_revision() ||
        state.authenticates() != listed.state.authenticates()) {
      ++repeats;
      listed = {};
      next.Clear();
      continue;
    }
    const bool has_roles = next.kind() == KeyspaceUsersRead::KIND_ROLES;
    for (std::string& record : *page.message.mutable_records()) {
      (has_roles ? listed.roles : listed.users).push_back(std::move(record));
    }
    next.set_name(page.message.resume_key());
    if (page.message.more()) continue;
    if (!has_roles) co_return std::move(result);
    next.set_kind(KeyspaceUsersRead::KIND_USERS);
  }
  co_return {
      EtcdRefusal(EtcdError::kTimeout, "the keyspace's users change all the time: try later"), {}};
}

}  // namespace rasputin::server
