// The commands `log append`, `read`, `trim`, `describe`, `ls` and `set-position`.
//
// log_group_text.h words the positions of groups.

#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <initializer_list>
#include <istream>
#include <limits>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <ostream>
#include <random>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "client/cli/commands/collections/log_group_text.h"
#include "client/cli/commands/commands.h"
#include "client/cli/context/async_flags.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/idempotency_flag.h"
#include "client/cli/context/interrupt.h"
#include "client/cli/context/line_reader.h"
#include "client/cli/context/progress.h"
#include "client/cli/context/question.h"
#include "client/cli/context/text_input.h"
#include "client/cli/context/time_flags.h"
#include "client/cli/output/output.h"
#include "client/log.h"
#include "client/log_group_member.h"
#include "client/log_producer.h"
#include "client/status.h"
#include "client/versions.h"

namespace rasputin::client {
namespace {

using log::v1::ReadRequest;
using log::v1::ReadResponse;

// A trim of more records needs the user's consent.
constexpr uint64_t kUnaskedTrimRecordsMax = 100;

// Reads operands and flags, and keeps the first mistake.
class LogFlags {
 public:
  explicit LogFlags(const Context& context) : context_(context) {}

  const absl::Status& status() const { return status_; }
  void Require(bool holds, absl::string_view advice) {
    if (!holds) status_.Update(absl::InvalidArgumentError(advice));
  }
  template <typename Value>
  Value Take(absl::StatusOr<Value> value) {
    status_.Update(value.status());
    return std::move(value).value_or(Value());
  }

  std::string Bytes(const std::string& text, const std::string& what) {
    return Take(BytesOf(text, context_.hex(), what));
  }
  uint64_t Number(const std::string& flag, uint64_t max = ~uint64_t{0}) {
    return context_.line.Has(flag) ? Take(context_.line.Number(flag, 0, max)) : 0;
  }
  uint32_t Partition() { return static_cast<uint32_t>(Number("partition", 1023)); }
  uint64_t Version(const std::string& flag) {
    return Take(VersionFlag(context_.line, flag, Context::NowMs()));
  }
  std::string Group() {
    std::string group = context_.line.Text("group");
    Require(IsUtf8(group),
            "flag --group must be text in UTF-8; see which encoding this terminal has");
    return group;
  }
  int Count(std::initializer_list<const char*> flags) const {
    return static_cast<int>(std::count_if(
        flags.begin(), flags.end(), [this](const char* flag) { return context_.line.Has(flag); }));
  }
  template <typename Request>
  Request NewRequest() const {
    Request request;
    request.set_collection(context_.line.Text("collection"));
    request.set_stream(context_.line.Operand(0));
    return request;
  }

 private:
  const Context& context_;
  absl::Status status_;
};

// Gives the lines of standard input. Bytes that are no UTF-8 pass, unless an encoding is known.
class RecordLines {
 public:
  RecordLines(std::istream* in, const std::string& encoding, bool splits_at_cr, LogFlags* flags)
      : flags_(flags),
        text_(flags->Take(TextInput::Open(in, encoding))),
        lines_(text_.get(), kRecordLineBytesMax),
        is_text_(text_ != nullptr && (text_->converted() || !encoding.empty())) {
    if (text_ != nullptr && !splits_at_cr) lines_.PreferLineFeeds();
  }

  // After a mistake, this is the line that has it.
  uint64_t number() const { return lines_.number() + (failed_ ? 1 : 0); }

  // Returns false at the end, or after a mistake.
  bool Next(std::string* line) {
    if (text_ == nullptr || !lines_.Next(line)) {
      failed_ = text_ == nullptr || text_->failed();
      flags_->Require(!failed_, "standard input cannot be read");
      return false;
    }
    flags_->Require(!lines_.too_long(), "a record has at most 1 MiB: divide the line");
    flags_->Require(!is_text_ || IsUtf8(*line),
                    "the text does not fit its encoding: check --encoding, or use --hex");
    flags_->Require(is_text_ || line->find('\0') == std::string::npos,
                    "the text has a zero byte: say --encoding UTF-16LE for such text, or use "
                    "--hex for binary data");
    return flags_->status().ok();
  }

 private:
  // This leaves room for a record in hexadecimal.
  static constexpr size_t kRecordLineBytesMax = 3 << 20;

  LogFlags* const flags_;
  const std::unique_ptr<TextInput> text_;
  LineReader lines_;
  const bool is_text_;
  bool failed_ = false;
};

// The request has one record with the key and the headers of all lines.
int AppendLines(const Context& context, const log::v1::AppendRequest& request, Log* log) {
  LogProducerOptions options{request.collection(), request.stream(), request.durability()};
  options.spread = context.line.Has("spread");
  options.deadline = context.options.deadline;
  const auto producer = LogProducer::Open(log, options);
  if (!producer.ok()) return context.Fail(producer.status(), false);
  LogFlags flags(context);
  std::optional<uint32_t> partition;
  if (context.line.Has("partition")) partition = request.partition();
  std::string separator = context.line.Text("key-separator");
  if (absl::EqualsIgnoreCase(separator, "tab") || separator == "\\t") separator = "\t";
  context.streams.in->tie(nullptr);
  RecordLines lines(context.streams.in, context.line.Text("encoding"),
                    context.line.Has("split-at-cr"), &flags);
  Progress progress(context, "lines read");
  for (std::string line; lines.Next(&line);) {
    // A pipe may be a stream without an end.
    if (context.streams.in_bytes != 0) progress.Show(lines.number());
    log::v1::Record record = request.records(0);
    if (!separator.empty()) {
      const size_t end = line.find(separator);
      if (end == std::string::npos && absl::StripAsciiWhitespace(line).empty()) continue;
      flags.Require(end != std::string::npos, "the separator of --key-separator is missing");
      record.set_key(flags.Bytes(line.substr(0, end), "the key"));
      line.erase(0, end + separator.size());
    }
    record.set_value(flags.Bytes(line, "the value"));
    const absl::Status sent =
        flags.status().ok() ? (*producer)->Send(std::move(record), partition) : flags.status();
    flags.Require(sent.ok(), sent.message());
    if (!sent.ok()) break;
  }
  const absl::Status flushed = (*producer)->Flush();
  const uint64_t count = (*producer)->appended();
  context.Write({{"records", count}},
                absl::StrCat("appended ", count, count == 1 ? " record\n" : " records\n"));
  if (!flushed.ok()) return context.Fail(flushed, true);
  if (lines.number() == 0 && context.line.Operand(1) == "-")
    context.Note("'-' means standard input, which was empty; to append a dash, give 2d with --hex");
  if (flags.status().ok()) return kDone;
  context.Note(absl::StrCat("line ", lines.number(), ": ", flags.status().message(),
                            "; only the lines before it were appended"));
  return kNo;
}

int AppendOne(const Context& context, log::v1::AppendRequest request, Log* log) {
  const std::string& key = request.records(0).key();
  if (!context.line.Has("partition") && (!key.empty() || context.line.Has("spread"))) {
    const absl::StatusOr<uint32_t> count = log->PartitionCount(request.collection());
    if (!count.ok()) return context.Fail(count.status(), false);
    // A repeat with an idempotency key must meet the same partition.
    const std::string& placing = key.empty() ? request.idempotency_key() : key;
    request.set_partition(placing.empty() ? std::random_device()() % std::max(*count, 1u)
                                          : PartitionOfKey(placing, *count));
  }
  const auto response = log->Append(request);
  if (!response.ok()) return context.Fail(response.status(), true);
  Json json = {{"success", response->success()},
               {"partition", request.partition()},
               {"version", absl::StrCat(response->version())},
               {"early", response->early()}};
  if (!response->early()) json["offset"] = response->first_offset();
  const std::string place = response->early()
                                ? absl::StrCat("answered early at version ", response->version())
                                : absl::StrCat("offset ", response->first_offset());
  context.Write(json, response->success()
                          ? absl::StrCat("partition ", request.partition(), ", ", place, "\n")
                          : "");
  if (response->success()) return kDone;
  context.Note(absl::StrCat("nothing was appended: the next offset is ", response->first_offset()));
  return kNo;
}

// Writes the records of any partitions, and says when the command is to end. Thread-safe.
class RecordPrinter {
 public:
  RecordPrinter(const Context& context, uint64_t limit)
      : context_(context),
        details_(context.line.Has("details")),
        settles_(context.line.Has("group")),
        verbatim_(!context.json && !details_ && !context.hex() && !context.streams.out_terminal),
        left_(limit == 0 ? ~uint64_t{0} : limit) {}

  Cancellation& ended() { return ended_; }

  // Returns the offset behind the last record that was written. There must be a batch.
  uint64_t Print(uint32_t partition, const ReadResponse& response) {
    const std::lock_guard<std::mutex> lock(mutex_);
    const uint64_t first = response.batches(0).first_offset();
    uint64_t offset = first;
    std::string text;
    for (const log::v1::Batch& batch : response.batches()) {
      for (int i = 0; i < batch.records_size() && left_ > 0; ++i, --left_, ++offset) {
        if (verbatim_) {
          text += batch.records(i).value();
        } else {
          text += Line(partition, response, offset, batch, batch.records(i));
        }
        text += '\n';
      }
    }
    std::ostream& out = *context_.streams.out;
    if ((out << text).flush().good() && settles_ && !context_.streams.settle_out())
      out.setstate(std::ios::badbit);
    const bool written = out.good();
    if (!written || left_ == 0) ended_.Cancel();
    return written ? offset : first;
  }

 private:
  std::string Line(uint32_t partition, const ReadResponse& response, uint64_t offset,
                   const log::v1::Batch& batch, const log::v1::Record& record) const {
    if (!context_.json) {
      if (!details_) return Show(record.value(), context_.hex());
      const absl::Time time = absl::FromUnixMillis(static_cast<int64_t>(batch.time_ms()));
      return absl::StrCat(partition, "\t", offset, "\t",
                          absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", time, absl::UTCTimeZone()), "\t",
                          Show(record.key(), context_.hex()), "\t",
                          Show(record.value(), context_.hex()));
    }
    Json json = {{"partition", partition},
                 {"offset", offset},
                 {"time_ms", batch.time_ms()},
                 {"version", absl::StrCat(batch.version())}};
    // The deliveries of a group have no history, and the group keeps its own positions.
    if (!response.history().empty()) json["position"] = PositionBehind(response, offset);
    SetBytes(&json, "key", record.key());
    SetBytes(&json, "value", record.value());
    for (const log::v1::Header& header : record.headers()) {
      Json& shown = json["headers"].emplace_back();
      SetBytes(&shown, "name", header.name());
      SetBytes(&shown, "value", header.value());
    }
    return json.dump();
  }

  const Context& context_;
  const bool details_;
  const bool settles_;  // What was written is confirmed to a group, so it must outlast a crash.
  const bool verbatim_;
  std::mutex mutex_;
  uint64_t left_;
  Cancellation ended_;
};

ReadRequest ReadRequestOf(const CommandLine& line, LogFlags* flags) {
  auto request = flags->NewRequest<ReadRequest>();
  flags->Require(flags->Count({"after", "from", "from-time", "from-end", "group"}) <= 1,
                 "give only one of --after, --from, --from-time, --from-end and --group");
  flags->Require(
      !line.Has("group") || flags->Count({"partition", "stale", "at", "at-least"}) == 0,
      "a member of a group chooses its partitions and reads their newest state: leave out "
      "--partition, --stale, --at and --at-least");
  flags->Require(line.Has("group") || !line.Has("at-most-once"),
                 "flag --at-most-once is for a member of a group: add --group, or leave it out");
  request.set_partition(flags->Partition());
  request.set_all_partitions(flags->Count({"partition", "from"}) == 0);
  for (const std::string& position : line.Texts("after")) {
    flags->Require(IsUtf8(position) && absl::StrContains(position, '-'),
                   "flag --after takes the `position` of a record, which --output json shows; for "
                   "an offset, use --from");
    request.add_positions(position);
  }
  if (line.Has("from")) request.set_from_offset(flags->Number("from"));
  if (line.Has("from-time")) request.set_from_time_ms(MsOfVersion(flags->Version("from-time")));
  if (line.Has("from-end")) request.set_from_end(true);
  if (line.Has("group")) request.set_from_group(flags->Group());
  request.set_follow(line.Has("follow"));
  request.set_skip_trimmed(line.Has("skip-trimmed"));
  request.set_limit(flags->Number("limit"));
  request.set_staleness_max_ms(flags->Take(MillisecondsFlag(line, "stale")));
  request.set_at(flags->Version("at"));
  request.set_at_least_version(flags->Version("at-least"));
  return request;
}

// Returns the bounds of the partitions that are in use.
absl::StatusOr<std::map<uint32_t, log::v1::Partition>> UsedPartitions(const Context& context,
                                                                      Log* log) {
  const auto stream = log->Describe(LogFlags(context).NewRequest<log::v1::DescribeRequest>());
  if (!stream.ok()) return stream.status();
  std::map<uint32_t, log::v1::Partition> used;
  for (const auto& one : stream->partitions()) used[one.partition()] = one;
  return used;
}

// A note is not worth waiting for a range that is down.
ClientOptions ImpatientOptions(const Context& context) {
  ClientOptions impatient = context.options;
  impatient.deadline = std::chrono::milliseconds(500);
  return impatient;
}

// Returns the exit code if the command names no partition, and could mean another one than 0. For
// one that `follows`, unused partitions count too.
std::optional<int> RequirePartition(const Context& context, Log* log, bool follows = false) {
  if (context.line.Has("partition")) return std::nullopt;
  const absl::StatusOr<uint32_t> count = log->PartitionCount(context.line.Text("collection"));
  if (!count.ok()) return context.Fail(count.status(), false);
  if (*count == 1) return std::nullopt;
  if (!follows) {
    const auto used = UsedPartitions(context, log);
    if (used.ok() && used->size() == used->count(0)) return std::nullopt;
    if (!used.ok() && !absl::IsPermissionDenied(used.status()))
      return context.Fail(used.status(), false);
  }
  return context.FailUsage(absl::InvalidArgumentError(absl::StrCat(
      "an offset belongs to one partition, and the stream has ", *count, ": add --partition")));
}

void NoteLosses(const Context& context, const std::function<bool(const GroupStanding&)>& concerns) {
  const auto stream = Log(ImpatientOptions(context))
                          .Describe(LogFlags(context).NewRequest<log::v1::DescribeRequest>());
  if (!stream.ok()) return;
  std::vector<GroupStanding> losers;
  for (const GroupStanding& one : StandingsOf(*stream)) {
    if (one.lost != 0 && concerns(one)) losers.push_back(one);
  }
  for (const std::string& note : StandingsNotes(losers)) context.Note(note);
}

absl::Status ReadRecords(ReadRequest request, const WaitOptions& wait, Log* log,
                         RecordPrinter* printer) {
  if (request.skip_trimmed()) request.clear_limit();  // Skipped offsets would count.
  const auto take = [printer](const ReadResponse& response) {
    if (!response.batches().empty()) printer->Print(response.partition(), response);
    return true;
  };
  const absl::Status status = request.all_partitions() ? log->Read(request, take, wait)
                                                       : log->ReadPartition(request, take, wait);
  return wait.IsCancelled() ? absl::OkStatus() : status;
}

absl::Status ReadAsMember(const ClientOptions& options, const ReadRequest& request,
                          const WaitOptions& wait, Log* log, RecordPrinter* printer) {
  Client client(options);
  LogGroupOptions group{request.collection(), request.stream(), request.from_group(),
                        request.follow(), request.skip_trimmed()};
  group.limit = 0;  // Printing is quick, however large a delivery is.
  const auto handler = [printer](LogDelivery* delivery) {
    const uint64_t next = printer->Print(delivery->position.partition(), delivery->records);
    delivery->position.set_next_offset(next);
    // If nothing was written, nothing is stored: the position 0 would be a rewind.
    delivery->committed = next == delivery->records.batches(0).first_offset();
    return absl::OkStatus();
  };
  return RunLogGroupMember(&client, log, group, handler, wait);
}

// Lets a group go on at the oldest record wherever it has lost records.
int SkipTrimmed(const Context& context, log::v1::SetPositionRequest request, Log* log) {
  auto describe = LogFlags(context).NewRequest<log::v1::DescribeRequest>();
  describe.set_group(request.group());
  const auto stream = log->Describe(describe);
  if (!stream.ok()) return context.Fail(stream.status(), false);
  const bool only_one = context.line.Has("partition");
  const uint32_t chosen = request.partition();
  uint64_t skipped = 0;
  bool success = true;
  for (const GroupStanding& one : StandingsOf(*stream)) {
    if (one.lost == 0 || (only_one && one.partition != chosen)) continue;
    request.set_partition(one.partition);
    request.set_expected_offset(one.position);
    // A position that is about to be trimmed again would stop the members before they have begun.
    request.set_next_offset(one.expiring == 0 ? one.oldest_offset : 0);
    const auto response = log->SetPosition(request);
    if (!response.ok()) return context.Fail(response.status(), true);
    if (response->success() && request.next_offset() == 0 && !stream->baselines().empty()) {
      // The group is still owed the records that come from now on.
      log::v1::SetPositionRequest owed = request;
      owed.clear_expected_offset();
      owed.set_baseline(one.end_offset);
      const absl::Status kept = log->SetPosition(owed).status();
      if (!kept.ok()) return context.Fail(kept, true);
    }
    skipped += response->success() ? one.lost : 0;
    if (response->success() || response->next_offset() != one.position) continue;
    success = false;
    context.Note(absl::StrCat("partition ", one.partition, " was not changed, because a member of ",
                              "the group reads it: stop that member first"));
  }
  context.Write({{"success", success}, {"skipped", skipped}},
                absl::StrCat("skipped ", Counted(skipped, "trimmed record"), "\n"));
  return success ? kDone : kNo;
}

// [C-61] Removes the positions and baselines of a group.
int RemoveGroup(const Context& context, log::v1::SetPositionRequest request, Log* log) {
  auto describe = LogFlags(context).NewRequest<log::v1::DescribeRequest>();
  describe.set_group(request.group());
  const auto stream = log->Describe(describe);
  if (!stream.ok()) return context.Fail(stream.status(), false);
  std::set<uint32_t> partitions;
  for (const auto& one : stream->positions()) partitions.insert(one.partition());
  for (const auto& one : stream->baselines()) partitions.insert(one.partition());
  bool success = stream->claims().empty();
  if (context.line.Has("partition")) {
    std::erase_if(partitions, [&](uint32_t one) { return one != request.partition(); });
    success = true;
  }
  request.set_baseline(std::numeric_limits<uint64_t>::max());
  uint64_t removed = 0;
  for (auto partition = partitions.begin(); success && partition != partitions.end(); ++partition) {
    request.set_partition(*partition);
    const auto response = log->SetPosition(request);
    if (!response.ok()) return context.Fail(response.status(), true);
    success = response->success();
    removed += success ? 1 : 0;
  }
  context.Write({{"success", success}, {"partitions", removed}},
                absl::StrCat("removed the group from ", Counted(removed, "partition"), "\n"));
  if (success) return kDone;
  context.Note("a member of the group reads the stream: stop all members, and repeat the command");
  return kNo;
}

// Returns the exit code if the trim removes many records, and the user does not agree.
std::optional<int> ConfirmTrim(const Context& context, const log::v1::TrimRequest& trim, Log* log) {
  if (context.line.Has("yes") || trim.before() <= kUnaskedTrimRecordsMax) return std::nullopt;
  auto used = UsedPartitions(context, log);
  absl::StatusOr<uint64_t> count = used.ok() ? absl::StatusOr<uint64_t>(0) : used.status();
  if (used.ok()) {
    const log::v1::Partition& bounds = (*used)[trim.partition()];
    if (trim.before() > bounds.end_offset()) return std::nullopt;  // The node refuses it.
    count = trim.before() - std::min(trim.before(), bounds.oldest_offset());
    if (*count <= kUnaskedTrimRecordsMax) return std::nullopt;
  }
  return Confirm(context, [&] {
    return Loss{absl::StrCat("remove ", CountedIfKnown(count, "record"), " below offset ",
                             trim.before(), " of partition ", trim.partition(), " for good"),
                count.status()};
  });
}

}  // namespace

int LogAppend(const Context& context) {
  const CommandLine& line = context.line;
  // With --expect, a dash cannot mean standard input.
  const bool one = line.operands().size() > 1 && (line.Operand(1) != "-" || line.Has("expect"));
  LogFlags flags(context);
  flags.Require(one || !line.Has("expect"), "flag --expect needs a VALUE, and not standard input");
  flags.Require(!one || flags.Count({"key-separator", "encoding", "split-at-cr"}) == 0,
                "flags --key-separator, --encoding and --split-at-cr are for standard input: leave "
                "VALUE out");
  flags.Require(flags.Count({"key", "key-separator"}) <= 1, "give either --key or --key-separator");
  flags.Require(!line.Has("spread") || flags.Count({"partition", "expect"}) == 0,
                "flags --partition and --expect are for one partition: leave --spread out");
  flags.Require(!line.Has("idempotency-key") || (one && !line.Has("expect")),
                "flag --idempotency-key names one append: give a VALUE, and leave --expect out");
  auto request = flags.NewRequest<log::v1::AppendRequest>();
  request.set_idempotency_key(flags.Take(IdempotencyKeyFlag(line)));
  request.set_partition(flags.Partition());
  if (line.Has("expect")) request.set_expected_offset(flags.Number("expect"));
  request.set_durability(flags.Take(DurabilityFlag(line)));
  log::v1::Record* record = request.add_records();
  record->set_key(flags.Bytes(line.Text("key"), "--key"));
  if (one) record->set_value(flags.Bytes(line.Operand(1), "VALUE"));
  for (const std::string& text : line.Texts("header")) {
    const size_t end = text.find('=');
    flags.Require(end != std::string::npos, "flag --header must be NAME=VALUE");
    log::v1::Header* header = record->add_headers();
    header->set_name(text.substr(0, end));
    header->set_value(text.substr(end + 1));
  }
  if (!flags.status().ok()) return context.FailUsage(flags.status());
  Log log(context.options);
  return one ? AppendOne(context, request, &log) : AppendLines(context, request, &log);
}

int LogRead(const Context& context) {
  LogFlags flags(context);
  const ReadRequest request = ReadRequestOf(context.line, &flags);
  flags.Require(
      !request.has_from_group() || !context.streams.out_pipe || context.line.Has("at-most-once"),
      "records count as processed once a pipe has them, so a reader that fails would "
      "lose them: write to a file and process that, use a member of a library, or "
      "accept the risk with --at-most-once");
  if (!flags.status().ok()) return context.FailUsage(flags.status());
  RecordPrinter printer(context, request.limit());
  WaitOptions wait{&printer.ended()};
  ClientOptions options = context.options;
  if (request.follow() && context.line.Has("timeout")) {
    wait.until = std::chrono::steady_clock::now() + options.deadline;
    options.deadline = std::max(options.deadline, ClientOptions().deadline);
  }
  Log log(options);
  if (request.has_from_offset()) {
    if (const auto code = RequirePartition(context, &log, request.follow())) return *code;
  }
  // A member that is interrupted stores its positions, and frees its partitions at once.
  Interrupt interrupt;
  std::thread watcher([&] {
    pthread_setname_np(pthread_self(), "log-watcher");
    const auto gone = context.streams.reader_gone;
    while (wait.Pause(std::chrono::milliseconds(100))) {
      if (Interrupt::signal() != 0 || (gone != nullptr && gone())) printer.ended().Cancel();
    }
  });
  const absl::Status status = request.has_from_group()
                                  ? ReadAsMember(options, request, wait, &log, &printer)
                                  : ReadRecords(request, wait, &log, &printer);
  printer.ended().Cancel();
  watcher.join();
  interrupt.Obey();
  if (status.ok()) return kDone;
  const int code = context.Fail(status, false);
  if (request.has_from_group() && ReasonOf(status) == v1::ERROR_REASON_OFFSET_OUT_OF_RANGE)
    NoteLosses(context, [&](const auto& one) { return one.group == request.from_group(); });
  return code;
}

int LogTrim(const Context& context) {
  LogFlags flags(context);
  flags.Require(context.line.Has("before"), "say with --before OFFSET which records go");
  auto request = flags.NewRequest<log::v1::TrimRequest>();
  request.set_partition(flags.Partition());
  request.set_before(flags.Number("before"));
  if (!flags.status().ok()) return context.FailUsage(flags.status());
  Log log(context.options);
  if (const std::optional<int> code = RequirePartition(context, &log)) return *code;
  if (const std::optional<int> code = ConfirmTrim(context, request, &log)) return *code;
  const auto response = log.Trim(request);
  if (!response.ok()) return context.Fail(response.status(), true);
  context.Write({{"partition", request.partition()}, {"oldest_offset", response->oldest_offset()}},
                absl::StrCat("partition ", request.partition(), " begins at offset ",
                             response->oldest_offset(), "\n"));
  NoteLosses(context, [&](const auto& one) { return one.partition == request.partition(); });
  return kDone;
}

int LogDescribe(const Context& context) {
  LogFlags flags(context);
  auto request = flags.NewRequest<log::v1::DescribeRequest>();
  request.set_group(flags.Group());
  request.set_at(flags.Version("at"));
  if (!flags.status().ok()) return context.FailUsage(flags.status());
  const auto stream = Log(context.options).Describe(request);
  if (!stream.ok()) return context.Fail(stream.status(), false);
  const Printout partitions = ListOf(stream->partitions(), [](const log::v1::Partition& one) {
    return Columns()
        .Add("PARTITION", "partition", one.partition())
        .Add("OLDEST", "oldest_offset", one.oldest_offset())
        .Add("END", "end_offset", one.end_offset())
        .Add("BYTES", "size_bytes", one.size_bytes());
  });
  const std::vector<GroupStanding> standings = StandingsOf(*stream);
  const Printout groups = StandingsList(standings);
  context.Write({{"partition_count", stream->partition_count()},
                 {"partitions", partitions.json},
                 {"groups", groups.json}},
                partitions.text + groups.text);
  for (const std::string& note : StandingsNotes(standings)) context.Note(note);
  return kDone;
}

int LogList(const Context& context) {
  log::v1::ListRequest request;
  request.set_collection(context.line.Text("collection"));
  request.set_prefix(context.line.Operand(0));
  Log log(context.options);
  for (bool more = true; more && context.streams.out->good();) {
    const auto page = log.List(request);
    if (!page.ok()) return context.Fail(page.status(), false);
    for (const std::string& name : page->streams()) {
      Json json;
      SetBytes(&json, "stream", name);
      *context.streams.out << (context.json ? json.dump() : Show(name, false)) << "\n";
      request.set_after(name);
    }
    more = page->more();
  }
  return kDone;
}

int LogSetPosition(const Context& context) {
  LogFlags flags(context);
  flags.Require(context.line.Has("group"), "say with --group NAME whose position to set");
  auto request = flags.NewRequest<log::v1::SetPositionRequest>();
  request.set_partition(flags.Partition());
  request.set_group(flags.Group());
  const bool skips = context.line.Has("skip-trimmed");
  const bool has_offset = context.line.operands().size() > 1;
  flags.Require(flags.Count({"skip-trimmed", "remove-group"}) == (has_offset ? 0 : 1),
                "give either OFFSET or --skip-trimmed or --remove-group");
  flags.Require(has_offset || !request.group().empty(), "flag --group needs a name");
  if (has_offset) request.set_next_offset(flags.Take(context.line.OperandNumber(1, "OFFSET")));
  if (!flags.status().ok()) return context.FailUsage(flags.status());
  Log log(context.options);
  if (skips) return SkipTrimmed(context, request, &log);
  if (!has_offset) return RemoveGroup(context, request, &log);
  if (const std::optional<int> code = RequirePartition(context, &log)) return *code;
  if (request.next_offset() != 0) {
    auto used = UsedPartitions(context, &log);
    if (!used.ok()) return context.Fail(used.status(), false);
    // The group would fail until the partition is that long, and would then have skipped records.
    const uint64_t end = (*used)[request.partition()].end_offset();
    if (request.next_offset() > end) {
      context.Note(
          absl::StrCat("nothing was changed, because partition ", request.partition(),
                       end == 0 ? " has no records" : absl::StrCat(" ends at offset ", end),
                       ": check OFFSET and --partition"));
      return kNo;
    }
  }
  const auto response = log.SetPosition(request);
  if (!response.ok()) return context.Fail(response.status(), true);
  context.Write({{"success", response->success()}, {"position", response->next_offset()}},
                absl::StrCat("position ", response->next_offset(), "\n"));
  if (response->success() && request.next_offset() == 0) {
    NoteLosses(context, [&](const GroupStanding& one) {
      return one.group == request.group() && one.partition == request.partition();
    });
  }
  if (response->success()) return kDone;
  context.Note(
      "nothing was changed, because a member of the group reads this partition: stop it first");
  return kNo;
}

}  // namespace rasputin::client
