// The rows of CSV, below its header; part of row_input.h.
//
// Blanks around a cell belong to it, unless it stands in quotes or the header has such blanks too.

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "client/cli/commands/keys/csv_header.h"
#include "client/cli/commands/keys/csv_records.h"
#include "client/cli/commands/keys/remarked_lines.h"
#include "client/cli/commands/keys/row_input.h"
#include "client/cli/commands/keys/sheet_cells.h"
#include "client/cli/output/output.h"

namespace rasputin::client {
namespace {

bool NamesSum(absl::string_view key) {
  const auto is = [key](absl::string_view word) { return absl::EqualsIgnoreCase(key, word); };
  return is("total") || is("grand total") || is("sum") || is("summe") || is("gesamt");
}

class CsvRows : public RowInput {
 public:
  CsvRows(RowInputOptions options, TextInput* text)
      : options_(std::move(options)), records_(text) {}

  absl::Status ReadHeader() {
    absl::StatusOr<CsvHeader> header = CsvHeader::Read(options_, &records_);
    if (!header.ok()) return header.status();
    header_ = *std::move(header);
    if (header_.has_title) titles_end_ = header_.line;
    if (header_.expires.has_value() || !options_.needs_lives) return absl::OkStatus();
    return absl::InvalidArgumentError(
        "this CSV has no column 'expires': export the keys again, or leave out --keep-expiry");
  }

  absl::StatusOr<bool> Next(InputRow* row) override {
    if (order_is_unknown_) return false;
    do {
      absl::StatusOr<bool> more = records_.Next(header_.separator, &record_);
      line_ = record_.line;
      if (!more.ok() || !*more) return more;
    } while (IsEmptyRecord(record_) || IsRuleBelowHeader() || TakeNextHeader());
    if (order_is_unknown_) {
      return absl::FailedPreconditionError(
          "it has the names of the columns in another order, so nothing from here on was read. If "
          "it is the header of another file, import each file by itself; if it is a row, add "
          "--one-header");
    }
    absl::Status status = FitCells();
    if (status.ok()) status = Take(header_.key, &row->key);
    if (status.ok())
      status = options_.whole_row ? TakeAll(&row->value) : Take(header_.value, &row->value);
    if (!status.ok()) return status;
    row->expires = NumberAt(header_.expires);
    row->lease_id = NumberAt(header_.lease_id);
    row->is_of_export = header_.is_of_export;
    if (header_.is_of_export && !header_.expires.has_value()) lifeless_.Add(line_);
    if (absl::EqualsIgnoreCase(row->key, options_.key_column) &&
        (options_.whole_row || absl::EqualsIgnoreCase(row->value, options_.value_column))) {
      namesakes_.Add(line_);
    }
    sum_line_ = NamesSum(row->key) && !record_.cells[0].quoted ? line_ : 0;
    return true;
  }

  std::vector<std::string> Remarks() const override {
    std::vector<std::string> remarks;
    if (titles_end_ != 0) {
      remarks.push_back(
          absl::StrCat("line ", titles_end_, " names the columns; the text above it was left out"));
    }
    lifeless_.Tell(
        "this export has no column 'expires', so the key is permanent; if keys had an expiry or a "
        "client lease, export them again",
        &remarks);
    padded_.Tell("blanks around a cell were kept; --trim leaves them out", &remarks);
    controls_.Tell("control characters, such as zero bytes or colours, were kept", &remarks);
    rules_.Tell("the dashes below the names of the columns were left out", &remarks);
    joined_.Tell(
        "quotes make one cell of several lines with tabs; if those are rows, put each "
        "text with a quote in quotes, and write its own quotes twice",
        &remarks);
    headers_.Tell(
        "the names of the columns stand here again, and were left out; --one-header takes such "
        "lines as rows",
        &remarks);
    namesakes_.Tell("it looks like the names of the columns, but was taken as a row", &remarks);
    if (sum_line_ != 0) {
      remarks.push_back(
          absl::StrCat("line ", sum_line_, ": it looks like a sum, but was taken as a row"));
    }
    return remarks;
  }

 private:
  // Markdown and the shells of databases draw such a line.
  bool IsRuleBelowHeader() {
    if (std::exchange(is_below_first_row_, true)) return false;
    const auto is_stroke = [](const CsvCell& cell) {
      const absl::string_view text = absl::StripAsciiWhitespace(cell.text);
      return !cell.quoted && text.find_first_not_of("-:+") == absl::string_view::npos &&
             (text.empty() || absl::StrContains(text, "--"));
    };
    const auto is_drawn = [this](std::optional<size_t> place) {
      return !place.has_value() || *place >= record_.cells.size() ||
             !record_.cells[*place].text.empty();
    };
    if (!std::all_of(record_.cells.begin(), record_.cells.end(), is_stroke) ||
        !is_drawn(header_.key.text) || !is_drawn(header_.value.text)) {
      return false;
    }
    rules_.Add(line_);
    return true;
  }

  // Many programs write no quotes between tabs, so a quote there may be part of a text.
  bool MayHoldRows(const CsvCell& cell) const {
    return header_.separator == '\t' && !record_.cells[0].quoted &&
           cell.text.find('\t', cell.text.find_first_of("\r\n")) != std::string::npos;
  }

  // Returns whether the record is the header of another file, which holds for the rows below it.
  bool TakeNextHeader() {
    if (options_.one_header) return false;
    std::optional<CsvHeader> next = header_.OfNextFile(options_, record_);
    if (!next.has_value()) return false;
    // Only a byte order mark shows that a file begins. Without one, the line may as well be a row,
    // such as `Target,Source` in a glossary, and a wrong guess would swap all later rows.
    order_is_unknown_ = !record_.marked && !header_.ReadsRowsLike(*next, options_);
    if (order_is_unknown_) return false;
    header_ = *std::move(next);
    is_below_first_row_ = false;
    headers_.Add(line_);
    return true;
  }

  // Spreadsheets leave empty cells at the end of some lines, which may be the header.
  absl::Status FitCells() {
    std::vector<CsvCell>& cells = record_.cells;
    const std::vector<std::string>& names = header_.names;
    for (CsvCell& cell : cells) {
      if (!IsUtf8(cell.text)) return NotUtf8Error();
      if (MayHoldRows(cell)) joined_.Add(line_);
      if (cell.quoted || !(options_.trim || header_.padded)) continue;
      absl::StripAsciiWhitespace(&cell.text);
      cell.padded = false;
    }
    const size_t count = cells.size();
    while (cells.size() > names.size() && cells.back().text.empty()) cells.pop_back();
    size_t named = names.size();
    while (named > 0 && names[named - 1].empty()) --named;
    if (cells.size() < named || cells.size() > names.size()) {
      return absl::InvalidArgumentError(
          absl::StrCat("it has ", count, " columns, and the header has ", names.size(), ": ",
                       count > names.size() ? "put text that holds the separator in double quotes"
                                            : "give it the header's separators, also for empty "
                                              "cells, or check whether the file was cut short"));
    }
    cells.resize(names.size());
    return absl::OkStatus();
  }

  std::string TextAt(std::optional<size_t> place) {
    if (!place.has_value()) return "";
    const CsvCell& cell = record_.cells[*place];
    if (cell.padded && !cell.quoted) padded_.Add(line_);
    const auto is_control = [](char c) {
      return absl::ascii_iscntrl(c) && !absl::ascii_isspace(c);
    };
    if (std::any_of(cell.text.begin(), cell.text.end(), is_control)) controls_.Add(line_);
    return cell.text;
  }

  // An apostrophe keeps a spreadsheet from rounding a long number.
  std::string NumberAt(std::optional<size_t> place) const {
    if (!place.has_value()) return "";
    return std::string(
        absl::StripPrefix(absl::StripAsciiWhitespace(record_.cells[*place].text), "'"));
  }

  absl::Status Take(const CsvHeader::Column& column, std::string* bytes) {
    std::optional<std::string> found = FromSheetCells(
        {TextAt(column.text), column.base64.has_value() ? record_.cells[*column.base64].text : ""});
    if (!found.has_value())
      return absl::InvalidArgumentError("a cell in a base64 column is not valid base64");
    *bytes = *std::move(found);
    return absl::OkStatus();
  }

  absl::Status TakeAll(std::string* object) {
    *object = "{";
    bool has_unnamed = false;
    for (size_t i = 0; i < header_.names.size(); ++i) {
      const std::string& name = header_.names[i];
      if (name.empty() && record_.cells[i].text.empty()) continue;
      if (name.empty() && std::exchange(has_unnamed, true)) {
        return absl::InvalidArgumentError(
            "it fills two columns that have no name: --value=json needs one in the header");
      }
      std::string text = TextAt(i);
      // The apostrophes of an export are no part of the row.
      for (const CsvHeader::Column* column : {&header_.key, &header_.value}) {
        if (column->text == i && !text.empty()) Take(*column, &text).IgnoreError();
      }
      absl::StrAppend(object, object->size() > 1 ? "," : "", Json(name).dump(), ":",
                      Json(text).dump(-1, ' ', false, Json::error_handler_t::replace));
    }
    *object += "}";
    return absl::OkStatus();
  }

  const RowInputOptions options_;
  CsvRecords records_;
  CsvHeader header_;
  CsvRecord record_;
  uint64_t sum_line_ = 0;    // The last row stands here, if it looks like the sum of a report.
  uint64_t titles_end_ = 0;  // The first header stands here, if text is above it.
  bool is_below_first_row_ = false;
  bool order_is_unknown_ = false;
  RemarkedLines lifeless_;
  RemarkedLines padded_;
  RemarkedLines controls_;
  RemarkedLines rules_;
  RemarkedLines joined_;
  RemarkedLines headers_;
  RemarkedLines namesakes_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<RowInput>> OpenCsvRows(const RowInputOptions& options,
                                                      TextInput* text) {
  auto rows = std::make_unique<CsvRows>(options, text);
  const absl::Status status = rows->ReadHeader();
  if (!status.ok()) return status;
  return std::unique_ptr<RowInput>(std::move(rows));
}

}  // namespace rasputin::client
