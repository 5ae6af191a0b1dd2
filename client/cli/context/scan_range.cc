// See scan_range.h.

#include "client/cli/context/scan_range.h"

#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/cli/context/progress.h"
#include "client/cli/context/time_flags.h"
#include "client/status.h"

namespace rasputin::client {

absl::StatusOr<ReadState> ReadStateOf(const CommandLine& line) {
  std::vector<std::string> given;
  for (const char* flag : {"at", "stale", "snapshot", "each-page", "read-index"}) {
    if (line.Has(flag)) given.push_back(absl::StrCat("--", flag));
  }
  if (given.size() > 1)
    return absl::InvalidArgumentError("give at most one of " + absl::StrJoin(given, " and "));
  const absl::StatusOr<uint64_t> at = VersionFlag(line, "at", Context::NowMs());
  if (!at.ok()) return at.status();
  const absl::StatusOr<uint64_t> staleness = MillisecondsFlag(line, "stale");
  if (!staleness.ok()) return staleness.status();
  if (line.Has("at-least") && (line.Has("at") || line.Has("snapshot"))) {
    return absl::InvalidArgumentError("--at and --snapshot fix the version: leave --at-least out");
  }
  const absl::StatusOr<uint64_t> at_least = VersionFlag(line, "at-least", Context::NowMs());
  if (!at_least.ok()) return at_least.status();
  return ReadState{*at, *staleness, *at_least};
}

absl::StatusOr<kv::v1::ScanRequest> ScanRangeOf(const Context& context, size_t first_operand) {
  const CommandLine& line = context.line;
  const bool by_prefix = line.Has("prefix");
  absl::StatusOr<std::string> start = BytesOf(line.Operand(first_operand), context.hex(), "START");
  if (!start.ok()) return start.status();
  absl::StatusOr<std::string> end = BytesOf(line.Operand(first_operand + 1), context.hex(), "END");
  if (!end.ok()) return end.status();
  if (by_prefix) {
    const absl::StatusOr<std::string> prefix =
        BytesOf(line.Text("prefix"), context.hex(), "--prefix");
    if (!prefix.ok()) return prefix.status();
    if (line.operands().size() > first_operand + 1 ||
        (!start->empty() && !absl::StartsWith(*start, *prefix))) {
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
  const absl::StatusOr<ReadState> state = ReadStateOf(line);
  if (!state.ok()) return state.status();
  kv::v1::ScanRequest request;
  request.set_at(state->at);
  request.set_staleness_max_ms(state->staleness_max_ms);
  request.set_at_least_version(state->at_least_version);
  request.set_snapshot(line.Has("snapshot") || (line.Has("at") && state->at == 0));
  request.set_each_page(line.Has("each-page"));
  request.set_collection(line.Text("collection"));
  request.set_start(*std::move(start));
  request.set_end(*std::move(end));
  return request;
}

absl::StatusOr<uint64_t> CountKeysOf(const Context& context, kv::v1::ScanRequest request,
                                     uint64_t* read_version) {
  request.set_count_only(true);
  Progress progress(context, "keys counted");
  uint64_t count = 0;
  const auto add = [&](const kv::v1::ScanResponse& page) {
    progress.Show(count += page.count());
    *read_version = page.read_version();
    return true;
  };
  const absl::Status status = Client(context.options).OpenScan(std::move(request))->ForEach(add);
  if (!status.ok()) return status;
  return count;
}

int FailScan(const Context& context, const absl::Status& error) {
  const int code = context.Fail(error, false);
  if (HistoryIsGone(error) && !context.line.Has("at")) {
    context.Note(
        "the cluster no longer keeps the moment of this scan: run it again, or add --each-page if "
        "the rows need not be of one moment");
  }
  return code;
}

std::string HowToGoOn(uint64_t rows, bool reverse) {
  if (rows == 0) return "nothing was written";
  return absl::StrCat("it broke off after ", rows,
                      " rows, and the output is incomplete; to get the rest as of a later moment, "
                      "run it again with ",
                      reverse ? "START, and the last key as END"
                              : "the last key as START (that row comes once more)");
}

void NoteReadVersion(const Context& context, uint64_t read_version) {
  if (read_version == 0) return;
  if (context.line.Has("snapshot")) {
    context.Note(absl::StrCat("to read this snapshot again, use --at ", read_version));
  } else if (context.line.Has("stale")) {
    context.Note(absl::StrCat("the rows have every change up to version ", read_version));
  }
}

}  // namespace rasputin::client
