// The commands `kv get`, `set`, `cas`, `add`, `del`, `scan` and `count`.
//
// bulk_commands.cc has those that write many keys.

#include <array>
#include <fstream>
#include <limits>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "client/cli/commands/commands.h"
#include "client/cli/commands/keys/row_output.h"
#include "client/cli/context/async_flags.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/idempotency_flag.h"
#include "client/cli/context/progress.h"
#include "client/cli/context/records.h"
#include "client/cli/context/scan_range.h"
#include "client/cli/context/time_flags.h"
#include "client/internal/socket_poller.h"

namespace rasputin::client {
namespace {

// Longer than any value; what is longer is refused by its first bytes, also if it never ends.
constexpr size_t kReadBytesMax = 64 << 20;

// Everything in a file or standard input, `name`. What a folder answers becomes a state of the
// stream here, and not, as with iterators, an exception.
absl::StatusOr<std::string> ReadAll(std::istream* in, const std::string& name) {
  std::string all;
  std::array<char, 1 << 16> chunk;
  while (in->read(chunk.data(), chunk.size()) || in->gcount() > 0) {
    all.append(chunk.data(), static_cast<size_t>(in->gcount()));
    if (all.size() <= kReadBytesMax) continue;
    return absl::InvalidArgumentError(absl::StrCat(name, " holds more than ", kReadBytesMax,
                                                   " bytes, which is too large for a value"));
  }
  if (!in->bad()) return all;
  return absl::InvalidArgumentError(
      absl::StrCat("cannot read ", name, ": it must be a file, not a directory"));
}

absl::StatusOr<std::string> KeyOf(const Context& context) {
  absl::StatusOr<std::string> key = BytesOf(context.line.Operand(0), context.hex(), "KEY");
  if (key.ok() && key->empty()) return absl::InvalidArgumentError("KEY must not be empty");
  return key;
}

// The value to write: --file, or the operand, where '-' stands for standard input.
absl::StatusOr<std::string> ValueOf(const Context& context, const std::string& name) {
  const bool has_operand = context.line.operands().size() > 1;
  if (context.line.Has("file") == has_operand) {
    return absl::InvalidArgumentError(
        absl::StrCat("give either ", name, " or --file PATH (", name, " '-': standard input)"));
  }
  if (has_operand) {
    const std::string operand = context.line.Operand(1);
    if (operand == "-") return ReadAll(context.streams.in, "standard input");
    return BytesOf(operand, context.hex(), name);
  }
  if (context.line.Text("file") == "-") return ReadAll(context.streams.in, "standard input");
  const std::string path = absl::StrCat("--file ", context.line.Text("file"));
  std::ifstream file(context.line.Text("file"), std::ios::binary);
  if (!file) return absl::InvalidArgumentError(absl::StrCat("cannot read ", path));
  return ReadAll(&file, path);
}

void SetVersion(Json* object, uint64_t version) { (*object)["version"] = absl::StrCat(version); }

// A value for people: alone with --raw, otherwise with a newline behind it.
std::string ValueText(const Context& context, const std::string& value) {
  if (context.line.Has("raw")) return value;
  if (context.hex()) return absl::StrCat(Show(value, true), "\n");
  return absl::StrCat(value, "\n");
}

Json KeyJson(const std::string& key) {
  Json json;
  SetBytes(&json, "key", key);
  return json;
}

// Sets the condition of a cas from exactly one of three flags.
absl::Status SetExpectation(const Context& context, kv::v1::CasRequest* request) {
  const CommandLine& line = context.line;
  if (line.Has("expect") + line.Has("expect-version") + line.Has("absent") != 1) {
    return absl::InvalidArgumentError(
        "give one of --expect VALUE, --expect-version VERSION and --absent");
  }
  if (line.Has("absent")) {
    request->set_expected_absent(true);
  } else if (line.Has("expect-version")) {
    uint64_t version = 0;
    if (!absl::SimpleAtoi(line.Text("expect-version"), &version) || version == 0) {
      return absl::InvalidArgumentError("--expect-version must be a number above 0");
    }
    request->set_expected_version(version);
  } else {
    absl::StatusOr<std::string> value = BytesOf(line.Text("expect"), context.hex(), "--expect");
    if (!value.ok()) return value.status();
    request->set_expected_value(*std::move(value));
  }
  return absl::OkStatus();
}

// A repeat is answered from what the server remembers, which is no value over 4 KiB.
void NoteOmittedValue(const Context& context) {
  context.Note(
      "the value is not shown: the request was retried, and the answer to a retry leaves out "
      "values over 4 KiB");
}

int WriteCasResult(const Context& context, const kv::v1::CasResponse& response, Json json) {
  json["success"] = response.success();
  json["found"] = response.found();
  if (response.found()) {
    SetVersion(&json, response.version());
    if (response.value_omitted()) {
      json["value_omitted"] = true;
    } else {
      SetBytes(&json, "value", response.value());
    }
  }
  if (response.success()) {
    context.Write(json, absl::StrCat("version ", response.version(), "\n"));
    return kDone;
  }
  const bool shown = response.found() && !response.value_omitted();
  context.Write(json, shown ? ValueText(context, response.value()) : std::string());
  if (response.found() && !shown) NoteOmittedValue(context);
  context.Note(response.found()
                   ? absl::StrCat("not written: the key holds another value, of version ",
                                  response.version())
                   : std::string("not written: the key does not exist"));
  return kNo;
}

// A command that makes one call: any node answers it.
Client OneCallClient(const Context& context) {
  ClientOptions options = context.options;
  options.look_up_leaders = false;
  return Client(options);
}

// Reads the flags that a set and a cas share.
template <typename Request>
absl::Status ReadFlagsOfWrite(const CommandLine& line, Request* request) {
  const absl::StatusOr<uint64_t> ttl = MillisecondsFlag(line, "ttl");
  if (!ttl.ok()) return ttl.status();
  request->set_expires_after_ms(*ttl);
  request->set_keep_expiry(line.Has("keep-expiry"));
  if (line.Has("lease")) {
    const auto lease_id = line.Number("lease", 1, std::numeric_limits<uint64_t>::max());
    if (!lease_id.ok()) return lease_id.status();
    if (request->keep_expiry()) {
      return absl::InvalidArgumentError(
          "give either --lease or --keep-expiry, which keeps the key's own lease");
    }
    request->set_lease_id(*lease_id);
  }
  const absl::StatusOr<std::string> idempotency_key = IdempotencyKeyFlag(line);
  if (idempotency_key.ok()) request->set_idempotency_key(*idempotency_key);
  return idempotency_key.status();
}

}  // namespace

int KvGet(const Context& context) {
  absl::StatusOr<std::string> key = KeyOf(context);
  if (!key.ok()) return context.FailUsage(key.status());
  const absl::StatusOr<ReadState> state = ReadStateOf(context.line);
  if (!state.ok()) return context.FailUsage(state.status());
  kv::v1::GetRequest request;
  request.set_at(state->at);
  request.set_staleness_max_ms(state->staleness_max_ms);
  request.set_at_least_version(state->at_least_version);
  request.set_collection(context.line.Text("collection"));
  request.set_key(*key);
  if (context.line.Has("read-index")) {
    request.set_consistency(type::v1::CONSISTENCY_READ_INDEX);
  }
  const absl::StatusOr<kv::v1::GetResponse> response = OneCallClient(context).Get(request);
  if (!response.ok()) return context.Fail(response.status(), false);
  Json json = KeyJson(*key);
  json["found"] = response->found();
  if (state->at != 0 || state->staleness_max_ms != 0) {
    json["read_version"] = absl::StrCat(response->read_version());
  }
  if (!response->found()) {
    context.Write(json, "");
    context.Note("no such key");
    return kNo;
  }
  SetVersion(&json, response->version());
  SetBytes(&json, "value", response->value());
  SetLife(&json, response->expires(), response->lease_id());
  context.Write(json, ValueText(context, response->value()));
  return kDone;
}

int KvSet(const Context& context) {
  absl::StatusOr<std::string> key = KeyOf(context);
  if (!key.ok()) return context.FailUsage(key.status());
  absl::StatusOr<std::string> value = ValueOf(context, "VALUE");
  if (!value.ok()) return context.FailUsage(value.status());
  kv::v1::SetRequest request;
  const absl::Status flags = ReadFlagsOfWrite(context.line, &request);
  if (!flags.ok()) return context.FailUsage(flags);
  const absl::StatusOr<type::v1::Durability> durability = DurabilityFlag(context.line);
  if (!durability.ok()) return context.FailUsage(durability.status());
  request.set_durability(*durability);
  request.set_collection(context.line.Text("collection"));
  request.set_key(*key);
  request.set_value(*std::move(value));
  const absl::StatusOr<kv::v1::SetResponse> response =
      OneCallClient(context).Set(std::move(request));
  if (!response.ok()) return context.Fail(response.status(), true);
  Json json = KeyJson(*key);
  SetVersion(&json, response->version());
  if (response->early()) json["early"] = true;
  context.Write(json, absl::StrCat("version ", response->version(), "\n"));
  if (response->early()) context.Note(kEarlyNote);
  return kDone;
}

int KvCas(const Context& context) {
  absl::StatusOr<std::string> key = KeyOf(context);
  if (!key.ok()) return context.FailUsage(key.status());
  kv::v1::CasRequest request;
  const absl::Status flags = ReadFlagsOfWrite(context.line, &request);
  if (!flags.ok()) return context.FailUsage(flags);
  const absl::Status expectation = SetExpectation(context, &request);
  if (!expectation.ok()) return context.FailUsage(expectation);
  absl::StatusOr<std::string> value = ValueOf(context, "NEW");
  if (!value.ok()) return context.FailUsage(value.status());
  request.set_collection(context.line.Text("collection"));
  request.set_key(*key);
  request.set_value(*std::move(value));
  const absl::StatusOr<kv::v1::CasResponse> response =
      OneCallClient(context).Cas(std::move(request));
  if (!response.ok()) return context.Fail(response.status(), true);
  return WriteCasResult(context, *response, KeyJson(*key));
}

int KvAdd(const Context& context) {
  const absl::StatusOr<std::string> key = KeyOf(context);
  if (!key.ok()) return context.FailUsage(key.status());
  int64_t amount = 0;
  if (!absl::SimpleAtoi(context.line.Operand(1), &amount)) {
    return context.FailUsage(
        absl::InvalidArgumentError("AMOUNT must be a whole number of 64 bits, like 5 or -5"));
  }
  const absl::StatusOr<uint64_t> ttl = MillisecondsFlag(context.line, "ttl");
  if (!ttl.ok()) return context.FailUsage(ttl.status());
  const absl::StatusOr<std::string> idempotency_key = IdempotencyKeyFlag(context.line);
  if (!idempotency_key.ok()) return context.FailUsage(idempotency_key.status());
  kv::v1::AddOperation add;
  add.set_key(*key);
  add.set_amount(amount);
  add.set_expires_after_ms(*ttl);
  const auto response =
      OneCallClient(context).Add(std::move(add), context.line.Text("collection"), *idempotency_key);
  if (!response.ok()) return context.Fail(response.status(), true);
  const int64_t sum = response->sum();
  Json json = KeyJson(*key);
  json["sum"] = absl::StrCat(sum);
  SetVersion(&json, response->version());
  context.Write(json, absl::StrCat(sum, "\n"));
  return kDone;
}

int KvDel(const Context& context) {
  if (context.line.Has("prefix")) return KvDelPrefix(context);
  if (context.line.operands().empty()) {
    return context.FailUsage(absl::InvalidArgumentError(
        "name a KEY, or with --prefix PREFIX all keys with that prefix"));
  }
  absl::StatusOr<std::string> key = KeyOf(context);
  if (!key.ok()) return context.FailUsage(key.status());
  const absl::StatusOr<std::string> idempotency_key = IdempotencyKeyFlag(context.line);
  if (!idempotency_key.ok()) return context.FailUsage(idempotency_key.status());
  kv::v1::DeleteRequest request;
  request.set_idempotency_key(*idempotency_key);
  request.set_collection(context.line.Text("collection"));
  request.set_key(*key);
  const absl::StatusOr<kv::v1::DeleteResponse> response =
      OneCallClient(context).Delete(std::move(request));
  if (!response.ok()) return context.Fail(response.status(), true);
  Json json = KeyJson(*key);
  json["found"] = response->found();
  if (!response->found()) {
    context.Write(json, "");
    context.Note("no such key");
    return kNo;
  }
  SetVersion(&json, response->version());
  json["previous_version"] = absl::StrCat(response->previous_version());
  if (response->value_omitted()) {
    json["value_omitted"] = true;
  } else {
    SetBytes(&json, "previous_value", response->previous_value());
  }
  const bool shown = !response->value_omitted();
  context.Write(json, shown ? ValueText(context, response->previous_value()) : std::string());
  if (!shown) NoteOmittedValue(context);
  return kDone;
}

int KvScan(const Context& context) {
  absl::StatusOr<kv::v1::ScanRequest> request = ScanRangeOf(context);
  if (!request.ok()) return context.FailUsage(request.status());
  const absl::StatusOr<uint64_t> limit = context.line.Number("limit", 0, uint64_t{1} << 62);
  if (!limit.ok()) return context.FailUsage(limit.status());
  request->set_reverse(context.line.Has("reverse"));
  request->set_limit(*limit);
  request->set_keys_only(context.line.Has("keys-only"));
  RowOutput::Options options;
  options.form = context.json ? RowForm::kJsonArray : RowForm::kTable;
  options.keys_only = request->keys_only();
  options.hex = context.hex();
  RowOutput output(options, context.streams.out);
  Progress progress(context, "rows written");
  const bool to_file = !context.streams.out_terminal && !context.streams.out_pipe;
  const auto write = [&](const kv::v1::KeyValue& row) {
    if (to_file) progress.Show(output.rows() + 1);
    return output.Write(row);
  };
  uint64_t version = 0;
  const SocketPoller poller;
  const absl::Status status = Client(context.options).Scan(*request, write, &version);
  output.End(status.ok());
  NoteReadVersion(context, version);
  if (status.ok()) return kDone;
  const int code = FailScan(context, status);
  context.Note(HowToGoOn(output.rows(), request->reverse()));
  return code;
}

int KvCount(const Context& context) {
  absl::StatusOr<kv::v1::ScanRequest> request = ScanRangeOf(context);
  if (!request.ok()) return context.FailUsage(request.status());
  uint64_t version = 0;
  const absl::StatusOr<uint64_t> count = CountKeysOf(context, *std::move(request), &version);
  if (!count.ok()) return FailScan(context, count.status());
  context.Write({{"count", *count}, {"read_version", absl::StrCat(version)}},
                absl::StrCat(*count, "\n"));
  return kDone;
}

}  // namespace rasputin::client
