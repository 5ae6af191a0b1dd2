// See bucket.h.

#include "client/cli/storage/s3/bucket.h"

#include <algorithm>
#include <initializer_list>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "absl/time/clock.h"
#include "api/text/reason.h"
#include "client/cli/storage/s3/attempts.h"
#include "client/cli/storage/s3/signature.h"

namespace rasputin::client::storage {
namespace {

// The region, the time and the credentials may each be wrong once.
constexpr int kCorrectionsMax = 3;
// Amazon tolerates 15 minutes, and some other servers 5.
constexpr absl::Duration kClockErrorMax = absl::Minutes(2);

bool IsAmong(absl::string_view code, std::initializer_list<absl::string_view> codes) {
  return std::find(codes.begin(), codes.end(), code) != codes.end();
}

bool BlamesCredentials(absl::string_view code) {
  return IsAmong(code, {"ExpiredToken", "InvalidAccessKeyId", "InvalidToken", "InvalidTokenId",
                        "SignatureDoesNotMatch", "TokenRefreshRequired"});
}

// A proxy whose server is away may answer 404, but without a code of S3.
bool MayPass(int status, absl::string_view code) {
  return (status == 404 && code.empty()) || (status >= 500 && status != 501) || status == 408 ||
         status == 409 || status == 429 ||
         IsAmong(code, {"BadDigest", "IncompleteBody", "InternalError", "KMS.ThrottlingException",
                        "OperationAborted", "RequestTimeout", "ServiceUnavailable", "SlowDown",
                        "TemporaryRedirect", "ThrottlingException", "XAmzContentSHA256Mismatch"});
}

absl::StatusCode KindOfRefusal(const BucketRequest& request, int status, absl::string_view code) {
  const bool conditional =
      request.headers.count("if-match") + request.headers.count("if-none-match") > 0;
  if (MayPass(status, code)) return absl::StatusCode::kUnavailable;
  if (code == "NoSuchKey") return absl::StatusCode::kNotFound;
  if (status == 416) return absl::StatusCode::kOutOfRange;
  if (status == 412 && conditional) return absl::StatusCode::kAborted;
  const bool unknown =
      status == 501 || status == 405 || (status == 400 && !BlamesCredentials(code));
  if (unknown && (conditional || request.method == "POST")) return absl::StatusCode::kUnimplemented;
  return absl::StatusCode::kFailedPrecondition;
}

bool SaysBucketIsFull(int status, absl::string_view code) {
  return status == 507 || absl::StrContains(code, "Quota");
}

const char* AdviceFor(int status, absl::string_view code) {
  if (SaysBucketIsFull(status, code)) return "make room in the bucket";
  if (status == 404 && code.empty()) return "check the proxy, the server and AWS_ENDPOINT_URL";
  if (MayPass(status, code)) return "check the server, or try again later";
  if (code == "NoSuchBucket") return "create the bucket, or correct its name";
  if (code == "NoSuchKey") return "check the URL";
  if (code == "RequestTimeTooSkewed") return "set this machine's clock";
  if (code == "InvalidObjectState") return "bring the objects back from their archive class";
  if (BlamesCredentials(code)) {
    return "correct or renew AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN, or "
           "the credentials of the profile";
  }
  if (status == 403 || code == "AccessDenied") {
    return "allow these credentials s3:ListBucket and s3:GetObject, and for a backup also "
           "s3:PutObject and s3:DeleteObject; a bucket that demands encryption needs "
           "RASPUTIN_S3_ENCRYPTION";
  }
  return "check the URL, AWS_ENDPOINT_URL and AWS_REGION";
}

// An answer with the status 200 may still be an error, or hold one for each key of a batch.
const XmlElement* ErrorWithin(const XmlElement& document) {
  if (document.name == "Error") return &document;
  for (const XmlElement& child : document.children) {
    if (child.name == "Error" && child["Code"].text != "NoSuchKey") return &child;
  }
  return nullptr;
}

// Fills the answer's document, unless the body is an object's content.
absl::Status Judge(const BucketRequest& request, BucketAnswer* answer) {
  const int status = answer->status;
  const bool accepted = status / 100 == 2;
  if (accepted && request.method == "GET" && request.result.empty()) return absl::OkStatus();
  answer->document = ParseXml(answer->body);
  if (const XmlElement* error = accepted ? ErrorWithin(answer->document) : &answer->document) {
    const std::string code = (*error)["Code"].text;
    absl::Status refusal(
        KindOfRefusal(request, status, code),
        absl::StrCat("S3 answers ", DescribeError(status, *error), "; ", AdviceFor(status, code)));
    return SaysBucketIsFull(status, code) ? api::Because(api::Reason::kNoRoom, refusal) : refusal;
  }
  // Some servers have nothing to say about a batch without errors.
  if (request.method == "POST" && answer->body.empty()) return absl::OkStatus();
  const bool plausible = request.method == "PUT"
                             ? answer->headers.count("etag") > 0
                             : request.result.empty() || answer->document.name == request.result;
  if (plausible) return absl::OkStatus();
  return absl::UnavailableError("the answer is cut off or not that of S3; check AWS_ENDPOINT_URL");
}

}  // namespace

BucketRequest::BucketRequest(const char* http_method, const char* action,
                             const std::string& subject_key)
    : verb(action), key(subject_key) {
  method = http_method;
  if (method == "PUT") headers.emplace("content-type", "application/octet-stream");
  if (method == "POST") headers.emplace("content-type", "application/xml");
}

Bucket::Bucket(std::string name, Settings settings)
    : name_(std::move(name)),
      settings_(std::move(settings)),
      http_(settings_.ca_bundle()),
      learned_{settings_.region(), absl::ZeroDuration()} {}

std::string Bucket::UrlOf(const std::string& key) const {
  return absl::StrCat("s3://", name_, key.empty() ? "" : "/", absl::StripSuffix(key, "/"));
}

std::string Bucket::server() const {
  const absl::StatusOr<Endpoint> endpoint = settings_.EndpointOf("s3", settings_.region());
  return !endpoint.ok() || endpoint->is_amazon ? "" : endpoint->host + endpoint->path;
}

Bucket::Learned Bucket::learned() {
  const std::lock_guard<std::mutex> guard(mutex_);
  return learned_;
}

absl::StatusOr<HttpAnswer> Bucket::SignAndSend(BucketRequest request, const Learned& used) {
  const absl::StatusOr<Endpoint> endpoint = settings_.EndpointOf("s3", used.region);
  if (!endpoint.ok()) return endpoint.status();
  const absl::StatusOr<Credentials> credentials = credentials_.Get(absl::Now() + used.clock_offset);
  if (!credentials.ok()) return credentials.status();
  // Amazon's certificates do not cover the host of a bucket whose name has dots.
  const bool is_label =
      name_.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") == std::string::npos;
  const std::string style = settings_.OfProfile("s3.addressing_style");
  const bool in_host = style == "virtual" || (style != "path" && endpoint->is_amazon && is_label);
  const std::string host = in_host ? absl::StrCat(name_, ".", endpoint->host) : endpoint->host;
  request.headers["host"] = host;
  request.origin = endpoint->scheme + host;
  request.path = in_host ? endpoint->path : absl::StrCat(endpoint->path, "/", name_);
  if (request.query.empty()) absl::StrAppend(&request.path, "/", request.key);
  if (request.path.empty()) request.path += '/';
  Sign(*credentials, used.region, absl::Now() + used.clock_offset, &request);
  return http_.Send(request);
}

bool Bucket::Learn(const BucketAnswer& refusal, const Learned& used) {
  if (refusal.status < 300 || refusal.status > 403) return false;
  std::string region = FieldOf(refusal.headers, "x-amz-bucket-region");
  if (region.empty()) region = refusal.document["Region"].text;
  const std::lock_guard<std::mutex> guard(mutex_);
  if (IsRegion(region) && region != used.region) {
    learned_.region = region;
    return true;
  }
  absl::Time time;
  if (absl::ParseTime("%a, %d %b %Y %H:%M:%S GMT", FieldOf(refusal.headers, "date"), &time,
                      nullptr) &&
      absl::AbsDuration(time - absl::Now() - used.clock_offset) > kClockErrorMax) {
    learned_.clock_offset = time - absl::Now();
    return true;
  }
  // The process may have been paused after it had signed.
  return refusal.document["Code"].text == "RequestTimeTooSkewed";
}

absl::StatusOr<BucketAnswer> Bucket::SendOnce(BucketRequest request) {
  if (request.method == "PUT")
    request.headers.insert(settings_.encryption().begin(), settings_.encryption().end());
  AddChecksums(&request);
  absl::Status status;
  bool renewed = false;
  for (int corrections = 0; corrections <= kCorrectionsMax; ++corrections) {
    const Learned used = learned();
    absl::StatusOr<HttpAnswer> sent = SignAndSend(request, used);
    status = sent.status();
    if (!sent.ok()) break;
    BucketAnswer answer = {*std::move(sent), {}};
    status = Judge(request, &answer);
    if (status.ok()) return answer;
    if (Learn(answer, used)) continue;
    if (!BlamesCredentials(answer.document["Code"].text) || std::exchange(renewed, true)) break;
    credentials_.NoteRefusal();
  }
  return api::Restated(
      status, status.code(),
      absl::StrCat("cannot ", request.verb, " ", absl::Utf8SafeCEscape(UrlOf(request.key)), ": ",
                   status.message()));
}

absl::StatusOr<BucketAnswer> Bucket::Send(const BucketRequest& request) {
  Attempts attempts;
  while (true) {
    absl::StatusOr<BucketAnswer> answer = SendOnce(request);
    if (!absl::IsUnavailable(answer.status()) || !attempts.AwaitNext()) {
      return answer;
    }
  }
}

}  // namespace rasputin::client::storage
