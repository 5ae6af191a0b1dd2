// Puts bytes into two cells of CSV, so that a spreadsheet keeps them and an import gets them back.
//
// Text that a spreadsheet would change gets an apostrophe in front, and its exact bytes stand in
// base64 beside it. That second cell tells the apostrophe from one of the text. Bytes that are no
// text stand only there. The functions are pure.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_SHEET_CELLS_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_SHEET_CELLS_H_

#include <cstdint>
#include <optional>
#include <string>

namespace rasputin::client {

enum class CellGuard : uint8_t {
  kFormulas = 1,     // Numbers such as -5 are none, and stay as they are.
  kConversions = 2,  // Also all that may become a date, a truth value or another number.
};

struct SheetCells {
  std::string text;
  std::string base64;
};

SheetCells ToSheetCells(const std::string& bytes, CellGuard guard);
// The text wins, since it may have been edited. Returns nullopt if the base64 is needed and wrong.
std::optional<std::string> FromSheetCells(const SheetCells& cells);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_SHEET_CELLS_H_
