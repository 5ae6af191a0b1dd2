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
  if (flags.certs_dir.empty()) return nullptr;
  const Handshaker::Options options{flags.tls == TlsMode::kOptional,
                                    flags.client_certificate_required};
  return std::make_unique<Handshaker>(trust, options, registry);
}

}  // namespace

NodeTls::NodeTls(const Flags& flags, Trust::RefusedKeys refused, MetricsRegistry* registry,
                 WorkScheduler* scheduler)
    : warning_(PlaintextWarning(flags)),
      scheduler_(scheduler),
      trust_(std::move(refused)),
      folder_(flags.certs_dir, flags.advertise_host, &trust_, registry),
      handshaker_(MakeHandshaker(flags, &trust_, registry)),
      keyspaces_(flags.etcd_tls.empty() ? nullptr : std::make_unique<KeyspaceTls>(flags, registry)),
      client_(handshaker_.get()) {}

absl::Status NodeTls::Load() {
  absl::Status status = handshaker_ == nullptr ? absl::OkStatus() : folder_.Load(time(nullptr));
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
  if (handshaker_ != nullptr && folder_.Reload(time(nullptr))) handshaker_->ReviewConnections();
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
  return folder_.RefusesFiles() || (keyspaces_ != nullptr && keyspaces_->RefusesFiles());
}

std::string NodeTls::KeyId() const {
  const std::shared_ptr<const Credentials> credentials = trust_.credentials();
  return credentials == nullptr ? "" : credentials->key_id();
}

PeerCaller NodeTls::caller() {
  return [this](const std::string& address, const std::string& path, const auto& request,
                auto* response, consensus::Duration timeout) {
    return client_.Call(address, path, request, response, timeout);
  };
}

}  // namespace rasputin::server
