// Tests scans and batches over several ranges, also while those split, over FakeCluster. kv/ tests
// the meaning of single operations.

#include <string>
#include <vector>

#include "api/route/full_key.h"
#include "gtest/gtest.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "server/front/testing/fake_cluster.h"

namespace rasputin::server {
namespace {

using range::Outcome;

// The ranges [.., d), [d, h) and [h, ..) have different leaders, and hold the keys a to j with the
// values A to J.
class ThreeRanges : public ::testing::Test {
 protected:
  ThreeRanges() {
    for (char c = 'a'; c <= 'j'; ++c) {
      kv::v1::SetRequest request;
      request.set_key(std::string(1, c));
      request.set_value(std::string(1, static_cast<char>(c - 'a' + 'A')));
      EXPECT_TRUE(cluster_.Call(1, Rpc::kKvSet, request).ok());
    }
    cluster_.SplitSilently(api::FullKey(2, "d"), 50);
    cluster_.SplitSilently(api::FullKey(2, "h"), 51);
    cluster_.SetLeader(50, 2);
    cluster_.SetLeader(51, 3);
    for (const uint64_t range : {2, 50, 51}) cluster_.TellObservers(range);
    cluster_.Settle();
  }

  std::string Rows(const FakeCall& call) {
    std::string rows;
    for (const auto& page : call.pages) {
      for (const auto& row : page.rows()) rows += row.key();
    }
    return rows;
  }

  FakeCluster cluster_;
};

kv::v1::ScanRequest PageByPage() {
  kv::v1::ScanRequest request;
  request.set_each_page(true);
  return request;
}

kv::v1::BatchRequest BatchOf(const std::vector<std::string>& operations) {
  kv::v1::BatchRequest request;
  for (const std::string& operation : operations) {
    if (operation.size() == 1) {
      request.add_operations()->mutable_get()->set_key(operation);
    } else {
      auto* set = request.add_operations()->mutable_set();
      set->set_key(operation.substr(0, 1));
      set->set_value(operation.substr(1));
    }
  }
  return request;
}

void AddId(kv::v1::BatchRequest* request) {
  request->mutable_request_id()->set_client_id(9);
  request->mutable_request_id()->set_sequence(100);
  request->mutable_request_id()->set_issued_at_ms(1000);
}

TEST_F(ThreeRanges, AScanGoesThroughAllRangesInOrder) {
  for (uint64_t store = 1; store <= 3; ++store) {
    const FakeCall call = cluster_.Call(store, Rpc::kKvScan, kv::v1::ScanRequest());
    ASSERT_TRUE(call.ok()) << call.result->message;
    EXPECT_EQ(Rows(call), "abcdefghij");
    EXPECT_FALSE(call.pages.back().more());
  }
}

TEST_F(ThreeRanges, AScanKeepsToItsBoundsAndItsLimit) {
  const struct {
    std::string start, end;
    uint64_t limit;
    uint32_t page;
    std::string rows;
  } kCases[] = {
      {"c", "i", 0, 0, "cdefgh"},   {"", "", 5, 0, "abcde"}, {"", "", 5, 2, "abcde"},
      {"d", "h", 0, 0, "defg"},     {"", "", 3, 0, "abc"},   {"i", "i", 0, 0, ""},
      {"", "", 0, 1, "abcdefghij"},
  };
  for (const auto& c : kCases) {
    kv::v1::ScanRequest request;
    request.set_start(c.start);
    request.set_end(c.end);
    request.set_limit(c.limit);
    request.set_page_rows_max(c.page);
    const FakeCall call = cluster_.Call(1, Rpc::kKvScan, request);
    ASSERT_TRUE(call.ok()) << call.result->message;
    EXPECT_EQ(Rows(call), c.rows) << c.start << ".." << c.end << " limit " << c.limit;
  }
}

TEST_F(ThreeRanges, TheResumeKeyOfALimitedScanGoesOnWithoutGapOrRepetition) {
  kv::v1::ScanRequest request;
  request.set_limit(3);
  std::string rows;
  for (int i = 0; i < 10; ++i) {
    const FakeCall call = cluster_.Call(2, Rpc::kKvScan, request);
    rows += Rows(call);
    if (!call.pages.back().more()) break;
    request.set_start(call.pages.back().resume_key());
  }
  EXPECT_EQ(rows, "abcdefghij");
}

TEST_F(ThreeRanges, AScanWaitsForItsClientBetweenPages) {
  FakeCall call;
  call.takes_pages = false;
  cluster_.Start(1, Rpc::kKvScan, PageByPage().SerializeAsString(), &call);
  cluster_.Settle();
  EXPECT_EQ(call.pages.size(), 1u);
  cluster_.front(1).Resume(call.id);
  cluster_.Settle();
  EXPECT_EQ(call.pages.size(), 2u);
  EXPECT_FALSE(call.result.has_value());
  cluster_.front(1).Resume(call.id);
  cluster_.RunUntilDone(call);
  EXPECT_EQ(Rows(call), "abcdefghij");
}

TEST_F(ThreeRanges, AScanGoesOnThroughASplitBetweenItsPages) {
  FakeCall call;
  call.takes_pages = false;
  kv::v1::ScanRequest request;
  request.set_page_rows_max(2);
  cluster_.Start(1, Rpc::kKvScan, request.SerializeAsString(), &call);
  cluster_.Settle();
  cluster_.SplitSilently(api::FullKey(2, "f"), 52);
  cluster_.SplitSilently(api::FullKey(2, "b"), 53);
  call.takes_pages = true;
  cluster_.front(1).Resume(call.id);
  cluster_.RunUntilDone(call);
  EXPECT_TRUE(call.ok());
  EXPECT_EQ(Rows(call), "abcdefghij");
}

TEST_F(ThreeRanges, AScanEndsAtTheEndOfItsCollection) {
  cluster_.SplitSilently(api::KeyPrefix(3), 60);
  const FakeCall call = cluster_.Call(3, Rpc::kKvScan, kv::v1::ScanRequest());
  EXPECT_TRUE(call.ok());
  EXPECT_EQ(Rows(call), "abcdefghij");
}

// [T-98]
TEST_F(ThreeRanges, ASmallResultOfSeveralRangesIsOneResponseAndWritesNothing) {
  cluster_.intercept = [](StoreId, const range::Request& request) {
    EXPECT_FALSE(kv::IsWrite(request.operation));
    return std::optional<range::Response>();
  };
  const struct {
    bool reverse;
    uint64_t limit;
    std::string rows, start, end, resume_key;
  } kCases[] = {{false, 0, "abcdefghij", "", "", ""},
                {true, 0, "jihgfedcba", "", "", ""},
                {false, 5, "abcde", "", "f", "f"},
                {true, 3 + 4, "jihgfed", "d", "", "d"}};
  for (const auto& c : kCases) {
    kv::v1::ScanRequest request;
    request.set_reverse(c.reverse);
    request.set_limit(c.limit);
    const FakeCall call = cluster_.Call(1, Rpc::kKvScan, request);
    ASSERT_EQ(call.pages.size(), 1u);
    EXPECT_EQ(Rows(call), c.rows);
    EXPECT_EQ(call.pages[0].covered().start(), c.start);
    EXPECT_EQ(call.pages[0].covered().end(), c.end);
    EXPECT_EQ(call.pages[0].more(), c.limit != 0);
    EXPECT_EQ(call.pages[0].resume_key(), c.resume_key);
  }
}

TEST_F(ThreeRanges, PiecesThatHaveChangedMeanwhileAreReadAgainFromASnapshot) {
  bool moved = false;
  int closes = 0;
  cluster_.intercept = [&](StoreId, const range::Request& request) {
    closes += request.operation == kv::Operation::kClose;
    if (request.operation == kv::Operation::kScan && request.range == RangeId(51) && !moved) {
      moved = true;
      kv::v1::DeleteRequest from;
      from.set_key("a");
      kv::v1::SetRequest to;
      to.set_key("z");
      EXPECT_TRUE(cluster_.Call(3, Rpc::kKvDelete, from).ok());
      EXPECT_TRUE(cluster_.Call(3, Rpc::kKvSet, to).ok());
    }
    return std::optional<range::Response>();
  };
  EXPECT_EQ(Rows(cluster_.Call(1, Rpc::kKvScan, kv::v1::ScanRequest())), "bcdefghijz");
  EXPECT_GE(closes, 3);
}

TEST_F(ThreeRanges, EachPageIsRefusedBesideAVersion) {
  kv::v1::ScanRequest request = PageByPage();
  request.set_snapshot(true);
  EXPECT_EQ(cluster_.Call(1, Rpc::kKvScan, request).result->code,
            absl::StatusCode::kInvalidArgument);
}

// The middle range is empty when it is read, and is written to before the last one is.
TEST_F(ThreeRanges, AResponseSpeaksOfWhatWasReadAtOneInstant) {
  for (const char* key : {"d", "e", "f", "g"}) {
    kv::v1::DeleteRequest request;
    request.set_key(key);
    ASSERT_TRUE(cluster_.Call(1, Rpc::kKvDelete, request).ok());
  }
  bool written = false;
  cluster_.intercept = [&](StoreId, const range::Request& request) {
    if (request.operation == kv::Operation::kScan && request.range == RangeId(51) && !written) {
      written = true;
      for (const char* key : {"e", "z"}) {  // A reader at one instant that sees z also sees e.
        kv::v1::SetRequest set;
        set.set_key(key);
        EXPECT_TRUE(cluster_.Call(3, Rpc::kKvSet, set).ok());
      }
    }
    return std::optional<range::Response>();
  };
  const FakeCall call = cluster_.Call(1, Rpc::kKvScan, PageByPage());
  ASSERT_TRUE(call.ok()) << call.result->message;
  ASSERT_TRUE(written);
  EXPECT_EQ(Rows(call), "abchijz");
  ASSERT_EQ(call.pages.size(), 2u);
  EXPECT_EQ(call.pages[0].covered().start(), "");
  EXPECT_EQ(call.pages[0].covered().end(), "d");
  EXPECT_EQ(call.pages[1].covered().start(), "h") << "it says nothing of e";
  EXPECT_EQ(call.pages[1].covered().end(), "");
}

TEST_F(ThreeRanges, WhatAScanIsAskedForEndsWhatItsResponsesSpeakOf) {
  kv::v1::ScanRequest request;
  request.set_start("b");
  request.set_end("f");
  const FakeCall bounded = cluster_.Call(1, Rpc::kKvScan, request);
  EXPECT_EQ(bounded.pages.front().covered().start(), "b");
  EXPECT_EQ(bounded.pages.back().covered().end(), "f");
  request.set_limit(1);
  const FakeCall limited = cluster_.Call(1, Rpc::kKvScan, request);
  ASSERT_EQ(limited.pages.size(), 1u);
  EXPECT_EQ(limited.pages[0].covered().end(), limited.pages[0].resume_key());
}

// A page that ends among deletions has no rows. A quick scan sends one only at its end.
TEST_F(ThreeRanges, EmptyPagesInTheMiddleAreNotShown) {
  int empty = 0;
  cluster_.intercept = [&](StoreId, const range::Request& request) {
    std::optional<range::Response> answer;
    kv::v1::ScanRequest scan;
    if (request.operation != kv::Operation::kScan || ++empty > 20) return answer;
    EXPECT_TRUE(scan.ParseFromString(std::string(request.body)));
    kv::v1::ScanResponse page;
    page.set_more(true);
    page.set_resume_key(scan.start() + "!");
    answer.emplace();
    answer->body = absl::Cord(page.SerializeAsString());
    return answer;
  };
  kv::v1::ScanRequest request = PageByPage();
  request.set_start("a");
  request.set_limit(2);
  const FakeCall call = cluster_.Call(1, Rpc::kKvScan, request);
  EXPECT_EQ(Rows(call), "bc");
  ASSERT_EQ(call.pages.size(), 1u);
  EXPECT_EQ(call.pages[0].covered().start(), "a" + std::string(20, '!'));
  EXPECT_EQ(cluster_.front(1).counters().empty_pages, 20u);
}

TEST_F(ThreeRanges, ASlowScanWithoutRowsSaysHowFarItHasCome) {
  bool held_up = false;
  cluster_.intercept = [&](StoreId, const range::Request& request) {
    std::optional<range::Response> answer;
    kv::v1::ScanRequest scan;
    if (request.operation != kv::Operation::kScan) return answer;
    EXPECT_TRUE(scan.ParseFromString(std::string(request.body)));
    answer.emplace();
    // Every other request is held up, so that each page takes 30 ms.
    held_up = !held_up;
    if (held_up) {
      answer->outcome = range::Outcome::kLocked;
      answer->retry_after = std::chrono::milliseconds(30);
      return answer;
    }
    kv::v1::ScanResponse page;
    page.set_more(true);
    page.set_resume_key(scan.start() + "!");
    answer->body = absl::Cord(page.SerializeAsString());
    return answer;
  };
  kv::v1::ScanRequest request = PageByPage();
  request.set_start("a");
  request.set_limit(1);
  FakeCall call;
  cluster_.Start(1, Rpc::kKvScan, request.SerializeAsString(), &call, std::chrono::seconds(1));
  cluster_.RunUntilDone(call);
  EXPECT_FALSE(call.ok());
  ASSERT_GE(call.pages.size(), 7u);
  EXPECT_EQ(call.pages[0].covered().start(), "a!!!");
  EXPECT_EQ(call.pages[0].resume_key(), "a!!!!");
  EXPECT_TRUE(call.pages.back().more());
  EXPECT_GE(call.pages.back().resume_key().size(), 28u);
}

TEST_F(ThreeRanges, AScanLastsAsLongAsItGetsOnOrItsDeadlineAllows) {
  const auto run = [this](Instant deadline, int minutes) {
    FakeCall call;
    call.takes_pages = false;
    ClientCall scan;
    scan.method = Rpc::kKvScan;
    scan.request = PageByPage().SerializeAsString();
    scan.deadline = deadline;
    scan.completion = &call;
    call.id = cluster_.front(1).Start(cluster_.now, std::move(scan));
    cluster_.Settle();
    for (int i = 0; i < minutes; ++i) {
      cluster_.Advance(std::chrono::minutes(1) + std::chrono::seconds(1));
      cluster_.front(1).Resume(call.id);
      cluster_.Settle();
    }
    EXPECT_TRUE(call.result.has_value());
    return call.result->code;
  };
  EXPECT_EQ(run(Instant::max(), 3), absl::StatusCode::kOk);
  EXPECT_EQ(run(cluster_.now.boot + std::chrono::minutes(5), 3), absl::StatusCode::kOk);
  EXPECT_EQ(run(cluster_.now.boot + std::chrono::seconds(90), 3),
            absl::StatusCode::kDeadlineExceeded);
  // A scan waits for each page no longer than any other call without a deadline.
  cluster_.SetLeader(50, 0);
  FakeCall call;
  ClientCall scan;
  scan.method = Rpc::kKvScan;
  scan.completion = &call;
  call.id = cluster_.front(1).Start(cluster_.now, std::move(scan));
  for (int i = 0; i < 70 && !call.result.has_value(); ++i) {
    cluster_.Advance(std::chrono::seconds(1));
  }
  ASSERT_TRUE(call.result.has_value());
  EXPECT_FALSE(call.ok());
}

TEST_F(ThreeRanges, ABatchOverSeveralRangesGivesEachOperationItsResultInOrder) {
  for (uint64_t store = 1; store <= 3; ++store) {
    const FakeCall call =
        cluster_.Call(store, Rpc::kKvBatch, BatchOf({"j", "a", "e", "b", "zNew"}));
    ASSERT_TRUE(call.ok()) << call.result->message;
    const auto response = call.Body<kv::v1::BatchResponse>();
    ASSERT_EQ(response.results_size(), 5);
    EXPECT_EQ(response.results(0).get().value(), "J");
    EXPECT_EQ(response.results(1).get().value(), "A");
    EXPECT_EQ(response.results(2).get().value(), "E");
    EXPECT_EQ(response.results(3).get().value(), "B");
    EXPECT_TRUE(response.results(4).has_set());
  }
}

TEST_F(ThreeRanges, ABatchOfOneRangeIsSentWhole) {
  absl::Cord seen;
  cluster_.intercept = [&](StoreId, const range::Request& request) {
    if (request.operation == kv::Operation::kBatch) seen = request.body;
    return std::optional<range::Response>();
  };
  const kv::v1::BatchRequest request = BatchOf({"aX", "bY", "c"});
  EXPECT_TRUE(cluster_.Call(1, Rpc::kKvBatch, request).ok());
  EXPECT_EQ(seen, request.SerializeAsString());
}

TEST_F(ThreeRanges, ABatchThatASplitOvertakesIsDividedAgain) {
  cluster_.SplitSilently(api::FullKey(2, "f"), 52);
  cluster_.SetLeader(52, 3);
  const FakeCall call = cluster_.Call(1, Rpc::kKvBatch, BatchOf({"dX", "eY", "fZ", "g"}));
  ASSERT_TRUE(call.ok());
  const auto response = call.Body<kv::v1::BatchResponse>();
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(response.results(i).has_set()) << i;
  EXPECT_EQ(response.results(3).get().value(), "G");
}

TEST_F(ThreeRanges, ARangeThatRefusesSpoilsOnlyItsOwnOperations) {
  cluster_.intercept = [&](StoreId, const range::Request& request) {
    std::optional<range::Response> answer;
    if (request.operation == kv::Operation::kBatch && request.range == RangeId(50)) {
      answer.emplace();
      answer->outcome = Outcome::kOutcomeUnknown;
    }
    return answer;
  };
  const FakeCall call = cluster_.Call(1, Rpc::kKvBatch, BatchOf({"aX", "eY", "jZ"}));
  ASSERT_TRUE(call.ok());
  const auto response = call.Body<kv::v1::BatchResponse>();
  EXPECT_TRUE(response.results(0).has_set());
  EXPECT_EQ(response.results(1).error().code(), static_cast<int>(absl::StatusCode::kUnknown));
  EXPECT_EQ(response.results(1).error().detail().reason(),
            rasputin::v1::ERROR_REASON_OUTCOME_UNKNOWN);
  EXPECT_TRUE(response.results(2).has_set());
}

TEST_F(ThreeRanges, ARepeatedBatchGetsItsFirstResultsHoweverItIsDivided) {
  kv::v1::BatchRequest request;
  for (const char* key : {"x", "a", "e"}) {
    auto* cas = request.add_operations()->mutable_cas();
    cas->set_key(std::string("new-") + key);
    cas->set_value("1");
    cas->set_expected_absent(true);
    request.add_operations()->mutable_get()->set_key(key);
  }
  AddId(&request);
  const auto first = cluster_.Call(1, Rpc::kKvBatch, request).Body<kv::v1::BatchResponse>();
  const auto second = cluster_.Call(2, Rpc::kKvBatch, request).Body<kv::v1::BatchResponse>();
  for (int i = 0; i < 6; i += 2) {
    EXPECT_EQ(first.results(i).cas().success(), second.results(i).cas().success()) << i;
    EXPECT_EQ(first.results(i).cas().version(), second.results(i).cas().version()) << i;
  }
}

TEST_F(ThreeRanges, ABatchFindsRangesThatItsNodeDoesNotKnow) {
  cluster_.RestartFront(2);
  const FakeCall call = cluster_.Call(2, Rpc::kKvBatch, BatchOf({"a", "e", "j"}));
  ASSERT_TRUE(call.ok());
  const auto response = call.Body<kv::v1::BatchResponse>();
  EXPECT_EQ(response.results(0).get().value(), "A");
  EXPECT_EQ(response.results(1).get().value(), "E");
  EXPECT_EQ(response.results(2).get().value(), "J");
}

// The two parsers that read a scan must not crash if only one of them accepts a length of six
// bytes.
TEST_F(ThreeRanges, OnlyAFieldThatAsksForSomethingMakesASetACommit) {
  const auto commits_after = [this](const std::string& request) {
    FakeCall call;
    cluster_.Start(1, Rpc::kKvSet, request, &call);
    cluster_.RunUntilDone(call);
    EXPECT_TRUE(call.ok());
    return cluster_.requests_executed(kv::Operation::kCommit);
  };
  const std::string key = "\x12\x01k";
  // These two are `keep_expiry` and `idempotency_key`.
  EXPECT_EQ(commits_after(std::string("\x40\x00", 2) + key + std::string("\x4a\x00", 2)), 0u);
  EXPECT_EQ(commits_after("\x40\x01" + key), 1u);
}

TEST_F(ThreeRanges, AScanWithALengthOfSixBytesIsRefused) {
  kv::v1::ScanRequest request;
  request.set_start("a");
  std::string bytes = request.SerializeAsString();
  bytes.replace(bytes.size() - 2, 1, std::string("\x81\x80\x80\x80\x80\0", 6));
  FakeCall call;
  cluster_.Start(1, Rpc::kKvScan, bytes, &call);
  cluster_.RunUntilDone(call);
  EXPECT_EQ(call.result->code, absl::StatusCode::kInvalidArgument);
}

}  // namespace
}  // namespace rasputin::server
