// The loop, and the listeners that it keeps; see the header.

#include "server/net/accept/accept_loop.h"

#include <errno.h>
#include <fcntl.h>
#include <glog/logging.h>
#include <poll.h>
#include <pthread.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "server/net/accept/limit_tally.h"
#include "server/net/accept/listen.h"
#include "server/net/accept/places.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

constexpr size_t kPortsMax = 8;
// A flood at one port keeps the others waiting for this many at most.
constexpr int kAcceptedPerRound = 16;
constexpr size_t kSweptAtOnce = 256;  // While calls wait for the mutex.
constexpr consensus::Duration kSweepInterval = std::chrono::seconds(1);
constexpr int kSweepShare = 200;  // Of the time: one part in this many.
constexpr int kWaitMs = 1000;
constexpr int kWaitForEndsMs = 5;
constexpr consensus::Duration kPauseWithoutDescriptors = std::chrono::milliseconds(5);
constexpr consensus::Duration kReportInterval = std::chrono::seconds(10);
constexpr consensus::Duration kReopenInterval = std::chrono::seconds(1);
// A refusal counts as trouble for this long, because probes ask only every few seconds.
constexpr consensus::Duration kRefusalLasts = std::chrono::seconds(10);
constexpr consensus::Duration kRoundMax = std::chrono::seconds(2);

// Tells a socket from every other one that is open; 0: it is none. Another thread may close `fd`
// meanwhile. That is harmless, but the thread sanitizer would report it with fstat.
uint64_t InodeOf(int fd) {
  struct stat about {};
  return fstatat(fd, "", &about, AT_EMPTY_PATH) == 0 && S_ISSOCK(about.st_mode) ? about.st_ino : 0;
}

bool IsOpen(int fd, uint64_t id) { return InodeOf(fd) == id; }

int OpenSpare() { return open("/dev/null", O_RDONLY | O_CLOEXEC); }

// These errors of accept(2) concern the listening socket. All others concern only one connection.
bool IsOfListener(int error) {
  return error == EINVAL || error == EBADF || error == ENOTSOCK || error == EFAULT;
}

void CloseListener(int fd) {
  shutdown(fd, SHUT_RDWR);  // The loop may be waiting there, which keeps it open for a while.
  close(fd);
}

bool IsNoDescriptors(int error) {
  return error == EMFILE || error == ENFILE || error == ENOBUFS || error == ENOMEM;
}

}  // namespace

struct AcceptLoop::Listener {
  struct Side {
    int port = 0;
    HandOver hand_over;
  };

  Listener(const Port& port, std::vector<int> sockets)
      : about(port), listen_fds(std::move(sockets)), places(port.places) {}

  std::string Text(const char* article = "the") const {
    return absl::StrCat(article, " port for ", about.name, " (", about.port_flag, "=", about.port,
                        ")");
  }
  void Count() {
    open = places.open();
    unauthenticated = places.unauthenticated();
  }
  void CloseSide(int port) {
    for (auto side = sides.begin(); side != sides.end();) {
      const bool goes = side->second.port == port;
      if (goes) CloseListener(side->first);
      side = goes ? sides.erase(side) : std::next(side);
    }
  }

  Port about;
  std::atomic<uint64_t> open{0};
  std::atomic<uint64_t> unauthenticated{0};
  Counter* accepted = nullptr;
  Counter* ended = nullptr;
  Counter* refused = nullptr;
  std::unique_ptr<LimitTally> tally;

  // Guarded by the loop's mutex.
  std::vector<int> listen_fds;  // Empty: closed, or to be opened again.
  HandOver hand_over;           // Empty: does not serve.
  Places places;
  std::string failure;           // Why it could not be opened again.
  consensus::Instant full_at{};  // When a new connection was last refused.

  // The key is the descriptor of the listening socket. A change takes both mutexes of the loop, so
  // either guards a reader.
  std::map<int, Side> sides;

  // The loop's own.
  consensus::Instant reopen_at{};
  consensus::Instant swept_at{};
  consensus::Duration sweep_took{};
  consensus::Instant reported_at{};
  uint64_t ended_reported = 0;
  uint64_t refused_reported = 0;
};

AcceptLoop::AcceptLoop(MetricsRegistry* registry)
    : registry_(registry),
      wake_fd_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)),
      spare_fd_(OpenSpare()) {
  listeners_.reserve(kPortsMax);
  thread_ = std::thread([this] {
    pthread_setname_np(pthread_self(), "accept");
    Run();
  });
}

AcceptLoop::~AcceptLoop() {
  for (size_t i = 0; i < listeners_.size(); ++i) Close(static_cast<int>(i));
  stopping_ = true;
  eventfd_write(wake_fd_, 1);
  thread_.join();
  close(wake_fd_);
  close(spare_fd_);
}

absl::StatusOr<int> AcceptLoop::Open(const Port& port) {
  absl::StatusOr<std::vector<int>> listen_fds = ListenOn(port.host, port.port, port.port_flag);
  if (!listen_fds.ok()) return listen_fds.status();
  auto listener = std::make_unique<Listener>(port, *std::move(listen_fds));
  listener->about.port = PortOf(listener->listen_fds.front());
  const std::string label = absl::StrCat("port=\"", port.name, "\"");
  listener->accepted = registry_->AddCounter("rasputin_connections_accepted_total",
                                             "Connections that were accepted.", label);
  listener->ended = registry_->AddCounter(
      "rasputin_connections_ended_total",
      "Connections without a call that were ended to make room for others.", label);
  listener->refused = registry_->AddCounter("rasputin_connections_refused_total",
                                            "New connections for which there was no room.", label);
  registry_->AddGauge(
      "rasputin_connections", "Open connections.",
      [listener = listener.get()] { return static_cast<double>(listener->open.load()); }, label);
  registry_->AddGauge(
      "rasputin_connections_max", "Connections that may be open at a time.",
      [places = port.places] { return static_cast<double>(places); }, label);
  registry_->AddGauge(
      "rasputin_strangers", "Open connections on which no call has passed the access check yet.",
      [listener = listener.get()] { return static_cast<double>(listener->unauthenticated.load()); },
      label);
  listener->tally = std::make_unique<LimitTally>(registry_, label);
  std::lock_guard<std::mutex> lock(mutex_);
  CHECK_LT(listeners_.size(), kPortsMax);
  listeners_.push_back(std::move(listener));
  return static_cast<int>(listeners_.size()) - 1;
}

void AcceptLoop::Serve(int number, HandOver hand_over) {
  {
    std::lock_guard<std::mutex> lock(mutex_);
    listeners_[number]->hand_over = std::move(hand_over);
  }
  eventfd_write(wake_fd_, 1);
}

void AcceptLoop::Close(int number) {
  const std::lock_guard<std::mutex> hand_over_lock(hand_over_mutex_);
  const std::lock_guard<std::mutex> lock(mutex_);
  Listener* listener = listeners_[number].get();
  for (const int fd : listener->listen_fds) CloseListener(fd);
  for (const auto& [fd, side] : listener->sides) CloseListener(fd);
  listener->listen_fds.clear();
  listener->sides.clear();
  listener->hand_over = nullptr;
}

absl::Status AcceptLoop::OpenSide(int number, int side_port, const std::string& port_flag,
                                  HandOver hand_over) {
  CHECK_GT(side_port, 0);
  Listener* listener = listeners_[number].get();
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    for (const auto& [fd, side] : listener->sides) {
      if (side.port == side_port) return absl::OkStatus();
    }
  }
  const absl::StatusOr<std::vector<int>> listen_fds =
      ListenOn(listener->about.host, side_port, port_flag);
  if (!listen_fds.ok()) return listen_fds.status();
  const std::lock_guard<std::mutex> hand_over_lock(hand_over_mutex_);
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!listener->hand_over) {
    for (const int fd : *listen_fds) close(fd);
    return absl::UnavailableError("the node stops; use another one");
  }
  for (const int fd : *listen_fds) listener->sides[fd] = {side_port, hand_over};
  eventfd_write(wake_fd_, 1);
  return absl::OkStatus();
}

void AcceptLoop::CloseSide(int number, int side_port) {
  const std::lock_guard<std::mutex> hand_over_lock(hand_over_mutex_);
  const std::lock_guard<std::mutex> lock(mutex_);
  listeners_[number]->CloseSide(side_port);
  eventfd_write(wake_fd_, 1);
}

int AcceptLoop::PortNumber(int number) const { return listeners_[number]->about.port; }

bool AcceptLoop::HasUnauthenticated(int number) const {
  return listeners_[number]->unauthenticated.load(std::memory_order_relaxed) > 0;
}

void AcceptLoop::OnCall(int number, const Origin& from) {
  const std::lock_guard<std::mutex> lock(mutex_);
  Listener* listener = listeners_[number].get();
  listener->places.OnCall(from);
  listener->Count();
}

LimitTally* AcceptLoop::TallyOf(int number) const { return listeners_[number]->tally.get(); }

std::string AcceptLoop::Trouble(consensus::Instant now) const {
  const int64_t began_ns = round_began_ns_.load();
  const consensus::Duration took = began_ns == 0
                                       ? consensus::Duration::zero()
                                       : now - consensus::Instant(consensus::Duration(began_ns));
  if (took > kRoundMax) {
    return absl::StrCat("no connections are accepted: the thread that does so has been busy for ",
                        took / std::chrono::milliseconds(1),
                        " ms; restart the node if this does not end");
  }
  const std::lock_guard<std::mutex> lock(mutex_);
  for (const auto& listener : listeners_) {
    if (!listener->failure.empty()) {
      return absl::StrCat(listener->Text(), " accepts no connections: ", listener->failure);
    }
    if (listener->full_at != consensus::Instant() && now - listener->full_at < kRefusalLasts) {
      return absl::StrCat(listener->Text(), " refuses new connections: all ",
                          listener->places.places_max(), " are taken; ", listener->about.advice);
    }
  }
  return "";
}

void AcceptLoop::Run() {
  while (!stopping_) {
    const std::vector<std::pair<Listener*, int>> ready = Await();
    const consensus::Instant now = Now();
    round_began_ns_ = now.time_since_epoch().count();
    for (const auto& [listener, listen_fd] : ready) AcceptSome(listener, listen_fd);
    size_t listeners = 0;
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      listeners = listeners_.size();
    }
    for (size_t i = 0; i < listeners; ++i) {
      Listener* listener = listeners_[i].get();
      if (now >= listener->reopen_at && !listener->failure.empty())
        Reopen(listener, listener->failure);
      SweepIfDue(listener, now);
      Report(listener, now);
    }
    round_began_ns_ = 0;
  }
}

std::vector<std::pair<AcceptLoop::Listener*, int>> AcceptLoop::Await() {
  std::vector<pollfd> fds = {{wake_fd_, POLLIN, 0}};
  std::vector<std::pair<Listener*, int>> waiting;
  int wait_ms = kWaitMs;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    const bool accepts = Now() >= no_descriptors_until_;
    for (const auto& listener : listeners_) {
      if (listener->places.ending() > 0 || !accepts) wait_ms = kWaitForEndsMs;
      if (!listener->hand_over || !accepts || listener->places.EndingIsFull()) continue;
      for (const int listen_fd : listener->listen_fds) {
        fds.push_back({listen_fd, POLLIN, 0});
        waiting.emplace_back(listener.get(), listen_fd);
      }
      for (const auto& [listen_fd, side] : listener->sides) {
        fds.push_back({listen_fd, POLLIN, 0});
        waiting.emplace_back(listener.get(), listen_fd);
      }
    }
  }
  poll(fds.data(), fds.size(), wait_ms);
  eventfd_t woken = 0;
  if (fds[0].revents != 0) eventfd_read(wake_fd_, &woken);
  std::vector<std::pair<Listener*, int>> ready;
  for (size_t i = 0; i < waiting.size(); ++i) {
    if (fds[i + 1].revents != 0) ready.push_back(waiting[i]);
  }
  return ready;
}

void AcceptLoop::AcceptSome(Listener* listener, int listen_fd) {
  const std::lock_guard<std::mutex> hand_over_lock(hand_over_mutex_);
  for (int n = 0; n < kAcceptedPerRound && MayAccept(listener, listen_fd); ++n) {
    const int error = AcceptOne(listener, listen_fd);
    if (error == EAGAIN) return;
    if (IsOfListener(error)) return OnListenerFailed(listener, listen_fd, strerror(error));
    if (IsNoDescriptors(error)) return OnNoDescriptors(listener, listen_fd);
  }
}

bool AcceptLoop::MayAccept(Listener* listener, int listen_fd) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (listener->places.EndingIsFull()) listener->places.SweepEnding(IsOpen);
  const auto& listen_fds = listener->listen_fds;
  return !listener->places.EndingIsFull() &&
         (listener->sides.count(listen_fd) != 0 ||
          std::find(listen_fds.begin(), listen_fds.end(), listen_fd) != listen_fds.end());
}

int AcceptLoop::AcceptOne(Listener* listener, int listen_fd) {
  sockaddr_storage address{};
  socklen_t size = sizeof(address);
  auto* plain = reinterpret_cast<sockaddr*>(&address);
  const int fd = accept4(listen_fd, plain, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
  if (fd < 0) return errno;
  const auto side = listener->sides.find(listen_fd);
  const bool at_side = side != listener->sides.end();
  Origin from = OriginOf(plain);
  if (at_side) from.side_port = static_cast<uint16_t>(side->second.port);
  if (Admit(listener, fd, from)) {
    listener->accepted->Increment();
    (at_side ? side->second.hand_over : listener->hand_over)(fd);
  } else {
    listener->refused->Increment();
    close(fd);
  }
  return 0;
}

bool AcceptLoop::Admit(Listener* listener, int fd, const Origin& from) {
  std::unique_lock<std::mutex> lock(mutex_);
  // Whoever had the number before is closed.
  for (const auto& other : listeners_) other->places.Remove(fd);
  if (listener->places.open() >= listener->places.places_max() / 2 &&
      Now() - listener->swept_at > kSweepShare / 8 * listener->sweep_took) {
    // Perhaps some have gone that nobody has missed.
    lock.unlock();
    Sweep(listener);
    lock.lock();
  }
  const Places::Room room = listener->places.MakeRoom(from);
  if (room.end >= 0) {
    EndConnection(room.end, listener->places.IdOf(room.end));
    listener->ended->Increment();
  }
  if (room.admitted) listener->places.Add(fd, InodeOf(fd), from);
  if (!room.admitted && room.limit == Places::Limit::kPlaces) listener->full_at = Now();
  listener->Count();
  return room.admitted;
}

// Through a descriptor of its own: the number may become another file's at any moment.
void AcceptLoop::EndConnection(int fd, uint64_t id) {
  int own = fcntl(fd, F_DUPFD_CLOEXEC, 0);
  const bool use_spare = own < 0 && IsNoDescriptors(errno);
  if (use_spare) {
    close(spare_fd_);
    own = fcntl(fd, F_DUPFD_CLOEXEC, 0);
  }
  if (own >= 0) {
    if (InodeOf(own) == id) shutdown(own, SHUT_RDWR);
    close(own);
  }
  if (use_spare) spare_fd_ = OpenSpare();
}

void AcceptLoop::OnNoDescriptors(Listener* listener, int listen_fd) {
  const std::lock_guard<std::mutex> lock(mutex_);
  no_descriptors_until_ = Now() + kPauseWithoutDescriptors;
  LOG_EVERY_N(ERROR, 1000)
      << "No descriptor is left for a new connection to " << listener->Text()
      << ". Raise the limit of the process (ulimit -n). event=descriptors-exhausted";
  for (const auto& other : listeners_) {
    if (other->places.ending() > 0) return;  // Room is being made.
  }
  for (const auto& other : listeners_) {
    const int fd = other->places.EndOldestUnauthenticated();
    if (fd < 0) continue;
    EndConnection(fd, other->places.IdOf(fd));
    other->ended->Increment();
    return;
  }
  // Refuses the first waiting connection, which would otherwise never get an answer.
  close(spare_fd_);
  const int fd = accept4(listen_fd, nullptr, nullptr, SOCK_CLOEXEC);
  if (fd >= 0) close(fd);
  spare_fd_ = OpenSpare();
  listener->refused->Increment();
  listener->full_at = Now();
}

void AcceptLoop::OnListenerFailed(Listener* listener, int listen_fd, const std::string& cause) {
  const auto side = listener->sides.find(listen_fd);
  if (side == listener->sides.end()) return Reopen(listener, cause);
  LOG(ERROR) << "The port " << side->second.port << " is opened again: " << cause
             << ". event=port-reopened";
  const std::lock_guard<std::mutex> lock(mutex_);
  listener->CloseSide(side->second.port);
}

void AcceptLoop::Reopen(Listener* listener, const std::string& cause) {
  LOG(ERROR) << listener->Text("The") << " is opened again: " << cause << ". event=port-reopened";
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (!listener->hand_over) return;
    for (const int fd : listener->listen_fds) close(fd);
    listener->listen_fds.clear();
  }
  // Looking up a name may take long, and every call of a new client needs the mutex.
  const Port& port = listener->about;
  absl::StatusOr<std::vector<int>> listen_fds = ListenOn(port.host, port.port, port.port_flag);
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!listener->hand_over) {
    for (const int fd : listen_fds.value_or(std::vector<int>())) close(fd);
    return;
  }
  listener->failure = std::string(listen_fds.status().message());
  listener->listen_fds = listen_fds.ok() ? *std::move(listen_fds) : std::vector<int>();
  listener->reopen_at = Now() + kReopenInterval;
}

void AcceptLoop::Sweep(Listener* listener) {
  const consensus::Instant began = Now();
  for (int next = 0; next >= 0;) {
    const std::lock_guard<std::mutex> lock(mutex_);
    next = listener->places.Sweep(next, kSweptAtOnce, IsOpen);
    listener->Count();
  }
  listener->swept_at = Now();
  listener->sweep_took = listener->swept_at - began;
}

void AcceptLoop::SweepIfDue(Listener* listener, consensus::Instant now) {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (listener->places.ending() > 0) listener->places.SweepEnding(IsOpen);
    listener->Count();
  }
  const consensus::Duration pause = std::max(kSweepInterval, kSweepShare * listener->sweep_took);
  if (listener->open > 0 && now - listener->swept_at >= pause) Sweep(listener);
}

void AcceptLoop::Report(Listener* listener, consensus::Instant now) {
  const std::string limited = listener->tally->TakeReport(now);
  LOG_IF(WARNING, !limited.empty())
      << "At " << listener->Text() << ", " << limited
      << ". Correct those programs, or block their addresses. event=connections-limited";
  const uint64_t ended = listener->ended->value() - listener->ended_reported;
  const uint64_t refused = listener->refused->value() - listener->refused_reported;
  if (ended + refused == 0 || now - listener->reported_at < kReportInterval) return;
  std::string greatest;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    greatest = listener->places.Greatest();
  }
  LOG(WARNING) << listener->Text("The") << " has no room for more connections: " << ended
               << " without a call were ended for new ones, " << refused
               << " new ones were refused since this was last said; of " << listener->about.places
               << " places, half of them for one address, " << greatest << "; "
               << listener->about.advice << ". event=port-full";
  listener->ended_reported += ended;
  listener->refused_reported += refused;
  listener->reported_at = now;
}

}  // namespace rasputin::server
