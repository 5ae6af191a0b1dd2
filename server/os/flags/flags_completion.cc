// Derives the flags that follow from others, and refuses those that contradict each other.

#include <arpa/inet.h>
#include <netinet/in.h>

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "server/os/flags/flags.h"

namespace rasputin::server {
namespace {

constexpr int kUsualEtcdPort = 2379;

// A single node that listens on every address advertises its host name, like any other node. If a
// container advertised the loopback, clients would follow that to whatever runs on their machine.
std::string SingleNodeHost(const std::string& listen_host) {
  if (listen_host.empty()) return "127.0.0.1";
  return listen_host == "0.0.0.0" || listen_host == "::" ? "" : listen_host;
}

// Flags that contradict each other are refused, so that no node is more open than it seems.
absl::Status CompleteSecurity(Flags* flags) {
  const bool has_folder = !flags->certs_dir.empty();
  // The package and the image name a secret by default, so an operator's own choice comes first.
  if (has_folder || flags->tls == TlsMode::kOff) flags->secret_file.clear();
  if (flags->is_secured() && flags->tls == TlsMode::kUnset) flags->tls = TlsMode::kRequired;
  if (has_folder && flags->tls == TlsMode::kOff) {
    return absl::InvalidArgumentError(
        "--certs-dir switches TLS on and --tls=off switches it off: remove one of them");
  }
  const char* wish = flags->tls == TlsMode::kRequired     ? "--tls=required"
                     : flags->tls == TlsMode::kOptional   ? "--tls=optional"
                     : flags->client_certificate_required ? "--client-auth=certificate"
                                                          : nullptr;
  if (!flags->is_secured() && wish != nullptr) {
    return absl::InvalidArgumentError(absl::StrCat(
        wish, " needs --secret-file or --certs-dir: `rasputin secret create FILE` makes a secret"));
  }
  if (flags->client_certificate_required && flags->tls == TlsMode::kOptional) {
    return absl::InvalidArgumentError(
        "--client-auth=certificate demands a certificate of every client, but --tls=optional lets "
        "anybody in without one: remove one of them");
  }
  return absl::OkStatus();
}

// A misspelt name must not leave a port in plaintext. With several ports, only the running node can
// tell that a name is wrong.
absl::Status CheckEtcdTls(const Flags& flags) {
  if (flags.etcd_tls.empty()) return absl::OkStatus();
  if (flags.etcd_port_first == 0) {
    return absl::InvalidArgumentError(
        "--etcd-tls concerns the ports of keyspaces, and this node has none: add --etcd-keyspace "
        "or --etcd-ports");
  }
  if (flags.etcd_port_first == flags.etcd_port_last && !flags.etcd_keyspace.empty() &&
      flags.etcd_tls.count(flags.etcd_keyspace) == 0) {
    return absl::InvalidArgumentError(absl::StrCat(
        "--etcd-tls names ", flags.etcd_tls.begin()->first, ", but this node's only keyspace is ",
        flags.etcd_keyspace, ": correct the name, or widen --etcd-ports"));
  }
  for (const auto& [name, paths] : flags.etcd_tls) {
    if (!paths.folder.empty() || (!paths.certificate.empty() && !paths.key.empty())) continue;
    return absl::InvalidArgumentError(absl::StrCat("--etcd-tls needs ", name, "=DIR, or both ",
                                                   name, ":cert=FILE and ", name, ":key=FILE"));
  }
  if (flags.tls == TlsMode::kUnset) {
    return absl::InvalidArgumentError(
        "--etcd-tls guards only the port of a keyspace, and anybody could still read it at this "
        "node's other ports: add --secret-file=FILE or --certs-dir, or --tls=off if that is meant");
  }
  return absl::OkStatus();
}

absl::Status CompleteEtcd(Flags* flags) {
  if (!flags->etcd_keyspace.empty() && flags->etcd_port_first == 0) {
    flags->etcd_port_first = flags->etcd_port_last = kUsualEtcdPort;
  }
  for (const int port : {flags->peer_port, flags->cli_port, flags->http_port}) {
    if (port < flags->etcd_port_first || port > flags->etcd_port_last) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("--etcd-ports includes ", port,
                     ", which is --peer-port, --cli-port or --http-port: change one of them"));
  }
  return CheckEtcdTls(*flags);
}

// Many nodes of tests run side by side, and none needs a way out of a full disk.
void ShrinkDefaults(Flags* flags) {
  const auto shrink = [flags](uint64_t Flags::*field, uint64_t value) {
    if (flags->*field == Flags().*field) flags->*field = value;
  };
  shrink(&Flags::memory_bytes, 512 << 20);
  shrink(&Flags::log_segment_bytes, 4 << 20);
  shrink(&Flags::log_reserve_bytes, 0);
  shrink(&Flags::bulk_reserve_bytes, 0);
  shrink(&Flags::executors, 1);
  shrink(&Flags::compaction_threads, 2);
}

}  // namespace

bool IsLoopback(const std::string& host) {
  in_addr four{};
  in6_addr six{};
  // Unlike inet_pton, this takes every form that the resolver takes, such as 127.1.
  if (inet_aton(host.c_str(), &four) != 0) return ntohl(four.s_addr) >> 24 == IN_LOOPBACKNET;
  if (inet_pton(AF_INET6, host.c_str(), &six) == 1) return IN6_IS_ADDR_LOOPBACK(&six);
  return absl::EqualsIgnoreCase(host, "localhost");
}

absl::Status CompleteFlags(Flags* flags) {
  if (flags->single_node && !flags->seed_peers.empty()) {
    return absl::InvalidArgumentError(
        "--single-node makes a cluster of its own and --seed-peers names another: remove one of "
        "them");
  }
  if (flags->free_ports && !flags->dev) {
    return absl::InvalidArgumentError(
        "--free-ports gives a node other ports at each start: add --dev, or name the ports");
  }
  if (flags->stores == 0) flags->stores = 1 + flags->store_dirs.size();
  if (flags->free_ports && flags->stores > 1) {
    return absl::InvalidArgumentError(
        "several stores need consecutive ports: remove --free-ports, and name the ports");
  }
  if (flags->free_ports) ShrinkDefaults(flags);
  if (flags->dev && flags->advertise_host.empty()) flags->advertise_host = "127.0.0.1";
  if (flags->dev) flags->single_node = true;
  if (flags->single_node && flags->advertise_host.empty()) {
    flags->advertise_host = SingleNodeHost(flags->listen_host);
  }
  flags->is_listen_host_given = !flags->listen_host.empty();
  flags->is_http_host_given = !flags->http_host.empty();
  if (flags->listen_host.empty()) {
    flags->listen_host = IsLoopback(flags->advertise_host) ? flags->advertise_host : "0.0.0.0";
  }
  if (flags->http_host.empty()) flags->http_host = flags->listen_host;
  if (flags->peer_port == flags->cli_port || flags->peer_port == flags->http_port ||
      flags->cli_port == flags->http_port) {
    return absl::InvalidArgumentError(
        absl::StrCat("--peer-port, --cli-port and --http-port must differ, not ", flags->peer_port,
                     ", ", flags->cli_port, " and ", flags->http_port));
  }
  if (absl::Status status = CompleteSecurity(flags); !status.ok()) return status;
  return CompleteEtcd(flags);
}

}  // namespace rasputin::server
