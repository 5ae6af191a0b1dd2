// Implements keyspace_credentials.h.

#include "server/net/tls/keyspace_credentials.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <cstddef>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/identity/certificate.h"
#include "api/identity/pem.h"

namespace rasputin::server {
namespace {

// With TLS 1.2, OpenSSL takes a client's certificate only if its key is on one of these curves.
constexpr char kKeyspaceGroups[] = "X25519:P-256:P-384:P-521";
// A client with several certificates chooses by the names of the authorities. A longer list might
// not fit into the handshake, and without one a client shows what it has.
constexpr size_t kNamedAuthoritiesMax = 32;

absl::Status FaultOfFile(const std::string& path, absl::string_view text) {
  return absl::FailedPreconditionError(absl::StrCat(path, " ", text));
}

// A serial number is unique only for its issuer. Issuers whose hashes collide share their lists.
std::string SerialOf(const X509_NAME* issuer, const ASN1_INTEGER* number) {
  return absl::StrCat(
      X509_NAME_hash_ex(issuer, nullptr, nullptr, nullptr), "/",
      absl::string_view(reinterpret_cast<const char*>(ASN1_STRING_get0_data(number)),
                        static_cast<size_t>(ASN1_STRING_length(number))));
}

// Of several common names, the last counts, as in Go. Without one, the result is empty.
std::string CommonNameOf(const X509* certificate) {
  const X509_NAME* subject = X509_get_subject_name(certificate);
  int last = -1;
  for (int at = -1; (at = X509_NAME_get_index_by_NID(subject, NID_commonName, at)) >= 0;) last = at;
  if (last < 0) return "";
  unsigned char* text = nullptr;
  const int size =
      ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, last)));
  std::string name;
  if (size > 0) name.assign(reinterpret_cast<const char*>(text), static_cast<size_t>(size));
  OPENSSL_free(text);
  return name;
}

}  // namespace

absl::StatusOr<std::shared_ptr<const KeyspaceCredentials>> KeyspaceCredentials::Make(
    const KeyspaceFiles& files, int64_t now_seconds) {
  auto made = std::make_shared<KeyspaceCredentials>();
  absl::Status status = made->MakeContext(kKeyspaceGroups);
  if (status.ok()) status = made->ReadCertificate(files);
  if (status.ok() && files.authorities.has_value()) {
    status = made->ReadAuthorities(*files.authorities, now_seconds);
  }
  if (status.ok() && files.revocations.has_value()) {
    status = made->ReadRevocations(*files.revocations);
  }
  ERR_clear_error();
  if (!status.ok()) return status;
  return std::shared_ptr<const KeyspaceCredentials>(std::move(made));
}

absl::Status KeyspaceCredentials::ReadCertificate(const KeyspaceFiles& files) {
  certificate_path_ = files.certificate.path;
  const absl::StatusOr<Certificates> chain = api::ParseCertificates(files.certificate.bytes);
  if (!chain.ok()) return FaultOfFile(certificate_path_, chain.status().message());
  const absl::StatusOr<api::KeyPtr> key = api::ParseKey(files.key.bytes);
  if (!key.ok()) return FaultOfFile(files.key.path, key.status().message());
  const X509* own = chain->front().get();
  if (X509_check_private_key(own, key->get()) != 1) {
    return FaultOfFile(files.key.path,
                       absl::StrCat("does not fit the first certificate in ", certificate_path_,
                                    "; use the two files that were made together"));
  }
  if ((X509_get_extended_key_usage(chain->front().get()) & (XKU_SSL_SERVER | XKU_ANYEKU)) == 0) {
    return FaultOfFile(certificate_path_,
                       "is not meant for a server; use one whose key usage has serverAuth");
  }
  if (!UseCertificate(*chain, key->get())) {
    return FaultOfFile(
        certificate_path_,
        absl::StrCat("does not serve for TLS (", TakeOpenSslError(),
                     "); issue it with SHA-256, and with a key of P-256 or of RSA with 2048 bits"));
  }
  valid_from_seconds_ = api::ValidFromSeconds(own);
  expiries_[certificate_path_] = expires_at_seconds_ = api::ExpiresAtSeconds(own);
  return absl::OkStatus();
}

absl::Status KeyspaceCredentials::ReadAuthorities(const KeyspaceFiles::File& file,
                                                  int64_t now_seconds) {
  const absl::StatusOr<Certificates> certificates = api::ParseCertificates(file.bytes);
  if (!certificates.ok()) return FaultOfFile(file.path, certificates.status().message());
  authorities_path_ = file.path;
  authorities_ = Authorities(*certificates);
  std::set<int64_t> ends;
  for (const api::CertificatePtr& authority : *certificates) {
    ends.insert(api::ExpiresAtSeconds(authority.get()));
    if (certificates->size() > kNamedAuthoritiesMax) continue;
    if (SSL_CTX_add_client_CA(context(), authority.get()) != 1) {
      return FaultOfFile(file.path, absl::StrCat("has a name that cannot be used (",
                                                 TakeOpenSslError(), "); copy it again"));
    }
  }
  const auto next = ends.upper_bound(now_seconds);
  expiries_.emplace(file.path, next != ends.end() ? *next : *ends.rbegin());
  return absl::OkStatus();
}

absl::Status KeyspaceCredentials::ReadRevocations(const KeyspaceFiles::File& file) {
  if (!has_authorities()) {
    return FaultOfFile(file.path,
                       "revokes certificates, but the port asks for none; remove it, or name an "
                       "authority with KEYSPACE:ca=FILE");
  }
  const absl::StatusOr<std::vector<api::RevocationsPtr>> lists = api::ParseRevocations(file.bytes);
  if (!lists.ok()) return FaultOfFile(file.path, lists.status().message());
  for (const api::RevocationsPtr& list : *lists) {
    const STACK_OF(X509_REVOKED)* entries = X509_CRL_get_REVOKED(list.get());
    for (int i = 0; i < sk_X509_REVOKED_num(entries); ++i) {
      revoked_.insert(SerialOf(X509_CRL_get_issuer(list.get()),
                               X509_REVOKED_get0_serialNumber(sk_X509_REVOKED_value(entries, i))));
    }
  }
  return absl::OkStatus();
}

absl::Status KeyspaceCredentials::CheckDates(int64_t now_seconds) const {
  if (now_seconds < valid_from_seconds_) {
    return FaultOfFile(certificate_path_,
                       absl::StrCat("is not valid before ", api::DateText(valid_from_seconds_),
                                    "; check the clocks"));
  }
  if (now_seconds < expires_at_seconds_) return absl::OkStatus();
  return FaultOfFile(certificate_path_,
                     absl::StrCat("expired on ", api::DateText(expires_at_seconds_), "; renew it"));
}

absl::StatusOr<Holder> KeyspaceCredentials::Verify(X509* certificate, STACK_OF(X509) * others,
                                                   bool of_server, int* error) const {
  *error = X509_V_ERR_CERT_REJECTED;
  const auto refuse = [certificate](absl::string_view why) {
    return absl::UnauthenticatedError(
        absl::StrCat("the certificate of '", api::SubjectOf(certificate), "' ", why));
  };
  if (!has_authorities()) return refuse("was not asked for");
  const absl::StatusOr<Certificates> chain =
      authorities_.Verify(certificate, others, of_server, authorities_path_, error);
  if (!chain.ok()) return refuse(chain.status().message());
  Holder holder;
  holder.common_name = CommonNameOf(certificate);
  // The holder's own certificate counts as a signer, because the file may hold just that.
  for (const api::CertificatePtr& link : *chain) {
    holder.signers.push_back(api::KeyIdOf(link.get()));
    holder.serials.push_back(
        SerialOf(X509_get_issuer_name(link.get()), X509_get0_serialNumber(link.get())));
  }
  if (VouchesFor(holder)) return holder;
  *error = X509_V_ERR_CERT_REVOKED;
  return refuse("is revoked; give the client a new one");
}

bool KeyspaceCredentials::VouchesFor(const Holder& holder) const {
  const auto is_trusted = [this](const std::string& id) { return authorities_.key_ids.count(id); };
  const auto is_revoked = [this](const std::string& serial) { return revoked_.count(serial); };
  return std::any_of(holder.signers.begin(), holder.signers.end(), is_trusted) &&
         std::none_of(holder.serials.begin(), holder.serials.end(), is_revoked);
}

}  // namespace rasputin::server
