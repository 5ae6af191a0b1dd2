// Implements asked_names.h.

#include "server/net/tls/asked_names.h"

#include <utility>

#include "absl/status/statusor.h"
#include "api/identity/hosts.h"

namespace rasputin::server {

AskedNames::AskedNames(std::shared_ptr<const api::ClusterSecret> secret, api::Identity node,
                       api::KeyPtr key)
    : secret_(std::move(secret)), node_(std::move(node)), key_(std::move(key)) {}

std::shared_ptr<x509_st> AskedNames::CertificateFor(absl::string_view asked) {
  const absl::StatusOr<std::string> host = api::CanonicalHost(asked);
  if (!host.ok() || host->front() == '*' || api::CoversHost(node_, *host)) return nullptr;
  const std::lock_guard<std::mutex> lock(mutex_);
  if (const auto found = kept_.find(*host); found != kept_.end()) return found->second;
  api::Identity named = node_;
  named.hosts.push_back(*host);
  absl::StatusOr<api::CertificatePtr> made =
      secret_->signer().Certify(named, key_.get(), {0, node_.expires_at_seconds});
  if (!made.ok()) return nullptr;
  if (kept_.size() == kKeptMax) kept_.clear();
  return kept_[*host] = *std::move(made);
}

}  // namespace rasputin::server
