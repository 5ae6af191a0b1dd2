// Cuts JSON into the texts of its rows, without parsing them.
//
// The rows may stand in lines, spread over lines, or in arrays of any layout and length. After a
// row that breaks off, the next one is found again, which nlohmann's parser cannot do. A row has at
// most kRowBytesMax bytes. The class is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_JSON_OBJECTS_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_JSON_OBJECTS_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "client/cli/context/text_input.h"

namespace rasputin::client {

class JsonObjects {
 public:
  // The text must outlive the object.
  explicit JsonObjects(TextInput* text) : text_(text) {}

  // False: the end. An error is that of one row; the next call goes on behind it. A row that is
  // spread over lines loses the blanks between its parts.
  absl::StatusOr<bool> Next(std::string* object);
  // Where that row begins, from 1.
  uint64_t line() const { return line_; }

 private:
  int Take();
  // Passes over what stands between rows, and returns the next character.
  int SkipToRow();
  absl::Status ReadObject(std::string* object);
  // Reads up to the closing quote. Returns false if the line ends first.
  bool ReadString(std::string* object);
  // Returns false if the line seems to have no end.
  bool SkipLine();

  TextInput* const text_;
  uint64_t line_ = 0;
  uint64_t next_line_ = 1;
  int last_ = '\n';  // This character was taken last.
  bool in_array_ = false;
  bool in_wrong_line_ = false;
  bool ended_ = false;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_JSON_OBJECTS_H_
