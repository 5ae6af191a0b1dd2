// See manifest.h.

#include "client/cli/archive/manifest.h"

#include <optional>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"
#include "absl/time/time.h"
#include "client/cli/archive/legacy_format.h"
#include "client/cli/archive/record.h"
#include "client/cli/archive/words.h"
#include "client/versions.h"
#include "glog/logging.h"

namespace rasputin::client::backup {
namespace {

constexpr char kTitle[] = "rasputin-backup";
constexpr char kByteOrderMark[] = "\xef\xbb\xbf";
constexpr uint64_t kFirstFormatWithCommits = 6;

// `words` stands behind the title of `text`.
absl::StatusOr<Manifest> DecodeBody(absl::string_view text, Words words, Codec* codec,
                                    const std::string& path, std::string* serialized) {
  uint64_t repeated = 0;  // The body has these numbers too.
  words.Read("cluster", &repeated);
  words.Read("marks", &repeated, &repeated);
  if (!words.Skip("key")) return DamageError(path, "cannot be understood");
  if (absl::Status fits = codec->Adopt(words.Next()); !fits.ok()) return fits;
  std::optional<std::string> content;
  if (std::string bytes; words.Skip("body") && absl::Base64Unescape(words.Next(), &bytes)) {
    content = codec->Decode(text.substr(0, text.find("body ")), std::move(bytes));
  }
  Manifest manifest;
  if (!content.has_value() || !words.ended() || !manifest.ParseFromString(*content) ||
      manifest.bases().empty()) {
    return DamageError(path, "was changed");
  }
  *serialized = *std::move(content);
  return manifest;
}

}  // namespace

absl::StatusOr<std::string> SerializeManifest(const Manifest& manifest) {
  std::string content = manifest.SerializeAsString();
  if (content.size() <= kContentBytesMax / 4 * 3) return content;  // Base64 adds a third.
  return absl::FailedPreconditionError(
      "the backup has too many collections; divide them among several backups with --collection");
}

std::string EncodeManifest(const std::string& content, const Codec& codec) {
  Manifest manifest;
  CHECK(manifest.ParseFromString(content));
  std::string text = absl::StrCat(kTitle, " ", kBackupFormat, "\ncluster ", manifest.cluster_id(),
                                  "\nmarks ", manifest.first_mark(), " ", manifest.last_mark(),
                                  "\nkey ", codec.Fingerprint(), "\n");
  absl::StrAppend(&text, "body ", absl::Base64Escape(codec.Encode(text, content)), "\n");
  return absl::StrCat(text, "checksum ", Checksum(0, text), "\n");
}

absl::Status CheckFormat(uint64_t format) {
  if (format <= kBackupFormat) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat("the backup has format ", format,
                                                    ", and this program reads format ",
                                                    kBackupFormat, "; use a newer rasputin"));
}

bool HasEarlierFormat(absl::string_view bytes) {
  uint64_t format = 0;
  Words(absl::StripPrefix(bytes, kByteOrderMark)).Read(kTitle, &format);
  return format < kFirstFormatWithCommits;
}

absl::StatusOr<Manifest> DecodeManifest(absl::string_view bytes, Codec* codec,
                                        const std::string& path, std::string* content) {
  if (absl::StartsWith(bytes, "\xff\xfe") || absl::StartsWith(bytes, "\xfe\xff")) {
    return DamageError(path, "was saved as UTF-16 instead of UTF-8");
  }
  // An editor or a transfer as text may have added these.
  const std::string text =
      absl::StrReplaceAll(absl::StripPrefix(bytes, kByteOrderMark), {{"\r\n", "\n"}});
  const absl::string_view lines = absl::string_view(text).substr(0, text.rfind("checksum "));
  Words tail(absl::string_view(text).substr(lines.size()));
  uint32_t checksum = 0;
  tail.Read("checksum", &checksum);
  if (!tail.ok() || checksum != Checksum(0, lines))
    return DamageError(path, "has a wrong checksum");
  Words words(lines);
  uint64_t format = 0;
  words.Read(kTitle, &format);
  if (absl::Status known = CheckFormat(format); !known.ok()) return known;
  if (format > kLegacyFormatMax) return DecodeBody(lines, words, codec, path, content);
  if (absl::Status fits = codec->Adopt(Codec().Fingerprint()); !fits.ok()) return fits;
  return DecodeLegacyManifest(words, path);
}

std::string DateOf(uint64_t version) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ",
                          absl::FromUnixMillis(static_cast<int64_t>(MsOfVersion(version))),
                          absl::UTCTimeZone());
}

std::string CheckpointText(uint64_t version) {
  return absl::StrCat(version, " (", DateOf(version), ")");
}

}  // namespace rasputin::client::backup
