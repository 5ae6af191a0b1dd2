// The commands `watch`, `subscribe` and `subscriber`.
//
// The first two wait for changes, and print each as it comes.

#include <pthread.h>

#include <chrono>
#include <cstdint>
#include <limits>
#include <ostream>
#include <string>
#include <thread>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/cli/commands/commands.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/interrupt.h"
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
absl::StatusOr<uint64_t> AfterOf(const Context& context, const std::string& flag) {
  constexpr uint64_t kAheadMaxMs = 60'000;
  const uint64_t now_ms = Context::NowMs();
  absl::StatusOr<uint64_t> after = VersionFlag(context.line, flag, now_ms);
  if (const uint64_t ms = MsOfVersion(after.value_or(0)); ms > now_ms + kAheadMaxMs) {
    context.Note(
        absl::StrCat("--", flag, " lies ", MillisecondsText(ms - now_ms),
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
  const absl::StatusOr<uint64_t> after = AfterOf(context, "after");
  if (!after.ok()) return after.status();
  change::v1::WatchRequest request;
  request.set_collection(line.Text("collection"));
  request.set_key(*key);
  request.set_after(*after);
  if (by_prefix) request.set_end(EndOfPrefix(*key));
  request.set_to_end(by_prefix && request.end().empty());
  return request;
}

bool IsMadeOf(const std::string& text, const std::string& characters) {
  return !text.empty() && text.find_first_not_of(characters) == std::string::npos;
}

// Positions and the names of subscribers have only these characters.
constexpr char kPositionCharacters[] =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_.";
constexpr char kNoPosition[] =
    "flag --after takes a position, with which each line `mark` of `rasputin subscribe` ends";

// An unset variable must not mean "no name".
absl::Status CheckSubscriberName(const std::string& name) {
  if (IsMadeOf(name, kPositionCharacters)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "the name of a subscriber has 1 to 64 letters, digits, dots, hyphens and underscores");
}

absl::Status SetStartOfChanges(const Context& context, change::v1::SubscribeRequest* request) {
  const CommandLine& line = context.line;
  if (line.Has("name")) {
    request->set_name(line.Text("name"));
    if (!context.streams.out_pipe || line.Has("at-most-once")) {
      return CheckSubscriberName(request->name());
    }
    return absl::InvalidArgumentError(
        "changes count as processed once a pipe has them, so a reader that fails would lose them: "
        "write to a file and process that, use a library, or accept the risk with --at-most-once");
  }
  const std::string text(absl::StripAsciiWhitespace(line.Text("after")));
  if (line.Has("after") && (text.empty() || IsMadeOf(text, "0123456789"))) {
    return absl::InvalidArgumentError(
        absl::StrCat(kNoPosition,
                     "; save that instead of a version, which does not name its cluster; for the "
                     "version of a snapshot, use --after-version"));
  }
  const auto after = AfterOf(context, line.Has("after") ? "after" : "after-version");
  // The node judges a text that may be a position. One that begins with a dash is a wrong time.
  if (!after.ok() && IsMadeOf(text, kPositionCharacters) && text[0] != '-') {
    request->set_position(text);
    return absl::OkStatus();
  }
  request->set_after(after.value_or(0));
  if (after.ok() || !line.Has("after")) return after.status();
  return absl::InvalidArgumentError(absl::StrCat(
      kNoPosition, ", a time with its zone like 2026-03-01T12:00:00Z, or a time ago like -5m"));
}

absl::StatusOr<change::v1::SubscribeRequest> SubscriptionOf(const Context& context) {
  const auto range = ScanRangeOf(context);
  if (!range.ok()) return range.status();
  change::v1::SubscribeRequest request;
  if (absl::Status start = SetStartOfChanges(context, &request); !start.ok()) return start;
  request.set_collection(range->collection());
  request.set_start(range->start());
  request.set_end(range->end());
  request.set_by_key(context.line.Has("by-key"));
  request.set_keys_only(context.line.Has("keys-only"));
  request.set_previous(context.line.Has("previous"));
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

const char* EventNameOf(const change::v1::Change& change) {
  if (change.expired()) return "expire";
  return change.deleted() ? "del" : "set";
}

std::string ChangeText(const Context& context, const change::v1::Change& change) {
  const bool has_values = !context.line.Has("keys-only");
  const std::string key = Show(change.key(), context.hex());
  std::string text;
  if (change.has_previous()) {
    text =
        absl::StrCat("was\t", change.previous().version(), "\t", key,
                     has_values ? "\t" + Show(change.previous().value(), context.hex()) : "", "\n");
  }
  absl::StrAppend(&text, EventNameOf(change), "\t", change.version(), "\t", key);
  if (!change.position().empty()) text += "\t" + absl::BytesToHexString(change.position());
  if (has_values && !change.deleted()) text += "\t" + ChangedValueText(context, change);
  return text;
}

std::string ChangeJson(const Context& context, const change::v1::Change& change) {
  const bool has_values = !context.line.Has("keys-only");
  Json json;
  json["event"] = EventNameOf(change);
  json["version"] = absl::StrCat(change.version());
  SetBytes(&json, "key", change.key());
  if (!change.position().empty()) json["position"] = absl::BytesToHexString(change.position());
  if (has_values && !change.deleted()) SetBytes(&json, "value", change.value());
  SetLife(&json, change.expires(), change.lease_id());
  if (change.expired()) json["expired"] = true;
  if (change.transaction() != 0) json["transaction"] = absl::StrCat(change.transaction());
  if (context.line.Has("previous")) json["previous"] = nullptr;
  if (change.has_previous()) {
    Json& previous = json["previous"];
    previous["version"] = absl::StrCat(change.previous().version());
    if (has_values) SetBytes(&previous, "value", change.previous().value());
    SetLife(&previous, change.previous().expires(), change.previous().lease_id());
  }
  return json.dump();
}

// An older node gives no position.
std::string MarkLine(const Context& context, const change::v1::SubscribeResponse& batch) {
  const std::string& position = batch.position();
  if (!context.json) {
    return absl::StrCat("mark\t", batch.complete_to(), position.empty() ? "" : "\t", position);
  }
  Json json = {{"event", "mark"}, {"version", absl::StrCat(batch.complete_to())}};
  if (!position.empty()) json["position"] = position;
  return json.dump();
}

// Writes the batches of a subscription, and remembers the last mark.
class ChangePrinter {
 public:
  ChangePrinter(const Context& context, uint64_t limit) : context_(context), limit_(limit) {}

  // Returns false if the command is to end.
  bool Print(const change::v1::SubscribeResponse& batch) {
    std::ostream& out = *context_.streams.out;
    for (const change::v1::Change& change : batch.changes()) {
      out << (context_.json ? ChangeJson(context_, change) : ChangeText(context_, change)) << "\n";
    }
    changes_ += static_cast<uint64_t>(batch.changes_size());
    position_ = batch.position();
    if (std::exchange(mark_, batch.complete_to()) != batch.complete_to()) {
      out << MarkLine(context_, batch) << "\n";
    } else if (context_.streams.reader_gone != nullptr && context_.streams.reader_gone()) {
      out.setstate(std::ios::badbit);  // An idle stream writes nothing that could fail.
    }
    // What is acknowledged must outlast a crash of this machine.
    const bool settles = context_.line.Has("name") && !batch.changes().empty();
    if (out.flush().good() && settles && !context_.streams.settle_out()) {
      out.setstate(std::ios::badbit);
    }
    return out.good() && (limit_ == 0 || changes_ < limit_);
  }

  // Returns the flag that goes on behind the last mark, or "" if there was none.
  std::string ResumingFlag() const {
    if (mark_ == 0) return "";
    return position_.empty() ? absl::StrCat("--after-version ", mark_) : "--after " + position_;
  }

 private:
  const Context& context_;
  const uint64_t limit_;
  uint64_t changes_ = 0;
  uint64_t mark_ = 0;
  std::string position_;
};

// The last position is stored also after a signal, and when --timeout is over.
absl::Status SubscribeByName(const Context& context, const change::v1::SubscribeRequest& request,
                             ChangePrinter* printer) {
  ClientOptions options = context.options;
  Cancellation ended;
  const WaitOptions wait{&ended, std::exchange(options.ends_at, ClientOptions().ends_at)};
  Interrupt interrupt;
  std::thread watcher([&] {
    pthread_setname_np(pthread_self(), "signal-watcher");
    while (wait.Pause(std::chrono::milliseconds(100))) {
      if (Interrupt::signal() != 0) ended.Cancel();
    }
  });
  auto changes = Client(options).OpenSubscription(request, wait);
  absl::Status acknowledged;
  absl::Status status = changes->ForEach([&](const auto& batch) {
    const bool goes_on = printer->Print(batch);
    if (context.streams.out->good()) acknowledged = changes->Acknowledge(changes->Receipt());
    return goes_on && acknowledged.ok();
  });
  if (ended.cancelled()) status = absl::OkStatus();
  status.Update(acknowledged);
  status.Update(changes->Flush());
  changes.reset();
  ended.Cancel();
  watcher.join();
  interrupt.Obey();
  return status;
}

Columns SubscriberColumns(const change::v1::Subscriber& subscriber, bool hex) {
  Columns columns;
  columns.Add("NAME", "name", subscriber.name()).Add("USER", "user", subscriber.user());
  SetBytes(&columns.Cell("START", OrDash(Show(subscriber.start(), hex))).json(), "start",
           subscriber.start());
  SetBytes(&columns.Cell("END", OrDash(Show(subscriber.end(), hex))).json(), "end",
           subscriber.end());
  return columns.Add("VERSION", "complete_to", absl::StrCat(subscriber.complete_to()))
      .Add("LAG", "lag_ms", subscriber.lag_ms(), MillisecondsText(subscriber.lag_ms()));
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
  ChangePrinter printer(context, *limit);
  const bool named = !request->name().empty();
  const auto print = [&printer](const auto& batch) { return printer.Print(batch); };
  const absl::Status status = named ? SubscribeByName(context, *request, &printer)
                                    : Client(context.options).Subscribe(*request, print);
  if (status.ok()) return kDone;
  const int code = context.Fail(status, false);
  const std::string flag = printer.ResumingFlag();
  if (!named && !flag.empty() && !HistoryIsGone(status) && !absl::IsNotFound(status)) {
    context.Note("to go on without a gap, run it again with " + flag);
  }
  return code;
}

int SubscriberCreate(const Context& context) {
  const CommandLine& line = context.line;
  const auto range = ScanRangeOf(context, /*first_operand=*/1);
  if (!range.ok()) return context.FailUsage(range.status());
  const absl::Status named = CheckSubscriberName(line.Operand(0));
  if (!named.ok()) return context.FailUsage(named);
  const std::string position(absl::StripAsciiWhitespace(line.Text("after")));
  if (line.Has("after") &&
      (!IsMadeOf(position, kPositionCharacters) || IsMadeOf(position, "0123456789"))) {
    return context.FailUsage(absl::InvalidArgumentError(kNoPosition));
  }
  change::v1::CreateSubscriberRequest request;
  request.set_collection(range->collection());
  request.set_start(range->start());
  request.set_end(range->end());
  request.set_name(line.Operand(0));
  request.set_position(position);
  const auto made = Client(context.options).CreateSubscriber(std::move(request));
  if (!made.ok()) return context.Fail(made.status(), true);
  return context.Print({SubscriberColumns(*made, context.hex()).json(),
                        absl::StrCat("version ", made->complete_to(), "\n")});
}

int SubscriberLs(const Context& context) {
  const auto all = Client(context.options).ListSubscribers(context.line.Text("collection"));
  if (!all.ok()) return context.Fail(all.status(), false);
  return context.Print(ListOf(all->subscribers(), [&](const change::v1::Subscriber& one) {
    return SubscriberColumns(one, context.hex());
  }));
}

int SubscriberRemove(const Context& context) {
  const CommandLine& line = context.line;
  const absl::Status named = CheckSubscriberName(line.Operand(0));
  if (!named.ok()) return context.FailUsage(named);
  if (line.Has("user") && (line.Text("user").empty() || !IsUtf8(line.Text("user")))) {
    return context.FailUsage(absl::InvalidArgumentError(
        "flag --user needs the name of a user, as `rasputin subscriber ls` shows it"));
  }
  change::v1::RemoveSubscriberRequest request;
  request.set_collection(line.Text("collection"));
  request.set_name(line.Operand(0));
  request.set_user(line.Text("user"));
  const absl::StatusOr<bool> found = Client(context.options).RemoveSubscriber(std::move(request));
  if (!found.ok()) return context.Fail(found.status(), true);
  context.Write({{"found", *found}}, *found ? "removed\n" : "");
  if (*found) return kDone;
  context.Note("no such subscriber; `rasputin subscriber ls` shows those of a collection");
  return kNo;
}

}  // namespace rasputin::client
