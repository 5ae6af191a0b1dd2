// Implements field_splitter.h with the encodings of RFC 7541, sections 5 and 6.

#include "server/net/transport/field_splitter.h"

#include <algorithm>
#include <iterator>

namespace rasputin::server {
namespace {

constexpr uint8_t kHighBit = 0x80;
constexpr uint8_t kLowBits = 0x7f;
// The last byte of a length between 64 KiB and 2 MiB counts units of 16 KiB.
constexpr int kUnitShift = 14;
constexpr size_t kUnitBytes = size_t{1} << kUnitShift;
constexpr int kShiftMax = 28;

// Each unit begins with one of these, whose last three bytes announce the rest of the unit. After a
// value comes a whole header. After a name come a value and the next name.
constexpr uint8_t kUnitAfterValue[] = {0, 1, 'x', 0x7f, 0xfb, 0x7e};
constexpr uint8_t kUnitAfterName[] = {1, 'x', 0, 0x7f, 0xfb, 0x7e};
static_assert(std::size(kUnitAfterValue) + 0x7f + 0x7b + (0x7e << 7) == kUnitBytes);
// Huffman's code for 'X' has eight bits, so a text of them may end anywhere.
constexpr uint8_t kWholeHuffmanCode = 0xfc;

}  // namespace

uint8_t FieldSplitter::Pass(uint8_t byte) {
  switch (part_) {
    case Part::kField:
      BeginField(byte);
      break;
    case Part::kIndex:
      if (byte < kHighBit) part_ = NextPart();
      break;
    case Part::kFirstLength:
      --texts_left_;
      huffman_ = byte >= kHighBit;
      text_left_ = byte & kLowBits;
      shift_ = 0;
      part_ = text_left_ == kLowBits ? Part::kLength : NextPart();
      break;
    case Part::kLength:
      return PassLength(byte);
    case Part::kText:
      --text_left_;
      part_ = NextPart();
      return filler_left_ > 0 && huffman_ ? kWholeHuffmanCode : byte;
    case Part::kFiller:
      return NextFiller();
  }
  return byte;
}

// The highest bit that is set tells an indexed field, a literal for the table, a new size of the
// table and any other literal apart. The bits below it begin a number.
void FieldSplitter::BeginField(uint8_t byte) {
  uint8_t mask = 0x0f;
  if (byte >= 0x20) mask = 0x1f;
  if (byte >= 0x40) mask = 0x3f;
  if (byte >= kHighBit) mask = kLowBits;
  if (mask == 0x0f || mask == 0x3f) texts_left_ = (byte & mask) == 0 ? 2 : 1;
  part_ = (byte & mask) == mask ? Part::kIndex : NextPart();
}

uint8_t FieldSplitter::PassLength(uint8_t byte) {
  text_left_ += static_cast<size_t>(byte & kLowBits) << shift_;
  if (byte >= kHighBit) {
    shift_ = std::min(shift_ + 7, kShiftMax);
    return byte;
  }
  part_ = Part::kText;
  if (shift_ != kUnitShift || text_left_ <= kTextBytesMax) return byte;
  filler_left_ = (byte - size_t{1}) * kUnitBytes;
  text_left_ -= filler_left_;
  return 1;
}

uint8_t FieldSplitter::NextFiller() {
  const size_t at = kUnitBytes - 1 - --filler_left_ % kUnitBytes;
  part_ = NextPart();
  if (at >= std::size(kUnitAfterValue)) return 'x';
  return texts_left_ > 0 ? kUnitAfterName[at] : kUnitAfterValue[at];
}

FieldSplitter::Part FieldSplitter::NextPart() const {
  if (text_left_ > 0) return Part::kText;
  if (filler_left_ > 0) return Part::kFiller;
  return texts_left_ > 0 ? Part::kFirstLength : Part::kField;
}

}  // namespace rasputin::server
