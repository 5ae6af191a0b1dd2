// Keeps a repeated transfer from going on where a failed one has left its stream.
//
// The stream itself remembers that place. Programs do not use this file. It is not thread-safe.

#ifndef RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_STREAM_USE_HPP_
#define RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_STREAM_USE_HPP_

#include <ios>
#include <streambuf>

#include "errors.hpp"

namespace rasputin::detail {

// Lasts for one transfer. If that does not complete, an input goes back to where it was. An output
// cannot be cut, so it counts as spent until the program moves it, as does an input that cannot
// seek.
class StreamUse {
 public:
  StreamUse(std::ios& stream, std::ios::openmode side)
      : stream_(stream), side_(side), was_good_(stream.good()), start_(Seek(0, std::ios::cur)) {}
  ~StreamUse() {
    if (!used_) return;
    const bool can_undo = side_ == std::ios::in && start_ >= 0;
    if (!completed_ && can_undo && Seek(start_, std::ios::beg) == start_) {
      if (was_good_) stream_.clear();
      Mark() = 0;
    } else {
      Mark() = completed_ ? 0 : MarkOf(Seek(0, std::ios::cur));
    }
  }
  StreamUse(const StreamUse&) = delete;
  StreamUse& operator=(const StreamUse&) = delete;

  Status CheckNotSpent() const {
    if (Mark() != MarkOf(start_)) return {};
    return Error{Code::kFailedPrecondition,
                 "a failed transfer has used a part of this stream; open a new one",
                 Reason::kFailedPrecondition};
  }
  bool is_at_beginning() const { return start_ == 0; }
  // Asks an input that has given no byte at its beginning. A device such as /dev/null seems to
  // seek, but stays at 0. An empty file moves, and an empty string refuses to.
  bool IsDevice() const {
    const bool stays = Seek(1, std::ios::beg) == 0;
    Seek(0, std::ios::beg);
    return stays;
  }
  void NoteUse() { used_ = true; }
  void NoteCompletion() { completed_ = true; }

 private:
  // No mark is 0, and no position is below -1.
  static long MarkOf(std::streamoff position) { return static_cast<long>(position + 2); }
  long& Mark() const {
    static const int index = std::ios::xalloc();
    return stream_.iword(index);
  }

  // Returns the new position, or -1. Some buffers that cannot seek throw instead.
  std::streamoff Seek(std::streamoff offset, std::ios::seekdir from) const {
    std::streamoff position = -1;
    rasputin_error_free(Relay().Run([&] {
      if (stream_.rdbuf() != nullptr) position = stream_.rdbuf()->pubseekoff(offset, from, side_);
      return Status();
    }));
    return position;
  }

  std::ios& stream_;
  const std::ios::openmode side_;
  const bool was_good_;
  const std::streamoff start_;
  bool used_ = false;
  bool completed_ = false;
};

}  // namespace rasputin::detail

#endif  // RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_STREAM_USE_HPP_
