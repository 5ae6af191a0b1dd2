// A Trust that a test fills from folders of api::TestAuthority.
//
// It also takes a user's certificate, which no node would load. A failure ends the test.

#ifndef RASPUTIN_SERVER_NET_TLS_TESTING_TEST_TRUST_H_
#define RASPUTIN_SERVER_NET_TLS_TESTING_TEST_TRUST_H_

#include <atomic>
#include <cstdint>
#include <ctime>
#include <string>

#include "api/identity/certificate_folder.h"
#include "server/net/tls/node_credentials.h"
#include "server/net/tls/trust.h"

namespace rasputin::server {

inline api::CertificateFolder FilesOf(const std::string& folder) {
  return api::ReadCertificateFolder(folder, api::FolderUse::kClient, time(nullptr)).value();
}

class TestTrust : public Trust {
 public:
  explicit TestTrust(const api::CertificateFolder& files)
      : Trust({[this] { return uint64_t{refuses_all_}; },
               [this](const std::string&) { return refuses_all_.load(); }}) {
    Use(files);
  }

  void Use(const api::CertificateFolder& files) { Set(NodeCredentials::Make(files).value()); }
  void RefuseAllKeys() { refuses_all_ = true; }

 private:
  std::atomic<bool> refuses_all_{false};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TLS_TESTING_TEST_TRUST_H_
