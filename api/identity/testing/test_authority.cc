// See test_authority.h.

#include "api/identity/testing/test_authority.h"

#include <glog/logging.h>

#include <cstdlib>
#include <ctime>

#include "absl/strings/str_cat.h"
#include "api/identity/certificate_folder.h"
#include "api/identity/secret_file.h"

namespace rasputin::api {
namespace {

constexpr int64_t kTenYearsSeconds = 3650 * Validity::kDaySeconds;

void Write(const std::string& folder, const char* name, const std::string& content) {
  const absl::Status written = WriteSecretFile(absl::StrCat(folder, "/", name), content);
  CHECK(written.ok()) << written;
}

}  // namespace

TestAuthority::TestAuthority(const std::string& cluster)
    : authority_(Authority::Create(
                     cluster, {NowSeconds() - kTenYearsSeconds, NowSeconds() + kTenYearsSeconds})
                     .value()) {}

int64_t TestAuthority::NowSeconds() { return std::time(nullptr); }

std::string TestAuthority::NodeFolder(const std::vector<std::string>& hosts,
                                      Validity validity) const {
  Identity holder;
  holder.cluster = authority_.cluster();
  holder.hosts = hosts;
  return Folder(holder, validity);
}

std::string TestAuthority::UserFolder(const std::string& user, Validity validity) const {
  Identity holder;
  holder.cluster = authority_.cluster();
  holder.user = user;
  return Folder(holder, validity);
}

std::string TestAuthority::Folder(const Identity& holder, Validity validity) const {
  const absl::StatusOr<IssuedCertificate> issued = authority_.Issue(holder, validity);
  CHECK(issued.ok()) << issued.status();
  std::string folder = PublicFolder();
  Write(folder, kCertificateFile, issued->certificate_pem);
  Write(folder, kKeyFile, issued->key_pem);
  return folder;
}

std::string TestAuthority::PublicFolder() const {
  const char* base = std::getenv("TEST_TMPDIR");
  std::string folder = absl::StrCat(base != nullptr ? base : "/tmp", "/certs-XXXXXX");
  PCHECK(mkdtemp(folder.data()) != nullptr);
  Write(folder, kAuthoritiesFile, authority_.certificate_pem());
  return folder;
}

}  // namespace rasputin::api
