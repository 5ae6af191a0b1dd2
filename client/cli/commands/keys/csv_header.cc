// See csv_header.h.

#include "client/cli/commands/keys/csv_header.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "client/cli/commands/keys/row_output.h"
#include "client/cli/output/output.h"

namespace rasputin::client {
namespace {

constexpr int kTitlesMax = 20;

absl::Status WrongHeader(uint64_t line, absl::string_view why) {
  return absl::InvalidArgumentError(absl::StrCat("line ", line, ": ", why));
}

size_t CountFilled(const CsvRecord& record) {
  return static_cast<size_t>(
      std::count_if(record.cells.begin(), record.cells.end(), [](const CsvCell& cell) {
        return !(cell.quoted ? absl::string_view(cell.text) : absl::StripAsciiWhitespace(cell.text))
                    .empty();
      }));
}

// Word processors and web pages leave blanks that nobody sees.
std::string BareName(const std::string& name) {
  const std::string plain = absl::StrReplaceAll(name, {{"\u00A0", " "}, {"\u200B", ""}});
  return std::string(absl::StripAsciiWhitespace(plain));
}

// Returns the places of a name, or else of that name in another case.
std::vector<size_t> PlacesOf(const std::string& name, const std::vector<std::string>& names) {
  std::vector<size_t> exact;
  std::vector<size_t> alike;
  const std::string wanted = BareName(name);
  for (size_t i = 0; i < names.size(); ++i) {
    if (names[i] == name) exact.push_back(i);
    if (absl::EqualsIgnoreCase(BareName(names[i]), wanted)) alike.push_back(i);
  }
  return exact.empty() ? alike : exact;
}

// NOT_FOUND means that the line is no header.
absl::Status FindColumn(const std::string& name, const std::string& by_default,
                        const CsvHeader& header, CsvHeader::Column* column) {
  const std::vector<size_t> texts = PlacesOf(name, header.names);
  const std::vector<size_t> twins = PlacesOf(absl::StrCat(name, "_base64"), header.names);
  if (texts.size() > 1)
    return WrongHeader(header.line, absl::StrCat("two columns are named '", name, "': rename one"));
  if (!texts.empty()) column->text = texts[0];
  if ((name == "key" || name == "value") && !twins.empty()) column->base64 = twins[0];
  if (column->text.has_value() || column->base64.has_value()) return absl::OkStatus();
  const bool has_other_quotes = !PlacesOf("'" + name + "'", header.names).empty() ||
                                !PlacesOf("\u201C" + name + "\u201D", header.names).empty();
  return absl::NotFoundError(absl::StrCat(
      "line ", header.line, " must name the columns, and none of its ", header.names.size(),
      " is named '", name, "'; ",
      has_other_quotes ? "that name stands in other quotes than the straight double ones of CSV"
                       : absl::StrCat("--", by_default, "-column names another one"),
      header.names.size() == 1
          ? ", and --separator what stands between them, for example ';' or tab"
          : ""));
}

absl::StatusOr<CsvHeader> HeaderOf(const RowInputOptions& options, char separator,
                                   const CsvRecord& record) {
  CsvHeader header;
  header.line = record.line;
  header.separator = separator;
  std::set<std::string> seen;
  bool has_twice = false;
  for (const CsvCell& cell : record.cells) {
    if (!IsUtf8(cell.text) || absl::StrContains(cell.text, '\0'))
      return absl::NotFoundError(WrongHeader(record.line, NotUtf8Error().message()).message());
    const std::string& name = header.names.emplace_back(absl::StripAsciiWhitespace(cell.text));
    has_twice |= !name.empty() && !seen.insert(name).second;
    // One stray blank at the end of the line does not say how the rows are written.
    const bool leads = cell.quoted || cell.text.find_first_of(" \t") == 0;
    header.padded |= cell.padded && (leads || &cell != &record.cells.back());
  }
  const auto place_of = [&header](const std::string& name) -> std::optional<size_t> {
    const std::vector<size_t> places = PlacesOf(name, header.names);
    return places.empty() ? std::nullopt : std::optional(places[0]);
  };
  header.expires = place_of("expires");
  header.lease_id = place_of("lease_id");
  header.is_of_export = place_of("version") && place_of("key_base64") && place_of("value_base64");
  absl::Status status = FindColumn(options.key_column, "key", header, &header.key);
  if (options.whole_row) FindColumn("value", "value", header, &header.value).IgnoreError();
  if (!options.whole_row) {
    status.Update(FindColumn(options.value_column, "value", header, &header.value));
  } else if (has_twice) {
    status.Update(WrongHeader(record.line, "--value=json needs columns with different names"));
  }
  if (!status.ok()) return status;
  return header;
}

std::multiset<std::string> FoldedNames(const CsvHeader& header) {
  std::multiset<std::string> folded;
  for (const std::string& name : header.names) folded.insert(absl::AsciiStrToLower(BareName(name)));
  folded.erase("");
  return folded;
}

// What one separator makes of the first lines.
struct HeaderSearch {
  absl::StatusOr<CsvHeader> header = absl::NotFoundError("the file has no line that names columns");
  size_t columns = 0;  // The first line with text has this many.
};

// Passes over at most `titles_max` lines with text.
HeaderSearch SearchHeader(const RowInputOptions& options, char separator, uint64_t first_line,
                          int titles_max, CsvRecords* records) {
  HeaderSearch search;
  records->Rewind();
  size_t filled_max = 0;
  CsvRecord record;
  for (int titles = 0; titles <= titles_max;) {
    const absl::StatusOr<bool> more = records->Next(separator, &record);
    if (more.ok() && !*more) break;
    if (record.line < first_line || (more.ok() && IsEmptyRecord(record))) continue;
    absl::StatusOr<CsvHeader> header =
        more.ok()
            ? HeaderOf(options, separator, record)
            : absl::NotFoundError(WrongHeader(record.line, more.status().message()).message());
    const bool is_header = !absl::IsNotFound(header.status());
    // Lines as full as the header are rows, which must not get lost.
    if (header.ok() && titles > 0 && filled_max >= CountFilled(record)) {
      header = WrongHeader(record.line,
                           "the names of the columns must come first: remove or move "
                           "the lines above this one");
    }
    if (header.ok()) header->has_title = titles > 0;
    if (titles == 0) search.columns = more.ok() ? record.cells.size() : 0;
    if (titles++ == 0 || is_header) search.header = std::move(header);
    if (is_header) break;
    filled_max = std::max(filled_max, CountFilled(record));
  }
  return search;
}

// Returns the separator that the first line names.
std::optional<char> NamedSeparator(CsvRecords* records) {
  CsvRecord first;
  if (!records->Next('\n', &first).ok() || first.cells.empty()) return std::nullopt;
  const std::string& text = first.cells[0].text;
  if (text.size() < 5 || !absl::StartsWithIgnoreCase(text, "sep=")) return std::nullopt;
  // A spreadsheet that saves the line again fills it up with separators.
  if (text.find_first_not_of(text[4], 4) != std::string::npos) return std::nullopt;
  return text[4];
}

}  // namespace

bool IsEmptyRecord(const CsvRecord& record) { return CountFilled(record) == 0; }

std::optional<CsvHeader> CsvHeader::OfNextFile(const RowInputOptions& options,
                                               const CsvRecord& record) const {
  const std::string& key_name = names[key.text.has_value() ? *key.text : *key.base64];
  const auto names_key = [&](const CsvCell& cell) {
    return absl::EqualsIgnoreCase(absl::StripAsciiWhitespace(cell.text), key_name);
  };
  if (std::none_of(record.cells.begin(), record.cells.end(), names_key)) return std::nullopt;
  absl::StatusOr<CsvHeader> next = HeaderOf(options, separator, record);
  if (!next.ok() || !(record.marked || FoldedNames(*next) == FoldedNames(*this)))
    return std::nullopt;
  return *std::move(next);
}

bool CsvHeader::ReadsRowsLike(const CsvHeader& other, const RowInputOptions& options) const {
  const auto in_same_place = [](const Column& a, const Column& b) {
    return a.text == b.text && a.base64 == b.base64;
  };
  if (expires != other.expires || lease_id != other.lease_id) return false;
  if (!options.whole_row) return in_same_place(key, other.key) && in_same_place(value, other.value);
  for (size_t i = 0; i < std::min(names.size(), other.names.size()); ++i) {
    if (!absl::EqualsIgnoreCase(BareName(names[i]), BareName(other.names[i]))) return false;
  }
  return true;
}

absl::StatusOr<CsvHeader> CsvHeader::Read(const RowInputOptions& options, CsvRecords* records) {
  const std::optional<char> named = NamedSeparator(records);
  const std::optional<char> known = named.has_value() ? named : options.separator;
  const std::string separators = known.has_value() ? std::string(1, *known) : kSeparators;
  std::optional<HeaderSearch> best;
  for (const int titles_max : {0, kTitlesMax}) {
    for (const char separator : separators) {
      HeaderSearch search =
          SearchHeader(options, separator, named.has_value() ? 2 : 1, titles_max, records);
      if (!absl::IsNotFound(search.header.status())) {
        records->Settle();
        return std::move(search.header);
      }
      if (!best.has_value() || search.columns > best->columns) best = std::move(search);
    }
  }
  return absl::InvalidArgumentError(best->header.status().message());
}

}  // namespace rasputin::client
