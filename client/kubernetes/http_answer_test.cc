// Tests that only a whole answer is taken, however it is cut.

#include "client/kubernetes/http_answer.h"

#include <string>

#include "gtest/gtest.h"

namespace rasputin::client::kubernetes {
namespace {

TEST(HttpAnswer, IsWholeOnlyWithItsLastByte) {
  for (const std::string bytes :
       {"HTTP/1.1 404 Not Found\r\ncontent-LENGTH:  12 \r\n\r\n0123\r\n6789ab",
        "HTTP/1.1 103 Early Hints\r\n\r\nHTTP/1.1 404\r\nTransfer-Encoding: Chunked\r\n\r\n"
        "A;name=value\r\n0123\r\n6789\r\n2\r\nab\r\n0\r\n\r\n"}) {
    for (size_t size = 0; size < bytes.size(); ++size) {
      HttpAnswerReader reader;
      EXPECT_FALSE(reader.Add(bytes.substr(0, size)).value().has_value()) << size;
      const HttpAnswer answer = reader.Add(bytes.substr(size)).value().value();
      EXPECT_EQ(answer.code, 404);
      EXPECT_EQ(answer.body, "0123\r\n6789ab");
    }
  }
}

TEST(HttpAnswer, RefusesWhatItCannotDelimit) {
  const std::string ok = "HTTP/1.1 200 OK\r\n";
  const std::string chunked = ok + "Transfer-Encoding: chunked\r\n\r\n";
  for (const std::string& bytes :
       {ok + "Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n",
        std::string("HTTP/1.1 101 Switching Protocols\r\n\r\n"), std::string("SSH-2.0 200\r\n\r\n"),
        ok + "\r\n{}", ok + "Content-Length: -1\r\n\r\n", ok + "Transfer-Encoding: gzip\r\n\r\n",
        chunked + "x\r\n", chunked + "fffffffffffffffff\r\n", chunked + "1\r\nabc\r\n"}) {
    EXPECT_FALSE(HttpAnswerReader().Add(bytes).ok()) << bytes;
  }
}

}  // namespace
}  // namespace rasputin::client::kubernetes
