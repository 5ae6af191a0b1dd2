// Tests the console's paths, who sees keys, and how calls are shared and limited.

#include "api/console/console.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "api/messages/message_text.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"

namespace rasputin::api {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

constexpr char kSecretOfConsole[] = "5ec2e7";

// Stands for the HTTP server, which makes the answer only when it wants it.
class Asked {
 public:
  HttpReply reply() const {
    return [make = make_](auto given) { *make = std::move(given); };
  }
  bool answered() const { return *make_ != nullptr; }
  SharedResponse response() const { return (*make_)(); }
  int code() const { return answered() ? response()->code : 0; }

 private:
  std::shared_ptr<std::function<SharedResponse()>> make_ =
      std::make_shared<std::function<SharedResponse()>>();
};

class ConsoleTest : public ::testing::Test {
 protected:
  struct Started {
    std::string path;
    std::string request;
    Console::Done done;
  };

  void SetUp() override { Open(kSecretOfConsole); }

  void Open(const std::string& secret) {
    console_ = std::make_unique<Console>(Console::Options{secret, [this] { return now_; }},
                                         [this](const auto& path, auto request, auto done) {
                                           calls_.push_back({path, request, done});
                                         });
  }

  Asked Get(const std::string& path, const std::string& query = "",
            const std::string& secret = kSecretOfConsole) {
    Asked asked;
    console_->Handle({path, query, secret}, asked.reply());
    return asked;
  }

  // The request is as the page sends it, apart from the given headers and secret.
  Asked Browse(const std::string& query, const std::string& headers = "Host: localhost:1",
               const std::string& secret = kSecretOfConsole) {
    RequestReader reader;
    EXPECT_TRUE(reader.Add(absl::StrCat("GET /console/data?", query, " HTTP/1.1\r\n", headers,
                                        "\r\nRasputin-Console: ", secret, "\r\n\r\n")));
    Asked asked;
    console_->Handle(reader.request(), asked.reply());
    return asked;
  }

  bool SeesNames(const std::string& secret) {
    const Asked asked = Get("/console/collections", "", secret);
    admin::v1::ListCollectionsResponse list;
    list.add_collections()->set_name("orders");
    calls_.back().done(list.SerializeAsString());
    return asked.response()->body.find("orders") != std::string::npos;
  }

  Console::Time now_;
  std::vector<Started> calls_;
  std::unique_ptr<Console> console_;
};

TEST_F(ConsoleTest, ServesThePageWithoutAnyCall) {
  EXPECT_THAT(Get("/").response()->content_type, StartsWith("text/html"));
  EXPECT_THAT(Get("/").response()->body, HasSubstr("console/app.js"));
  EXPECT_THAT(Get("/console/app.js").response()->content_type, StartsWith("text/javascript"));
  EXPECT_THAT(Get("/console/style.css").response()->content_type, StartsWith("text/css"));
  for (const char* path : {"/other", "/console/", "/console/../metrics", "/console/heat/"}) {
    EXPECT_EQ(Get(path).code(), 404) << path;
  }
  EXPECT_TRUE(calls_.empty());
}

TEST_F(ConsoleTest, PassesOnTheParameters) {
  Get("/console/heat",
      "span_seconds=60&columns=6&rows=&measure=HEAT_MEASURE_WRITES&collection_id=9");
  ASSERT_EQ(calls_.size(), 1u);
  EXPECT_EQ(calls_[0].path, "/rasputin.admin.v1.ClusterService/GetHeatMap");
  admin::v1::GetHeatMapRequest request;
  ASSERT_TRUE(request.ParseFromString(calls_[0].request));
  EXPECT_EQ(api::MessageText(request),
            "span_seconds: 60 columns: 6 measure: HEAT_MEASURE_WRITES collection_id: 9");
}

TEST_F(ConsoleTest, RefusesWrongParametersWithoutRepeatingThem) {
  for (const char* query : {"rows=-1", "rows=4294967296", "columns=evil", "measure=evil"}) {
    const SharedResponse response = Get("/console/heat", query).response();
    EXPECT_EQ(response->code, 400) << query;
    EXPECT_THAT(response->body, Not(HasSubstr("evil")));
  }
  for (const char* query : {"", "range_id=0", "range_id=x", "&&=&"}) {
    EXPECT_EQ(Get("/console/range", query).code(), 400) << query;
  }
  EXPECT_TRUE(calls_.empty());
}

TEST_F(ConsoleTest, EqualQuestionsShareACallAndItsAnswerForASecond) {
  const Asked first = Get("/console/heat", "rows=4&columns=8");
  now_ += std::chrono::seconds(3);
  const Asked second = Get("/console/heat", "columns=08&unknown=1&rows=4");
  ASSERT_EQ(calls_.size(), 1u);
  EXPECT_FALSE(first.answered());
  calls_[0].done(std::string());
  EXPECT_EQ(first.code(), 200);
  EXPECT_EQ(first.response(), second.response());

  now_ += std::chrono::milliseconds(999);
  EXPECT_EQ(Get("/console/heat", "rows=4&columns=8").response(), first.response());
  now_ += std::chrono::milliseconds(1);
  EXPECT_FALSE(Get("/console/heat", "rows=4&columns=8").answered());
  EXPECT_EQ(calls_.size(), 2u);
}

TEST_F(ConsoleTest, DifferentQuestionsAreLimitedForEachTopic) {
  for (int i = 1; i <= 1000; ++i) {
    Get("/console/heat", absl::StrCat("span_seconds=", i));
    Get("/console/range", absl::StrCat("range_id=", i));
  }
  ASSERT_EQ(calls_.size(), Console::kHeatQuestionsMax + Console::kRangeQuestionsMax);
  const Asked problems = Get("/console/problems");
  for (const Started& call : calls_) call.done(std::string());
  EXPECT_EQ(problems.code(), 200);
  EXPECT_EQ(Get("/console/heat").code(), 503) << "kept answers count too";
  now_ += Console::kKeepTime;
  EXPECT_FALSE(Get("/console/heat").answered());
}

TEST_F(ConsoleTest, ACallThatHangsGathersNeitherRequestsNorFurtherCalls) {
  for (size_t i = 0; i < Console::kWaitersMax; ++i)
    EXPECT_FALSE(Get("/console/overview").answered());
  EXPECT_EQ(Get("/console/overview").code(), 504);
  Get("/console/collections");
  now_ += Console::kCallTimeMax + std::chrono::seconds(1);
  EXPECT_EQ(Get("/console/collections").code(), 504);
  EXPECT_EQ(calls_.size(), 2u);
}

TEST_F(ConsoleTest, ACallMayEndAtOnceOrAfterTheConsole) {
  const Asked late = Get("/console/problems");
  console_ = std::make_unique<Console>(
      Console::Options(), [](const auto&, auto, auto done) { done(absl::UnavailableError("")); });
  EXPECT_EQ(Get("/console/problems").code(), 503);
  calls_[0].done(std::string());
  EXPECT_EQ(late.code(), 200);
}

TEST_F(ConsoleTest, NobodyWithoutTheSecretSeesNamesEvenInAKeptAnswer) {
  EXPECT_TRUE(SeesNames(kSecretOfConsole));
  for (const char* secret : {"", "1", "5ec2e", "5ec2e8", "5ec2e77"}) {
    EXPECT_FALSE(SeesNames(secret)) << secret;
  }
  EXPECT_EQ(calls_.size(), 1u);
}

TEST_F(ConsoleTest, DataGoesOnlyToThePageItselfWithTheSecret) {
  for (const char* header : {"Origin: http://localhost:2", "Origin: null",
                             "Sec-Fetch-Site: same-site", "Sec-Fetch-Site: cross-site"}) {
    EXPECT_EQ(Browse("view=keys", absl::StrCat("Host: localhost:1\r\n", header)).code(), 403)
        << header;
  }
  for (const char* secret : {"", "1", "5ec2e8"}) {
    const Asked asked = Browse("view=keys&secret=5ec2e7", "Host: 127.0.0.1", secret);
    EXPECT_EQ(asked.code(), 403) << secret;
    EXPECT_THAT(asked.response()->body, HasSubstr("rasputin console"));
  }
  EXPECT_EQ(Browse("view=keys&name=6").code(), 400);
  EXPECT_EQ(Browse("view=other").code(), 400);
  EXPECT_TRUE(calls_.empty());
  Browse("view=keys",
         "Host: localhost:1\r\nOrigin: http://localhost:1\r\nSec-Fetch-Site: same-origin");
  EXPECT_EQ(calls_.size(), 1u);
  Browse("view=keys", "Host: example.org\r\nX-Forwarded-For: 10.0.0.1");
  EXPECT_EQ(calls_.size(), 2u);
}

TEST_F(ConsoleTest, AHugeValueIsCutAndThePageGoesOnBehindIt) {
  const Asked asked = Browse("view=keys&name=61ff");
  kv::v1::ScanRequest request;
  ASSERT_TRUE(request.ParseFromString(calls_.at(0).request));
  EXPECT_EQ(api::MessageText(request), R"(start: "a\377" end: "b" limit: 26 each_page: true)");
  kv::v1::ScanResponse page;
  page.add_rows()->set_key("a\xff<");
  page.mutable_rows(0)->mutable_value()->assign(1 << 20, '<');
  calls_[0].done(page.SerializeAsString());
  EXPECT_LT(asked.response()->body.size(), 1000u);
  EXPECT_THAT(asked.response()->body, Not(HasSubstr("<")));
  EXPECT_THAT(asked.response()->body, HasSubstr(R"("next":{"start":"61ff3c00")"));
}

TEST_F(ConsoleTest, AMetricShowsOnlyItsOwnCellsWithExactValues) {
  const Asked asked = Browse("view=cells&name=637075");
  timeseries::v1::ScanResponse page;
  page.add_cells()->set_metric("cpu");
  timeseries::v1::Histogram* values = page.mutable_cells(0)->mutable_histogram();
  values->set_sum(123456789.25);
  values->set_min(-1e-300);
  values->set_max(1e6);
  values->set_last(0.1);
  page.add_cells()->set_metric("cpu.idle");
  page.set_next_page_token("more");
  calls_.at(0).done(page.SerializeAsString());
  const std::string body = asked.response()->body;
  EXPECT_THAT(body, HasSubstr(absl::Base64Escape(
                        "count 0, sum 123456789.25, min -1e-300, max 1000000, last 0.1")));
  EXPECT_THAT(body, Not(HasSubstr(absl::Base64Escape("cpu.idle{}"))));
  EXPECT_THAT(body, Not(HasSubstr("next")));
}

TEST_F(ConsoleTest, AListOfRangesBeginsAtAnIdAndNeverAtAKey) {
  Get("/console/ranges", "collection_id=9&from_range_id=7&from_key=61", "");
  admin::v1::ListRangesRequest request;
  ASSERT_TRUE(request.ParseFromString(calls_.at(0).request));
  EXPECT_EQ(request.from_key(), std::string(7, '\0') + '\x09');
  EXPECT_EQ(request.from_range_id(), 7u);
}

TEST_F(ConsoleTest, AConsoleWithoutASecretShowsNobodyNamesOrData) {
  Open("");
  for (const char* secret : {"", "1", kSecretOfConsole}) {
    EXPECT_FALSE(SeesNames(secret)) << secret;
    EXPECT_EQ(Browse("view=keys", "Host: localhost", secret).code(), 403) << secret;
  }
}

}  // namespace
}  // namespace rasputin::api
