// Says how a client reaches a cluster, and how long it tries.
//
// Client, Pipeline, Admin and Auth each keep a copy.

#ifndef RASPUTIN_CLIENT_CLIENT_OPTIONS_H_
#define RASPUTIN_CLIENT_CLIENT_OPTIONS_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "client/client_logger.h"
#include "client/limits.h"

namespace grpc::experimental {
class ClientInterceptorFactoryInterface;
}

namespace rasputin::client {

using ClientInterceptors =
    std::vector<std::shared_ptr<grpc::experimental::ClientInterceptorFactoryInterface>>;

struct ClientOptions {
  bool uses_tls() const { return !certs_dir.empty() || !secret_file.empty(); }

  // host:port of client ports; any subset of the nodes, at least one. A host alone has port 8880.
  // What ParseEndpoint (endpoint_text.h) refuses is passed to gRPC as it is.
  std::vector<std::string> endpoints;
  // For a call with all its repetitions. A scan has it for each response; see `ends_at`.
  std::chrono::milliseconds deadline = std::chrono::seconds(10);
  // For one attempt of a call on single keys: a node that hangs is given up after it. 0: no limit.
  std::chrono::milliseconds attempt_time_max = std::chrono::seconds(3);
  // A call ends after so long without a connection to any node. 0: only at its deadline.
  std::chrono::milliseconds connect_time_max{0};
  // A request beyond them is refused before it is sent.
  ClientLimits limits{};
  // Every call has ended by then, whatever its deadline: for a task of many calls, or any scan.
  std::chrono::steady_clock::time_point ends_at = std::chrono::steady_clock::time_point::max();
  // Asks the directory for the leader of a key's range before it is known. False saves a round trip
  // of a program that makes one call: any node answers.
  bool look_up_leaders = true;
  // This folder switches TLS on. It holds the cluster's authority in ca.crt and, unless a token is
  // used, the user's tls.crt and tls.key. Files that are replaced take effect without a restart.
  std::string certs_dir{};
  // This file holds a token, which is used instead of a certificate to say who calls. It needs
  // `certs_dir`, because a token is never sent in plaintext. It may be replaced too.
  std::string token_file{};
  // Subscribe and Watch move to another node when theirs has said nothing for this long. It must
  // exceed the few seconds between the marks of an idle subscription.
  std::chrono::milliseconds silence_max = std::chrono::seconds(10);
  // Calls that any node can answer begin with a random endpoint, which spreads the load [L-1]. With
  // false, all but a Pipeline prefer the first.
  bool random_first_endpoint = true;
  // If set, it is told what a call begins to wait for, such as "a leader of range 7", and "" when
  // the call ends. The words are for people and may change. It runs on any thread, and must not
  // block. Pipelines do not report.
  std::function<void(const std::string&)> on_wait{};
  // If this is not 0, nodes of any other cluster refuse the calls with HISTORY_GONE. Addresses that
  // the client learns are always checked [L-18]. With 0, several endpoints are compared [L-37].
  uint64_t cluster_id = 0;
  // The client calls other nodes than its endpoints only if one of these is a node's own address.
  // So it does not go around a proxy or a balancer [L-17]. With false, it calls all leaders.
  bool respect_proxies = true;
  // It hears of repeats and outages, and by default writes to glog.
  ClientLogger logger{};
  // These see each attempt of each call and stream [L-23]. They must be thread-safe and not null.
  ClientInterceptors interceptors{};
  // This file holds the secret of the cluster's nodes. It switches TLS on, and the client acts as
  // `root` unless it has a token, so it is for an operator's tools. `certs_dir` wins over it.
  std::string secret_file{};
  // Subscriptions also use nodes that give no positions, and resume there by version. This notices
  // fewer changes of the history [L-44], so it is for tools that must run during an upgrade.
  bool subscribes_at_older_nodes = false;
  // This names the program in `rasputin top` and among slow calls [L-47]. It must pass CheckTag
  // (limits.h), or else all calls fail with INVALID_ARGUMENT.
  std::string tag{};
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLIENT_OPTIONS_H_
