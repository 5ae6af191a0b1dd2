// Gives mended frames to a real session of nghttp2, and looks at what that makes of them.

#include "server/net/transport/input_mender.h"

#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/types/span.h"
#include "gtest/gtest.h"
#include "server/net/transport/testing/raw_client.h"

namespace rasputin::server {
namespace {

using Fields = std::vector<std::pair<std::string, std::string>>;

std::string Frame(uint8_t type, uint8_t flags, uint32_t id, const std::string& payload) {
  return RawClient::Number(payload.size() << 8 | type) + static_cast<char>(flags) +
         RawClient::Number(id) + payload;
}

// Encodes the requests of one connection. Each has padding and a priority.
std::string Encode(std::vector<Fields> requests) {
  nghttp2_hd_deflater* deflater = nullptr;
  nghttp2_hd_deflate_new(&deflater, 2048);
  std::string bytes = NGHTTP2_CLIENT_MAGIC + Frame(NGHTTP2_SETTINGS, 0, 0, "");
  uint32_t id = 1;
  for (Fields& request : requests) {
    std::vector<nghttp2_nv> fields;
    for (auto& [name, value] : request) {
      fields.push_back({reinterpret_cast<uint8_t*>(name.data()),
                        reinterpret_cast<uint8_t*>(value.data()), name.size(), value.size(), 0});
    }
    std::string block(1 << 18, '\0');
    block.resize(nghttp2_hd_deflate_hd(deflater, reinterpret_cast<uint8_t*>(block.data()),
                                       block.size(), fields.data(), fields.size()));
    bytes += Frame(NGHTTP2_HEADERS, NGHTTP2_FLAG_PADDED | NGHTTP2_FLAG_PRIORITY, id,
                   '\3' + std::string(5, '\0') + block.substr(0, 3) + std::string(3, '\0'));
    for (size_t at = 3; at < block.size(); at += 16384) {
      const uint8_t flags = at + 16384 >= block.size() ? NGHTTP2_FLAG_END_HEADERS : 0;
      bytes += Frame(NGHTTP2_CONTINUATION, flags, id, block.substr(at, 16384));
    }
    id += 2;
  }
  nghttp2_hd_deflate_del(deflater);
  return bytes;
}

std::string Mended(std::string bytes, size_t piece) {
  InputMender mender;
  for (size_t at = 0; at < bytes.size(); at += piece) {
    mender.Mend(absl::MakeSpan(bytes).subspan(at, piece));
  }
  return bytes;
}

// Returns the headers of each stream.
std::map<int32_t, Fields> Decode(const std::string& bytes) {
  std::map<int32_t, Fields> streams;
  nghttp2_session_callbacks* callbacks = nullptr;
  nghttp2_session_callbacks_new(&callbacks);
  nghttp2_session_callbacks_set_on_header_callback(
      callbacks, [](nghttp2_session*, const nghttp2_frame* frame, const uint8_t* name,
                    size_t name_size, const uint8_t* value, size_t size, uint8_t, void* user) {
        (*static_cast<std::map<int32_t, Fields>*>(user))[frame->hd.stream_id].emplace_back(
            std::string(name, name + name_size), std::string(value, value + size));
        return 0;
      });
  nghttp2_option* option = nullptr;
  nghttp2_option_new(&option);
  nghttp2_option_set_no_http_messaging(option, 1);
  nghttp2_session* session = nullptr;
  nghttp2_session_server_new2(&session, callbacks, &streams, option);
  nghttp2_session_mem_recv(session, reinterpret_cast<const uint8_t*>(bytes.data()), bytes.size());
  nghttp2_session_del(session);
  nghttp2_option_del(option);
  nghttp2_session_callbacks_del(callbacks);
  return streams;
}

const Fields kUsual = {{":path", "/some/method"}, {"own", "value"}, {"www-authenticate", ""}};

TEST(InputMender, LeavesHeadersAloneThatNghttp2Takes) {
  const std::string bytes = Encode({kUsual, {{"large", std::string(65536, '~')}, {"own", "x"}}});
  EXPECT_EQ(Decode(bytes).size(), 2u);
  EXPECT_TRUE(Mended(bytes, 7) == bytes);
}

TEST(InputMender, TheRequestsBehindAHugeNameOrValueAreDecodedAsTheyWereSent) {
  // Huffman's code shortens the letter, and is not used for the tilde.
  for (const std::string& huge :
       {std::string(65537, '~'), std::string(120000, '~'), std::string(110000, 'a')}) {
    for (const auto& field : Fields{{"large", huge}, {"authorization", huge}, {huge, "value"}}) {
      const Fields last = {{"own", "value"}, {"new", "behind it"}};
      const std::string bytes = Encode({kUsual, {kUsual[0], field, last[1]}, last});
      EXPECT_EQ(Decode(bytes).count(5), 0u);
      const std::string mended = Mended(bytes, bytes.size());
      EXPECT_TRUE(Mended(bytes, 1) == mended);
      std::map<int32_t, Fields> streams = Decode(mended);
      EXPECT_EQ(streams[5], last);
      ASSERT_GT(streams[3].size(), 3u);
      EXPECT_GT(std::max(streams[3][1].first.size(), streams[3][1].second.size()), 16u << 10);
    }
  }
}

TEST(InputMender, AGoawayLosesOnlyItsLastStream) {
  const auto goaway = [](uint32_t last_stream) {
    return Encode({kUsual}) +
           Frame(NGHTTP2_GOAWAY, 0, 0, RawClient::Number(last_stream) + "codetext") +
           Frame(NGHTTP2_PING, 0, 0, "12345678");
  };
  for (const size_t piece : {1, 5, 1000}) EXPECT_EQ(Mended(goaway(0x7fffffff), piece), goaway(0));
}

}  // namespace
}  // namespace rasputin::server
