// See program.h.

#include "client/cli/program.h"

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <iterator>
#include <map>
#include <optional>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "api/route/host_port.h"
#include "api/version/commit.h"
#include "api/version/version.h"
#include "client/cli/archive/manifest.h"
#include "client/cli/commands/cluster/value_lookup.h"
#include "client/cli/commands/commands.h"
#include "client/cli/context/escaped_streams.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/status_line.h"
#include "client/cli/output/output.h"
#include "client/cli/syntax/command_table.h"
#include "client/cli/syntax/completion.h"
#include "client/cli/syntax/dashes.h"
#include "client/cli/syntax/flag_pairs.h"
#include "client/internal/tls/credentials.h"
#include "client/limits.h"

namespace rasputin::client {
namespace {

// Where nothing listens the program ends sooner, unless --timeout is given: mostly the addresses
// are wrong. `cluster init` waits, because nodes that were just started come up in any order.
constexpr std::chrono::milliseconds kConnectTimeMax = std::chrono::seconds(5);
constexpr std::chrono::milliseconds kInitTimeout = std::chrono::seconds(60);
// For each range whose members change: its data may have to be copied.
constexpr std::chrono::milliseconds kCopyTimeout = std::chrono::minutes(10);

using Command = int (*)(const Context&);

int WriteCompletionScript(const Context& context) {
  const std::string& name = context.line.command->name;
  const std::string script = CompletionScript(name.substr(name.find(' ') + 1));
  context.Write(Json(script), script);
  return kDone;
}

constexpr std::pair<const char*, Command> kFunctions[] = {
    {"bench", Bench},
    {"certs create", CertsCreate},
    {"certs node", CertsNode},
    {"certs rotate", CertsRotate},
    {"certs show", CertsShow},
    {"certs user", CertsUser},
    {"cluster init", ClusterInit},
    {"cluster status", ClusterStatus},
    {"cluster upgrade", ClusterUpgrade},
    {"cluster settings", ClusterSettings},
    {"collection create", CollectionCreate},
    {"collection describe", CollectionDescribe},
    {"collection drop", CollectionDrop},
    {"collection open", CollectionOpen},
    {"collection end-holds", CollectionEndHolds},
    {"collection holds", CollectionHolds},
    {"collection ls", CollectionLs},
    {"collection swap", CollectionSwap},
    {"collection update", CollectionUpdate},
    {"completion bash", WriteCompletionScript},
    {"completion fish", WriteCompletionScript},
    {"completion zsh", WriteCompletionScript},
    {"doctor", Doctor},
    {"console", ServeConsole},
    {"etcd delete", EtcdDelete},
    {"etcd export", EtcdExport},
    {"etcd import", EtcdImport},
    {"explain", Explain},
    {"kv cas", KvCas},
    {"kv add", KvAdd},
    {"kv copy", KvCopy},
    {"kv count", KvCount},
    {"kv del", KvDel},
    {"kv export", KvExport},
    {"kv get", KvGet},
    {"kv import", KvImport},
    {"kv scan", KvScan},
    {"kv set", KvSet},
    {"lease transfer", LeaseTransfer},
    {"log append", LogAppend},
    {"log describe", LogDescribe},
    {"log ls", LogList},
    {"log read", LogRead},
    {"log set-position", LogSetPosition},
    {"log trim", LogTrim},
    {"object get", ObjectGet},
    {"object ls", ObjectLs},
    {"object put", ObjectPut},
    {"object rm", ObjectRm},
    {"object stat", ObjectStat},
    {"metrics delete", MetricsDelete},
    {"metrics query", MetricsQuery},
    {"metrics record", MetricsRecord},
    {"metrics series", MetricsSeries},
    {"range describe", RangeDescribe},
    {"range ls", RangeLs},
    {"range merge", RangeMerge},
    {"range verify", RangeVerify},
    {"range replicas", RangeReplicas},
    {"range split", RangeSplit},
    {"secret ca", SecretCa},
    {"secret create", SecretCreate},
    {"secret rotate", SecretRotate},
    {"store audit", StoreAudit},
    {"store drain", StoreDrain},
    {"store undrain", StoreUndrain},
    {"store ok-to-stop", StoreOkToStop},
    {"store decommission", StoreDecommission},
    {"plan", ShowPlan},
    {"store forget", StoreForget},
    {"kubernetes start", KubernetesStart},
    {"kubernetes stop", KubernetesStop},
    {"store ls", StoreLs},
    {"store replace", StoreReplace},
    {"store withdraw", StoreWithdraw},
    {"top", Top},
    {"role create", RoleCreate},
    {"role update", RoleUpdate},
    {"role delete", RoleDelete},
    {"role ls", RoleLs},
    {"user create", UserCreate},
    {"user update", UserUpdate},
    {"user limit", UserLimit},
    {"user delete", UserDelete},
    {"user ls", UserLs},
    {"credential create", CredentialCreate},
    {"token create", TokenCreate},
    {"token revoke", TokenRevoke},
    {"token ls", TokenLs},
    {"certs refuse", CertsRefuse},
    {"backup", Backup},
    {"backups ls", BackupsLs},
    {"backups forget", BackupsForget},
    {"verify-backup", VerifyBackup},
    {"restore", Restore},
    {"whoami", WhoAmI},
    {"txn", Txn},
    {"snapshot", TakeSnapshot},
    {"watch", Watch},
    {"subscribe", Subscribe},
    {"subscriber create", SubscriberCreate},
    {"subscriber ls", SubscriberLs},
    {"subscriber remove", SubscriberRemove},
    {"client-lease grant", ClientLeaseGrant},
    {"client-lease keep-alive", ClientLeaseKeepAlive},
    {"client-lease revoke", ClientLeaseRevoke},
    {"client-lease get", ClientLeaseGet},
    {"client-lease ls", ClientLeaseLs},
    {"lock", HoldLock},
    {"elect", Elect},
};

Command FindFunction(const std::string& name) {
  return std::map<std::string, Command>(std::begin(kFunctions), std::end(kFunctions)).at(name);
}

// Keys and values are bytes; names are text, and protobuf sends no other.
absl::Status CheckNames(const CommandLine& line) {
  std::vector<std::string> names = {line.Text("collection"), line.Text("require"),
                                    line.Text("prefer-leaders")};
  if (absl::StartsWith(line.command->name, "collection ")) {
    names.insert(names.end(), line.operands().begin(), line.operands().end());
  }
  if (absl::StartsWith(line.command->name, "etcd ")) names.push_back(line.Operand(0));
  for (const std::string& name : names) {
    if (IsUtf8(name)) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("names must be text in UTF-8, not '", Show(name, /*hex=*/false),
                     "'; see which encoding this terminal has (`locale`)"));
  }
  return absl::OkStatus();
}

// Users expect a second value of these to add to the first, so it must not silently replace that.
// Of other flags the last value counts, which lets a user override those of an alias.
constexpr const char* kSingleFlags[] = {"prefix", "require", "prefer-leaders", "nodes"};

// An empty name means `default`, but may be a variable that is not set. So it destroys nothing.
absl::Status CheckSelection(const CommandLine& line) {
  const bool has_empty_operand = !line.operands().empty() && line.Operand(0).empty();
  if ((line.command->name == "collection update" && has_empty_operand) ||
      (line.Has("yes") && line.Has("collection") && line.Text("collection").empty())) {
    return absl::InvalidArgumentError(
        "the name of the collection is empty: give one, like orders or default");
  }
  for (const FlagRow& flag : line.command->flags) {
    const std::vector<std::string> values = line.Texts(flag.name);
    if (std::count(std::begin(kSingleFlags), std::end(kSingleFlags), flag.name) == 0 ||
        values.empty() || std::equal(values.begin() + 1, values.end(), values.begin())) {
      continue;
    }
    return absl::InvalidArgumentError(
        absl::StrCat("flag --", flag.name, " is given with different values: give it once, ",
                     absl::EndsWith(flag.value, ",...") ? "with commas between them"
                                                        : "and run the command for each"));
  }
  return absl::OkStatus();
}

// Fills in what flags of every command say.
absl::Status Prepare(const std::string& endpoints, Context* context) {
  const CommandLine& line = context->line;
  const std::string output = line.Text("output");
  const bool has_openmetrics = line.command->name == "metrics query";
  if (output != "table" && output != "json" && !(has_openmetrics && output == "openmetrics")) {
    return absl::InvalidArgumentError(absl::StrCat("flag --output must be table or json",
                                                   has_openmetrics ? " or openmetrics" : "",
                                                   ", not '", output, "'"));
  }
  if (absl::Status names = CheckNames(line); !names.ok()) return names;
  context->json = output == "json";
  // An operator chooses the node by the order of the list, and may need any leader.
  context->options.random_first_endpoint = context->options.respect_proxies = false;
  context->options.endpoints =
      SplitList(line.Has("endpoints") || endpoints.empty() ? line.Text("endpoints") : endpoints);
  for (const std::string& endpoint : context->options.endpoints) {
    if (absl::StrContains(endpoint, "://")) {
      return absl::InvalidArgumentError(
          absl::StrCat("flag --endpoints: write HOST:PORT without a scheme, not '", endpoint, "'"));
    }
    if (!api::SplitHostPort(endpoint).has_value()) {
      return absl::InvalidArgumentError(absl::StrCat(
          "flag --endpoints must be a list like 127.0.0.1:8880,127.0.0.1:8881; '", endpoint,
          "' is not host:port; an IPv6 address has brackets, like [::1]:8880"));
    }
  }
  if (context->options.endpoints.empty()) {
    return absl::InvalidArgumentError("flag --endpoints names no node");
  }
  if (line.Has("cluster-id")) {
    const absl::StatusOr<uint64_t> id = line.Number("cluster-id", 1, UINT64_MAX);
    if (!id.ok()) return id.status();
    context->options.cluster_id = *id;
  }
  absl::StatusOr<std::chrono::milliseconds> timeout = line.Duration("timeout");
  if (!timeout.ok()) return timeout.status();
  const bool is_init = line.command->name == "cluster init";
  if (is_init && !line.Has("timeout")) *timeout = kInitTimeout;
  const std::string& name = line.command->name;
  const bool copies =
      name == "store replace" || (name == "range replicas" && line.operands().size() > 1);
  if (copies && !line.Has("timeout")) *timeout = kCopyTimeout;
  context->options.deadline = *timeout;
  if (!is_init && !line.Has("timeout")) context->options.connect_time_max = kConnectTimeMax;
  // These wait for events. A short wait must not make their attempts shorter still.
  const bool waits = name == "watch" || name == "subscribe" || name == "client-lease keep-alive";
  const bool locks = name == "lock" || name == "elect";
  context->options.logger = ClientLogger::Silent();   // Commands report failures themselves.
  context->options.subscribes_at_older_nodes = true;  // A backup goes on during an upgrade.
  if (waits || locks) context->options.deadline = std::max(*timeout, ClientOptions().deadline);
  // What the user said holds for the whole command, however many calls it makes. Others repeat
  // their calls, and say so.
  if (line.Has("timeout") && (absl::StartsWith(name, "kv ") || name == "range ls" || waits)) {
    context->options.ends_at = std::chrono::steady_clock::now() + *timeout;
  }
  return absl::OkStatus();
}

// A token in the place of a name, path or address would end up in results, files or the DNS.
absl::Status CheckNoToken(const CommandLine& line) {
  std::vector<std::string> texts;
  const std::string& name = line.command->name;
  for (const char* group : {"user ", "role ", "token ", "certs ", "secret ", "credential "}) {
    if (absl::StartsWith(name, group) && name != "token revoke") texts = line.operands();
  }
  for (const char* flag : {"endpoints", "out", "note", "allow", "tag"}) {
    for (const std::string& text : line.Texts(flag)) texts.push_back(text);
  }
  for (const std::string& text : texts) {
    if (HideTokens(text) == text) continue;
    return absl::InvalidArgumentError(
        "a token does not belong on the command line; save it in a file that only you can read, "
        "and name that file with --token-file");
  }
  return absl::OkStatus();
}

// A flag wins over a variable, and otherwise certificates win over a secret, as they do at a node.
// The choice never depends on what a server answers, so nobody can talk the program out of TLS.
void ChooseCredentials(const CredentialDefaults& defaults, const CommandLine& line,
                       ClientOptions* options) {
  const bool has_secret_flag = !line.Text("secret-file").empty();
  if (!has_secret_flag) options->certs_dir = defaults.certs_dir;
  if (line.Has("certs-dir")) options->certs_dir = line.Text("certs-dir");
  options->token_file = line.Has("token-file") ? line.Text("token-file") : defaults.token_file;
  const std::optional<std::string> named =
      line.Has("secret-file") ? line.Text("secret-file") : defaults.secret_file;
  if (absl::StartsWith(line.command->name, "secret ")) {
    options->secret_file = named.value_or(defaults.machine_secret_file);
  } else if (options->certs_dir.empty()) {
    const bool takes_default = !line.Has("certs-dir") && options->token_file.empty() &&
                               access(defaults.machine_secret_file.c_str(), R_OK) == 0;
    options->secret_file = named.value_or(takes_default ? defaults.machine_secret_file : "");
  }
}

absl::Status PrepareTag(const CredentialDefaults& defaults, Context* context) {
  const CommandLine& line = context->line;
  std::string& tag = context->options.tag;
  tag = line.Has("tag") ? line.Text("tag") : defaults.tag;
  if (tag.empty() && !line.Has("tag"))
    tag = "rasputin." + absl::StrReplaceAll(line.command->name, {{" ", "-"}});
  const absl::Status fits = CheckTag(tag);
  if (fits.ok()) return fits;
  return absl::InvalidArgumentError(
      absl::StrCat(line.Has("tag") ? "flag --tag: " : "RASPUTIN_CLIENT_TAG: ", fits.message()));
}

absl::Status PrepareCredentials(const CredentialDefaults& defaults, Context* context) {
  const CommandLine& line = context->line;
  ClientOptions& options = context->options;
  ChooseCredentials(defaults, line, &options);
  // These commands call no node, and some of them repair the credentials.
  const std::string& name = line.command->name;
  if (absl::StartsWith(name, "completion ") || name == "verify-backup" ||
      absl::StartsWith(name, "secret ") ||
      (absl::StartsWith(name, "certs ") && name != "certs refuse")) {
    return absl::OkStatus();
  }
  const auto credentials =
      ReadCredentials(options.certs_dir, options.token_file, options.secret_file);
  if (!credentials.ok()) return credentials.status();
  const std::string warning =
      ExpiryWarning(*credentials, static_cast<int64_t>(Context::NowMs() / 1000));
  if (!warning.empty()) context->Note("warning: " + warning);
  if (const auto& holder = credentials->folder.identity; holder && !options.token_file.empty()) {
    const char* kind = options.secret_file.empty() ? "certificate" : "secret";
    context->Note(absl::StrCat("acting as the user of the token in ", options.token_file,
                               line.Has("token-file") ? "" : " (RASPUTIN_TOKEN_FILE)", ", not as ",
                               holder->is_node() ? "the node" : holder->user, " of the ", kind,
                               " in ", options.certs_dir, options.secret_file, "; to use the ",
                               kind, ", add --token-file=''"));
  }
  return absl::OkStatus();
}

// What commands do that may take long while a single call is under way.
constexpr std::pair<const char*, const char*> kActivities[] = {
    {"cluster init", "creating the cluster"},
    {"collection create", "creating the collection"},
    {"collection drop", "removing the collection"},
    {"doctor", "checking the cluster"},
    {"lease transfer", "handing the leadership over"},
    {"range merge", "merging the ranges"},
    {"range split", "splitting the range"},
    {"store withdraw", "withdrawing the promises"},
};

bool WaitsByDesign(const CommandLine& line) {
  const std::string& name = line.command->name;
  return name == "watch" || name == "subscribe" || name == "console" || name == "lock" ||
         name == "elect" || (name == "client-lease keep-alive" && !line.Has("once")) ||
         (name == "log read" && line.Has("follow"));
}

// The status line lies beneath the escaping, because it is drawn with carriage returns.
int RunWithStatusLine(Context context, const Streams& streams) {
  const std::string& name = context.line.command->name;
  StatusLine status_line(streams, name);
  const EscapedStreams escaped(status_line.streams());
  context.streams = escaped.streams();
  context.status_line = &status_line;
  for (const auto& [command, activity] : kActivities) {
    if (name == command) status_line.SetActivity(activity);
  }
  if (WaitsByDesign(context.line)) status_line.ExpectSilence();
  if (context.streams.terminal) {
    context.options.on_wait = [&](const std::string& wait) {
      status_line.SetWait(HideTokens(wait));
    };
  }
  return FindFunction(name)(context);
}

// Answers a shell's script. A user waits at the prompt, so the cluster gets one second.
int WriteCompletions(const std::vector<std::string>& typed, const std::string& endpoints,
                     const CredentialDefaults& defaults, std::ostream* out) {
  WordCompletion completion = CompleteWord(Commands(), typed);
  std::vector<std::string> arguments = completion.common_flags;
  arguments.insert(arguments.end(), {"--timeout=1s", "--output=table", "whoami"});
  const absl::StatusOr<CommandLine> line = CommandLine::Parse(Commands(), arguments);
  if (completion.values != nullptr && line.ok()) {
    std::ostringstream unread;
    Context context;
    context.line = *line;
    context.streams.err = &unread;
    if (CheckNoToken(*line).ok() && Prepare(endpoints, &context).ok() &&
        PrepareCredentials(defaults, &context).ok()) {
      context.options.ends_at = std::chrono::steady_clock::now() + context.options.deadline;
      completion.choices = LookUpValues(context.options, *completion.values);
    }
  }
  *out << completion.Lines() << std::flush;
  return kDone;
}

}  // namespace

int RunProgram(const std::vector<std::string>& arguments, const std::string& endpoints,
               const Streams& streams, const CredentialDefaults& defaults) {
  const EscapedStreams escaped(streams);
  if (!arguments.empty() && arguments[0] == kCompleteWord) {
    return WriteCompletions({arguments.begin() + 1, arguments.end()}, endpoints, defaults,
                            escaped.streams().out);
  }
  Context context;
  context.streams = escaped.streams();
  absl::StatusOr<CommandLine> line = CommandLine::Parse(Commands(), arguments);
  if (!line.ok()) return context.FailUsage(line.status());
  context.line = *std::move(line);
  if (context.line.Has("version") && !context.line.help && context.line.topic != "version") {
    return context.FailUsage(absl::InvalidArgumentError(
        "--version shows the version of this program, and runs no command: leave out one of them"));
  }
  if (context.line.Has("version") || (!context.line.help && context.line.topic == "version")) {
    *streams.out << "rasputin " << api::Version() << " (commit " << api::Commit()
                 << "; reads formats: API v1, rows as jsonl and csv, backup 1 to "
                 << backup::kBackupFormat << ")\n";
    return streams.out->flush().good() ? kDone : kRefused;
  }
  if (context.line.help) {
    const bool asked = context.line.Has("help");
    *(asked ? streams.out : streams.err) << HelpText(Commands(), context.line.topic);
    return asked ? kDone : kWrongUsage;
  }
  absl::Status prepared = CheckNoToken(context.line);
  prepared.Update(CheckDashes(Commands(), context.line));
  prepared.Update(CheckFlagPairs(context.line));
  prepared.Update(CheckSelection(context.line));
  prepared.Update(Prepare(endpoints, &context));
  prepared.Update(PrepareTag(defaults, &context));
  prepared.Update(PrepareCredentials(defaults, &context));
  if (!prepared.ok()) return context.FailUsage(prepared);
  const int code = RunWithStatusLine(context, streams);
  if (streams.out->flush().good()) return code;
  if (streams.reader_gone == nullptr || !streams.reader_gone()) {
    context.Note(
        "the result could not be written to standard output (is its disk full?): the output is "
        "incomplete");
  }
  return code == kDone ? kRefused : code;
}

}  // namespace rasputin::client
