// rasputind: reads flags, starts a node, waits for a signal, stops it. A node with several stores
// does that in a child for each.
//
// Every error of the start is one line on standard error and exit code 1 (2: wrong usage). No
// signal that people or their tools send ends the process without a word.

#include <fcntl.h>
#include <glog/logging.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstddef>
#include <filesystem>
#include <functional>
#include <future>
#include <iostream>
#include <string>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "api/console/console_secret.h"
#include "api/identity/secret_file.h"
#include "api/messages/protobuf_log.h"
#include "api/route/host_port.h"
#include "api/version/commit.h"
#include "api/version/version.h"
#include "consensus/log/frame.h"
#include "consensus/wire/frame.h"
#include "range/types/formats.h"
#include "server/loop/runtime/executor_count.h"
#include "server/net/accept/listen.h"
#include "server/node/node.h"
#include "server/node/recovery/recover_command.h"
#include "server/node/recovery/verify_command.h"
#include "server/node/storage/node_folders.h"
#include "server/node/supervisor/security_check.h"
#include "server/node/supervisor/store_layout.h"
#include "server/node/supervisor/supervisor.h"
#include "server/os/flags/flags.h"
#include "server/os/flags/log_format.h"
#include "server/os/flags/plaintext_warning.h"
#include "server/os/flags/text.h"
#include "server/os/processor/kernel_files.h"
#include "server/telemetry/logging/log_line.h"
#include "server/telemetry/logging/message_log.h"

namespace {

using rasputin::server::Flags;
using rasputin::server::FormattedLine;
using rasputin::server::LogFormat;
using rasputin::server::LogLevel;
using rasputin::server::LogTimeNow;
using rasputin::server::MessageLog;
using rasputin::server::Node;
using rasputin::server::Supervisor;
using rasputin::server::Visible;

// Scripts take the second word of this one line as the version. Each number is the newest format of
// its kind that this program reads.
std::string VersionLine() {
  return absl::StrCat("rasputind ", rasputin::api::Version(), " (commit ", rasputin::api::Commit(),
                      "; reads formats: store ", rasputin::range::kStoreFormat, ", snapshot ",
                      rasputin::range::kSnapshotFormat, ", log ", rasputin::consensus::log::kFormat,
                      ", peer frames ", rasputin::consensus::wire::kFormat, ")\n");
}

LogFormat g_format = LogFormat::kText;
MessageLog* g_log = nullptr;  // It exists once a store's process has its flags.
uint32_t g_store_number = 0;
// Errors that end the process go here too, if the log goes to a file.
int g_terminal = STDERR_FILENO;
bool g_logs_into_file = false;
std::atomic<bool> g_started{false};
const std::string* g_temporary_directory = nullptr;

void RemoveTemporaryDirectory() {
  std::error_code error;
  if (g_temporary_directory != nullptr) std::filesystem::remove_all(*g_temporary_directory, error);
}

// Says the last words in the form that people and scripts expect of a failed command.
void TellTerminal(const std::string& sentence, const char* event) {
  const FormattedLine json({LogTimeNow(), LogLevel::kError, event, sentence, g_store_number},
                           LogFormat::kJson);
  const std::string store = g_store_number == 0 ? "" : absl::StrCat("[", g_store_number, "] ");
  const std::string line = g_format == LogFormat::kJson
                               ? std::string(json.bytes())
                               : absl::StrCat("rasputind: ", store, Visible(sentence), "\n");
  // Nobody is left to tell if this fails.
  [[maybe_unused]] const ssize_t written = write(g_terminal, line.data(), line.size());
}

[[noreturn]] void RefuseUsage(const std::string& sentence, int code) {
  TellTerminal(sentence, "wrong-usage");
  _exit(code);
}

// Runs no destructors, because other threads may still be running.
[[noreturn]] void Die(const std::string& sentence) {
  if (g_log == nullptr) {
    TellTerminal(sentence, "start-failed");
    RemoveTemporaryDirectory();
    _exit(1);
  }
  const bool started = g_started;
  if (!g_logs_into_file) g_log->Flush();
  if (g_logs_into_file || !started)
    TellTerminal(sentence, started ? "store-failed" : "start-failed");
  g_log->Flush();
  if (started) {
    LOG(ERROR) << "The node has " << sentence << ". event=store-failed";
  } else if (g_logs_into_file) {
    LOG(ERROR) << "The node cannot start: " << sentence << ". event=start-failed";
  }
  RemoveTemporaryDirectory();
  _exit(1);
}

// A file that the node opens must not get the number of standard error, and the log with it.
void FillStandardDescriptors() {
  int file = 0;
  while (file >= 0 && file <= STDERR_FILENO) file = open("/dev/null", O_RDWR);
  if (file >= 0) close(file);
}

void StartLog(bool verbose, const char* program) {
  g_terminal = fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
  google::InitGoogleLogging(program);
  g_log = new MessageLog(g_format, verbose, g_store_number);
}

void OpenLogFile(const std::string& path) {
  g_logs_into_file = g_log->OpenFile(path, /*again=*/false);
  const int cause = errno;
  if (!g_logs_into_file)
    Die(absl::StrCat("--logfile ", path, " cannot be used: ", strerror(cause)));
}

// What rotates logs moves the file away, and asks for a new one under the old name.
void ReopenLogFile(const std::string& path) {
  if (path.empty()) {
    LOG(INFO) << "The node was asked to open its log again, but there is no --logfile. "
                 "event=logfile-absent";
  } else if (g_log->OpenFile(path, /*again=*/true)) {
    LOG(INFO) << "The --logfile " << path << " was opened again. event=logfile-reopened";
  } else {
    const int cause = errno;
    LOG(ERROR) << "The --logfile " << path << " cannot be opened again (" << strerror(cause)
               << "), so the old file stays in use. Correct that, and send SIGHUP again. "
                  "event=logfile-not-reopened";
  }
}

// Those that end the node, the second time at once.
sigset_t EndingSignals() {
  sigset_t signals;
  sigemptyset(&signals);
  for (const int number : {SIGTERM, SIGINT}) sigaddset(&signals, number);
  return signals;
}

// And those that would end the process without a word if nobody awaited them.
sigset_t AwaitedSignals() {
  sigset_t signals = EndingSignals();
  for (const int number : {SIGHUP, SIGUSR1, SIGUSR2, SIGPWR, SIGXCPU}) sigaddset(&signals, number);
  return signals;
}

// Whether the process ends with the terminal that it writes to, unless nohup said otherwise.
bool EndsWithTerminal() {
  struct sigaction before = {};
  sigaction(SIGHUP, nullptr, &before);
  return isatty(STDERR_FILENO) == 1 && before.sa_handler != SIG_IGN;
}

// Discards standard input until it ends. Returns false if one of the signals is pending before.
bool AwaitEndOfInput(const sigset_t& signals) {
  pollfd sources[] = {{signalfd(-1, &signals, SFD_CLOEXEC), POLLIN, 0}, {STDIN_FILENO, POLLIN, 0}};
  if (sources[0].fd < 0) Die("no descriptor left for --end-with-stdin: raise `ulimit -n`");
  bool ended = false;
  while (!ended && sources[0].revents == 0) {
    if (poll(sources, 2, -1) <= 0 || sources[1].revents == 0) continue;
    char discarded[4096];
    const ssize_t count = read(STDIN_FILENO, discarded, sizeof(discarded));
    ended = count == 0 || (count < 0 && errno != EINTR && errno != EAGAIN);
  }
  close(sources[0].fd);
  return ended;
}

void AwaitEnd(Node* node, const Flags& flags, bool ends_with_terminal) {
  const std::string& logfile = flags.logfile;
  const sigset_t signals = AwaitedSignals();
  while (true) {
    if (flags.end_with_stdin && AwaitEndOfInput(signals)) {
      LOG_IF(INFO, flags.place.number == 0)
          << "The node ends because its standard input has ended. event=stop-requested";
      return;
    }
    int number = 0;
    sigwait(&signals, &number);
    if (number == SIGHUP && logfile.empty() && ends_with_terminal) {
      LOG(INFO) << "The node ends because the terminal was closed. With --logfile it would go on. "
                   "event=stop-requested";
      return;
    }
    if (number == SIGHUP || number == SIGUSR1) {
      ReopenLogFile(logfile);
      node->ReloadCertificates();
    } else if (number == SIGUSR2) {
      LOG(INFO) << "SIGUSR2 means nothing here; SIGHUP opens the log again, and SIGTERM stops the "
                   "node. event=signal-ignored";
    } else {
      LOG(INFO) << "The node ends because of a signal: " << strsignal(number)
                << ". event=stop-requested";
      return;
    }
  }
}

// Two steps of a stop may each use up --shutdown-timeout-ms.
std::chrono::milliseconds StopTimeMax(const Flags& flags) {
  constexpr std::chrono::seconds kClosingTimeMax(30);
  return 2 * std::chrono::milliseconds(flags.shutdown_timeout_ms) + kClosingTimeMax;
}

// A stop waits for the loop and the disk, and either may hang.
void StopInTime(Node* node, const Flags& flags) {
  const std::chrono::milliseconds limit = StopTimeMax(flags);
  std::promise<void> stopped;
  std::thread watch([limit, end = stopped.get_future()] {
    pthread_setname_np(pthread_self(), "stop-watch");
    if (end.wait_for(limit) == std::future_status::ready) return;
    alarm(5);  // The log may hang too.
    g_log->Flush();
    LOG(ERROR) << "The node has not stopped in " << limit / std::chrono::seconds(1)
               << " s, and ends as if it were killed. Check its disk, and the earlier lines of "
                  "this log. event=stop-forced";
    RemoveTemporaryDirectory();
    _exit(1);
  });
  g_log->Flush();
  node->Stop();
  stopped.set_value();
  watch.join();
}

// A request whose text is not UTF-8 is answered with an error; a line of the parser's own for each
// would let a client fill the log. Why it ends the process, if it does, is worth a line.
void TakeProtobufLine(const rasputin::api::ProtobufLine& line) {
  if (!line.is_fatal) return;
  LOG(ERROR) << "Protobuf fails at " << line.file << ":" << line.line << ": " << line.text
             << " event=library-output";
}

// A container's arguments replace those of its image, so the environment can add flags to them.
Flags ReadFlags(int argc, char** argv) {
  const char* variable = getenv("RASPUTIND_FLAGS");
  std::vector<std::string> arguments = absl::StrSplit(
      absl::NullSafeStringView(variable), absl::ByAnyChar(" \t\r\n"), absl::SkipEmpty());
  const char* origin = arguments.empty() ? "" : " (RASPUTIND_FLAGS adds to the command line)";
  arguments.insert(arguments.end(), argv + 1, argv + argc);
  absl::StatusOr<Flags> flags =
      rasputin::server::ParseFlags(arguments, rasputin::server::KernelFiles("").ReadMemoryBytes());
  if (flags.ok() ? flags->log_as_json : rasputin::server::AsksForJsonLog(arguments)) {
    g_format = LogFormat::kJson;
  }
  if (!flags.ok()) RefuseUsage(absl::StrCat(flags.status().message(), origin), 2);
  if (const bool help = flags->help || flags->help_all; help || flags->version) {
    std::cout << (help ? rasputin::server::DescribeFlags(flags->help_all) : VersionLine());
    std::cout.flush();
    _exit(0);
  }
  if (flags->advertise_host.empty()) {
    char name[256] = {};
    if (gethostname(name, sizeof(name) - 1) != 0 || !rasputin::server::WrongInHost(name).empty()) {
      RefuseUsage("cannot use this machine's name: say --advertise-host", 1);
    }
    flags->advertise_host = name;
  }
  if (const absl::Status open = rasputin::server::CheckNotOpenByAccident(*flags); !open.ok()) {
    RefuseUsage(std::string(open.message()), 2);
  }
  if (!flags->is_listen_host_given && !rasputin::server::IsLoopback(flags->listen_host)) {
    flags->listen_host = rasputin::server::AddressesToListenAt(flags->advertise_host);
    if (!flags->is_http_host_given) flags->http_host = flags->listen_host;
  }
  return *std::move(flags);
}

// A directory that is removed again when the node stops. A container may have no folder for
// temporary files, or none that can be written to, but its user's own.
std::string MakeTemporaryDirectory() {
  int cause = ENOENT;
  for (const char* parent : {const_cast<const char*>(getenv("TMPDIR")), "/tmp", "/var/tmp",
                             const_cast<const char*>(getenv("HOME")), "."}) {
    if (parent == nullptr || *parent == '\0') continue;
    std::string path = absl::StrCat(parent, "/rasputin-dev-XXXXXX");
    if (mkdtemp(path.data()) != nullptr) return path;
    if (errno != ENOENT) cause = errno;
  }
  Die(absl::StrCat("cannot make a temporary directory, not in /tmp either (", strerror(cause),
                   "): say --storage-dir"));
}

void TakeFreePorts(Flags* flags) {
  for (int Flags::*field : {&Flags::cli_port, &Flags::peer_port, &Flags::http_port}) {
    if (flags->*field != Flags().*field) continue;
    const absl::StatusOr<int> port = rasputin::server::ReservePort();
    if (!port.ok()) Die(std::string(port.status().message()));
    flags->*field = *port;
  }
}

// Other users of the machine may read the file, because they can call such a node anyway.
std::string ConsoleSecretOf(const Flags& flags) {
  const std::string& path = flags.console_secret_file;
  if (path.empty()) {
    if (!flags.dev || flags.is_secured()) return "";
    const absl::StatusOr<std::string> made = rasputin::api::NewConsoleSecret();
    if (!made.ok()) Die(std::string(made.status().message()));
    return *made;
  }
  if (flags.is_secured()) {
    RefuseUsage(
        "a secured node shows no data at its HTTP port: remove --console-secret-file, and use "
        "`rasputin console`",
        2);
  }
  absl::StatusOr<std::string> secret = rasputin::api::ReadPublicFile(path);
  if (secret.ok()) secret = rasputin::api::ParseConsoleSecret(*secret);
  if (secret.ok()) return *secret;
  RefuseUsage(absl::StrCat("--console-secret-file: ", secret.status().message()), 2);
}

std::string ConsoleUrlOf(const Flags& flags) {
  const bool has_own_host =
      flags.is_http_host_given && flags.http_host != "0.0.0.0" && flags.http_host != "::";
  const std::string& host = has_own_host ? flags.http_host : flags.advertise_host;
  return rasputin::api::ConsoleUrl(rasputin::api::JoinHostPort(host, flags.http_port),
                                   flags.console_secret);
}

// Tells systemd that the node has started, so that `systemctl start` waits for that and reports a
// failed start. sd_notify(3) describes the message. Without systemd this does nothing.
void NotifyServiceManager() {
  const char* path = getenv("NOTIFY_SOCKET");
  sockaddr_un address = {};
  const size_t length = path == nullptr ? 0 : strlen(path);
  if (length == 0 || length >= sizeof(address.sun_path)) return;
  address.sun_family = AF_UNIX;
  memcpy(address.sun_path, path, length);
  if (path[0] == '@') address.sun_path[0] = '\0';  // The socket has an abstract name.
  constexpr char kReady[] = "READY=1";
  const int sender = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (sender < 0 || sendto(sender, kReady, strlen(kReady), 0, reinterpret_cast<sockaddr*>(&address),
                           offsetof(sockaddr_un, sun_path) + length) < 0) {
    const int cause = errno;
    const std::string text = absl::StrCat("systemd was not told of the start (", strerror(cause),
                                          "). Correct or unset NOTIFY_SOCKET.");
    LOG_IF(WARNING, g_log != nullptr) << text << " event=systemd-not-told";
    if (g_log == nullptr) TellTerminal(text, "systemd-not-told");
  }
  if (sender >= 0) close(sender);
}

// Scripts wait for this line. A container joins it with the log, so it follows the log's format.
void AnnounceSingleNode(const Flags& flags) {
  const std::string endpoint = rasputin::api::JoinHostPort(flags.advertise_host, flags.cli_port);
  if (flags.free_ports) {
    // The console's secret stays out of --logfile, and standard output has only one line.
    const std::string text = absl::StrCat("The console is at ", ConsoleUrlOf(flags),
                                          " and the data in ", flags.storage_dir, ".");
    const FormattedLine line({LogTimeNow(), LogLevel::kInfo, "single-node-ready", text}, g_format);
    [[maybe_unused]] const ssize_t written =
        write(g_terminal, line.bytes().data(), line.bytes().size());
    std::cout << "RASPUTIN_ENDPOINTS=" << endpoint << "\n" << std::flush;
    return;
  }
  const std::string text = absl::StrCat(
      "rasputind ", flags.dev ? "--dev" : "--single-node", " serves clients at ", endpoint,
      flags.dev ? " and its console at " + ConsoleUrlOf(flags) + " with" : ",", " data in ",
      flags.storage_dir);
  const FormattedLine json({LogTimeNow(), LogLevel::kInfo, "single-node-ready", text},
                           LogFormat::kJson);
  std::cout << (flags.log_as_json ? std::string(json.bytes()) : Visible(text) + "\n") << std::flush;
}

void AnnounceStart(const Flags& flags) {
  if (flags.single_node) AnnounceSingleNode(flags);
  NotifyServiceManager();
}

// Runs one store in this process.
[[noreturn]] void Serve(const Flags& flags, bool ends_with_terminal, const char* program,
                        const std::function<void()>& started) {
  g_store_number = flags.place.number;
  rasputin::server::ShareCoresAmong(flags.place.count);
  StartLog(flags.verbose, program);
  if (!flags.logfile.empty()) OpenLogFile(flags.logfile);
  g_log->LogCrashes();
  for (const std::string& remark : flags.remarks) {
    LOG(WARNING) << "The " << remark << ". event=config-remark";
  }

  Node* node = new Node(flags, [](const absl::Status& status) {
    Die(absl::StrCat("stopped, nothing is retried: ", status.message()));
  });
  const absl::Status status = node->Start();
  if (status.ok()) {
    g_started = true;
    started();
    AwaitEnd(node, flags, ends_with_terminal);
    // A second signal ends the process at once. After the end of the input it may be the first.
    const sigset_t ending = EndingSignals();
    if (!flags.end_with_stdin) pthread_sigmask(SIG_UNBLOCK, &ending, nullptr);
    StopInTime(node, flags);
  } else if (!flags.place.is_given_up || !absl::IsCancelled(status)) {
    Die(std::string(status.message()));
  }
  RemoveTemporaryDirectory();
  g_log->Flush();
  // The node is left to the system: tearing it down gains nothing.
  _exit(0);
}

[[noreturn]] void Supervise(const Flags& flags, const std::vector<Flags>& stores,
                            bool ends_with_terminal, const char* program) {
  Supervisor::Options options;
  options.signals = AwaitedSignals();
  options.ends_with_terminal = ends_with_terminal;
  options.stop_time_max = StopTimeMax(flags) + std::chrono::seconds(10);
  options.started = [&flags] { AnnounceStart(flags); };
  options.serve = [program](const Flags& store, const std::function<void()>& started) {
    g_temporary_directory = nullptr;
    Serve(store, /*ends_with_terminal=*/false, program, started);
  };
  const absl::StatusOr<int> code = Supervisor(flags, stores, std::move(options)).Run();
  if (!code.ok()) Die(std::string(code.status().message()));
  RemoveTemporaryDirectory();
  _exit(*code);
}

}  // namespace

int main(int argc, char** argv) {
  // Before any thread exists: all of them leave these signals to AwaitEnd.
  const sigset_t signals = AwaitedSignals();
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  signal(SIGPIPE, SIG_IGN);
  // Only the node's user may read what it writes. RocksDB would ask for the mode 0644.
  umask(S_IRWXG | S_IRWXO);
  // A file beyond `ulimit -f` is an error of its write, which is reported as such.
  signal(SIGXFSZ, SIG_IGN);
  // The server does not link the gRPC library. If it ever does, this must not make it print tokens.
  unsetenv("GRPC_TRACE");

  rasputin::api::RedirectProtobufLog(TakeProtobufLine);

  FillStandardDescriptors();
  if (const std::string tool = argc > 1 ? argv[1] : ""; tool == "recover" || tool == "verify") {
    const std::vector<std::string> arguments(argv + 2, argv + argc);
    google::InitGoogleLogging(argv[0]);
    const MessageLog log(LogFormat::kText, /*verbose=*/false);
    const auto run = tool == "verify" ? rasputin::server::RunVerify : rasputin::server::RunRecover;
    return run(arguments, &std::cout, &std::cerr);
  }
  Flags flags = ReadFlags(argc, argv);
  const bool ends_with_terminal = EndsWithTerminal();  // Asked of a closed one, it is none.
  flags.console_secret = ConsoleSecretOf(flags);
  if (flags.free_ports) TakeFreePorts(&flags);
  if (flags.storage_dir.empty()) {
    flags.storage_dir = MakeTemporaryDirectory();
    g_temporary_directory = new std::string(flags.storage_dir);
  }
  const auto stores = rasputin::server::LayOutStores(flags);
  if (!stores.ok()) Die(std::string(stores.status().message()));
  if (const absl::Status secure = rasputin::server::PrepareSecurity(flags, *stores); !secure.ok()) {
    RemoveTemporaryDirectory();
    RefuseUsage(std::string(secure.message()), 2);
  }
  if (stores->size() > 1) Supervise(flags, *stores, ends_with_terminal, argv[0]);
  // A full disk must not keep the node from starting, and the store reports it.
  rasputin::server::RecordOrigin(flags.storage_dir).IgnoreError();
  Serve(flags, ends_with_terminal, argv[0], [&flags] { AnnounceStart(flags); });
}
