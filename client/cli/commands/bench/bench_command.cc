// The command `bench`: flags to options, progress, and where the result goes.
//
// client/cli/bench makes the load and measures it.

#include <algorithm>
#include <chrono>
#include <fstream>
#include <optional>
#include <random>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "client/admin.h"
#include "client/cli/bench/bench.h"
#include "client/cli/bench/clusters.h"
#include "client/cli/bench/operation_source.h"
#include "client/cli/bench/report.h"
#include "client/cli/commands/commands.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/interrupt.h"
#include "client/cli/context/named_descriptor.h"
#include "client/cli/context/time_flags.h"
#include "client/internal/tls/credentials.h"
#include "rasputin/admin/v1/admin.pb.h"

namespace rasputin::client {
namespace {

constexpr uint64_t kKeysMax = 100'000'000;
constexpr uint64_t kValueBytesMax = 4 << 20;
constexpr uint64_t kOutstandingMax = 65536;
// This makes four full Txns of etcd on each of four connections.
constexpr uint32_t kPipelinedOutstanding = 1600;
constexpr uint32_t kOpenLoopOutstanding = 1024;
constexpr double kSecondsMax = 86400;
constexpr uint32_t kCompareRounds = 3;
// What the names of the benchmark's own collections begin with.
constexpr char kOwnCollection[] = "rasputin-bench-";
constexpr std::chrono::seconds kDropTimeMin(60);

absl::Status ReadOperations(const CommandLine& line, BenchOptions* options) {
  const std::optional<Distribution> distribution = FindDistribution(line.Text("distribution"));
  if (line.Has("distribution") && !distribution.has_value()) {
    return absl::InvalidArgumentError(
        absl::StrCat("flag --distribution must be uniform, zipfian, hot or tail, not '",
                     line.Text("distribution"), "'"));
  }
  for (const std::string& name : SplitList(line.Text("operations"))) {
    std::optional<Mix> mix = FindMix(name);
    if (!mix.has_value()) {
      return absl::InvalidArgumentError(
          absl::StrCat("flag --operations must be a list of set, get, cas, scan, txn, transfer, "
                       "increment, update and ycsb-a to ycsb-f, not '",
                       name, "'"));
    }
    mix->distribution = distribution.value_or(mix->distribution);
    if (IsTransaction(mix->usual) && options->workload.keys < kTransactionKeys) {
      return absl::InvalidArgumentError("a transaction takes three keys: raise --keys");
    }
    if (mix->usual == Action::kUpdate && !options->rasputin.empty()) {
      return absl::InvalidArgumentError("the operation update needs --etcd, without --compare");
    }
    if (options->subscribers != 0 && (name != "set" || options->load.pipeline ||
                                      options->workload.value_bytes < kStampedValueBytesMin)) {
      return absl::InvalidArgumentError(absl::StrCat(
          "--subscribers needs --operations set, no --pipeline, and a --value-size of at least ",
          kStampedValueBytesMin));
    }
    options->operations.push_back(*mix);
  }
  return absl::OkStatus();
}

absl::Status ReadSeconds(const CommandLine& line, const char* flag, double min,
                         std::chrono::milliseconds* time) {
  double seconds = 0;
  const std::optional<uint64_t> ms = ParseMilliseconds(line.Text(flag));
  if (ms.has_value()) seconds = static_cast<double>(*ms) / 1000;
  if (!(ms.has_value() || absl::SimpleAtod(line.Text(flag), &seconds)) ||
      !(seconds >= min && seconds <= kSecondsMax)) {
    return absl::InvalidArgumentError(absl::StrCat("flag --", flag, " must be a number from ", min,
                                                   " to ", kSecondsMax, ", not '", line.Text(flag),
                                                   "'"));
  }
  *time = std::chrono::round<std::chrono::milliseconds>(std::chrono::duration<double>(seconds));
  return absl::OkStatus();
}

absl::Status ReadLists(const CommandLine& line, BenchOptions* options) {
  for (const std::string& text : SplitList(line.Text("outstanding"))) {
    uint32_t outstanding = 0;
    if (!absl::SimpleAtoi(text, &outstanding) || outstanding < 1 || outstanding > kOutstandingMax) {
      return absl::InvalidArgumentError(
          absl::StrCat("flag --outstanding must be a list of numbers from 1 to ", kOutstandingMax));
    }
    options->outstanding.push_back(outstanding);
  }
  if (!line.Has("outstanding")) {
    if (options->operations_per_second != 0) options->outstanding = {kOpenLoopOutstanding};
    if (options->load.pipeline) options->outstanding = {kPipelinedOutstanding};
  }
  for (const std::string& text : SplitList(line.Text("pids"))) {
    const std::pair<std::string, std::string> parts = absl::StrSplit(text, absl::MaxSplits('=', 1));
    ServerProcess process;
    process.name = parts.first;
    if (!absl::SimpleAtoi(parts.second, &process.pid) ||
        !ProcessCpuSeconds(process.pid).has_value()) {
      return absl::InvalidArgumentError(absl::StrCat(
          "flag --pids must be a list of NAME=PID of running processes, not '", text, "'"));
    }
    options->processes.push_back(std::move(process));
  }
  if (options->operations.empty() || options->outstanding.empty()) {
    return absl::InvalidArgumentError("flags --operations and --outstanding must name something");
  }
  return absl::OkStatus();
}

absl::Status ReadAllCredentials(const Context& context, BenchOptions* options) {
  const auto ours = ReadCredentials(context.options.certs_dir, context.options.token_file,
                                    context.options.secret_file);
  if (!ours.ok()) return ours.status();
  const auto etcd = ReadEtcdCredentials(context.line.Text("etcd-certs-dir"));
  if (!etcd.ok()) return etcd.status();
  options->rasputin_credentials = *ours;
  options->etcd_credentials = *etcd;
  return absl::OkStatus();
}

struct NumberFlag {
  const char* name;
  uint64_t min;
  uint64_t max;
  uint64_t value;
};

absl::StatusOr<BenchOptions> OptionsOf(const Context& context) {
  const CommandLine& line = context.line;
  BenchOptions options;
  NumberFlag connections = {"connections", 1, 1024, 0};
  NumberFlag threads = {"threads", 1, 64, 0};
  NumberFlag keys = {"keys", 1, kKeysMax, 0};
  NumberFlag value_bytes = {"value-size", 0, kValueBytesMax, 0};
  NumberFlag rate = {"rate", 0, 100'000'000, 0};
  NumberFlag ranges = {"ranges", 1, 100'000, 0};
  NumberFlag splits = {"splits", 0, 10'000, 0};
  NumberFlag subscribers = {"subscribers", 0, 100'000, 0};
  NumberFlag rounds = {"rounds", 1, 1000, 0};
  for (NumberFlag* flag : {&connections, &threads, &keys, &value_bytes, &rate, &ranges, &splits,
                           &subscribers, &rounds}) {
    const absl::StatusOr<uint64_t> number = line.Number(flag->name, flag->min, flag->max);
    if (!number.ok()) return number.status();
    flag->value = *number;
  }
  options.load.connections = static_cast<uint32_t>(connections.value);
  options.load.threads = static_cast<uint32_t>(threads.value);
  options.workload.keys = keys.value;
  options.workload.value_bytes = value_bytes.value;
  options.workload.collection = line.Text("collection");
  options.workload.any_node = line.Has("any-node");
  options.workload.cluster_id = context.options.cluster_id;
  options.workload.tag = context.options.tag;
  options.load.pipeline = line.Has("pipeline");
  options.load.request_ids = line.Has("request-ids");
  options.operations_per_second = rate.value;
  options.ranges = static_cast<uint32_t>(ranges.value);
  options.splits = static_cast<uint32_t>(splits.value);
  options.subscribers = static_cast<uint32_t>(subscribers.value);
  options.lean_client = line.Has("lean-client");
  options.skip_load = line.Has("skip-load");
  if (ranges.value > keys.value) {
    return absl::InvalidArgumentError("each range needs a key: raise --keys or lower --ranges");
  }
  options.etcd = SplitList(line.Text("etcd"));
  const bool compare = line.Has("compare");
  if (compare && options.etcd.empty()) {
    return absl::InvalidArgumentError("--compare needs --etcd HOST:PORT,...");
  }
  if (compare || options.etcd.empty()) options.rasputin = context.options.endpoints;
  options.rounds =
      compare && !line.Has("rounds") ? kCompareRounds : static_cast<uint32_t>(rounds.value);
  absl::Status status = ReadOperations(line, &options);
  status.Update(ReadAllCredentials(context, &options));
  status.Update(ReadLists(line, &options));
  status.Update(ReadSeconds(line, "seconds", 0.001, &options.duration));
  status.Update(ReadSeconds(line, "warmup", 0, &options.warmup));
  if (!status.ok()) return status;
  return options;
}

// Creates a collection that nobody else has, and names those that killed benchmarks left.
absl::StatusOr<std::string> CreateOwnCollection(const Context& context) {
  Admin admin(context.options);
  const auto collections = admin.ListCollections();
  if (!collections.ok()) return collections.status();
  for (const auto& one : collections->collections()) {
    if (!absl::StartsWith(one.name(), kOwnCollection)) continue;
    context.Note(absl::StrCat("collection ", one.name(),
                              " belongs to another benchmark; if none is running, remove it with "
                              "`rasputin collection drop ",
                              one.name(), " --yes`"));
  }
  admin::v1::CreateCollectionRequest request;
  request.set_name(absl::StrCat(kOwnCollection, absl::Hex(std::random_device()())));
  request.set_type(type::v1::COLLECTION_TYPE_KV);
  const auto created = admin.CreateCollection(request);
  if (absl::IsPermissionDenied(created.status())) {
    return absl::PermissionDeniedError(
        absl::StrCat("the benchmark needs the grant 'read,write,manage:", kOwnCollection,
                     "*', or a --collection in which you may read and write the prefix bench-"));
  }
  if (!created.ok()) return created.status();
  return request.name();
}

void DropOwnCollection(const Context& context, const std::string& name) {
  context.status_line->SetActivity("removing the benchmark's keys");
  ClientOptions options = context.options;
  options.deadline = std::max<std::chrono::milliseconds>(options.deadline, kDropTimeMin);
  const absl::Status dropped = Admin(options).DropCollection(name).status();
  if (dropped.ok() || absl::IsNotFound(dropped)) return;
  context.Note(absl::StrCat("collection ", name,
                            " with the benchmark's keys is still there: ", dropped.message(),
                            "; run `rasputin collection drop ", name, " --yes`"));
}

// Runs it and shows how far it is.
absl::StatusOr<std::vector<BenchRow>> RunShown(const Context& context,
                                               const BenchOptions& options) {
  StatusLine& status = *context.status_line;
  std::function<void(const std::string&)> live;
  if (context.streams.terminal) live = [&](const std::string& line) { status.SetActivity(line); };
  auto rows = RunBench(options, live,
                       [&](const std::string& line) { *context.streams.err << line << std::endl; });
  status.SetActivity("");
  return rows;
}

// Errors can be a result of the measurement, but a loop without any success has measured nothing.
int JudgeErrors(const Context& context, const std::vector<BenchRow>& rows) {
  uint64_t errors = 0;
  std::string first;
  for (const BenchRow& row : rows) {
    for (const Measurement& round : row.rounds) {
      if (round.loop.operations == 0 && round.loop.errors != 0) {
        context.Note("all operations of a loop have failed: " + round.loop.first_error);
        return kRefused;
      }
      if (errors == 0) first = round.loop.first_error;
      errors += round.loop.errors;
    }
  }
  if (errors == 0 || context.line.Has("allow-errors")) return kDone;
  context.Note(absl::StrCat(errors, " of the operations failed, which --allow-errors accepts; ",
                            "the first error was: ", first));
  return kRefused;
}

}  // namespace

int Bench(const Context& given) {
  Context context = given;
  const bool to_output = context.line.Text("result") == "-";
  context.json |= to_output;
  absl::StatusOr<BenchOptions> options = OptionsOf(context);
  if (!options.ok()) return context.FailUsage(options.status());
  std::ofstream result;
  const std::string path = to_output ? "" : context.line.Text("result");
  if (!path.empty()) {
    result.open(path, NamedDescriptor(path).has_value() ? std::ios::app : std::ios::out);
    if (!result) {
      return context.FailUsage(
          absl::InvalidArgumentError(absl::StrCat("cannot write --result ", path)));
    }
  }
  Interrupt interrupt;
  options->stop = &Interrupt::signal();
  const bool has_own = !options->rasputin.empty() && !context.line.Has("collection");
  if (has_own) {
    const absl::StatusOr<std::string> name = CreateOwnCollection(context);
    if (!name.ok()) return context.Fail(name.status(), false);
    options->workload.collection = *name;
  }
  if (!context.json) *context.streams.out << SettingsText(*options) << std::endl;
  const auto rows = RunShown(context, *options);
  if (has_own) DropOwnCollection(context, options->workload.collection);
  interrupt.Obey();
  if (!rows.ok()) return context.Fail(rows.status(), false);
  const Json json = BenchJson(*options, *rows);
  context.Write(json, BenchTable(*rows));
  if (!path.empty() && !(result << json.dump(2) << "\n").flush()) {
    context.Note(absl::StrCat("the result could not be written to ", path));
    return kRefused;
  }
  return JudgeErrors(context, *rows);
}

}  // namespace rasputin::client
