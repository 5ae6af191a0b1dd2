// Claims about the status server, over real loopback sockets.

#include "api/console/http/http_server.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace rasputin::api {
namespace {

using ::testing::AllOf;
using ::testing::ContainsRegex;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::StartsWith;

sockaddr_in Loopback(int port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<uint16_t>(port));
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  return address;
}

class HttpServerTest : public ::testing::Test {
 protected:
  void SetUp() override { Start({}); }

  void Start(HttpServer::Options options) {
    options.pages["/healthz"] = [] { return HttpResponse{200, "text/plain", "ok\n"}; };
    options.pages["/readyz"] = [] { return HttpResponse{503, "text/plain", "not initialised\n"}; };
    server_ = *HttpServer::Start({Listen()}, std::move(options));
  }

  // Returns a socket that listens on a free port, to which Connect then leads.
  int Listen() {
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    const int buffer_bytes = 64 << 10;  // A long answer must not fit into the kernel's buffers.
    setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &buffer_bytes, sizeof(buffer_bytes));
    sockaddr_in address = Loopback(0);
    socklen_t size = sizeof(address);
    EXPECT_EQ(bind(fd, reinterpret_cast<sockaddr*>(&address), size), 0);
    EXPECT_EQ(listen(fd, SOMAXCONN), 0);
    EXPECT_EQ(getsockname(fd, reinterpret_cast<sockaddr*>(&address), &size), 0);
    port_ = ntohs(address.sin_port);
    return fd;
  }

  // Starts a server whose other pages wait until the test replies.
  void StartWithLatePages(HttpServer::Options options = {}) {
    options.other_pages = [this](const HttpRequest& request, const HttpReply& reply) {
      const std::lock_guard<std::mutex> lock(mutex_);
      asked_.emplace_back(request, reply);
      changed_.notify_all();
    };
    Start(std::move(options));
  }

  std::pair<HttpRequest, HttpReply> AwaitRequest(size_t index) {
    std::unique_lock<std::mutex> lock(mutex_);
    changed_.wait(lock, [&] { return asked_.size() > index; });
    return asked_[index];
  }

  int Connect() {
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    sockaddr_in address = Loopback(port_);
    EXPECT_EQ(connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof(address)), 0);
    return fd;
  }

  int Send(const std::string& request) {
    const int fd = Connect();
    EXPECT_EQ(send(fd, request.data(), request.size(), MSG_NOSIGNAL),
              static_cast<ssize_t>(request.size()));
    return fd;
  }

  static std::string Receive(int fd) {
    std::string answer;
    char buffer[1024];
    for (ssize_t n; (n = recv(fd, buffer, sizeof(buffer), 0)) > 0;) answer.append(buffer, n);
    close(fd);
    return answer;
  }

  std::string Exchange(const std::string& request) { return Receive(Send(request)); }

  std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<std::pair<HttpRequest, HttpReply>> asked_;
  int port_ = 0;
  std::unique_ptr<HttpServer> server_;
};

TEST_F(HttpServerTest, ServesAPageWithItsCode) {
  const std::string answer = Exchange("GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n");
  EXPECT_THAT(answer, StartsWith("HTTP/1.1 200 OK\r\n"));
  EXPECT_THAT(answer, EndsWith("\r\n\r\nok\n"));
  EXPECT_THAT(Exchange("GET /readyz?verbose HTTP/1.0\r\n\r\n"), StartsWith("HTTP/1.1 503 "));
}

TEST_F(HttpServerTest, HeadHasNoBody) {
  EXPECT_THAT(Exchange("HEAD /healthz HTTP/1.0\r\n\r\n"), EndsWith("\r\n\r\n"));
}

TEST_F(HttpServerTest, RefusesWhatItDoesNotKnow) {
  EXPECT_THAT(Exchange("GET /secret HTTP/1.0\r\n\r\n"), StartsWith("HTTP/1.1 404 "));
  EXPECT_THAT(Exchange("POST /healthz HTTP/1.0\r\n\r\n"), StartsWith("HTTP/1.1 405 "));
  EXPECT_THAT(Exchange("\x01\x02garbage\r\n\r\n"), StartsWith("HTTP/1.1 400 "));
}

// RFC 9110, 6.6.1 and 5.6.7.
TEST_F(HttpServerTest, EachAnswerHasTheDate) {
  for (const char* request : {"GET /healthz HTTP/1.0\r\n\r\n", "PUT /healthz HTTP/1.1\r\n\r\n"}) {
    const absl::Time before = absl::FromUnixSeconds(absl::ToUnixSeconds(absl::Now()));
    const std::string answer = Exchange(request);
    ASSERT_THAT(answer,
                ContainsRegex("\r\nDate: \\w{3}, [0-9]{2} \\w{3} [0-9]{4} [0-9:]{8} GMT\r\n"));
    absl::Time date;
    ASSERT_TRUE(absl::ParseTime("Date: %a, %d %b %Y %H:%M:%S",
                                answer.substr(answer.find("Date"), 31), &date, nullptr));
    EXPECT_GE(date, before);
    EXPECT_LE(date, absl::Now());
  }
}

// RFC 9110, 15.5.6.
TEST_F(HttpServerTest, ARefusedMethodIsToldTheAllowedOnes) {
  EXPECT_THAT(Exchange("DELETE /healthz HTTP/1.0\r\n\r\n"), HasSubstr("\r\nAllow: GET, HEAD\r\n"));
}

// RFC 9112, 9.6. The body is larger than the kernel's buffers.
TEST_F(HttpServerTest, ARefusedClientCanFinishSendingAndReadTheAnswer) {
  EXPECT_THAT(
      Exchange("POST / HTTP/1.0\r\nContent-Length: 16777216\r\n\r\n" + std::string(16 << 20, 'x')),
      AllOf(StartsWith("HTTP/1.1 405 "), EndsWith("Use GET or HEAD.\n")));
}

TEST_F(HttpServerTest, RefusedClientsThatStayMakeRoomForAProbe) {
  std::vector<int> refused;
  for (int i = 0; i < 100; ++i) {
    refused.push_back(Send("POST / HTTP/1.0\r\n\r\n"));
    char byte = 0;
    ASSERT_EQ(recv(refused.back(), &byte, 1, 0), 1);
  }
  EXPECT_THAT(Exchange("GET /healthz HTTP/1.0\r\n\r\n"), HasSubstr("200 OK"));
  for (const int fd : refused) close(fd);
}

TEST_F(HttpServerTest, IdleConnectionsBeyondTheLimitDoNotEndTheServer) {
  std::vector<int> idle;
  for (int i = 0; i < 63; ++i) idle.push_back(Connect());
  EXPECT_THAT(Exchange("GET /healthz HTTP/1.0\r\n\r\n"), HasSubstr("200 OK"));
  for (const int fd : idle) close(fd);
}

TEST_F(HttpServerTest, AProbeIsAnsweredHoweverManyConnectionsAreIdle) {
  std::vector<int> idle;
  for (int i = 0; i < 200; ++i) idle.push_back(Connect());
  EXPECT_THAT(Exchange("GET /healthz HTTP/1.0\r\n\r\n"), HasSubstr("200 OK"));
  char byte = 0;
  EXPECT_EQ(recv(idle.front(), &byte, 1, 0), 0) << "the oldest made room";
  EXPECT_EQ(recv(idle.back(), &byte, 1, MSG_DONTWAIT), -1) << "the newest was not touched";
  for (const int fd : idle) close(fd);
}

TEST_F(HttpServerTest, AnswersOnEachSocketThatItIsGiven) {
  const int first = Listen();
  const int to_first = Send("GET / HTTP/1.0\r\n\r\n");
  const auto server = HttpServer::Start({first, Listen()}, {});
  EXPECT_THAT(Receive(to_first), StartsWith("HTTP/1.1 404 "));
  EXPECT_THAT(Exchange("GET / HTTP/1.0\r\n\r\n"), StartsWith("HTTP/1.1 404 "));
}

TEST_F(HttpServerTest, TakesAllTheCookiesThatABrowserSends) {
  EXPECT_THAT(
      Exchange("GET /healthz HTTP/1.0\r\nCookie: " + std::string(256 << 10, 'c') + "\r\n\r\n"),
      StartsWith("HTTP/1.1 200 "));
}

TEST_F(HttpServerTest, ASpareConnectionIsClosedWithoutAnAnswer) {
  HttpServer::Options options;
  options.request_time_max = std::chrono::milliseconds(1);
  Start(options);
  EXPECT_EQ(Receive(Connect()), "") << "a browser would take an error for its next page";
}

TEST_F(HttpServerTest, AnotherThreadAnswersLaterWithHeadersAndALongBody) {
  StartWithLatePages();
  const int fd = Send("GET /late?a=1 HTTP/1.1\r\nHost: node1:80\r\n\r\n");
  shutdown(fd, SHUT_WR);
  const auto [request, reply] = AwaitRequest(0);
  EXPECT_EQ(request.path + " " + request.query, "/late a=1");
  EXPECT_THAT(Exchange("GET /healthz HTTP/1.0\r\n\r\n"), HasSubstr("200 OK"));

  std::string body;
  for (int i = 0; body.size() < (8 << 20); ++i) body += std::to_string(i);
  ReplyWith(reply, HttpResponse{200, "text/plain", body, {{"Own", "header"}}});
  ReplyWith(reply, HttpResponse{404, "text/plain", "a second reply is dropped"});
  const std::string answer = Receive(fd);
  const size_t head_bytes = answer.find("\r\n\r\n") + 4;
  EXPECT_THAT(answer.substr(0, head_bytes), HasSubstr("\r\nOwn: header\r\n"));
  EXPECT_TRUE(answer.substr(head_bytes) == body);
}

TEST_F(HttpServerTest, WaitingRequestsLeaveRoomForProbesAndAreNotPushedOut) {
  HttpServer::Options options;
  options.reply_time_max = std::chrono::hours(1);
  StartWithLatePages(options);
  std::vector<int> waiting;
  for (int i = 0; i < 32; ++i) {
    waiting.push_back(Send("GET /late HTTP/1.0\r\n\r\n"));
    AwaitRequest(i);
  }
  std::vector<int> idle;
  for (int i = 0; i < 200; ++i) idle.push_back(Connect());
  EXPECT_THAT(Exchange("GET /late HTTP/1.0\r\n\r\n"),
              AllOf(StartsWith("HTTP/1.1 503 "), HasSubstr("{\"error\":")));
  EXPECT_THAT(Exchange("GET /healthz HTTP/1.0\r\n\r\n"), HasSubstr("200 OK"));
  for (int i = 0; i < 32; ++i) {
    ReplyWith(AwaitRequest(i).second, HttpResponse{200, "text/plain", "late"});
    EXPECT_THAT(Receive(waiting[i]), EndsWith("late"));
  }
  idle.push_back(Send("GET /again HTTP/1.0\r\n\r\n"));
  EXPECT_EQ(AwaitRequest(32).first.path, "/again");
  for (const int fd : idle) close(fd);
}

TEST_F(HttpServerTest, ClientsThatDoNotReadMakeRoomForAProbe) {
  HttpServer::Options options;
  options.pages["/long"] = [] {
    return HttpResponse{200, "text/plain", std::string(1 << 20, 'x')};
  };
  Start(options);
  std::vector<int> stalled;
  for (int i = 0; i < 64; ++i) {
    stalled.push_back(Send("GET /long HTTP/1.0\r\n\r\n"));
    char byte = 0;
    ASSERT_EQ(recv(stalled.back(), &byte, 1, 0), 1);
  }
  EXPECT_THAT(Exchange("GET /healthz HTTP/1.0\r\n\r\n"), HasSubstr("200 OK"));
  EXPECT_GT(Receive(stalled.back()).size(), 1u << 20) << "the newest was not touched";
  EXPECT_LT(Receive(stalled.front()).size(), 1u << 20) << "the oldest made room";
  for (size_t i = 1; i + 1 < stalled.size(); ++i) close(stalled[i]);
}

TEST_F(HttpServerTest, AnswersForAHandlerThatDoesNotAndIgnoresItsLateReplies) {
  HttpServer::Options options;
  options.reply_time_max = std::chrono::milliseconds(1);
  StartWithLatePages(options);
  EXPECT_THAT(Exchange("GET /late HTTP/1.0\r\n\r\n"), StartsWith("HTTP/1.1 504 "));
  const auto unwanted = [] {
    ADD_FAILURE() << "nobody waits for this answer";
    return std::make_shared<const HttpResponse>();
  };
  AwaitRequest(0).second(unwanted);
  EXPECT_THAT(Exchange("GET /healthz HTTP/1.0\r\n\r\n"), HasSubstr("200 OK"));
  server_.reset();
  AwaitRequest(0).second(unwanted);
}

}  // namespace
}  // namespace rasputin::api
