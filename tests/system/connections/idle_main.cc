// idle_clients PORT COUNT SOURCE: opens COUNT connections from the loopback address SOURCE to a
// client port, greets as HTTP/2 clients do, and never calls. Prints "open N" when it has done so;
// when its standard input ends, it prints "ended N", those that the server has ended, and exits.

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <iostream>
#include <string>
#include <vector>

namespace {

// The client's preface, and a frame of no settings (RFC 9113, 3.4).
constexpr char kGreeting[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0";

sockaddr_in At(const char* host, int port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<uint16_t>(port));
  inet_pton(AF_INET, host, &address.sin_addr);
  return address;
}

// -1: it was refused.
int Connect(const char* source, int port) {
  const int fd = socket(AF_INET, SOCK_STREAM, 0);
  if (fd < 0) return -1;
  const timeval patience{20, 0};
  setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof(patience));
  // The port is chosen when it connects: there are enough for each address of the other side.
  const int late = 1;
  setsockopt(fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &late, sizeof(late));
  const sockaddr_in from = At(source, 0);
  const sockaddr_in to = At("127.0.0.1", port);
  if (bind(fd, reinterpret_cast<const sockaddr*>(&from), sizeof(from)) == 0 &&
      connect(fd, reinterpret_cast<const sockaddr*>(&to), sizeof(to)) == 0 &&
      send(fd, kGreeting, sizeof(kGreeting) - 1, MSG_NOSIGNAL) > 0) {
    return fd;
  }
  close(fd);
  return -1;
}

// Reads what the server has said; true: it has ended the connection.
bool HasEnded(int fd) {
  char buffer[512];
  ssize_t n = 0;
  do {
    n = recv(fd, buffer, sizeof(buffer), MSG_DONTWAIT);
  } while (n > 0);
  return n == 0 || (errno != EAGAIN && errno != EWOULDBLOCK);
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 4) return 2;
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  rlimit limit{};
  getrlimit(RLIMIT_NOFILE, &limit);
  limit.rlim_cur = limit.rlim_max;
  setrlimit(RLIMIT_NOFILE, &limit);
  std::vector<int> connections;
  for (int n = atoi(argv[2]); n > 0; --n) {
    const int fd = Connect(argv[3], atoi(argv[1]));
    if (fd >= 0) connections.push_back(fd);
  }
  std::cout << "open " << connections.size() << std::endl;
  std::string line;
  while (std::getline(std::cin, line)) {
  }
  size_t ended = 0;
  for (const int fd : connections) ended += HasEnded(fd) ? 1 : 0;
  std::cout << "ended " << ended << std::endl;
  return 0;
}
