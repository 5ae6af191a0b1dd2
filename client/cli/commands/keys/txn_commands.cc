// The commands `txn` and `snapshot`.
//
// txn_text.h reads the text of a transaction.

#include <algorithm>
#include <chrono>
#include <fstream>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "client/cli/commands/commands.h"
#include "client/cli/commands/keys/txn_text.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/idempotency_flag.h"
#include "client/cli/context/records.h"
#include "client/cli/context/scan_range.h"
#include "client/cli/context/text_input.h"
#include "client/cli/context/time_flags.h"
#include "client/cli/output/output.h"
#include "client/client.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/txn/v1/txn.pb.h"

namespace rasputin::client {
namespace {

absl::StatusOr<TxnText> TextOf(const Context& context) {
  const CommandLine& line = context.line;
  std::ifstream file;
  if (line.Has("file") && line.Text("file") != "-") {
    file.open(line.Text("file"), std::ios::binary);
    if (!file) return absl::InvalidArgumentError("cannot read --file " + line.Text("file"));
  } else if (context.streams.in_terminal) {
    context.Note("type the lines of the transaction, and then Ctrl-D");
  }
  const auto input =
      TextInput::Open(file.is_open() ? &file : context.streams.in, line.Text("encoding"));
  if (!input.ok()) return input.status();
  return ReadTxnText(input->get(), line.Text("collection"), context.hex());
}

bool Writes(const txn::v1::CommitRequest& request) {
  const auto writes = [](const txn::v1::Operation& operation) { return !operation.has_get(); };
  return !request.appends().empty() ||
         std::any_of(request.operations().begin(), request.operations().end(), writes) ||
         std::any_of(request.otherwise().begin(), request.otherwise().end(), writes);
}

Json ResultJson(const txn::v1::Operation& operation, const kv::v1::BatchResult& result) {
  Json json;
  json["collection"] = operation.collection();
  if (operation.has_set()) {
    json["operation"] = "set";
    SetBytes(&json, "key", operation.set().key());
  } else if (operation.has_add()) {
    json["operation"] = "add";
    SetBytes(&json, "key", operation.add().key());
    json["sum"] = absl::StrCat(result.add().sum());
  } else if (operation.has_delete_()) {
    json["operation"] = "del";
    SetBytes(&json, "key", operation.delete_().key());
    json["found"] = result.delete_().found();
  } else {
    const kv::v1::GetResponse& got = result.get();
    json["operation"] = "get";
    SetBytes(&json, "key", operation.get().key());
    json["found"] = got.found();
    if (got.found()) json["version"] = absl::StrCat(got.version());
    if (got.found() && !got.value_omitted()) SetBytes(&json, "value", got.value());
    if (got.value_omitted()) json["value_omitted"] = true;
    SetLife(&json, got.expires(), got.lease_id());
  }
  return json;
}

Json AppendedJson(const txn::v1::LogAppended& appended) {
  Json json;
  json["collection"] = appended.collection();
  SetBytes(&json, "stream", appended.stream());
  json["partition"] = appended.partition();
  json["first_offset"] = appended.first_offset();
  return json;
}

std::string GetLine(const Context& context, const std::string& key,
                    const kv::v1::GetResponse& got) {
  const std::string shown = Show(key, context.hex());
  if (!got.found()) return absl::StrCat(shown, "\tabsent\n");
  if (got.value_omitted()) {
    context.Note("a value is not shown, because the answer had no room for it; get it by itself");
    return absl::StrCat(shown, "\t", got.version(), "\n");
  }
  return absl::StrCat(shown, "\t", got.version(), "\t", Show(got.value(), context.hex()), "\n");
}

// `etcdctl snapshot save FILE` is a backup. Here its words would be read as two keys, and the exit
// code 0 would make a script believe that something was saved.
absl::Status RefuseBackupVerb(const CommandLine& line) {
  constexpr std::pair<const char*, const char*> kVerbs[] = {
      {"save", "backup"}, {"restore", "restore"}, {"status", "verify-backup"}};
  const std::string first = absl::AsciiStrToLower(line.Operand(0));
  for (const auto& [verb, command] : kVerbs) {
    if (first != verb) continue;
    return absl::InvalidArgumentError(absl::StrCat(
        "`snapshot` only keeps a version readable, and neither writes nor reads a file: use "
        "`rasputin ",
        command, " FOLDER`. If you mean the keys from '", line.Operand(0),
        "' on, give them with --hex"));
  }
  return absl::OkStatus();
}

}  // namespace

int Txn(const Context& context) {
  const absl::StatusOr<std::string> idempotency_key = IdempotencyKeyFlag(context.line);
  if (!idempotency_key.ok()) return context.FailUsage(idempotency_key.status());
  absl::StatusOr<TxnText> text = TextOf(context);
  if (!text.ok()) return context.FailUsage(text.status());
  text->request.set_idempotency_key(*idempotency_key);
  const auto response = Client(context.options).Commit(text->request);
  if (!response.ok()) return context.Fail(response.status(), Writes(text->request));
  const bool success = response->success();
  Json json;
  json["success"] = success;
  json["version"] = absl::StrCat(response->version());
  json["results"] = Json::array();
  if (response->repeated()) {
    json["repeated"] = true;
    context.Note("the idempotency key was used before, so nothing was done again");
  }
  std::string table;
  const auto& branch = success ? text->request.operations() : text->request.otherwise();
  for (int i = 0; i < std::min(branch.size(), response->results_size()); ++i) {
    const kv::v1::BatchResult& result = response->results(i);
    json["results"].push_back(ResultJson(branch[i], result));
    if (branch[i].has_get()) table += GetLine(context, branch[i].get().key(), result.get());
    if (!branch[i].has_add()) continue;
    absl::StrAppend(&table, Show(branch[i].add().key(), context.hex()), "\t", response->version(),
                    "\t", result.add().sum(), "\n");
  }
  for (const txn::v1::LogAppended& appended : response->appended()) {
    json["appended"].push_back(AppendedJson(appended));
    absl::StrAppend(&table, Show(appended.stream(), false), "\tpartition ", appended.partition(),
                    "\toffset ", appended.first_offset(), "\n");
  }
  if (success || !branch.empty()) absl::StrAppend(&table, "version ", response->version(), "\n");
  if (!success && response->failed_comparison() < text->comparison_lines.size()) {
    const size_t line = text->comparison_lines[response->failed_comparison()];
    json["failed_line"] = line;
    context.Note(absl::StrCat("the condition in line ", line, " does not hold, so ",
                              branch.empty() ? "nothing was done" : "the lines after `else` ran"));
  }
  context.Write(json, table);
  return success ? kDone : kNo;
}

int TakeSnapshot(const Context& context) {
  if (const absl::Status meant = RefuseBackupVerb(context.line); !meant.ok()) {
    return context.FailUsage(meant);
  }
  const absl::StatusOr<kv::v1::ScanRequest> range = ScanRangeOf(context);
  if (!range.ok()) return context.FailUsage(range.status());
  const absl::StatusOr<uint64_t> hold = MillisecondsFlag(context.line, "hold");
  if (!hold.ok()) return context.FailUsage(hold.status());
  if (std::chrono::milliseconds(*hold) > std::chrono::minutes(10)) {
    return context.FailUsage(
        absl::InvalidArgumentError("flag --hold must be at most 10m; prolong the snapshot with "
                                   "--at, or give the collection a --history"));
  }
  txn::v1::SnapshotRequest request;
  request.set_at(range->at());
  request.set_hold_ms(*hold);
  txn::v1::Interval* interval = request.add_intervals();
  interval->set_collection(range->collection());
  interval->set_start(range->start());
  interval->set_end(range->end());
  const auto response = Client(context.options).Snapshot(request);
  if (!response.ok()) return context.Fail(response.status(), false);
  Json json;
  json["version"] = absl::StrCat(response->version());
  context.Write(json, absl::StrCat(response->version(), "\n"));
  return kDone;
}

}  // namespace rasputin::client
