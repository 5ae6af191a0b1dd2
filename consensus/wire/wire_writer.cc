// Implementation of wire_writer.h.
//
// Thread-safety: see the header.

#include "consensus/wire/wire_writer.h"

#include <algorithm>
#include <cstring>
#include <utility>

namespace rasputin::consensus::wire {

void WireWriter::Bytes(uint32_t field, const absl::Cord& value) {
  if (value.empty()) return;
  PutVarint(WireTag(field, kWireBytes));
  PutVarint(value.size());
  if (value.size() <= copied_bytes_max_) {
    for (absl::string_view chunk : value.Chunks()) PutRaw(chunk);
    return;
  }
  Flush();
  cord_.Append(value);
}

void WireWriter::Bytes(uint32_t field, absl::string_view value) {
  if (value.empty()) return;
  PutVarint(WireTag(field, kWireBytes));
  PutVarint(value.size());
  PutRaw(value);
}

absl::Cord WireWriter::Finish() {
  Flush();
  return std::exchange(cord_, absl::Cord());
}

void WireWriter::Grow(size_t bytes) {
  flat_.resize(std::max({used_ + bytes, 2 * flat_.size(), copied_bytes_max_}));
}

void WireWriter::PutRaw(absl::string_view bytes) {
  std::memcpy(Room(bytes.size()), bytes.data(), bytes.size());
  used_ += bytes.size();
}

void WireWriter::Flush() {
  if (used_ == 0) return;
  // A copy for a few bytes; a long run of small messages is handed over as it is.
  if (used_ <= copied_bytes_max_) {
    cord_.Append(absl::string_view(flat_.data(), used_));
  } else {
    flat_.resize(used_);
    cord_.Append(std::exchange(flat_, std::string()));
  }
  used_ = 0;
}

}  // namespace rasputin::consensus::wire
