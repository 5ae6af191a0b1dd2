// Reads the settings that AWS's own tools use: variables, and a profile of the shared files.
//
// A variable wins over the file `credentials`, and that over the file `config`.

#ifndef RASPUTIN_CLIENT_CLI_STORAGE_S3_SETTINGS_H_
#define RASPUTIN_CLIENT_CLI_STORAGE_S3_SETTINGS_H_

#include <string>

#include "absl/status/statusor.h"
#include "client/cli/storage/s3/http.h"

namespace rasputin::client::storage {

struct Endpoint {
  std::string scheme;  // This ends with "://".
  std::string host;    // This may have a port.
  std::string path;    // This has no final slash.
  bool is_amazon = false;
};

// Returns an empty text for a variable that is not set.
std::string Variable(const std::string& name);
// A missing file gives NOT_FOUND.
absl::StatusOr<std::string> ReadSettingsFile(const std::string& path);
// Tells whether the text is fit for a region, and so for a part of a host's name.
bool IsRegion(const std::string& text);

class Settings {
 public:
  static absl::StatusOr<Settings> Load();

  // A nested key is written as in "s3.addressing_style".
  std::string OfProfile(const std::string& key) const { return FieldOf(profile_, key); }
  // Prefers the variable AWS_KEY.
  std::string Get(const std::string& key) const;
  std::string region() const;
  std::string ca_bundle() const;
  // Returns the headers that ask the server to encrypt an object.
  const Fields& encryption() const { return encryption_; }
  // `service` is "s3" or "sts".
  absl::StatusOr<Endpoint> EndpointOf(const std::string& service, const std::string& region) const;

 private:
  Fields profile_;
  Fields encryption_;
};

}  // namespace rasputin::client::storage

#endif  // RASPUTIN_CLIENT_CLI_STORAGE_S3_SETTINGS_H_
