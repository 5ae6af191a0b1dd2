// See frame_buffer.h.

#include "consensus/log/frame_buffer.h"

#include <glog/logging.h>

namespace rasputin::consensus::log {

void FrameBuffer::AppendReference(const absl::Cord& payload) {
  references_.push_back({flat_.size(), payload});
  referenced_bytes_ += payload.size();
}

void FrameBuffer::Clear() {
  flat_.clear();
  references_.clear();
  referenced_bytes_ = 0;
}

std::vector<absl::string_view> FrameBuffer::Parts(size_t from) const {
  const absl::string_view flat = flat_;
  std::vector<absl::string_view> parts;
  for (const Reference& reference : references_) {
    CHECK_LE(from, reference.flat_offset);
    parts.push_back(flat.substr(from, reference.flat_offset - from));
    for (const absl::string_view chunk : reference.payload.Chunks()) parts.push_back(chunk);
    from = reference.flat_offset;
  }
  if (from < flat.size()) parts.push_back(flat.substr(from));
  return parts;
}

}  // namespace rasputin::consensus::log
