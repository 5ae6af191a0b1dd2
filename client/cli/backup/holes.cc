// See holes.h.

#include "client/cli/backup/holes.h"

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/wire/big_endian.h"
#include "client/cli/backup/item_copier.h"
#include "rasputin/log/v1/log.pb.h"

namespace rasputin::client::backup {
namespace {

// The position has two bytes of the partition, this word, and the first missing offset in decimal.
constexpr char kHoleWord[] = "hole";
constexpr size_t kHoleWordAt = 2;

// Returns the offset to which the record of a log trims its partition, or 0.
uint64_t OldestOffsetIn(const Record& record) {
  log::v1::Event event;
  return event.ParseFromString(record.value()) ? event.oldest_offset() : 0;
}

}  // namespace

Record RecordOfHole(const Hole& hole, uint64_t version) {
  log::v1::Event trim;
  trim.set_partition(hole.partition());
  if (hole.end_offset() != 0) trim.set_oldest_offset(hole.end_offset());
  Record record = MakeRecord(hole.name(), version, trim);
  record.set_deleted(hole.end_offset() == 0);
  record.set_position(
      absl::StrCat(api::BigEndian(hole.partition(), kHoleWordAt), kHoleWord, hole.first_offset()));
  return record;
}

bool IsHole(const Record& record) {
  return absl::StartsWith(absl::ClippedSubstr(record.position(), kHoleWordAt), kHoleWord);
}

Holes::Holes(const SavedCollection& saved) : type_(saved.collection().type()) {
  for (const Hole& hole : saved.holes()) holes_[{hole.name(), hole.partition()}] = hole;
}

void Holes::Add(const Record& record) {
  const bool is_log = type_ == type::v1::COLLECTION_TYPE_LOG;
  if (!is_log && type_ != type::v1::COLLECTION_TYPE_OBJECT) return;
  if (holes_.empty() && !IsHole(record)) return;
  const std::pair<std::string, uint32_t> item(record.key(), is_log ? PartitionOf(record) : 0);
  const auto found = holes_.find(item);
  if (!IsHole(record)) {
    if (found != holes_.end() && (!is_log || OldestOffsetIn(record) >= found->second.end_offset()))
      holes_.erase(found);
    return;
  }
  const bool is_first = found == holes_.end();
  Hole& hole = holes_[item];
  hole.set_name(item.first);
  hole.set_partition(item.second);
  hole.set_end_offset(OldestOffsetIn(record));
  const std::string digits = record.position().substr(kHoleWordAt + sizeof(kHoleWord) - 1);
  if (uint64_t first = 0; is_first && absl::SimpleAtoi(digits, &first))
    hole.set_first_offset(first);
}

std::vector<Hole> Holes::List() const {
  std::vector<Hole> all;
  all.reserve(holes_.size());
  for (const auto& [item, hole] : holes_) all.push_back(hole);
  return all;
}

std::string HoleText(const std::string& collection, const Hole& hole) {
  const std::string item =
      absl::StrCat("'", absl::CEscape(hole.name()), "' in '", collection, "' lacks ");
  if (hole.end_offset() == 0) return absl::StrCat("the object ", item, "some of its bytes");
  return absl::StrCat("partition ", hole.partition(), " of the stream ", item,
                      "records between the offsets ", hole.first_offset(), " and ",
                      hole.end_offset() - 1);
}

std::string UnrestoredHoleText(const std::string& collection, const Hole& hole) {
  return absl::StrCat(HoleText(collection, hole), " in this backup, so ",
                      hole.end_offset() == 0 ? "it is NOT RESTORED"
                                             : absl::StrCat("its records before offset ",
                                                            hole.end_offset(), " are NOT RESTORED"),
                      "; a backup from before that loss may have more");
}

absl::Status CheckNoHoles(const Manifest& manifest) {
  for (const SavedCollection& saved : manifest.collections()) {
    if (HasEnded(saved) || saved.holes().empty()) continue;
    return absl::DataLossError(absl::StrCat(
        "the backup is incomplete, because the collection '", saved.collection().name(),
        "' has broken items, which `rasputin verify-backup` names; delete such an object or put it "
        "again, and trim such a log past its gap"));
  }
  return absl::OkStatus();
}

absl::Status CheckNoneDamaged(const Manifest& manifest) {
  for (const archive::v1::Closure& closure : manifest.closures()) {
    if (!closure.damaged() || closure.until() != 0) continue;
    return absl::DataLossError(
        absl::StrCat("the backup is incomplete, because the collection '", closure.name(),
                     "' is damaged; keep the older backups, and see `rasputin doctor`"));
  }
  return absl::OkStatus();
}

absl::Status CheckWhole(const Manifest& manifest) {
  const absl::Status none = CheckNoneDamaged(manifest);
  return none.ok() ? CheckNoHoles(manifest) : none;
}

}  // namespace rasputin::client::backup
