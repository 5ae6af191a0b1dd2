// Tests what the bridge itself answers. tests/system/fuzz joins it to a server.

#include "server/net/gateway/http1_bridge.h"

#include <string>
#include <tuple>

#include "absl/strings/match.h"
#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

TEST(Http1Bridge, SaysWhatToDoAboutARefusedRequest) {
  const std::string post = "POST / HTTP/1.1\r\n";
  const std::string chunked = post + "Transfer-Encoding: chunked\r\n\r\n";
  const std::string endless(17 << 10, 'a');
  std::string many_headers = post;
  for (int i = 0; i < 500; ++i) many_headers += "a:\r\n";
  for (const auto& [request, beginning, advice] :
       {std::tuple{std::string("hello"), "HTTP/1.1 400 ", "Begin the request with"},
        {post + "Transfer-Encoding: gzip\r\n\r\n", "HTTP/1.1 400 ", "ends with `chunked`"},
        {chunked + "1;" + endless, "HTTP/1.1 400 ", "Send each chunk as"},
        {"GET /" + endless, "HTTP/1.1 431 ", "Shorten them"},
        {many_headers, "HTTP/1.1 431 ", "Shorten them"},
        {chunked + "0\r\nLate: " + endless, "HTTP/1.1 431 ", "Shorten them"}}) {
    Http1Bridge bridge;
    bridge.FromClient(request);
    char frames[1024];
    while (bridge.HasFrames()) bridge.ToServer(frames, sizeof(frames));
    const std::string answer(*bridge.to_client());
    EXPECT_TRUE(absl::StartsWith(answer, beginning) && absl::StrContains(answer, advice))
        << request.substr(0, 80) << " gave " << answer;
  }
}

}  // namespace
}  // namespace rasputin::server
