// Turns the bytes of a text file into UTF-8, with the C library's iconv.
//
// Nothing is guessed. A text is in the encoding that its byte order mark names, or else the user,
// or else in UTF-8, whose bytes stay as they are. The functions are pure, and a TextDecoder is not
// thread-safe.

#ifndef RASPUTIN_API_TEXT_DECODING_H_
#define RASPUTIN_API_TEXT_DECODING_H_

#include <cstddef>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace rasputin::api {

// Returns the text of a whole file, with LF at the end of each line and without byte order marks.
// A file without a mark may hold bytes that are no UTF-8, but no zero byte. An error is
// INVALID_ARGUMENT, and its message continues a sentence that begins with the name of the file.
absl::StatusOr<std::string> DecodeText(absl::string_view bytes);

// Decodes a text piece by piece.
class TextDecoder {
 public:
  // Stands for a character that the encoding does not have. It is no UTF-8, so that a reader of
  // lines can tell which one is wrong, and go on behind it.
  static constexpr char kNoText = '\xFF';

  // Returns whether Open needs more than these first bytes, unless the text ends with them.
  static bool MayBeginMark(absl::string_view bytes);
  // Removes the mark from the first `bytes` of a text. `encoding` is a name of iconv, or empty.
  static absl::StatusOr<TextDecoder> Open(std::string* bytes, std::string encoding);

  // Moves `bytes` to the end of `text`. The beginning of a character stays, unless they are `last`.
  void Decode(std::string* bytes, bool last, std::string* text);
  // False: the text is taken as UTF-8, without a check.
  bool converts() const { return converter_ != nullptr; }

 private:
  TextDecoder() = default;

  std::shared_ptr<void> converter_;  // An iconv_t.
  size_t unit_bytes_ = 1;            // The smallest character has this many.
};

}  // namespace rasputin::api

#endif  // RASPUTIN_API_TEXT_DECODING_H_
