// See credentials.h.

#include "client/cli/storage/s3/credentials.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "client/cli/storage/s3/credential_process.h"
#include "client/cli/storage/s3/http.h"
#include "client/cli/storage/s3/settings.h"
#include "client/cli/storage/s3/xml.h"

namespace rasputin::client::storage {
namespace {

constexpr absl::Duration kRereadInterval = absl::Minutes(5);
constexpr absl::Duration kFailedRenewalPause = absl::Seconds(10);

absl::StatusOr<Credentials> Checked(Credentials found, absl::string_view source,
                                    const std::string& expiry = "") {
  const std::string sent = found.key_id + found.session_token;
  if (found.key_id.empty() || found.secret.empty() ||
      !std::all_of(sent.begin(), sent.end(), absl::ascii_isgraph) ||
      (!expiry.empty() && !absl::ParseTime(absl::RFC3339_full, expiry, &found.expiry, nullptr))) {
    return absl::FailedPreconditionError(
        absl::StrCat("the credentials are incomplete or malformed; check ", source));
  }
  return found;
}

absl::StatusOr<Credentials> FromProcess(const std::string& command) {
  const absl::StatusOr<std::string> output = RunCredentialProcess(command);
  if (!output.ok()) return output.status();
  const nlohmann::json object = nlohmann::json::parse(*output, nullptr, false);
  const auto text = [&object](const char* name) {
    const auto found = object.find(name);
    return found != object.end() && found->is_string() ? found->get<std::string>() : "";
  };
  return Checked({text("AccessKeyId"), text("SecretAccessKey"), text("SessionToken")},
                 "the JSON that credential_process prints", text("Expiration"));
}

absl::StatusOr<Credentials> FromWebIdentity(const Settings& settings) {
  const absl::StatusOr<std::string> token =
      ReadSettingsFile(settings.Get("web_identity_token_file"));
  if (!token.ok()) return absl::FailedPreconditionError(token.status().message());
  const absl::StatusOr<Endpoint> endpoint = settings.EndpointOf("sts", settings.region());
  if (!endpoint.ok()) return endpoint.status();
  const std::string session = settings.Get("role_session_name");
  const std::string form =
      EncodeQuery({{"Action", "AssumeRoleWithWebIdentity"},
                   {"Version", "2011-06-15"},
                   {"RoleArn", settings.Get("role_arn")},
                   {"RoleSessionName", session.empty() ? "rasputin" : session},
                   {"WebIdentityToken", std::string(absl::StripAsciiWhitespace(*token))}});
  HttpRequest request;
  request.method = std::string("POST");
  request.origin = endpoint->scheme + endpoint->host;
  request.path = endpoint->path + "/";
  request.body = form;
  const absl::StatusOr<HttpAnswer> answer = Http(settings.ca_bundle()).Send(request);
  if (!answer.ok()) return answer.status();
  const XmlElement root = ParseXml(answer->body);
  if (answer->status != 200) {
    const std::string code = root["Error"]["Code"].text;
    const bool passes = answer->status >= 500 || answer->status == 429 || code == "Throttling" ||
                        code == "IDPCommunicationError";
    return absl::Status(
        passes ? absl::StatusCode::kUnavailable : absl::StatusCode::kFailedPrecondition,
        absl::StrCat("STS answers ", DescribeError(answer->status, root["Error"]),
                     "; check AWS_ROLE_ARN, its trust policy and AWS_WEB_IDENTITY_TOKEN_FILE"));
  }
  const XmlElement& given = root["AssumeRoleWithWebIdentityResult"]["Credentials"];
  return Checked(
      {given["AccessKeyId"].text, given["SecretAccessKey"].text, given["SessionToken"].text},
      "AWS_ENDPOINT_URL_STS", given["Expiration"].text);
}

absl::StatusOr<Credentials> FindCredentials() {
  Credentials found = {Variable("AWS_ACCESS_KEY_ID"), Variable("AWS_SECRET_ACCESS_KEY"),
                       Variable("AWS_SESSION_TOKEN")};
  if (!found.key_id.empty() || !found.secret.empty()) {
    return Checked(found, "AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN");
  }
  const absl::StatusOr<Settings> settings = Settings::Load();
  if (!settings.ok()) return settings.status();
  if (!settings->Get("web_identity_token_file").empty()) return FromWebIdentity(*settings);
  const std::string command = settings->OfProfile("credential_process");
  for (const char* key : {"role_arn", "sso_session", "sso_start_url"}) {
    if (settings->OfProfile(key).empty() || !command.empty()) continue;
    return absl::FailedPreconditionError(
        absl::StrCat("a profile with ", key,
                     " needs AWS's own tool; use another profile with "
                     "`credential_process = aws configure export-credentials --profile NAME`"));
  }
  found = {settings->OfProfile("aws_access_key_id"), settings->OfProfile("aws_secret_access_key"),
           settings->OfProfile("aws_session_token")};
  if (!found.key_id.empty() || !found.secret.empty()) {
    return Checked(found, "the profile's aws_access_key_id and aws_secret_access_key");
  }
  if (!command.empty()) return FromProcess(command);
  return absl::FailedPreconditionError(
      "there are no credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or put them "
      "into ~/.aws/credentials (the role of an instance needs a credential_process)");
}

}  // namespace

absl::StatusOr<Credentials> CredentialCache::Get(absl::Time now) {
  std::unique_lock<std::mutex> renewal(renewal_mutex_, std::try_to_lock);
  std::unique_lock<std::mutex> guard(mutex_);
  if (!renewal.owns_lock()) {
    // A slow source holds up only one thread.
    if (current_ && now < current_->expiry) return *current_;
    guard.unlock();
    renewal.lock();
    guard.lock();
  }
  if (current_ && now < std::min(renew_at_, current_->expiry)) return *current_;
  guard.unlock();
  absl::StatusOr<Credentials> found = FindCredentials();
  guard.lock();
  if (found.ok()) {
    current_ = *found;
    const bool lasts = found->expiry == absl::InfiniteFuture();
    renew_at_ = now + (lasts ? kRereadInterval : (found->expiry - now) / 2);
  }
  if (found.ok() || !current_) return found;
  renew_at_ = now + kFailedRenewalPause;
  if (now < current_->expiry) return *current_;
  return absl::UnavailableError(found.status().message());
}

void CredentialCache::NoteRefusal() {
  const std::lock_guard<std::mutex> guard(mutex_);
  if (current_) current_->expiry = absl::InfinitePast();
}

}  // namespace rasputin::client::storage
