// Names the limits for which a port ends a connection or slows it down.
//
// server/README.md gives their values.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_CONNECTION_LIMIT_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_CONNECTION_LIMIT_H_

#include <cstddef>
#include <cstdint>
#include <iterator>

namespace rasputin::server {

enum class ConnectionLimit : uint8_t {
  kSilence,
  kProtocol,
  kUnexpectedTls,
  kPings,
  kFrames,
  kHeaders,
  kResets,
  kRefusedCalls,
  kUnread,
  kUnauthenticatedBytes,
  kUnauthenticatedMemory,
  kWastedCalls,
  kAge,
};

struct ConnectionLimitText {
  const char* name;  // It labels the metric, and the client finds it in the GOAWAY frame.
  const char* log;   // It continues "3 connections". If it is empty, nothing is logged.
};

// The entries are in the order of the enum. gRPC's clients know the name too_many_pings.
inline constexpr ConnectionLimitText kConnectionLimitTexts[] = {
    {"silence", "were ended because they did not begin HTTP/2 in time"},
    {"bad_protocol", "were ended because they broke the rules of HTTP/2"},
    {"unexpected_tls",
     "were ended because they began TLS, for which this node needs --secret-file or --certs-dir"},
    {"too_many_pings", "were ended because they sent more than ten pings a second"},
    {"too_many_frames", "were ended because they sent many frames that serve no call"},
    {"headers_too_large", "were ended because their headers were far too large"},
    {"too_many_resets", "were ended because they cancelled calls as fast as they began them"},
    {"too_many_refusals", "were ended because all of their many calls were refused"},
    {"answers_unread", "were ended because they sent but did not read"},
    {"stranger_bytes", "were ended because they sent much without an admitted call"},
    {"stranger_memory",
     "without an admitted call were ended to free memory, so raise --client-memory-bytes if many "
     "sound clients connect"},
    {"wasted_calls", "were slowed down because most of their calls are cancelled or refused"},
    {"max_age", ""},
};
static_assert(std::size(kConnectionLimitTexts) == static_cast<size_t>(ConnectionLimit::kAge) + 1);

inline const char* NameOf(ConnectionLimit limit) {
  return kConnectionLimitTexts[static_cast<size_t>(limit)].name;
}

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_CONNECTION_LIMIT_H_
