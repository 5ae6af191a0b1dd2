// See certificate_folder.h.

#include "api/identity/certificate_folder.h"

#include <openssl/evp.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <limits>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "api/identity/certificate.h"
#include "api/identity/openssl_scope.h"
#include "api/identity/pem.h"
#include "api/identity/secret_file.h"

namespace rasputin::api {
namespace {

using Certificates = std::vector<CertificatePtr>;

// Debian's OpenSSL demands this level in handshakes. It excludes SHA-1, and RSA below 2,048 bits.
constexpr int kSecurityLevel = 2;
constexpr int kSecurityBitsMin = 112;

template <typename... Parts>
absl::Status Unusable(const Parts&... parts) {
  return absl::FailedPreconditionError(absl::StrCat(parts...));
}

// `what` names the certificate, and `renewal` says how to get a new one.
absl::Status CheckDates(const X509* certificate, int64_t now_seconds, const std::string& what,
                        const std::string& renewal) {
  if (now_seconds < ValidFromSeconds(certificate)) {
    return Unusable(what, " is not valid before ", DateText(ValidFromSeconds(certificate)),
                    ", and this machine's clock says ", DateText(now_seconds),
                    "; correct the clock here or where the certificate was made");
  }
  if (now_seconds >= ExpiresAtSeconds(certificate)) {
    return Unusable(what, " expired on ", DateText(ExpiresAtSeconds(certificate)),
                    ", and this machine's clock says ", DateText(now_seconds), "; ", renewal);
  }
  return absl::OkStatus();
}

absl::Status CheckAuthorityDates(const X509* authority, int64_t now_seconds,
                                 const std::string& file) {
  return CheckDates(authority, now_seconds,
                    absl::StrCat(file, ": the authority '", SubjectOf(authority), "'"),
                    "change to a new one, for example with `rasputin certs rotate`");
}

bool IsRoot(X509* authority) { return X509_self_signed(authority, /*verify_signature=*/0) == 1; }

// Such an intermediate authority is trusted as a root is. cert-manager may write nothing else.
bool LacksItsIssuer(X509* authority, const Certificates& file) {
  return !IsRoot(authority) && std::none_of(file.begin(), file.end(), [&](const auto& other) {
    return other.get() != authority && X509_check_issued(other.get(), authority) == X509_V_OK;
  });
}

// Returns the authorities of a file, and lowers `expires_at_seconds` to the end of the last one
// that no other in the file has signed. Expired ones may stay as long as one of those is valid.
absl::StatusOr<Certificates> ReadAuthorities(const std::string& file, int64_t now_seconds,
                                             int64_t* expires_at_seconds) {
  absl::StatusOr<Certificates> authorities = ReadCertificates(file);
  if (!authorities.ok()) return authorities;
  absl::Status fault =
      Unusable(file, " holds only authorities that sign each other; add the root that signed them");
  std::optional<int64_t> last_seconds;
  for (const CertificatePtr& authority : *authorities) {
    if (!IsAuthority(authority.get())) {
      return Unusable(file, " holds the certificate '", SubjectOf(authority.get()),
                      "', which is no authority's; put that of its issuer there instead");
    }
    if (!IsRoot(authority.get()) && !LacksItsIssuer(authority.get(), *authorities)) continue;
    fault = CheckAuthorityDates(authority.get(), now_seconds, file);
    if (fault.ok())
      last_seconds = std::max(last_seconds.value_or(0), ExpiresAtSeconds(authority.get()));
  }
  if (!last_seconds) return fault;
  *expires_at_seconds = std::min(*expires_at_seconds, *last_seconds);
  return authorities;
}

absl::Status CheckUse(X509* certificate, const Identity& holder, FolderUse use,
                      const std::string& file) {
  const bool for_node = use == FolderUse::kNode;
  if (for_node && !holder.is_node()) {
    return Unusable(file, " is the certificate of the user ", holder.user,
                    "; a node needs its own folder, from `rasputin certs node HOST`");
  }
  if (for_node && holder.hosts.empty()) {
    return Unusable(
        file,
        " names no host; issue it with the node's DNS names or IP addresses as alternative names");
  }
  // Without such an extension, OpenSSL reports every usage as allowed.
  const uint32_t needed = XKU_SSL_CLIENT | (for_node ? XKU_SSL_SERVER : 0);
  if ((X509_get_extended_key_usage(certificate) & needed) != needed ||
      (X509_get_key_usage(certificate) & KU_DIGITAL_SIGNATURE) == 0) {
    return Unusable(file, " lacks a key usage; issue it with 'digital signature'",
                    for_node ? ", 'server auth' and 'client auth', since nodes also call each other"
                             : " and 'client auth'");
  }
  return absl::OkStatus();
}

// Reads the files of one folder, once.
class FolderReader {
 public:
  FolderReader(const std::string& path, FolderUse use, int64_t now_seconds)
      : prefix_(absl::StrCat(absl::StripSuffix(path, "/"), "/")),
        use_(use),
        now_seconds_(now_seconds) {
    folder_.expires_at_seconds = std::numeric_limits<int64_t>::max();
  }

  absl::StatusOr<CertificateFolder> Read() {
    const absl::StatusOr<Certificates> authorities =
        ReadAuthorities(prefix_ + kAuthoritiesFile, now_seconds_, &folder_.expires_at_seconds);
    if (!authorities.ok()) return authorities.status();
    folder_.authorities_pem = CertificatesPem(*authorities);

    const absl::StatusOr<Certificates> chain = ReadCertificates(prefix_ + kCertificateFile);
    const absl::StatusOr<std::string> key = ReadSecretFile(prefix_ + kKeyFile);
    if (use_ == FolderUse::kClient && absl::IsNotFound(chain.status()) &&
        absl::IsNotFound(key.status())) {
      return folder_;
    }
    if (!chain.ok()) return chain.status();
    if (!key.ok()) return key.status();
    folder_.chain_pem = CertificatesPem(*chain);

    absl::Status status = TakeHolder(chain->front().get());
    if (status.ok()) status = TakeKey(*key, chain->front().get());
    if (use_ == FolderUse::kNode) {
      if (status.ok()) status = Verify(*chain, *authorities, X509_PURPOSE_SSL_SERVER);
      if (status.ok()) status = Verify(*chain, *authorities, X509_PURPOSE_SSL_CLIENT);
      if (status.ok()) status = TakeClientAuthorities();
    }
    if (!status.ok()) return status;
    return folder_;
  }

 private:
  absl::Status TakeHolder(X509* certificate) {
    const std::string file = prefix_ + kCertificateFile;
    const absl::StatusOr<Identity> holder = IdentityOf(certificate);
    if (!holder.ok()) return Unusable(file, ": ", holder.status().message());
    if (absl::Status use = CheckUse(certificate, *holder, use_, file); !use.ok()) return use;
    folder_.identity = *holder;
    NoteExpiry(certificate);
    const std::string host = holder->hosts.empty() ? "HOST" : holder->hosts.front();
    return CheckDates(
        certificate, now_seconds_, file,
        absl::StrCat("get a new one, for example with `rasputin certs ",
                     holder->is_node() ? "node " + host : "user " + holder->user, " --renew`"));
  }

  absl::Status TakeKey(const std::string& bytes, const X509* certificate) {
    const std::string file = prefix_ + kKeyFile;
    const absl::StatusOr<KeyPtr> key = ParseKey(bytes);
    if (!key.ok()) return Unusable(file, " ", key.status().message());
    if (X509_check_private_key(certificate, key->get()) != 1) {
      return Unusable(
          file, " does not fit the certificate in tls.crt; copy both files from the same folder");
    }
    if (EVP_PKEY_get_security_bits(key->get()) < kSecurityBitsMin) {
      return Unusable(file, " is too weak; use a key of P-256, or of RSA with at least 2048 bits");
    }
    if (!Signs(key->get(), certificate)) {
      return Unusable(file, " is damaged, since its signatures are wrong; copy it again");
    }
    folder_.key_pem = KeyPem(key->get());
    return absl::OkStatus();
  }

  // X509_check_private_key compares only the public half that the file holds beside the secret.
  static bool Signs(EVP_PKEY* key, const X509* certificate) {
    const auto signer = Own(EVP_MD_CTX_new(), EVP_MD_CTX_free);
    const auto verifier = Own(EVP_MD_CTX_new(), EVP_MD_CTX_free);
    const unsigned char text[] = "probe";
    std::vector<unsigned char> signature(static_cast<size_t>(EVP_PKEY_get_size(key)));
    size_t size = signature.size();
    return signer != nullptr && verifier != nullptr &&
           EVP_DigestSignInit(signer.get(), nullptr, nullptr, nullptr, key) == 1 &&
           EVP_DigestSign(signer.get(), signature.data(), &size, text, sizeof(text)) == 1 &&
           EVP_DigestVerifyInit(verifier.get(), nullptr, nullptr, nullptr,
                                X509_get0_pubkey(certificate)) == 1 &&
           EVP_DigestVerify(verifier.get(), signature.data(), size, text, sizeof(text)) == 1;
  }

  // Verifies the chain as another node with the same ca.crt would.
  absl::Status Verify(const Certificates& chain, const Certificates& authorities, int purpose) {
    const auto store = Own(X509_STORE_new(), X509_STORE_free);
    const auto offered = Own(
        sk_X509_new_null(), +[](STACK_OF(X509) * list) { sk_X509_free(list); });
    const auto context = Own(X509_STORE_CTX_new(), X509_STORE_CTX_free);
    bool ready = store != nullptr && offered != nullptr && context != nullptr;
    for (const CertificatePtr& authority : authorities) {
      ready = ready && X509_STORE_add_cert(store.get(), authority.get()) == 1;
    }
    for (const CertificatePtr& link : chain) {
      ready = ready && sk_X509_push(offered.get(), link.get()) > 0;
    }
    if (!ready ||
        X509_STORE_CTX_init(context.get(), store.get(), chain[0].get(), offered.get()) != 1 ||
        X509_STORE_CTX_set_purpose(context.get(), purpose) != 1) {
      return absl::ResourceExhaustedError("OpenSSL lacks the memory to verify a certificate");
    }
    // With this flag the chain ends at the first authority of the file, and a root's dates are
    // lost.
    if (std::any_of(authorities.begin(), authorities.end(),
                    [&](const auto& one) { return LacksItsIssuer(one.get(), authorities); })) {
      X509_STORE_CTX_set_flags(context.get(), X509_V_FLAG_PARTIAL_CHAIN);
    }
    X509_STORE_CTX_set_time(context.get(), 0, now_seconds_);
    X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(context.get()), kSecurityLevel);
    if (X509_verify_cert(context.get()) != 1) return ExplainFailure(context.get());
    const STACK_OF(X509)* verified = X509_STORE_CTX_get0_chain(context.get());
    for (int i = 0; i < sk_X509_num(verified); ++i) NoteExpiry(sk_X509_value(verified, i));
    return absl::OkStatus();
  }

  absl::Status ExplainFailure(const X509_STORE_CTX* context) const {
    const std::string file = prefix_ + kCertificateFile;
    const int error = X509_STORE_CTX_get_error(context);
    const char* reason = X509_verify_cert_error_string(error);
    switch (error) {
      case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
      case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
      case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
      case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
      case X509_V_ERR_CERT_SIGNATURE_FAILURE:
        return Unusable(
            file, " is not signed by an authority in ca.crt (", reason,
            "); add its authority to ca.crt, and append any intermediate ones to tls.crt");
      case X509_V_ERR_CERT_NOT_YET_VALID:
      case X509_V_ERR_CERT_HAS_EXPIRED: {
        absl::Status dates =
            CheckAuthorityDates(X509_STORE_CTX_get_current_cert(context), now_seconds_, file);
        if (!dates.ok()) return dates;
        break;
      }
      default:
        break;
    }
    return Unusable(file, " has a chain that other nodes would refuse (", reason,
                    "); have it issued again without that fault");
  }

  absl::Status TakeClientAuthorities() {
    const absl::StatusOr<Certificates> authorities = ReadAuthorities(
        prefix_ + kClientAuthoritiesFile, now_seconds_, &folder_.expires_at_seconds);
    if (authorities.ok()) folder_.client_authorities_pem = CertificatesPem(*authorities);
    return absl::IsNotFound(authorities.status()) ? absl::OkStatus() : authorities.status();
  }

  void NoteExpiry(const X509* needed) {
    folder_.expires_at_seconds = std::min(folder_.expires_at_seconds, ExpiresAtSeconds(needed));
  }

  const std::string prefix_;
  const FolderUse use_;
  const int64_t now_seconds_;
  CertificateFolder folder_;
};

}  // namespace

bool CertificateFolder::operator==(const CertificateFolder& other) const {
  return authorities_pem == other.authorities_pem &&
         client_authorities_pem == other.client_authorities_pem && chain_pem == other.chain_pem &&
         key_pem == other.key_pem;
}

absl::StatusOr<CertificateFolder> ReadCertificateFolder(const std::string& path, FolderUse use,
                                                        int64_t now_seconds) {
  if (path.empty()) return absl::InvalidArgumentError("name a folder of certificates");
  const ErrorQueueCleaner cleaner;
  absl::StatusOr<CertificateFolder> folder = FolderReader(path, use, now_seconds).Read();
  // Kubernetes swaps all files at once, which may have happened between two of the reads.
  if (!folder.ok()) folder = FolderReader(path, use, now_seconds).Read();
  if (!absl::IsNotFound(folder.status())) return folder;
  return absl::NotFoundError(absl::StrCat(
      folder.status().message(), ". The folder itself must hold ca.crt, tls.crt and tls.key, as ",
      use == FolderUse::kNode ? "certs/HOST" : "certs/root", " does after `rasputin certs create`",
      use == FolderUse::kNode ? "" : "; with a token, ca.crt alone is enough"));
}

}  // namespace rasputin::api
