// See certificate.h.

#include "api/identity/certificate.h"

#include <arpa/inet.h>
#include <glog/logging.h>
#include <openssl/sha.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>

#include <ctime>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "api/identity/hosts.h"
#include "api/identity/names.h"
#include "api/identity/openssl_scope.h"
#include "api/identity/secret_file.h"

namespace rasputin::api {
namespace {

// A message shows at most this much of a name, which anybody may have chosen.
constexpr size_t kShownBytesMax = 200;

struct AlternativeNames {
  std::vector<std::string> uris;
  std::vector<std::string> hosts;
};

// The length comes from the encoding, so a zero byte does not end the text.
absl::string_view BytesOf(const ASN1_STRING* text) {
  return {reinterpret_cast<const char*>(ASN1_STRING_get0_data(text)),
          static_cast<size_t>(ASN1_STRING_length(text))};
}

// Leaves out malformed hosts, and addresses that pose as DNS names. No TLS library matches those.
AlternativeNames NamesOf(const X509* certificate) {
  const auto list = Own(static_cast<GENERAL_NAMES*>(
                            X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)),
                        GENERAL_NAMES_free);
  AlternativeNames names;
  for (int i = 0; i < sk_GENERAL_NAME_num(list.get()); ++i) {
    const GENERAL_NAME* name = sk_GENERAL_NAME_value(list.get(), i);
    if (name->type == GEN_URI) {
      names.uris.emplace_back(BytesOf(name->d.uniformResourceIdentifier));
    } else if (name->type == GEN_DNS) {
      const absl::StatusOr<std::string> host = CanonicalHost(BytesOf(name->d.dNSName));
      if (host.ok() && !IsIpAddress(*host)) names.hosts.push_back(*host);
    } else if (name->type == GEN_IPADD) {
      const absl::string_view bytes = BytesOf(name->d.iPAddress);
      if (bytes.size() != sizeof(in_addr) && bytes.size() != sizeof(in6_addr)) continue;
      const int family = bytes.size() == sizeof(in_addr) ? AF_INET : AF_INET6;
      char text[INET6_ADDRSTRLEN];
      if (inet_ntop(family, bytes.data(), text, sizeof(text))) names.hosts.emplace_back(text);
    }
  }
  return names;
}

int64_t SecondsOf(const ASN1_TIME* time) {
  std::tm parts = {};
  return time != nullptr && ASN1_TIME_to_tm(time, &parts) == 1 ? timegm(&parts) : 0;
}

}  // namespace

absl::StatusOr<Identity> IdentityOf(const X509* certificate) {
  const ErrorQueueCleaner cleaner;
  if (certificate == nullptr) return absl::InvalidArgumentError("there is no certificate");
  if (IsAuthority(certificate)) {
    return absl::InvalidArgumentError(
        "the certificate is an authority's; that of a node or user must come first, and must not "
        "say CA:TRUE");
  }
  AlternativeNames names = NamesOf(certificate);
  if (names.uris.size() != 1) {
    return absl::InvalidArgumentError(
        absl::StrCat("the certificate has ", names.uris.size(),
                     " URI names; issue it with exactly one, spiffe://CLUSTER/node or "
                     "spiffe://CLUSTER/user/NAME, as `rasputin certs` does"));
  }
  absl::StatusOr<Identity> identity = ParseIdentityUri(names.uris[0]);
  if (!identity.ok()) {
    return absl::InvalidArgumentError(
        absl::StrCat("the certificate has the wrong URI name '",
                     absl::CHexEscape(names.uris[0].substr(0, kShownBytesMax)),
                     "': ", identity.status().message()));
  }
  identity->hosts = std::move(names.hosts);
  identity->key_id = KeyIdOf(certificate);
  identity->expires_at_seconds = ExpiresAtSeconds(certificate);
  if (identity->key_id.empty() || identity->expires_at_seconds <= 0) {
    return absl::InvalidArgumentError(
        "the certificate has a malformed key or date; issue it again");
  }
  return identity;
}

absl::StatusOr<Identity> ReadIdentity(const std::string& path) {
  struct stat info;
  const bool is_folder = stat(path.c_str(), &info) == 0 && S_ISDIR(info.st_mode);
  const std::string file = is_folder ? path + "/tls.crt" : path;
  const absl::StatusOr<std::vector<CertificatePtr>> chain = ReadCertificates(file);
  if (!chain.ok()) return chain.status();
  absl::StatusOr<Identity> identity = IdentityOf(chain->front().get());
  if (identity.ok()) return identity;
  return absl::InvalidArgumentError(absl::StrCat(file, ": ", identity.status().message()));
}

absl::StatusOr<std::vector<CertificatePtr>> ReadCertificates(const std::string& file) {
  const absl::StatusOr<std::string> bytes = ReadPublicFile(file);
  if (!bytes.ok()) return bytes.status();
  absl::StatusOr<std::vector<CertificatePtr>> certificates = ParseCertificates(*bytes);
  if (certificates.ok()) return certificates;
  return absl::InvalidArgumentError(absl::StrCat(file, " ", certificates.status().message()));
}

bool IsAuthority(const X509* certificate) {
  const ErrorQueueCleaner cleaner;
  // These calls only fill a cache inside the certificate, under its lock.
  X509* cached = const_cast<X509*>(certificate);
  return (X509_get_extension_flags(cached) & EXFLAG_CA) != 0 || X509_check_ca(cached) != 0;
}

std::string KeyIdOf(const X509* certificate) {
  unsigned char* der = nullptr;
  const int size = i2d_X509_PUBKEY(X509_get_X509_PUBKEY(certificate), &der);
  unsigned char hash[SHA256_DIGEST_LENGTH];
  const bool hashed = size > 0 && SHA256(der, static_cast<size_t>(size), hash) != nullptr;
  OPENSSL_free(der);
  return hashed ? absl::BytesToHexString({reinterpret_cast<const char*>(hash), sizeof(hash)}) : "";
}

std::string SubjectOf(const X509* certificate) {
  const ErrorQueueCleaner cleaner;
  const auto memory = Own(BIO_new(BIO_s_mem()), BIO_free);
  CHECK(memory != nullptr);
  X509_NAME_print_ex(memory.get(), X509_get_subject_name(certificate), 0, XN_FLAG_RFC2253);
  char text[kShownBytesMax];
  const int size = BIO_read(memory.get(), text, sizeof(text));
  return size > 0 ? std::string(text, static_cast<size_t>(size)) : "";
}

int64_t ValidFromSeconds(const X509* certificate) {
  return SecondsOf(X509_get0_notBefore(certificate));
}

int64_t ExpiresAtSeconds(const X509* certificate) {
  return SecondsOf(X509_get0_notAfter(certificate));
}

std::string DateText(int64_t seconds) {
  return absl::FormatTime("%Y-%m-%d %H:%M:%S UTC", absl::FromUnixSeconds(seconds),
                          absl::UTCTimeZone());
}

}  // namespace rasputin::api
