// See manifest.h.

#include "client/backup/manifest.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"
#include "absl/time/time.h"
#include "client/backup/file.h"
#include "client/versions.h"

namespace rasputin::client::backup {
namespace {

constexpr char kTitle[] = "rasputin-backup";
// This is enough for tens of thousands of collections, dropped ones included.
constexpr uint64_t kBytesMax = 16 << 20;

// Reads the words of a manifest in order. After a mismatch, ok() stays false.
class Words {
 public:
  explicit Words(absl::string_view text) : rest_(text) {}

  std::string Next() {
    const absl::string_view word = rest_.substr(0, rest_.find_first_of(" \n"));
    rest_ = absl::StripLeadingAsciiWhitespace(rest_.substr(word.size()));
    return std::string(word);
  }
  bool Skip(absl::string_view name) {
    return ok_ && absl::ConsumePrefix(&rest_, absl::StrCat(name, " "));
  }
  template <typename... Numbers>
  void Read(absl::string_view name, Numbers*... numbers) {
    ok_ = Skip(name) && (absl::SimpleAtoi(Next(), numbers) && ...);
  }
  bool ok() const { return ok_; }
  bool ended() const { return rest_.empty(); }

 private:
  absl::string_view rest_;
  bool ok_ = true;
};

std::string Line(absl::string_view name, const Extent& extent) {
  return absl::StrCat("  ", name, " ", extent.bytes, " ", extent.records, " ", extent.seed, " ",
                      extent.checksum, "\n");
}

// A backup has the lowest format that knows its records, so that older programs can read it.
uint64_t FormatOf(const SavedCollection& saved) {
  if (saved.rows.needs_format_4 || saved.changes.needs_format_4) return 4;
  const type::v1::CollectionType type = saved.collection.type();
  if (type == type::v1::COLLECTION_TYPE_KV) return 1;
  return type == type::v1::COLLECTION_TYPE_ETCD ? 3 : 2;
}

std::string Encode(const Manifest& manifest) {
  uint64_t format = 1;
  for (const SavedCollection& saved : manifest.collections) {
    format = std::max(format, FormatOf(saved));
  }
  std::string text = absl::StrCat(kTitle, " ", format, "\ncluster ", manifest.cluster_id,
                                  "\nmarks ", manifest.first_mark, " ", manifest.last_mark, "\n");
  for (const std::string& name : manifest.names) absl::StrAppend(&text, "only ", name, "\n");
  for (const SavedCollection& saved : manifest.collections) {
    absl::StrAppend(&text, "collection ", saved.collection.name(), " ",
                    absl::Base64Escape(saved.collection.SerializeAsString()), "\n  versions ",
                    saved.absent_at, " ", saved.version, " ", saved.complete_to, "\n  dropped ",
                    saved.dropped ? 1 : 0, "\n", Line("rows", saved.rows),
                    Line("changes", saved.changes));
  }
  return absl::StrCat(text, "checksum ", Checksum(0, text), "\n");
}

bool Decode(Words words, Manifest* manifest) {
  words.Read("cluster", &manifest->cluster_id);
  words.Read("marks", &manifest->first_mark, &manifest->last_mark);
  while (words.Skip("only")) manifest->names.push_back(words.Next());
  while (words.Skip("collection")) {
    SavedCollection& saved = manifest->collections.emplace_back();
    const std::string name = words.Next();
    std::string encoded;
    if (!absl::Base64Unescape(words.Next(), &encoded) ||
        !saved.collection.ParseFromString(encoded) || saved.collection.name() != name ||
        name != absl::CEscape(name)) {
      return false;
    }
    words.Read("versions", &saved.absent_at, &saved.version, &saved.complete_to);
    uint32_t dropped = 0;
    words.Read("dropped", &dropped);
    saved.dropped = dropped != 0;
    for (const auto& [kind, extent] :
         {std::pair("rows", &saved.rows), std::pair("changes", &saved.changes)}) {
      words.Read(kind, &extent->bytes, &extent->records, &extent->seed, &extent->checksum);
    }
  }
  return words.ok() && words.ended();
}

// Version 0.2.0 began files with this seed.
uint32_t UnnamedSeed(const SavedCollection& saved) {
  return Checksum(0, absl::StrCat(saved.version, "/", saved.collection.id()));
}

absl::Status CheckSeeds(const std::string& path, const Manifest& manifest) {
  for (const SavedCollection& saved : manifest.collections) {
    if (saved.rows.seed == saved.Seed() || saved.rows.seed == UnnamedSeed(saved)) continue;
    return DamageError(path,
                       absl::StrCat("lists files as the collection '", saved.collection.name(),
                                    "' that were saved under another name or type"));
  }
  return absl::OkStatus();
}

absl::StatusOr<std::string> ReadText(const std::string& folder) {
  if (absl::Status there = File(folder).Open(O_RDONLY | O_DIRECTORY); !there.ok()) return there;
  File file(absl::StrCat(folder, "/", kManifestName));
  if (access(file.path().c_str(), F_OK) != 0 && errno == ENOENT) {
    return absl::DataLossError(
        absl::StrCat(absl::Utf8SafeCEscape(folder),
                     " has no file MANIFEST, so it is no backup, or one that was not finished; "
                     "name the folder of a complete backup"));
  }
  if (absl::Status opened = file.Open(O_RDONLY); !opened.ok()) return opened;
  const absl::StatusOr<std::string> bytes = file.Read(kBytesMax);
  if (!bytes.ok()) return bytes.status();
  if (absl::StartsWith(*bytes, "\xff\xfe") || absl::StartsWith(*bytes, "\xfe\xff")) {
    return DamageError(file.path(), "was saved as UTF-16 instead of UTF-8");
  }
  // An editor or a transfer as text may have added these.
  return absl::StrReplaceAll(absl::StripPrefix(*bytes, "\xef\xbb\xbf"), {{"\r\n", "\n"}});
}

}  // namespace

std::string SavedCollection::RowsPath(const std::string& folder) const {
  return absl::StrCat(folder, "/", collection.id(), kRowsSuffix);
}

std::string SavedCollection::ChangesPath(const std::string& folder) const {
  return absl::StrCat(folder, "/", collection.id(), ".changes");
}

uint32_t SavedCollection::Seed() const {
  return Checksum(UnnamedSeed(*this),
                  absl::StrCat("/", collection.name(), "/", static_cast<int>(collection.type())));
}

absl::StatusOr<Manifest> ReadManifest(const std::string& folder) {
  const absl::StatusOr<std::string> text = ReadText(folder);
  if (!text.ok()) return text.status();
  const std::string path = absl::StrCat(folder, "/", kManifestName);
  const absl::string_view body = absl::string_view(*text).substr(0, text->rfind("checksum "));
  Words tail(absl::string_view(*text).substr(body.size()));
  uint32_t checksum = 0;
  tail.Read("checksum", &checksum);
  if (!tail.ok() || checksum != Checksum(0, body)) return DamageError(path, "has a wrong checksum");
  Words words(body);
  uint64_t format = 0;
  words.Read(kTitle, &format);
  if (format > kBackupFormat) {
    return absl::FailedPreconditionError(absl::StrCat("the backup has format ", format,
                                                      ", and this program reads format ",
                                                      kBackupFormat, "; use a newer rasputin"));
  }
  Manifest manifest;
  if (!Decode(words, &manifest)) return DamageError(path, "cannot be understood");
  for (SavedCollection& saved : manifest.collections) saved.rows.needs_format_4 = format >= 4;
  if (absl::Status same = CheckSeeds(path, manifest); !same.ok()) return same;
  return manifest;
}

absl::Status WriteManifest(const std::string& folder, const Manifest& manifest) {
  const std::string text = Encode(manifest);
  if (text.size() > kBytesMax) {
    return absl::FailedPreconditionError(
        "the backup has seen too many collections; begin a new one in another folder");
  }
  File draft(absl::StrCat(folder, "/", kDraftName));
  absl::Status status = draft.Open(O_WRONLY | O_CREAT | O_TRUNC);
  if (status.ok()) status = draft.Write(text);
  if (status.ok()) status = draft.SyncAndClose();
  // The names of new files must be durable before the manifest that lists them.
  if (status.ok()) status = SyncFolder(folder);
  if (!status.ok()) return status;
  const std::string path = absl::StrCat(folder, "/", kManifestName);
  if (rename(draft.path().c_str(), path.c_str()) != 0) return FileError("write", path);
  return SyncFolder(folder);
}

std::string DateOf(uint64_t version) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ",
                          absl::FromUnixMillis(static_cast<int64_t>(MsOfVersion(version))),
                          absl::UTCTimeZone());
}

std::string MarkText(uint64_t version) { return absl::StrCat(version, " (", DateOf(version), ")"); }

}  // namespace rasputin::client::backup
