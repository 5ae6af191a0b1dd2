// See rocks_version_edit.h. An edit is a series of tagged fields. The numbers below are those of
// RocksDB's enums Tag, NewFileCustomTag and ValueType.

#include "kv/engine/rocks_version_edit.h"

#include <cstddef>
#include <cstdint>

namespace rasputin::kv {
namespace {

class EditWalk {
 public:
  explicit EditWalk(std::string* edit) : edit_(*edit) {}

  bool Run() {
    while (ok_ && at_ < edit_.size()) Field(Number());
    return ok_;
  }

 private:
  enum Tag : uint64_t {
    kComparator = 1,
    kLogNumber = 2,
    kNextFileNumber = 3,
    kLastSequence = 4,
    kDeletedFile = 6,
    kPrevLogNumber = 9,
    kMinLogNumberToKeep = 10,
    kNewFile4 = 103,
    kMaxColumnFamily = 203,
    kInAtomicGroup = 300,
    kIgnorableBit = 1 << 13,
  };
  enum FileTag : uint64_t { kTerminate = 1, kRequiredBit = 1 << 6 };
  enum KeyType : uint8_t { kDeletion = 0, kValue = 1, kRangeDeletion = 15, kMaxValidOf7 = 24 };
  // A bound ends with its type and seven bytes of its sequence number.
  static constexpr size_t kTrailerBytes = 8;

  void Field(uint64_t tag) {
    switch (tag) {
      case kLogNumber:
      case kNextFileNumber:
      case kLastSequence:
      case kPrevLogNumber:
      case kMinLogNumberToKeep:
      case kMaxColumnFamily:
      case kInAtomicGroup:
        return SkipNumbers(1);
      case kDeletedFile:
        return SkipNumbers(2);
      case kNewFile4:
        return NewFile();
      default:
        Require(tag == kComparator || (tag & kIgnorableBit) != 0);
        SkipString();
    }
  }

  void NewFile() {
    SkipNumbers(3);  // These are its level, number and size.
    Bound(/*is_lower=*/true);
    Bound(/*is_lower=*/false);
    SkipNumbers(2);  // These are its lowest and highest sequence number.
    for (uint64_t tag = Number(); ok_ && tag != kTerminate; tag = Number()) {
      Require((tag & kRequiredBit) == 0);
      SkipString();
    }
  }

  void Bound(bool is_lower) {
    if (!Require(SkipString() >= kTrailerBytes)) return;
    char& type = edit_[at_ - kTrailerBytes];
    if (is_lower && type >= kMaxValidOf7) type = kRangeDeletion;
    Require(type == kDeletion || type == kValue || type == kRangeDeletion);
  }

  // Returns its length.
  uint64_t SkipString() {
    const uint64_t bytes = Number();
    if (Require(bytes <= edit_.size() - at_)) at_ += bytes;
    return bytes;
  }

  void SkipNumbers(int count) {
    for (int i = 0; i < count; ++i) Number();
  }

  uint64_t Number() {
    uint64_t number = 0;
    for (int shift = 0; Require(shift < 64 && at_ < edit_.size()); shift += 7) {
      const uint64_t byte = static_cast<uint8_t>(edit_[at_++]);
      number |= (byte & 0x7f) << shift;
      if (byte < 0x80) break;
    }
    return number;
  }

  // Returns whether this and all earlier conditions held.
  bool Require(bool condition) { return ok_ = ok_ && condition; }

  std::string& edit_;
  size_t at_ = 0;
  bool ok_ = true;
};

}  // namespace

bool MakeEditPortable(std::string* edit) { return EditWalk(edit).Run(); }

}  // namespace rasputin::kv
