// Holds back disk space for deletions, and judges how much room the disk has [C-8].
//
// A deletion needs space in the log and for a flush before it frees any.
// Only one thread may use the class, except for Room.

#ifndef RASPUTIN_KV_BLOB_RESERVE_H_
#define RASPUTIN_KV_BLOB_RESERVE_H_

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <utility>

#include "kv/blob/blob_files.h"
#include "kv/blob/blob_options.h"
#include "kv/engine/blob_values.h"

namespace rasputin::kv {

class Reserve {
 public:
  // The arguments must outlive the object.
  Reserve(const BlobOptions* options, BlobFiles* files) : options_(options), files_(files) {}

  DiskRoom Room(bool for_piece) const {
    if (spent_bytes_ > 0 || lacking_bytes_ > 0) return DiskRoom::kFull;
    if (!for_piece) return DiskRoom::kAmple;
    const DiskSpace space = files_->Space();
    const uint64_t usual = std::min<uint64_t>(1 << 30, space.total_bytes / 10);
    return space.free_bytes < options_->free_bytes_min.value_or(usual) ? DiskRoom::kScarce
                                                                       : DiskRoom::kAmple;
  }

  // See BlobValues::ReserveIsLow.
  bool IsLow(const Engine& rows) const { return Given() > 0 && Left(rows) < Given() / 2; }
  bool IsAmple(const Engine& rows) const { return Given() > 0 && Left(rows) > Given() / 4 * 3; }

  // Counts the tombstones of a batch that was written.
  void OnWritten(const EngineBatch& batch) {
    if (Given() == 0) {
      tombstone_bytes_ = allowed_bytes_ = 0;
      return;
    }
    for (const EngineBatch::Edit& edit : batch.edits()) {
      if (edit.kind == EngineBatch::Edit::Kind::kDelete) tombstone_bytes_ += edit.key.size();
    }
  }

  // See BlobValues::HasRoomForTombstones. Room that was seen once is granted for good, because the
  // attempts of compactions fill the disk again and again for a moment.
  bool HasRoomForTombstones(const Engine& rows) {
    if (Given() == 0 || tombstone_bytes_ < allowed_bytes_) return true;
    const uint64_t kept = Given() / 3;
    allowed_bytes_ = tombstone_bytes_ + (std::max(Left(rows), kept) - kept) / 2;
    return tombstone_bytes_ < std::max({allowed_bytes_, Given() / 16, kTombstoneBytesMin});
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
      if (held < whole && space.free_bytes + held >= whole + whole / 8)
        files_->SetReserve(whole, whole / 8);
      // The file grows in the background, and a compaction may take its space first.
      const bool is_ample = is_first && space.free_bytes >= 3 * whole;
      lacking_bytes_ = is_ample || files_->ReserveBytes() >= whole ? 0 : whole;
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
  // These are allowed even if another program has taken the space.
  static constexpr uint64_t kTombstoneBytesMin = 1 << 20;

  uint64_t Given() const { return std::max<uint64_t>(spent_bytes_, lacking_bytes_); }
  // The unflushed rows will take their part too.
  uint64_t Left(const Engine& rows) const {
    const uint64_t free = files_->Space().free_bytes + files_->ReserveBytes();
    return free - std::min(free, rows.UnflushedBytes());
  }

  const BlobOptions* const options_;
  BlobFiles* const files_;
  // The disk counts as full until these are taken back.
  std::atomic<uint64_t> spent_bytes_{options_->reserve_spent_bytes};
  // The same holds for a reserve that did not fit at the start, until it does.
  std::atomic<uint64_t> lacking_bytes_{0};
  // These count the keys that were deleted since the disk is full, and how far that may go.
  uint64_t tombstone_bytes_ = 0;
  uint64_t allowed_bytes_ = 0;
  bool tended_ = false;
  uint64_t asked_bytes_ = 0;  // The last attempt to grow to this size has not succeeded.
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_BLOB_RESERVE_H_
