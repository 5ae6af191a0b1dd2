// Tests the rules of conduct in virtual time.

#include "server/net/transport/flood_limits.h"

#include <nghttp2/nghttp2.h>

#include <chrono>
#include <string>

#include "gtest/gtest.h"
#include "server/net/transport/testing/raw_client.h"

namespace rasputin::server {
namespace {

using std::chrono::microseconds;
using std::chrono::seconds;

std::string Frame(uint8_t type, uint32_t length) {
  return RawClient::Number(length << 8 | type) + std::string(5 + length, '\0');
}

struct Client {
  explicit Client(bool admitted) {
    Send(NGHTTP2_CLIENT_MAGIC);
    if (admitted) conduct.OnAdmitted(0);
  }
  bool Send(absl::string_view bytes, size_t piece = 1 << 20) {
    while (!bytes.empty() && !conduct.breach().has_value()) {
      bytes.remove_prefix(conduct.Screen(bytes.substr(0, piece), now));
    }
    return bytes.empty();
  }
  // Returns how often the frame passes, up to 5,000 times.
  int Repeat(const std::string& frame, size_t piece = 1 << 20) {
    int count = 0;
    while (count < 5000 && Send(frame, piece)) ++count;
    return count;
  }

  consensus::Instant now{seconds(1000)};
  FloodLimits conduct{1 << 20, now};
};

TEST(FloodLimits, AFloodOfAnyTypeOfFrameEndsWhereverItsBytesAreCut) {
  for (uint8_t type = 0; type < 20; ++type) {
    for (const size_t piece : {1, 4, 100}) {
      Client client(/*admitted=*/true);
      client.now += seconds(3600);
      const bool answered = type == NGHTTP2_PING || type == NGHTTP2_SETTINGS;
      EXPECT_EQ(client.Repeat(Frame(type, type == NGHTTP2_DATA ? 0 : 6), piece),
                answered ? 252 : 1008);
      EXPECT_EQ(client.conduct.breach(), ConnectionLimit::kFrames);
    }
  }
}

TEST(FloodLimits, ASettingCostsMoreWithManyStreamsAndLeavingThemCostsNothing) {
  Client leaving(/*admitted=*/true);
  for (int i = 0; i < 100'000; ++i) {
    ASSERT_TRUE(leaving.Send(Frame(NGHTTP2_DATA, 0) + Frame(NGHTTP2_RST_STREAM, 4), 100));
    leaving.conduct.OnLeft();
  }
  Client setting(/*admitted=*/true);
  setting.conduct.set_streams(6400);
  EXPECT_EQ(setting.Repeat(Frame(NGHTTP2_SETTINGS, 6)), 9);
}

TEST(FloodLimits, TimeAndAnswersPayForTheFramesOfAnOrdinaryClient) {
  Client client(/*admitted=*/true);
  for (int i = 0; i < 5000; ++i) {
    client.conduct.OnPing(client.now += seconds(1));
    ASSERT_TRUE(client.Send(Frame(NGHTTP2_PING, 8)));
  }
  for (int i = 0; i < 5000; ++i) client.conduct.OnSent(10);
  const std::string update = Frame(NGHTTP2_WINDOW_UPDATE, 4);
  EXPECT_EQ(client.Repeat(update + update + Frame(NGHTTP2_PING, 8) + Frame(NGHTTP2_SETTINGS, 6)),
            5000);
}

TEST(FloodLimits, OnlyTheAverageRateOfPingsCounts) {
  Client client(/*admitted=*/true);
  for (int i = 0; i < 10000; ++i) {
    client.conduct.OnPing(client.now += microseconds(i % 2 == 0 ? 2'000'000 : 20'000));
  }
  EXPECT_FALSE(client.conduct.breach().has_value());
  for (int i = 0; i < 250; ++i) client.conduct.OnPing(client.now += microseconds(50'000));
  EXPECT_EQ(client.conduct.breach(), ConnectionLimit::kPings);
}

TEST(FloodLimits, ARefusedCallPaysForItsHeaders) {
  Client proxy(/*admitted=*/true);
  for (int i = 0; i < 300; ++i) {
    ASSERT_TRUE(proxy.Send(Frame(NGHTTP2_HEADERS, 100'000))) << i;
    proxy.conduct.OnRefused(100'000, proxy.now);
  }
}

TEST(FloodLimits, ACallBehindAUnauthenticatedLastRefusalSavesTheConnection) {
  Client proxy(/*admitted=*/false);
  for (int i = 0; i < FloodLimits::kUnauthenticatedRefusalsMax; ++i)
    proxy.conduct.OnRefused(0, proxy.now);
  proxy.conduct.OnProbe(0);
  EXPECT_EQ(proxy.conduct.breach(), ConnectionLimit::kRefusedCalls);
  proxy.conduct.OnAdmitted(0);
  EXPECT_FALSE(proxy.conduct.breach().has_value());
}

TEST(FloodLimits, OnlyAUnauthenticatedDataIsBounded) {
  Client unauthenticated(/*admitted=*/false);
  EXPECT_EQ(unauthenticated.Repeat(Frame(NGHTTP2_DATA, 16 << 10)), 127);
  EXPECT_EQ(unauthenticated.conduct.breach(), ConnectionLimit::kUnauthenticatedBytes);
  EXPECT_EQ(Client(/*admitted=*/false).Repeat(Frame(NGHTTP2_DATA, 1)), 1000);
  for (const uint32_t length : {1, 16 << 10}) {
    EXPECT_EQ(Client(/*admitted=*/true).Repeat(Frame(NGHTTP2_DATA, length)), 5000);
  }
}

TEST(FloodLimits, ContinuationsAddUp) {
  Client client(/*admitted=*/true);
  client.Send(Frame(NGHTTP2_HEADERS, 16 << 10));
  EXPECT_EQ(client.Repeat(Frame(NGHTTP2_CONTINUATION, 16 << 10)), 7);
  EXPECT_EQ(client.conduct.breach(), ConnectionLimit::kHeaders);
}

TEST(FloodLimits, RapidResetsFirstMakeAConnectionYieldAndThenEndIt) {
  Client client(/*admitted=*/true);
  for (int count = 1; count <= FloodLimits::kExcessResetsMax + 1; ++count) {
    ASSERT_FALSE(client.conduct.breach().has_value());
    client.conduct.OnAbandoned(client.now, client.now);
    ASSERT_EQ(client.conduct.IsWasteful(client.now), count > FloodLimits::kWastedCallsPerSecond);
  }
  EXPECT_EQ(client.conduct.breach(), ConnectionLimit::kResets);
}

TEST(FloodLimits, TimeoutsHedgedCallsAndAThousandResetsASecondAreHarmless) {
  Client client(/*admitted=*/true);
  for (int i = 0; i < 100000; ++i) {
    client.now += microseconds(1000);
    client.conduct.OnAbandoned(client.now, client.now);
    client.conduct.OnAbandoned(client.now - microseconds(10000), client.now);
    client.conduct.OnAbandoned(client.now, client.now);
    client.conduct.OnAnswered();
  }
  EXPECT_FALSE(client.conduct.IsWasteful(client.now) || client.conduct.breach().has_value());
}

TEST(FloodLimits, RefusalsMakeAnAdmittedConnectionYieldOnlyWhileTheyLast) {
  Client proxy(/*admitted=*/true);
  for (int i = 0; i < 100000; ++i) proxy.conduct.OnRefused(0, proxy.now);
  EXPECT_TRUE(proxy.conduct.IsWasteful(proxy.now));
  EXPECT_FALSE(proxy.conduct.IsWasteful(proxy.now + seconds(1)));
  proxy.conduct.OnRefused(0, proxy.now += seconds(2));
  EXPECT_FALSE(proxy.conduct.IsWasteful(proxy.now) || proxy.conduct.breach().has_value());
}

}  // namespace
}  // namespace rasputin::server
