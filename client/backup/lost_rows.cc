// See lost_rows.h. The READMEs of kv/log, kv/object and kv/timeseries give the bytes of the keys.

#include "client/backup/lost_rows.h"

#include <algorithm>
#include <iterator>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "api/timeseries/series.h"
#include "client/backup/item_copier.h"
#include "client/backup/sample_journal.h"
#include "client/route/full_key.h"
#include "client/versions.h"

namespace rasputin::client::backup {
namespace {

constexpr char kElsewhere[] = "; restore the collection beside this one with --into to get ";

std::string KeyOfItem(const std::string& name) {
  return absl::StrReplaceAll(name, {{{"\0", 1}, {"\0\xff", 2}}}) + std::string("\0\1", 2);
}

// Numbers in keys are big-endian, as collection ids are.
std::string KeyOfOffset(const Record& record, uint64_t offset) {
  return absl::StrCat(KeyOfItem(record.key()), record.position().substr(0, 2), KeyPrefix(offset));
}

}  // namespace

LostRows::LostRows(const ClientOptions& cluster, type::v1::Collection collection,
                   const std::vector<LostRange>& ranges)
    : collection_(std::move(collection)), log_(cluster), objects_(cluster) {
  for (const LostRange& lost : ranges) {
    spans_[lost.range().start_key()] = lost.range().end_key();
    lost_at_ = std::min(lost_at_, lost.version());
  }
}

bool LostRows::Touches(absl::string_view first, absl::string_view last) const {
  const auto behind = spans_.upper_bound(FullKey(collection_.id(), last));
  if (behind == spans_.begin()) return false;
  const std::string& end = std::prev(behind)->second;
  return end.empty() || FullKey(collection_.id(), first) < end;
}

bool LostRows::MayBeLost(const Record& record) const {
  if (collection_.type() == type::v1::COLLECTION_TYPE_KV)
    return Touches(record.key(), record.key());
  std::string last = KeyOfItem(record.key());
  ++last.back();
  return Touches(KeyOfItem(record.key()), last);
}

void LostRows::Survey(const Record& record, bool is_change) {
  const bool is_state = collection_.type() == type::v1::COLLECTION_TYPE_KV ||
                        collection_.type() == type::v1::COLLECTION_TYPE_OBJECT;
  if (is_state && MayBeLost(record)) last_states_.Survey(record, is_change);
  if (collection_.type() == type::v1::COLLECTION_TYPE_TIMESERIES && !IsJournalRecord(record) &&
      MayBeLost(record))
    last_cells_.Survey(record, is_change);
}

absl::StatusOr<bool> LostRows::Takes(const Record& record) {
  if (collection_.type() == type::v1::COLLECTION_TYPE_TIMESERIES && IsJournalRecord(record))
    return true;
  if (!MayBeLost(record)) return false;
  if (collection_.type() == type::v1::COLLECTION_TYPE_LOG) return TakesEvent(record);
  if (collection_.type() == type::v1::COLLECTION_TYPE_TIMESERIES) {
    timeseries::v1::Cell cell;
    if (!ParseCell(record, &cell)) return MalformedRecordError();
    const absl::StatusOr<std::string> series = api::SeriesKey(cell);
    if (!series.ok()) return MalformedRecordError();
    return (takes_all_cells_ || last_cells_.Takes(record)) && LacksSeries(*series);
  }
  const bool counts = last_states_.Takes(record);
  if (record.position() == kObjectBytesPosition) return takes_bytes_;
  if (collection_.type() == type::v1::COLLECTION_TYPE_KV) return counts;
  absl::StatusOr<bool> takes = counts ? TakesObject(record) : false;
  takes_bytes_ = takes.ok() && *takes;
  return takes;
}

// A range may begin at any piece, so an object can have kept its head and lost its bytes.
absl::StatusOr<bool> LostRows::TakesObject(const Record& head) {
  object::v1::ObjectInfo saved;
  if (!saved.ParseFromString(head.value())) return MalformedRecordError();
  object::v1::StatRequest request;
  request.set_collection(collection_.name());
  request.set_name(head.key());
  const auto found = objects_.Stat(request);
  if (!found.ok()) return found.status();
  const std::string head_key = KeyOfItem(head.key()) + '\0';
  if (!found->has_info()) return Touches(head_key, head_key);
  if (found->info().version() > lost_at_) return false;
  if (found->info().version() == saved.version()) return true;
  left_out_.insert(absl::StrCat("the object '", absl::CEscape(head.key()), "' of ",
                                collection_.name(),
                                " is newer than the backup, and may lack bytes; put it again",
                                kElsewhere, "its older version"));
  return false;
}

absl::StatusOr<bool> LostRows::TakesEvent(const Record& record) {
  const uint32_t partition = PartitionOf(record);
  const auto name = [&] {
    return absl::StrCat("partition ", partition, " of the stream '", absl::CEscape(record.key()),
                        "' of ", collection_.name());
  };
  if (const std::string head = KeyOfOffset(record, UINT64_MAX); !Touches(head, head)) {
    log::v1::Event event;
    if (!event.ParseFromString(record.value())) return MalformedRecordError();
    const uint64_t first = event.batch().first_offset();
    if (event.has_batch() && Touches(KeyOfOffset(record, first), KeyOfOffset(record, first))) {
      left_out_.insert(absl::StrCat(name(), " keeps a gap, because its later records have survived",
                                    kElsewhere, "the lost ones"));
    }
    return false;
  }
  const auto [known, is_new] = partitions_.try_emplace({record.key(), partition});
  if (!is_new) return known->second;
  const absl::StatusOr<bool> written = HasNewRecords(record.key(), partition);
  if (!written.ok()) return written.status();
  if (*written) {
    left_out_.insert(absl::StrCat(name(), " has new records at the offsets of the lost ones",
                                  kElsewhere, "those"));
  }
  return known->second = !*written;
}

// Restored records keep their times.
absl::StatusOr<bool> LostRows::HasNewRecords(const std::string& stream, uint32_t partition) {
  log::v1::ReadRequest request;
  request.set_collection(collection_.name());
  request.set_stream(stream);
  request.set_partition(partition);
  request.set_from_time_ms(MsOfVersion(lost_at_));
  request.set_limit(1);
  bool found = false;
  const absl::Status status =
      log_.ReadPartition(request, [&found](const log::v1::ReadResponse& page) {
        found = !page.batches().empty();
        return !found;
      });
  if (!status.ok()) return status;
  return found;
}

}  // namespace rasputin::client::backup
