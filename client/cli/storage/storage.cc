// See storage.h.

#include "client/cli/storage/storage.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "client/cli/storage/bucket_folder.h"
#include "client/cli/storage/folder.h"

namespace rasputin::client::storage {
namespace {

// A key has at most 1,024 bytes, and the names of children and files need some of them.
constexpr size_t kPrefixBytesMax = 800;

absl::Status MalformedPlace(absl::string_view fault) {
  return absl::InvalidArgumentError(absl::StrCat(fault, "; name a folder or s3://BUCKET/PREFIX"));
}

bool IsBucketName(const std::string& name) {
  return !name.empty() && name.size() <= 255 && absl::ascii_isalnum(name[0]) &&
         std::all_of(name.begin(), name.end(), [](char letter) {
           return absl::ascii_isalnum(letter) || absl::StrContains("-._", letter);
         });
}

absl::StatusOr<std::unique_ptr<Storage>> OpenBucket(absl::string_view path) {
  std::pair<std::string, std::string> parts = absl::StrSplit(path, absl::MaxSplits('/', 1));
  auto& [bucket, prefix] = parts;
  // The text is not shown, because it may hold a password.
  if (!IsBucketName(bucket)) {
    return MalformedPlace(
        "the URL does not begin with a bucket's name (a server belongs into AWS_ENDPOINT_URL)");
  }
  if (prefix.size() > kPrefixBytesMax) {
    return MalformedPlace(absl::StrCat("the prefix has ", prefix.size(),
                                       " bytes, and the limit is ", kPrefixBytesMax));
  }
  if (!prefix.empty()) prefix += '/';
  // Servers and proxies disagree about what such keys mean.
  const std::string rooted = "/" + prefix;
  if (absl::StrContains(rooted, "//") || absl::StrContains(rooted, "/./") ||
      absl::StrContains(rooted, "/../") || absl::StrContains(prefix, '\\') ||
      std::any_of(prefix.begin(), prefix.end(), absl::ascii_iscntrl)) {
    return MalformedPlace(absl::StrCat(
        "the prefix '", absl::Utf8SafeCEscape(prefix),
        "' has a backslash, a control character, or a part that is empty, '.' or '..'"));
  }
  absl::StatusOr<Settings> settings = Settings::Load();
  if (!settings.ok()) return settings.status();
  return std::make_unique<BucketFolder>(std::make_shared<Bucket>(bucket, *std::move(settings)),
                                        prefix);
}

}  // namespace

absl::StatusOr<std::unique_ptr<Storage>> Open(const std::string& location) {
  if (location.empty()) return MalformedPlace("the place of the backup is empty");
  std::string path = location;
  while (path.size() > 1 && path.back() == '/') path.pop_back();
  const absl::string_view scheme = "s3://";
  if (absl::StartsWithIgnoreCase(location, scheme)) {
    return OpenBucket(absl::ClippedSubstr(path, scheme.size()));
  }
  const size_t colon = location.find("://");
  if ((colon != std::string::npos && colon < location.find('/')) ||
      absl::StartsWithIgnoreCase(location, "s3:/")) {
    return MalformedPlace("the URL does not begin with s3://");
  }
  return std::make_unique<Folder>(path);
}

}  // namespace rasputin::client::storage
