// Divides CSV (RFC 4180) into records and cells. It knows nothing of a header.
//
// A cell may stand in quotes, with blanks around them, and then hold separators, line ends and
// quotes that are written twice. A record has at most kRowBytesMax bytes. Not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_CSV_RECORDS_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_CSV_RECORDS_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/cli/context/line_reader.h"
#include "client/cli/context/text_input.h"

namespace rasputin::client {

struct CsvCell {
  std::string text;
  bool quoted = false;
  bool padded = false;  // Blanks stand at its edges, outside of any quotes.
};

struct CsvRecord {
  uint64_t line = 0;    // Where it begins.
  bool marked = false;  // A byte order mark stood before it, so another file begins here.
  std::vector<CsvCell> cells;
};

class CsvRecords {
 public:
  // The text must outlive the object.
  explicit CsvRecords(TextInput* text);

  // False: the end. An error is that of one record; the next call goes on behind it.
  absl::StatusOr<bool> Next(char separator, CsvRecord* record);

  // Until Settle, the text can be read again from its start, with another separator. Only its first
  // lines are read meanwhile, and a record that goes beyond them is too long.
  void Rewind() { replayed_ = 0; }
  void Settle() { settled_ = true; }

 private:
  struct Line {
    std::string text;
    std::string gap;
    uint64_t number = 0;
    bool too_long = false;
  };

  bool NextLine();
  bool IsBeyondFirstLines() const;
  // Both begin at `at_`, and leave it at the separator or the end of the line.
  absl::Status ReadCell(char separator, CsvCell* cell);
  absl::Status ReadQuoted(std::string* text);

  LineReader lines_;
  std::vector<Line> first_lines_;
  size_t first_bytes_ = 0;
  size_t replayed_ = 0;
  bool settled_ = false;
  bool in_endless_cell_ = false;  // Its further lines must not pass for records.
  bool gave_up_ = false;
  Line line_;
  size_t at_ = 0;
  size_t record_bytes_ = 0;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_CSV_RECORDS_H_
