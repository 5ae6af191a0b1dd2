// Implements node_tls.h.

#include "server/loop/runtime/node_tls.h"

#include <glog/logging.h>

#include <chrono>
#include <ctime>
#include <utility>

#include "consensus/core/types.h"
#include "server/net/tls/credentials.h"
#include "server/os/flags/plaintext_warning.h"

namespace rasputin::server {
namespace {

constexpr std::chrono::seconds kReloadInterval(10);

std::unique_ptr<Handshaker> MakeHandshaker(const Flags& flags, const Trust* trust,
                                           MetricsRegistry* registry) {
  if (!flags.is_secured()) return nullptr;
  const Handshaker::Options options{flags.tls == TlsMode::kOptional,
                                    flags.client_certificate_required};
  return std::make_unique<Handshaker>(trust, options, registry);
}

std::unique_ptr<FolderWatch> MakeFolderWatch(const Flags& flags, Trust* trust,
                                             MetricsRegistry* registry) {
  if (flags.certs_dir.empty()) return nullptr;
  return std::make_unique<FolderWatch>(flags.certs_dir, flags.advertise_host, trust, registry);
}

std::unique_ptr<SecretWatch> MakeSecretWatch(const Flags& flags, Trust* trust,
                                             MetricsRegistry* registry) {
  if (flags.secret_file.empty()) return nullptr;
  SecretWatch::Hosts given = flags.tls_hosts;
  given.insert(given.begin(), {flags.advertise_host, flags.listen_host});
  auto hosts = [given] {
    SecretWatch::Hosts all = HostsOfThisMachine();
    all.insert(all.begin(), given.begin(), given.end());
    return all;
  };
  return std::make_unique<SecretWatch>(flags.secret_file, std::move(hosts), trust, registry);
}

}  // namespace

NodeTls::NodeTls(const Flags& flags, Trust::RefusedKeys refused, MetricsRegistry* registry,
                 WorkScheduler* scheduler)
    : warning_(PlaintextWarning(flags)),
      scheduler_(scheduler),
      trust_(std::move(refused)),
      folder_(MakeFolderWatch(flags, &trust_, registry)),
      secret_(MakeSecretWatch(flags, &trust_, registry)),
      handshaker_(MakeHandshaker(flags, &trust_, registry)),
      keyspaces_(flags.etcd_tls.empty() ? nullptr : std::make_unique<KeyspaceTls>(flags, registry)),
      client_(handshaker_.get()) {}

absl::Status NodeTls::Load() {
  absl::Status status;
  if (folder_ != nullptr) status = folder_->Load(time(nullptr));
  if (secret_ != nullptr) status = secret_->Load(time(nullptr));
  if (status.ok() && keyspaces_ != nullptr) status = keyspaces_->Load(time(nullptr));
  return status;
}

void NodeTls::Start() {
  if (!warning_.empty())
    LOG(WARNING) << "This node takes plaintext: " << warning_ << ". event=open-to-network";
  if (handshaker_ != nullptr || keyspaces_ != nullptr) KeepReloading();
}

void NodeTls::ReloadSoon() {
  if (handshaker_ != nullptr || keyspaces_ != nullptr) scheduler_->Add([this] { Reload(); });
}

void NodeTls::Reload() {
  if (folder_ != nullptr && folder_->Reload(time(nullptr))) handshaker_->ReviewConnections();
  if (secret_ != nullptr && secret_->Reload(time(nullptr))) handshaker_->ReviewConnections();
  if (keyspaces_ != nullptr) keyspaces_->Reload(time(nullptr));
}

void NodeTls::KeepReloading() {
  if (scheduler_->shutting_down()) return;
  Reload();
  scheduler_->AddAfter(kReloadInterval, [this] { KeepReloading(); });
}

std::map<std::string, int64_t> NodeTls::Expiries() const {
  std::map<std::string, int64_t> expiries;
  if (keyspaces_ != nullptr) expiries = keyspaces_->Expiries();
  if (const std::shared_ptr<const Credentials> credentials = trust_.credentials()) {
    expiries.insert(credentials->expiries().begin(), credentials->expiries().end());
  }
  return expiries;
}

bool NodeTls::RefusesFiles() const {
  return (folder_ != nullptr && folder_->RefusesFiles()) ||
         (secret_ != nullptr && secret_->RefusesFile()) ||
         (keyspaces_ != nullptr && keyspaces_->RefusesFiles());
}

std::string NodeTls::KeyId() const {
  const std::shared_ptr<const Credentials> credentials = trust_.credentials();
  return credentials == nullptr ? "" : credentials->key_id();
}

std::vector<std::string> NodeTls::SecretFingerprints() const {
  return secret_ == nullptr ? std::vector<std::string>() : secret_->fingerprints();
}

std::optional<std::string> NodeTls::LastRefusedPeer() const {
  return handshaker_ == nullptr ? std::nullopt : handshaker_->LastRefusedPeer();
}

PeerCaller NodeTls::caller() {
  return [this](const std::string& address, const std::string& path, const auto& request,
                auto* response, consensus::Duration timeout) {
    return client_.Call(address, path, request, response, timeout);
  };
}

}  // namespace rasputin::server
