// See key_advice.h.

#include "api/identity/key_advice.h"

#include <openssl/ec.h>
#include <openssl/evp.h>
#include <openssl/objects.h>
#include <openssl/x509.h>

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "api/identity/certificate.h"
#include "api/identity/openssl_scope.h"
#include "api/identity/pem.h"

namespace rasputin::api {
namespace {

// Returns a name such as "RSA", "RSA-PSS", "P-256" or "ED25519".
std::string KeyKindOf(const X509* certificate) {
  const EVP_PKEY* key = X509_get0_pubkey(certificate);
  const char* type = key == nullptr ? nullptr : EVP_PKEY_get0_type_name(key);
  if (type == nullptr) return "an unknown kind";
  char curve[80];
  if (EVP_PKEY_get_group_name(key, curve, sizeof(curve), nullptr) != 1) return type;
  const char* nist_name = EC_curve_nid2nist(OBJ_sn2nid(curve));
  return nist_name != nullptr ? nist_name : curve;
}

bool AllClientsTake(const std::string& kind, bool of_authority) {
  return kind == "RSA" || kind == "P-256" || kind == "P-384" ||
         (of_authority && (kind == "P-521" || kind == "ED25519"));
}

}  // namespace

std::string KeyAdvice(const CertificateFolder& folder, const std::string& path) {
  const ErrorQueueCleaner cleaner;
  for (const auto& [file, pem] : {std::pair(kCertificateFile, &folder.chain_pem),
                                  std::pair(kAuthoritiesFile, &folder.authorities_pem)}) {
    const auto certificates = ParseCertificates(*pem);
    if (!certificates.ok()) continue;  // A client with a token has no tls.crt.
    for (const CertificatePtr& certificate : *certificates) {
      const std::string kind = KeyKindOf(certificate.get());
      const bool of_authority = IsAuthority(certificate.get());
      if (AllClientsTake(kind, of_authority)) continue;
      return absl::StrCat(absl::StripSuffix(path, "/"), "/", file, " has ",
                          of_authority ? "an authority with " : "", "a key of ", kind,
                          ", with which clients that use BoringSSL cannot connect, such as "
                          "Python's grpcio, Ruby's gem grpc and Java's grpc-netty-shaded; if you "
                          "have such clients, use a key of P-256, P-384 or RSA");
    }
  }
  return "";
}

}  // namespace rasputin::api
