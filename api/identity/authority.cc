// See authority.h.

#include "api/identity/authority.h"

#include <glog/logging.h>
#include <openssl/bn.h>
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>
#include <openssl/param_build.h>
#include <openssl/x509v3.h>

#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "api/identity/certificate.h"
#include "api/identity/hosts.h"
#include "api/identity/names.h"
#include "api/identity/openssl_scope.h"

namespace rasputin::api {
namespace {

constexpr int kSerialBits = 127;
// RFC 5280 gives the last second of the year 9999 to a certificate that does not expire.
constexpr Validity kAlways = {0, 253402300799};
constexpr char kDerivationLabel[] = "rasputin authority 1";
// These are 64 bits more than a key has, as in FIPS 186-4, B.4.1, so that no key is preferred.
constexpr size_t kDerivedBytes = 40;
constexpr size_t kPointBytes = 65;

absl::Status OpenSslFailed() {
  const char* reason = ERR_reason_error_string(ERR_peek_error());
  return absl::InternalError(absl::StrCat("OpenSSL could not make a certificate (",
                                          reason != nullptr ? reason : "it gave no reason",
                                          "); check its configuration"));
}

KeyPtr NewKey() { return KeyPtr(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256")); }

// Fills `derived` by HKDF-SHA256 without a salt (RFC 5869).
bool ExpandSecret(absl::string_view secret, unsigned char (&derived)[kDerivedBytes]) {
  const auto method = Own(EVP_KDF_fetch(nullptr, "HKDF", nullptr), EVP_KDF_free);
  const auto context = Own(EVP_KDF_CTX_new(method.get()), EVP_KDF_CTX_free);
  const OSSL_PARAM settings[] = {
      OSSL_PARAM_construct_utf8_string(OSSL_KDF_PARAM_DIGEST, const_cast<char*>("SHA256"), 0),
      OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_KEY, const_cast<char*>(secret.data()),
                                        secret.size()),
      OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_INFO, const_cast<char*>(kDerivationLabel),
                                        sizeof(kDerivationLabel) - 1),
      OSSL_PARAM_construct_end()};
  return context != nullptr && EVP_KDF_derive(context.get(), derived, kDerivedBytes, settings) == 1;
}

// Returns the key of P-256 with this private number, or null.
KeyPtr KeyOfNumber(const EC_GROUP* curve, const BIGNUM* number) {
  const auto point = Own(EC_POINT_new(curve), EC_POINT_free);
  const auto builder = Own(OSSL_PARAM_BLD_new(), OSSL_PARAM_BLD_free);
  unsigned char encoded[kPointBytes];
  if (point == nullptr || builder == nullptr ||
      EC_POINT_mul(curve, point.get(), number, nullptr, nullptr, nullptr) != 1 ||
      EC_POINT_point2oct(curve, point.get(), POINT_CONVERSION_UNCOMPRESSED, encoded, kPointBytes,
                         nullptr) != kPointBytes ||
      OSSL_PARAM_BLD_push_utf8_string(builder.get(), OSSL_PKEY_PARAM_GROUP_NAME, "P-256", 0) != 1 ||
      OSSL_PARAM_BLD_push_BN(builder.get(), OSSL_PKEY_PARAM_PRIV_KEY, number) != 1 ||
      OSSL_PARAM_BLD_push_octet_string(builder.get(), OSSL_PKEY_PARAM_PUB_KEY, encoded,
                                       kPointBytes) != 1) {
    return nullptr;
  }
  const auto parts = Own(OSSL_PARAM_BLD_to_param(builder.get()), OSSL_PARAM_free);
  const auto context = Own(EVP_PKEY_CTX_new_from_name(nullptr, "EC", nullptr), EVP_PKEY_CTX_free);
  EVP_PKEY* key = nullptr;
  if (parts != nullptr && context != nullptr && EVP_PKEY_fromdata_init(context.get()) == 1) {
    EVP_PKEY_fromdata(context.get(), &key, EVP_PKEY_KEYPAIR, parts.get());
  }
  return KeyPtr(key);
}

// The private number is 1 + derived mod (order - 1). Returns null after a failure.
KeyPtr DeriveKey(absl::string_view secret) {
  unsigned char derived[kDerivedBytes];
  const auto curve = Own(EC_GROUP_new_by_curve_name(NID_X9_62_prime256v1), EC_GROUP_free);
  if (curve == nullptr || !ExpandSecret(secret, derived)) return nullptr;
  const auto number = Own(BN_bin2bn(derived, kDerivedBytes, nullptr), BN_clear_free);
  const auto modulus = Own(BN_dup(EC_GROUP_get0_order(curve.get())), BN_free);
  const auto scratch = Own(BN_CTX_new(), BN_CTX_free);
  if (number == nullptr || modulus == nullptr || scratch == nullptr) return nullptr;
  BN_set_flags(number.get(), BN_FLG_CONSTTIME);
  const bool reduced = BN_sub_word(modulus.get(), 1) == 1 &&
                       BN_nnmod(number.get(), number.get(), modulus.get(), scratch.get()) == 1 &&
                       BN_add_word(number.get(), 1) == 1;
  return reduced ? KeyOfNumber(curve.get(), number.get()) : nullptr;
}

bool AddToSubject(X509* certificate, int field, const std::string& text) {
  return X509_NAME_add_entry_by_NID(X509_get_subject_name(certificate), field, MBSTRING_ASC,
                                    reinterpret_cast<const unsigned char*>(text.c_str()), -1, -1,
                                    0) == 1;
}

// Returns a certificate without extensions and signature, or null.
CertificatePtr Begin(EVP_PKEY* key, const std::string& cluster, const char* kind,
                     Validity validity) {
  CertificatePtr owner(X509_new());
  X509* certificate = owner.get();
  const auto serial = Own(BN_new(), BN_free);
  const bool made =
      key != nullptr && certificate != nullptr && serial != nullptr &&
      X509_set_version(certificate, X509_VERSION_3) == 1 &&
      BN_rand(serial.get(), kSerialBits, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
      BN_to_ASN1_INTEGER(serial.get(), X509_get_serialNumber(certificate)) != nullptr &&
      ASN1_TIME_set(X509_getm_notBefore(certificate), validity.from_seconds) != nullptr &&
      ASN1_TIME_set(X509_getm_notAfter(certificate), validity.until_seconds) != nullptr &&
      X509_set_pubkey(certificate, key) == 1 &&
      AddToSubject(certificate, NID_organizationName, cluster) &&
      // The blanks keep old libraries from taking the common name for a host. The key id lets
      // people tell two authorities apart.
      AddToSubject(certificate, NID_commonName,
                   absl::StrCat("Rasputin ", kind, " ", KeyIdOf(certificate).substr(0, 8)));
  if (!made) owner.reset();
  return owner;
}

// Each extension is given by its number and its value in the syntax of x509v3_config(5).
bool Sign(X509* certificate, std::vector<std::pair<int, std::string>> extensions, X509* issuer,
          EVP_PKEY* issuer_key) {
  if (certificate == nullptr ||
      X509_set_issuer_name(certificate, X509_get_subject_name(issuer)) != 1)
    return false;
  extensions.emplace_back(NID_subject_key_identifier, "hash");
  extensions.emplace_back(NID_authority_key_identifier, "keyid:always");
  X509V3_CTX context = {};
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  for (const auto& [number, value] : extensions) {
    const auto extension =
        Own(X509V3_EXT_nconf_nid(nullptr, &context, number, value.c_str()), X509_EXTENSION_free);
    if (extension == nullptr || X509_add_ext(certificate, extension.get(), -1) != 1) return false;
  }
  return X509_sign(certificate, issuer_key, EVP_sha256()) > 0;
}

bool SignAsAuthority(X509* certificate, EVP_PKEY* key) {
  return Sign(certificate,
              {{NID_basic_constraints, "critical,CA:TRUE"},
               {NID_key_usage, "critical,keyCertSign,cRLSign"}},
              certificate, key);
}

// Every part is checked, so none can bring a comma and another name into the list.
absl::StatusOr<std::string> AlternativeNamesText(const Identity& holder) {
  absl::Status status = CheckName("cluster", holder.cluster);
  if (!holder.is_node()) status.Update(CheckName("user", holder.user));
  if (!status.ok()) return status;
  if (holder.is_node() == holder.hosts.empty()) {
    return absl::InvalidArgumentError("a certificate needs either a user's name or a node's hosts");
  }
  std::string names = "URI:" + IdentityUri(holder);
  for (const std::string& given : holder.hosts) {
    const absl::StatusOr<std::string> host = CanonicalHost(given);
    if (!host.ok()) return host.status();
    absl::StrAppend(&names, IsIpAddress(*host) ? ",IP:" : ",DNS:", *host);
  }
  return names;
}

}  // namespace

Authority::Authority(std::string cluster, CertificatePtr certificate, KeyPtr key)
    : cluster_(std::move(cluster)), certificate_(std::move(certificate)), key_(std::move(key)) {}

absl::StatusOr<Authority> Authority::Create(absl::string_view cluster, Validity validity) {
  if (absl::Status name = CheckName("cluster", cluster); !name.ok()) return name;
  const ErrorQueueCleaner cleaner;
  KeyPtr key = NewKey();
  CertificatePtr certificate = Begin(key.get(), std::string(cluster), "authority", validity);
  if (!SignAsAuthority(certificate.get(), key.get())) return OpenSslFailed();
  return Authority(std::string(cluster), std::move(certificate), std::move(key));
}

absl::StatusOr<Authority> Authority::Derive(absl::string_view secret) {
  CHECK_EQ(secret.size(), kSecretBytes);
  const ErrorQueueCleaner cleaner;
  KeyPtr key = DeriveKey(secret);
  CertificatePtr certificate = Begin(key.get(), kDefaultCluster, "authority", kAlways);
  if (certificate == nullptr ||
      ASN1_INTEGER_set(X509_get_serialNumber(certificate.get()), 1) != 1 ||
      !SignAsAuthority(certificate.get(), key.get())) {
    return OpenSslFailed();
  }
  return Authority(kDefaultCluster, std::move(certificate), std::move(key));
}

absl::StatusOr<Authority> Authority::Restore(absl::string_view certificates,
                                             absl::string_view key) {
  const ErrorQueueCleaner cleaner;
  absl::StatusOr<std::vector<CertificatePtr>> candidates = ParseCertificates(certificates);
  if (!candidates.ok()) {
    return absl::InvalidArgumentError(
        absl::StrCat("the file of certificates ", candidates.status().message()));
  }
  absl::StatusOr<KeyPtr> secret = ParseKey(key);
  if (!secret.ok()) {
    return absl::InvalidArgumentError(
        absl::StrCat("the file of the key ", secret.status().message()));
  }
  for (CertificatePtr& candidate : *candidates) {
    if (X509_check_private_key(candidate.get(), secret->get()) != 1) continue;
    char cluster[kNameBytesMax + 2] = {};
    X509_NAME_get_text_by_NID(X509_get_subject_name(candidate.get()), NID_organizationName, cluster,
                              sizeof(cluster));
    if (!IsAuthority(candidate.get()) || !IsValidName(cluster)) {
      return absl::InvalidArgumentError(
          "this is no authority from `rasputin certs create`; issue certificates with the tool "
          "that made it");
    }
    return Authority(cluster, std::move(candidate), *std::move(secret));
  }
  return absl::InvalidArgumentError(
      "the key does not fit the authority's certificate; restore both from the same backup");
}

absl::StatusOr<IssuedCertificate> Authority::Issue(const Identity& holder,
                                                   Validity validity) const {
  const KeyPtr key = NewKey();
  const absl::StatusOr<CertificatePtr> certificate = Certify(holder, key.get(), validity);
  if (!certificate.ok()) return certificate.status();
  if (!HasSigned(certificate->get())) {
    return absl::DataLossError("the authority's key is damaged; restore it from a backup");
  }
  return IssuedCertificate{CertificatePem(certificate->get()), KeyPem(key.get())};
}

absl::StatusOr<CertificatePtr> Authority::Certify(const Identity& holder, EVP_PKEY* key,
                                                  Validity validity) const {
  const ErrorQueueCleaner cleaner;
  const absl::StatusOr<std::string> names = AlternativeNamesText(holder);
  if (!names.ok()) return names.status();
  CertificatePtr certificate =
      Begin(key, holder.cluster, holder.is_node() ? "node" : "user", validity);
  if (!Sign(certificate.get(),
            {{NID_basic_constraints, "critical,CA:FALSE"},
             {NID_key_usage, "critical,digitalSignature"},
             {NID_ext_key_usage, holder.is_node() ? "serverAuth,clientAuth" : "clientAuth"},
             {NID_subject_alt_name, *names}},
            certificate_.get(), key_.get())) {
    return OpenSslFailed();
  }
  return certificate;
}

bool Authority::HasSigned(const X509* certificate) const {
  const ErrorQueueCleaner cleaner;
  return X509_verify(const_cast<X509*>(certificate), X509_get0_pubkey(certificate_.get())) == 1;
}

}  // namespace rasputin::api
