// Holds the bytes of one write to the log. Small pieces are copied into one string, and large
// payloads are only referred to, at their places between those pieces.
//
// The class knows nothing of records or headers. It is not thread-safe.

#ifndef RASPUTIN_CONSENSUS_LOG_FRAME_BUFFER_H_
#define RASPUTIN_CONSENSUS_LOG_FRAME_BUFFER_H_

#include <cstddef>
#include <string>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"

namespace rasputin::consensus::log {

class FrameBuffer {
 public:
  // Returns the copied bytes. What is appended to them follows all references made so far. They
  // must not be cut to less than they were at the last reference.
  std::string* flat() { return &flat_; }
  void AppendReference(const absl::Cord& payload);
  // Keeps the memory of the copied bytes for the next use.
  void Clear();

  size_t size() const { return flat_.size() + referenced_bytes_; }
  size_t referenced_bytes() const { return referenced_bytes_; }
  // Returns all bytes from offset `from` on, which must not lie behind the first reference. The
  // views are valid until the next change.
  std::vector<absl::string_view> Parts(size_t from) const;

 private:
  struct Reference {
    size_t flat_offset = 0;
    absl::Cord payload;
  };

  std::string flat_;
  std::vector<Reference> references_;
  size_t referenced_bytes_ = 0;
};

}  // namespace rasputin::consensus::log

#endif  // RASPUTIN_CONSENSUS_LOG_FRAME_BUFFER_H_
