// Tests how the head of a request is read.

#include "api/console/http/http_request.h"

#include <string>
#include <utility>

#include "gtest/gtest.h"

namespace rasputin::api {
namespace {

// Also checks that the result is the same if the bytes come one by one.
RequestReader Read(const std::string& bytes) {
  RequestReader reader;
  EXPECT_TRUE(reader.Add(bytes)) << bytes;
  RequestReader slow;
  for (const char& byte : bytes) slow.Add({&byte, 1});
  EXPECT_EQ(slow.refusal_code(), reader.refusal_code()) << bytes;
  EXPECT_EQ(slow.request().secret, reader.request().secret) << bytes;
  return reader;
}

RequestReader ReadHeaders(const std::string& lines) {
  return Read("GET / HTTP/1.1\r\n" + lines + "\r\n\r\n");
}

RequestReader ReadTarget(const std::string& target) {
  return Read("GET " + target + " HTTP/1.1\r\nHost: header\r\n\r\n");
}

TEST(RequestReader, TakesARequestByteByByte) {
  const std::string bytes =
      "HEAD /a/b?x=1?&y HTTP/1.1\r\nAccept: */*\r\nrAsputin-console:  5eC \r\n\r\n";
  RequestReader reader;
  for (size_t i = 0; i < bytes.size(); ++i) {
    EXPECT_EQ(reader.Add(bytes.substr(i, 1)), i + 1 == bytes.size());
  }
  EXPECT_EQ(reader.refusal_code(), 0);
  EXPECT_EQ(reader.request().path, "/a/b");
  EXPECT_EQ(reader.request().query, "x=1?&y");
  EXPECT_EQ(reader.request().secret, "5eC");
  EXPECT_TRUE(reader.request().head_only);
}

TEST(RequestReader, TakesLinesThatEndWithoutACarriageReturn) {
  const RequestReader reader = Read("GET /healthz HTTP/1.1\nAccept: */*\nRasputin-Console: a\n\n");
  EXPECT_EQ(reader.refusal_code(), 0);
  EXPECT_EQ(reader.request().secret, "a");
}

TEST(RequestReader, TakesAHostWithAPortOrBrackets) {
  for (const char* header :
       {"10.0.0.1:9990", "10.0.0.1", "[::1]:80", "[::1]", "my_node.example:", ""}) {
    const RequestReader reader = ReadHeaders(std::string("Host: ") + header + "\r\nHosts: b");
    EXPECT_EQ(reader.refusal_code(), 0) << header;
  }
}

TEST(RequestReader, TheRestOfALongHeaderIsNoHeader) {
  const RequestReader reader = ReadHeaders("Cookie: " + std::string(8185, 'c') +
                                           "Rasputin-Console: a\r\nRasputin-Console: b");
  EXPECT_EQ(reader.refusal_code(), 0);
  EXPECT_EQ(reader.request().secret, "b");
}

// RFC 9112, 3.2.
TEST(RequestReader, TakesOneValidHostOrNone) {
  for (const char* lines :
       {"Host: a\r\nHost: a", "Host:\r\nHost: a", "Host: a b", "Host: localhost:x.example",
        "Host: user@a", "Host: a/b", "Host: ::1", "Host: [::1", "Host: local\r\n host"}) {
    EXPECT_EQ(ReadHeaders(lines).refusal_code(), 400) << lines;
  }
  EXPECT_EQ(ReadHeaders("Host: " + std::string(9000, 'a')).refusal_code(), 400);
  EXPECT_EQ(ReadHeaders("Accept: */*").refusal_code(), 0);
  EXPECT_EQ(Read("GET / HTTP/1.0\r\n\r\n").refusal_code(), 0);
}

// RFC 9112, 3.2.2.
TEST(RequestReader, TakesAnAbsoluteTarget) {
  for (const auto& [target, parts] : {std::pair{"http://Node1:80/a/b?x=/", "/a/b x=/"},
                                      {"HTTP://[::1]:80", "/ "},
                                      {"http://node1?x", "/ x"},
                                      {"//node1/a", "//node1/a "}}) {
    const RequestReader reader = ReadTarget(target);
    const HttpRequest& request = reader.request();
    EXPECT_EQ(reader.refusal_code(), 0) << target;
    EXPECT_EQ(request.path + " " + request.query, parts);
  }
  for (const char* target :
       {"http:///a", "http://:80/", "http://a@localhost/", "ftp://a/", "a", "*"}) {
    EXPECT_EQ(ReadTarget(target).refusal_code(), 400) << target;
  }
}

// RFC 9112, 2.2 and 5.1, and RFC 9110, 5.5.
TEST(RequestReader, RefusesMalformedHeaders) {
  for (const char* line : {"Name : a", "Name\t: a", "Content-Length : 0", "Connection : close",
                           "Name", ": a", "Name: a\rb", "Name:\rxOther: b", "Name: a\r\n\rx"}) {
    EXPECT_EQ(ReadHeaders(std::string("Host: a\r\n") + line).refusal_code(), 400) << line;
  }
  EXPECT_EQ(ReadHeaders(std::string("Host: a\r\nName: a") + '\0').refusal_code(), 400);
  EXPECT_EQ(ReadHeaders(" Name: a\r\nHost: a").refusal_code(), 400);
}

// RFC 9112, 6.3.
TEST(RequestReader, RefusesABodyOfUnclearLength) {
  for (const char* lines :
       {"Content-Length: x", "Content-Length: 1\r\nContent-Length: 2", "Transfer-Encoding: gzip",
        "Transfer-Encoding: chunked, gzip", "Content-Length: 1\r\nTransfer-Encoding: chunked"}) {
    EXPECT_EQ(ReadHeaders(std::string("Host: a\r\n") + lines).refusal_code(), 400) << lines;
  }
  EXPECT_EQ(ReadHeaders("Host: a\r\nTransfer-Encoding: chunked").refusal_code(), 0);
}

TEST(RequestReader, TakesWhatItShouldTolerate) {
  for (const char* bytes :
       {"\r\nGET / HTTP/1.1\r\nHost: a\r\n\r\n", "GET / HTTP/1.2\r\nHost: a\r\n\r\n",
        "GET / HTTP/1.1\r\nHost: a\r\nCookie: \xC3\xA4\r\n\r\n",
        "GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n",
        "GET / HTTP/1.0\r\n\r\nwhatever follows"}) {
    EXPECT_EQ(Read(bytes).refusal_code(), 0) << bytes;
  }
}

TEST(RequestReader, RefusesWhatIsWrongOrEndless) {
  EXPECT_EQ(Read("\x16\x03\x01").refusal_code(), 400);
  EXPECT_EQ(Read("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").refusal_code(), 400);
  EXPECT_EQ(Read("GET / HTTP/1.x\r\n").refusal_code(), 400);
  EXPECT_EQ(Read("GET /\r\n\r\n").refusal_code(), 400);
  EXPECT_EQ(Read("OPTIONS * HTTP/1.1\r\nHost: a\r\n\r\n").refusal_code(), 405);
  EXPECT_EQ(Read("BREW / HTTP/1.1\r\nHost: a\r\n\r\n").refusal_code(), 501);
  EXPECT_EQ(Read("GET /" + std::string(50000, 'a')).refusal_code(), 414);
  EXPECT_EQ(Read("GET / HTTP/1.1\r\nCookie: " + std::string(1 << 20, 'c')).refusal_code(), 431);
}

}  // namespace
}  // namespace rasputin::api
