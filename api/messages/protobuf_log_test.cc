// Provokes a complaint of the real parser.

#include "api/messages/protobuf_log.h"

#include <gtest/gtest.h>

#include "absl/strings/match.h"
#include "google/protobuf/wrappers.pb.h"

namespace rasputin::api {
namespace {

TEST(ProtobufLog, OnlyTheLatestTakerGetsEachComplaint) {
  static int complaints = 0;
  RedirectProtobufLog([](const ProtobufLine&) { ADD_FAILURE(); });
  RedirectProtobufLog([](const ProtobufLine& line) {
    complaints += !line.is_fatal && absl::StrContains(line.text, "UTF-8");
  });
  ::testing::internal::CaptureStderr();
  google::protobuf::StringValue text;
  EXPECT_FALSE(text.ParseFromString("\x0a\x01\xff"));
  EXPECT_FALSE(text.ParseFromString("\x0a\x01\xff"));
  EXPECT_EQ(::testing::internal::GetCapturedStderr(), "");
  EXPECT_EQ(complaints, 2);
}

}  // namespace
}  // namespace rasputin::api
