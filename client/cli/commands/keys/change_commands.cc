// The commands `watch` and `subscribe`.
//
// They wait for changes, and print each as it comes.

#include <cstdint>
#include <limits>
#include <ostream>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/cli/commands/commands.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/records.h"
#include "client/cli/context/scan_range.h"
#include "client/cli/context/time_flags.h"
#include "client/cli/output/output.h"
#include "client/client.h"
#include "client/prefix.h"
#include "client/status.h"
#include "client/versions.h"
#include "rasputin/change/v1/change.pb.h"
#include "rasputin/object/v1/object.pb.h"

namespace rasputin::client {
namespace {

// A wrong time zone would hide changes. This only warns, because the own clock may be the wrong
// one.
absl::StatusOr<uint64_t> AfterOf(const Context& context) {
  constexpr uint64_t kAheadMaxMs = 60'000;
  const uint64_t now_ms = Context::NowMs();
  absl::StatusOr<uint64_t> after = VersionFlag(context.line, "after", now_ms);
  if (const uint64_t ms = MsOfVersion(after.value_or(0)); ms > now_ms + kAheadMaxMs) {
    context.Note(
        absl::StrCat("--after lies ", MillisecondsText(ms - now_ms),
                     " in the future, and no change before then is shown; check its time zone"));
  }
  return after;
}

absl::StatusOr<change::v1::WatchRequest> WatchOf(const Context& context) {
  const CommandLine& line = context.line;
  const bool by_prefix = line.Has("prefix");
  if (by_prefix != line.Operand(0).empty()) {
    return absl::InvalidArgumentError("give either KEY or --prefix PREFIX");
  }
  const auto key = by_prefix ? BytesOf(line.Text("prefix"), context.hex(), "--prefix")
                             : BytesOf(line.Operand(0), context.hex(), "KEY");
  if (!key.ok()) return key.status();
  const absl::StatusOr<uint64_t> after = AfterOf(context);
  if (!after.ok()) return after.status();
  change::v1::WatchRequest request;
  request.set_collection(line.Text("collection"));
  request.set_key(*key);
  request.set_after(*after);
  if (by_prefix) request.set_end(EndOfPrefix(*key));
  request.set_to_end(by_prefix && request.end().empty());
  return request;
}

absl::StatusOr<change::v1::SubscribeRequest> SubscriptionOf(const Context& context) {
  const auto range = ScanRangeOf(context);
  if (!range.ok()) return range.status();
  const absl::StatusOr<uint64_t> after = AfterOf(context);
  if (!after.ok()) return after.status();
  change::v1::SubscribeRequest request;
  request.set_collection(range->collection());
  request.set_start(range->start());
  request.set_end(range->end());
  request.set_after(*after);
  request.set_by_key(context.line.Has("by-key"));
  request.set_keys_only(context.line.Has("keys-only"));
  return request;
}

std::string VersionBytes(uint64_t version) {
  object::v1::ObjectInfo info;
  info.set_version(version);
  return info.SerializeAsString();
}

// Only the change of an object describes its own name and version.
std::string ChangedValueText(const Context& context, const change::v1::Change& change) {
  object::v1::ObjectInfo info;
  if (context.hex() || !absl::StrContains(change.value(), VersionBytes(change.version())) ||
      !info.ParseFromString(change.value()) || info.name() != change.key() ||
      info.version() != change.version())
    return Show(change.value(), context.hex());
  const std::string& type = info.attributes().content_type();
  return absl::StrCat(info.size(), " bytes", type.empty() ? "" : " of ", Show(type, /*hex=*/false));
}

std::string ChangeLine(const Context& context, const change::v1::Change& change) {
  const char* const event = change.deleted() ? "del" : "set";
  const bool has_value = !change.deleted() && !context.line.Has("keys-only");
  const std::string position = absl::BytesToHexString(change.position());
  if (!context.json) {
    return absl::StrCat(event, "\t", change.version(), "\t", Show(change.key(), context.hex()),
                        position.empty() ? "" : "\t" + position,
                        has_value ? "\t" + ChangedValueText(context, change) : "");
  }
  Json json;
  json["event"] = event;
  json["version"] = absl::StrCat(change.version());
  SetBytes(&json, "key", change.key());
  if (!position.empty()) json["position"] = position;
  if (has_value) SetBytes(&json, "value", change.value());
  SetLife(&json, change.expires(), change.lease_id());
  return json.dump();
}

std::string CheckpointLine(const Context& context, uint64_t checkpoint) {
  if (!context.json) return absl::StrCat("mark\t", checkpoint);
  return Json{{"event", "mark"}, {"version", absl::StrCat(checkpoint)}}.dump();
}

}  // namespace

int Watch(const Context& context) {
  const absl::StatusOr<change::v1::WatchRequest> request = WatchOf(context);
  if (!request.ok()) return context.FailUsage(request.status());
  const auto response = Client(context.options).Watch(*request);
  if (!response.ok()) return context.Fail(response.status(), false);
  Json json;
  json["changed"] = response->changed();
  json["version"] = absl::StrCat(response->version());
  context.Write(json, absl::StrCat("version ", response->version(), "\n"));
  if (response->changed()) return kDone;
  context.Note("nothing has changed before --timeout");
  return kNo;
}

int Subscribe(const Context& context) {
  const absl::StatusOr<change::v1::SubscribeRequest> request = SubscriptionOf(context);
  if (!request.ok()) return context.FailUsage(request.status());
  const auto limit = context.line.Number("limit", 0, std::numeric_limits<uint64_t>::max());
  if (!limit.ok()) return context.FailUsage(limit.status());
  std::ostream& out = *context.streams.out;
  uint64_t changes = 0;
  uint64_t checkpoint = 0;
  const auto show = [&](const change::v1::SubscribeResponse& response) {
    for (const auto& change : response.changes()) out << ChangeLine(context, change) << "\n";
    changes += static_cast<uint64_t>(response.changes_size());
    if (std::exchange(checkpoint, response.complete_to()) != response.complete_to()) {
      out << CheckpointLine(context, checkpoint) << "\n";
    } else if (context.streams.reader_gone != nullptr && context.streams.reader_gone()) {
      out.setstate(std::ios::badbit);  // An idle stream writes nothing that could fail.
    }
    return out.flush().good() && (*limit == 0 || changes < *limit);
  };
  const absl::Status status = Client(context.options).Subscribe(*request, show);
  if (status.ok()) return kDone;
  const int code = context.Fail(status, false);
  if (checkpoint != 0 && !HistoryIsGone(status) && !absl::IsNotFound(status)) {
    context.Note(absl::StrCat("to go on without a gap, run it again with --after ", checkpoint));
  }
  return code;
}

}  // namespace rasputin::client
