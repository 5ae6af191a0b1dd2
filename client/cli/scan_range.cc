// See scan_range.h.

#include "client/cli/scan_range.h"

#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace rasputin::client {

absl::StatusOr<kv::v1::ScanRequest> ScanRangeOf(const Context& context) {
  const CommandLine& line = context.line;
  const bool by_prefix = line.Has("prefix");
  absl::StatusOr<std::string> start = BytesOf(line.Operand(0), context.hex(), "START");
  if (!start.ok()) return start.status();
  absl::StatusOr<std::string> end = BytesOf(line.Operand(1), context.hex(), "END");
  if (!end.ok()) return end.status();
  if (by_prefix) {
    const absl::StatusOr<std::string> prefix =
        BytesOf(line.Text("prefix"), context.hex(), "--prefix");
    if (!prefix.ok()) return prefix.status();
    if (line.operands().size() > 1 || (!start->empty() && !absl::StartsWith(*start, *prefix))) {
      return absl::InvalidArgumentError(
          "give either --prefix or START and END; beside --prefix, START must begin with it");
    }
    if (start->empty()) start = *prefix;
    end = EndOfPrefix(*prefix);
  }
  if (!end->empty() && *start >= *end) {
    return absl::InvalidArgumentError(
        "START must come before END, in the order of the bytes: nothing lies between them");
  }
  kv::v1::ScanRequest request;
  request.set_collection(line.Text("collection"));
  request.set_start(*std::move(start));
  request.set_end(*std::move(end));
  return request;
}

std::string HowToGoOn(uint64_t rows) {
  if (rows == 0) return "nothing was written";
  return absl::StrCat("it broke off after ", rows,
                      " rows, and what was written is not the whole; to go on from there, run it "
                      "again with the last key as START (that row comes once more)");
}

}  // namespace rasputin::client
