// Escapes all that a command writes to a terminal, so that no stored text can steer that.
//
// client/cli/output/terminal_text.h says what is escaped. A stream that is no terminal is not
// wrapped, and gets the exact bytes. The streams are as thread-safe as those that they wrap.

#ifndef RASPUTIN_CLIENT_CLI_CONTEXT_ESCAPED_STREAMS_H_
#define RASPUTIN_CLIENT_CLI_CONTEXT_ESCAPED_STREAMS_H_

#include <memory>

#include "client/cli/context/streams.h"

namespace rasputin::client {

class EscapedStreams {
 public:
  // The streams must outlive the object.
  explicit EscapedStreams(const Streams& streams);
  // Writes the bytes of a character that was begun and never completed.
  ~EscapedStreams();
  EscapedStreams(const EscapedStreams&) = delete;
  EscapedStreams& operator=(const EscapedStreams&) = delete;

  const Streams& streams() const { return wrapped_; }

 private:
  class Output;

  Streams wrapped_;
  std::unique_ptr<Output> out_;
  std::unique_ptr<Output> err_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_CONTEXT_ESCAPED_STREAMS_H_
