// Tests how the head of a request is read.

#include "client/console/http/http_request.h"

#include <string>
#include <utility>

#include "gtest/gtest.h"

namespace rasputin::client {
namespace {

RequestReader Read(const std::string& bytes) {
  RequestReader reader;
  EXPECT_TRUE(reader.Add(bytes));
  return reader;
}

TEST(RequestReader, TakesARequestByteByByte) {
  const std::string bytes = "HEAD /a/b?x=1?&y HTTP/1.1\r\nAccept: */*\r\nhOsT:  Node1:80 \r\n\r\n";
  RequestReader reader;
  for (size_t i = 0; i < bytes.size(); ++i) {
    EXPECT_EQ(reader.Add(bytes.substr(i, 1)), i + 1 == bytes.size());
  }
  EXPECT_EQ(reader.refusal_code(), 0);
  EXPECT_EQ(reader.request().path, "/a/b");
  EXPECT_EQ(reader.request().query, "x=1?&y");
  EXPECT_EQ(reader.request().host, "node1");
  EXPECT_TRUE(reader.request().head_only);
}

TEST(RequestReader, TakesThePortAndBracketsOffTheHost) {
  for (const auto& [header, host] : {std::pair{"10.0.0.1:9990", "10.0.0.1"},
                                     {"10.0.0.1", "10.0.0.1"},
                                     {"[::1]:80", "::1"},
                                     {"[::1]", "::1"},
                                     {"localhost:x.example", "localhost:x.example"},
                                     {"", ""}}) {
    EXPECT_EQ(Read(std::string("GET / HTTP/1.1\r\nHost: ") + header + "\r\n\r\n").request().host,
              host);
  }
}

TEST(RequestReader, TheRestOfALongHeaderIsNoHeader) {
  for (size_t length = 8180; length < 8200; ++length) {
    const RequestReader reader = Read("GET / HTTP/1.1\r\nCookie: " + std::string(length, 'c') +
                                      "Host: a\r\nHost: b\r\n\r\n");
    EXPECT_EQ(reader.refusal_code(), 0);
    EXPECT_EQ(reader.request().host, "b");
  }
}

TEST(RequestReader, RefusesWhatIsWrongOrEndless) {
  EXPECT_EQ(Read("\x16\x03\x01\n").refusal_code(), 400);
  EXPECT_EQ(Read("PRI * HTTP/2.0\r\n").refusal_code(), 400);
  EXPECT_EQ(Read("GET / HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n").refusal_code(), 400);
  EXPECT_EQ(Read("OPTIONS / HTTP/1.1\r\n\r\n").refusal_code(), 405);
  EXPECT_EQ(Read("GET /" + std::string(9000, 'a')).refusal_code(), 414);
  EXPECT_EQ(Read("GET / HTTP/1.1\r\nCookie: " + std::string(1 << 20, 'c')).refusal_code(), 431);
}

TEST(IsAddressOrLocalhost, HoldsForNoNameThatDnsDecides) {
  for (const char* host : {"localhost", "127.0.0.1", "10.1.2.3", "::1", "fe80::1"}) {
    EXPECT_TRUE(IsAddressOrLocalhost(host)) << host;
  }
  for (const char* host : {"", "example.org", "localhost.example.org", "127.0.0.1.example.org",
                           "a.localhost", "1.2.3", "cafe"}) {
    EXPECT_FALSE(IsAddressOrLocalhost(host)) << host;
  }
  EXPECT_FALSE(IsAddressOrLocalhost(std::string("127.0.0.1\0x", 11)));
}

}  // namespace
}  // namespace rasputin::client
