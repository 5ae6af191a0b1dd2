// See broken_items.h.

#include "client/cli/backup/broken_items.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <utility>

#include "absl/strings/str_replace.h"
#include "api/restores/closed_name.h"
#include "client/status.h"
#include "rasputin/log/v1/log.pb.h"

namespace rasputin::client::backup {
namespace {

// These are the bounds of lost ranges within the records of one partition.
struct PartitionBounds {
  uint64_t last_start = 0;
  uint64_t last_end = 0;
};
using StreamBounds = std::map<uint32_t, PartitionBounds>;

uint64_t NumberInBound(absl::string_view bytes) {
  uint64_t number = 0;
  for (const char byte : bytes) number = number << 8 | static_cast<uint8_t>(byte);
  return number;
}

// A length of 0 reads on to the end.
absl::StatusOr<bool> LacksBytes(Objects* objects, object::v1::GetRequest request, uint64_t offset,
                                uint64_t length) {
  request.set_offset(offset);
  request.set_length(length);
  const auto ignore = [](const object::v1::ObjectInfo&, absl::string_view) {
    return absl::OkStatus();
  };
  const absl::Status status = objects->Get(std::move(request), ignore).status();
  if (absl::IsDataLoss(status) || ReasonOf(status) == v1::ERROR_REASON_OBJECT_GONE) return true;
  if (!status.ok()) return status;
  return false;
}

// The head of an object comes first, so only the start of a lost range can part it from its pieces.
// That start may lie in another upload of the name. An earlier one takes the first byte with it.
absl::Status FindHollowObjects(Objects* objects, const std::string& collection,
                               const LostKeyList& lost, BrokenItems* items) {
  for (const service::LostKeys& keys : lost) {
    const std::optional<ItemPlace> start = ParseItemPlace(keys.start());
    if (!start.has_value() || !start->is_inside) continue;
    if (!items->objects.empty() && items->objects.back().name() == start->name) continue;
    object::v1::StatRequest stat;
    stat.set_collection(collection);
    stat.set_name(start->name);
    const auto found = objects->Stat(stat);
    if (!found.ok()) return found.status();
    if (!found->has_info()) continue;
    object::v1::GetRequest get;
    get.set_collection(collection);
    get.set_name(start->name);
    absl::StatusOr<bool> is_hollow = LacksBytes(objects, get, 0, 1);
    if (is_hollow.ok() && !*is_hollow) is_hollow = LacksBytes(objects, get, start->offset, 0);
    if (!is_hollow.ok()) return is_hollow.status();
    if (*is_hollow) items->objects.push_back(found->info());
  }
  return absl::OkStatus();
}

// [C-60] Without a baseline, a group that has no position would pass over trimmed records.
std::set<std::string> GroupsWithoutBaseline(const log::v1::DescribeResponse& stream,
                                            uint32_t partition) {
  std::set<std::string> groups;
  for (const auto& one : stream.positions()) groups.insert(one.group());
  for (const auto& one : stream.baselines()) groups.insert(one.group());
  for (const auto& one : stream.baselines()) {
    if (one.partition() == partition) groups.erase(one.group());
  }
  return groups;
}

// The recovery has given a partition without an end a new head behind its surviving records, so
// only a gap costs any of them.
absl::Status FindBrokenPartitions(Log* log, const std::string& collection, const LostKeyList& lost,
                                  BrokenItems* items) {
  std::map<std::string, StreamBounds> streams;
  for (const service::LostKeys& keys : lost) {
    if (const auto start = ParseItemPlace(keys.start()); start.has_value() && start->offset != 0)
      streams[start->name][start->partition].last_start = start->offset;
    if (const auto end = ParseItemPlace(keys.end()); end.has_value() && end->offset != 0)
      streams[end->name][end->partition].last_end = end->offset;
  }
  for (const auto& [stream, partitions] : streams) {
    log::v1::DescribeRequest request;
    request.set_collection(collection);
    request.set_stream(stream);
    const auto described = log->Describe(request);
    if (!described.ok()) return described.status();
    std::map<uint32_t, uint64_t> oldest;
    for (const auto& one : described->partitions()) oldest[one.partition()] = one.oldest_offset();
    for (const auto& [partition, bounds] : partitions) {
      const uint64_t before = std::max(oldest[partition], bounds.last_end);
      const bool has_lost_end = bounds.last_start >= bounds.last_end;
      if (before == oldest[partition] && !has_lost_end) continue;
      items->partitions.push_back({stream, partition, oldest[partition], before, has_lost_end,
                                   GroupsWithoutBaseline(*described, partition)});
    }
  }
  return absl::OkStatus();
}

// The trim comes last, because a repetition no longer finds the partition after it.
absl::Status TrimPastGap(Log* log, const std::string& collection, const BrokenPartition& broken) {
  log::v1::SetPositionRequest baseline;
  baseline.set_collection(collection);
  baseline.set_stream(broken.stream);
  baseline.set_partition(broken.partition);
  baseline.set_baseline(broken.oldest);
  for (const std::string& group : broken.groups_without_baseline) {
    baseline.set_group(group);
    if (absl::Status status = log->SetPosition(baseline).status(); !status.ok()) return status;
  }
  if (broken.before == broken.oldest) return absl::OkStatus();
  log::v1::TrimRequest trim;
  trim.set_collection(collection);
  trim.set_stream(broken.stream);
  trim.set_partition(broken.partition);
  trim.set_before(broken.before);
  trim.set_beyond_end(true);
  return log->Trim(trim).status();
}

}  // namespace

std::optional<ItemPlace> ParseItemPlace(absl::string_view bound) {
  const size_t name_end = bound.find(absl::string_view("\0\1", 2));
  if (name_end == absl::string_view::npos) return std::nullopt;
  ItemPlace place;
  place.name = absl::StrReplaceAll(bound.substr(0, name_end), {{{"\0\xff", 2}, {"\0", 1}}});
  const absl::string_view position = bound.substr(name_end + 2);
  place.is_inside = !position.empty();
  if (position.size() < sizeof(uint16_t) + sizeof(uint64_t)) return place;
  place.partition = static_cast<uint32_t>(NumberInBound(position.substr(0, sizeof(uint16_t))));
  place.offset = NumberInBound(position.substr(position.size() - sizeof(uint64_t)));
  return place;
}

absl::StatusOr<BrokenItems> FindBrokenItems(Cluster* cluster,
                                            const type::v1::Collection& collection,
                                            const LostKeyList& lost) {
  const std::string name = api::NameWithId(collection);
  BrokenItems items;
  absl::Status status;
  if (collection.type() == type::v1::COLLECTION_TYPE_OBJECT)
    status = FindHollowObjects(&cluster->objects, name, lost, &items);
  if (collection.type() == type::v1::COLLECTION_TYPE_LOG)
    status = FindBrokenPartitions(&cluster->log, name, lost, &items);
  if (!status.ok()) return status;
  return items;
}

absl::Status RemoveBrokenItems(Cluster* cluster, const type::v1::Collection& collection,
                               const BrokenItems& items) {
  const std::string name = api::NameWithId(collection);
  for (const object::v1::ObjectInfo& hollow : items.objects) {
    object::v1::DeleteRequest removal;
    removal.set_collection(name);
    removal.set_name(hollow.name());
    removal.set_expected_version(hollow.version());
    if (absl::Status status = cluster->objects.Delete(removal).status(); !status.ok())
      return status;
  }
  for (const BrokenPartition& broken : items.partitions) {
    if (absl::Status status = TrimPastGap(&cluster->log, name, broken); !status.ok()) return status;
  }
  return absl::OkStatus();
}

}  // namespace rasputin::client::backup
