// See pem.h.

#include "api/identity/pem.h"

#include <glog/logging.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509.h>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "api/identity/openssl_scope.h"
#include "api/text/decoding.h"

namespace rasputin::api {
namespace {

constexpr absl::string_view kBegin = "-----BEGIN ";
constexpr absl::string_view kEnd = "-----END ";
constexpr absl::string_view kDashes = "-----";

struct Block {
  std::string label;
  std::string body;  // It is still in base64.
};

absl::Status Damaged() {
  return absl::InvalidArgumentError(
      "is damaged or cut off; copy it again, with each BEGIN and END on a line of its own");
}

absl::Status Encrypted() {
  return absl::InvalidArgumentError(
      "is encrypted with a passphrase; decrypt it with `openssl pkey -in OLD -out NEW`");
}

// Explains why a file holds no `what`.
absl::Status Lacks(absl::string_view what, absl::string_view bytes) {
  const std::string text = api::DecodeText(bytes).value_or(std::string(bytes));
  const char* hint = "put one there, in PEM (`openssl pkcs12` and `openssl pkcs7` unpack bundles)";
  if (absl::StripAsciiWhitespace(text).empty()) {
    hint = "it is empty, so copy it again";
  } else if (absl::StartsWith(text, "LS0tLS1CRUdJTi")) {  // This is kBegin in base64.
    hint = "it is wrapped in base64, so decode it with `base64 -d`";
  } else if (absl::StrContains(text, "CERTIFICATE REQUEST-----")) {
    hint = "it is a request, which an authority has yet to sign";
  } else if (absl::StrContains(text, kBegin)) {
    hint = "its BEGIN line names something else, so see whether files were mixed up";
  }
  return absl::InvalidArgumentError(absl::StrCat("holds no ", what, "; ", hint));
}

// OpenSSL's own reader silently skips a block that is indented or follows a byte order mark. An
// authority would then be missing from ca.crt.
absl::StatusOr<std::vector<Block>> SplitBlocks(absl::string_view bytes) {
  const absl::StatusOr<std::string> decoded = api::DecodeText(bytes);
  // A bundle in DER begins so. It has no blocks, and saving it as text would destroy it.
  if (!decoded.ok() && absl::StartsWith(bytes, "\x30")) return std::vector<Block>();
  if (!decoded.ok()) return decoded.status();
  // Behind a part in UTF-16, a block in ASCII would pass for a comment in Chinese.
  if (absl::StrContains(bytes, '\0') && absl::StrContains(bytes, kBegin))
    return absl::InvalidArgumentError("has parts in different encodings; save each as UTF-8");
  absl::string_view text = *decoded;
  std::vector<Block> blocks;
  while (true) {
    const absl::string_view before = text.substr(0, text.find(kBegin));
    if (absl::StrContains(before, kEnd)) return Damaged();
    if (before.size() == text.size()) return blocks;
    // A block that somebody has commented out must not count.
    const size_t last = before.find_last_not_of(" \t");
    if (last != before.npos && before[last] != '\n') return Damaged();
    text.remove_prefix(before.size() + kBegin.size());
    const absl::string_view label = text.substr(0, text.find(kDashes));
    const size_t body = label.size() + kDashes.size();
    const size_t end = text.find(kDashes, body);
    const std::string end_line = absl::StrCat(kEnd, label, kDashes);
    if (end == text.npos || !absl::StartsWith(text.substr(end), end_line)) return Damaged();
    blocks.push_back({std::string(label), std::string(text.substr(body, end - body))});
    text.remove_prefix(end + end_line.size());
  }
}

// Reads one object from the beginning of `der`, and advances behind it. It returns null on failure.
template <typename T>
T* TakeDer(T* (*decode)(T**, const unsigned char**, long), absl::string_view* der) {
  const auto* const start = reinterpret_cast<const unsigned char*>(der->data());
  const unsigned char* next = start;
  T* object = decode(nullptr, &next, static_cast<long>(der->size()));
  if (object != nullptr) der->remove_prefix(static_cast<size_t>(next - start));
  return object;
}

// Returns false unless all of `der` consists of certificates.
bool AppendDer(absl::string_view der, std::vector<CertificatePtr>* certificates) {
  do {
    X509* certificate = TakeDer(d2i_X509, &der);
    if (certificate == nullptr) return false;
    certificates->emplace_back(certificate);
  } while (!der.empty());
  return true;
}

KeyPtr KeyOfDer(absl::string_view der) { return KeyPtr(TakeDer(d2i_AutoPrivateKey, &der)); }

std::string TextOf(BIO* memory) {
  char* data = nullptr;
  const long size = BIO_get_mem_data(memory, &data);
  return std::string(data, static_cast<size_t>(size));
}

}  // namespace

void OpenSslDeleter::operator()(X509* certificate) const { X509_free(certificate); }
void OpenSslDeleter::operator()(EVP_PKEY* key) const { EVP_PKEY_free(key); }
void OpenSslDeleter::operator()(X509_CRL* revocations) const { X509_CRL_free(revocations); }

absl::StatusOr<std::vector<CertificatePtr>> ParseCertificates(absl::string_view bytes) {
  const ErrorQueueCleaner cleaner;
  std::vector<CertificatePtr> certificates;
  if (AppendDer(bytes, &certificates)) return certificates;
  if (!certificates.empty()) {
    return absl::InvalidArgumentError(
        "holds other bytes behind a certificate in DER; convert each part with `openssl x509` "
        "before you join them");
  }
  const absl::StatusOr<std::vector<Block>> blocks = SplitBlocks(bytes);
  if (!blocks.ok()) return blocks.status();
  for (const Block& block : *blocks) {
    if (!absl::EndsWith(block.label, "CERTIFICATE")) continue;
    std::string der;
    if (!absl::Base64Unescape(block.body, &der) || !AppendDer(der, &certificates)) return Damaged();
  }
  if (certificates.empty()) return Lacks("certificate", bytes);
  return certificates;
}

absl::StatusOr<KeyPtr> ParseKey(absl::string_view bytes) {
  const ErrorQueueCleaner cleaner;
  if (Own(TakeDer(d2i_X509_SIG, &bytes), X509_SIG_free) != nullptr) return Encrypted();
  KeyPtr key = KeyOfDer(bytes);
  if (key != nullptr) return key;
  const absl::StatusOr<std::vector<Block>> blocks = SplitBlocks(bytes);
  if (!blocks.ok()) return blocks.status();
  for (const Block& block : *blocks) {
    if (!absl::EndsWith(block.label, "PRIVATE KEY") || block.label == "OPENSSH PRIVATE KEY")
      continue;
    if (block.label == "ENCRYPTED PRIVATE KEY" || absl::StrContains(block.body, ",ENCRYPTED")) {
      return Encrypted();
    }
    if (key != nullptr) return absl::InvalidArgumentError("holds several keys; keep only one");
    std::string der;
    if (absl::Base64Unescape(block.body, &der)) key = KeyOfDer(der);
    if (key == nullptr) return Damaged();
  }
  if (key == nullptr) return Lacks("private key", bytes);
  return key;
}

absl::StatusOr<std::vector<RevocationsPtr>> ParseRevocations(absl::string_view bytes) {
  const ErrorQueueCleaner cleaner;
  std::vector<RevocationsPtr> lists;
  const auto append = [&lists](absl::string_view der) {
    lists.emplace_back(TakeDer(d2i_X509_CRL, &der));
    return lists.back() != nullptr && der.empty();
  };
  if (append(bytes)) return lists;
  lists.clear();
  const absl::StatusOr<std::vector<Block>> blocks = SplitBlocks(bytes);
  if (!blocks.ok()) return blocks.status();
  for (const Block& block : *blocks) {
    if (block.label != "X509 CRL") continue;
    std::string der;
    if (!absl::Base64Unescape(block.body, &der) || !append(der)) return Damaged();
  }
  if (lists.empty()) return Lacks("list of revoked certificates", bytes);
  return lists;
}

std::string CertificatePem(const X509* certificate) {
  const auto memory = Own(BIO_new(BIO_s_mem()), BIO_free);
  CHECK(memory != nullptr && PEM_write_bio_X509(memory.get(), certificate) == 1);
  return TextOf(memory.get());
}

std::string CertificatesPem(const std::vector<CertificatePtr>& certificates) {
  std::string pem;
  for (const CertificatePtr& certificate : certificates) pem += CertificatePem(certificate.get());
  return pem;
}

std::string KeyPem(const EVP_PKEY* key) {
  const ErrorQueueCleaner cleaner;
  const auto memory = Own(BIO_new(BIO_s_mem()), BIO_free);
  CHECK(memory != nullptr &&
        PEM_write_bio_PrivateKey(memory.get(), key, nullptr, nullptr, 0, nullptr, nullptr) == 1);
  return TextOf(memory.get());
}

}  // namespace rasputin::api
