// Tests what the parser takes and refuses, in pieces of several sizes.

#include "api/console/http/http_parser.h"

#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "gtest/gtest.h"

namespace rasputin::api {
namespace {

using ParserCases = std::vector<std::pair<std::string, std::string>>;

const std::string kPostLine = "POST / HTTP/1.1\r\n";
const std::string kChunkedHead = kPostLine + "Transfer-Encoding: chunked\r\n\r\n";

// Describes the messages in the bytes, with the header X. A semicolon marks the end of each.
// If one is refused, the result is only the advice.
std::string Transcript(absl::string_view bytes, size_t piece_bytes,
                       const HttpParser::Options& options) {
  using Event = HttpParser::Event;
  HttpParser parser(options);
  std::string text;
  for (size_t begin = 0; begin < bytes.size(); begin += piece_bytes) {
    absl::string_view piece = bytes.substr(begin, piece_bytes);
    for (Event event; (event = parser.Next(&piece)) != Event::kNeedsMore;) {
      const HttpParser::Message& message = parser.message();
      if (event == Event::kRefused) return message.advice;
      if (event == Event::kHeader && message.name == "x") {
        absl::StrAppend(&text, "(", message.value, ")");
      } else if (event == Event::kHeadEnd) {
        text += options.reads_answer ? absl::StrCat(message.status) : message.method;
        absl::StrAppend(&text, message.target, message.keeps_alive ? ":" : " last:");
      } else if (event == Event::kBody) {
        absl::StrAppend(&text, message.body_piece);
      } else if (event == Event::kEnd) {
        text += ';';
        parser = HttpParser(options);
      }
    }
  }
  return text;
}

void ExpectTaken(const ParserCases& cases, const HttpParser::Options& options = {}) {
  for (const auto& [bytes, expected] : cases) {
    for (const size_t size : {size_t{1}, size_t{3}, bytes.size()}) {
      EXPECT_EQ(Transcript(bytes, size, options), expected) << size << " " << bytes.substr(0, 200);
    }
  }
}

void ExpectAdvice(absl::string_view advice, const std::string& beginning,
                  const std::vector<std::string>& ends, const HttpParser::Options& options = {}) {
  for (const std::string& end : ends) {
    for (const size_t size : {1, 3, 1 << 20}) {
      const std::string text = Transcript(beginning + end, size, options);
      EXPECT_TRUE(absl::StartsWith(text, advice)) << end.substr(0, 200) << " gave " << text;
    }
  }
}

TEST(HttpParser, TakesWhatClientsSend) {
  ExpectTaken({
      {"GET /a?b HTTP/1.1\r\n\r\nHEAD /c HTTP/1.1\r\n\r\n", "GET/a?b:;HEAD/c:;"},
      {"\r\n\n" + kPostLine + "Content-Length: 2\r\n\r\nab\r\n" + kPostLine + "\r\n",
       "POST/:ab;POST/:;"},
      {"GET  /  HTTP/1.0\n\n", "GET/ last:;"},
      {"GET / HTTP/1.0\r\nConnection: keep-alive\r\n\r\n", "GET/ last:;"},
      {"GET http://a/b HTTP/1.1\r\n\r\n", "GEThttp://a/b:;"},
      {kPostLine + "Connection: TE, Close\r\n\r\n", "POST/ last:;"},
      {kPostLine + "Connection: keep-alive, timeout=5\r\n\r\n", "POST/:;"},
      {kPostLine + "Connection: Upgrade\r\nUpgrade: h2c\r\nContent-Length: 1\r\n\r\na", "POST/:a;"},
      {kPostLine + "Expect: 100-continue\r\nContent-Length: 9999999999\r\n\r\n", "POST/:"},
      {kPostLine + "X:\r\nx: \t\xC3\xA4 \r\nX:\r\n a\r\n b\r\n\r\n", "()(\xC3\xA4)(a b)POST/:;"},
      {kPostLine + "Y: " + std::string(9000, 'y') + "\r\n y\r\n\r\n", "POST/:;"},
      {kPostLine + "Transfer-Encoding: gzip, Chunked\r\n\r\n1\r\na\r\n0\r\n\r\n", "POST/:a;"},
      {kChunkedHead + "0\r\n\r\n" + kChunkedHead + "000\r\n\r", "POST/:;POST/:"},
      {kChunkedHead + "02;a;b=\"c \\\" d\"\r\n\r\n\r\n0;e=f\r\nX: late\r\n\r\n", "POST/:\r\n;"},
      {kChunkedHead + "1;" + std::string(9000, 'e') + "\r\na\r\nfffffffff\r\nb", "POST/:ab"},
  });
}

TEST(HttpParser, RefusesOtherProtocolsWithoutWaitingForMore) {
  ExpectAdvice("Begin the request", "",
               {"\x16", "PRI ", "get", "{", " ", "GET /\x01", "GET /\r\n", "GET \r\n",
                "GET / HTTP/2.0\r\n", "GET / HTTP/1.2\r\n", "GET /a b HTTP/1.1\r\n"});
  ExpectAdvice("Use a method", "", {"BREW "});
  ExpectAdvice("Begin the address", "GET ",
               {"a HTTP/1.1\r\n", "http://a\\b/ HTTP/1.1\r\n", "/\xC3\xA4 HTTP/1.1\r\n"});
}

TEST(HttpParser, RefusesMalformedHeadersAndTrailers) {
  for (const std::string& beginning : {kPostLine, kChunkedHead + "0\r\n"}) {
    ExpectAdvice("Write each header", beginning,
                 {"X : a\r\n\r\n", " X: a\r\n\r\n", ": a\r\n\r\n", "X\r\n\r\n", "X: a\n", "X: a\rb",
                  "X: \x7F", "\rx"});
  }
}

// RFC 9112, 6.3.
TEST(HttpParser, RefusesABodyOfUnclearLength) {
  for (const char* lines :
       {"Content-Length:", "Content-Length: +1", "Content-Length: 1\r\n ",
        "Transfer-Encoding: gzip,\r\n chunked", "Content-Length: 1, 1",
        "Content-Length: 18446744073709551616", "Content-Length: 1\r\nContent-Length: 1",
        "Content-Length: 1\r\nTransfer-Encoding: chunked",
        "Transfer-Encoding: chunked\r\nContent-Length: 1",
        "Transfer-Encoding: gzip\r\nContent-Length: 1", "Transfer-Encoding: identity",
        "Transfer-Encoding: chunked, gzip", "Transfer-Encoding: chunked x",
        "Transfer-Encoding: chunked, chunked",
        "Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked"}) {
    ExpectAdvice("Send either", kPostLine, {absl::StrCat(lines, "\r\n\r\n")});
  }
}

TEST(HttpParser, RefusesMalformedChunks) {
  ExpectAdvice(
      "Send each chunk", kChunkedHead,
      {"\r\n", "x\r\n", "0x1\r\n", "1\n", "1 \r\n", "1 ;a\r\n", "1;a=\"\r\n", "1;a=\"\n",
       "10000000000000000\r\n", "1\r\nab\r\n", "1\r\na\n", "1\r\na0\r\n", "1\r\na\r\n\r\n"});
}

TEST(HttpParser, LimitsEverythingButTheBody) {
  HttpParser::Options options;
  options.head_bytes_max = 100;
  const std::string endless(101, 'A');
  ExpectAdvice("Shorten", "",
               {std::string(101, '\n'), endless, "GET /" + endless, kPostLine + "X: " + endless,
                kChunkedHead + "0\r\nX: " + endless},
               options);
  ExpectAdvice("Send each chunk", kChunkedHead, {"1;" + endless, std::string(101, '0')}, options);
  std::string chunks = kChunkedHead;
  for (size_t i = 0; i < endless.size(); ++i) chunks += "1;e\r\nA\r\n";
  ExpectTaken({{chunks + "0\r\n\r\n", "POST/:" + endless + ";"}}, options);
}

TEST(HttpParser, CutsALongHeaderVisibly) {
  HttpParser::Options options;
  options.kept_header_bytes_max = 17;
  ExpectTaken({{kPostLine + "X: 0123456789abcdef\r\n more\r\nX: 0123456789abcd\r\n\r\n",
                "(0123456789abcd<cut>)(0123456789abcd)POST/:;"}},
              options);
  ExpectAdvice("Send either", kPostLine, {"Content-Length: 12\r\n\r\n"}, options);
}

// Scanning the header anew with each byte would take 2^41 steps.
TEST(HttpParser, TakesALongHeaderByteByByte) {
  HttpParser::Options options;
  options.head_bytes_max = 4 << 20;
  EXPECT_EQ(Transcript(kPostLine + "Y: " + std::string(2 << 20, 'y') + "\r\n\r\n", 1, options),
            "POST/:;");
}

TEST(HttpParser, TakesOnlyAnswersWhoseEndItCanTell) {
  HttpParser::Options options;
  options.reads_answer = true;
  ExpectTaken({{"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 204\r\n\r\n", "100:;204:;"},
               {"HTTP/1.0 200 OK\r\nContent-Length: 9999999999\r\n\r\na", "200 last:a"}},
              options);
  ExpectAdvice("Send either", "HTTP/1.1 200 OK\r\n",
               {"\r\n", "Connection: close\r\n\r\n", "Transfer-Encoding: gzip\r\n\r\n"}, options);
}

}  // namespace
}  // namespace rasputin::api
