// See etcd_users.h.

#include "server/net/rpc/etcd_users.h"

#include <utility>

#include "absl/strings/str_cat.h"

namespace rasputin::server {
namespace {

// The result owns nothing, so its copies count no references.
std::shared_ptr<const EtcdUser> NamelessEtcdUser(bool is_probe, bool over_tls) {
  static const EtcdUser* const kEtcdUsers = [] {
    auto* etcd_users = new EtcdUser[4];
    for (int i = 0; i < 4; ++i) {
      etcd_users[i].is_probe = i / 2 == 1;
      etcd_users[i].over_tls = i % 2 == 1;
    }
    return etcd_users;
  }();
  return {std::shared_ptr<void>(), &kEtcdUsers[(is_probe ? 2 : 0) + (over_tls ? 1 : 0)]};
}

void DescribeEtcdUser(const ServerStream& stream, EtcdUser* etcd_user) {
  etcd_user->token = std::string(TokenTextOf(CredentialsOf(stream)));
  etcd_user->common_name = stream.remote().common_name.value_or("");
  etcd_user->over_tls = stream.remote().encrypted;
}

}  // namespace

CallCredentials CredentialsOf(const Remote& remote) {
  CallCredentials credentials;
  credentials.encrypted = remote.encrypted;
  if (remote.identity.has_value()) credentials.certificate = &*remote.identity;
  credentials.scheme_optional = remote.etcd_port != nullptr;
  return credentials;
}

CallCredentials CredentialsOf(const ServerStream& stream) {
  CallCredentials credentials = CredentialsOf(stream.remote());
  if (stream.remote().etcd_port != nullptr && !stream.headers().etcd_token.empty()) {
    credentials.authorization = stream.headers().etcd_token;
    return credentials;
  }
  credentials.authorization = stream.headers().authorization;
  credentials.authorization_repeated = stream.headers().authorization_repeated;
  return credentials;
}

std::shared_ptr<const EtcdUser> EtcdUserAtOpenPort(const ServerStream& stream) {
  const bool shows_nothing = stream.headers().etcd_token.empty() &&
                             !stream.headers().authorization.has_value() &&
                             !stream.remote().common_name.has_value();
  if (shows_nothing || stream.is_probe()) {
    return NamelessEtcdUser(stream.is_probe(), stream.remote().encrypted);
  }
  auto etcd_user = std::make_shared<EtcdUser>();
  DescribeEtcdUser(stream, etcd_user.get());
  return etcd_user;
}

GuardedEtcdUser::GuardedEtcdUser(ServerStream* stream) : queue_(stream->queue()), stream_(stream) {
  DescribeEtcdUser(*stream, this);
  on_recognized = [this](const std::string& user) { Recognize(user); };
}

std::string GuardedEtcdUser::ShownName() const {
  const std::string& name = recognized_ ? user_ : common_name;
  return name.empty() ? "" : absl::StrCat("keyspace:", name);
}

void GuardedEtcdUser::EnterQueue(LoginQueue* logins, size_t cost) {
  logins_ = logins;
  cost_ = cost;
  logins->Enter(cost);
}

void GuardedEtcdUser::EndTurn() {
  if (logins_ == nullptr) return;
  queue_->Post([logins = std::exchange(logins_, nullptr), cost = cost_] { logins->Leave(cost); });
}

void GuardedEtcdUser::Recognize(const std::string& user) {
  if (recognized_) return;
  user_ = user;
  recognized_ = true;
  if (logins_ == nullptr) return;
  queue_->Post([self = shared_from_this()] {
    if (self->stream_ == nullptr || self->stream_->finished()) return;
    self->stream_->SetUser(self->ShownName());
    self->stream_->Admit();
  });
  EndTurn();
}

}  // namespace rasputin::server
