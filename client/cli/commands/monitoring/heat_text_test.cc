// The heat map in characters.

#include "client/cli/commands/monitoring/heat_text.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <regex>
#include <vector>

#include "absl/strings/str_split.h"

namespace rasputin::client {
namespace {

using admin::v1::GetHeatMapResponse;
using testing::HasSubstr;
using testing::Not;

// The load moves from the first row to the second one, which is split off in column 2.
GetHeatMapResponse MovingLoad(uint32_t columns, const std::string& key = "m") {
  GetHeatMapResponse map;
  map.set_column_seconds(10);
  for (const uint64_t range : {7, 8}) {
    admin::v1::HeatRow* row = map.add_rows();
    row->set_collection_id(1);
    row->set_range_id(range);
    row->set_ranges(range == 7 ? 1 : 3);
  }
  map.mutable_rows(1)->set_start_key(key);
  for (uint32_t i = 0; i < columns; ++i) {
    map.add_columns()->set_start_ms(uint64_t{10'000} * i);
    map.mutable_rows(0)->add_per_second(i < 2 ? 900 : 0);
    map.mutable_rows(1)->add_per_second(i < 2 ? 0 : 150 * i);
  }
  map.mutable_columns(0)->add_unknown_store_ids(3);
  admin::v1::HeatEvent* split = map.add_events();
  split->set_kind(admin::v1::HEAT_EVENT_KIND_SPLIT);
  split->set_at_ms(25'000);
  split->set_row(1);
  return map;
}

TEST(HeatMapText, ShowsLoadEventsAndWhatIsNotKnownInAscii) {
  EXPECT_EQ(HeatMapText(MovingLoad(6), {{1, "orders"}}, {}),
            "Requests a second since 1970-01-01 00:00:00 UTC, in steps of 10 s\n"
            " RANGE                                                 PEAK/S  FIRST KEY\n"
            "       +- orders ---------------------------------+\n"
            "     7 |##############                            |       900  (start)\n"
            "    8+ |???????       S++++++*********************|       750  m\n"
            "       +??????\?--------------+--------------------+\n"
            "       -1m                 -30s                  now\n"
            "per range, up to  . 11/s  : 33/s  + 100/s  * 300/s  # 900/s\n"
            "S split, M merge, L new leader; a blank is no load; 7+ is range 7 and more\n"
            "? not known: store 3 started later, or cannot be asked now\n");
}

TEST(HeatMapText, ColoursChangeNoCharacter) {
  HeatStyle style;
  const std::string plain = HeatMapText(MovingLoad(6), {}, style);
  style.colours = true;
  const std::string coloured = HeatMapText(MovingLoad(6), {}, style);
  EXPECT_NE(coloured, plain);
  EXPECT_EQ(std::regex_replace(coloured, std::regex("\x1b\\[[0-9;]*m"), ""), plain);
}

TEST(HeatMapText, FitsEveryWidthWhateverTheKeysAndTheColumns) {
  HeatStyle style;
  style.measure = "written-bytes";
  for (style.width = 40; style.width < 500; style.width += 7) {
    for (const uint32_t columns : {1U, 5U, HeatColumnsFor(style.width), 400U}) {
      for (const uint32_t seconds : {10, 70, 600, 604800}) {
        GetHeatMapResponse map = MovingLoad(columns, std::string(64, '\xFF'));
        map.set_column_seconds(seconds);
        map.mutable_rows(0)->set_per_second(0, UINT32_MAX);
        const std::string text = HeatMapText(map, {{1, std::string(128, 'n')}}, style);
        for (const absl::string_view line : absl::StrSplit(text, '\n')) {
          ASSERT_LE(line.size(), style.width) << text;
        }
      }
    }
  }
}

TEST(HeatMapText, EscapesKeysAndShowsWhereLongOnesDiffer) {
  HeatStyle style;
  EXPECT_THAT(HeatMapText(MovingLoad(6, "\x1b\n\xC3\xA4"), {}, style),
              HasSubstr("  \\x1b\\n\\xc3\\xa4\n"));
  style.utf8 = true;
  EXPECT_THAT(HeatMapText(MovingLoad(6, "\x1b\xC3\xA4"), {}, style),
              HasSubstr("  \\x1b\xC3\xA4\n"));
  GetHeatMapResponse map = MovingLoad(6, std::string(50, 'p') + "/200/tail");
  map.mutable_rows(0)->set_start_key(std::string(50, 'p') + "/100");
  const std::string text = HeatMapText(map, {}, style);
  EXPECT_THAT(text, HasSubstr("pp/100\n"));
  EXPECT_THAT(text, HasSubstr("pp/200..\n"));
}

TEST(HeatMapText, BearsAnswersWithoutDataOrWithEventsOutsideOfTheMap) {
  EXPECT_EQ(HeatMapText({}, {}, {}), "There is no heat map yet.\n");
  GetHeatMapResponse map = MovingLoad(6);
  map.mutable_events(0)->set_at_ms(1'000'000);
  map.mutable_rows(0)->clear_per_second();
  EXPECT_THAT(HeatMapText(map, {}, {}), Not(HasSubstr(" S")));
  for (auto& column : *map.mutable_columns()) column.add_unknown_store_ids(1);
  EXPECT_THAT(HeatMapText(map, {}, {}), HasSubstr(" ?  (start)")) << "its peak is not 0";
  map.clear_rows();
  EXPECT_THAT(HeatMapText(map, {}, {}), HasSubstr("No load is known"));
}

TEST(HeatMapJson, LosesNoByteOfAKey) {
  const Json json = HeatMapJson(MovingLoad(3, "\xFF"), {}, "reads");
  EXPECT_EQ(json["rows"][1]["start_key_base64"], "/w==");
  EXPECT_EQ(json["rows"][1]["per_second"].dump(), "[0,0,300]");
  EXPECT_EQ(json["events"][0]["kind"], "split");
  EXPECT_EQ(json["columns"][0]["unknown_store_ids"].dump(), "[3]");
}

}  // namespace
}  // namespace rasputin::client
