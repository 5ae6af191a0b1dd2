// See escaped_streams.h.

#include "client/cli/context/escaped_streams.h"

#include <cstddef>
#include <ios>
#include <memory>
#include <mutex>
#include <ostream>
#include <streambuf>

#include "client/cli/context/streams.h"
#include "client/cli/output/terminal_text.h"

namespace rasputin::client {

// Has no buffer of its own, so that a failure of the real stream shows at once.
class EscapedStreams::Output : public std::streambuf {
 public:
  explicit Output(std::ostream* real) : real_(real) {}
  ~Output() override { *real_ << text_.Finish(); }
  Output(const Output&) = delete;
  Output& operator=(const Output&) = delete;

  std::ostream* stream() { return &stream_; }

 private:
  std::streamsize xsputn(const char* bytes, std::streamsize size) override {
    const std::lock_guard<std::mutex> lock(mutex_);
    return (*real_ << text_.Add({bytes, static_cast<size_t>(size)})).good() ? size : 0;
  }
  int_type overflow(int_type byte) override {
    if (byte == traits_type::eof()) return 0;
    const char one = traits_type::to_char_type(byte);
    return xsputn(&one, 1) == 1 ? byte : traits_type::eof();
  }
  int sync() override { return real_->flush().good() ? 0 : -1; }

  std::ostream* const real_;
  std::mutex mutex_;
  TerminalText text_;
  std::ostream stream_{this};
};

EscapedStreams::EscapedStreams(const Streams& streams) : wrapped_(streams) {
  wrapped_.raw_out = streams.out;
  if (streams.out_terminal) {
    out_ = std::make_unique<Output>(streams.out);
    wrapped_.out = out_->stream();
  }
  if (streams.terminal) {
    err_ = std::make_unique<Output>(streams.err);
    wrapped_.err = err_->stream();
  }
}

EscapedStreams::~EscapedStreams() = default;

}  // namespace rasputin::client
