// Checks that the released include paths work for a program that does not name their labels.

#include <chrono>
#include <cstdint>

#include "client/attempt_judge.h"
#include "client/attempts.h"
#include "client/endpoints.h"
#include "client/fake_server.h"
#include "client/grpc_error.h"
#include "client/session.h"
#include "gtest/gtest.h"

namespace rasputin::client {
namespace {

TEST(ReleasedPaths, DeclareCodeThatTheClientLibraryLinks) {
  const FakeServer server;
  EXPECT_EQ(Endpoints({server.address()}).ToString(), server.address());
  EXPECT_EQ(Session([] { return uint64_t{7}; }).Begin(1, 1).client_id(), 7u);
  EXPECT_TRUE(AttemptJudge::ExecutesNothing(ErrorOf({grpc::StatusCode::UNIMPLEMENTED, ""})));
  EXPECT_EQ(TimeText(std::chrono::seconds(2)), "2 s");
}

}  // namespace
}  // namespace rasputin::client
