// Defines Stream, which makes the calls for one stream of a log, with its options and results.
//
// Their fields are those of the C interface. A Stream is thread-safe, and cheap to make.

#ifndef RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_LOGS_HPP_
#define RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_LOGS_HPP_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "logs.h"
#include "range.hpp"

namespace rasputin {

// One entry of a partition. See rasputin_record.
struct Record {
  std::string key{};
  std::string value{};
  std::vector<std::pair<std::string, std::string>> headers{};
  // A read sets these four, and an append ignores them.
  std::uint64_t offset = 0;
  std::uint64_t version = 0;
  Time time{};
  std::uint32_t partition = 0;
};

// The options of an append. See rasputin_append_options.
struct AppendOptions {
  CallOptions call{};
  std::optional<std::uint32_t> partition{};
  std::optional<std::uint64_t> expected_offset{};
  Time time{};
  bool quorum = false;
  bool spread = false;
  std::optional<std::string> idempotency_key{};
};

// What an append did. See rasputin_append_result.
struct AppendResult {
  bool success = false;
  bool early = false;
  std::uint32_t partition = 0;
  std::uint64_t first_offset = 0;
  std::uint64_t version = 0;
};

// The options of a read. See rasputin_read_options.
struct ReadOptions {
  CallOptions call{};
  // Without it, the read covers all partitions.
  std::optional<std::uint32_t> partition{};
  std::optional<std::uint64_t> from_offset{};
  std::optional<Time> from_time{};
  std::string from_group{};
  bool from_end = false;
  bool follow = false;
  bool skip_trimmed = false;
  std::uint64_t limit = 0;
  std::uint64_t at = 0;
  Duration staleness{};
  std::uint64_t at_least_version = 0;
  // Goes on behind these results of RecordRange::position, at most one for each partition.
  std::vector<std::string> after{};
};

// The records of a read.
class RecordRange : public Range<Record> {
 public:
  // Returns the position behind the last record, or "" if there is none. Unlike an offset, it fails
  // at another cluster or history [L-44].
  std::string position() const {
    const char* const text = rasputin_log_reader_position(handle_.get());
    return text == nullptr ? "" : text;
  }

 private:
  friend class Stream;
  RecordRange(Range<Record> records, std::shared_ptr<rasputin_log_reader> handle)
      : Range(std::move(records)), handle_(std::move(handle)) {}

  std::shared_ptr<rasputin_log_reader> handle_;
};

// The bounds of a partition. See rasputin_partition_info.
struct PartitionInfo {
  std::uint32_t partition = 0;
  std::uint64_t oldest_offset = 0;
  std::uint64_t end_offset = 0;
  std::uint64_t size_bytes = 0;
};

// What a group has in a partition. See rasputin_group_info.
struct GroupInfo {
  std::string group{};
  std::uint32_t partition = 0;
  std::uint64_t next_offset = 0;
  std::uint64_t claim = 0;
  std::uint64_t lease = 0;
};

// Describes a stream and its groups of readers. See rasputin_stream_info.
struct StreamInfo {
  std::uint32_t partition_count = 0;
  std::vector<PartitionInfo> partitions{};
  std::vector<GroupInfo> positions{};
  std::vector<GroupInfo> claims{};
  std::vector<GroupInfo> members{};
};

// The new position of a group of readers in a partition. See rasputin_log_position.
struct Position {
  std::string group{};
  std::uint32_t partition = 0;
  std::uint64_t next_offset = 0;
  std::uint64_t claim = 0;
  std::optional<std::uint64_t> expected_offset{};
};

// A position with its stream, for a commit or a transaction.
struct LogPosition {
  std::string collection{};
  std::string stream{};
  Position position{};
};

// Says whether a position was set or a claim was won. See rasputin_group_result.
struct GroupResult {
  bool success = false;
  std::uint64_t next_offset = 0;
  std::uint64_t claim = 0;
  std::uint64_t lease = 0;
};

namespace detail {

inline rasputin_log_position ToC(rasputin_stream stream, const Position& in) {
  return {stream, in.partition, Bytes(in.group), in.next_offset, in.claim, ToC(in.expected_offset),
          {}};
}

inline rasputin_log_position ToC(const LogPosition& in) {
  return ToC({Text(in.collection), Bytes(in.stream)}, in.position);
}

inline rasputin_record ToC(const Record& in, const std::vector<rasputin_pair>& headers) {
  return {Bytes(in.key), Bytes(in.value), headers.data(), headers.size(), 0, 0, 0, 0, {}};
}

// Owns the lists that the C forms of records point to.
class RecordLists {
 public:
  const rasputin_record* Add(const std::vector<Record>& records) {
    std::vector<rasputin_record>& all = records_.emplace_back();
    for (const Record& record : records) {
      all.push_back(ToC(record, headers_.emplace_back(AllToC<rasputin_pair>(record.headers))));
    }
    return all.data();
  }

 private:
  std::vector<std::vector<rasputin_pair>> headers_;
  std::vector<std::vector<rasputin_record>> records_;
};

inline rasputin_append_options ToC(const AppendOptions& in) {
  return {ToC(in.call),
          {in.partition.value_or(0), in.partition.has_value()},
          ToC(in.expected_offset),
          ToC(in.time),
          in.quorum,
          in.spread,
          IdempotencyKey(in.idempotency_key),
          {}};
}

inline rasputin_read_options ToC(const ReadOptions& in, std::string* positions) {
  for (const std::string& one : in.after) *positions += one + ",";
  if (!in.after.empty()) positions->pop_back();
  const rasputin_optional from_time = {
      static_cast<std::uint64_t>(ToC(in.from_time.value_or(Time()))), in.from_time.has_value()};
  return {ToC(in.call),
          in.partition.value_or(0),
          ToC(in.from_offset),
          from_time,
          Bytes(in.from_group),
          in.from_end,
          in.follow,
          in.skip_trimmed,
          in.limit,
          in.at,
          in.staleness.ms(),
          in.at_least_version,
          !in.partition.has_value(),
          in.partition.has_value(),
          in.after.empty() ? nullptr : Text(*positions),
          {}};
}

inline Record From(const rasputin_record& in) {
  return {From(in.key),
          From(in.value),
          PairsFrom<decltype(Record::headers)>(in.headers, in.header_count),
          in.offset,
          in.version,
          TimeOf(in.time_ms),
          static_cast<std::uint32_t>(in.partition)};
}

inline PartitionInfo From(const rasputin_partition_info& in) {
  return {in.partition, in.oldest_offset, in.end_offset, in.size_bytes};
}

inline GroupInfo From(const rasputin_group_info& in) {
  return {From(in.group), in.partition, in.next_offset, in.claim, in.lease};
}

inline StreamInfo From(const rasputin_stream_info& in) {
  return {in.partition_count, AllFrom<PartitionInfo>(in.partitions, in.used_partition_count, From),
          AllFrom<GroupInfo>(in.positions, in.position_count, From),
          AllFrom<GroupInfo>(in.claims, in.claim_count, From),
          AllFrom<GroupInfo>(in.members, in.member_count, From)};
}

inline Result<GroupResult> Take(rasputin_error* error, const rasputin_group_result* in) {
  if (error != nullptr) return Check(error).error();
  return GroupResult{in->success, in->next_offset, in->claim, in->lease};
}

}  // namespace detail

// One stream of a collection of the type `log`. Client::stream makes it.
class Stream {
 public:
  // Appends 1 to 1,024 records to one partition, all or none.
  Result<AppendResult> Append(const std::vector<Record>& records,
                              const AppendOptions& options = {}) const {
    detail::RecordLists lists;
    const rasputin_append_options plain = detail::ToC(options);
    rasputin_append_result out{};
    const Status status = detail::Check(rasputin_log_append(
        client_.get(), stream(), lists.Add(records), records.size(), &plain, &out));
    if (!status) return status.error();
    return AppendResult{out.success, out.early, out.partition, out.first_offset, out.version};
  }

  // Reads the records of each partition in order. The read has begun when the call returns.
  RecordRange Read(const ReadOptions& options = {}) const {
    std::string positions;
    const rasputin_read_options plain = detail::ToC(options, &positions);
    rasputin_log_reader* reader = nullptr;
    rasputin_error* const error =
        rasputin_log_reader_open(client_.get(), stream(), &plain, &reader);
    const auto shared = detail::Share(client_, reader, rasputin_log_reader_free);
    return {detail::RangeOf<Record>(error, shared, rasputin_log_reader_next, detail::From), shared};
  }

  // Removes the records below the offset `before`, and returns the new beginning of the partition.
  Result<std::uint64_t> Trim(std::uint32_t partition, std::uint64_t before,
                             const CallOptions& call = {}) const {
    const rasputin_call_options plain = detail::ToC(call);
    std::uint64_t oldest = 0;
    return detail::Take(
        rasputin_log_trim(client_.get(), stream(), partition, before, &plain, &oldest), &oldest);
  }

  // Does the same, but `before` may lie beyond the end. The next record then gets that offset.
  Result<std::uint64_t> TrimBeyondEnd(std::uint32_t partition, std::uint64_t before,
                                      const CallOptions& call = {}) const {
    const rasputin_call_options plain = detail::ToC(call);
    std::uint64_t oldest = 0;
    return detail::Take(
        rasputin_log_trim_beyond_end(client_.get(), stream(), partition, before, &plain, &oldest),
        &oldest);
  }

  // Describes the partitions and the groups of readers.
  Result<StreamInfo> Describe(const CallOptions& call = {}) const {
    const rasputin_call_options plain = detail::ToC(call);
    rasputin_stream_info* info = nullptr;
    return detail::Take<StreamInfo>(rasputin_log_describe(client_.get(), stream(), &plain, &info),
                                    &info, rasputin_stream_info_free, detail::From);
  }

  // Shows only one group unless `group` is empty, and the state of a snapshot unless `at` is 0.
  Result<StreamInfo> DescribeGroup(std::string_view group, std::uint64_t at = 0,
                                   const CallOptions& call = {}) const {
    const rasputin_call_options plain = detail::ToC(call);
    rasputin_stream_info* info = nullptr;
    return detail::Take<StreamInfo>(
        rasputin_log_describe_group(client_.get(), stream(), detail::Bytes(group), at, &plain,
                                    &info),
        &info, rasputin_stream_info_free, detail::From);
  }

  // Notes how far a group has read. Check `success`.
  Result<GroupResult> SetPosition(const Position& position, const CallOptions& call = {}) const {
    const rasputin_call_options plain = detail::ToC(call);
    const rasputin_log_position wanted = detail::ToC(stream(), position);
    rasputin_group_result out{};
    return detail::Take(rasputin_log_set_position(client_.get(), &wanted, &plain, &out), &out);
  }

  // Makes a client lease a member of a group until it ends.
  Status Join(std::string_view group, std::uint64_t lease, const CallOptions& call = {}) const {
    const rasputin_call_options plain = detail::ToC(call);
    return detail::Check(
        rasputin_log_join(client_.get(), stream(), detail::Bytes(group), lease, &plain));
  }

  // Takes a free partition for a member, until it is released or the lease ends. Check `success`.
  Result<GroupResult> Claim(std::uint32_t partition, std::string_view group, std::uint64_t lease,
                            const CallOptions& call = {}) const {
    const rasputin_call_options plain = detail::ToC(call);
    rasputin_group_result out{};
    return detail::Take(rasputin_log_claim(client_.get(), stream(), partition, detail::Bytes(group),
                                           lease, &plain, &out),
                        &out);
  }

  // Gives a claim up. One that has ended is not an error.
  Status Release(std::uint32_t partition, std::string_view group, std::uint64_t claim,
                 const CallOptions& call = {}) const {
    const rasputin_call_options plain = detail::ToC(call);
    return detail::Check(rasputin_log_release(client_.get(), stream(), partition,
                                              detail::Bytes(group), claim, &plain));
  }

 private:
  friend class Client;
  Stream(detail::ClientHandle client, std::string_view collection, std::string_view name)
      : client_(std::move(client)), collection_(collection), name_(name) {}

  rasputin_stream stream() const { return {detail::Text(collection_), detail::Bytes(name_)}; }

  detail::ClientHandle client_;
  std::string collection_;
  std::string name_;
};

}  // namespace rasputin

#endif  // RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_LOGS_HPP_
