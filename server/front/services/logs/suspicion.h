// Singles out the record at which the members of a group keep ending [C-40].
//
// This is the arithmetic of one row. Polls read and write the rows. It is a plain value.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_LOGS_SUSPICION_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_LOGS_SUSPICION_H_

#include <cstdint>
#include <optional>

#include "rasputin/storage/v1/log.pb.h"

namespace rasputin::server {

class Suspicion {
 public:
  using Row = std::optional<storage::v1::LogSuspicion>;
  // [C-42] What the group's other partitions say about the end of this one's last member.
  struct OtherCauses {
    bool overlapped = false;         // Another lone delivery may have been in hand at that time.
    uint64_t last_delivered_ms = 0;  // The newest of them that is not processed left then.
  };

  // Keeps what still holds of `stored`, now that the group's next record has the offset `next`.
  Suspicion(Row stored, uint64_t next);

  const Row& row() const { return row_; }
  bool comes_alone() const { return row_.has_value() && next_ < row_->alone_before(); }
  uint64_t in_hand() const { return row_.has_value() ? row_->in_hand() : 0; }
  uint32_t failures() const { return row_.has_value() ? row_->failures() : 0; }
  uint64_t failed_ms() const { return row_.has_value() ? row_->failed_ms() : 0; }
  // Returns when the next record last left in a lone delivery, or 0.
  uint64_t delivered_ms() const { return row_.has_value() ? row_->delivered_ms() : 0; }
  // [C-42] Returns whether the next record must be the only lone delivery of the whole group.
  bool is_exclusive() const { return failed_ms() != 0; }
  // Returns how many records a lone delivery may have.
  uint64_t RecordsMax() const;
  // Returns how long the next record must still wait. The first pause lasts `unit_ms`.
  // `busy_since_ms` is the time of the claim if the member has other work, and else 0.
  uint64_t PauseLeftMs(uint64_t now_ms, uint64_t busy_since_ms, uint64_t unit_ms) const;

  // A member takes the free partition. Its usual delivery would have this many `records`.
  void Claim(uint64_t records, uint64_t now_ms, const OtherCauses& others);
  // The member gives the partition up between two deliveries.
  void Release();
  // The member gets this many records alone.
  void Deliver(uint64_t records, uint64_t now_ms);

 private:
  Row row_;
  uint64_t next_;
  // The last lone delivery left at this time, and has been processed since the row was written.
  std::optional<uint64_t> processed_delivery_ms_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_LOGS_SUSPICION_H_
