// The standard streams of the program, and what is known about their other ends.
//
// These are plain values, which main.cc fills in. The defaults describe streams in memory.

#ifndef RASPUTIN_CLIENT_CLI_CONTEXT_STREAMS_H_
#define RASPUTIN_CLIENT_CLI_CONTEXT_STREAMS_H_

#include <cstddef>
#include <cstdint>
#include <istream>
#include <ostream>

namespace rasputin::client {

// This moves the cursor to the upper left corner, and removes everything from there on.
inline constexpr char kClearScreen[] = "\x1b[H\x1b[J";

struct WindowSize {
  size_t columns = 80;
  size_t rows = 24;
};

struct Streams {
  std::istream* in = nullptr;
  std::ostream* out = nullptr;
  std::ostream* err = nullptr;
  // This is `out` without escaping, and EscapedStreams sets it. It is for the program's own control
  // sequences. Any other text must first pass EscapeForTerminal.
  std::ostream* raw_out = nullptr;
  bool terminal = false;      // `err` is one: progress may be shown.
  bool out_terminal = false;  // `out` is one: it may be written over.
  bool in_terminal = false;   // `in` is one: somebody can answer.
  // Whether the reader of `out` has gone away, as `head` does when it has enough. Optional.
  bool (*reader_gone)() = nullptr;
  // Makes durable what was flushed to `out`, if that is a file. Returns false if it fails.
  bool (*settle_out)() = [] { return true; };
  bool out_pipe = false;     // Another program reads `out`, and may write to the same terminal.
  bool out_escapes = false;  // `out` understands escape sequences.
  bool out_colours = false;
  bool out_utf8 = false;
  bool in_file = false;   // `in` is a regular file.
  uint64_t in_bytes = 0;  // The size of `in` if it is a file, and otherwise 0.
  // These three give the present state, and are thread-safe.
  WindowSize (*out_size)() = [] { return WindowSize(); };
  WindowSize (*err_size)() = [] { return WindowSize(); };
  bool (*in_background)() = [] { return false; };
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_CONTEXT_STREAMS_H_
