// Describes the callers at the port of a keyspace who are no users of the cluster.
//
// Nothing here checks a token or a name, because the keyspace's own users judge an etcd user. The
// functions belong to the socket side of the stream's queue.

#ifndef RASPUTIN_SERVER_NET_RPC_ETCD_USERS_H_
#define RASPUTIN_SERVER_NET_RPC_ETCD_USERS_H_

#include <atomic>
#include <cstddef>
#include <memory>
#include <string>

#include "server/front/access/authenticator.h"
#include "server/front/ports/ports.h"
#include "server/net/rpc/login_queue.h"
#include "server/net/transport/event_queue.h"
#include "server/net/transport/remote.h"
#include "server/net/transport/server_connection.h"

namespace rasputin::server {

// The results point into the argument.
CallCredentials CredentialsOf(const Remote& remote);
CallCredentials CredentialsOf(const ServerStream& stream);

// Returns the caller of a stream that passes no guard, because the node has none or because the
// stream is a probe of health. It allocates only for a token or a name.
std::shared_ptr<const EtcdUser> EtcdUserAtOpenPort(const ServerStream& stream);

// The etcd user of one call in a secured cluster. It learns whom the front end has recognized, and
// then admits the connection. The socket side and the event loop share it.
class GuardedEtcdUser final : public EtcdUser,
                              public std::enable_shared_from_this<GuardedEtcdUser> {
 public:
  explicit GuardedEtcdUser(ServerStream* stream);
  GuardedEtcdUser(const GuardedEtcdUser&) = delete;

  // Any thread may call these two.
  bool recognized() const { return recognized_; }
  // Returns "keyspace:NAME", which no user of the cluster is called, or nothing without a name.
  std::string ShownName() const;

  // These two belong to the socket side. A turn must be taken before the call starts.
  void EnterQueue(LoginQueue* logins, size_t cost);
  void ForgetStream() { stream_ = nullptr; }

  // Gives the place back, if it is still held. It is called inside the event loop.
  void EndTurn();

 private:
  void Recognize(const std::string& user);

  EventQueue* const queue_;
  ServerStream* stream_;
  LoginQueue* logins_ = nullptr;  // It is set while the place is held.
  size_t cost_ = 0;
  std::string user_;  // It is written once, before `recognized_`.
  std::atomic<bool> recognized_{false};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_RPC_ETCD_USERS_H_
