// Implements folder_watch.h.

#include "server/net/tls/folder_watch.h"

#include <glog/logging.h>

#include <algorithm>
#include <ctime>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "client/identity/certificate.h"
#include "client/identity/hosts.h"
#include "client/identity/identity.h"
#include "client/identity/key_advice.h"
#include "server/net/tls/credentials.h"

namespace rasputin::server {
namespace {

constexpr int64_t kWarningIntervalSeconds = int64_t{24} * 3600;

// Returns the time until the first of these files expires. `trust` has at least one of them.
int64_t SecondsLeft(const Trust& trust, bool of_authorities) {
  const std::shared_ptr<const Credentials> credentials = trust.credentials();
  int64_t first = INT64_MAX;
  for (const auto& [file, expires_at] : credentials->expiries()) {
    if ((file != client::kCertificateFile) == of_authorities) first = std::min(first, expires_at);
  }
  return first - time(nullptr);
}

}  // namespace

FolderWatch::FolderWatch(std::string path, std::string advertise_host, Trust* trust,
                         MetricsRegistry* registry)
    : path_(std::move(path)),
      advertise_host_(std::move(advertise_host)),
      trust_(trust),
      registry_(registry) {}

absl::Status FolderWatch::Load(int64_t now_seconds) {
  const std::lock_guard<std::mutex> lock(mutex_);
  const absl::Status status = Read(now_seconds).status();
  if (!status.ok())
    return absl::Status(status.code(), absl::StrCat("--certs-dir: ", status.message()));
  AddMetrics();
  return absl::OkStatus();
}

void FolderWatch::AddMetrics() {
  reloads_ = registry_->AddCounter("rasputin_tls_reloads_total",
                                   "Times that the node took new files from --certs-dir.");
  registry_->AddGauge(
      "rasputin_tls_folder_refused",
      "1 if the files in --certs-dir do not work, so that the node would not start again.",
      [this] { return refused_ ? 1.0 : 0.0; });
  for (const bool of_authorities : {false, true}) {
    registry_->AddGauge(
        "rasputin_tls_expiry_seconds",
        "Time until the node's certificate, or an authority that it needs, expires.",
        [this, of_authorities] {
          return static_cast<double>(SecondsLeft(*trust_, of_authorities));
        },
        of_authorities ? "file=\"ca.crt\"" : "file=\"tls.crt\"");
  }
  registry_->AddGauge(
      "rasputin_tls_expires_soon",
      "1 if the node's certificate or an authority expires within 30 days.", [this] {
        const int64_t left = std::min(SecondsLeft(*trust_, false), SecondsLeft(*trust_, true));
        return left <= client::kExpiryWarningSeconds ? 1.0 : 0.0;
      });
}

bool FolderWatch::Reload(int64_t now_seconds) {
  const std::lock_guard<std::mutex> lock(mutex_);
  const absl::StatusOr<bool> read = Read(now_seconds);
  const bool changed = read.value_or(false);
  // A message may quote the present time, which does not make the fault a new one.
  const std::string fault =
      absl::StrReplaceAll(read.status().message(), {{client::DateText(now_seconds), ""}});
  if (changed) {
    reloads_->Increment();
    warns_at_seconds_.clear();
    LOG(INFO) << "The node uses the new certificates in " << path_ << "; its own is valid until "
              << client::DateText(in_use_.identity->expires_at_seconds)
              << ". event=certificates-reloaded";
  } else if (read.ok() && refused_) {
    LOG(INFO) << "The folder " << path_
              << " holds the certificates that are in use again. event=certificates-restored";
  } else if (fault != logged_fault_) {
    LOG(ERROR) << "The node keeps the old certificates: " << read.status().message()
               << ". event=certificates-refused";
  }
  logged_fault_ = fault;
  refused_ = !read.ok();
  WarnOfExpiry(now_seconds);
  return changed;
}

absl::StatusOr<bool> FolderWatch::Read(int64_t now_seconds) {
  absl::StatusOr<client::CertificateFolder> folder =
      client::ReadCertificateFolder(path_, client::FolderUse::kNode, now_seconds);
  if (!folder.ok()) return folder.status();
  if (*folder == in_use_) return false;
  const client::Identity& identity = folder->identity.value();
  if (!client::CoversHost(identity, advertise_host_)) {
    return absl::FailedPreconditionError(absl::StrCat(
        path_, "/tls.crt is for ", absl::StrJoin(identity.hosts, ", "),
        ", but others reach this node as ", advertise_host_,
        "; correct --advertise-host, or make a certificate for it with `rasputin certs node`"));
  }
  if (in_use_.identity.has_value() && identity.cluster != in_use_.identity->cluster) {
    return absl::FailedPreconditionError(absl::StrCat(
        path_, "/tls.crt is for the cluster ", identity.cluster, ", but this node belongs to ",
        in_use_.identity->cluster, "; give it a certificate of its own cluster"));
  }
  absl::StatusOr<std::shared_ptr<const Credentials>> credentials = Credentials::Make(*folder);
  if (!credentials.ok()) return credentials.status();
  trust_->Set(*std::move(credentials));
  in_use_ = *std::move(folder);
  const std::string advice = client::KeyAdvice(in_use_, path_);
  LOG_IF(WARNING, !advice.empty()) << "The file " << advice << ". event=certificate-key-unusual";
  return true;
}

void FolderWatch::WarnOfExpiry(int64_t now_seconds) {
  const std::shared_ptr<const Credentials> credentials = trust_->credentials();
  for (const auto& [file, expires_at] : credentials->expiries()) {
    int64_t& warns_at = warns_at_seconds_[file];
    if (now_seconds < std::max(warns_at, expires_at - client::kExpiryWarningSeconds)) continue;
    const bool expired = now_seconds >= expires_at;
    warns_at = now_seconds + kWarningIntervalSeconds;
    if (!expired) warns_at = std::min(warns_at, expires_at);
    const bool own = file == client::kCertificateFile;
    LOG(WARNING) << (own ? "The certificate in " : "An authority in ") << path_ << "/" << file
                 << (expired ? " expired on " : " expires on ") << client::DateText(expires_at)
                 << ", and new connections that need it fail from then on; "
                 << (own ? "run `rasputin certs node NAME --renew`"
                         : "replace it as docs/operate/security.md describes")
                 << ". event=certificate-expires";
  }
}

}  // namespace rasputin::server
