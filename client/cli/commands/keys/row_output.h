// Rows on their way to standard output, in a form that never passes for the whole if it broke off.
//
// The end of the last row is held back until another row or End comes: also what a killed process
// leaves is cut in the middle of a row, or lacks the end of its array. Not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_ROW_OUTPUT_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_ROW_OUTPUT_H_

#include <cstdint>
#include <ostream>
#include <string>

#include "rasputin/kv/v1/kv.pb.h"

namespace rasputin::client {

enum class RowForm : uint8_t {
  kTable = 1,        // Columns between tabs; long values are cut.
  kJsonArray = 2,    // One array of objects.
  kJsonLines = 3,    // One object a line, with the fields of kJsonArray.
  kCsv = 4,          // With a header. No cell is a formula.
  kSpreadsheet = 5,  // Like kCsv, and no text turns into a number or date either.
};

// An import recognises these between the columns of CSV.
inline constexpr char kSeparators[] = ",;\t|";

// What begins the last line of rows that broke off, except in an array.
inline constexpr char kIncomplete[] = "incomplete: ";

class RowOutput {
 public:
  struct Options {
    RowForm form = RowForm::kTable;
    bool keys_only = false;
    bool hex = false;      // In a table.
    char separator = ',';  // In CSV.
  };

  // The stream must outlive the object.
  RowOutput(const Options& options, std::ostream* out);

  // False: the stream takes no more.
  bool Write(const kv::v1::KeyValue& row);
  // `whole`: nothing is missing. Otherwise the output ends in a way that no reader takes for whole.
  void End(bool whole);
  uint64_t rows() const { return rows_; }

 private:
  std::string BodyOf(const kv::v1::KeyValue& row) const;
  std::string CellsOf(const kv::v1::KeyValue& row) const;
  bool IsCsv() const;
  void Flush();

  const Options options_;
  std::ostream* const out_;
  std::string buffer_;
  uint64_t rows_ = 0;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_ROW_OUTPUT_H_
