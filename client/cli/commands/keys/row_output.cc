// See row_output.h.

#include "client/cli/commands/keys/row_output.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "client/cli/commands/keys/sheet_cells.h"
#include "client/cli/context/records.h"
#include "client/cli/output/output.h"

namespace rasputin::client {
namespace {

// Of a value in a table.
constexpr size_t kShownBytesMax = 200;
constexpr size_t kBufferBytes = 32 << 10;

// What stands before the first row, between two rows, and behind the last one.
struct Frame {
  const char* head;
  const char* between;
  const char* tail;
  const char* empty;  // Instead of all of them, without any row.
};

Frame FrameOf(RowForm form) {
  switch (form) {
    case RowForm::kTable:
      return {"", "\n", "\n", ""};
    case RowForm::kJsonArray:
      return {"[\n  ", ",\n  ", "\n]\n", "[]\n"};
    case RowForm::kJsonLines:
      return {"", "}\n", "}\n", ""};
    case RowForm::kCsv:
    case RowForm::kSpreadsheet:
      break;
  }
  return {"", "\"\n", "\"\n", ""};
}

Json JsonOf(const kv::v1::KeyValue& row, bool keys_only) {
  Json json;
  SetBytes(&json, "key", row.key());
  json["version"] = absl::StrCat(row.version());
  if (!keys_only) SetBytes(&json, "value", row.value());
  SetLife(&json, row.expires(), row.lease_id());
  return json;
}

std::string InQuotes(const std::string& cell) {
  return absl::StrCat("\"", absl::StrReplaceAll(cell, {{"\"", "\"\""}}), "\"");
}

}  // namespace

RowOutput::RowOutput(const Options& options, std::ostream* out) : options_(options), out_(out) {
  if (!IsCsv()) return;
  // Without the mark, Excel reads the file in the code page of its machine.
  buffer_ = options_.form == RowForm::kSpreadsheet ? "\uFEFF" : "";
  buffer_ += absl::StrJoin(
      {"key", "version", "value", "key_base64", "value_base64", "expires", "lease_id\n"},
      std::string(1, options_.separator));
}

bool RowOutput::IsCsv() const {
  return options_.form == RowForm::kCsv || options_.form == RowForm::kSpreadsheet;
}

std::string RowOutput::BodyOf(const kv::v1::KeyValue& row) const {
  switch (options_.form) {
    case RowForm::kTable: {
      std::string text = absl::StrCat(Show(row.key(), options_.hex), "\t", row.version());
      if (!options_.keys_only) {
        absl::StrAppend(&text, "\t", ShowShort(row.value(), options_.hex, kShownBytesMax));
      }
      return text;
    }
    case RowForm::kJsonArray:
      return JsonOf(row, options_.keys_only).dump();
    case RowForm::kJsonLines: {
      std::string text = JsonOf(row, options_.keys_only).dump();
      text.pop_back();  // The brace, which comes with the next row.
      return text;
    }
    case RowForm::kCsv:
    case RowForm::kSpreadsheet:
      break;
  }
  return CellsOf(row);
}

std::string RowOutput::CellsOf(const kv::v1::KeyValue& row) const {
  const CellGuard guard =
      options_.form == RowForm::kCsv ? CellGuard::kFormulas : CellGuard::kConversions;
  const SheetCells key = ToSheetCells(row.key(), guard);
  const SheetCells value = ToSheetCells(row.value(), guard);
  const auto number = [guard](uint64_t value) {
    return ToSheetCells(absl::StrCat(value), guard).text;
  };
  const auto life = [&](uint64_t value) { return InQuotes(value == 0 ? "" : number(value)); };
  std::string text = absl::StrJoin(
      {InQuotes(key.text), number(row.version()), InQuotes(value.text), InQuotes(key.base64),
       InQuotes(value.base64), life(row.expires()), life(row.lease_id())},
      std::string(1, options_.separator));
  text.pop_back();  // The last quote comes with the next row.
  return text;
}

bool RowOutput::Write(const kv::v1::KeyValue& row) {
  const Frame frame = FrameOf(options_.form);
  absl::StrAppend(&buffer_, rows_ == 0 ? frame.head : frame.between, BodyOf(row));
  ++rows_;
  if (buffer_.size() >= kBufferBytes) Flush();
  return out_->good();
}

void RowOutput::End(bool whole) {
  const Frame frame = FrameOf(options_.form);
  if (options_.form == RowForm::kJsonArray && !whole) {
    buffer_ += rows_ == 0 ? "[\n" : "\n";
  } else {
    buffer_ += rows_ == 0 ? frame.empty : frame.tail;
    if (!whole) {
      absl::StrAppend(&buffer_, IsCsv() ? "\"" : "", kIncomplete,
                      "it broke off here; the message on standard error says why\n");
    }
  }
  Flush();
}

void RowOutput::Flush() {
  if (out_->good())
    out_->write(buffer_.data(), static_cast<std::streamsize>(buffer_.size())).flush();
  buffer_.clear();
}

}  // namespace rasputin::client
