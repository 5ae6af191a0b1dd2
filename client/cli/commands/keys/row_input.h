// Rows to import: JSON objects in lines or arrays, or CSV with a header, as people save them.
//
// Memory is bounded: a row has at most kRowBytesMax bytes of text. Errors of a row say what is
// wrong with it and never what it holds. Not responsible for encodings (text_input.h) nor for
// limits of keys and values. Not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_ROW_INPUT_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_ROW_INPUT_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/cli/context/text_input.h"

namespace rasputin::client {

// The longest value there is, with every byte escaped, and its key.
inline constexpr size_t kRowBytesMax = 32 << 20;

struct RowInputOptions {
  // "jsonl", "csv", or "": by the first character.
  std::string format;
  std::optional<char> separator;  // Of CSV; without it, the header tells.
  bool trim = false;              // Blanks around the cells of CSV go, unless they stand in quotes.
  // Where key and value stand. Under the default names those in base64 count, too. Upper
  // and lower case matter only where two names differ by nothing else.
  std::string key_column = "key";
  std::string value_column = "value";
  // The value is the whole row as a JSON object, and `value_column` is not looked at.
  bool whole_row = false;
  // No line below the header of CSV is taken for the header of another file.
  bool one_header = false;
  // The field `expires` is needed, so CSV without that column is refused.
  bool needs_lives = false;
};

struct InputRow {
  std::string key;
  std::string value;
  // These have the fields of that name as they are written, or are empty.
  std::string expires;
  std::string lease_id;
  std::string version;        // Only JSON has it.
  bool is_of_export = false;  // The header of its CSV is that of `kv export`.
};

class RowInput {
 public:
  // The text must outlive the object. Error: the header does not fit the options.
  static absl::StatusOr<std::unique_ptr<RowInput>> Open(const RowInputOptions& options,
                                                        TextInput* text);
  virtual ~RowInput() = default;

  // False: the end. An error is that of one row; the next call goes on behind it. After
  // FAILED_PRECONDITION the rest cannot be understood, and the next call gives the end.
  virtual absl::StatusOr<bool> Next(InputRow* row) = 0;
  // Returns sentences about what was read although it may not be meant so.
  virtual std::vector<std::string> Remarks() const { return {}; }
  // Where the row of the last Next began, from 1.
  uint64_t line() const { return line_; }

 protected:
  uint64_t line_ = 0;
};

// The two forms; RowInput::Open chooses.
std::unique_ptr<RowInput> OpenJsonRows(const RowInputOptions& options, TextInput* text);
absl::StatusOr<std::unique_ptr<RowInput>> OpenCsvRows(const RowInputOptions& options,
                                                      TextInput* text);

// Errors that both forms have.
absl::Status NotUtf8Error();
absl::Status TooLongError();
absl::Status EndlessError();
absl::Status BrokeOffError();

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_ROW_INPUT_H_
