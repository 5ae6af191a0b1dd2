// See the header.

#include "server/net/accept/places.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace rasputin::server {
namespace {

constexpr std::array<uint8_t, 12> kMappedPrefix = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};
constexpr size_t kNetworkBytes = 8;

bool IsMapped(const Origin& origin) {
  return std::equal(kMappedPrefix.begin(), kMappedPrefix.end(), origin.address.begin());
}

Origin Mapped(const void* four_bytes, uint16_t port) {
  Origin origin;
  std::copy(kMappedPrefix.begin(), kMappedPrefix.end(), origin.address.begin());
  memcpy(&origin.address[kMappedPrefix.size()], four_bytes, 4);
  origin.port = port;
  return origin;
}

}  // namespace

Origin OriginOf(const sockaddr* address) {
  Origin origin;
  if (address->sa_family == AF_INET) {
    const auto* four = reinterpret_cast<const sockaddr_in*>(address);
    return Mapped(&four->sin_addr, ntohs(four->sin_port));
  }
  if (address->sa_family != AF_INET6) return origin;
  const auto* six = reinterpret_cast<const sockaddr_in6*>(address);
  memcpy(origin.address.data(), &six->sin6_addr, origin.address.size());
  origin.port = ntohs(six->sin6_port);
  return origin;
}

std::string ToString(const Origin& origin) {
  char text[INET6_ADDRSTRLEN] = {};
  if (IsMapped(origin)) {
    inet_ntop(AF_INET, &origin.address[kMappedPrefix.size()], text, sizeof(text));
  } else {
    inet_ntop(AF_INET6, origin.address.data(), text, sizeof(text));
  }
  return text;
}

uint64_t Places::EndingMax(uint64_t places) { return std::clamp<uint64_t>(places / 16, 4, 256); }

Places::Places(uint64_t places_max) : places_max_(std::max<uint64_t>(places_max, 1)) {}

Places::Network Places::NetworkOf(const Origin& from) {
  Network network = from.address;
  if (!IsMapped(from)) std::fill(network.begin() + kNetworkBytes, network.end(), uint8_t{0});
  return network;
}

Places::Room Places::MakeRoom(const Origin& from) {
  Room room;
  const auto network = networks_.find(NetworkOf(from));
  const uint64_t live = connections_.size() - ending_.size();
  const std::map<uint64_t, int>* unauthenticated = nullptr;
  if (network != networks_.end() &&
      network->second.count >= std::max<uint64_t>(1, places_max_ / 2)) {
    room.limit = Limit::kAddress;
    unauthenticated = &network->second.unauthenticated;
  } else if (live >= places_max_) {
    room.limit = Limit::kPlaces;
    unauthenticated = &unauthenticated_;
  }
  if (room.limit == Limit::kNone) {
    room.admitted = true;
  } else if (!unauthenticated->empty()) {
    room.admitted = true;
    room.end = unauthenticated->begin()->second;
    End(room.end);
  }
  return room;
}

void Places::Add(int fd, uint64_t id, const Origin& from) {
  Remove(fd);
  Connection connection;
  connection.id = id;
  connection.from = from;
  connection.age = ++last_age_;
  connections_.emplace(fd, connection);
  by_origin_[from] = fd;
  unauthenticated_.emplace(connection.age, fd);
  Neighbours& neighbours = networks_[NetworkOf(from)];
  ++neighbours.count;
  neighbours.unauthenticated.emplace(connection.age, fd);
}

void Places::NoUnauthenticated(Connection* connection) {
  if (!connection->unauthenticated) return;
  connection->unauthenticated = false;
  unauthenticated_.erase(connection->age);
  networks_[NetworkOf(connection->from)].unauthenticated.erase(connection->age);
}

// From here on it counts among nobody's connections, only among those that end.
void Places::End(int fd) {
  Connection& connection = connections_.at(fd);
  NoUnauthenticated(&connection);
  connection.ending = true;
  ending_.emplace(fd, connection.id);
  const auto network = networks_.find(NetworkOf(connection.from));
  if (--network->second.count == 0) networks_.erase(network);
}

void Places::Remove(int fd) {
  const auto found = connections_.find(fd);
  if (found == connections_.end()) return;
  if (!found->second.ending) End(fd);
  ending_.erase(fd);
  const auto origin = by_origin_.find(found->second.from);
  if (origin != by_origin_.end() && origin->second == fd) by_origin_.erase(origin);
  connections_.erase(found);
}

int Places::EndOldestUnauthenticated() {
  if (unauthenticated_.empty()) return -1;
  const int fd = unauthenticated_.begin()->second;
  End(fd);
  return fd;
}

void Places::OnCall(const Origin& from) {
  const auto found = by_origin_.find(from);
  if (found != by_origin_.end()) NoUnauthenticated(&connections_.at(found->second));
}

int Places::Sweep(int fd, size_t count, const std::function<bool(int fd, uint64_t id)>& is_open) {
  auto it = connections_.lower_bound(fd);
  for (; it != connections_.end() && count > 0; --count) {
    const int looked_at = it->first;
    const bool open = is_open(looked_at, it->second.id);
    ++it;
    if (!open) Remove(looked_at);
  }
  return it == connections_.end() ? -1 : it->first;
}

void Places::SweepEnding(const std::function<bool(int fd, uint64_t id)>& is_open) {
  for (auto it = ending_.begin(); it != ending_.end();) {
    const auto [fd, id] = *it;
    ++it;
    if (!is_open(fd, id)) Remove(fd);
  }
}

uint64_t Places::IdOf(int fd) const {
  const auto found = connections_.find(fd);
  return found == connections_.end() ? 0 : found->second.id;
}

std::string Places::Greatest() const {
  const auto greatest = std::max_element(
      networks_.begin(), networks_.end(),
      [](const auto& a, const auto& b) { return a.second.count < b.second.count; });
  if (greatest == networks_.end()) return "none is taken now";
  Origin origin;
  origin.address = greatest->first;
  return absl::StrCat(ToString(origin), " has ", greatest->second.count);
}

}  // namespace rasputin::server
