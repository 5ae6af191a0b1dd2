// See log_problems.h.

#include "server/status/inspection/log_problems.h"

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "server/os/flags/text.h"

namespace rasputin::server {
namespace {

using inspection::v1::LogGroupWarning;

constexpr size_t kGroupsNamedMax = 10;

std::string QuoteLogName(const std::string& name) {
  return absl::StrCat("'", ToUtf8(absl::Utf8SafeCHexEscape(name)), "'");
}

// The groups that have one kind of problem.
class TroubledGroups {
 public:
  void Add(const LogGroupWarning& group, const std::string& trouble) {
    ids_.insert(group.collection_id());
    const size_t rank = counts_[{group.collection_id(), group.stream(), group.group()}]++;
    lines_.emplace(rank, absl::StrCat("Group ", QuoteLogName(group.group()), " of stream ",
                                      QuoteLogName(group.stream()), " in collection ",
                                      QuoteLogName(group.collection()), " ", trouble, "."));
  }

  void Report(const char* key, const char* trouble, Problems* problems) const {
    if (ids_.empty()) return;
    admin::v1::Problem problem = MakeProblem(
        key, 0, absl::StrCat("Groups of readers in ", NameIds("collection", ids_), " ", trouble));
    size_t named = 0;
    for (const auto& [rank, line] : lines_) {
      if (++named <= kGroupsNamedMax) problem.add_details(line);
    }
    if (named > kGroupsNamedMax) problem.add_details("There are more such cases.");
    problems->push_back(std::move(problem));
  }

 private:
  std::set<uint64_t> ids_;
  std::map<std::tuple<uint64_t, std::string, std::string>, size_t> counts_;
  std::multimap<size_t, std::string> lines_;  // Each group's first line precedes any second one.
};

std::string UnreadRecords(uint64_t count) {
  return absl::StrCat(count, count == 1 ? " unread record" : " unread records");
}

void FindGroupStalls(const Survey& survey, Problems* problems) {
  TroubledGroups failing;
  TroubledGroups hung;
  for (const SurveyedStore& store : survey.stores) {
    if (!store.answered()) continue;
    for (const inspection::v1::LogGroupStall& stall : store.answer.health().store().log_stalls())
      (stall.lease_id() == 0 ? failing : hung).Add(stall.names(), DescribeStall(stall));
  }
  failing.Report("log-group-stuck/failing", "have records at which their members keep ending.",
                 problems);
  hung.Report("log-group-stuck/hung", "have members that have unread records and do not move on.",
              problems);
}

// After a change of leader, two stores may report the same stream.
void FindLopsidedStreams(const Survey& survey, Problems* problems) {
  std::set<std::string> lines;
  for (const SurveyedStore& store : survey.stores) {
    if (!store.answered()) continue;
    for (const auto& one : store.answer.health().store().lopsided_streams()) {
      lines.insert(absl::StrCat("Stream ", QuoteLogName(one.stream()), " in collection ",
                                QuoteLogName(one.collection()), " has records only in partition ",
                                one.partition(), " of its ", one.partition_count(), "."));
    }
  }
  if (lines.empty()) return;
  admin::v1::Problem problem =
      MakeProblem("log-stream-lopsided", 0,
                  "Streams are trimmed for their size while their other partitions are empty.");
  size_t named = 0;
  for (const std::string& line : lines) {
    if (++named <= kGroupsNamedMax) problem.add_details(line);
  }
  if (named > kGroupsNamedMax) problem.add_details("There are more such cases.");
  problems->push_back(std::move(problem));
}

}  // namespace

std::string DescribeStall(const inspection::v1::LogGroupStall& stall) {
  const std::string place =
      absl::StrCat("at offset ", stall.offset(), " of partition ", stall.partition());
  if (stall.lease_id() == 0)
    return absl::StrCat("keeps failing ", place, " (", stall.failures(), " failures)");
  return absl::StrCat("has stood ", place, " for ", stall.seconds(),
                      " s, and its member has the lease ", stall.lease_id());
}

void FindLogProblems(const Survey& survey, Problems* problems) {
  std::map<std::tuple<uint64_t, std::string, std::string>, LogGroupWarning> groups;
  for (const SurveyedStore& store : survey.stores) {
    if (!store.answered()) continue;
    for (const LogGroupWarning& part : store.answer.health().store().log_groups()) {
      const auto [place, is_new] =
          groups.try_emplace({part.collection_id(), part.stream(), part.group()}, part);
      if (is_new) continue;
      LogGroupWarning& sum = place->second;
      sum.set_lost(sum.lost() + part.lost());
      sum.set_expiring(sum.expiring() + part.expiring());
      sum.set_beyond_end(sum.beyond_end() || part.beyond_end());
    }
  }
  TroubledGroups stuck;
  TroubledGroups behind;
  for (const auto& [name, group] : groups) {
    if (group.lost() != 0) stuck.Add(group, "has lost " + UnreadRecords(group.lost()));
    if (group.beyond_end()) stuck.Add(group, "has a position beyond the end");
    if (group.lost() == 0 && group.expiring() != 0)
      behind.Add(group, "will soon lose " + UnreadRecords(group.expiring()));
  }
  stuck.Report("log-group-stuck/outside",
               "have positions outside of the records, so their members fail.", problems);
  FindGroupStalls(survey, problems);
  behind.Report("log-group-behind", "have unread records that have used 80% of their retention.",
                problems);
  FindLopsidedStreams(survey, problems);
}

}  // namespace rasputin::server
