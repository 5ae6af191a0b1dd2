// Limits the connections of one port, and chooses which one ends when a new one finds no place.
//
// An *unauthenticated connection* has had no admitted call. When all places are taken, the oldest
// such connection ends, or else the new one. One address has at most half of all places, and beyond
// that the same rule holds among its own connections. So idle connections keep nobody out, and one
// that is used never ends for another one's sake. The class knows connections by their descriptors
// and closes nothing. It is not thread-safe.

#ifndef RASPUTIN_SERVER_NET_ACCEPT_PLACES_H_
#define RASPUTIN_SERVER_NET_ACCEPT_PLACES_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <tuple>

struct sockaddr;

namespace rasputin::server {

// Where a connection comes from. IPv4 addresses in their mapped form (::ffff:a.b.c.d).
struct Origin {
  std::array<uint8_t, 16> address{};
  uint16_t port = 0;
  // A client may use one port for connections to several of ours. This tells them apart, and is 0
  // for the main one; see AcceptLoop::OpenSide.
  uint16_t side_port = 0;

  bool operator<(const Origin& other) const {
    return std::tie(address, port, side_port) <
           std::tie(other.address, other.port, other.side_port);
  }
  bool operator==(const Origin& other) const {
    return address == other.address && port == other.port && side_port == other.side_port;
  }
};

// All zeros: it is neither IPv4 nor IPv6.
Origin OriginOf(const sockaddr* address);
// The address alone.
std::string ToString(const Origin& origin);

class Places {
 public:
  // Connections that were ended may be this many at a time until they are closed; they have places
  // besides.
  static uint64_t EndingMax(uint64_t places);

  // Why somebody has to go.
  enum class Limit { kNone, kPlaces, kAddress };
  struct Room {
    bool admitted = false;  // The new connection may stay.
    int end = -1;           // This one must be ended for it; the caller does that.
    Limit limit = Limit::kNone;
  };

  explicit Places(uint64_t places_max);

  // Not while EndingIsFull.
  Room MakeRoom(const Origin& from);
  // So many were ended and are not closed yet that nobody should be admitted for a moment.
  bool EndingIsFull() const { return ending_.size() >= EndingMax(places_max_); }
  // `id` tells the connection from a later one with the same descriptor.
  void Add(int fd, uint64_t id, const Origin& from);
  // The connection is closed. Nothing happens if it is not known.
  void Remove(int fd);
  // Returns the oldest unauthenticated connection, which then counts as ended, or -1.
  int EndOldestUnauthenticated();
  // Notes that a call from there was admitted, which authenticates the connection.
  void OnCall(const Origin& from);
  // Forgets the connections that are closed among `count` from descriptor `fd` on; returns where to
  // go on, -1 at the end.
  int Sweep(int fd, size_t count, const std::function<bool(int fd, uint64_t id)>& is_open);
  // The same among those that were ended.
  void SweepEnding(const std::function<bool(int fd, uint64_t id)>& is_open);

  uint64_t IdOf(int fd) const;  // 0: not known.
  uint64_t places_max() const { return places_max_; }
  size_t open() const { return connections_.size(); }
  size_t unauthenticated() const { return unauthenticated_.size(); }
  size_t ending() const { return ending_.size(); }
  // Names the address with the most connections, like "10.0.0.7 has 812", or says that there are
  // none.
  std::string Greatest() const;

 private:
  // An IPv6 address counts by its network, because its owner has 2^64 addresses.
  using Network = std::array<uint8_t, 16>;
  struct Connection {
    uint64_t id = 0;
    Origin from;
    uint64_t age = 0;  // Grows from one to the next.
    bool unauthenticated = true;
    bool ending = false;
  };
  struct Neighbours {
    size_t count = 0;
    std::map<uint64_t, int> unauthenticated;
  };

  static Network NetworkOf(const Origin& from);
  void NoUnauthenticated(Connection* connection);
  void End(int fd);

  const uint64_t places_max_;
  uint64_t last_age_ = 0;
  std::map<int, Connection> connections_;
  std::map<Origin, int> by_origin_;
  std::map<uint64_t, int> unauthenticated_;  // By age.
  std::map<Network, Neighbours> networks_;
  std::map<int, uint64_t> ending_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_ACCEPT_PLACES_H_
