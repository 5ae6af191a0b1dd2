// Follows a client's certificate folder or secret, and its token file, while they are replaced.
//
// Files that cannot be used change nothing. A new certificate or token is on trial until a node has
// accepted it, and the former one steps in if it is refused. A former ca.crt never comes back,
// because whoever has the key of a removed authority could bring that about. The callers' threads
// read the files, and the time is an argument. Thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_TLS_CREDENTIAL_SOURCE_H_
#define RASPUTIN_CLIENT_INTERNAL_TLS_CREDENTIAL_SOURCE_H_

#include <atomic>
#include <chrono>
#include <mutex>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/internal/tls/credentials.h"

namespace rasputin::client {

class CredentialSource {
 public:
  using Clock = std::chrono::steady_clock;
  static constexpr std::chrono::seconds kReadInterval{1};
  static constexpr std::chrono::seconds kTrialInterval{10};

  // With empty paths the source gives plaintext and reads nothing.
  CredentialSource(std::string certs_dir, std::string token_file, std::string secret_file = "");

  // Returns the same object for as long as connections may stay. The error is UNAUTHENTICATED, and
  // comes only while the files have never been usable.
  absl::StatusOr<CredentialsPtr> Current(Clock::time_point now);
  // Notes that a call with these credentials has succeeded.
  void OnAccepted(const CredentialsPtr& used);
  // Notes that a handshake or call has failed because of these credentials, and reads the files at
  // once. Returns true if Current now gives others, which deserve an attempt.
  bool OnRefused(const CredentialsPtr& used, Clock::time_point now);

 private:
  // The callers of these hold `mutex_`.
  void Read(Clock::time_point now);
  void WarnOfExpiry(Clock::time_point now);
  absl::Status Adopt(Credentials credentials);
  const CredentialsPtr& InUse() const { return set_aside_ ? former_ : newest_; }

  const std::string certs_dir_;
  const std::string token_file_;
  const std::string secret_file_;
  std::atomic<bool> on_trial_{false};  // Says without the mutex whether `former_` is set.
  std::mutex mutex_;
  CredentialsPtr newest_;
  CredentialsPtr former_;
  bool set_aside_ = false;  // `newest_` was refused, and waits for `next_trial_`.
  Clock::time_point next_trial_;
  Clock::time_point next_read_;
  Clock::time_point next_expiry_check_;
  std::string bytes_;     // The content of all files when they were last parsed.
  absl::Status problem_;  // Says why that content is not used.
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_TLS_CREDENTIAL_SOURCE_H_
