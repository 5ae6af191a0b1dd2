// See log_requests.h.

#include "server/front/services/logs/log_requests.h"

#include <initializer_list>
#include <set>
#include <string>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "kv/log/log_keys.h"
#include "server/front/transactions/log_positions.h"

namespace rasputin::server {
namespace {

absl::Status Require(bool holds, absl::string_view message) {
  return holds ? absl::OkStatus() : absl::InvalidArgumentError(message);
}

absl::Status FirstError(std::initializer_list<absl::Status> checks) {
  absl::Status first;
  for (const absl::Status& check : checks) first.Update(check);
  return first;
}

template <typename Request>
absl::Status CheckPlace(const Request& request, uint32_t partitions) {
  return FirstError(
      {CheckItemName("stream", request.stream()), CheckPartition(request.partition(), partitions)});
}

absl::Status CheckLease(uint64_t lease_id) {
  return Require(lease_id != 0, "lease_id is 0: get a client lease from LeaseService.Grant");
}

absl::Status CheckAllPartitions(const log::v1::ReadRequest& read, uint32_t partitions) {
  if (!read.all_partitions())
    return Require(read.places().empty(), "places resume a read of all: set all_partitions");
  if (read.has_from_offset() && partitions > 1) {
    return absl::InvalidArgumentError(absl::StrCat("an offset belongs to one partition, and the ",
                                                   "stream has ", partitions, ": name one"));
  }
  return FirstError({
      Require(read.partition() == 0, "give either partition or all_partitions"),
      Require(read.places().empty() || read.start_case() == log::v1::ReadRequest::START_NOT_SET,
              "places say where the read goes on: give no other start"),
  });
}

}  // namespace

absl::Status CheckLogRequest(const log::v1::ReadRequest& read, uint32_t partitions) {
  const int states =
      (read.at() != 0) + (read.staleness_max_ms() != 0) + (read.at_least_version() != 0);
  return FirstError({
      CheckPlace(read, partitions),
      CheckAllPartitions(read, partitions),
      read.has_from_group() ? CheckGroupName(read.from_group()) : absl::OkStatus(),
      Require(read.has_from_end() == read.from_end(), "from_end is false: leave it out instead"),
      Require(states <= 1, "give only one of at, staleness_max_ms and at_least_version"),
      Require(read.at() == 0 || !read.follow(), "give either at or follow"),
  });
}

absl::Status CheckLogPlaces(const log::v1::ReadRequest& read, uint32_t partitions) {
  bool is_complete = static_cast<uint32_t>(read.places_size()) == partitions;
  for (int i = 0; i < read.places_size(); ++i)
    is_complete &= read.places(i).partition() == static_cast<uint32_t>(i);
  return Require(read.places().empty() || is_complete,
                 "places must name each partition in order: pass those of the first response");
}

absl::StatusOr<std::vector<SavedOffset>> ParseSavedOffsets(const log::v1::ReadRequest& read,
                                                           uint32_t partitions) {
  std::vector<SavedOffset> all;
  if (read.positions().empty()) return all;
  if (read.start_case() != log::v1::ReadRequest::START_NOT_SET || !read.places().empty())
    return absl::InvalidArgumentError("give positions without another start");
  std::set<uint32_t> named;
  for (const std::string& text : read.positions()) {
    const std::vector<absl::string_view> parts = absl::StrSplit(text, absl::MaxSplits('-', 2));
    SavedOffset& saved = all.emplace_back();
    saved.history = HistoryName::Parse(parts.back()).value_or(HistoryName());
    if (parts.size() != 3 || !absl::SimpleAtoi(parts[0], &saved.partition) ||
        !absl::SimpleAtoi(parts[1], &saved.next_offset) || saved.history.cluster == 0) {
      return absl::InvalidArgumentError(
          "a position is malformed: pass the `position` of a record, whole and unchanged");
    }
    const bool is_read =
        read.all_partitions() ? saved.partition < partitions : saved.partition == read.partition();
    if (!is_read || !named.insert(saved.partition).second) {
      return absl::InvalidArgumentError(absl::StrCat("a position of partition ", saved.partition,
                                                     " does not fit: give at most ",
                                                     "one for each partition that the call reads"));
    }
  }
  return all;
}

absl::Status CheckLogRequest(const log::v1::TrimRequest& trim, uint32_t partitions) {
  return FirstError(
      {CheckPlace(trim, partitions),
       Require(!trim.beyond_end() || trim.before() <= kLogOffsetMax,
               absl::StrCat("before is ", trim.before(), "; the limit is ", kLogOffsetMax))});
}

absl::Status CheckLogRequest(const log::v1::DescribeRequest& describe, uint32_t partitions) {
  const kv::LogKeyParts token = kv::ParseLogPosition(describe.page_token());
  const bool is_token = token.offset == kv::kLogTailOffset && token.partition < partitions;
  return FirstError({
      CheckItemName("stream", describe.stream()),
      describe.group().empty() ? absl::OkStatus() : CheckGroupName(describe.group()),
      Require(describe.page_token().empty() || is_token,
              "page_token is not the next_page_token of a description"),
  });
}

absl::Status CheckLogRequest(const log::v1::ListRequest& list, uint32_t /*partitions*/) {
  const std::string& longer =
      list.prefix().size() > list.after().size() ? list.prefix() : list.after();
  return longer.empty() ? absl::OkStatus() : CheckItemName("stream", longer);
}

absl::Status CheckLogRequest(const log::v1::SetPositionRequest& set, uint32_t partitions) {
  const bool has_position = set.next_offset() != 0 || set.claim() != 0 || set.has_expected_offset();
  return FirstError({
      CheckPlace(set, partitions),
      CheckGroupName(set.group()),
      Require(!set.has_baseline() || !has_position,
              "a baseline comes alone: leave out next_offset, claim and expected_offset"),
      Require(set.baseline() <= kLogOffsetMax || set.baseline() == kRemovingBaseline,
              absl::StrCat("baseline is ", set.baseline(), "; the limit is ", kLogOffsetMax)),
  });
}

absl::Status CheckLogRequest(const log::v1::JoinRequest& join, uint32_t /*partitions*/) {
  return FirstError({CheckItemName("stream", join.stream()), CheckGroupName(join.group()),
                     CheckLease(join.lease_id())});
}

absl::Status CheckLogRequest(const log::v1::ClaimRequest& claim, uint32_t partitions) {
  return FirstError(
      {CheckPlace(claim, partitions), CheckGroupName(claim.group()), CheckLease(claim.lease_id())});
}

absl::Status CheckLogRequest(const log::v1::ReleaseRequest& release, uint32_t partitions) {
  return FirstError(
      {CheckPlace(release, partitions), CheckGroupName(release.group()),
       Require(release.claim() != 0, "claim is 0: give the number that Claim has answered")});
}

absl::Status CheckLogRequest(const log::v1::PollRequest& poll, uint32_t partitions) {
  absl::Status status = FirstError({CheckItemName("stream", poll.stream()),
                                    CheckGroupName(poll.group()), CheckLease(poll.lease_id())});
  std::set<uint32_t> seen;
  for (const log::v1::Progress& one : poll.processed()) {
    status.Update(FirstError({
        CheckPartition(one.partition(), partitions),
        Require(one.claim() != 0 && one.next_offset() > one.expected_offset(),
                "`processed` has an entry that no delivery had: pass its `progress` unchanged"),
        Require(seen.insert(one.partition()).second,
                "`processed` names a partition twice: pass only the deliveries of the last poll"),
    }));
  }
  return status;
}

}  // namespace rasputin::server
