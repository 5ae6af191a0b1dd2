// See free_port.h. A reservation is a socket of UDP at the same port, which servers do not use.

#include "tests/harness/cluster/free_port.h"

#include <arpa/inet.h>
#include <glog/logging.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

namespace rasputin::process {
namespace {

constexpr int kFirstPort = 12000;
constexpr int kPorts = 6000;

// Returns a socket that is bound to the port, or -1.
int BindPort(int type, int port) {
  const int fd = socket(AF_INET, type | SOCK_CLOEXEC, 0);
  PCHECK(fd >= 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  address.sin_port = htons(static_cast<uint16_t>(port));
  if (bind(fd, reinterpret_cast<sockaddr*>(&address), sizeof(address)) == 0) return fd;
  close(fd);
  return -1;
}

}  // namespace

int FreePort() {
  for (int i = 0; i < kPorts; ++i) {
    const int port = kFirstPort + (getpid() % kPorts * 61 + i) % kPorts;
    const int reservation = BindPort(SOCK_DGRAM, port);
    if (reservation < 0) continue;
    const int trial = BindPort(SOCK_STREAM, port);
    close(trial >= 0 ? trial : reservation);
    if (trial >= 0) return port;
  }
  LOG(FATAL) << "all " << kPorts << " ports from " << kFirstPort << " are in use";
}

}  // namespace rasputin::process
