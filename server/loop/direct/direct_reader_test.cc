// Tests direct_reader.h together with its permit table and its parser.

#include "server/loop/direct/direct_reader.h"

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "kv/engine/testing/memory_engine.h"
#include "kv/format/key.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "server/front/services/keys/pipeline_message.h"

namespace rasputin::server {
namespace {

constexpr char kLoop[] = "(left to the event loop)";

class WatchedEngine : public kv::MemoryEngine {
 public:
  absl::StatusOr<std::optional<std::string>> Get(absl::string_view key) const override {
    on_get();
    return MemoryEngine::Get(key);
  }
  std::function<void()> on_get = [] {};
};

class DirectReaderTest : public testing::Test, public range::Clock {
 protected:
  DirectReaderTest() { Put("c", "value"); }

  consensus::ClockReading Now() override { return now; }
  std::shared_ptr<range::ReadPermit> Grant(const std::string& start, const std::string& end,
                                           const std::string& name = "", uint64_t id = 2) {
    auto granted = std::make_shared<range::ReadPermit>();
    granted->engine = &engine;
    granted->collection = name;
    granted->collection_id = id;
    granted->start = start;
    granted->end = end;
    granted->until.Store(consensus::DualInstant::At(now).Plus(std::chrono::seconds(1)));
    table.Add(granted);
    return granted;
  }
  void Put(const std::string& key, const std::string& value) {
    kv::EngineBatch batch;
    batch.Put(kv::DataKey(2, key), kv::EncodeRowHeader({7}, value.size()).append(value));
    ASSERT_TRUE(engine.Write(batch).ok());
  }
  static std::string Request(const std::string& key, const std::string& collection = "") {
    kv::v1::GetRequest request;
    request.set_collection(collection);
    request.set_key(key);
    return request.SerializeAsString();
  }
  std::string Serve(const std::string& bytes) {
    absl::Cord request(bytes);
    absl::Cord answer;
    if (!reader.Serve(DirectReader::kGetPath, &request, &answer)) return kLoop;
    kv::v1::GetResponse response;
    EXPECT_TRUE(response.ParseFromString(std::string(answer)));
    EXPECT_EQ(response.version(), response.found() ? 7u : 0u);
    return response.found() ? response.value() : "(absent)";
  }
  std::string Get(const std::string& key) { return Serve(Request(key)); }
  // Leaves in `message` what the event loop would get.
  kv::v1::PipelineResponse Pipeline(kv::v1::PipelineRequest* message) {
    absl::Cord request(message->SerializeAsString());
    absl::Cord page;
    if (reader.Serve(DirectReader::kPipelinePath, &request, &page)) request.Clear();
    kv::v1::PipelineResponse response;
    EXPECT_TRUE(message->ParseFromString(std::string(request)));
    EXPECT_TRUE(response.ParseFromString(std::string(page)));
    return response;
  }

  consensus::ClockReading now;
  WatchedEngine engine;
  PermitTable table;
  DirectReader::Round reported;
  DirectReader reader{kv::Limits(), &table, this, [this](const auto& round) { reported = round; }};
  const std::shared_ptr<range::ReadPermit> permit = Grant("b", "m");
};

TEST_F(DirectReaderTest, AnswersOnlyWithinThePermit) {
  EXPECT_EQ(Get("a"), kLoop);
  EXPECT_EQ(Get("b"), "(absent)");
  EXPECT_EQ(Get("c"), "value");
  EXPECT_EQ(Get(std::string(8192, 'c')), "(absent)");
  EXPECT_EQ(Get("m"), kLoop);
  EXPECT_EQ(Serve(Request("c", "default")), "value");
  EXPECT_EQ(Serve(Request("c", "other")), kLoop);
}

TEST_F(DirectReaderTest, ReadsNothingWhileTheRangeHasLocks) {
  permit->floor = range::ReadPermit::kSuspended;
  engine.on_get = [this] { permit->floor = 9; };
  EXPECT_EQ(Get("c"), kLoop);
  EXPECT_EQ(Get("d"), kLoop);
  permit->floor = 9;
  EXPECT_EQ(Get("c"), "value");
}

TEST_F(DirectReaderTest, CallsNoKeyAbsentThatACommandMayJustHaveDeleted) {
  engine.on_get = [this] { ++permit->ceiling; };
  EXPECT_EQ(Get("d"), kLoop);
  EXPECT_EQ(Get("c"), "value");
}

TEST_F(DirectReaderTest, ShowsAnExpiringRowOnlyWhileClockAndCommandsAreBeforeItsEnd) {
  const uint64_t expires = kv::VersionAfter(7, 900);
  kv::EngineBatch batch;
  batch.Put(kv::DataKey(2, "e"), kv::EncodeRowHeader({7, expires, 5}, 1) + "v");
  ASSERT_TRUE(engine.Write(batch).ok());
  permit->floor = 9;
  absl::Cord request(Request("e"));
  absl::Cord answer;
  ASSERT_TRUE(reader.Serve(DirectReader::kGetPath, &request, &answer));
  kv::v1::GetResponse response;
  ASSERT_TRUE(response.ParseFromString(std::string(answer)));
  EXPECT_EQ(response.value(), "v");
  EXPECT_EQ(response.read_version(), 9u);
  EXPECT_EQ(response.expires(), expires);
  EXPECT_EQ(response.lease_id(), 5u);
  permit->ceiling = expires;
  EXPECT_EQ(Get("e"), kLoop);
  permit->ceiling = 9;
  now.boot += std::chrono::milliseconds(450);
  now.wall_us += 450'000;
  EXPECT_EQ(Get("e"), kLoop);
  EXPECT_EQ(Get("c"), "value");
}

TEST_F(DirectReaderTest, LeavesUnusualRequestsToTheLoop) {
  const std::string plain = Request("cc");
  for (const std::string& bytes :
       {std::string(), plain + "\x18\x02", plain + "\x20\x01", plain + plain, plain.substr(0, 3),
        Request(std::string(8193, 'c'))}) {
    EXPECT_EQ(Serve(bytes), kLoop) << testing::PrintToString(bytes);
  }
  EXPECT_EQ(Serve(plain + "\x18\x01"), "(absent)");
}

TEST_F(DirectReaderTest, WithholdsARowIfThePermitWasRevokedDuringTheRead) {
  engine.on_get = [this] { permit->revoked = true; };
  EXPECT_EQ(Get("c"), kLoop);
}

TEST_F(DirectReaderTest, WithholdsARowIfTheLeaseEndedDuringTheRead) {
  engine.on_get = [this] { now.raw = permit->until.Load().raw; };
  EXPECT_EQ(Get("c"), kLoop);
  table.RemoveEnded(now);
  EXPECT_EQ(table.Find("", "c"), nullptr);
}

TEST_F(DirectReaderTest, ThePermitOfAMergedRangeReplacesThoseOfItsParts) {
  permit->revoked = true;
  Grant("a", "");
  EXPECT_EQ(Get("c"), "value");
}

TEST_F(DirectReaderTest, LeavesLargeAndDamagedRowsToTheLoop) {
  ASSERT_TRUE(engine.StartFlush().ok());
  engine.CompleteFlush();
  ASSERT_EQ(engine.Damage(0, 1), 1u);
  EXPECT_EQ(Get("c"), kLoop);
  Put("d", std::string(16 << 10, 'v'));
  EXPECT_EQ(Get("d"), kLoop);
}

TEST_F(DirectReaderTest, LeavesAColdRowToTheLoopUntilItIsLoaded) {
  engine.SetCold(/*seed=*/1, /*one_in=*/1);
  EXPECT_EQ(Get("c"), kLoop);
  ASSERT_TRUE(engine.Get(kv::DataKey(2, "c")).ok());
  EXPECT_EQ(Get("c"), "value");
  kv::v1::PipelineRequest message;
  message.add_operations()->mutable_get()->set_key("d");
  const std::string cold = message.SerializeAsString();
  message.add_operations()->mutable_get()->set_key("c");
  EXPECT_EQ(Pipeline(&message).results_size(), 1);
  EXPECT_EQ(message.SerializeAsString(), cold);
}

TEST_F(DirectReaderTest, AnswersAWholeMessageHoweverLongItsReadsTake) {
  engine.on_get = [this] {
    now.boot += std::chrono::milliseconds(1);
    now.wall_us += 1000;
  };
  kv::v1::PipelineRequest message;
  for (int i = 0; i < 96; ++i) {
    message.add_operations()->mutable_get()->set_key(i % 3 == 0 ? "c" : "d");
    message.mutable_operations(i)->set_id(i);
  }
  const kv::v1::PipelineResponse response = Pipeline(&message);
  EXPECT_EQ(response.results_size(), 96);
  for (const auto& result : response.results()) {
    EXPECT_EQ(result.get().found(), result.id() % 3 == 0);
  }
}

TEST_F(DirectReaderTest, WithholdsAWholeBatchIfTheLeaseEndedDuringItsLastRead) {
  int reads = 0;
  engine.on_get = [&] {
    if (++reads == 64) now.raw = permit->until.Load().raw;
  };
  kv::v1::PipelineRequest message;
  for (int i = 0; i < 70; ++i) message.add_operations()->mutable_get()->set_key("c");
  EXPECT_EQ(Pipeline(&message).results_size(), 32);
  EXPECT_EQ(message.operations_size(), 38);
}

TEST_F(DirectReaderTest, CountsEachGetOnce) {
  for (int i = 0; i < 2000; ++i) Get("c");
  reader.EndRound();
  EXPECT_EQ(reported.gets.count, 2000u);
  std::vector<range::DirectReadLoad> loads;
  table.TakeLoads(&loads);
  table.TakeLoads(&loads);
  uint64_t gets = 0;
  for (const range::DirectReadLoad& load : loads) gets += load.reads;
  EXPECT_EQ(gets, 2000u);
  ASSERT_EQ(loads.size(), 32u);
  EXPECT_EQ(loads[0].full_key, kv::FullKey(2, "c"));
}

TEST_F(DirectReaderTest, SamplesEachPlaceOfARepeatedSeriesAlike) {
  uint64_t of_c = 0;
  for (int series = 0; series < 400; ++series) {
    for (int i = 0; i < 16; ++i) Get(i == 0 || i == 1 || i == 4 || i == 9 ? "c" : "cc");
    std::vector<range::DirectReadLoad> loads;
    table.TakeLoads(&loads);
    for (const auto& load : loads) of_c += load.full_key == kv::FullKey(2, "c") ? load.reads : 0;
  }
  EXPECT_NEAR(static_cast<double>(of_c) / (400 * 16), 0.25, 0.05);
}

TEST_F(DirectReaderTest, AnswersThePermittedGetsOfAMessageAndPassesTheRestOn) {
  kv::v1::PipelineRequest message;
  message.set_timeout_ms(50);
  message.add_operations()->mutable_set()->set_key("c");
  message.add_operations()->mutable_get()->set_key("z");
  const std::string rest = message.SerializeAsString();
  message.add_operations()->mutable_get()->set_key("c");
  message.mutable_operations(2)->set_id(9);
  const kv::v1::PipelineResponse response = Pipeline(&message);
  ASSERT_EQ(response.results_size(), 1);
  EXPECT_EQ(response.results(0).id(), 9u);
  EXPECT_EQ(response.results(0).get().value(), "value");
  EXPECT_EQ(message.SerializeAsString(), rest);
}

TEST_F(DirectReaderTest, KeepsToTheLimitsOfMessagesAndPages) {
  Put("d", std::string(10'000, 'v'));
  kv::v1::PipelineRequest message;
  for (int i = 0; i < 1025; ++i) message.add_operations()->mutable_get()->set_key("d");
  EXPECT_EQ(Pipeline(&message).results_size(), 0);
  message.mutable_operations()->RemoveLast();
  const kv::v1::PipelineResponse response = Pipeline(&message);
  EXPECT_GT(response.results_size(), 0);
  EXPECT_LE(response.ByteSizeLong(), kPipelinePageBytesMax);
  EXPECT_EQ(response.results_size() + message.operations_size(), 1024);
}

}  // namespace
}  // namespace rasputin::server
