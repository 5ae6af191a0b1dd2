// See user_lookups.h.

#include "server/front/services/etcd/link/user_lookups.h"

#include <chrono>
#include <utility>

#include "server/front/services/etcd/link/etcd_errors.h"

namespace rasputin::server {
namespace {

constexpr Duration kLookupPatience = std::chrono::seconds(1);
// Beyond this size, all users are forgotten.
constexpr size_t kKnownUsersBytesMax = 16 << 20;

}  // namespace

std::shared_ptr<const FoundUser> UserLookups::Find(uint64_t keyspace, absl::string_view user,
                                                   uint64_t stamp) const {
  const auto users = known_.find(keyspace);
  if (users == known_.end()) return nullptr;
  const auto found = users->second.find(user);
  if (found == users->second.end() || UsersStampOf(found->second->state) != stamp) return nullptr;
  return found->second;
}

Task<UserLookups::Reply> UserLookups::Ask(Question question, Instant deadline) {
  const Key key(question.keyspace, question.user, question.token, question.takes_any_replica);
  const auto [place, is_new] = unsent_.try_emplace(key);
  if (is_new) {
    place->second = std::make_shared<Lookup>(scheduler_);
    tasks_.Spawn(Send(key, std::move(question)));
  }
  const std::shared_ptr<Lookup> lookup = place->second;
  co_await lookup->ended.Wait(deadline);
  if (lookup->reply.has_value()) co_return *lookup->reply;
  co_return {EtcdRefusal(EtcdError::kNoLeader), nullptr};
}

Task<> UserLookups::Send(Key key, Question question) {
  const std::shared_ptr<Lookup> lookup = std::move(unsent_.extract(key).mapped());
  storage::v1::KeyspaceRead read;
  if (!question.user.empty()) {
    read.mutable_users()->set_kind(storage::v1::KeyspaceUsersRead::KIND_RIGHTS);
    read.mutable_users()->set_name(question.user);
    read.mutable_users()->set_token(question.token);
  }
  const Instant deadline = now().boot + kEtcdCallDuration;
  read.set_any_replica(question.takes_any_replica &&
                       link_->ReplicaKnowsLeader(now(), question.keyspace) == false);
  const bool has_second_try = question.takes_any_replica && !read.any_replica();
  KeyspaceReadReply reply;
  if (has_second_try) {
    reply = co_await link_->Read(question.keyspace, read, now().boot + kLookupPatience);
    read.set_any_replica(reply.error.has_value());
  }
  if (!has_second_try || reply.error.has_value()) {
    reply = co_await link_->Read(question.keyspace, read, deadline, Instant::max());
  }
  Reply& result = lookup->reply.emplace();
  result.error = std::move(reply.error);
  if (!result.error.has_value()) {
    const auto found = std::make_shared<FoundUser>();
    found->state = reply.message.state();
    found->permissions = std::move(*reply.message.mutable_rights());
    found->is_from_leader = !read.any_replica();
    Remember(question, found);
    result.message = found;
  }
  lookup->ended.NotifyAll();
}

// Anybody can make up any number of names, so only users who exist are
// remembered.
void UserLookups::Remember(const Question& question, std::shared_ptr<const FoundUser> found) {
  const uint64_t stamp = UsersStampOf(found->state);
  if (!found->exists() || stamp == 0 || stamp != link_->UsersStamp(question.keyspace) ||
      Find(question.keyspace, question.user, stamp) != nullptr) {
    return;
  }
  const size_t bytes = sizeof(FoundUser) + found->permissions.SpaceUsedLong();
  if (known_bytes_ + bytes > kKnownUsersBytesMax) {
    known_.clear();
    known_bytes_ = 0;
  }
  known_bytes_ += bytes;
  known_[question.keyspace][question.user] = std::move(found);
}

}  // namespace rasputin::server
