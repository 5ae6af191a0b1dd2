// Writes results as tables for people and as JSON for programs.
//
// Pure functions. JSON is always valid: bytes that are not UTF-8 go under NAME_base64. Versions and
// the cluster id are JSON strings, because many readers of JSON keep only 53 bits of a number.

#ifndef RASPUTIN_CLIENT_CLI_OUTPUT_OUTPUT_H_
#define RASPUTIN_CLIENT_CLI_OUTPUT_OUTPUT_H_

#include <cstddef>
#include <cstdint>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "api/text/utf8.h"

namespace rasputin::client {

using api::IsUtf8;
using Json = nlohmann::ordered_json;

// Sets `name`, or `name`_base64 if the bytes are not UTF-8.
void SetBytes(Json* object, const std::string& name, const std::string& bytes);

// Formats bytes for one line of a table. It escapes what is not UTF-8; `hex` gives hexadecimal.
std::string Show(const std::string& bytes, bool hex);
// Works like Show, but cuts the text after about `bytes_max` bytes and appends the full size.
std::string ShowShort(const std::string& bytes, bool hex, size_t bytes_max);
// Returns the typed text, or with `hex` the bytes that it spells. `what` names it in an error.
absl::StatusOr<std::string> BytesOf(const std::string& text, bool hex, const std::string& what);

// Returns a text such as "1 range" or "2 ranges".
std::string Counted(uint64_t count, const std::string& noun);
// Aligns the columns with blanks. The first row is the header.
std::string AlignedTable(const std::vector<std::vector<std::string>>& rows);
// Returns "-" for an empty text, or for the id 0.
inline std::string OrDash(const std::string& text) { return text.empty() ? "-" : text; }
inline std::string OrDash(uint64_t id) { return id == 0 ? "-" : std::to_string(id); }

// A result in both forms.
struct Printout {
  Json json;
  std::string text;
};

// Describes one item, column by column. Fields and cells appear in the order of the calls.
class Columns {
 public:
  explicit Columns(Json fields = Json()) : json_(std::move(fields)) {}

  // Adds the field `name` to the JSON, and a cell under `heading` to the text. An empty name or
  // heading leaves that part out. Without `text`, the cell shows the value: "yes" or "no" for a
  // bool, the elements of an array with commas, and "-" for null or for an empty value.
  Columns& Add(const std::string& heading, const std::string& name, Json value,
               const std::optional<std::string>& text = std::nullopt);
  // These add to only one of the forms. A description shows `beside` in a further column.
  Columns& Field(const std::string& name, Json value) { return Add("", name, std::move(value)); }
  Columns& Cell(const std::string& heading, std::string text, std::string beside = "");
  // Adds the cells of `part`, and its fields as the object `name` if it has any.
  Columns& Nest(const std::string& name, const Columns& part);
  // Keeps only the cells with these headings, in this order. The JSON stays as it is.
  Columns& Keep(const std::vector<std::string>& headings);

  Json& json() { return json_; }
  std::vector<std::string> Headings() const;
  std::vector<std::string> Cells() const;
  // Prints an object, and a line for each cell that begins with its heading in lower case.
  Printout Description() const;

 private:
  Json json_;
  std::vector<std::vector<std::string>> cells_;  // Each has a heading, a text and `beside`.
};

// Prints an array, and a table with a line for each row that has cells. If no row has any, the
// text has the headings of `blank`, or is empty.
Printout TableOf(std::vector<Columns> rows, const Columns& blank = Columns());
// Prints the table of `describe(item)` for all items. It has its headings even without an item.
template <typename Items, typename Describe>
Printout ListOf(const Items& items, const Describe& describe) {
  std::vector<Columns> rows;
  for (const auto& item : items) rows.push_back(describe(item));
  return TableOf(std::move(rows), describe(typename Items::value_type()));
}

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_OUTPUT_OUTPUT_H_
