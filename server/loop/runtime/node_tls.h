// Owns a node's certificates, its handshakes, and the client for its calls to other nodes.
//
// The certificates include those of keyspaces. Without a secret or certificates of the node, the
// client calls in plaintext. Like the node, the object is never destroyed. Load and Start are for
// the thread that starts the node. The rest is thread-safe.

#ifndef RASPUTIN_SERVER_LOOP_RUNTIME_NODE_TLS_H_
#define RASPUTIN_SERVER_LOOP_RUNTIME_NODE_TLS_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "server/net/peer/peer_caller.h"
#include "server/net/peer/peer_client.h"
#include "server/net/tls/folder_watch.h"
#include "server/net/tls/handshaker.h"
#include "server/net/tls/keyspace_tls.h"
#include "server/net/tls/secret_watch.h"
#include "server/net/tls/trust.h"
#include "server/os/background/work_scheduler.h"
#include "server/os/flags/flags.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

class NodeTls {
 public:
  // The registry and the scheduler must outlive this object.
  NodeTls(const Flags& flags, Trust::RefusedKeys refused, MetricsRegistry* registry,
          WorkScheduler* scheduler);

  // Reads the secret or the certificates, and writes nothing. It comes before the ports open. An
  // error is one sentence for the user.
  absl::Status Load();
  // Warns if the ports are open to anybody, and begins to read the files every ten seconds.
  void Start();
  // Reads the files in the background now.
  void ReloadSoon();

  // Returns null without --secret-file and --certs-dir.
  Handshaker* handshaker() { return handshaker_.get(); }
  // Returns null without --etcd-tls.
  KeyspaceTls* keyspaces() { return keyspaces_.get(); }
  PeerCaller caller();
  // See Credentials::expiries. The map is empty without certificates.
  std::map<std::string, int64_t> Expiries() const;
  // Returns whether older certificates are in use, because the present files would not work.
  bool RefusesFiles() const;
  // Returns the key id of the certificate in use, or an empty string without one.
  std::string KeyId() const;
  // Returns ClusterSecret::fingerprints of the secrets in use, or none.
  std::vector<std::string> SecretFingerprints() const;
  // See Handshaker::LastRefusedPeer. Without TLS there is none.
  std::optional<std::string> LastRefusedPeer() const;

 private:
  void Reload();
  void KeepReloading();

  const std::string warning_;
  WorkScheduler* const scheduler_;
  Trust trust_;
  // At most one of these two is set.
  const std::unique_ptr<FolderWatch> folder_;
  const std::unique_ptr<SecretWatch> secret_;
  const std::unique_ptr<Handshaker> handshaker_;
  const std::unique_ptr<KeyspaceTls> keyspaces_;
  PeerClient client_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_RUNTIME_NODE_TLS_H_
