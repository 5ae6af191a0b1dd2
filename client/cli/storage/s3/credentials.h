// Finds the credentials for S3, and renews them for as long as a command runs.
//
// docs/operate/s3.md lists the sources. A cloud's metadata service is never asked. No error shows a
// secret. The class is thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_STORAGE_S3_CREDENTIALS_H_
#define RASPUTIN_CLIENT_CLI_STORAGE_S3_CREDENTIALS_H_

#include <mutex>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace rasputin::client::storage {

struct Credentials {
  std::string key_id;
  std::string secret;
  std::string session_token;
  absl::Time expiry = absl::InfiniteFuture();
};

class CredentialCache {
 public:
  // `now` is the server's time. Once a source has worked, its failures are UNAVAILABLE, and are
  // hidden for as long as the old credentials last.
  absl::StatusOr<Credentials> Get(absl::Time now);
  // Makes the next Get ask the source.
  void NoteRefusal();

 private:
  std::mutex renewal_mutex_;  // Its holder asks the source. It is taken first.
  std::mutex mutex_;
  std::optional<Credentials> current_;
  absl::Time renew_at_ = absl::InfinitePast();
};

}  // namespace rasputin::client::storage

#endif  // RASPUTIN_CLIENT_CLI_STORAGE_S3_CREDENTIALS_H_
