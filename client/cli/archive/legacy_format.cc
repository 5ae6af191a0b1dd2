// See legacy_format.h.

#include "client/cli/archive/legacy_format.h"

#include <algorithm>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "api/wire/big_endian.h"

namespace rasputin::client::backup {
namespace {

using archive::v1::Extent;

constexpr uint64_t kHeadBytes = 8;
constexpr uint64_t kBlockBytesMax = 40 << 20;
// A followed backup has many small blocks, which must not cost a request each.
constexpr uint64_t kReadBytesMin = 4 << 20;

void ReadExtent(absl::string_view kind, Words* words, Extent* extent) {
  uint64_t bytes = 0, records = 0;
  uint32_t seed = 0, checksum = 0;
  words->Read(kind, &bytes, &records, &seed, &checksum);
  extent->set_bytes(bytes);
  extent->set_records(records);
  extent->set_seed(seed);
  extent->set_checksum(checksum);
}

bool ReadSavedCollection(Words* words, SavedCollection* saved) {
  const std::string name = words->Next();
  std::string encoded;
  if (!absl::Base64Unescape(words->Next(), &encoded) ||
      !saved->mutable_collection()->ParseFromString(encoded) ||
      saved->collection().name() != name || name != absl::CEscape(name)) {
    return false;
  }
  uint64_t absent_at = 0, version = 0, complete_to = 0, dropped = 0;
  words->Read("versions", &absent_at, &version, &complete_to);
  words->Read("dropped", &dropped);
  saved->set_absent_at(absent_at);
  saved->set_version(version);
  saved->set_complete_to(complete_to);
  saved->set_dropped(dropped != 0);
  saved->mutable_legacy()->set_complete_to(complete_to);
  ReadExtent("rows", words, saved->mutable_legacy()->mutable_rows());
  ReadExtent("changes", words, saved->mutable_legacy()->mutable_changes());
  return words->ok();
}

bool HasItsSeed(const SavedCollection& saved) {
  const type::v1::Collection& collection = saved.collection();
  // Version 0.2.0 began its files with this seed.
  const uint32_t unnamed = Checksum(0, absl::StrCat(saved.version(), "/", collection.id()));
  const uint32_t named = Checksum(
      unnamed, absl::StrCat("/", collection.name(), "/", static_cast<int>(collection.type())));
  return saved.legacy().rows().seed() == named || saved.legacy().rows().seed() == unnamed;
}

class BlockReader {
 public:
  BlockReader(Archive* archive, std::string name, const Extent& extent)
      : archive_(archive),
        name_(std::move(name)),
        path_(archive->PathOf(name_)),
        extent_(extent),
        checksum_(extent.seed()) {}

  absl::Status Read(uint64_t to, const TakeRecord& take, bool shows_dump = false) {
    uint64_t records = 0;
    bool passed = false;
    const TakeRecord count = [&](Record* record) {
      ++records;
      passed |= record->version() > to && !(IsDump(*record) && shows_dump);
      return passed ? absl::OkStatus() : take(record);
    };
    while (block_start_ < extent_.bytes()) {
      const absl::StatusOr<absl::string_view> body = NextBlock();
      if (!body.ok()) return body.status();
      absl::Status status = DecodeRecords(*body, UINT64_MAX, path_, count);
      if (!status.ok() || passed) return status;
    }
    if (block_start_ == extent_.bytes() && records == extent_.records() &&
        checksum_ == extent_.checksum()) {
      return absl::OkStatus();
    }
    return DamageError(path_, "is not the one that the manifest describes");
  }

 private:
  absl::Status Damage(absl::string_view fault) const {
    return DamageError(path_, absl::StrCat(fault, " in the block at byte ", block_start_));
  }

  // Returns the first bytes of the present block, which are valid until the next call.
  absl::StatusOr<absl::string_view> Peek(uint64_t bytes) {
    if (block_start_ + bytes > buffer_start_ + buffer_.size()) {
      auto read = archive_->ReadBytes(name_, block_start_, std::max(bytes, kReadBytesMin));
      if (absl::IsNotFound(read.status())) return DamageError(path_, "is missing");
      if (!read.ok()) return read.status();
      buffer_ = *std::move(read);
      buffer_start_ = block_start_;
      if (buffer_.size() < bytes) return Damage("ends too early");
    }
    return absl::string_view(buffer_).substr(block_start_ - buffer_start_, bytes);
  }

  absl::StatusOr<absl::string_view> NextBlock() {
    absl::StatusOr<absl::string_view> block = Peek(kHeadBytes);
    if (!block.ok()) return block;
    const uint64_t bytes = api::ReadBigEndian(block->substr(0, 4));
    if (bytes == 0 || bytes > kBlockBytesMax) return Damage("has a wrong length");
    block = Peek(kHeadBytes + bytes);
    if (!block.ok()) return block;
    checksum_ = Checksum(checksum_, block->substr(kHeadBytes));
    if (checksum_ != api::ReadBigEndian(block->substr(4, 4))) return Damage("has a wrong checksum");
    block_start_ += block->size();
    return block->substr(kHeadBytes);
  }

  Archive* const archive_;
  const std::string name_;
  const std::string path_;
  const Extent& extent_;
  uint32_t checksum_;
  uint64_t block_start_ = 0;
  uint64_t buffer_start_ = 0;
  std::string buffer_;
};

}  // namespace

absl::StatusOr<Manifest> DecodeLegacyManifest(Words words, const std::string& path) {
  uint64_t cluster_id = 0, first_checkpoint = 0, last_checkpoint = 0;
  words.Read("cluster", &cluster_id);
  words.Read("marks", &first_checkpoint, &last_checkpoint);
  Manifest manifest;
  manifest.set_cluster_id(cluster_id);
  manifest.set_first_mark(first_checkpoint);
  manifest.set_last_mark(last_checkpoint);
  Base& base = *manifest.add_bases();
  base.set_version(first_checkpoint);
  base.set_usable_from(first_checkpoint);
  while (words.Skip("only")) manifest.add_names(words.Next());
  while (words.Skip("collection")) {
    SavedCollection& saved = *manifest.add_collections();
    saved.set_number(manifest.next_number());
    manifest.set_next_number(saved.number() + 1);
    if (!ReadSavedCollection(&words, &saved)) return DamageError(path, "cannot be understood");
    if (!HasItsSeed(saved)) {
      return DamageError(path,
                         absl::StrCat("lists files as the collection '", saved.collection().name(),
                                      "' that were saved under another name or type"));
    }
    base.set_records(base.records() + saved.legacy().rows().records() +
                     saved.legacy().changes().records());
    base.set_bytes(base.bytes() + saved.legacy().rows().bytes());
  }
  if (!words.ok() || !words.ended()) return DamageError(path, "cannot be understood");
  return manifest;
}

absl::Status ReadLegacyFiles(Archive* archive, const SavedCollection& saved, uint64_t at,
                             const TakeRecord& take) {
  const std::string id = absl::StrCat(saved.collection().id());
  absl::Status status =
      BlockReader(archive, id + ".rows", saved.legacy().rows()).Read(UINT64_MAX, take);
  if (!status.ok() || at == saved.version()) return status;
  uint64_t reached = 0;
  status = BlockReader(archive, id + ".changes", saved.legacy().changes())
               .Read(
                   std::min(at, saved.legacy().complete_to()),
                   [&](Record* record) {
                     reached = record->version();
                     return take(record);
                   },
                   /*shows_dump=*/at < saved.legacy().complete_to());
  return reached == 0 ? status : WithLastGoodCheckpoint(status, reached - 1);
}

}  // namespace rasputin::client::backup
