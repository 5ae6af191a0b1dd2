// Implements keyspace_tls.h.

#include "server/net/tls/keyspace_tls.h"

#include <glog/logging.h>
#include <sys/stat.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "api/identity/certificate.h"
#include "server/net/tls/credentials.h"
#include "server/net/tls/keyspace_credentials.h"

namespace rasputin::server {
namespace {

std::string DescribeKeyspaceFiles(const KeyspaceFiles& files, int64_t expires_at_seconds) {
  std::string text = absl::StrCat("It shows ", files.certificate.path, ", which is valid until ",
                                  api::DateText(expires_at_seconds), ", and ");
  if (!files.authorities.has_value()) return text + "asks no client for a certificate";
  return absl::StrCat(text, "demands of each client a certificate from ", files.authorities->path,
                      files.revocations.has_value()
                          ? absl::StrCat(" that is not in ", files.revocations->path)
                          : "");
}

void WarnOfOpenKey(const std::string& path) {
  struct stat info;
  if (stat(path.c_str(), &info) != 0 || (info.st_mode & (S_IROTH | S_IWOTH)) == 0) return;
  LOG(WARNING) << "The file " << path
               << " holds a secret, but is open to every user of the machine; run `chmod 600` on "
                  "it. event=certificate-key-unusual";
}

}  // namespace

KeyspaceTls::KeyspaceTls(const Flags& flags, MetricsRegistry* registry)
    : needs_authorities_(flags.client_certificate_required),
      registry_(registry),
      handshaker_(registry) {
  for (const auto& [keyspace, paths] : flags.etcd_tls) ports_[keyspace].paths = paths;
}

absl::Status KeyspaceTls::Load(int64_t now_seconds) {
  const std::lock_guard<std::mutex> lock(mutex_);
  for (auto& [keyspace, port] : ports_) {
    const absl::Status status = Read(&port, now_seconds).status();
    if (!status.ok()) {
      return absl::Status(status.code(),
                          absl::StrCat("--etcd-tls for ", keyspace, ": ", status.message()));
    }
    LOG(INFO) << "The port of keyspace " << keyspace << " takes only TLS. "
              << DescribeKeyspaceFiles(port.in_use, port.expires_at_seconds)
              << ". event=certificates-loaded";
    WarnOfOpenKey(port.in_use.key.path);
  }
  AddMetrics();
  return absl::OkStatus();
}

// The page of metrics hides the names of a secured cluster, so the worst port stands for all.
void KeyspaceTls::AddMetrics() {
  CertificateGauges gauges;
  gauges.refused = [this] { return RefusesFiles(); };
  gauges.expires_at_seconds = [this](bool of_authorities) {
    int64_t first = INT64_MAX;
    for (const auto& [keyspace, port] : ports_) {
      first = std::min<int64_t>(
          first, of_authorities ? port.authorities_expire_at_seconds : port.expires_at_seconds);
    }
    return first;
  };
  reloads_ = AddCertificateMetrics(gauges, "flag=\"etcd-tls\"", registry_);
}

void KeyspaceTls::Reload(int64_t now_seconds) {
  const std::lock_guard<std::mutex> lock(mutex_);
  for (auto& [keyspace, port] : ports_) {
    ReloadPort(keyspace, &port, now_seconds);
    const std::shared_ptr<const Credentials> credentials = port.trust.credentials();
    for (const auto& [path, expires_at] : credentials->expiries()) {
      if (!port.reminders.IsDue(path, expires_at, now_seconds)) continue;
      LOG(WARNING) << "A certificate in " << path
                   << (now_seconds >= expires_at ? " expired on " : " expires on ")
                   << api::DateText(expires_at) << ", and new connections to keyspace " << keyspace
                   << " that need it fail from then on; renew it with the tool that made it. "
                      "event=certificate-expires";
    }
  }
}

void KeyspaceTls::ReloadPort(const std::string& keyspace, Port* port, int64_t now_seconds) {
  absl::StatusOr<bool> read = Read(port, now_seconds);
  // Kubernetes swaps all files at once, which may have happened between two of the reads.
  if (!read.ok()) read = Read(port, now_seconds);
  const std::string fault(read.status().message());
  if (read.value_or(false)) {
    reloads_->Increment();
    port->reminders.Reset();
    handshaker_.ReviewConnections();
    LOG(INFO) << "The port of keyspace " << keyspace << " uses the new certificates. "
              << DescribeKeyspaceFiles(port->in_use, port->expires_at_seconds)
              << ". event=certificates-reloaded";
  } else if (read.ok() && port->refused) {
    LOG(INFO) << "The files of keyspace " << keyspace
              << " hold the certificates that are in use again. event=certificates-restored";
  } else if (fault != port->logged_fault) {
    LOG(ERROR) << "The port of keyspace " << keyspace << " keeps the old certificates: " << fault
               << ". event=certificates-refused";
  }
  port->logged_fault = fault;
  port->refused = !read.ok();
}

absl::StatusOr<bool> KeyspaceTls::Read(Port* port, int64_t now_seconds) const {
  absl::StatusOr<KeyspaceFiles> files = ReadKeyspaceFiles(port->paths);
  if (!files.ok()) return files.status();
  if (*files == port->in_use) return false;
  // A list that vanishes, as in a careless copy, must not let its holders in again.
  if (port->in_use.revocations.has_value() && !files->revocations.has_value()) {
    return absl::FailedPreconditionError(
        absl::StrCat(port->in_use.revocations->path,
                     " is gone; restore it, or restart the node to do without it"));
  }
  if (needs_authorities_ && !files->authorities.has_value()) {
    return absl::FailedPreconditionError(
        "--client-auth=certificate demands a certificate of every client, but this port has no "
        "authority; name one with KEYSPACE:ca=FILE");
  }
  const auto credentials = KeyspaceCredentials::Make(*files, now_seconds);
  if (!credentials.ok()) return credentials.status();
  // A revocation must take effect even while the port's own certificate is out of date.
  if (port->trust.generation() > 0 && files->certificate != port->in_use.certificate) {
    if (absl::Status dates = (*credentials)->CheckDates(now_seconds); !dates.ok()) return dates;
  }
  const std::map<std::string, int64_t>& expiries = (*credentials)->expiries();
  port->expires_at_seconds = expiries.at(files->certificate.path);
  port->authorities_expire_at_seconds =
      files->authorities.has_value() ? expiries.at(files->authorities->path) : INT64_MAX;
  port->trust.Set(*credentials);
  port->in_use = *std::move(files);
  return true;
}

const Trust* KeyspaceTls::Find(const std::string& keyspace) const {
  const auto found = ports_.find(keyspace);
  return found == ports_.end() ? nullptr : &found->second.trust;
}

bool KeyspaceTls::RefusesFiles() const {
  return std::any_of(ports_.begin(), ports_.end(),
                     [](const auto& entry) { return entry.second.refused.load(); });
}

std::map<std::string, int64_t> KeyspaceTls::Expiries() const {
  std::map<std::string, int64_t> all;
  for (const auto& [keyspace, port] : ports_) {
    const std::shared_ptr<const Credentials> credentials = port.trust.credentials();
    if (credentials == nullptr) continue;
    for (const auto& [path, expires_at] : credentials->expiries()) {
      all.emplace(absl::StrContains(path, '/') ? path : "./" + path, expires_at);
    }
  }
  return all;
}

}  // namespace rasputin::server
