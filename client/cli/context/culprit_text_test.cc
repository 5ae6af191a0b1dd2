// How hot keys, clients and slow calls are told to people and to programs.

#include "client/cli/context/culprit_text.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "client/cli/context/load_text.h"

namespace rasputin::client {
namespace {

type::v1::HotKey HotKeyWith(const std::string& key, double share, double write_share) {
  type::v1::HotKey hot;
  hot.set_collection("shop");
  hot.set_key(key);
  hot.set_share(share);
  hot.set_write_share(write_share);
  return hot;
}

TEST(CulpritText, ListsTheHotKeysOfAllRangesByTheirRates) {
  admin::v1::ListLoadsResponse loads;
  EXPECT_EQ(HotKeysText(loads, 5, false), "");
  admin::v1::RangeActivity* range = loads.add_ranges();
  range->mutable_load()->set_range_id(7);
  range->mutable_load()->set_reads_per_second(1000);
  *range->add_hot_keys() = HotKeyWith("a\x1b[2J", 0.8, 0);
  *range->add_hot_keys() = HotKeyWith("long", 0.15, 0);
  range->mutable_hot_keys(1)->set_is_cut(true);
  range = loads.add_ranges();
  range->mutable_load()->set_range_id(8);
  range->mutable_load()->set_writes_per_second(500);
  type::v1::HotKey* withheld = range->add_hot_keys();
  withheld->set_withheld(true);
  withheld->set_share(0.9);
  withheld->set_write_share(1);
  EXPECT_EQ(HotKeysText(loads, 5, false),
            "\nRANGE  SHARE  REQUESTS/S  WRITES  COLLECTION  HOT KEY\n"
            "7      80%    800         0%      shop        'a\\x1b[2J'\n"
            "8      90%    450         100%    -           a key that you may not read\n"
            "7      15%    150         0%      shop        'long'...\n"
            "No split divides the hot key of range 7. If it is too slow, cache it, read it with a "
            "staleness, or spread copies over more keys.\n"
            "No split divides the hot key of range 8. If it is too slow, spread its writes over "
            "more keys, and change a counter with adds.\n");
  EXPECT_THAT(HotKeysText(loads, 1, true), testing::HasSubstr("'611b5b324a'\nNo split"));
  EXPECT_FALSE(HotKeyFields(*withheld).json().contains("key"));
}

TEST(CulpritText, ExplainsTheHotKeysOfARange) {
  admin::v1::DescribeRangeResponse report;
  report.mutable_range()->set_range_id(7);
  *report.add_hot_keys() = HotKeyWith("orders", 0.9, 1);
  report.mutable_hot_keys(0)->set_is_item(true);
  report.mutable_hot_keys(0)->set_partition(0);
  EXPECT_THAT(ExplainText("k", "shop", report, false, 0),
              testing::HasSubstr(
                  "Hot keys:\n  'orders', partition 0: 90% of the requests, 100% of them writes\n"
                  "No split divides the hot key of range 7. If it is too slow, spread its records "
                  "over more partitions or streams.\n"));
  EXPECT_EQ(ReportColumns(report, false, 0).json()["hot_keys"][0]["key"], "orders");
}

TEST(CulpritText, SumsUpTheClientsOfAllStores) {
  admin::v1::GetOverviewResponse overview;
  const auto add = [&overview](const char* tag, const char* address, double rate) {
    admin::v1::ClientGroup* group = overview.add_stores()->add_clients();
    group->set_user("ann");
    group->set_tag(tag);
    group->set_address(address);
    group->set_user_agent("go/1\n grpc");
    group->set_operations_per_second(rate);
    group->set_errors_per_second(rate / 100);
  };
  add("", "10.0.0.1", 100);
  add("", "10.0.0.2", 200);
  add("import", "10.0.0.1", 300);
  add("import", "10.0.0.2", 400);
  add("idle", "10.0.0.3", 0);
  const Printout callers = CallersOf(overview, 2, false);
  EXPECT_EQ(callers.text,
            "\nUSER  TAG     OPERATIONS/S  BYTES/S  ERRORS/S  LIMITED/S  FROM         LIBRARY\n"
            "ann   import  700           0 B      7.0       0          2 addresses  go/1\\n\n"
            "ann   -       200           0 B      2.0       0          10.0.0.2     go/1\\n\n");
  EXPECT_EQ(callers.json["clients"].size(), 3u);
}

TEST(CulpritText, TellsWhereASlowCallHasWaited) {
  admin::v1::GetOverviewResponse overview;
  overview.set_now_ms(112'000);
  admin::v1::SlowCall* call = overview.add_slow_calls();
  call->set_at_ms(100'000);
  call->set_store_id(1);
  call->set_method("Set");
  call->set_duration_us(2'400'000);
  call->set_code("CANCELLED");
  call->set_user("ann");
  call->set_tag("import");
  call->set_traceparent("00-ab-cd-01");
  call->add_phases()->set_phase(admin::v1::CALL_PHASE_LOCKS);
  call->mutable_phases(0)->set_duration_us(2'380'000);
  call->add_phases()->set_phase(admin::v1::CALL_PHASE_ROUTING);
  call->mutable_phases(1)->set_duration_us(20'000);
  call->set_stuck_in(admin::v1::CALL_PHASE_LOCKS);
  call->set_range_id(7);
  call->set_collection("shop");
  call->set_key("\xff");
  const Printout callers = CallersOf(overview, 5, false);
  EXPECT_EQ(callers.text,
            "\nSLOW CALLS\n"
            "12 s ago: Set took 2.4 s at store 1, CANCELLED, user ann, tag import\n"
            "  locks 2.4 s, routing 20 ms, ended in locks\n"
            "  key '\\xff' of collection shop, range 7\n"
            "  traceparent 00-ab-cd-01\n");
  EXPECT_EQ(callers.json["slow_calls"][0]["key_base64"], "/w==");
  EXPECT_EQ(callers.json["slow_calls"][0]["phases"][0]["phase"], "locks");
}

TEST(CulpritText, SaysWhyTheCallersAreNotKnown) {
  const Printout callers = CallersOf(absl::UnavailableError("no answer"), 5, false);
  EXPECT_EQ(callers.text, "\nclients and slow calls are not known: no answer\n");
  EXPECT_TRUE(callers.json["clients"].is_null());
}

}  // namespace
}  // namespace rasputin::client
