// Text of any encoding, read as UTF-8 in bounded memory, and as soon as it arrives.
//
// The decoding is that of api/text/decoding.h, so a character that the encoding does not have comes
// as a byte that is no UTF-8. Not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_CONTEXT_TEXT_INPUT_H_
#define RASPUTIN_CLIENT_CLI_CONTEXT_TEXT_INPUT_H_

#include <cstddef>
#include <cstdint>
#include <istream>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "api/text/decoding.h"

namespace rasputin::client {

class TextInput {
 public:
  static constexpr int kEnd = -1;

  // `encoding` as iconv names it; "": UTF-8 unless a mark says otherwise. The stream must outlive
  // the object. Error: an unknown encoding.
  static absl::StatusOr<std::unique_ptr<TextInput>> Open(std::istream* in,
                                                         const std::string& encoding);
  TextInput(const TextInput&) = delete;
  TextInput& operator=(const TextInput&) = delete;

  // The next byte, from 0 to 255, or kEnd.
  int Get() { return Peek() == kEnd ? kEnd : static_cast<uint8_t>(text_[at_++]); }
  int Peek() {
    if (at_ == text_.size() && !Fill()) return kEnd;
    return static_cast<uint8_t>(text_[at_]);
  }
  // Returns the text that has arrived, and waits until that has `bytes_min` bytes or is all. It is
  // valid until the next call.
  absl::string_view Ahead(size_t bytes_min = 1);
  // Passes over this many bytes of Ahead.
  void Skip(size_t bytes) { at_ += bytes; }

  // The bytes went through iconv. Otherwise they come as they are, even if they are no UTF-8.
  bool converted() const { return decoder_.converts(); }
  // The stream broke, which is not its end.
  bool failed() const { return in_->bad(); }

 private:
  TextInput(std::istream* in, std::string read, api::TextDecoder decoder);

  // Adds to the text. False: the end.
  bool Fill();

  std::istream* const in_;
  std::string read_;  // Not converted yet.
  api::TextDecoder decoder_;
  std::string text_;
  size_t at_ = 0;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_CONTEXT_TEXT_INPUT_H_
