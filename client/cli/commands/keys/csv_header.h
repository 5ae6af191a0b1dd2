// Finds the header of CSV: its line, its separator, and the columns of key and value.
//
// A first line `sep=;`, which spreadsheets write, names the separator. Otherwise it is the one with
// which the wanted columns appear. Titles above the header are passed over. Errors never show what
// the header holds, because that may be data. Not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_CSV_HEADER_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_CSV_HEADER_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/cli/commands/keys/csv_records.h"
#include "client/cli/commands/keys/row_input.h"

namespace rasputin::client {

struct CsvHeader {
  // Where a text stands, and where it stands in base64 if it could not be written.
  struct Column {
    std::optional<size_t> text;
    std::optional<size_t> base64;
  };

  // Leaves the records behind the header.
  static absl::StatusOr<CsvHeader> Read(const RowInputOptions& options, CsvRecords* records);

  // Files that were joined have a header each. This returns the record as a header if it has the
  // same names, in any case and order. Behind a byte order mark, the wanted columns are enough.
  std::optional<CsvHeader> OfNextFile(const RowInputOptions& options,
                                      const CsvRecord& record) const;
  // Returns whether the columns that are imported stand in the same places in both headers.
  bool ReadsRowsLike(const CsvHeader& other, const RowInputOptions& options) const;

  uint64_t line = 0;
  char separator = ',';
  std::vector<std::string> names;  // They have no blanks at their edges, and may be empty.
  bool padded = false;             // The file has blanks around its cells.
  bool has_title = false;          // Lines with text stand above it.
  Column key;
  Column value;  // For whole rows, this is the column `value`, if there is one.
  std::optional<size_t> expires;
  std::optional<size_t> lease_id;
  bool is_of_export = false;  // It has the columns that only `kv export` writes.
};

// Whether a record is an empty line, or an empty row of a spreadsheet.
bool IsEmptyRecord(const CsvRecord& record);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_CSV_HEADER_H_
