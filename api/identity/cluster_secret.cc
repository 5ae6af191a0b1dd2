// See cluster_secret.h.

#include "api/identity/cluster_secret.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "api/identity/certificate.h"
#include "api/identity/names.h"
#include "api/identity/pem.h"
#include "api/identity/secret_file.h"
#include "api/identity/token.h"
#include "api/text/decoding.h"
#include "api/text/hex.h"

namespace rasputin::api {
namespace {

constexpr size_t kClusterSecretDigits = 2 * Authority::kSecretBytes;
// Two are enough to replace one. The limit keeps a wrong file from taking long.
constexpr size_t kSecretsMax = 8;
constexpr char kOldSecretComment[] = "old";

constexpr int64_t kOwnCertificateDays = 365;
constexpr int64_t kOwnRenewalSeconds = 180 * Validity::kDaySeconds;
static_assert(kOwnRenewalSeconds > kExpiryWarningSeconds);

constexpr char kWhereSecretsComeFrom[] =
    "copy the secret from a node of the cluster, or make one for a new cluster with `rasputin "
    "secret create FILE`";

absl::Status CheckSecretPath(const std::string& path) {
  if (path.empty())
    return absl::InvalidArgumentError("name the file of the secret, as in --secret-file=FILE");
  if (!IsKeyId(absl::AsciiStrToLower(
          absl::StripAsciiWhitespace(path).substr(0, kClusterSecretDigits)))) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(
      "a secret was given in the place of a path; put it into a file and name that file");
}

// Returns why the text is no secret, or "" if it is one.
std::string FaultOfDigits(absl::string_view digits) {
  if (absl::StartsWith(digits, "rsp_")) return "is a token, which belongs into --token-file";
  if (absl::StartsWith(digits, "-----")) return "begins a certificate or a key";
  if (!std::all_of(digits.begin(), digits.end(), absl::ascii_isxdigit)) {
    return "has other characters than hexadecimal digits";
  }
  if (digits.size() == kClusterSecretDigits) return "";
  return absl::StrCat("has ", digits.size(), " digits, but a secret has ", kClusterSecretDigits);
}

}  // namespace

std::string ClusterSecret::NewText() {
  return absl::BytesToHexString(SecureRandomBytes(Authority::kSecretBytes)) + "\n";
}

absl::Status ClusterSecret::Create(const std::string& path) {
  if (absl::Status status = CheckSecretPath(path); !status.ok()) return status;
  return PublishNewFile(path, NewText(), 0640);
}

absl::StatusOr<ClusterSecret> ClusterSecret::Read(const std::string& path) {
  if (absl::Status status = CheckSecretPath(path); !status.ok()) return status;
  const absl::StatusOr<std::string> bytes = ReadSecretFile(path);
  if (bytes.ok()) return Parse(*bytes, path);
  if (absl::IsNotFound(bytes.status())) {
    return absl::NotFoundError(absl::StrCat(path, " does not exist; ", kWhereSecretsComeFrom));
  }
  if (faccessat(AT_FDCWD, path.c_str(), R_OK, AT_EACCESS) != 0 && errno == EACCES) {
    return absl::PermissionDeniedError(bytes.status().message());
  }
  return bytes.status();
}

absl::StatusOr<ClusterSecret> ClusterSecret::Parse(absl::string_view bytes,
                                                   const std::string& name) {
  const auto unusable = [&name](absl::string_view fault) {
    return absl::InvalidArgumentError(absl::StrCat(name, fault, "; ", kWhereSecretsComeFrom));
  };
  const absl::StatusOr<std::string> decoded = api::DecodeText(bytes);
  if (!decoded.ok()) return unusable(" is not text");
  const std::string text = absl::AsciiStrToLower(*decoded);
  ClusterSecret all;
  size_t number = 0;
  for (const absl::string_view line : absl::StrSplit(text, '\n')) {
    ++number;
    const std::pair<absl::string_view, absl::string_view> parts =
        absl::StrSplit(line, absl::MaxSplits('#', 1));
    const std::string digits(absl::StripAsciiWhitespace(parts.first));
    const auto is_same = [&digits](const Secret& other) { return other.digits == digits; };
    if (digits.empty() || std::any_of(all.secrets_.begin(), all.secrets_.end(), is_same)) continue;
    if (const std::string fault = FaultOfDigits(digits); !fault.empty()) {
      return unusable(absl::StrCat(": line ", number, " ", fault));
    }
    if (all.secrets_.size() == kSecretsMax) {
      return unusable(absl::StrCat(" holds more than ", kSecretsMax, " secrets"));
    }
    absl::StatusOr<Authority> authority = Authority::Derive(api::BytesOfHex(digits).value_or(""));
    if (!authority.ok()) return authority.status();
    const bool is_old = absl::StripAsciiWhitespace(parts.second) == kOldSecretComment;
    all.secrets_.push_back({digits, is_old, *std::move(authority)});
  }
  if (all.secrets_.empty()) return unusable(" holds no secret");
  return all;
}

Validity ClusterSecret::OwnValidity(int64_t now_seconds) {
  return {0, now_seconds + kOwnCertificateDays * Validity::kDaySeconds};
}

bool ClusterSecret::IsDue(const CertificateFolder& own, int64_t now_seconds) {
  return own.expires_at_seconds - now_seconds < kOwnRenewalSeconds;
}

std::vector<std::string> ClusterSecret::fingerprints() const {
  std::vector<std::string> all;
  all.reserve(secrets_.size());
  for (const Secret& secret : secrets_) all.push_back(KeyIdOf(secret.authority.certificate()));
  return all;
}

std::string ClusterSecret::authorities_pem() const {
  std::string pem;
  for (const Secret& secret : secrets_) pem += secret.authority.certificate_pem();
  return pem;
}

absl::StatusOr<CertificateFolder> ClusterSecret::Issue(Identity holder, Validity validity) const {
  holder.cluster = signer().cluster();
  absl::StatusOr<IssuedCertificate> issued = signer().Issue(holder, validity);
  if (!issued.ok()) return issued.status();
  const absl::StatusOr<std::vector<CertificatePtr>> chain =
      ParseCertificates(issued->certificate_pem);
  if (!chain.ok()) return chain.status();
  absl::StatusOr<Identity> identity = IdentityOf(chain->front().get());
  if (!identity.ok()) return identity.status();
  CertificateFolder folder;
  folder.authorities_pem = authorities_pem();
  folder.chain_pem = std::move(issued->certificate_pem);
  folder.key_pem = std::move(issued->key_pem);
  folder.identity = *std::move(identity);
  folder.expires_at_seconds = validity.until_seconds;
  return folder;
}

absl::StatusOr<std::string> ClusterSecret::TextAfter(Step step) const {
  const auto out_of_turn = [](absl::string_view state, absl::string_view due) {
    return absl::FailedPreconditionError(
        absl::StrCat(state, "; first run `rasputin secret rotate ", due, "`"));
  };
  const std::string& first = secrets_.front().digits;
  if (secrets_.size() > 2) {
    return absl::FailedPreconditionError(
        "the file holds more than two secrets; remove the lines of those that no node signs with");
  }
  if (secrets_.size() == 1) {
    if (step == Step::kAdd) return absl::StrCat(first, "\n", NewText());
    return absl::FailedPreconditionError(
        "the file holds one secret, so no change is under way; one begins with `rasputin secret "
        "rotate add`");
  }
  const Secret& second = secrets_.back();
  if (second.is_old) {
    if (step == Step::kAdd) return out_of_turn("the file still holds the old secret", "finish");
    return step == Step::kFinish ? first + "\n" : "";
  }
  if (step == Step::kFinish) return out_of_turn("the old secret still signs", "switch");
  if (step == Step::kAdd) return "";
  return absl::StrCat(second.digits, "\n", first, " # ", kOldSecretComment, "\n");
}

}  // namespace rasputin::api
