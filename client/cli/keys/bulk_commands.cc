// See bulk_commands.h.

#include "client/cli/keys/bulk_commands.h"

#include <fstream>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/bulk_writer.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/line_reader.h"
#include "client/cli/context/progress.h"
#include "client/cli/context/question.h"
#include "client/cli/context/scan_range.h"
#include "client/cli/context/text_input.h"
#include "client/cli/keys/row_input.h"
#include "client/cli/keys/row_lives.h"
#include "client/cli/keys/row_output.h"

namespace rasputin::client {
namespace {

BulkOptions BulkOptionsOf(const Context& context) {
  BulkOptions options;
  options.collection = context.line.Text("collection");
  return options;
}

// Repeating a command does not help against a lack of rights.
std::string AdviceAfter(const absl::Status& status) {
  const bool barred = absl::IsPermissionDenied(status) || absl::IsUnauthenticated(status);
  return absl::StrCat(barred ? "once you have access, " : "", "run the same command again");
}

// The rows of one run of `kv import`.
class Import {
 public:
  explicit Import(const Context& context)
      : context_(context),
        client_(context.options),
        writer_(&client_, BulkOptionsOf(context)),
        progress_(context, "rows read"),
        lives_(context.line.Has("keep-expiry")) {}

  // `file_bytes` is 0 unless the text comes from `file`, and that has a size.
  int Run(RowInput* rows, const TextInput& text, std::streambuf* file, uint64_t file_bytes) {
    absl::Status status;
    InputRow row;
    while (status.ok() && MayGoOn()) {
      const absl::StatusOr<bool> more = rows->Next(&row);
      if (!more.ok()) {
        Leave(rows->line(), more.status());
        cannot_go_on_ = absl::IsFailedPrecondition(more.status());
        continue;
      }
      if (!*more) break;
      status = Write(&row, rows->line());
      progress_.Show(rows_);
      if (file_bytes != 0 && context_.streams.terminal) {
        const std::streamoff offset = file->pubseekoff(0, std::ios::cur, std::ios::in);
        progress_.ShowShare(static_cast<double>(offset) / static_cast<double>(file_bytes));
      }
    }
    if (status.ok()) status = writer_.Finish();
    TakeRefusals();
    progress_.End();
    for (const std::string& remark : rows->Remarks()) context_.Note(remark);
    for (const std::string& remark : lives_.Remarks()) context_.Note(remark);
    return Conclude(status, text.failed());
  }

 private:
  bool MayGoOn() const { return bad_ == 0 || context_.line.Has("keep-going"); }

  absl::Status Write(InputRow* row, uint64_t line) {
    kv::v1::SetRequest checked;
    checked.set_key(std::move(row->key));
    checked.set_value(std::move(row->value));
    absl::Status within = CheckLimits(SizesOf(checked), context_.options.limits);
    if (checked.key().empty()) within = absl::InvalidArgumentError("its key is empty");
    if (!within.ok()) {
      Leave(line, within);
      return absl::OkStatus();
    }
    const auto life = lives_.Judge(*row, line, Context::NowMs());
    if (!life.ok()) Leave(line, life.status());
    if (!life.ok() || !life->has_value()) return absl::OkStatus();
    kv::v1::BatchOperation operation;
    operation.mutable_set()->set_expires_after_ms(**life);
    operation.mutable_set()->set_key(std::move(*checked.mutable_key()));
    operation.mutable_set()->set_value(std::move(*checked.mutable_value()));
    const absl::Status status = writer_.Add(std::move(operation), line);
    ++rows_;
    TakeRefusals();
    return status;
  }

  void TakeRefusals() {
    for (const BulkWriter::Refusal& refusal : writer_.TakeRefusals()) {
      --rows_;
      Leave(refusal.tag, refusal.status);
    }
  }

  void Leave(uint64_t line, const absl::Status& why) {
    ++bad_;
    context_.Note(absl::StrCat("line ", line, ": ", why.message()));
  }

  int Conclude(const absl::Status& status, bool unreadable) const {
    Json json;
    json["rows_written"] = status.ok() ? rows_ : writer_.done();
    json["lines_left_out"] = bad_;
    lives_.AddCounts(&json);
    context_.Write(json,
                   absl::StrCat(status.ok() ? rows_ : writer_.done(), " rows written",
                                bad_ == 0 ? "" : absl::StrCat(", ", bad_, " left out"), "\n"));
    if (!status.ok()) {
      const int code = context_.Fail(status, false);
      context_.Note(AdviceAfter(status) + ": rows that are there already are written anew");
      return code;
    }
    if (unreadable) {
      context_.Note("the input could not be read to its end; run the same command again");
      return kRefused;
    }
    if (bad_ == 0) return kDone;
    if (!context_.line.Has("keep-going") && !cannot_go_on_) {
      context_.Note(
          "stopped there: correct the line and run the command again, or add --keep-going to leave "
          "such lines out");
    }
    return kNo;
  }

  const Context& context_;
  Client client_;
  BulkWriter writer_;
  Progress progress_;
  RowLives lives_;
  bool cannot_go_on_ = false;  // The rest of the input cannot be understood.
  uint64_t rows_ = 0;          // Added, and not refused.
  uint64_t bad_ = 0;
};

absl::StatusOr<std::optional<char>> SeparatorOf(const Context& context) {
  if (!context.line.Has("separator")) return std::optional<char>();
  const std::string text = context.line.Text("separator");
  if (absl::EqualsIgnoreCase(text, "tab") || text == "\\t") return std::optional('\t');
  if (text.size() == 1 && absl::ascii_isascii(static_cast<unsigned char>(text[0])) &&
      text != "\"" && text != "\n" && text != "\r") {
    return std::optional(text[0]);
  }
  return absl::InvalidArgumentError("--separator must be one character like ';', or tab");
}

absl::StatusOr<RowForm> RowFormOf(const Context& context) {
  const std::string format = context.line.Text("format");
  if (format == "jsonl") return RowForm::kJsonLines;
  if (format == "csv") return RowForm::kCsv;
  if (format == "spreadsheet") return RowForm::kSpreadsheet;
  return absl::InvalidArgumentError("--format must be jsonl, csv or spreadsheet");
}

absl::StatusOr<RowInputOptions> RowInputOptionsOf(const Context& context) {
  const CommandLine& line = context.line;
  RowInputOptions options;
  if (!line.Text("format").empty()) {
    const absl::StatusOr<RowForm> form = RowFormOf(context);
    if (!form.ok()) return form.status();
    options.format = *form == RowForm::kJsonLines ? "jsonl" : "csv";
  }
  options.trim = line.Has("trim");
  options.one_header = line.Has("one-header");
  options.needs_lives = line.Has("keep-expiry");
  const absl::StatusOr<std::optional<char>> separator = SeparatorOf(context);
  if (!separator.ok()) return separator.status();
  options.separator = *separator;
  options.key_column = line.Text("key-column");
  options.value_column = line.Text("value-column");
  options.whole_row = line.Has("value");
  if (options.whole_row && (line.Text("value") != "json" || line.Has("value-column"))) {
    return absl::InvalidArgumentError(
        "give either --value=json, which stores whole rows, or --value-column NAME");
  }
  return options;
}

// Counts what begins with the prefix. The number is worth something only if the status is OK.
absl::Status Count(const Context& context, const kv::v1::ScanRequest& request, uint64_t* count) {
  Progress progress(context, "keys counted");
  return Client(context.options).Scan(request, [&](const kv::v1::KeyValue&) {
    progress.Show(++*count);
    return true;
  });
}

// `total` is 0 if the keys were not counted.
int RemoveAll(const Context& context, const kv::v1::ScanRequest& request, uint64_t total) {
  Client client(context.options);
  BulkWriter writer(&client, BulkOptionsOf(context));
  Progress progress(context, "keys removed");
  progress.Show(0, total);
  absl::Status removing;
  absl::Status status = client.Scan(request, [&](const kv::v1::KeyValue& row) {
    kv::v1::BatchOperation operation;
    operation.mutable_delete_()->set_key(row.key());
    removing = writer.Add(std::move(operation), 0);
    progress.Show(writer.removed(), total);
    return removing.ok();
  });
  if (status.ok()) status = removing;
  const absl::Status finished = writer.Finish();
  if (status.ok()) status = finished;
  const std::vector<BulkWriter::Refusal> refusals = writer.TakeRefusals();
  if (status.ok() && !refusals.empty()) status = refusals.front().status;
  progress.End();
  Json json;
  json["keys_removed"] = writer.removed();
  context.Write(json, absl::StrCat(writer.removed(), " keys removed\n"));
  if (status.ok()) return kDone;
  const int code = context.Fail(status, false);
  context.Note("some keys may be left: " + AdviceAfter(status));
  return code;
}

}  // namespace

int KvExport(const Context& context) {
  absl::StatusOr<kv::v1::ScanRequest> request = ScanRangeOf(context);
  if (!request.ok()) return context.FailUsage(request.status());
  const absl::StatusOr<RowForm> form = RowFormOf(context);
  if (!form.ok()) return context.FailUsage(form.status());
  const absl::StatusOr<std::optional<char>> separator = SeparatorOf(context);
  if (!separator.ok()) return context.FailUsage(separator.status());
  RowOutput::Options options;
  options.form = *form;
  options.separator = separator->value_or(',');
  if (!absl::StrContains(kSeparators, options.separator) ||
      (separator->has_value() && *form == RowForm::kJsonLines)) {
    return context.FailUsage(absl::InvalidArgumentError(
        "--separator must be ',', ';', '|' or tab, and needs --format csv or spreadsheet"));
  }
  RowOutput output(options, context.streams.out);
  Progress progress(context, "rows written", Progress::kItemsOfOutput);
  uint64_t short_lived = 0;
  const auto write = [&](const kv::v1::KeyValue& row) {
    if (row.expires() != 0 || row.lease_id() != 0) ++short_lived;
    if (!context.streams.out_terminal) progress.Show(output.rows() + 1);
    return output.Write(row);
  };
  uint64_t version = 0;
  const absl::Status status = Client(context.options).Scan(*request, write, &version);
  output.End(status.ok());
  progress.End();
  NoteReadVersion(context, version);
  if (!status.ok()) {
    const int code = context.Fail(status, false);
    context.Note(HowToGoOn(output.rows()));
    return code;
  }
  if (!context.streams.out->good()) return kDone;
  if (short_lived != 0 && *form != RowForm::kJsonLines) {
    context.Note(absl::StrCat("CSV has no expiries or client leases, so an import makes ",
                              short_lived,
                              " of these keys permanent, even if they are held locks; use --format "
                              "jsonl, and import it with --keep-expiry"));
  }
  if (request->snapshot() || request->at() != 0) {
    context.Note(absl::StrCat(output.rows(), " rows written"));
  } else {
    context.Note(absl::StrCat(output.rows(),
                              " rows written. They were read page by page, so the export may lack "
                              "some changes that were made meanwhile"));
  }
  return kDone;
}

int KvImport(const Context& context) {
  const absl::StatusOr<RowInputOptions> options = RowInputOptionsOf(context);
  if (!options.ok()) return context.FailUsage(options.status());
  const std::string path = context.line.Operand(0);
  const bool from_file = !path.empty() && path != "-";
  if (!from_file && path.empty() && context.streams.in_terminal) {
    return context.FailUsage(
        absl::InvalidArgumentError("name a FILE, or send the rows to standard input"));
  }
  std::ifstream file;
  if (from_file) {
    file.open(path, std::ios::binary);
    // A folder can be opened, and not be read.
    if (!file || (file.peek(), file.bad())) {
      return context.FailUsage(absl::InvalidArgumentError(
          absl::StrCat("cannot read ", path, ": it must be a file that you may read")));
    }
    file.clear();
  }
  const absl::StatusOr<std::unique_ptr<TextInput>> text =
      TextInput::Open(from_file ? &file : context.streams.in, context.line.Text("encoding"));
  if (!text.ok()) return context.FailUsage(text.status());
  const absl::StatusOr<std::unique_ptr<RowInput>> rows = RowInput::Open(*options, text->get());
  if (!rows.ok()) return context.FailUsage(rows.status());
  return Import(context).Run(rows->get(), **text, file.rdbuf(), from_file ? SizeOfFile(path) : 0);
}

int KvDelPrefix(const Context& context) {
  if (!context.line.operands().empty()) {
    return context.FailUsage(absl::InvalidArgumentError("give either KEY or --prefix PREFIX"));
  }
  if (context.line.Has("idempotency-key")) {
    return context.FailUsage(absl::InvalidArgumentError(
        "--idempotency-key names one write, and --prefix makes many: leave one of them out"));
  }
  if (context.line.Text("prefix").empty()) {
    return context.FailUsage(
        absl::InvalidArgumentError("the prefix is empty, so it matches every key; `rasputin "
                                   "collection drop` removes a collection with all its keys"));
  }
  absl::StatusOr<kv::v1::ScanRequest> request = ScanRangeOf(context);
  if (!request.ok()) return context.FailUsage(request.status());
  request->set_keys_only(true);
  const bool only_count = context.line.Has("dry-run");
  if (!only_count && !context.line.Has("yes")) {
    if (!MayAsk(context)) {
      return context.FailUsage(
          absl::InvalidArgumentError("this removes every key with this prefix permanently: add "
                                     "--yes, or --dry-run to count them first"));
    }
  } else if (!only_count) {
    return RemoveAll(context, *request, 0);
  }
  uint64_t count = 0;
  const absl::Status counted = Count(context, *request, &count);
  if (!counted.ok()) return context.Fail(counted, false);
  if (only_count) {
    Json json;
    json["keys"] = count;
    context.Write(json, absl::StrCat(count, " keys would be removed\n"));
    return kDone;
  }
  if (count > 0 &&
      !UserAgrees(context, absl::StrCat("remove ", count, " keys of collection ",
                                        context.line.Text("collection"), " for good?"))) {
    context.Note("nothing was removed");
    return kNo;
  }
  return RemoveAll(context, *request, count);
}

}  // namespace rasputin::client
