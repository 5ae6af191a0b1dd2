// See settings.h.

#include "client/cli/storage/s3/settings.h"

#include <fcntl.h>
#include <pwd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <initializer_list>
#include <system_error>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"

namespace rasputin::client::storage {
namespace {

constexpr size_t kSettingsBytesMax = size_t{4} << 20;

using Sections = std::map<std::string, Fields>;

std::string FirstOf(std::initializer_list<std::string> choices) {
  for (const std::string& choice : choices) {
    if (!choice.empty()) return choice;
  }
  return "";
}

bool HasOnlyAlphanumericsAnd(absl::string_view others, absl::string_view text) {
  return std::all_of(text.begin(), text.end(), [others](char letter) {
    return absl::ascii_isalnum(letter) || absl::StrContains(others, letter);
  });
}

std::string ExpandHome(const std::string& path) {
  if (!absl::StartsWith(path, "~/")) return path;
  std::string home = Variable("HOME");
  passwd user = {};
  passwd* found = nullptr;
  char buffer[4096];
  if (home.empty()) getpwuid_r(getuid(), &user, buffer, sizeof(buffer), &found);
  if (found != nullptr) home = found->pw_dir;
  return home + path.substr(1);
}

Sections ParseSections(absl::string_view text) {
  Sections sections;
  std::string section;
  std::string parent;  // A key without a value owns the lines that are indented further.
  size_t parent_indent = 0;
  for (absl::string_view line : absl::StrSplit(absl::StripPrefix(text, "\xEF\xBB\xBF"), '\n')) {
    const size_t indent = line.find_first_not_of(" \t");
    line = absl::StripAsciiWhitespace(line);
    if (line.empty() || line[0] == '#' || line[0] == ';') continue;
    if (line[0] == '[' || indent <= parent_indent) parent.clear();
    if (line[0] == '[') {
      section = absl::StrReplaceAll(line.substr(1, line.find(']') - 1), {{"\"", ""}, {"'", ""}});
      absl::RemoveExtraAsciiWhitespace(&section);
      sections.try_emplace(section);
      continue;
    }
    const std::pair<absl::string_view, absl::string_view> parts =
        absl::StrSplit(line, absl::MaxSplits(absl::ByAnyChar("=:"), 1));
    const std::string key = absl::AsciiStrToLower(absl::StripAsciiWhitespace(parts.first));
    absl::string_view value = parts.second;
    if (key != "credential_process") {
      for (const char* comment : {" #", " ;", "\t#", "\t;"}) {
        value = value.substr(0, value.find(comment));
      }
    }
    value = absl::StripAsciiWhitespace(value);
    if (value.empty() && parent.empty()) {
      parent = key + ".";
      parent_indent = indent;
    } else {
      sections[section][parent + key] = std::string(value);
    }
  }
  return sections;
}

absl::StatusOr<Sections> LoadSections(const std::string& variable, const std::string& usual) {
  const std::string named = Variable(variable);
  // A service often has no home that it may enter.
  if (named.empty() && access(ExpandHome(usual).c_str(), F_OK) != 0) return Sections();
  const absl::StatusOr<std::string> text = ReadSettingsFile(FirstOf({named, usual}));
  if (text.ok()) return ParseSections(*text);
  if (absl::IsNotFound(text.status())) return Sections();
  return text.status();
}

absl::StatusOr<Fields> EncryptionHeaders() {
  const std::string key = Variable("RASPUTIN_S3_KMS_KEY_ID");
  const std::string kind = absl::AsciiStrToLower(
      FirstOf({Variable("RASPUTIN_S3_ENCRYPTION"), key.empty() ? "" : "aws:kms"}));
  if (kind.empty()) return Fields();
  const bool of_kms = kind == "aws:kms" || kind == "aws:kms:dsse";
  if (of_kms ? !HasOnlyAlphanumericsAnd("-_:/.", key) : kind != "aes256" || !key.empty()) {
    return absl::FailedPreconditionError(
        "set RASPUTIN_S3_ENCRYPTION to AES256, aws:kms or aws:kms:dsse; only the last two take the "
        "id, alias or ARN of a key in RASPUTIN_S3_KMS_KEY_ID");
  }
  Fields headers = {{"x-amz-server-side-encryption", of_kms ? kind : "AES256"}};
  if (!key.empty()) headers.emplace("x-amz-server-side-encryption-aws-kms-key-id", key);
  return headers;
}

}  // namespace

std::string Variable(const std::string& name) {
  const char* value = getenv(name.c_str());
  // A secret that was made from a file often ends with a line break.
  return value == nullptr ? "" : std::string(absl::StripAsciiWhitespace(value));
}

absl::StatusOr<std::string> ReadSettingsFile(const std::string& path) {
  const auto failure = [&path](int error) {
    return absl::Status(
        error == ENOENT ? absl::StatusCode::kNotFound : absl::StatusCode::kFailedPrecondition,
        absl::StrCat(absl::Utf8SafeCEscape(path), ": ", std::generic_category().message(error),
                     "; check the path and its permissions"));
  };
  const int descriptor = open(ExpandHome(path).c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  if (descriptor < 0) return failure(errno);
  const absl::Cleanup closer = [descriptor] { close(descriptor); };
  std::string text;
  while (text.size() <= kSettingsBytesMax) {
    char buffer[4096];
    const ssize_t got = read(descriptor, buffer, sizeof(buffer));
    if (got == 0) return text;
    if (got < 0 && errno != EINTR) return failure(errno);
    if (got > 0) text.append(buffer, static_cast<size_t>(got));
  }
  return failure(EFBIG);
}

bool IsRegion(const std::string& text) {
  return !text.empty() && text.size() < 64 && HasOnlyAlphanumericsAnd("-_", text);
}

absl::StatusOr<Settings> Settings::Load() {
  absl::StatusOr<Sections> config = LoadSections("AWS_CONFIG_FILE", "~/.aws/config");
  if (!config.ok()) return config.status();
  absl::StatusOr<Sections> keys = LoadSections("AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials");
  if (!keys.ok()) return keys.status();
  const std::string name =
      FirstOf({Variable("AWS_PROFILE"), Variable("AWS_DEFAULT_PROFILE"), "default"});
  if (name != "default" && keys->count(name) + config->count("profile " + name) == 0) {
    return absl::FailedPreconditionError(
        absl::StrCat("there is no profile '", absl::Utf8SafeCEscape(name),
                     "'; correct AWS_PROFILE, or add the profile to ~/.aws/credentials"));
  }
  absl::StatusOr<Fields> encryption = EncryptionHeaders();
  if (!encryption.ok()) return encryption.status();
  Settings settings;
  settings.encryption_ = *std::move(encryption);
  settings.profile_ = (*keys)[name];
  settings.profile_.merge((*config)["profile " + name]);
  if (name == "default") settings.profile_.merge((*config)[name]);
  if (const std::string services = settings.OfProfile("services"); !services.empty()) {
    if (config->count("services " + services) == 0) {
      return absl::FailedPreconditionError(absl::StrCat("the profile needs the section [services ",
                                                        absl::Utf8SafeCEscape(services),
                                                        "]; add it to ~/.aws/config"));
    }
    settings.profile_.merge((*config)["services " + services]);
  }
  if (IsRegion(settings.region())) return settings;
  return absl::FailedPreconditionError(
      absl::StrCat("'", absl::Utf8SafeCEscape(settings.region()),
                   "' is no region; set AWS_REGION to one like eu-west-1"));
}

std::string Settings::Get(const std::string& key) const {
  return FirstOf({Variable("AWS_" + absl::AsciiStrToUpper(key)), OfProfile(key)});
}

std::string Settings::region() const {
  return FirstOf(
      {Variable("AWS_REGION"), Variable("AWS_DEFAULT_REGION"), OfProfile("region"), "us-east-1"});
}

std::string Settings::ca_bundle() const {
  return ExpandHome(FirstOf({Get("ca_bundle"), Variable("SSL_CERT_FILE")}));
}

absl::StatusOr<Endpoint> Settings::EndpointOf(const std::string& service,
                                              const std::string& region) const {
  const std::string url = FirstOf(
      {Variable("AWS_ENDPOINT_URL_" + absl::AsciiStrToUpper(service)), Variable("AWS_ENDPOINT_URL"),
       OfProfile(service + ".endpoint_url"), OfProfile("endpoint_url")});
  if (url.empty()) {
    const char* country = absl::StartsWith(region, "cn-") ? ".cn" : "";
    return Endpoint{"https://", absl::StrCat(service, ".", region, ".amazonaws.com", country), "",
                    true};
  }
  for (const auto& [scheme, port] : {std::pair{"https://", ":443"}, {"http://", ":80"}}) {
    absl::string_view rest = url;
    if (!absl::ConsumePrefix(&rest, scheme)) continue;
    rest = rest.substr(0, rest.find_last_not_of('/') + 1);
    const absl::string_view host = rest.substr(0, rest.find('/'));
    if (host.empty() || !HasOnlyAlphanumericsAnd("-._~:[]/", rest)) break;
    return Endpoint{scheme, std::string(absl::StripSuffix(host, port)),
                    std::string(rest.substr(host.size())), false};
  }
  // The text is not shown, because it may hold a password.
  return absl::FailedPreconditionError(
      "the endpoint is malformed; set AWS_ENDPOINT_URL to https://HOST[:PORT] or "
      "http://HOST[:PORT]");
}

}  // namespace rasputin::client::storage
