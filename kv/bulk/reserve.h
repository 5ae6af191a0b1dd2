// Holds back disk space for deletions, and judges how much room the disk has [C-8].
//
// A deletion needs space in the log and for a flush before it frees any.
// Only one thread may use the class, except for Room.

#ifndef RASPUTIN_KV_BULK_RESERVE_H_
#define RASPUTIN_KV_BULK_RESERVE_H_

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <utility>

#include "kv/bulk/bulk_files.h"
#include "kv/bulk/bulk_options.h"
#include "kv/engine/bulk_values.h"

namespace rasputin::kv {

class Reserve {
 public:
  // The arguments must outlive the object.
  Reserve(const BulkOptions* options, BulkFiles* files) : options_(options), files_(files) {}

  DiskRoom Room(bool for_piece) const {
    if (spent_bytes_ > 0 || lacking_bytes_ > 0) return DiskRoom::kFull;
    if (!for_piece) return DiskRoom::kAmple;
    const DiskSpace space = files_->Space();
    const uint64_t usual = std::min<uint64_t>(1 << 30, space.total_bytes / 10);
    return space.free_bytes < options_->free_bytes_min.value_or(usual) ? DiskRoom::kScarce
                                                                       : DiskRoom::kAmple;
  }

  // See BulkValues::ReserveIsLow. The unflushed rows will take their part too.
  bool IsLow(const Engine& rows) const {
    const uint64_t given = std::max<uint64_t>(spent_bytes_, lacking_bytes_);
    return given > 0 &&
           files_->Space().free_bytes + files_->ReserveBytes() < given / 2 + rows.UnflushedBytes();
  }

  // Gives the reserve to the disk. Returns false if there was none.
  bool Spend() {
    const uint64_t held = files_->ReserveBytes();
    if (held == 0) return false;
    spent_bytes_ = held;
    files_->SetReserve(0, 0);
    return true;
  }

  // Brings the reserve towards the size that suits the data. It grows with them in four steps, but
  // takes at most an eighth of the disk and half of what is free.
  void Tend(uint64_t value_bytes, uint64_t row_bytes) {
    const DiskSpace space = files_->Space();
    // Deleting only a few rows would not help a full disk.
    if (row_bytes >= std::min(4 * options_->reserve_bytes_max, space.total_bytes / 16))
      value_bytes += row_bytes;
    const uint64_t step = options_->reserve_bytes_max / 4;
    const uint64_t suited =
        step == 0 ? 0 : step * std::min<uint64_t>(4, (value_bytes + step - 1) / step);
    const uint64_t held = files_->ReserveBytes();
    // An earlier process may have spent the reserve. New data must not take its place.
    const bool is_first = !std::exchange(tended_, true);
    if ((is_first && held == 0 && spent_bytes_ == 0) || lacking_bytes_ > 0) {
      const uint64_t whole = std::min(suited, space.total_bytes / 8);
      lacking_bytes_ = space.free_bytes < whole + whole / 8 ? whole : 0;
      if (lacking_bytes_ == 0 && whole > 0) files_->SetReserve(asked_bytes_ = whole, whole / 8);
      return;
    }
    const uint64_t owed = std::min<uint64_t>(spent_bytes_, suited);
    if (held >= asked_bytes_ || held < owed) asked_bytes_ = 0;
    if (held >= owed) spent_bytes_ = 0;
    if (held > suited) files_->SetReserve(suited, 0);
    if (held >= suited) return;
    if (held < owed) {
      // Without a margin it would take back at once what it has just given.
      if (space.free_bytes >= owed + owed / 8) files_->SetReserve(owed, owed / 8);
      return;
    }
    const uint64_t wanted =
        std::min({suited, space.total_bytes / 8, (space.free_bytes + held) / 2});
    // A quota may refuse what the free space allows. Asking again and again would fill it each
    // time.
    if (wanted > held && std::exchange(asked_bytes_, wanted) != wanted)
      files_->SetReserve(wanted, wanted / 8);
  }

  bool IsIdle() const { return Room(false) != DiskRoom::kFull && files_->ReserveBytes() == 0; }

 private:
  const BulkOptions* const options_;
  BulkFiles* const files_;
  // The disk counts as full until these are taken back.
  std::atomic<uint64_t> spent_bytes_{options_->reserve_spent_bytes};
  // The same holds for a reserve that did not fit at the start, until it does.
  std::atomic<uint64_t> lacking_bytes_{0};
  bool tended_ = false;
  uint64_t asked_bytes_ = 0;  // The last attempt to grow to this size has not succeeded.
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_BULK_RESERVE_H_
