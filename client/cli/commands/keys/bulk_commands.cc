// The commands on many keys at once: copy, export, import, and removing what begins with a prefix.
//
// row_input.h and row_output.h know the formats of the files.

#include <algorithm>
#include <chrono>
#include <fstream>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "api/text/reason.h"
#include "client/bulk_writer.h"
#include "client/cli/commands/commands.h"
#include "client/cli/commands/keys/import_report.h"
#include "client/cli/commands/keys/repeated_keys.h"
#include "client/cli/commands/keys/row_input.h"
#include "client/cli/commands/keys/row_lives.h"
#include "client/cli/commands/keys/row_output.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/line_reader.h"
#include "client/cli/context/progress.h"
#include "client/cli/context/question.h"
#include "client/cli/context/scan_range.h"
#include "client/cli/context/text_input.h"
#include "client/internal/socket_poller.h"
#include "client/versions.h"

namespace rasputin::client {
namespace {

BulkOptions BulkOptionsOf(const Context& context) {
  BulkOptions options;
  options.collection = context.line.Text("collection");
  return options;
}

// Repeating a command does not help against a lack of permissions.
std::string AdviceAfter(const absl::Status& status) {
  const bool barred = absl::IsPermissionDenied(status) || absl::IsUnauthenticated(status);
  if (api::IsBecause(status, api::Reason::kNodeTooOld))
    return "upgrade all nodes, and then run the same command again";
  return absl::StrCat(barred ? "once you have access, " : "", "run the same command again");
}

// Expiries go by the cluster's clock. This machine's stands in for a user who may not read.
uint64_t ClusterTimeMs(const Context& context, Client* client, const std::string& key) {
  txn::v1::SnapshotRequest request;
  txn::v1::Interval* interval = request.add_intervals();
  interval->set_collection(context.line.Text("collection"));
  interval->set_start(key);
  interval->set_end(key + '\0');
  request.set_hold_ms(1);
  const auto snapshot = client->Snapshot(request);
  return snapshot.ok() ? MsOfVersion(snapshot->version()) : Context::NowMs();
}

// Asks the cluster for its time when the first row has an expiry, and then counts on.
RowLives::Clock ClusterClockOf(const Context& context, Client* client) {
  return [&context, client, asked_ms = uint64_t{0},
          asked_at = std::chrono::steady_clock::time_point()](const std::string& key) mutable {
    if (asked_ms == 0) {
      asked_ms = ClusterTimeMs(context, client, key);
      asked_at = std::chrono::steady_clock::now();
    }
    const auto passed = std::chrono::steady_clock::now() - asked_at;
    return asked_ms + static_cast<uint64_t>(passed / std::chrono::milliseconds(1));
  };
}

RowLives::Options LivesOptionsOf(const CommandLine& line) {
  RowLives::Options options;
  options.keeps_expiry = !line.Has("without-expiry");
  options.writes_leased = line.Has("with-leased-keys");
  options.demands_lives = line.Has("keep-expiry");
  options.knows_leases = line.Text("key-column") == "key";
  return options;
}

// The rows of one run of `kv import`.
class Import {
 public:
  explicit Import(const Context& context)
      : context_(context),
        client_(context.options),
        writer_(&client_, BulkOptionsOf(context)),
        progress_(context, "rows read"),
        lives_(LivesOptionsOf(context.line), ClusterClockOf(context, &client_)),
        report_(&context) {}

  // `file_bytes` is 0 unless the text comes from `file`, and that has a size.
  int Run(RowInput* rows, const TextInput& text, std::streambuf* file, uint64_t file_bytes) {
    absl::Status status;
    InputRow row;
    for (uint64_t read = 0; status.ok() && report_.MayGoOn();) {
      const absl::StatusOr<bool> more = rows->Next(&row);
      if (!more.ok()) {
        report_.AddWrong(rows->line(), more.status());
        continue;
      }
      if (!*more) break;
      status = Write(&row, rows->line());
      progress_.Show(++read);
      if (file_bytes != 0 && context_.streams.terminal) {
        const std::streamoff offset = file->pubseekoff(0, std::ios::cur, std::ios::in);
        progress_.ShowShare(static_cast<double>(offset) / static_cast<double>(file_bytes));
      }
    }
    if (status.ok()) status = SettleRepeats();
    status.Update(writer_.Finish());
    TakeRefusals();
    progress_.End();
    for (const std::string& remark : rows->Remarks()) context_.Note(remark);
    const int verdict = report_.Write(status.ok() ? rows_ : writer_.done(), status.ok());
    if (!status.ok()) {
      const int code = context_.Fail(status, false);
      context_.Note(AdviceAfter(status) + ": rows that are there already are written anew");
      return code;
    }
    if (!text.failed()) return verdict;
    context_.Note("the input could not be read to its end; run the same command again");
    return kRefused;
  }

 private:
  absl::Status Write(InputRow* row, uint64_t line) {
    kv::v1::BatchOperation operation;
    kv::v1::SetRequest checked;
    checked.set_key(row->key);
    checked.set_value(std::move(row->value));
    absl::Status within = CheckLimits(SizesOf(checked), context_.options.limits);
    if (checked.key().empty()) within = absl::InvalidArgumentError("its key is empty");
    const absl::StatusOr<RowLife> life = within.ok() ? lives_.Judge(*row) : within;
    if (!life.ok()) {
      report_.AddWrong(line, life.status());
      return absl::OkStatus();
    }
    report_.AddLife(*life, row->key, line);
    seen_.Add(std::move(row->key), line, life->is_written());
    if (!life->is_written()) return absl::OkStatus();
    operation.mutable_set()->set_expires_after_ms(life->expires_after_ms);
    operation.mutable_set()->set_key(std::move(*checked.mutable_key()));
    operation.mutable_set()->set_value(std::move(*checked.mutable_value()));
    const absl::Status status = writer_.Add(std::move(operation), line);
    ++rows_;
    TakeRefusals();
    return status;
  }

  // The writer keeps the order of each key, so its last row wins. If that row was left out, the
  // value of an earlier one must not stay.
  absl::Status SettleRepeats() {
    absl::Status status;
    const absl::Status searched = seen_.ForEachRepeated([&](const RepeatedKeys::Repeat& repeat) {
      report_.AddRepeat(repeat);
      const uint64_t replaced = repeat.written - (repeat.last_is_written ? 1 : 0);
      rows_ -= std::min(rows_, replaced);
      if (repeat.last_is_written || replaced == 0 || !status.ok()) return;
      kv::v1::BatchOperation operation;
      operation.mutable_delete_()->set_key(repeat.key);
      status = writer_.Add(std::move(operation), repeat.last_line);
    });
    if (!searched.ok()) report_.SetUnsearched(searched);
    return status;
  }

  void TakeRefusals() {
    for (const BulkWriter::Refusal& refusal : writer_.TakeRefusals()) {
      rows_ -= std::min<uint64_t>(rows_, 1);
      report_.AddWrong(refusal.tag, refusal.status);
    }
  }

  const Context& context_;
  Client client_;
  BulkWriter writer_;
  Progress progress_;
  RowLives lives_;
  RepeatedKeys seen_;
  ImportReport report_;
  uint64_t rows_ = 0;  // These were added, and neither refused nor replaced.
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

// `total` is 0 if the keys were not counted.
int RemoveAll(const Context& context, const kv::v1::ScanRequest& request, uint64_t total) {
  ClientOptions options = context.options;
  if (!context.line.Has("timeout")) options.deadline = std::chrono::minutes(1);
  txn::v1::Interval interval;
  interval.set_collection(request.collection());
  interval.set_start(request.start());
  interval.set_end(request.end());
  Progress progress(context, "keys removed");
  progress.Show(0, total);
  uint64_t removed = 0;
  const auto show = [&](uint64_t so_far) { progress.Show(removed = so_far, total); };
  const absl::Status status = Client(options).DeleteInterval(interval, show).status();
  progress.End();
  context.Write({{"keys_removed", removed}}, absl::StrCat(removed, " keys removed\n"));
  if (status.ok()) return kDone;
  const int code = context.Fail(status, false);
  context.Note("some keys may be left: " + AdviceAfter(status));
  return code;
}

// Returns the keys that `kv copy` reads.
absl::StatusOr<kv::v1::ScanRequest> CopiedRangeOf(const Context& context) {
  const CommandLine& line = context.line;
  // An unset variable would otherwise choose all keys, or the collection `default`.
  if (line.Has("prefix") != line.operands().empty() ||
      (line.Operand(0).empty() && line.Text("prefix").empty()))
    return absl::InvalidArgumentError("give either KEY or --prefix PREFIX, which is not empty");
  if (line.Text("collection").empty() || line.Text("to").empty()) {
    return absl::InvalidArgumentError(
        "name the collection that has the keys with --collection, and the one that gets them "
        "with --to");
  }
  absl::StatusOr<kv::v1::ScanRequest> request = ScanRangeOf(context);
  if (!request.ok()) return request;
  if (request->collection() == line.Text("to") && request->at() == 0) {
    return absl::InvalidArgumentError(
        "the keys would be copied onto themselves; name another collection with --collection, or "
        "an earlier moment with --at");
  }
  if (!line.Has("prefix")) request->set_end(request->start() + '\0');
  return request;
}

// What `kv copy` has done with the keys that it has read.
struct CopyTally {
  uint64_t read = 0;
  uint64_t copied = 0;
  uint64_t expired = 0;
  uint64_t leased = 0;
};

absl::Status CopyKeys(const Context& context, const kv::v1::ScanRequest& request,
                      CopyTally* tally) {
  Client client(context.options);
  BulkOptions bulk;
  bulk.collection = context.line.Text("to");
  BulkWriter writer(&client, bulk);
  const RowLives lives({}, ClusterClockOf(context, &client));
  Progress progress(context, "keys read");
  const auto or_refusal = [&](const absl::Status& sent) {
    const std::vector<BulkWriter::Refusal> refusals = writer.TakeRefusals();
    return refusals.empty() ? sent : refusals.front().status;
  };
  const auto copy = [&](const kv::v1::KeyValue& found) {
    progress.Show(++tally->read);
    InputRow row;
    row.key = found.key();
    row.expires = absl::StrCat(found.expires());
    row.lease_id = absl::StrCat(found.lease_id());
    row.is_of_export = true;
    const absl::StatusOr<RowLife> life = lives.Judge(row);
    if (!life.ok()) return life.status();
    if (!life->is_written()) {
      ++(life->has_expired ? tally->expired : tally->leased);
      return absl::OkStatus();
    }
    kv::v1::BatchOperation operation;
    operation.mutable_set()->set_key(std::move(row.key));
    operation.mutable_set()->set_value(found.value());
    operation.mutable_set()->set_expires_after_ms(life->expires_after_ms);
    return or_refusal(writer.Add(std::move(operation), 0));
  };
  absl::Status status;
  status.Update(client.Scan(
      request, [&](const kv::v1::KeyValue& found) { return (status = copy(found)).ok(); }));
  status.Update(or_refusal(writer.Finish()));
  tally->copied = writer.done();
  return status;
}

}  // namespace

int KvCopy(const Context& context) {
  const absl::StatusOr<kv::v1::ScanRequest> request = CopiedRangeOf(context);
  if (!request.ok()) return context.FailUsage(request.status());
  CopyTally tally;
  const absl::Status status = CopyKeys(context, *request, &tally);
  context.Write(
      {{"keys_copied", tally.copied},
       {"expired_left_out", tally.expired},
       {"leased_left_out", tally.leased}},
      absl::StrCat(Counted(tally.copied, "key"), " copied",
                   tally.expired == 0 ? "" : absl::StrCat(", ", tally.expired, " expired"), "\n"));
  if (!status.ok()) {
    const int code = context.Fail(status, false);
    if (tally.copied != 0) context.Note("some keys are not copied: " + AdviceAfter(status));
    return code;
  }
  if (tally.read == 0) {
    context.Note(absl::StrCat("the collection '", request->collection(),
                              "' has no such key, so nothing was changed; check --collection"));
  }
  if (tally.leased != 0) {
    context.Note(absl::StrCat("left out for a client lease: ", Counted(tally.leased, "key"),
                              "; the holders of such keys, like locks, must write them anew"));
  }
  return tally.copied == 0 || tally.leased != 0 ? kNo : kDone;
}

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
  const auto write = [&](const kv::v1::KeyValue& row) {
    if (!context.streams.out_terminal) progress.Show(output.rows() + 1);
    return output.Write(row);
  };
  uint64_t version = 0;
  const SocketPoller poller;
  const absl::Status status = Client(context.options).Scan(*request, write, &version);
  output.End(status.ok());
  progress.End();
  NoteReadVersion(context, version);
  if (!status.ok()) {
    const int code = FailScan(context, status);
    context.Note(HowToGoOn(output.rows()));
    return code;
  }
  if (!context.streams.out->good()) return kDone;
  context.Note(absl::StrCat(output.rows(), " rows written"));
  return kDone;
}

int KvImport(const Context& context) {
  const absl::StatusOr<RowInputOptions> options = RowInputOptionsOf(context);
  if (!options.ok()) return context.FailUsage(options.status());
  const std::string path = context.line.Operand(0);
  const bool from_file = !path.empty() && path != "-";
  if (path.empty() && (context.streams.in_terminal || !context.line.operands().empty())) {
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
  // An unset variable would otherwise choose the collection `default`.
  if (context.line.Text("collection").empty()) {
    return context.FailUsage(absl::InvalidArgumentError(
        "the name of the collection is empty: give one, like orders or default"));
  }
  absl::StatusOr<kv::v1::ScanRequest> request = ScanRangeOf(context);
  if (!request.ok()) return context.FailUsage(request.status());
  // The snapshot of a count would keep every deleted value, even on a full disk.
  request->set_each_page(true);
  absl::StatusOr<uint64_t> count = 0;
  uint64_t version = 0;
  if (context.line.Has("dry-run")) {
    count = CountKeysOf(context, *request, &version);
    if (!count.ok()) return context.Fail(count.status(), false);
    return context.Print({{{"keys", *count}}, absl::StrCat(*count, " keys would be removed\n")});
  }
  const std::optional<int> refused = Confirm(context, [&] {
    count = CountKeysOf(context, *request, &version);
    return Loss{absl::StrCat("remove ", CountedIfKnown(count, "key"), " of collection ",
                             request->collection(), " for good"),
                count.status()};
  });
  return refused.has_value() ? *refused : RemoveAll(context, *request, count.value_or(0));
}

}  // namespace rasputin::client
