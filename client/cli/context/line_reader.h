// Divides text into lines, for every command that reads some.
//
// A line ends with LF, CR LF or CR, and is returned as soon as its end has arrived. Files that were
// joined have a byte order mark at the start of each, and those of DOS end with Ctrl-Z; both are
// left out. Memory is bounded, and a line without an end is not read for ever. Not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_CONTEXT_LINE_READER_H_
#define RASPUTIN_CLIENT_CLI_CONTEXT_LINE_READER_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "client/cli/context/text_input.h"

namespace rasputin::client {

class LineReader {
 public:
  // The text must outlive the object.
  LineReader(TextInput* text, size_t bytes_max) : text_(text), bytes_max_(bytes_max) {}

  // Lets a lone CR end lines only if the text has no LF within `bytes_max` bytes, and waits until
  // that is known. Call it before the first line is read.
  void PreferLineFeeds();

  // Gives the next line without its end, also an empty one. False: there is none. What a broken
  // stream has left of its last line is none.
  bool Next(std::string* line);

  // The number of that line, from 1.
  uint64_t number() const { return number_; }
  // That line has more than `bytes_max` bytes, and was cut there. Next passes over its rest.
  bool too_long() const { return too_long_; }
  // Next has given up, because that rest was several times as long again.
  bool endless() const { return endless_; }
  // The bytes that were left out between that line and the one before.
  const std::string& gap() const { return gap_; }

 private:
  // Reads up to the end of a line, or until it has more than `bytes_max` bytes. Returns false in
  // the second case. `line` may be null.
  bool ReadToEnd(size_t bytes_max, std::string* line);

  TextInput* const text_;
  const size_t bytes_max_;
  uint64_t number_ = 0;
  bool splits_at_cr_ = true;
  bool too_long_ = false;
  bool endless_ = false;
  std::string end_;  // It ended the last line. The LF behind a CR may be yet to come.
  std::string gap_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_CONTEXT_LINE_READER_H_
