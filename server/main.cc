// rasputind: reads flags, starts a node, waits for a signal, stops it.
//
// Every error of the start is one line on standard error and exit code 1 (2: wrong usage). No
// signal that people or their tools send ends the process without a word.

#include <fcntl.h>
#include <glog/logging.h>
#include <google/protobuf/stubs/logging.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstddef>
#include <filesystem>
#include <iostream>
#include <string>
#include <system_error>
#include <vector>

#include "absl/strings/str_cat.h"
#include "api/version/commit.h"
#include "api/version/version.h"
#include "client/route/host_port.h"
#include "consensus/log/frame.h"
#include "consensus/wire/frame.h"
#include "range/types/formats.h"
#include "server/flags/flags.h"
#include "server/node/node.h"
#include "server/recovery/recover_command.h"

namespace {

using rasputin::server::Flags;
using rasputin::server::Node;

// Scripts take the second word of this one line as the version. Each number is the newest format of
// its kind that this program reads.
std::string VersionLine() {
  return absl::StrCat("rasputind ", rasputin::api::Version(), " (commit ", rasputin::api::Commit(),
                      "; reads formats: store ", rasputin::range::kStoreFormat, ", snapshot ",
                      rasputin::range::kSnapshotFormat, ", log ", rasputin::consensus::log::kFormat,
                      ", peer frames ", rasputin::consensus::wire::kFormat, ")\n");
}

// Where errors of the start go, also if standard error has become a log file.
int g_terminal = STDERR_FILENO;

[[noreturn]] void Die(const std::string& sentence, int code) {
  const std::string line = absl::StrCat("rasputind: ", sentence, "\n");
  if (write(g_terminal, line.data(), line.size()) < 0) code = 1;
  if (g_terminal != STDERR_FILENO) LOG(ERROR) << sentence;
  google::FlushLogFiles(google::INFO);
  // No destructors: other threads may still be running.
  _exit(code);
}

// Standard error becomes the log file, to which every line is appended, whoever else writes or cuts
// it. False: it cannot be opened (errno), and nothing has changed.
bool LogInto(const std::string& path, bool again) {
  const bool is_new = access(path.c_str(), F_OK) != 0;
  const int file = open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
  if (file < 0) return false;
  // A group that may read the log, as a log shipper's does, still may after a rotation.
  struct stat old = {};
  if (again && is_new && fstat(STDERR_FILENO, &old) == 0) {
    fchmod(file, 0600 | (old.st_mode & S_IRGRP));
  }
  dup2(file, STDERR_FILENO);
  close(file);
  return true;
}

// Errors of the start still reach the terminal.
void OpenLogFile(const std::string& path) {
  g_terminal = fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, 3);
  if (LogInto(path, /*again=*/false)) return;
  const int cause = errno;
  g_terminal = STDERR_FILENO;
  Die(absl::StrCat("--logfile ", path, " cannot be used: ", strerror(cause)), 1);
}

// What rotates logs moves the file away, and asks for a new one under the old name.
void ReopenLogFile(const std::string& path) {
  if (path.empty()) {
    LOG(INFO) << "asked to open the log again: there is no --logfile, nothing to do";
  } else if (LogInto(path, /*again=*/true)) {
    LOG(INFO) << "--logfile " << path << " was opened again";
  } else {
    PLOG(ERROR) << "--logfile " << path << " cannot be opened again, the old file is used on";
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

void AwaitEnd(Node* node, const std::string& logfile, bool ends_with_terminal) {
  const sigset_t signals = AwaitedSignals();
  while (true) {
    int number = 0;
    sigwait(&signals, &number);
    if (number == SIGHUP && logfile.empty() && ends_with_terminal) {
      LOG(INFO) << "the terminal was closed; with --logfile the node would go on";
      return;
    }
    if (number == SIGHUP || number == SIGUSR1) {
      ReopenLogFile(logfile);
      node->ReloadCertificates();
    } else if (number == SIGUSR2) {
      LOG(INFO) << "SIGUSR2 means nothing here; SIGHUP opens the log again, SIGTERM stops the node";
    } else {
      LOG(INFO) << "ends because of a signal: " << strsignal(number);
      return;
    }
  }
}

// A crash says where it was. Sanitizers have handlers of their own.
void SayCrashes() {
  struct sigaction before = {};
  sigaction(SIGSEGV, nullptr, &before);
  if (before.sa_handler != SIG_DFL) return;
  google::InstallFailureSignalHandler();
  signal(SIGTERM, SIG_DFL);
}

// A request whose text is not UTF-8 is answered with an error; a line of the parser's own for each
// would let a client fill the log. Why it ends the process, if it does, is worth a line.
void TakeProtobufLine(google::protobuf::LogLevel level, const char* file, int line,
                      const std::string& text) {
  if (level != google::protobuf::LOGLEVEL_FATAL) return;
  LOG(ERROR) << file << ":" << line << ": " << text;
}

Flags ReadFlags(int argc, char** argv) {
  absl::StatusOr<Flags> flags =
      rasputin::server::ParseFlags(std::vector<std::string>(argv + 1, argv + argc));
  if (!flags.ok()) Die(std::string(flags.status().message()), 2);
  if (flags->help || flags->version) {
    std::cout << (flags->help ? rasputin::server::DescribeFlags() : VersionLine());
    std::cout.flush();
    _exit(0);
  }
  if (flags->advertise_host.empty()) {
    char name[256] = {};
    if (gethostname(name, sizeof(name) - 1) != 0 || !rasputin::server::WrongInHost(name).empty()) {
      Die("cannot use this machine's name: say --advertise-host", 1);
    }
    flags->advertise_host = name;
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
                   "): say --storage-dir"),
      1);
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
    PLOG(WARNING) << "systemd was not told of the start; correct or unset NOTIFY_SOCKET";
  }
  if (sender >= 0) close(sender);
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

  google::protobuf::SetLogHandler(TakeProtobufLine);

  FLAGS_logtostderr = true;
  if (argc > 1 && std::string(argv[1]) == "recover") {
    const std::vector<std::string> arguments(argv + 2, argv + argc);
    return rasputin::server::RunRecover(arguments, &std::cout, &std::cerr);
  }
  Flags flags = ReadFlags(argc, argv);
  google::InitGoogleLogging(argv[0]);
  const bool ends_with_terminal = EndsWithTerminal();  // Asked of a closed one, it is none.
  std::string temporary;
  if (flags.storage_dir.empty()) flags.storage_dir = temporary = MakeTemporaryDirectory();
  if (!flags.logfile.empty()) OpenLogFile(flags.logfile);
  SayCrashes();
  for (const std::string& remark : flags.remarks) LOG(WARNING) << remark;

  Node* node = new Node(flags, [](const absl::Status& status) {
    Die(absl::StrCat("stopped, nothing is retried: ", status.message()), 1);
  });
  const absl::Status status = node->Start();
  if (!status.ok()) Die(std::string(status.message()), 1);
  if (flags.single_node) {
    std::cout << "rasputind " << (flags.dev ? "--dev" : "--single-node") << " serves clients at "
              << rasputin::client::JoinHostPort(flags.advertise_host, flags.cli_port)
              << ", data in " << flags.storage_dir << std::endl;
  }
  NotifyServiceManager();
  AwaitEnd(node, flags.logfile, ends_with_terminal);
  // A second signal ends the process at once.
  const sigset_t ending = EndingSignals();
  pthread_sigmask(SIG_UNBLOCK, &ending, nullptr);
  node->Stop();
  if (!temporary.empty()) {
    std::error_code error;
    std::filesystem::remove_all(temporary, error);
  }
  google::FlushLogFiles(google::INFO);
  // The node is left to the system: tearing it down gains nothing.
  _exit(0);
}
