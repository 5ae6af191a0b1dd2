// The command `console`, which serves a node's console on this machine's loopback.
//
// It reads through gRPC with the user's credentials, so it shows the keys that the HTTP port of a
// node with TLS hides. It runs until a signal comes.

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstdint>
#include <cstring>
#include <string>
#include <thread>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "api/console/console.h"
#include "api/console/console_secret.h"
#include "api/console/http/http_server.h"
#include "client/admin.h"
#include "client/cli/commands/commands.h"
#include "client/cli/commands/monitoring/console_calls.h"
#include "client/cli/commands/monitoring/console_gate.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/interrupt.h"

namespace rasputin::client {
namespace {

constexpr std::chrono::milliseconds kConsoleSignalPeriod(100);
constexpr size_t kConsoleConnectionsMax = 256;

struct LoopbackSocket {
  int fd = -1;
  int port = 0;
};

// With port 0, the system chooses one.
absl::StatusOr<LoopbackSocket> ListenOnLoopback(uint16_t port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  address.sin_port = htons(port);
  auto* generic = reinterpret_cast<sockaddr*>(&address);
  socklen_t size = sizeof(address);
  const int on = 1;
  const int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) == 0 &&
      bind(fd, generic, size) == 0 && listen(fd, SOMAXCONN) == 0 &&
      getsockname(fd, generic, &size) == 0) {
    return LoopbackSocket{fd, ntohs(address.sin_port)};
  }
  const std::string cause = strerror(errno);
  if (fd >= 0) close(fd);
  return absl::UnavailableError(absl::StrCat("cannot listen on 127.0.0.1:", port, ": ", cause,
                                             "; give another --port, or none for a free one"));
}

// The call needs no quorum, so the console also starts during an outage.
int CheckConsoleAccess(const Context& context, Admin* admin) {
  const absl::Status status = admin->ListProblems().status();
  if (status.ok()) return kDone;
  if (absl::IsPermissionDenied(status)) {
    context.Note(
        "the console needs the right `inspect`; an administrator can add it to one of your roles "
        "with `rasputin role update ROLE --allow inspect`");
    return kRefused;
  }
  return context.Fail(status, false);
}

}  // namespace

int ServeConsole(const Context& context) {
  const absl::StatusOr<uint64_t> port = context.line.Number("port", 0, 65535);
  if (!port.ok()) return context.FailUsage(port.status());
  const absl::StatusOr<std::string> secret = api::NewConsoleSecret();
  if (!secret.ok()) return context.FailUsage(secret.status());
  Admin admin(context.options);
  if (const int code = CheckConsoleAccess(context, &admin); code != kDone) return code;
  const absl::StatusOr<LoopbackSocket> listener = ListenOnLoopback(static_cast<uint16_t>(*port));
  if (!listener.ok()) return context.FailUsage(listener.status());

  ConsoleCalls calls(admin, context.options);
  api::Console::Options shown;
  shown.secret = *secret;
  api::Console console(shown, [&calls](const auto& path, auto request, auto done) {
    calls.Start(path, std::move(request), std::move(done));
  });
  api::HttpServer::Options options;
  options.connections_max = kConsoleConnectionsMax;
  options.other_pages = BehindSecret(*secret, [&console](const auto& request, const auto& reply) {
    console.Handle(request, reply);
  });
  const Interrupt interrupt;
  const auto http = api::HttpServer::Start({listener->fd}, std::move(options));
  if (!http.ok()) return context.FailUsage(http.status());

  const std::string url = absl::StrCat("http://127.0.0.1:", listener->port, "/", *secret, "/");
  context.Write(Json{{"url", url}}, url + "\n");
  context.Note("open this address in a browser, and keep it secret; Ctrl-C ends the console");
  while (Interrupt::signal() == 0) std::this_thread::sleep_for(kConsoleSignalPeriod);
  return kDone;
}

}  // namespace rasputin::client
