// Tests that a prefix becomes its interval, and that permissions judge it as that.

#include "server/front/access/prefixes.h"

#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "google/protobuf/text_format.h"
#include "gtest/gtest.h"
#include "kv/format/wire.h"
#include "rasputin/change/v1/change.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "server/front/access/request_check.h"
#include "server/front/access/testing/test_book.h"

namespace rasputin::server {
namespace {

template <typename Request>
absl::Cord EncodeText(const std::string& text) {
  Request request;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &request)) << text;
  return absl::Cord(request.SerializeAsString());
}

// Makes requests of one kind, and names their fields.
struct IntervalForm {
  absl::Cord Encode(const std::string& first, const std::string& rest) const {
    return encode(absl::StrCat(before, first, " ", between, rest, after));
  }

  Demand demand;
  absl::Cord (*encode)(const std::string& text);
  std::string before;
  std::string start;
  std::string between{};
  std::string after{};
};

const IntervalForm kIntervalForms[] = {
    {Demand::kScan, EncodeText<kv::v1::ScanRequest>, "limit: 3 ", "start"},
    {Demand::kSubscribe, EncodeText<change::v1::SubscribeRequest>, "after: 3 ", "start"},
    {Demand::kWatch, EncodeText<change::v1::WatchRequest>, "after: 3 ", "key"},
    {Demand::kSnapshot, EncodeText<txn::v1::SnapshotRequest>,
     "hold_ms: 3 intervals {start: 'b' end: 'c'} intervals {", "start", "", "}"},
    {Demand::kCommit, EncodeText<txn::v1::CommitRequest>,
     "comparisons {key: 'b' absent: true} operations {get {key: 'b'}} comparisons {", "key",
     "interval {", "}}"},
};

// Returns whether both have the same fields, in any order.
bool IsSameRequest(Demand demand, const absl::Cord& one, const absl::Cord& other) {
  const auto is_same = [&](auto request) {
    auto second = request;
    return request.ParseFromString(std::string(one)) &&
           second.ParseFromString(std::string(other)) &&
           request.SerializeAsString() == second.SerializeAsString();
  };
  if (demand == Demand::kScan) return is_same(kv::v1::ScanRequest());
  if (demand == Demand::kSubscribe) return is_same(change::v1::SubscribeRequest());
  if (demand == Demand::kWatch) return is_same(change::v1::WatchRequest());
  if (demand == Demand::kSnapshot) return is_same(txn::v1::SnapshotRequest());
  return is_same(txn::v1::CommitRequest());
}

TEST(Prefixes, BecomeTheirIntervals) {
  const std::string cases[][2] = {
      {"a/", "a0"}, {"a\\377\\377", "b"}, {"\\0", "\\1"}, {"\\177", "\\200"}, {"\\377\\377", ""}};
  for (const IntervalForm& form : kIntervalForms) {
    for (const auto& [prefix, end] : cases) {
      absl::Cord request = form.Encode("", "prefix: '" + prefix + "'");
      ASSERT_EQ(ExpandPrefixes(form.demand, &request), absl::OkStatus());
      const bool to_end = form.demand == Demand::kWatch && end.empty();
      const absl::Cord expected = form.Encode(form.start + ": '" + prefix + "'",
                                              to_end ? "to_end: true" : "end: '" + end + "'");
      EXPECT_TRUE(IsSameRequest(form.demand, request, expected)) << form.before << prefix;
      const absl::Cord once = request;
      ASSERT_EQ(ExpandPrefixes(form.demand, &request), absl::OkStatus());
      EXPECT_EQ(request, once);
    }
  }
}

TEST(Prefixes, AreRefusedBesideBounds) {
  for (const IntervalForm& form : kIntervalForms) {
    for (absl::Cord request : {form.Encode(form.start + ": 'a'", "prefix: 'a'"),
                               form.Encode("", "prefix: 'a' end: 'b'")}) {
      const absl::Status status = ExpandPrefixes(form.demand, &request);
      EXPECT_TRUE(absl::StrContains(status.message(), "either the prefix or the bounds")) << status;
    }
  }
  absl::Cord watch = EncodeText<change::v1::WatchRequest>("prefix: 'a' to_end: true");
  EXPECT_TRUE(absl::IsInvalidArgument(ExpandPrefixes(Demand::kWatch, &watch)));
}

TEST(Prefixes, EmptyFieldsCountAsAbsentAndRepeatedOnesAreRefused) {
  using kv::v1::ScanRequest;
  const auto with_empty = [](const std::string& text, uint32_t field) {
    std::string empty;
    kv::AppendBytesHeader(field, 0, &empty);
    absl::Cord request = EncodeText<ScanRequest>(text);
    request.Append(empty);
    const absl::Status status = ExpandPrefixes(Demand::kScan, &request);
    return status.ok() ? request : absl::Cord("refused");
  };
  EXPECT_EQ(with_empty("start: 'a'", ScanRequest::kPrefixFieldNumber),
            EncodeText<ScanRequest>("start: 'a'"));
  EXPECT_TRUE(IsSameRequest(Demand::kScan, with_empty("prefix: 'a'", ScanRequest::kEndFieldNumber),
                            EncodeText<ScanRequest>("start: 'a' end: 'b'")));
  EXPECT_EQ(with_empty("prefix: 'a'", ScanRequest::kPrefixFieldNumber), "refused");
}

TEST(Prefixes, NeedTheRightToTheirWholeInterval) {
  const auto principal = PrincipalOf(
      BookOf({Allow(kRead, "default", "ab", "c"), Allow(kRead, "default", "\xff", "\xff\xff")}));
  for (const IntervalForm& form : kIntervalForms) {
    const auto code_of = [&](const std::string& prefix, const std::string& tail = "") {
      absl::Cord request = form.Encode("", "prefix: '" + prefix + "'");
      request.Append(tail);
      absl::Cord results;
      Denials denials;
      return CheckRequest(*principal, form.demand, &request, &results, &denials).code();
    };
    for (const char* prefix : {"ab", "b", "b\\377", "\\377a"})
      EXPECT_EQ(code_of(prefix), absl::StatusCode::kOk) << form.before << prefix;
    for (const char* prefix : {"a", "c", "\\377", "\\377\\377"})
      EXPECT_EQ(code_of(prefix), absl::StatusCode::kPermissionDenied) << form.before << prefix;
    EXPECT_EQ(code_of("b", "\xff"), absl::StatusCode::kInvalidArgument) << form.before;
  }
}

}  // namespace
}  // namespace rasputin::server
