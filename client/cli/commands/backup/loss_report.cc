// See loss_report.h.

#include "client/cli/commands/backup/loss_report.h"

#include <optional>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace rasputin::client {
namespace {

std::string QuotedItem(const std::string& name) {
  return absl::StrCat("'", Show(name, /*hex=*/false), "'");
}

std::string LostBoundText(type::v1::CollectionType type, const std::string& bound) {
  const std::optional<backup::ItemPlace> place = backup::ParseItemPlace(bound);
  if (type == type::v1::COLLECTION_TYPE_TIMESERIES && absl::StartsWith(bound, "\xfe"))
    return "a lane of the journal";
  if (type == type::v1::COLLECTION_TYPE_KV || !place.has_value())
    return "the key " + QuotedItem(bound);
  const std::string name = QuotedItem(place->name);
  if (type == type::v1::COLLECTION_TYPE_TIMESERIES) return "a series of the metric " + name;
  if (type == type::v1::COLLECTION_TYPE_OBJECT)
    return (place->is_inside ? "a piece of the object " : "the object ") + name;
  if (!place->is_inside) return "the stream " + name;
  return absl::StrCat("offset ", place->offset, " of partition ", place->partition,
                      " of the stream ", name);
}

std::string LostRunText(type::v1::CollectionType type, const std::string& start,
                        const std::string& end) {
  if (type == type::v1::COLLECTION_TYPE_ETCD)
    return "all its keys and users are lost, so it ASKS FOR NO PASSWORD until `auth enable`";
  if (start.empty() && end.empty()) return "all its data is lost";
  const bool has_journal =
      type == type::v1::COLLECTION_TYPE_TIMESERIES && (end.empty() || end >= "\xfe");
  return absl::StrCat("all is lost from ",
                      start.empty() ? "the beginning" : LostBoundText(type, start), " up to ",
                      end.empty() ? "the end" : LostBoundText(type, end),
                      has_journal ? ", so any series may lack its last hours of samples" : "");
}

std::string BrokenPartitionText(const backup::BrokenPartition& broken) {
  std::string text =
      absl::StrCat("partition ", broken.partition, " of the stream ", QuotedItem(broken.stream));
  if (broken.before > broken.oldest) {
    absl::StrAppend(&text, " has a gap; opening trims the offsets ", broken.oldest, " to ",
                    broken.before - 1, ", which count as lost for groups that still need them",
                    broken.has_lost_end ? "; it also" : "");
  }
  if (broken.has_lost_end) {
    absl::StrAppend(&text, " has lost its end and its groups' positions, so they GET ITS RECORDS ",
                    "AGAIN; set their positions before they run, and repeat your last trim");
  }
  return text;
}

}  // namespace

std::vector<std::string> LostKeysSentences(type::v1::CollectionType type,
                                           const backup::LostKeyList& lost) {
  std::vector<std::string> sentences;
  for (int first = 0, last = 0; last < lost.size(); ++last) {
    if (last + 1 < lost.size() && lost[last + 1].start() == lost[last].end()) continue;
    sentences.push_back(LostRunText(type, lost[first].start(), lost[last].end()));
    first = last + 1;
  }
  return sentences;
}

std::vector<std::string> BrokenItemsSentences(const backup::BrokenItems& items) {
  std::vector<std::string> sentences;
  for (const object::v1::ObjectInfo& hollow : items.objects) {
    sentences.push_back(absl::StrCat("the object ", QuotedItem(hollow.name()),
                                     " lacks some of its bytes; opening removes it"));
  }
  for (const backup::BrokenPartition& broken : items.partitions)
    sentences.push_back(BrokenPartitionText(broken));
  return sentences;
}

void AddLossFields(const backup::LostKeyList& lost, const backup::BrokenItems& items, Json* json) {
  for (const char* list : {"lost", "removed_objects", "broken_partitions"})
    (*json)[list] = Json::array();
  for (const backup::service::LostKeys& keys : lost) {
    Json& one = (*json)["lost"].emplace_back();
    SetBytes(&one, "start", keys.start());
    SetBytes(&one, "end", keys.end());
  }
  for (const object::v1::ObjectInfo& hollow : items.objects) {
    Json& one = (*json)["removed_objects"].emplace_back();
    SetBytes(&one, "name", hollow.name());
    one["size"] = hollow.size();
  }
  for (const backup::BrokenPartition& broken : items.partitions) {
    Json& one = (*json)["broken_partitions"].emplace_back();
    SetBytes(&one, "stream", broken.stream);
    one["partition"] = broken.partition;
    one["from_offset"] = broken.oldest;
    one["oldest_offset"] = broken.before;
    one["end_lost"] = broken.has_lost_end;
  }
}

}  // namespace rasputin::client
