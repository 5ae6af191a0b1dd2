// The calls for collections of the type `log`; docs/guide/logs.md is the manual.
//
// Like Client, it goes straight to leaders, and repeats a mutation under one request id, which
// replaces the caller's. It has the same errors. log_producer.h and log_member.h build on it.
// Calls block. Thread-safe.

#ifndef RASPUTIN_CLIENT_LOG_H_
#define RASPUTIN_CLIENT_LOG_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "client/call_options.h"
#include "client/cancellation.h"
#include "client/client_options.h"
#include "client/reader.h"
#include "rasputin/log/v1/log.pb.h"

namespace rasputin::client {

class Log {
 public:
  using Take = std::function<bool(const log::v1::ReadResponse&)>;

  explicit Log(const ClientOptions& options);
  ~Log();
  Log(const Log&) = delete;
  Log& operator=(const Log&) = delete;
  Log(Log&& other) noexcept;

  // Returns an object that shares the connections and request ids of this one, and applies
  // `options` to all its calls. It is cheap, and may outlive this one.
  Log With(const CallOptions& options) const;
  const ClientOptions& options() const;

  // A failed condition is an answer, so check `success`.
  absl::StatusOr<log::v1::AppendResponse> Append(log::v1::AppendRequest request);
  // Lets the node divide the records among the partitions.
  absl::StatusOr<log::v1::ProduceResponse> Produce(log::v1::ProduceRequest request);
  // Passes each record to `take` once and in order, on the calling thread, and reads on at another
  // node when its own fails. The first response says where the read begins, and later ones may be
  // empty too. `take` may take its time. The result is OK at the end of the read, when `take`
  // returns false, or when `wait.until` has come. The deadline limits only the time in which no
  // node serves the read. OUT_OF_RANGE means that the next offset is trimmed or lies beyond the
  // end. Each response names its partition.
  //
  // Set `all_partitions` or `partition`. A request cannot tell partition 0 from none, so with
  // neither it is refused if the stream has several.
  absl::Status Read(log::v1::ReadRequest request, const Take& take, const WaitOptions& wait = {});
  // Gives the same responses and errors as Read. With `from_end`, it returns once the read has
  // begun, or has failed as Reader::Begin tells.
  std::unique_ptr<Reader<log::v1::ReadResponse>> OpenRead(log::v1::ReadRequest request,
                                                          const WaitOptions& wait = {});
  // These two read only `request.partition`, also if that is 0.
  absl::Status ReadPartition(log::v1::ReadRequest request, const Take& take,
                             const WaitOptions& wait = {});
  std::unique_ptr<Reader<log::v1::ReadResponse>> OpenPartition(log::v1::ReadRequest request,
                                                               const WaitOptions& wait = {});
  absl::StatusOr<log::v1::TrimResponse> Trim(const log::v1::TrimRequest& request);
  // Returns all pages as one.
  absl::StatusOr<log::v1::DescribeResponse> Describe(log::v1::DescribeRequest request);
  // Returns how many partitions each stream of the collection has. That never changes.
  absl::StatusOr<uint32_t> PartitionCount(const std::string& collection);
  // Returns the partition that the keys of the records belong to. Keys of different partitions are
  // refused, because an append is atomic. A request without a key gets 0. With `spread` such
  // requests take the partitions in turn, unless they have `expected_offset`. `count` replaces the
  // call of PartitionCount.
  absl::StatusOr<uint32_t> PartitionFor(const log::v1::AppendRequest& request);
  absl::StatusOr<uint32_t> PartitionFor(const log::v1::AppendRequest& request,
                                        const std::function<absl::StatusOr<uint32_t>()>& count,
                                        bool spread = false);
  // Returns one page.
  absl::StatusOr<log::v1::ListResponse> List(const log::v1::ListRequest& request);

  absl::StatusOr<log::v1::SetPositionResponse> SetPosition(log::v1::SetPositionRequest request);
  // Most programs use a LogMember instead of these four.
  absl::StatusOr<log::v1::PollResponse> Poll(const log::v1::PollRequest& request,
                                             const WaitOptions& wait = {});
  absl::Status Join(log::v1::JoinRequest request);
  absl::StatusOr<log::v1::ClaimResponse> Claim(log::v1::ClaimRequest request);
  absl::Status Release(log::v1::ReleaseRequest request);

 private:
  friend class LogProducer;
  class Impl;
  explicit Log(std::unique_ptr<Impl> impl);

  // These work like Append and Produce, but outlast overload and leave the records to the caller.
  absl::Status Deliver(log::v1::AppendRequest* request);
  absl::Status Deliver(log::v1::ProduceRequest* request);

  std::unique_ptr<Impl> impl_;
};

// Returns the position behind the record of `response` that has this offset. Save it for each
// partition, and resume with these as `positions`. Unlike an offset, it fails at another cluster or
// history [L-44].
std::string PositionBehind(const log::v1::ReadResponse& response, uint64_t offset);

// After OFFSET_OUT_OF_RANGE, these return where the partition begins and ends. Otherwise they are
// 0.
uint64_t OldestOffsetOf(const absl::Status& status);
uint64_t EndOffsetOf(const absl::Status& status);

// Returns the CRC-32 of the key modulo `partition_count`, which must not be 0.
uint32_t PartitionOfKey(absl::string_view key, uint32_t partition_count);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_LOG_H_
