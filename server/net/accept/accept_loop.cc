// The loop, and the doors that it keeps; see the header.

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

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "server/net/accept/limit_tally.h"
#include "server/net/accept/listen.h"
#include "server/net/accept/places.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

constexpr size_t kPortsMax = 8;
// A flood at one port keeps the others waiting for so many at most.
constexpr int kAcceptedPerRound = 16;
constexpr size_t kSweptAtOnce = 256;  // While calls wait for the mutex.
constexpr consensus::Duration kSweepInterval = std::chrono::seconds(1);
constexpr int kSweepShare = 200;  // Of the time: one part in so many.
constexpr int kWaitMs = 1000;
constexpr int kWaitForEndsMs = 5;
constexpr consensus::Duration kPauseWithoutDescriptors = std::chrono::milliseconds(5);
constexpr consensus::Duration kReportInterval = std::chrono::seconds(10);
constexpr consensus::Duration kReopenInterval = std::chrono::seconds(1);
// Refusals are trouble for so long: probes ask every few seconds.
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

// What accept(2) reports of the listener; everything else is of one connection, and gone with it.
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

struct AcceptLoop::Door {
  struct Side {
    int port = 0;
    HandOver hand_over;
  };

  Door(const Port& port, std::vector<int> sockets)
      : about(port), listeners(std::move(sockets)), places(port.places) {}

  std::string Text(const char* article = "the") const {
    return absl::StrCat(article, " port for ", about.name, " (", about.port_flag, "=", about.port,
                        ")");
  }
  void Count() {
    open = places.open();
    strangers = places.strangers();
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
  std::atomic<uint64_t> strangers{0};
  Counter* accepted = nullptr;
  Counter* ended = nullptr;
  Counter* refused = nullptr;
  std::unique_ptr<LimitTally> tally;

  // Guarded by the loop's mutex.
  std::vector<int> listeners;  // Empty: closed, or to be opened again.
  HandOver hand_over;          // Empty: does not serve.
  Places places;
  std::string failure;           // Why it could not be opened again.
  consensus::Instant full_at{};  // When a newcomer was refused last.

  // The key is the listener. A change takes both mutexes of the loop, so either guards a reader.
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
  doors_.reserve(kPortsMax);
  thread_ = std::thread([this] {
    pthread_setname_np(pthread_self(), "accept");
    Run();
  });
}

AcceptLoop::~AcceptLoop() {
  for (size_t i = 0; i < doors_.size(); ++i) Close(static_cast<int>(i));
  stopping_ = true;
  eventfd_write(wake_fd_, 1);
  thread_.join();
  close(wake_fd_);
  close(spare_fd_);
}

absl::StatusOr<int> AcceptLoop::Open(const Port& port) {
  absl::StatusOr<std::vector<int>> listeners = ListenOn(port.host, port.port, port.port_flag);
  if (!listeners.ok()) return listeners.status();
  auto door = std::make_unique<Door>(port, *std::move(listeners));
  door->about.port = PortOf(door->listeners.front());
  const std::string label = absl::StrCat("port=\"", port.name, "\"");
  door->accepted = registry_->AddCounter("rasputin_connections_accepted_total",
                                         "Connections that were accepted.", label);
  door->ended = registry_->AddCounter(
      "rasputin_connections_ended_total",
      "Connections without a call that were ended to make room for others.", label);
  door->refused = registry_->AddCounter("rasputin_connections_refused_total",
                                        "New connections for which there was no room.", label);
  registry_->AddGauge(
      "rasputin_connections", "Open connections.",
      [door = door.get()] { return static_cast<double>(door->open.load()); }, label);
  registry_->AddGauge(
      "rasputin_connections_max", "Connections that may be open at a time.",
      [places = port.places] { return static_cast<double>(places); }, label);
  registry_->AddGauge(
      "rasputin_strangers", "Open connections on which no call has passed the access check yet.",
      [door = door.get()] { return static_cast<double>(door->strangers.load()); }, label);
  door->tally = std::make_unique<LimitTally>(registry_, label);
  std::lock_guard<std::mutex> lock(mutex_);
  CHECK_LT(doors_.size(), kPortsMax);
  doors_.push_back(std::move(door));
  return static_cast<int>(doors_.size()) - 1;
}

void AcceptLoop::Serve(int number, HandOver hand_over) {
  {
    std::lock_guard<std::mutex> lock(mutex_);
    doors_[number]->hand_over = std::move(hand_over);
  }
  eventfd_write(wake_fd_, 1);
}

void AcceptLoop::Close(int number) {
  const std::lock_guard<std::mutex> hand_over_lock(hand_over_mutex_);
  const std::lock_guard<std::mutex> lock(mutex_);
  Door* door = doors_[number].get();
  for (const int fd : door->listeners) CloseListener(fd);
  for (const auto& [fd, side] : door->sides) CloseListener(fd);
  door->listeners.clear();
  door->sides.clear();
  door->hand_over = nullptr;
}

absl::Status AcceptLoop::OpenSide(int number, int side_port, const std::string& port_flag,
                                  HandOver hand_over) {
  CHECK_GT(side_port, 0);
  Door* door = doors_[number].get();
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    for (const auto& [fd, side] : door->sides) {
      if (side.port == side_port) return absl::OkStatus();
    }
  }
  const absl::StatusOr<std::vector<int>> listeners =
      ListenOn(door->about.host, side_port, port_flag);
  if (!listeners.ok()) return listeners.status();
  const std::lock_guard<std::mutex> hand_over_lock(hand_over_mutex_);
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!door->hand_over) {
    for (const int fd : *listeners) close(fd);
    return absl::UnavailableError("the node stops; use another one");
  }
  for (const int fd : *listeners) door->sides[fd] = {side_port, hand_over};
  eventfd_write(wake_fd_, 1);
  return absl::OkStatus();
}

void AcceptLoop::CloseSide(int number, int side_port) {
  const std::lock_guard<std::mutex> hand_over_lock(hand_over_mutex_);
  const std::lock_guard<std::mutex> lock(mutex_);
  doors_[number]->CloseSide(side_port);
  eventfd_write(wake_fd_, 1);
}

int AcceptLoop::PortNumber(int number) const { return doors_[number]->about.port; }

bool AcceptLoop::HasStrangers(int number) const {
  return doors_[number]->strangers.load(std::memory_order_relaxed) > 0;
}

void AcceptLoop::OnCall(int number, const Origin& from) {
  const std::lock_guard<std::mutex> lock(mutex_);
  Door* door = doors_[number].get();
  door->places.OnCall(from);
  door->Count();
}

LimitTally* AcceptLoop::TallyOf(int number) const { return doors_[number]->tally.get(); }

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
  for (const auto& door : doors_) {
    if (!door->failure.empty()) {
      return absl::StrCat(door->Text(), " accepts no connections: ", door->failure);
    }
    if (door->full_at != consensus::Instant() && now - door->full_at < kRefusalLasts) {
      return absl::StrCat(door->Text(), " refuses new connections: all ", door->places.places_max(),
                          " are taken; ", door->about.advice);
    }
  }
  return "";
}

void AcceptLoop::Run() {
  while (!stopping_) {
    const std::vector<std::pair<Door*, int>> ready = Await();
    const consensus::Instant now = Now();
    round_began_ns_ = now.time_since_epoch().count();
    for (const auto& [door, listener] : ready) AcceptSome(door, listener);
    size_t doors = 0;
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      doors = doors_.size();
    }
    for (size_t i = 0; i < doors; ++i) {
      Door* door = doors_[i].get();
      if (now >= door->reopen_at && !door->failure.empty()) Reopen(door, door->failure);
      SweepIfDue(door, now);
      Report(door, now);
    }
    round_began_ns_ = 0;
  }
}

std::vector<std::pair<AcceptLoop::Door*, int>> AcceptLoop::Await() {
  std::vector<pollfd> fds = {{wake_fd_, POLLIN, 0}};
  std::vector<std::pair<Door*, int>> waiting;
  int wait_ms = kWaitMs;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    const bool accepts = Now() >= no_descriptors_until_;
    for (const auto& door : doors_) {
      if (door->places.ending() > 0 || !accepts) wait_ms = kWaitForEndsMs;
      if (!door->hand_over || !accepts || door->places.EndingIsFull()) continue;
      for (const int listener : door->listeners) {
        fds.push_back({listener, POLLIN, 0});
        waiting.emplace_back(door.get(), listener);
      }
      for (const auto& [listener, side] : door->sides) {
        fds.push_back({listener, POLLIN, 0});
        waiting.emplace_back(door.get(), listener);
      }
    }
  }
  poll(fds.data(), fds.size(), wait_ms);
  eventfd_t woken = 0;
  if (fds[0].revents != 0) eventfd_read(wake_fd_, &woken);
  std::vector<std::pair<Door*, int>> ready;
  for (size_t i = 0; i < waiting.size(); ++i) {
    if (fds[i + 1].revents != 0) ready.push_back(waiting[i]);
  }
  return ready;
}

void AcceptLoop::AcceptSome(Door* door, int listener) {
  const std::lock_guard<std::mutex> hand_over_lock(hand_over_mutex_);
  for (int n = 0; n < kAcceptedPerRound && MayAccept(door, listener); ++n) {
    const int error = AcceptOne(door, listener);
    if (error == EAGAIN) return;
    if (IsOfListener(error)) return OnListenerFailed(door, listener, strerror(error));
    if (IsNoDescriptors(error)) return OnNoDescriptors(door, listener);
  }
}

bool AcceptLoop::MayAccept(Door* door, int listener) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (door->places.EndingIsFull()) door->places.SweepEnding(IsOpen);
  const auto& listeners = door->listeners;
  return !door->places.EndingIsFull() &&
         (door->sides.count(listener) != 0 ||
          std::find(listeners.begin(), listeners.end(), listener) != listeners.end());
}

int AcceptLoop::AcceptOne(Door* door, int listener) {
  sockaddr_storage address{};
  socklen_t size = sizeof(address);
  auto* plain = reinterpret_cast<sockaddr*>(&address);
  const int fd = accept4(listener, plain, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
  if (fd < 0) return errno;
  const auto side = door->sides.find(listener);
  const bool at_side = side != door->sides.end();
  Origin from = OriginOf(plain);
  if (at_side) from.side_port = static_cast<uint16_t>(side->second.port);
  if (Admit(door, fd, from)) {
    door->accepted->Increment();
    (at_side ? side->second.hand_over : door->hand_over)(fd);
  } else {
    door->refused->Increment();
    close(fd);
  }
  return 0;
}

bool AcceptLoop::Admit(Door* door, int fd, const Origin& from) {
  std::unique_lock<std::mutex> lock(mutex_);
  // Whoever had the number before is closed.
  for (const auto& other : doors_) other->places.Remove(fd);
  if (door->places.open() >= door->places.places_max() / 2 &&
      Now() - door->swept_at > kSweepShare / 8 * door->sweep_took) {
    // Perhaps some have gone that nobody has missed.
    lock.unlock();
    Sweep(door);
    lock.lock();
  }
  const Places::Room room = door->places.MakeRoom(from);
  if (room.end >= 0) {
    EndConnection(room.end, door->places.IdOf(room.end));
    door->ended->Increment();
  }
  if (room.admitted) door->places.Add(fd, InodeOf(fd), from);
  if (!room.admitted && room.limit == Places::Limit::kPlaces) door->full_at = Now();
  door->Count();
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

void AcceptLoop::OnNoDescriptors(Door* door, int listener) {
  const std::lock_guard<std::mutex> lock(mutex_);
  no_descriptors_until_ = Now() + kPauseWithoutDescriptors;
  LOG_EVERY_N(ERROR, 1000)
      << "No descriptor is left for a new connection to " << door->Text()
      << ". Raise the limit of the process (ulimit -n). event=descriptors-exhausted";
  for (const auto& other : doors_) {
    if (other->places.ending() > 0) return;  // Room is being made.
  }
  for (const auto& other : doors_) {
    const int fd = other->places.EndOldestStranger();
    if (fd < 0) continue;
    EndConnection(fd, other->places.IdOf(fd));
    other->ended->Increment();
    return;
  }
  // Who waits first is told at once, instead of never.
  close(spare_fd_);
  const int fd = accept4(listener, nullptr, nullptr, SOCK_CLOEXEC);
  if (fd >= 0) close(fd);
  spare_fd_ = OpenSpare();
  door->refused->Increment();
  door->full_at = Now();
}

void AcceptLoop::OnListenerFailed(Door* door, int listener, const std::string& cause) {
  const auto side = door->sides.find(listener);
  if (side == door->sides.end()) return Reopen(door, cause);
  LOG(ERROR) << "The port " << side->second.port << " is opened again: " << cause
             << ". event=port-reopened";
  const std::lock_guard<std::mutex> lock(mutex_);
  door->CloseSide(side->second.port);
}

void AcceptLoop::Reopen(Door* door, const std::string& cause) {
  LOG(ERROR) << door->Text("The") << " is opened again: " << cause << ". event=port-reopened";
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (!door->hand_over) return;
    for (const int fd : door->listeners) close(fd);
    door->listeners.clear();
  }
  // Looking up a name may take long, and every call of a new client needs the mutex.
  const Port& port = door->about;
  absl::StatusOr<std::vector<int>> listeners = ListenOn(port.host, port.port, port.port_flag);
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!door->hand_over) {
    for (const int fd : listeners.value_or(std::vector<int>())) close(fd);
    return;
  }
  door->failure = std::string(listeners.status().message());
  door->listeners = listeners.ok() ? *std::move(listeners) : std::vector<int>();
  door->reopen_at = Now() + kReopenInterval;
}

void AcceptLoop::Sweep(Door* door) {
  const consensus::Instant began = Now();
  for (int next = 0; next >= 0;) {
    const std::lock_guard<std::mutex> lock(mutex_);
    next = door->places.Sweep(next, kSweptAtOnce, IsOpen);
    door->Count();
  }
  door->swept_at = Now();
  door->sweep_took = door->swept_at - began;
}

void AcceptLoop::SweepIfDue(Door* door, consensus::Instant now) {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (door->places.ending() > 0) door->places.SweepEnding(IsOpen);
    door->Count();
  }
  const consensus::Duration pause = std::max(kSweepInterval, kSweepShare * door->sweep_took);
  if (door->open > 0 && now - door->swept_at >= pause) Sweep(door);
}

void AcceptLoop::Report(Door* door, consensus::Instant now) {
  const std::string limited = door->tally->TakeReport(now);
  LOG_IF(WARNING, !limited.empty())
      << "At " << door->Text() << ", " << limited
      << ". Correct those programs, or block their addresses."
      << (absl::StrContains(limited, "to free memory")
              ? " If they are many sound clients, raise --client-memory-bytes."
              : "")
      << " event=connections-limited";
  const uint64_t ended = door->ended->value() - door->ended_reported;
  const uint64_t refused = door->refused->value() - door->refused_reported;
  if (ended + refused == 0 || now - door->reported_at < kReportInterval) return;
  std::string greatest;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    greatest = door->places.Greatest();
  }
  LOG(WARNING) << door->Text("The") << " has no room for more connections: " << ended
               << " without a call were ended for new ones, " << refused
               << " new ones were refused since this was last said; of " << door->about.places
               << " places, half of them for one address, " << greatest << "; "
               << door->about.advice << ". event=port-full";
  door->ended_reported += ended;
  door->refused_reported += refused;
  door->reported_at = now;
}

}  // namespace rasputin::server
