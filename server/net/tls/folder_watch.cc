// Implements folder_watch.h.

#include "server/net/tls/folder_watch.h"

#include <glog/logging.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "api/identity/certificate.h"
#include "api/identity/hosts.h"
#include "api/identity/identity.h"
#include "api/identity/key_advice.h"
#include "server/net/tls/credentials.h"
#include "server/net/tls/node_credentials.h"

namespace rasputin::server {
namespace {

// Returns when the first of these files expires. `trust` has at least one of them.
int64_t FirstExpiryOf(const Trust& trust, bool of_authorities) {
  const std::shared_ptr<const Credentials> credentials = trust.credentials();
  int64_t first = INT64_MAX;
  for (const auto& [file, expires_at] : credentials->expiries()) {
    if ((file != api::kCertificateFile) == of_authorities) first = std::min(first, expires_at);
  }
  return first;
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
  reloads_ = AddCertificateMetrics(
      {[this] { return refused_.load(); },
       [this](bool of_authorities) { return FirstExpiryOf(*trust_, of_authorities); }},
      /*labels=*/"", registry_);
  return absl::OkStatus();
}

bool FolderWatch::Reload(int64_t now_seconds) {
  const std::lock_guard<std::mutex> lock(mutex_);
  const absl::StatusOr<bool> read = Read(now_seconds);
  const bool changed = read.value_or(false);
  // A message may quote the present time, which does not make the fault a new one.
  const std::string fault =
      absl::StrReplaceAll(read.status().message(), {{api::DateText(now_seconds), ""}});
  if (changed) {
    reloads_->Increment();
    reminders_.Reset();
    LOG(INFO) << "The node uses the new certificates in " << path_ << "; its own is valid until "
              << api::DateText(in_use_.identity->expires_at_seconds)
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
  absl::StatusOr<api::CertificateFolder> folder =
      api::ReadCertificateFolder(path_, api::FolderUse::kNode, now_seconds);
  if (!folder.ok()) return folder.status();
  if (*folder == in_use_) return false;
  const api::Identity& identity = folder->identity.value();
  if (!api::CoversHost(identity, advertise_host_)) {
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
  absl::StatusOr<std::shared_ptr<const Credentials>> credentials = NodeCredentials::Make(*folder);
  if (!credentials.ok()) return credentials.status();
  trust_->Set(*std::move(credentials));
  in_use_ = *std::move(folder);
  const std::string advice = api::KeyAdvice(in_use_, path_);
  LOG_IF(WARNING, !advice.empty()) << "The file " << advice << ". event=certificate-key-unusual";
  return true;
}

void FolderWatch::WarnOfExpiry(int64_t now_seconds) {
  const std::shared_ptr<const Credentials> credentials = trust_->credentials();
  for (const auto& [file, expires_at] : credentials->expiries()) {
    if (!reminders_.IsDue(file, expires_at, now_seconds)) continue;
    const bool expired = now_seconds >= expires_at;
    const bool own = file == api::kCertificateFile;
    LOG(WARNING) << (own ? "The certificate in " : "An authority in ") << path_ << "/" << file
                 << (expired ? " expired on " : " expires on ") << api::DateText(expires_at)
                 << ", and new connections that need it fail from then on; "
                 << (own ? "run `rasputin certs node NAME --renew`"
                         : "replace it as docs/operate/certificates.md describes")
                 << ". event=certificate-expires";
  }
}

}  // namespace rasputin::server
