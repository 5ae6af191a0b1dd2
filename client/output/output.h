// Writes results as tables for people and as JSON for programs.
//
// Pure functions. JSON is always valid: bytes that are not UTF-8 go under NAME_base64. Versions and
// the cluster id are JSON strings, because many readers of JSON keep only 53 bits of a number.

#ifndef RASPUTIN_CLIENT_OUTPUT_OUTPUT_H_
#define RASPUTIN_CLIENT_OUTPUT_OUTPUT_H_

#include <cstddef>
#include <cstdint>
#include <nlohmann/json.hpp>
#include <string>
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

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_OUTPUT_OUTPUT_H_
