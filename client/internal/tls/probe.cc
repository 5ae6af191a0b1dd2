// See probe.h.

#include "client/internal/tls/probe.h"

#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/route/host_port.h"

namespace rasputin::client {
namespace {

using Clock = std::chrono::steady_clock;

constexpr auto kPatience = std::chrono::seconds(2);
constexpr int kStopPollMs = 10;
// A client of HTTP/2 begins with this text and a SETTINGS frame, and a server with such a frame.
constexpr char kPrefaceBytes[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0";
constexpr absl::string_view kPreface(kPrefaceBytes, sizeof(kPrefaceBytes) - 1);
constexpr size_t kFrameTypeOffset = 3;
constexpr char kSettingsType = 4;
constexpr char kHandshakeRecord = 0x16;

class Conversation {
 public:
  Conversation(const addrinfo& to, const std::atomic<bool>& stop)
      : stop_(stop), socket_(socket(to.ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)) {
    int error = 0;
    socklen_t size = sizeof(error);
    connected_ = (connect(socket_, to.ai_addr, to.ai_addrlen) == 0 || errno == EINPROGRESS) &&
                 Await(POLLOUT) && getsockopt(socket_, SOL_SOCKET, SO_ERROR, &error, &size) == 0 &&
                 error == 0;
  }
  ~Conversation() {
    if (socket_ >= 0) close(socket_);
  }

  // Sends and clears `output`, and returns the next bytes. They are empty if the server has closed
  // the connection. There is no value if it was not reached, or has not answered in time.
  std::optional<std::string> Exchange(std::string* output) {
    if (!connected_) return std::nullopt;
    while (!output->empty() && Await(POLLOUT)) {
      const ssize_t sent = send(socket_, output->data(), output->size(), MSG_NOSIGNAL);
      // After a failure, the server's alert can still be read.
      output->erase(0, sent > 0 ? static_cast<size_t>(sent) : output->size());
    }
    if (!Await(POLLIN)) return std::nullopt;
    char input[4096];
    const ssize_t size = recv(socket_, input, sizeof(input), 0);
    return std::string(input, size > 0 ? static_cast<size_t>(size) : 0);
  }

 private:
  bool Await(int16_t event) const {
    pollfd wanted = {socket_, event, 0};
    while (!stop_ && Clock::now() < until_) {
      if (poll(&wanted, 1, kStopPollMs) == 1) return true;
    }
    return false;
  }

  const std::atomic<bool>& stop_;
  const int socket_;
  const Clock::time_point until_ = Clock::now() + kPatience;
  bool connected_ = false;
};

// Tries one address of a host. In each method, no value means that nothing was learnt.
struct Trial {
  std::optional<bool> TakesPlaintext() const {
    Conversation conversation(to, stop);
    std::string output(kPreface);
    std::string answer;
    while (answer.size() <= kFrameTypeOffset) {
      const std::optional<std::string> input = conversation.Exchange(&output);
      if (!input.has_value()) return std::nullopt;
      if (input->empty()) return false;
      answer += *input;
    }
    return answer[0] == 0 && answer[kFrameTypeOffset] == kSettingsType;
  }

  // In TLS 1.3 a server refuses the client's certificate after the handshake. So only its first
  // data shows that all is well. UNAVAILABLE says that the answer was no handshake at all.
  std::optional<absl::Status> TryTls() const {
    Conversation conversation(to, stop);
    std::string output;
    TlsSession session(&context, host, &output);
    session.Send(kPreface);
    absl::Status status;
    std::optional<char> first_byte;
    for (std::string plain; status.ok();) {
      const std::string input = conversation.Exchange(&output).value_or("");
      if (input.empty()) return std::nullopt;
      if (!first_byte.has_value()) first_byte = input[0];
      status = session.Receive(input, &plain);
      if (!plain.empty()) return absl::OkStatus();
    }
    if (absl::IsUnavailable(status) && first_byte == kHandshakeRecord) return std::nullopt;
    return status;
  }

  // Returns why the server and the credentials do not fit, or "" if they do.
  std::optional<std::string> FindMisfit() const {
    if (context.credentials().uses_tls()) {
      const std::optional<absl::Status> tls = TryTls();
      if (!tls.has_value()) return std::nullopt;
      if (!absl::IsUnavailable(*tls)) return std::string(tls->message());
      if (!TakesPlaintext().value_or(false)) return std::nullopt;
      const std::string& secret_file = context.credentials().secret_file;
      if (!secret_file.empty()) {
        return absl::StrCat("speaks plaintext, not TLS; start the node with the secret in ",
                            secret_file, ", or call it with an empty --secret-file=");
      }
      return "speaks plaintext, not TLS; start the node with --secret-file or --certs-dir, or call "
             "it without --certs-dir and RASPUTIN_CERTS_DIR";
    }
    const std::optional<bool> plaintext = TakesPlaintext();
    if (plaintext.value_or(false)) return "";
    // A node that is full or stops closes connections too, so plaintext has to fail twice.
    if (!plaintext.has_value() || !absl::IsUnauthenticated(TryTls().value_or(absl::OkStatus())) ||
        TakesPlaintext().value_or(true)) {
      return std::nullopt;
    }
    return "takes only TLS; name a credential from `rasputin credential create` with --certs-dir "
           "and --token-file, or the cluster's secret with --secret-file; on a node of the Debian "
           "package, use sudo";
  }

  const addrinfo& to;
  const std::string& host;
  const TlsClientContext& context;
  const std::atomic<bool>& stop;
};

}  // namespace

absl::Status Probe(const std::string& address, const TlsClientContext& context,
                   const std::atomic<bool>& stop) {
  const std::optional<api::HostPort> where = api::SplitHostPort(address);
  addrinfo wanted = {};
  wanted.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (stop || !where.has_value() ||
      getaddrinfo(where->host.c_str(), std::to_string(where->port).c_str(), &wanted, &found) != 0) {
    return absl::OkStatus();
  }
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owner(found, freeaddrinfo);
  absl::Status status;
  for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
    const std::optional<std::string> misfit = Trial{*one, where->host, context, stop}.FindMisfit();
    if (!misfit.has_value()) continue;
    if (misfit->empty()) return absl::OkStatus();
    status.Update(absl::UnauthenticatedError(absl::StrCat(address, " ", *misfit)));
  }
  return status;
}

}  // namespace rasputin::client
