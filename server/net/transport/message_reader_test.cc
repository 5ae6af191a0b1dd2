// Tests how bytes become messages, and the headers that describe them.

#include "server/net/transport/message_reader.h"

#include <zlib.h>

#include <chrono>
#include <random>
#include <string>

#include "gtest/gtest.h"
#include "server/net/transport/grpc_headers.h"
#include "server/net/transport/testing/raw_client.h"

namespace rasputin::server {
namespace {

// Returns whether the reader has kept the block.
bool Feed(const std::string& bytes, MessageReader* reader) {
  ReadBlock block;
  reader->Append({block.bytes.get(), bytes.copy(block.bytes.get(), ReadBlock::kBytes)}, &block);
  EXPECT_EQ(block.shared, block.bytes.use_count() > 1);
  return block.shared;
}

std::string Deflate(const std::string& plain) {
  uLongf size = compressBound(plain.size());
  std::string packed(size, '\0');
  compress(reinterpret_cast<Bytef*>(packed.data()), &size,
           reinterpret_cast<const Bytef*>(plain.data()), plain.size());
  return packed.substr(0, size);
}

TEST(MessageReader, FindsTheSameMessagesWhereverTheBytesAreCut) {
  const std::string bytes =
      RawClient::Message("one") + RawClient::Message("") + RawClient::Message("three");
  for (size_t cut = 0; cut <= bytes.size(); ++cut) {
    MessageReader reader(5);
    Feed(bytes.substr(0, cut), &reader);
    Feed(bytes.substr(cut), &reader);
    reader.End();
    for (const char* body : {"one", "", "three"}) {
      EXPECT_EQ(reader.Take(Encoding::kIdentity), absl::Cord(body)) << cut;
    }
    EXPECT_TRUE(reader.AtEnd() && reader.status().ok());
    EXPECT_EQ(reader.bytes(), 0u);
  }
}

TEST(MessageReader, OnlyALargeMessageKeepsTheBlockAlive) {
  MessageReader reader(1 << 20);
  for (const size_t size : {100, 200000, 20000}) {
    const std::string body(size, 'x');
    EXPECT_EQ(Feed(RawClient::Message(body), &reader), size == 200000);
    EXPECT_EQ(reader.Take(Encoding::kIdentity), absl::Cord(body));
  }
}

TEST(MessageReader, DecompressesWholeMessagesUpToTheLimit) {
  const std::string fits(50000, 'x');
  const auto code_of = [&fits](const std::string& packed) {
    MessageReader reader(fits.size());
    Feed(RawClient::Message(packed, 1), &reader);
    const bool taken = reader.Take(Encoding::kZlib) == absl::Cord(fits);
    EXPECT_EQ(taken, reader.status().ok());
    return reader.status().code();
  };
  EXPECT_EQ(code_of(Deflate(fits)), absl::StatusCode::kOk);
  EXPECT_EQ(code_of(Deflate(fits + "x")), absl::StatusCode::kResourceExhausted);
  EXPECT_EQ(code_of(Deflate(fits).substr(0, 30)), absl::StatusCode::kInternal);
  EXPECT_EQ(code_of(Deflate(fits) + "more"), absl::StatusCode::kInternal);
}

TEST(MessageReader, AMessageThatGrowsUnusuallyIsMeasuredBeforeItIsKept) {
  const std::string zeros(4 << 20, '\0');
  for (const bool fits : {true, false}) {
    MessageReader reader(zeros.size() - (fits ? 0 : 1));
    Feed(RawClient::Message(Deflate(zeros), 1), &reader);
    for (int step = 0; step < 63; ++step) {
      ASSERT_TRUE(reader.Unpack(Encoding::kZlib));
      ASSERT_LT(reader.bytes(), 300u << 10);
    }
    EXPECT_TRUE(reader.grows_unusually());
    EXPECT_EQ(reader.Take(Encoding::kZlib) == absl::Cord(zeros), fits);
    EXPECT_EQ(absl::IsResourceExhausted(reader.status()), !fits);
    EXPECT_EQ(reader.bytes(), 0u);
  }
}

TEST(MessageReader, JoinsMembersAcrossStepsAndLimitsTheirSum) {
  const std::string member = Deflate(std::string(1000, 'x'));
  std::string packed;
  for (int i = 0; i < 5000; ++i) packed += member + Deflate("");
  for (const bool fits : {true, false}) {
    MessageReader reader(5'000'000 - (fits ? 0 : 1));
    Feed(RawClient::Message(packed, 1), &reader);
    EXPECT_EQ(reader.Take(Encoding::kZlib) == absl::Cord(std::string(5'000'000, 'x')), fits);
    EXPECT_EQ(absl::IsResourceExhausted(reader.status()), !fits);
  }
}

TEST(MessageReader, DecompressesAMessageThatHardlyShrank) {
  std::string noise(200000, '\0');
  std::mt19937 random(1);
  for (char& byte : noise) byte = static_cast<char>(random());
  MessageReader reader(1 << 20);
  Feed(RawClient::Message(Deflate(noise), 1), &reader);
  EXPECT_TRUE(reader.Take(Encoding::kZlib) == absl::Cord(noise));
}

TEST(GrpcHeaders, ARepeatedAuthorizationIsNotedEvenIfTheFirstIsEmpty) {
  RequestHeaders headers;
  headers.Add("authorization", "");
  EXPECT_FALSE(headers.authorization_repeated);
  headers.Add("authorization", "Bearer x");
  EXPECT_TRUE(headers.authorization_repeated);
  EXPECT_EQ(headers.authorization, "");
}

TEST(GrpcHeaders, ATimeoutHasAUnitAndNeverOverflows) {
  EXPECT_EQ(ParseTimeout("7n"), std::chrono::nanoseconds(7));
  EXPECT_EQ(ParseTimeout("99999999u"), std::chrono::microseconds(99999999));
  EXPECT_EQ(ParseTimeout("3m"), std::chrono::milliseconds(3));
  EXPECT_EQ(ParseTimeout("3S"), std::chrono::seconds(3));
  EXPECT_EQ(ParseTimeout("3M"), std::chrono::minutes(3));
  EXPECT_EQ(ParseTimeout("3H"), std::chrono::hours(3));
  for (const char* none : {"", "S", "5", "-1S", "5x", "99999999H"}) {
    EXPECT_FALSE(ParseTimeout(none).has_value()) << none;
  }
}

TEST(GrpcHeaders, AnyTextSurvivesAsAMessage) {
  EXPECT_EQ(PercentEncode(" 5% \xc3\xa4\n "), "%205%25 %C3%A4%0A%20");
  EXPECT_EQ(PercentDecode("%205%25 %C3%A4%0A%20"), " 5% \xc3\xa4\n ");
  EXPECT_EQ(PercentDecode("%zz %2"), "%zz %2");
}

}  // namespace
}  // namespace rasputin::server
