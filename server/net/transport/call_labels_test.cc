// Tests which tags and traceparents are taken.

#include "server/net/transport/call_labels.h"

#include <string>

#include "gtest/gtest.h"
#include "server/net/transport/grpc_headers.h"

namespace rasputin::server {
namespace {

CallLabels LabelsOfHeader(const std::string& name, const std::string& value) {
  RequestHeaders headers;
  headers.Add(":method", "POST");
  headers.Add(":scheme", "http");
  headers.Add(":path", "/a");
  headers.Add(name, value);
  EXPECT_FALSE(headers.IsMalformed());
  return headers.labels;
}

TEST(CallLabels, AMalformedTagIsIgnored) {
  for (const std::string& tag : {std::string("Web-2.b_c"), std::string(64, 'a')})
    EXPECT_EQ(LabelsOfHeader("rasputin-tag", tag).tag(), tag);
  for (const char* tag : {"", "a b", "a/b", "<b>", "\x1b[2J", "\xc3\xa9"})
    EXPECT_EQ(LabelsOfHeader("rasputin-tag", tag).tag(), "");
  EXPECT_EQ(LabelsOfHeader("rasputin-tag", std::string(65, 'a')).tag(), "");
}

TEST(CallLabels, AMalformedTraceparentIsIgnored) {
  const std::string trace = "-4bf92f3577b34da6a3ce929d0e0e4736";
  const std::string parent = "-00f067aa0ba902b7";
  const std::string fields = trace + parent + "-01";
  EXPECT_EQ(LabelsOfHeader("traceparent", "00" + fields).traceparent(), "00" + fields);
  EXPECT_EQ(LabelsOfHeader("traceparent", "01" + fields + "-more").traceparent(), "01" + fields);
  for (const std::string& bad :
       {std::string(), "ff" + fields, "0A" + fields, "00" + fields + "-more", "01" + fields + "0",
        "00" + trace + parent, "00" + trace + parent + "_01", "00" + trace + parent + "-0g",
        "00-" + std::string(32, '0') + parent + "-01",
        "00" + trace + "-" + std::string(16, '0') + "-01"}) {
    EXPECT_EQ(LabelsOfHeader("traceparent", bad).traceparent(), "") << bad;
  }
}

}  // namespace
}  // namespace rasputin::server
