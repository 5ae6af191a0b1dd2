// See csv_records.h.

#include "client/cli/commands/keys/csv_records.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/cli/commands/keys/row_input.h"
#include "client/cli/commands/keys/row_output.h"

namespace rasputin::client {
namespace {

// This is four times what a spreadsheet has.
constexpr size_t kCellsMax = 65536;
constexpr size_t kFirstLinesMax = 65536;
constexpr size_t kFirstBytesMax = 4 << 20;

}  // namespace

CsvRecords::CsvRecords(TextInput* text) : lines_(text, kRowBytesMax) {}

bool CsvRecords::IsBeyondFirstLines() const {
  return !settled_ && replayed_ == first_lines_.size() &&
         (replayed_ >= kFirstLinesMax || first_bytes_ >= kFirstBytesMax);
}

bool CsvRecords::NextLine() {
  at_ = 0;
  const bool may_read = !IsBeyondFirstLines();
  if (replayed_ < first_lines_.size()) {
    line_ = first_lines_[replayed_++];
  } else if (may_read && lines_.Next(&line_.text)) {
    line_.gap = lines_.gap();
    line_.number = lines_.number();
    line_.too_long = lines_.too_long();
    if (!settled_) {
      first_lines_.push_back(line_);
      first_bytes_ += line_.text.size();
      ++replayed_;
    }
  } else {
    line_.text.clear();
    return false;
  }
  record_bytes_ += line_.gap.size() + line_.text.size();
  return true;
}

absl::StatusOr<bool> CsvRecords::Next(char separator, CsvRecord* record) {
  record->cells.clear();
  record_bytes_ = 0;
  if (in_endless_cell_ || !NextLine()) {
    if (!(in_endless_cell_ || lines_.endless()) || std::exchange(gave_up_, true)) return false;
    return EndlessError();
  }
  record->line = line_.number;
  record->marked = absl::EndsWith(line_.gap, "\uFEFF");
  if (line_.too_long) return TooLongError();
  // The record is read to its end after an error too, so that the next one begins right.
  absl::Status status;
  do {
    if (record->cells.size() == kCellsMax)
      return absl::InvalidArgumentError(absl::StrCat("it has more than ", kCellsMax, " columns"));
    status.Update(ReadCell(separator, &record->cells.emplace_back()));
  } while (at_++ < line_.text.size());
  if (status.ok()) return true;
  if (line_.number == record->line) return status;
  // The lines that a stray quote has swallowed may have been rows.
  return absl::InvalidArgumentError(absl::StrCat(
      "an open quote makes this row continue up to line ", line_.number, "; ", status.message()));
}

absl::Status CsvRecords::ReadCell(char separator, CsvCell* cell) {
  const std::string& line = line_.text;
  const auto is_blank = [&](size_t at) {
    return at < line.size() && (line[at] == ' ' || line[at] == '\t') && line[at] != separator;
  };
  const size_t start = at_;
  while (is_blank(at_)) ++at_;
  cell->padded = at_ > start;
  cell->quoted = at_ < line.size() && line[at_] == '"';
  if (!cell->quoted) {
    at_ = std::min(line.find(separator, at_), line.size());
    cell->text.assign(line, start, at_ - start);
    cell->padded |= at_ > start && is_blank(at_ - 1);
    return absl::OkStatus();
  }
  if (absl::Status status = ReadQuoted(&cell->text); !status.ok()) {
    at_ = line.size();
    return status;
  }
  for (; is_blank(at_); ++at_) cell->padded = true;
  if (at_ == line.size() || line[at_] == separator) return absl::OkStatus();
  const char behind = line[at_];
  at_ = std::min(line.find(separator, at_), line.size());
  return absl::InvalidArgumentError(
      absl::StrContains(kSeparators, behind)
          ? "a closing quote is followed by a separator that differs from the header's: use one "
            "for the whole file, and name it with --separator"
          : "text stands behind a closing quote: a quote inside of a text is written twice, and "
            "not with a backslash");
}

absl::Status CsvRecords::ReadQuoted(std::string* text) {
  const std::string& line = line_.text;
  ++at_;
  while (true) {
    const size_t quote = std::min(line.find('"', at_), line.size());
    text->append(line, at_, quote - at_);
    if (quote < line.size()) {
      at_ = quote + 1;
      if (at_ == line.size() || line[at_] != '"') return absl::OkStatus();
      *text += line[at_++];
      continue;
    }
    if (!NextLine()) break;
    if (line_.too_long || record_bytes_ > kRowBytesMax) {
      in_endless_cell_ = settled_;
      return TooLongError();
    }
    *text += line_.gap;
  }
  if (absl::StartsWith(*text, kIncomplete)) return BrokeOffError();
  return absl::InvalidArgumentError(
      "a quote that it opens is never closed: close it, or check whether the file was cut short");
}

}  // namespace rasputin::client
