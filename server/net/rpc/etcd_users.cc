// See etcd_users.h.

#include "server/net/rpc/etcd_users.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"

namespace rasputin::server {
namespace {

// The result owns nothing, so its copies count no references.
std::shared_ptr<const Visitor> NamelessVisitor(bool is_probe, bool over_tls) {
  static const Visitor* const kVisitors = [] {
    auto* visitors = new Visitor[4];
    for (int i = 0; i < 4; ++i) {
      visitors[i].is_probe = i / 2 == 1;
      visitors[i].over_tls = i % 2 == 1;
    }
    return visitors;
  }();
  return {std::shared_ptr<void>(), &kVisitors[(is_probe ? 2 : 0) + (over_tls ? 1 : 0)]};
}

void DescribeVisitor(const ServerStream& stream, Visitor* visitor) {
  visitor->token = std::string(TokenTextOf(CredentialsOf(stream)));
  visitor->common_name = stream.remote().common_name.value_or("");
  visitor->over_tls = stream.remote().encrypted;
}

}  // namespace

CallCredentials CredentialsOf(const Remote& remote) {
  CallCredentials credentials;
  credentials.encrypted = remote.encrypted;
  if (remote.identity.has_value()) credentials.certificate = &*remote.identity;
  credentials.scheme_optional = remote.door != nullptr;
  return credentials;
}

CallCredentials CredentialsOf(const ServerStream& stream) {
  CallCredentials credentials = CredentialsOf(stream.remote());
  if (stream.remote().door != nullptr && !stream.headers().etcd_token.empty()) {
    credentials.authorization = stream.headers().etcd_token;
    return credentials;
  }
  credentials.authorization = stream.headers().authorization;
  credentials.authorization_repeated = stream.headers().authorization_repeated;
  return credentials;
}

std::shared_ptr<const Visitor> VisitorAtOpenPort(const ServerStream& stream) {
  const bool shows_nothing = stream.headers().etcd_token.empty() &&
                             !stream.headers().authorization.has_value() &&
                             !stream.remote().common_name.has_value();
  if (shows_nothing || stream.is_probe()) {
    return NamelessVisitor(stream.is_probe(), stream.remote().encrypted);
  }
  auto visitor = std::make_shared<Visitor>();
  DescribeVisitor(stream, visitor.get());
  return visitor;
}

GuardedVisitor::GuardedVisitor(ServerStream* stream) : queue_(stream->queue()), stream_(stream) {
  DescribeVisitor(*stream, this);
  on_recognized = [this](const std::string& user) { Recognize(user); };
}

std::string GuardedVisitor::ShownName() const {
  const std::string& name = recognized_ ? user_ : common_name;
  return name.empty() ? "" : absl::StrCat("keyspace:", name);
}

void GuardedVisitor::TakeTurn(TurnLine* line, size_t cost) {
  line_ = line;
  cost_ = cost;
  line->Enter(cost);
}

void GuardedVisitor::EndTurn() {
  if (line_ == nullptr) return;
  queue_->Post([line = std::exchange(line_, nullptr), cost = cost_] { line->Leave(cost); });
}

void GuardedVisitor::Recognize(const std::string& user) {
  if (recognized_) return;
  user_ = user;
  recognized_ = true;
  if (line_ == nullptr) return;
  queue_->Post([self = shared_from_this()] {
    if (self->stream_ == nullptr || self->stream_->finished()) return;
    self->stream_->SetUser(self->ShownName());
    self->stream_->Admit();
  });
  EndTurn();
}

}  // namespace rasputin::server
