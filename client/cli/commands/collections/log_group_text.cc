// See log_group_text.h.

#include "client/cli/commands/collections/log_group_text.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"

namespace rasputin::client {

std::vector<GroupStanding> StandingsOf(const log::v1::DescribeResponse& stream) {
  std::map<std::string, std::map<uint32_t, GroupStanding>> groups;
  for (const auto& one : stream.positions())
    groups[one.group()][one.partition()].position = one.next_offset();
  for (const auto& one : stream.claims())
    groups[one.group()][one.partition()].lease_id = one.lease_id();
  // [C-60] A group is owed the records from these offsets on.
  std::map<std::pair<std::string, uint32_t>, uint64_t> owed;
  for (const auto& one : stream.baselines()) {
    groups.try_emplace(one.group());
    owed[{one.group(), one.partition()}] = one.offset();
  }
  for (const auto& one : stream.positions())
    owed[{one.group(), one.partition()}] = one.next_offset();
  std::map<uint32_t, log::v1::Partition> bounds;
  for (const auto& one : stream.partitions()) bounds[one.partition()] = one;
  std::vector<GroupStanding> standings;
  for (auto& [group, partitions] : groups) {
    for (const auto& one : stream.partitions()) partitions.try_emplace(one.partition());
    for (auto& [partition, standing] : partitions) {
      const log::v1::Partition& of = bounds[partition];
      const uint64_t next = std::max(standing.position, of.oldest_offset());
      standing.group = group;
      standing.partition = partition;
      standing.beyond_end = next > of.end_offset();
      standing.unread = standing.beyond_end ? 0 : of.end_offset() - next;
      standing.oldest_offset = of.oldest_offset();
      standing.end_offset = of.end_offset();
      if (const auto from = owed.find({group, partition}); from != owed.end()) {
        const uint64_t kept = std::max(from->second, of.oldest_offset());
        standing.lost = kept - from->second;
        standing.expiring = of.expiring_before() - std::min(of.expiring_before(), kept);
      }
      standings.push_back(std::move(standing));
    }
  }
  return standings;
}

Printout StandingsList(const std::vector<GroupStanding>& standings) {
  std::vector<GroupStanding> shown = standings;
  std::erase_if(shown, [](const GroupStanding& one) { return !one.has_row(); });
  if (shown.empty()) return TableOf({});
  return ListOf(shown, [](const GroupStanding& one) {
    return Columns()
        .Add("GROUP", "group", one.group, Show(one.group, false))
        .Add("PARTITION", "partition", one.partition)
        .Add("POSITION", "position", one.position)
        .Add("UNREAD", "unread", one.unread)
        .Add("MEMBER", "lease_id", one.lease_id, OrDash(one.lease_id))
        .Add("LOST", "lost", one.lost)
        .Add("EXPIRING", "expiring", one.expiring)
        .Field("beyond_end", one.beyond_end)
        .Keep({"GROUP", "PARTITION", "POSITION", "UNREAD", "MEMBER", "EXPIRING", "LOST"});
  });
}

std::vector<std::string> StandingsNotes(const std::vector<GroupStanding>& standings) {
  std::map<std::string, GroupStanding> sums;
  for (const GroupStanding& one : standings) {
    GroupStanding& sum = sums[one.group];
    if (!one.has_row()) sum.unread += one.unread;
    sum.lost += one.lost;
    sum.expiring += one.expiring;
    if (one.beyond_end && !std::exchange(sum.beyond_end, true)) sum.partition = one.partition;
  }
  std::vector<std::string> notes;
  for (const auto& [name, sum] : sums) {
    const std::string group = absl::StrCat("group ", Show(name, false));
    if (sum.lost != 0) {
      notes.push_back(absl::StrCat(
          group, " has lost ", Counted(sum.lost, "unread record"),
          ", so its members fail; to go on at the oldest record, run `log set-position` with "
          "--group and --skip-trimmed"));
    }
    if (sum.expiring != 0) {
      notes.push_back(absl::StrCat(group, " will soon lose ",
                                   Counted(sum.expiring, "unread record"),
                                   ": start more members, or raise the collection's retention"));
    }
    if (sum.unread != 0) {
      notes.push_back(absl::StrCat(group, " also has ", Counted(sum.unread, "unread record"),
                                   " in partitions where it has no position"));
    }
    if (sum.beyond_end) {
      notes.push_back(
          absl::StrCat(group, " has a position beyond the end of partition ", sum.partition,
                       ", so its members fail; choose an offset with `log set-position`"));
    }
  }
  return notes;
}

}  // namespace rasputin::client
