// Defines Producer, which appends to a stream, and Member, which reads one together with others.
//
// A Producer is thread-safe, but only one thread at a time may use a Member.

#ifndef RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_WORKERS_HPP_
#define RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_WORKERS_HPP_

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "logs.hpp"
#include "workers.h"

namespace rasputin {

// The options of a producer. See rasputin_producer_options.
struct ProducerOptions {
  CallOptions call{};
  bool quorum = false;
};

// Appends single records in batches. Destroying it sends what is left, and logs a failure that
// no call has reported. Client::OpenProducer makes it.
class Producer {
 public:
  Producer(Producer&&) = default;
  Producer& operator=(Producer&&) = default;

  // Queues a record, and waits while 16 MiB have no answer.
  Status Send(const Record& record) {
    const auto headers = detail::AllToC<rasputin_pair>(record.headers);
    const rasputin_record plain = detail::ToC(record, headers);
    return detail::Check(rasputin_producer_send(handle_.get(), &plain));
  }
  // Waits until all records that were queued before are appended.
  Status Flush() { return detail::Check(rasputin_producer_flush(handle_.get())); }
  // Returns how many records are known to be appended.
  std::uint64_t appended() const { return rasputin_producer_appended(handle_.get()); }
  // Hands the other records back after a failure. See rasputin_producer_unconfirmed.
  std::vector<Record> Unconfirmed() const {
    const rasputin_record* records = nullptr;
    const auto count = rasputin_producer_unconfirmed(handle_.get(), &records);
    return detail::AllFrom<Record>(records, count, detail::From);
  }

 private:
  friend class Client;
  explicit Producer(std::shared_ptr<rasputin_producer> handle) : handle_(std::move(handle)) {}

  std::shared_ptr<rasputin_producer> handle_;
};

// The options of a member. See rasputin_member_options.
struct MemberOptions {
  CallOptions call{};
  Duration ttl{};
  bool skip_trimmed = false;
  std::uint32_t limit = 0;
  Duration processing_timeout{};
};

// Some records of one partition. See rasputin_delivery.
struct Delivery {
  std::uint32_t partition = 0;
  std::vector<Record> records{};
  LogPosition position{};
  std::uint32_t failures = 0;
};

// The deliveries to one member of a group. Asking for one marks the former one as processed, unless
// a commit has got its position. Destroying the member closes it. Client::JoinGroup makes it.
class Member : public Range<Delivery> {
 public:
  // Reports what was marked, and leaves the group. The last delivery is not marked.
  Status Close() {
    return handle_ ? detail::Check(rasputin_member_close(handle_.get())) : Status();
  }

 private:
  friend class Client;
  Member(Range<Delivery> deliveries, std::shared_ptr<rasputin_member> handle)
      : Range<Delivery>(std::move(deliveries)), handle_(std::move(handle)) {}

  std::shared_ptr<rasputin_member> handle_;
};

namespace detail {

inline rasputin_member_options ToC(const MemberOptions& in) {
  return {ToC(in.call), in.ttl.ms(), in.skip_trimmed, in.limit, in.processing_timeout.ms(), {}};
}

inline Delivery From(const rasputin_delivery& in) {
  const rasputin_log_position& at = in.position;
  return {in.partition,
          AllFrom<Record>(in.records, in.count, From),
          {at.stream.collection,
           From(at.stream.name),
           {From(at.group), at.partition, at.next_offset, at.claim, at.expected_offset.value}},
          in.failures};
}

}  // namespace detail

}  // namespace rasputin

#endif  // RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_WORKERS_HPP_
