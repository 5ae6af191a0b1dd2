// Tests the rates of groups of clients, and the bound of their table.

#include "server/net/rpc/client_rates.h"

#include <chrono>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "server/net/rpc/client_tally.h"

namespace rasputin::server {
namespace {

class ClientRatesTest : public ::testing::Test {
 protected:
  ClientRates::Place Call(const std::string& user, const std::string& tag,
                          const ClientRates::Counts& counts = {.operations = 1}) {
    last_ = rates_.Find(now_, last_, {"10.0.0.1", user, "agent", tag});
    rates_.Add(now_, last_, counts);
    return last_;
  }
  std::vector<ClientTally::Group> Busiest() {
    ClientTally tally(1);
    tally.Add(rates_.List(now_));
    return tally.Await({});
  }

  consensus::Instant now_{std::chrono::seconds(100)};
  ClientRates rates_;
  ClientRates::Place last_;
};

TEST_F(ClientRatesTest, EachUserAndTagOfAConnectionHasItsMeanOfTheLastSeconds) {
  for (int i = 0; i < 300; ++i, now_ += std::chrono::milliseconds(100)) {
    Call("web", "shop");
    Call("web", "import", {.operations = 50, .bytes = 1000, .errors = 2, .limited = 3});
    Call("other", "import", {.operations = 2});
  }
  const std::vector<ClientTally::Group> groups = Busiest();
  ASSERT_EQ(groups.size(), 3u);
  EXPECT_EQ(groups[0].user + groups[0].tag, "webimport");
  EXPECT_DOUBLE_EQ(groups[0].operations_per_second, 500);
  EXPECT_DOUBLE_EQ(groups[0].bytes_per_second, 10000);
  EXPECT_DOUBLE_EQ(groups[0].errors_per_second, 20);
  EXPECT_DOUBLE_EQ(groups[0].limited_per_second, 30);
  EXPECT_EQ(groups[1].user, "other");
  EXPECT_DOUBLE_EQ(groups[2].operations_per_second, 10);
  now_ += std::chrono::seconds(10);
  EXPECT_TRUE(Busiest().empty());
}

TEST_F(ClientRatesTest, AMillionTagsFillNoMemoryAndHideNoBusyClient) {
  const ClientRates::Place first = Call("web", "once");
  for (int i = 1; i < 1'000'000; ++i) {
    const bool is_busy = i > 500'000 && i % 20 == 0;
    Call("web", is_busy ? "late" : absl::StrCat("tag", i));
  }
  EXPECT_FALSE(rates_.Has(first));
  const std::vector<ClientTally::Group> groups = Busiest();
  ASSERT_EQ(groups.size(), ClientRates::kRowsMax + 1);
  EXPECT_TRUE(groups[0].others);
  EXPECT_EQ(groups[1].tag, "late");
  // Nine whole seconds and the beginning of a tenth count.
  EXPECT_NEAR(groups[1].operations_per_second * 9, 25'000, 10);
  double sum = 0;
  for (const ClientTally::Group& group : groups) sum += group.operations_per_second * 9;
  EXPECT_NEAR(sum, 1'000'000, 1);
}

}  // namespace
}  // namespace rasputin::server
