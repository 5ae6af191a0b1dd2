// Delivers the files of an application's credential: into a folder, as a tar archive, or as a
// Secret of Kubernetes.
//
// It does not make the credential. No error shows a token or a key. Only one process at a time may
// write a folder.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_SECURITY_CREDENTIAL_FILES_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_SECURITY_CREDENTIAL_FILES_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "client/cli/output/output.h"

namespace rasputin::client {

inline constexpr char kTokenFileName[] = "token";

struct CredentialFile {
  std::string name;
  std::string content;
  bool is_secret = false;  // Only its owner may read it.
};
using CredentialFiles = std::vector<CredentialFile>;

// Makes the folder with its parents, and proves that it can be written.
absl::Status PrepareCredentialFolder(const std::string& folder);
// Replaces the files one by one, each atomically and with its former owner and mode. What the
// system's root makes anew goes to the owner of the folder around it, so that the application can
// read it after `sudo`.
absl::Status WriteCredentialFiles(const std::string& folder, const CredentialFiles& files);

// Returns an archive in the format ustar, whose files lie in `folder`. That must be a user's name.
std::string CredentialArchive(const std::string& folder, const CredentialFiles& files,
                              int64_t now_seconds);

// Tells whether the name of a user can be that of a Secret too.
bool IsKubernetesSecretName(const std::string& user);
// Returns the manifest in YAML and in JSON.
Printout CredentialSecret(const std::string& name, const CredentialFiles& files);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_SECURITY_CREDENTIAL_FILES_H_
