// See credential_source.h.

#include "client/internal/tls/credential_source.h"

#include <glog/logging.h>

#include <ctime>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/identity/certificate_folder.h"
#include "api/identity/cluster_secret.h"
#include "api/identity/names.h"
#include "api/identity/secret_file.h"

namespace rasputin::client {
namespace {

// The command line warns in its own words, and has usually ended before the first check.
constexpr std::chrono::minutes kExpiryCheckInterval(1);
constexpr std::chrono::minutes kExpiryWarningInterval = std::chrono::hours(24);

// Reading costs far less than parsing. Unlike times of change, it misses no replacement.
std::string BytesOfFiles(const std::string& certs_dir, const std::string& token_file,
                         const std::string& secret_file) {
  std::string bytes = token_file.empty() ? "" : api::ReadPublicFile(token_file).value_or("");
  if (certs_dir.empty()) {
    return secret_file.empty() ? "" : bytes + api::ReadPublicFile(secret_file).value_or("");
  }
  for (const char* name : {api::kAuthoritiesFile, api::kCertificateFile, api::kKeyFile}) {
    absl::StrAppend(&bytes, name,
                    api::ReadPublicFile(absl::StrCat(certs_dir, "/", name)).value_or(""));
  }
  return bytes;
}

std::string HolderOf(const Credentials& credentials) {
  return credentials.folder.identity.has_value() ? api::IdentityUri(*credentials.folder.identity)
                                                 : "";
}

bool NeedsSigning(const Credentials& credentials) {
  return !credentials.secret_file.empty() &&
         api::ClusterSecret::IsDue(credentials.folder, std::time(nullptr));
}

bool AreEqual(const Credentials& a, const Credentials& b) {
  return a.folder == b.folder && a.token == b.token;
}

}  // namespace

CredentialSource::CredentialSource(std::string certs_dir, std::string token_file,
                                   std::string secret_file)
    : certs_dir_(std::move(certs_dir)),
      token_file_(std::move(token_file)),
      secret_file_(std::move(secret_file)) {}

absl::StatusOr<CredentialsPtr> CredentialSource::Current(Clock::time_point now) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (newest_ == nullptr) next_expiry_check_ = now + kExpiryCheckInterval;
  if (newest_ == nullptr || now >= next_read_) Read(now);
  if (newest_ == nullptr) return absl::UnauthenticatedError(problem_.message());
  if (now >= next_trial_) set_aside_ = false;
  if (now >= next_expiry_check_) WarnOfExpiry(now);
  return InUse();
}

void CredentialSource::WarnOfExpiry(Clock::time_point now) {
  const std::string warning = ExpiryWarning(*InUse(), std::time(nullptr));
  LOG_IF(WARNING, !warning.empty()) << warning;
  next_expiry_check_ = now + (warning.empty() ? kExpiryCheckInterval : kExpiryWarningInterval);
}

void CredentialSource::OnAccepted(const CredentialsPtr& used) {
  if (!on_trial_) return;
  const std::lock_guard<std::mutex> lock(mutex_);
  if (used != newest_ || set_aside_) return;
  former_ = nullptr;
  on_trial_ = false;
}

bool CredentialSource::OnRefused(const CredentialsPtr& used, Clock::time_point now) {
  const std::lock_guard<std::mutex> lock(mutex_);
  Read(now);
  if (used != InUse()) return true;
  if (former_ == nullptr) return false;
  set_aside_ = used == newest_;
  if (set_aside_) {
    LOG(WARNING) << "a node refuses the new certificate or token, so the Rasputin client goes on "
                    "with the former one; check the files with `rasputin whoami`";
    next_trial_ = now + kTrialInterval;
  } else {
    former_ = nullptr;
    on_trial_ = false;
  }
  return true;
}

void CredentialSource::Read(Clock::time_point now) {
  const bool due = now >= next_read_;
  if (due) next_read_ = now + kReadInterval;
  std::string bytes = BytesOfFiles(certs_dir_, token_file_, secret_file_);
  // The same bytes can become usable through their mode or the date.
  const bool usable = newest_ != nullptr && problem_.ok() && !NeedsSigning(*newest_);
  const bool changed = bytes != bytes_;
  if (!changed && (usable || !due)) return;
  bytes_ = std::move(bytes);
  absl::StatusOr<Credentials> read = ReadCredentials(certs_dir_, token_file_, secret_file_);
  const absl::Status problem = read.ok() ? Adopt(*std::move(read)) : read.status();
  LOG_IF(WARNING, !problem.ok() && changed && newest_ != nullptr)
      << "the Rasputin client keeps its former credentials: " << problem.message();
  problem_ = problem;
}

absl::Status CredentialSource::Adopt(Credentials credentials) {
  if (newest_ != nullptr) {
    if (AreEqual(credentials, *newest_)) return absl::OkStatus();
    // Request ids count for each user, so a write that another user repeats would happen twice.
    const std::string holder = HolderOf(*newest_);
    if (token_file_.empty() && !holder.empty() && holder != HolderOf(credentials)) {
      return absl::FailedPreconditionError(
          absl::StrCat(certs_dir_, " no longer holds a certificate of ", holder,
                       "; restart the program to act as another user"));
    }
    auto former = std::make_shared<Credentials>(former_ != nullptr ? *former_ : *newest_);
    former->folder.authorities_pem = credentials.folder.authorities_pem;
    on_trial_ = !AreEqual(*former, credentials);
    former_ = on_trial_ ? former : nullptr;
  }
  newest_ = std::make_shared<const Credentials>(std::move(credentials));
  set_aside_ = false;
  return absl::OkStatus();
}

}  // namespace rasputin::client
