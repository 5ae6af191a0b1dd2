// See signature.h.

#include "client/cli/storage/s3/signature.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace rasputin::client::storage {
namespace {

std::string DigestOf(const EVP_MD* kind, absl::string_view bytes) {
  unsigned char digest[EVP_MAX_MD_SIZE];
  unsigned size = 0;
  EVP_Digest(bytes.data(), bytes.size(), digest, &size, kind, nullptr);
  return {reinterpret_cast<const char*>(digest), size};
}

std::string HmacOf(const std::string& key, absl::string_view text) {
  unsigned char digest[EVP_MAX_MD_SIZE];
  unsigned size = 0;
  HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
       reinterpret_cast<const unsigned char*>(text.data()), text.size(), digest, &size);
  return {reinterpret_cast<const char*>(digest), size};
}

}  // namespace

std::string Sha256Hex(absl::string_view bytes) {
  return absl::BytesToHexString(DigestOf(EVP_sha256(), bytes));
}

void AddChecksums(HttpRequest* request) {
  request->headers["x-amz-content-sha256"] = Sha256Hex(request->body);
  if (request->method != "PUT" && request->method != "POST") return;
  // DeleteObjects and buckets with Object Lock demand this one. In FIPS mode there is no MD5.
  const std::string md5 = DigestOf(EVP_md5(), request->body);
  if (!md5.empty()) request->headers["content-md5"] = absl::Base64Escape(md5);
}

void Sign(const Credentials& credentials, const std::string& region, absl::Time now,
          HttpRequest* request) {
  Fields& headers = request->headers;
  const std::string time = absl::FormatTime("%Y%m%dT%H%M%SZ", now, absl::UTCTimeZone());
  headers["x-amz-date"] = time;
  if (!credentials.session_token.empty()) {
    headers["x-amz-security-token"] = credentials.session_token;
  }
  std::string canonical = absl::StrCat(request->method, "\n", EncodePath(request->path), "\n",
                                       EncodeQuery(request->query), "\n");
  std::string names;
  for (const auto& [name, value] : headers) {
    absl::StrAppend(&canonical, name, ":", value, "\n");
    absl::StrAppend(&names, names.empty() ? "" : ";", name);
  }
  absl::StrAppend(&canonical, "\n", names, "\n", headers["x-amz-content-sha256"]);
  const std::string scope = absl::StrCat(time.substr(0, 8), "/", region, "/s3/aws4_request");
  std::string key = "AWS4" + credentials.secret;
  for (const absl::string_view part : absl::StrSplit(scope, '/')) key = HmacOf(key, part);
  const std::string signature = HmacOf(
      key, absl::StrCat("AWS4-HMAC-SHA256\n", time, "\n", scope, "\n", Sha256Hex(canonical)));
  headers["authorization"] =
      absl::StrCat("AWS4-HMAC-SHA256 Credential=", credentials.key_id, "/", scope,
                   ", SignedHeaders=", names, ", Signature=", absl::BytesToHexString(signature));
}

}  // namespace rasputin::client::storage
