// See grpc_channel.h.

#include "client/internal/tls/grpc_channel.h"

#include <glog/logging.h>
#include <openssl/crypto.h>

#include <optional>
#include <utility>

#include "api/identity/hosts.h"
#include "api/identity/pem.h"
#include "api/route/host_port.h"

namespace rasputin::client {
namespace {

// gRPC's threads outlive main, and may begin a handshake after OpenSSL has freed its locks at the
// exit. Only the first use of OpenSSL can turn that off, so this runs when the program is loaded.
[[maybe_unused]] const int kKeepsOpenSsl = OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);

// gRPC calls this after it has verified the chain and the host. It goes on only after 0.
int VerifyServer(const char* host, const char* pem, void* kept) {
  const auto& credentials = *static_cast<const Credentials*>(kept);
  if (credentials.foreign_server) return 0;
  const auto chain = api::ParseCertificates(pem);
  return chain.ok() && CheckServer(credentials, chain->front().get(), host).ok() ? 0 : 1;
}

grpc_channel_credentials* ToGrpc(const Credentials& credentials) {
  const api::CertificateFolder& folder = credentials.folder;
  grpc_ssl_pem_key_cert_pair own = {folder.key_pem.c_str(), folder.chain_pem.c_str()};
  const grpc_ssl_verify_peer_options verify = {
      VerifyServer, new Credentials(credentials),
      [](void* kept) { delete static_cast<Credentials*>(kept); }};
  grpc_channel_credentials* tls = grpc_ssl_credentials_create_ex(
      folder.authorities_pem.c_str(), folder.chain_pem.empty() ? nullptr : &own, &verify, nullptr);
  if (credentials.token.empty()) return tls;
  grpc_call_credentials* token =
      grpc_access_token_credentials_create(credentials.token.c_str(), nullptr);
  grpc_channel_credentials* both = grpc_composite_channel_credentials_create(tls, token, nullptr);
  grpc_call_credentials_release(token);
  grpc_channel_credentials_release(tls);
  return both;
}

// gRPC compares IP addresses with those of a certificate as text.
std::string TargetOf(const std::string& address) {
  const std::optional<api::HostPort> where = api::SplitHostPort(address);
  if (!where.has_value() || !api::IsIpAddress(where->host)) return address;
  return api::JoinHostPort(api::CanonicalHost(where->host).value_or(where->host), where->port);
}

}  // namespace

grpc_channel* NewTlsChannel(const std::string& address, const Credentials& credentials,
                            const grpc_channel_args* arguments, grpc_call_credentials* each_call) {
  CHECK(credentials.uses_tls());
  grpc_init();  // This reads GRPC_TRACE.
  grpc_tracer_set_enabled("all", 0);
  grpc_channel_credentials* converted = ToGrpc(credentials);
  if (each_call != nullptr) {
    grpc_channel_credentials_release(std::exchange(
        converted, grpc_composite_channel_credentials_create(converted, each_call, nullptr)));
  }
  grpc_channel* channel = grpc_channel_create(TargetOf(address).c_str(), converted, arguments);
  grpc_channel_credentials_release(converted);
  grpc_shutdown();  // The channel keeps gRPC alive.
  return channel;
}

}  // namespace rasputin::client
