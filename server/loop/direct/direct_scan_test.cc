// Tests the scans of direct_reader.h, and compares their answers with those of a real front end.

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "api/base/random/splitmix64.h"
#include "kv/engine/testing/memory_engine.h"
#include "kv/format/key.h"
#include "kv/format/waiter_key.h"
#include "kv/pairs/state_machine.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "server/front/testing/fake_cluster.h"
#include "server/loop/direct/direct_reader.h"
#include "server/loop/direct/plain_scan.h"

namespace rasputin::server {
namespace {

// Lets something happen just before a snapshot is taken.
class ScannedEngine : public kv::MemoryEngine {
 public:
  std::unique_ptr<kv::EngineIterator> NewPausingIterator(absl::string_view begin,
                                                         absl::string_view end,
                                                         uint64_t passes_max) const override {
    ++snapshots;
    before_snapshot();
    return MemoryEngine::NewPausingIterator(begin, end, passes_max);
  }
  std::function<void()> before_snapshot = [] {};
  mutable int snapshots = 0;
};

class DirectScan : public testing::Test, public range::Clock {
 protected:
  static constexpr uint64_t kFloor = uint64_t{1'000'000} << 16;
  static constexpr uint64_t kClock = kFloor + (uint64_t{1000} << 16);
  static constexpr uint64_t kLater = kClock + (uint64_t{5000} << 16);

  DirectScan() {
    Put("c", "value");
    request_.set_start("b");
    request_.set_end("f");
  }

  consensus::ClockReading Now() override { return now_; }
  std::shared_ptr<range::ReadPermit> Grant(const std::string& start, const std::string& end) {
    auto granted = std::make_shared<range::ReadPermit>();
    granted->engine = &engine_;
    granted->collection_id = 2;
    granted->start = start;
    granted->end = end;
    granted->until.Store(consensus::DualInstant::At(now_).Plus(std::chrono::seconds(1)));
    granted->clock_version = kClock;
    granted->floor = granted->ceiling = kFloor;
    table_.Add(granted);
    return granted;
  }
  void Put(const std::string& key, const std::string& value, kv::RowHeader header = {7}) {
    kv::EngineBatch batch;
    batch.Put(kv::DataKey(2, key), kv::EncodeRowHeader(header, value.size()) + value);
    ASSERT_TRUE(engine_.Write(batch).ok());
  }
  void Delete(const std::string& key) {
    kv::EngineBatch batch;
    batch.Delete(kv::DataKey(2, key));
    ASSERT_TRUE(engine_.Write(batch).ok());
  }
  // Returns the response, unless the scan is left to the event loop.
  std::optional<std::string> Serve(const std::string& bytes) {
    absl::Cord request(bytes);
    absl::Cord response;
    const bool served = reader_.Serve(DirectReader::kScanPath, &request, &response);
    EXPECT_EQ(request, bytes);
    return served ? std::optional(std::string(response)) : std::nullopt;
  }
  bool Serves() { return Serve(request_.SerializeAsString()).has_value(); }
  // Scans under a new permit, which knows of no scan that was given up.
  bool ServesAnew() {
    permit_ = Grant("b", "m");
    return Serves();
  }

  consensus::ClockReading now_;
  ScannedEngine engine_;
  PermitTable table_;
  DirectReader::Round reported_;
  DirectReader reader_{kv::Limits(), &table_, this,
                       [this](const auto& round) { reported_ = round; }};
  std::shared_ptr<range::ReadPermit> permit_ = Grant("b", "m");
  kv::v1::ScanRequest request_;
};

// Has three ranges, whose rows the front end reads through kv::ScanPage.
class DirectScanBesideAFrontEnd : public DirectScan {
 protected:
  DirectScanBesideAFrontEnd() {
    cluster_.SplitSilently(kv::FullKey(2, "c"), 50);
    cluster_.SplitSilently(kv::FullKey(2, "eb"), 51);
    for (const uint64_t range : {2, 50, 51}) {
      cluster_.SetLeader(range, 1);
      cluster_.TellObservers(range);
    }
    cluster_.Settle();
    cluster_.intercept = [this](StoreId, const range::Request& request) {
      return request.operation == kv::Operation::kScan ? std::optional(ReadPage(request))
                                                       : std::nullopt;
    };
  }

  range::Response ReadPage(const range::Request& request) {
    const range::RangeDescriptor& range = *cluster_.RangeOf(request.first_key);
    kv::RangeScope scope{range.range_id(), 2};
    scope.floor = kFloor;
    scope.clock = kClock;
    range::Response response;
    response.body = kv::ScanPage(scope, absl::ClippedSubstr(range.start_key(), 8),
                                 absl::ClippedSubstr(range.end_key(), 8), request.body, engine_)
                        .value()
                        .response;
    return response;
  }
  uint64_t Below(uint64_t count) { return api::NextSplitMix64(&random_) % count; }
  std::string AnyKey() {
    std::string key;
    for (uint64_t size = 1 + Below(2); size > 0; --size) key += static_cast<char>('a' + Below(7));
    return key;
  }
  void ChangeARow() {
    if (Below(3) == 0) return Delete(AnyKey());
    const uint64_t ends[] = {0, 0, 0, kFloor, kLater};
    const kv::RowHeader header{kFloor - Below(1000), ends[Below(5)], Below(4) == 0 ? 9u : 0u};
    const std::string value(Below(10) == 0 ? Below(20'000) : Below(4) * 50, 'v');
    Put(AnyKey(), value, header);
  }
  kv::v1::ScanRequest AnyRequest() {
    kv::v1::ScanRequest request;
    if (Below(2) == 0) request.set_collection("default");
    if (Below(8) != 0) request.set_start(AnyKey());
    if (Below(3) != 0) request.set_end(AnyKey());
    if (Below(3) != 0) request.set_limit(Below(12));
    if (Below(4) == 0) request.set_page_rows_max(static_cast<uint32_t>(Below(12)));
    if (Below(4) == 0) request.set_page_bytes_max(static_cast<uint32_t>(Below(1000)));
    request.set_keys_only(Below(4) == 0);
    return request;
  }

  FakeCluster cluster_{1};
  uint64_t random_ = 1;
};

TEST_F(DirectScanBesideAFrontEnd, GivesTheBytesOfTheUsualWayOrNothing) {
  int served = 0;
  int resumed_at_a_range = 0;
  int declined_with_one_page = 0;
  for (int i = 0; i < 5000; ++i) {
    ChangeARow();
    Grant("", "c");
    Grant("c", "eb");
    Grant("eb", "");
    const kv::v1::ScanRequest request = AnyRequest();
    const FakeCall usual = cluster_.Call(1, Rpc::kKvScan, request);
    ASSERT_TRUE(usual.ok()) << usual.result->message;
    const std::optional<std::string> direct = Serve(request.SerializeAsString());
    if (!direct.has_value()) {
      declined_with_one_page += usual.pages.size() == 1 ? 1 : 0;
      continue;
    }
    ASSERT_EQ(usual.encoded_pages, std::vector<std::string>{*direct}) << request.DebugString();
    ++served;
    resumed_at_a_range += usual.pages[0].resume_key() == "eb" ? 1 : 0;
  }
  EXPECT_GT(served, 1000);
  EXPECT_GT(resumed_at_a_range, 10);
  EXPECT_GT(declined_with_one_page, 0);
}

TEST_F(DirectScan, LeavesUnusualRequestsToTheLoopWithoutReading) {
  const std::string plain = request_.SerializeAsString();
  for (const char* const field :
       {"\x20\x02", "\x48\x01", "\x50\x01", "\x58\x01", "\x60\x01", "\x68\x01", "\x70\x01",
        "\x80\x01\x01", "\xa8\x05\x01", "\xb0\x05\x01", "\x0a\x01x", "\x12"}) {
    EXPECT_EQ(Serve(plain + field), std::nullopt) << testing::PrintToString(field);
  }
  for (const std::string& end :
       {std::string("b"), std::string("n"), std::string(), std::string(8193, 'c')}) {
    request_.set_end(end);
    EXPECT_FALSE(Serves()) << end;
  }
  EXPECT_EQ(engine_.snapshots, 0);
  EXPECT_NE(Serve(plain + "\x20\x01"), std::nullopt);
}

TEST_F(DirectScan, ReadsNothingWhileTheRangeHasLocksOrIsBeingWritten) {
  permit_->floor = range::ReadPermit::kSuspended;
  EXPECT_FALSE(Serves());
  permit_->floor = kFloor - 1;
  EXPECT_FALSE(Serves());
  EXPECT_EQ(engine_.snapshots, 0);
  permit_->floor = kFloor;
  EXPECT_TRUE(Serves());
}

TEST_F(DirectScan, WithholdsAPageIfACommandCameBeforeItsSnapshot) {
  engine_.before_snapshot = [this] { permit_->floor = permit_->ceiling = kFloor + 1; };
  EXPECT_FALSE(Serves());
  EXPECT_TRUE(Serves());
}

TEST_F(DirectScan, WithholdsAPageIfThePermitEndedDuringTheRead) {
  engine_.before_snapshot = [this] { permit_->revoked = true; };
  EXPECT_FALSE(Serves());
  engine_.before_snapshot = [this] { now_.raw = permit_->until.Load().raw; };
  EXPECT_FALSE(ServesAnew());
  EXPECT_EQ(engine_.snapshots, 2);
}

TEST_F(DirectScan, LeavesARowNearItsExpiryToTheLoopEvenIfItIsOnlyTheResumeKey) {
  request_.set_limit(1);
  Put("d", "", {7, kClock + 1});
  EXPECT_FALSE(ServesAnew());
  Put("d", "", {7, kLater});
  EXPECT_TRUE(ServesAnew());
}

TEST_F(DirectScan, LeavesTheWaitersOfLocksToTheLoop) {
  Put(absl::StrCat("c", kv::kTicketBegin, 9), "", {7, 0, 9});
  EXPECT_FALSE(Serves());
}

TEST_F(DirectScan, LeavesLargeColdAndDamagedRowsToTheLoop) {
  request_.set_keys_only(true);
  Put("d", std::string(kPlainScanBytesMax, 'v'));
  EXPECT_FALSE(ServesAnew());
  Put("d", "");
  engine_.SetCold(/*seed=*/1, /*one_in=*/1);
  EXPECT_FALSE(ServesAnew());
  engine_.SetCold(/*seed=*/1, /*one_in=*/0);
  EXPECT_TRUE(ServesAnew());
  ASSERT_TRUE(engine_.StartFlush().ok());
  engine_.CompleteFlush();
  ASSERT_EQ(engine_.Damage(0, 1), 1u);
  EXPECT_FALSE(ServesAnew());
}

TEST_F(DirectScan, GivesUpAmongDeadRowsAndThenTriesLessAndLess) {
  for (uint64_t i = 0; i < kPlainScanPassesMax + 2; ++i) Put(absl::StrCat("b", i), "", {7, kFloor});
  for (int i = 0; i < 1000; ++i) ASSERT_FALSE(Serves());
  EXPECT_LT(engine_.snapshots, 25);
  request_.set_start("c");
  int tries = 1;
  while (!Serves()) ASSERT_LE(++tries, 65);
  EXPECT_TRUE(Serves());
}

TEST_F(DirectScan, GetsAPartOfEachRoundWhileOtherRequestsArrive) {
  engine_.before_snapshot = [this] { now_.boot += std::chrono::microseconds(100); };
  const auto served_in_a_round = [this] {
    reader_.BeginRound();
    int served = 0;
    for (int i = 0; i < 10; ++i) served += Serves() ? 1 : 0;
    return served;
  };
  EXPECT_EQ(served_in_a_round(), 10);
  absl::Cord other;
  EXPECT_FALSE(reader_.Serve("/rasputin.kv.v1.KvService/Set", &other, &other));
  EXPECT_EQ(served_in_a_round(), 3);
  for (int i = 0; i < 16; ++i) reader_.BeginRound();
  EXPECT_EQ(served_in_a_round(), 10);
}

TEST_F(DirectScan, CountsEachScanOnceWithTheKeysThatItCovers) {
  Put("d", "");
  request_.set_limit(1);
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(Serves());
  reader_.EndRound();
  EXPECT_EQ(reported_.scans.count, 100u);
  std::vector<range::DirectReadLoad> loads;
  table_.TakeLoads(&loads);
  table_.TakeLoads(&loads);
  uint64_t scans = 0;
  for (const range::DirectReadLoad& load : loads) {
    scans += load.reads;
    EXPECT_EQ(load.full_key, kv::FullKey(2, "b"));
    EXPECT_EQ(load.end_key, kv::FullKey(2, "d"));
  }
  EXPECT_EQ(scans, 100u);
}

}  // namespace
}  // namespace rasputin::server
