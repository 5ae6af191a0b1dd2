// See supervisor.h.

#include "server/node/supervisor/supervisor.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <algorithm>
#include <map>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/base/files/durable_file.h"
#include "server/net/accept/listen.h"
#include "server/node/membership/departure_markers.h"
#include "server/node/storage/storage_dir.h"
#include "server/node/supervisor/joined_pages.h"
#include "server/node/supervisor/store_layout.h"
#include "server/telemetry/logging/message_log.h"

namespace rasputin::server {
namespace {

constexpr std::chrono::seconds kRestartPauseMin(1);
// A child that has run for this long starts again after the shortest pause.
constexpr std::chrono::seconds kRestartPauseMax(30);
// The children of a killed supervisor may need this long to let go of their ports.
constexpr std::chrono::seconds kPortPatience(3);
// A process that waits for a broken disk may outlive SIGKILL.
constexpr std::chrono::seconds kKillPatience(5);

absl::Status CheckPortIsFree(const std::string& host, int port, const char* flag) {
  const absl::StatusOr<std::vector<int>> sockets = ListenOn(host, port, flag);
  if (!sockets.ok()) return sockets.status();
  for (const int socket : *sockets) close(socket);
  return absl::OkStatus();
}

// Whatever else is wrong with a directory concerns only its own store.
absl::Status CheckDirIsFree(const std::string& directory) {
  const absl::Status status =
      HoldsStore(directory) ? StorageDir::Open(directory).status() : absl::OkStatus();
  return absl::IsUnavailable(status) ? status : absl::OkStatus();
}

}  // namespace

Supervisor::Supervisor(Flags node, const std::vector<Flags>& stores, Options options)
    : node_(std::move(node)), options_(std::move(options)), children_(stores.size() + 1) {
  for (size_t i = 0; i < stores.size(); ++i) children_[i].store = stores[i];
}

absl::StatusOr<int> Supervisor::Run() {
  if (absl::Status status = Prepare(); !status.ok()) return status;
  while (!stop_deadline_.has_value() || (AnyStoreRuns() && Clock::now() < *stop_deadline_)) {
    StartDueChildren();
    AwaitEvents();
    ReapChildren();
    ReviewStart();
    if (reviewed_start_ && !has_started_) {
      KillAll();
      return absl::UnavailableError("no store of this node can start; the lines above say why");
    }
  }
  if (AnyStoreRuns()) {
    Say(LogLevel::kError, "stop-forced",
        "The stores that have not stopped yet are killed. They lose no acknowledged write.");
    exit_code_ = 1;
  }
  KillAll();
  return exit_code_;
}

absl::Status Supervisor::Prepare() {
  sigset_t signals = options_.signals;
  sigaddset(&signals, SIGCHLD);
  signal(SIGCHLD, SIG_DFL);  // If it was ignored, the kernel would keep no exit codes.
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  signals_ = signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK);
  if (signals_ < 0) return absl::UnavailableError("no descriptor is left: raise `ulimit -n`");

  const Clock::time_point deadline = Clock::now() + kPortPatience;
  for (absl::Status status; !(status = TakePorts()).ok();) {
    if (Clock::now() >= deadline) return status;
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
  }
  for (Child& child : children_) {
    if (!child.store.has_value()) continue;
    const absl::StatusOr<int> port = ReservePort();
    if (!port.ok()) return port.status();
    child.store->http_host = "127.0.0.1";
    child.store->http_port = *port;
    child.store->end_with_stdin = true;
  }
  // The other stores run without the first one's disk, and that one says what is wrong with it.
  if (const absl::Status recorded = RecordStoreDirs(node_); !recorded.ok()) {
    Say(LogLevel::kWarning, "store-dirs-not-saved",
        absl::StrCat("The node ", recorded.message(), ". Check the disk, and restart the node."));
  }
  // Otherwise a further store might see the marker of the last run, and leave.
  DepartureMarkers(node_.storage_dir).Recover().IgnoreError();
  return absl::OkStatus();
}

// A port or a directory in use is a mistake in the settings, which must fail the start as it does
// with one store.
absl::Status Supervisor::TakePorts() {
  for (const Child& child : children_) {
    if (!child.store.has_value()) continue;
    absl::Status status = CheckDirIsFree(child.store->storage_dir);
    if (!status.ok()) return status;
    status = CheckPortIsFree(node_.listen_host, child.store->cli_port, "--cli-port");
    if (status.ok()) {
      status = CheckPortIsFree(node_.listen_host, child.store->peer_port, "--peer-port");
    }
    if (status.ok()) continue;
    return absl::Status(status.code(),
                        absl::StrCat(status.message(), " (each store takes the next port)"));
  }
  absl::StatusOr<std::vector<int>> sockets =
      ListenOn(node_.http_host, node_.http_port, "--http-port");
  if (!sockets.ok()) return sockets.status();
  http_sockets_ = *std::move(sockets);
  return absl::OkStatus();
}

void Supervisor::StartDueChildren() {
  for (Child& child : children_) {
    if (child.process.runs() || stop_deadline_.has_value() || Clock::now() < child.start_at) {
      continue;
    }
    child.start_at = Clock::now();
    const std::string name = child.store.has_value()
                                 ? absl::StrCat("rasputind-", child.store->place.number)
                                 : "rasputind-http";
    const absl::Status status =
        child.process.Start(name, [&](const auto& started) { RunChild(child, started); });
    if (!status.ok()) OnEnd(&child, std::string(status.message()), /*is_clean=*/false);
  }
}

void Supervisor::RunChild(const Child& child, const std::function<void()>& started) {
  close(signals_);
  for (Child& other : children_) other.process.CloseSocket();
  if (!child.store.has_value()) return ServePages();
  for (const int socket : http_sockets_) close(socket);
  options_.serve(*child.store, started);
}

void Supervisor::ServePages() {
  std::map<uint32_t, JoinedPages::Store> stores;
  for (const Child& child : children_) {
    if (!child.store.has_value()) continue;
    const StorePlace& place = child.store->place;
    // A later process cannot know whether a store was ready, and the start is long past.
    stores[place.number] = {child.store->http_port, place.is_given_up,
                            /*was_ready=*/reviewed_start_};
  }
  JoinedPages pages(std::move(stores));
  const auto server = api::HttpServer::Start(http_sockets_, pages.Handlers());
  while (server.ok()) pause();
}

void Supervisor::AwaitEvents() {
  Clock::time_point wake = stop_deadline_.value_or(Clock::now() + std::chrono::hours(1));
  const bool reads_input = node_.end_with_stdin && !stop_deadline_.has_value();
  std::vector<pollfd> sources;
  for (const Child& child : children_) {
    sources.push_back({child.process.start_socket(), POLLIN, 0});
    if (!child.process.runs() && !stop_deadline_.has_value()) wake = std::min(wake, child.start_at);
  }
  sources.push_back({signals_, POLLIN, 0});
  sources.push_back({reads_input ? STDIN_FILENO : -1, POLLIN, 0});
  const auto wait = std::chrono::ceil<std::chrono::milliseconds>(wake - Clock::now());
  poll(sources.data(), sources.size(), static_cast<int>(std::max<int64_t>(wait.count(), 0)));

  for (size_t i = 0; i < children_.size(); ++i) {
    if (sources[i].revents == 0 || !children_[i].process.TakeStart()) continue;
    children_[i].has_tried = has_started_ = true;
  }
  for (signalfd_siginfo info; read(signals_, &info, sizeof(info)) == sizeof(info);) {
    OnSignal(static_cast<int>(info.ssi_signo));
  }
  if (sources.back().revents == 0) return;
  char discarded[4096];
  const ssize_t count = read(STDIN_FILENO, discarded, sizeof(discarded));
  if (count == 0 || (count < 0 && errno != EINTR && errno != EAGAIN)) {
    Stop("its standard input has ended");
  }
}

void Supervisor::OnSignal(int number) {
  if (number == SIGCHLD) return;
  if (number == SIGHUP && node_.logfile.empty() && options_.ends_with_terminal) {
    return Stop("the terminal was closed. With --logfile it would go on");
  }
  if (number == SIGHUP || number == SIGUSR1 || number == SIGUSR2) {
    for (const Child& child : children_) child.process.Signal(number);
  } else if (!stop_deadline_.has_value()) {
    Stop(absl::StrCat("of a signal: ", strsignal(number)));
  } else if (!node_.end_with_stdin && (number == SIGTERM || number == SIGINT)) {
    stop_deadline_ = Clock::now();
  }
}

void Supervisor::ReapChildren() {
  for (auto child = children_.begin(); child != children_.end();) {
    const std::optional<int> status = child->process.Reap();
    const std::optional<Flags>& store = child->store;
    if (status == 0 && store.has_value() && store->place.is_given_up &&
        !HoldsStore(store->storage_dir)) {
      Say(LogLevel::kInfo, "store-given-up",
          absl::StrCat("The node has given up its store number ", store->place.number, ", and ",
                       store->storage_dir, " is no longer needed."));
      child = children_.erase(child);
      // Its successor will not ask that store.
      children_.back().process.Signal(SIGKILL);
      replaces_pages_ = true;
      continue;
    }
    if (status.has_value()) OnEnd(&*child, DescribeEnd(*status), *status == 0);
    ++child;
  }
}

void Supervisor::OnEnd(Child* child, const std::string& how, bool is_clean) {
  const std::optional<Flags>& store = child->store;
  child->has_tried = true;
  if (stop_deadline_.has_value()) {
    if (store.has_value() && !is_clean) exit_code_ = 1;
    return;
  }
  if (!store.has_value() && std::exchange(replaces_pages_, false)) return;
  if (Clock::now() >= child->start_at + kRestartPauseMax) child->pause = {};
  child->pause = std::clamp(2 * child->pause, kRestartPauseMin, kRestartPauseMax);
  child->start_at = Clock::now() + child->pause;
  if (is_clean && store.has_value() && store->place.is_given_up) return;
  const std::string job = store.has_value() ? absl::StrCat("store number ", store->place.number,
                                                           " in ", store->storage_dir)
                                            : "the HTTP port";
  Say(LogLevel::kWarning, "store-process-ended",
      absl::StrCat("The process of ", job, " has ended (", how, "), and starts again in ",
                   child->pause.count(), " s. If that goes on, look at its earlier lines."));
}

void Supervisor::ReviewStart() {
  if (reviewed_start_ || stop_deadline_.has_value()) return;
  reviewed_start_ = std::all_of(children_.begin(), children_.end() - 1,
                                [](const Child& child) { return child.has_tried; });
  if (reviewed_start_ && has_started_) options_.started();
}

void Supervisor::Stop(const std::string& cause) {
  if (stop_deadline_.has_value()) return;
  Say(LogLevel::kInfo, "stop-requested", absl::StrCat("The node ends because ", cause, "."));
  stop_deadline_ = Clock::now() + options_.stop_time_max;
  for (const Child& child : children_) child.process.AskToStop();
}

void Supervisor::KillAll() {
  for (const Child& child : children_) child.process.Signal(SIGKILL);
  const Clock::time_point deadline = Clock::now() + kKillPatience;
  for (Child& child : children_) {
    while (!child.process.Reap().has_value() && child.process.runs() && Clock::now() < deadline) {
      std::this_thread::sleep_for(std::chrono::milliseconds(2));
    }
  }
}

bool Supervisor::AnyStoreRuns() const {
  return std::any_of(children_.begin(), children_.end() - 1,
                     [](const Child& child) { return child.process.runs(); });
}

// The file is opened for each of the few lines, so a rotation needs no signal here.
void Supervisor::Say(LogLevel level, const char* event, const std::string& message) const {
  const FormattedLine line({LogTimeNow(), level, event, message},
                           node_.log_as_json ? LogFormat::kJson : LogFormat::kText);
  const int file = open(node_.logfile.c_str(), O_WRONLY | O_APPEND | O_CLOEXEC);
  // Nobody is left to tell if this fails.
  [[maybe_unused]] const int error = api::WriteFully(file < 0 ? STDERR_FILENO : file, line.bytes());
  if (file >= 0) close(file);
}

}  // namespace rasputin::server
