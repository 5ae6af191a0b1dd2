// Implements secret_watch.h.

#include "server/net/tls/secret_watch.h"

#include <arpa/inet.h>
#include <glog/logging.h>
#include <ifaddrs.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cstddef>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/identity/hosts.h"
#include "api/identity/identity.h"
#include "server/net/tls/certificate_alerts.h"
#include "server/net/tls/credentials.h"
#include "server/net/tls/node_credentials.h"

namespace rasputin::server {
namespace {

// A machine of Kubernetes may have thousands of addresses, which no handshake could carry.
constexpr size_t kMachineHostsMax = 64;

// Returns "" for anything but an address by which other machines could call.
std::string TextOfOwnAddress(const sockaddr* address) {
  char text[INET6_ADDRSTRLEN] = {};
  if (address != nullptr && address->sa_family == AF_INET) {
    inet_ntop(AF_INET, &reinterpret_cast<const sockaddr_in*>(address)->sin_addr, text,
              sizeof(text));
  } else if (address != nullptr && address->sa_family == AF_INET6) {
    const in6_addr* bytes = &reinterpret_cast<const sockaddr_in6*>(address)->sin6_addr;
    if (!IN6_IS_ADDR_LINKLOCAL(bytes)) inet_ntop(AF_INET6, bytes, text, sizeof(text));
  }
  return text;
}

// Returns each valid host once, in its canonical spelling.
SecretWatch::Hosts CertifiableHosts(const SecretWatch::Hosts& given) {
  SecretWatch::Hosts hosts;
  for (const std::string& text : given) {
    absl::StatusOr<std::string> host = api::CanonicalHost(text);
    if (host.ok() && std::count(hosts.begin(), hosts.end(), *host) == 0) {
      hosts.push_back(*std::move(host));
    }
  }
  return hosts;
}

}  // namespace

std::vector<std::string> HostsOfThisMachine() {
  std::vector<std::string> hosts = {"localhost", "127.0.0.1", "::1"};
  if (char name[256] = {}; gethostname(name, sizeof(name) - 1) == 0) hosts.emplace_back(name);
  ifaddrs* all = nullptr;
  if (getifaddrs(&all) != 0) return hosts;
  for (const ifaddrs* one = all; one != nullptr && hosts.size() < kMachineHostsMax;
       one = one->ifa_next) {
    std::string address = TextOfOwnAddress(one->ifa_addr);
    if (!address.empty()) hosts.push_back(std::move(address));
  }
  freeifaddrs(all);
  return hosts;
}

SecretWatch::SecretWatch(std::string path, std::function<Hosts()> hosts, Trust* trust,
                         MetricsRegistry* registry)
    : path_(std::move(path)), hosts_(std::move(hosts)), trust_(trust), registry_(registry) {}

absl::Status SecretWatch::Load(int64_t now_seconds) {
  const std::lock_guard<std::mutex> lock(mutex_);
  const absl::StatusOr<SecretPtr> read = Read();
  const absl::Status status = read.ok() ? Use(*read, now_seconds) : read.status();
  if (!status.ok()) {
    return absl::Status(status.code(), absl::StrCat("--secret-file: ", status.message()));
  }
  const auto expiry = [this](bool of_authorities) {
    return trust_->credentials()->expiries().at(of_authorities ? api::kAuthoritiesFile
                                                               : api::kCertificateFile);
  };
  reloads_ =
      AddCertificateMetrics({[this] { return refused_.load(); }, expiry}, /*labels=*/"", registry_);
  return absl::OkStatus();
}

bool SecretWatch::Reload(int64_t now_seconds) {
  const std::lock_guard<std::mutex> lock(mutex_);
  const absl::StatusOr<SecretPtr> read = Read();
  absl::Status status = read.status();
  const bool changed = read.ok() && (*read)->fingerprints() != secret_->fingerprints();
  bool is_signed = false;
  if (changed || NeedsCertificate(now_seconds)) {
    const absl::Status used = Use(changed ? *read : secret_, now_seconds);
    is_signed = used.ok();
    status.Update(used);
  }
  if (changed && is_signed) {
    reloads_->Increment();
    LOG(INFO) << "The node uses the new content of " << path_ << ". It trusts "
              << secret_->fingerprints().size() << " secret(s), and signs with "
              << secret_->fingerprints().front().substr(0, 8) << ". event=certificates-reloaded";
  } else if (status.ok() && refused_) {
    LOG(INFO) << "The file " << path_
              << " holds the secret that is in use again. event=certificates-restored";
  } else if (status.message() != logged_fault_) {
    LOG(ERROR) << "The node keeps the old secret: " << status.message()
               << ". event=certificates-refused";
  }
  logged_fault_ = std::string(status.message());
  refused_ = !status.ok();
  return is_signed;
}

std::vector<std::string> SecretWatch::fingerprints() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return secret_ == nullptr ? std::vector<std::string>() : secret_->fingerprints();
}

absl::StatusOr<SecretWatch::SecretPtr> SecretWatch::Read() const {
  absl::StatusOr<api::ClusterSecret> secret = api::ClusterSecret::Read(path_);
  if (!secret.ok()) return secret.status();
  if (secret_ != nullptr) {
    const std::vector<std::string> old = secret_->fingerprints();
    const std::vector<std::string> next = secret->fingerprints();
    // With the file of another cluster, the node would cut itself off and obey that cluster's
    // nodes.
    if (std::find_first_of(old.begin(), old.end(), next.begin(), next.end()) == old.end()) {
      return absl::FailedPreconditionError(absl::StrCat(
          path_,
          " holds none of the secrets in use; put the old file back and replace the secret with "
          "`rasputin secret rotate`, or restart the node with --accept-new-secret"));
    }
  }
  return std::make_shared<const api::ClusterSecret>(*std::move(secret));
}

bool SecretWatch::NeedsCertificate(int64_t now_seconds) const {
  const Hosts& named = own_.identity.value().hosts;
  const Hosts wanted = CertifiableHosts(hosts_());
  return api::ClusterSecret::IsDue(own_, now_seconds) ||
         std::any_of(wanted.begin(), wanted.end(), [&named](const std::string& host) {
           return std::count(named.begin(), named.end(), host) == 0;
         });
}

absl::Status SecretWatch::Use(SecretPtr secret, int64_t now_seconds) {
  api::Identity node;
  node.hosts = CertifiableHosts(hosts_());
  absl::StatusOr<api::CertificateFolder> own =
      secret->Issue(node, api::ClusterSecret::OwnValidity(now_seconds));
  if (!own.ok()) return own.status();
  absl::StatusOr<std::shared_ptr<const Credentials>> credentials =
      NodeCredentials::Make(*own, secret);
  if (!credentials.ok()) return credentials.status();
  trust_->Set(*std::move(credentials));
  secret_ = std::move(secret);
  own_ = *std::move(own);
  return absl::OkStatus();
}

}  // namespace rasputin::server
