// See heat_text.h.

#include "client/cli/commands/monitoring/heat_text.h"

#include <algorithm>
#include <array>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/time/time.h"
#include "api/text/amounts.h"
#include "client/cli/context/load_text.h"
#include "client/cli/context/time_flags.h"
#include "client/cli/output/output.h"
#include "client/cli/output/terminal_text.h"

namespace rasputin::client {
namespace {

using admin::v1::GetHeatMapResponse;
using admin::v1::HeatEvent;
using admin::v1::HeatRow;

constexpr size_t kHeatWidthMin = 40;
constexpr size_t kRangeWidth = 6;
constexpr size_t kPeakWidth = 10;
// This is all but the cells and the key: range, frame, peak, blanks and a spare last column.
constexpr size_t kHeatMargins = kRangeWidth + 3 + kPeakWidth + 2 + 1;
constexpr size_t kTickDistanceMin = 9;

// Shade 0 means no load. Each shade stands for three times the load of the one before it.
constexpr size_t kShades = 6;
constexpr uint64_t kShadeFactor = 3;
constexpr std::array<const char*, kShades> kAsciiShades = {" ", ".", ":", "+", "*", "#"};
constexpr std::array<const char*, kShades> kBlockShades = {" ",      "\u00b7", "\u2591",
                                                           "\u2592", "\u2593", "\u2588"};
// These are blue, cyan, green, yellow and red among the eight colours that all terminals have.
constexpr std::array<const char*, kShades> kShadeColours = {"", "34", "36", "32", "33", "31"};

struct EventSign {
  admin::v1::HeatEventKind kind;
  char sign;
  const char* name;
};
// Of several events in one cell, the last of this list is shown.
constexpr std::array<EventSign, 3> kEventSigns = {
    {{admin::v1::HEAT_EVENT_KIND_LEADER, 'L', "leader"},
     {admin::v1::HEAT_EVENT_KIND_MERGE, 'M', "merge"},
     {admin::v1::HEAT_EVENT_KIND_SPLIT, 'S', "split"}}};

bool IsWithinCharacter(const std::string& bytes, size_t at) {
  return at < bytes.size() && (static_cast<uint8_t>(bytes[at]) & 0xC0) == 0x80;
}

size_t SharedBytes(const std::string& a, const std::string& b) {
  return static_cast<size_t>(std::mismatch(a.begin(), a.end(), b.begin(), b.end()).first -
                             a.begin());
}

// Shades go by this mean. Otherwise a row of many quiet ranges would outshine a hot one.
uint64_t PerRange(const HeatRow& row, uint64_t sum) {
  const uint64_t ranges = std::max(row.ranges(), 1U);
  return (sum + ranges - 1) / ranges;
}

class HeatDrawing {
 public:
  HeatDrawing(const GetHeatMapResponse& map, const CollectionNames& names, const HeatStyle& style)
      : map_(map), names_(names), style_(style), width_(std::max(style.width, kHeatWidthMin)) {
    const int room = static_cast<int>(HeatColumnsFor(width_));
    first_ = std::max(map.columns_size() - room, 0);
    const int columns = map.columns_size() - first_;
    // The map of a young cluster has few columns. Wider ones would feign a finer time axis.
    repeat_ = std::min(static_cast<size_t>(room / std::max(columns, 1)), kTickDistanceMin);
    cells_ = repeat_ * static_cast<size_t>(columns);
    for (const HeatRow& row : map.rows())
      bounds_.back() = std::max(bounds_.back(), PerRange(row, PeakOf(row)));
    for (size_t shade = kShades - 2; shade > 0; --shade) {
      bounds_[shade] = bounds_[shade + 1] / kShadeFactor;
    }
  }

  std::string Text() const {
    if (cells_ == 0 || map_.column_seconds() == 0) return Wrapped("There is no heat map yet.");
    std::string text = Title();
    if (map_.rows().empty()) return text + Wrapped("No load is known for this time.") + Unknown();
    absl::StrAppendFormat(&text, "%*s%*s  FIRST KEY\n", kRangeWidth, "RANGE",
                          cells_ + 3 + kPeakWidth, "PEAK/S");
    for (int i = 0; i < map_.rows_size(); ++i) absl::StrAppend(&text, Heading(i), Line(i));
    return absl::StrCat(text, Axis(), Legend(), Unknown());
  }

 private:
  uint64_t ValueAt(const HeatRow& row, int column) const {
    return column < row.per_second_size() ? row.per_second(column) : 0;
  }
  uint64_t PeakOf(const HeatRow& row) const {
    uint64_t peak = 0;
    for (int i = first_; i < map_.columns_size(); ++i) peak = std::max(peak, ValueAt(row, i));
    return peak;
  }
  bool IsIncomplete(int column) const { return !map_.columns(column).unknown_store_ids().empty(); }
  std::string ValueText(uint64_t value) const {
    return absl::EndsWith(style_.measure, "bytes") ? api::SizeText(value) : api::CountText(value);
  }
  std::string Painted(const std::string& text, const std::string& code) const {
    return style_.colours && !code.empty() ? absl::StrCat("\x1b[", code, "m", text, "\x1b[0m")
                                           : text;
  }
  std::string Shade(size_t shade, size_t count) const {
    std::string text;
    while (count-- > 0) text += (style_.utf8 ? kBlockShades : kAsciiShades)[shade];
    return Painted(text, kShadeColours[shade]);
  }

  std::string Wrapped(const std::string& sentence) const {
    std::string text;
    size_t used = 0;
    for (const absl::string_view word : absl::StrSplit(sentence, ' ')) {
      const bool breaks = used + 1 + word.size() >= width_;
      absl::StrAppend(&text, used == 0 ? "" : breaks ? "\n" : " ", word);
      used = (used == 0 || breaks ? 0 : used + 1) + word.size();
    }
    return text + "\n";
  }

  std::string Title() const {
    std::string measure = absl::StrReplaceAll(style_.measure, {{"-", " "}});
    measure[0] = absl::ascii_toupper(static_cast<unsigned char>(measure[0]));
    const absl::Time start =
        absl::FromUnixMillis(static_cast<int64_t>(map_.columns(first_).start_ms()));
    return Wrapped(absl::StrCat(measure, " a second since ",
                                absl::FormatTime("%Y-%m-%d %H:%M:%S", start, absl::UTCTimeZone()),
                                " UTC, in steps of ", TimeText(map_.column_seconds())));
  }

  // Returns a line with the name of a collection above its first row.
  std::string Heading(int index) const {
    const uint64_t id = map_.rows(index).collection_id();
    if (index > 0 && map_.rows(index - 1).collection_id() == id) return "";
    const auto name = names_.find(id);
    std::string text = absl::StrCat(
        "- ",
        name == names_.end() ? absl::StrCat("collection ", id) : absl::CHexEscape(name->second),
        " ");
    text.resize(std::clamp(text.size(), cells_, width_ - kRangeWidth - 4), '-');
    return absl::StrCat(std::string(kRangeWidth, ' '), " +", text, "+\n");
  }

  // Returns a sign or a blank for each column.
  std::string Marks(int index) const {
    std::string marks(static_cast<size_t>(map_.columns_size()), ' ');
    const uint64_t start_ms = map_.columns(0).start_ms();
    for (const EventSign& kind : kEventSigns) {
      for (const HeatEvent& event : map_.events()) {
        if (event.kind() != kind.kind || static_cast<int>(event.row()) != index) continue;
        const uint64_t column = (event.at_ms() - start_ms) / 1000 / map_.column_seconds();
        if (event.at_ms() >= start_ms && column < marks.size()) marks[column] = kind.sign;
      }
    }
    return marks;
  }

  std::string Line(int index) const {
    const HeatRow& row = map_.rows(index);
    const std::string marks = Marks(index);
    std::string cells;
    bool has_known = false;
    for (int column = first_; column < map_.columns_size(); ++column) {
      const uint64_t value = ValueAt(row, column);
      has_known |= !IsIncomplete(column);
      const char mark = marks[static_cast<size_t>(column)];
      if (mark != ' ') cells += Painted(std::string(1, mark), "1;7");
      const size_t count = repeat_ - (mark == ' ' ? 0 : 1);
      const auto shade =
          std::lower_bound(bounds_.begin(), bounds_.end(), PerRange(row, value)) - bounds_.begin();
      cells += value == 0 && IsIncomplete(column) ? Painted(std::string(count, '?'), "2")
                                                  : Shade(static_cast<size_t>(shade), count);
    }
    const std::string range =
        row.range_id() == 0 ? "-" : absl::StrCat(row.range_id(), row.ranges() > 1 ? "+" : "");
    const std::string peak = PeakOf(row) == 0 && !has_known ? "?" : ValueText(PeakOf(row));
    const size_t used = kHeatMargins + cells_ + std::max(range.size(), kRangeWidth) - kRangeWidth +
                        std::max(peak.size(), kPeakWidth) - kPeakWidth;
    return absl::StrFormat("%*s |%s|%*s  %s\n", kRangeWidth, range, cells, kPeakWidth, peak,
                           Label(index, width_ - std::min(width_, used)));
  }

  std::string Escaped(const std::string& key) const {
    return style_.hex || style_.utf8 ? EscapeForTerminal(Show(key, style_.hex))
                                     : absl::CHexEscape(key);
  }

  // Of a key that is too long, this shows the part in which it differs from its neighbour.
  std::string Label(int index, size_t room) const {
    const std::string& key = map_.rows(index).start_key();
    if (key.empty()) return "(start)";
    if (Escaped(key).size() <= room) return Escaped(key);
    size_t shared = 0;
    for (const int other : {index - 1, index + 1}) {
      if (other < 0 || other >= map_.rows_size()) continue;
      shared = std::max(shared, SharedBytes(key, map_.rows(other).start_key()));
    }
    const auto part = [&](size_t from, size_t to) {
      return absl::StrCat(from > 0 ? ".." : "", Escaped(key.substr(from, to - from)),
                          to < key.size() ? ".." : "");
    };
    // It needs the first byte that differs and two more, and then as many before them as fit.
    size_t to = std::min(key.size(), shared + 3);
    while (IsWithinCharacter(key, to)) ++to;
    size_t from = 0;
    while (from < to &&
           (part(from, to).size() > room || (from > 0 && IsWithinCharacter(key, from)))) {
      ++from;
    }
    for (size_t end = to + 1; end <= key.size(); ++end) {
      if (!IsWithinCharacter(key, end) && part(from, end).size() <= room) to = end;
    }
    return part(from, to);
  }

  // Returns two lines. The first one also marks the columns that lack the load of some store.
  std::string Axis() const {
    const uint64_t seconds = map_.column_seconds();
    uint64_t step = 86400;
    for (const uint64_t one : {43200, 21600, 10800, 3600, 1800, 600, 300, 120, 60, 30, 10}) {
      if (one * repeat_ / seconds >= kTickDistanceMin) step = one;
    }
    while (step * repeat_ / seconds < kTickDistanceMin) step += 86400;
    const size_t left = kRangeWidth + 2;
    std::string line = absl::StrCat(std::string(left - 1, ' '), "+", std::string(cells_, '-'), "+");
    for (size_t i = 0; i < cells_; ++i) {
      if (IsIncomplete(first_ + static_cast<int>(i / repeat_))) line[left + i] = '?';
    }
    std::string labels(line.size() + 1, ' ');
    for (uint64_t age = 0; age * repeat_ / seconds <= cells_; age += step) {
      const size_t at = left + cells_ - age * repeat_ / seconds;
      const std::string label = age == 0 ? "now" : "-" + MillisecondsText(age * 1000);
      if (line[at] == '-') line[at] = '+';
      labels.replace(at - label.size() / 2, label.size(), label);
    }
    return absl::StrCat(line, "\n", labels, "\n");
  }

  std::string Legend() const {
    std::string text = "per range, up to";
    size_t used = text.size();
    for (size_t shade = 1; shade < kShades; ++shade) {
      if (bounds_[shade] == bounds_[shade - 1]) continue;
      const std::string bound = absl::StrCat(" ", ValueText(bounds_[shade]), "/s");
      const bool breaks = used + 3 + bound.size() >= width_;
      absl::StrAppend(&text, breaks ? "\n  " : "  ", Shade(shade, 1), bound);
      used = (breaks ? 0 : used) + 3 + bound.size();
    }
    text = bounds_.back() == 0 ? "" : text + "\n";
    text += Wrapped("S split, M merge, L new leader; a blank is no load; 7+ is range 7 and more");
    if (map_.events_omitted() == 0) return text;
    return text + Wrapped(absl::StrCat(map_.events_omitted(), " older events are not marked"));
  }

  std::string Unknown() const {
    std::set<uint64_t> stores;
    for (int i = first_; i < map_.columns_size(); ++i) {
      const auto& ids = map_.columns(i).unknown_store_ids();
      stores.insert(ids.begin(), ids.end());
    }
    if (stores.empty()) return "";
    return Wrapped(absl::StrCat("? not known: ", stores.size() == 1 ? "store " : "stores ",
                                absl::StrJoin(stores, ", "),
                                " started later, or cannot be asked now"));
  }

  const GetHeatMapResponse& map_;
  const CollectionNames& names_;
  const HeatStyle& style_;
  const size_t width_;
  int first_ = 0;                           // Older columns do not fit.
  size_t repeat_ = 1;                       // The width of a column.
  size_t cells_ = 0;                        // The width of all columns.
  std::array<uint64_t, kShades> bounds_{};  // The highest value of each shade.
};

Json HeatEventJson(const HeatEvent& event) {
  Json json;
  json["at_ms"] = event.at_ms();
  json["kind"] = "unknown";
  for (const EventSign& kind : kEventSigns) {
    if (kind.kind == event.kind()) json["kind"] = kind.name;
  }
  json["range_id"] = event.range_id();
  json["other_range_id"] = event.other_range_id();
  json["store_id"] = event.store_id();
  json["row"] = event.row();
  return json;
}

}  // namespace

uint32_t HeatColumnsFor(size_t width) {
  width = std::max(width, kHeatWidthMin);
  const size_t key_width = std::clamp<size_t>(width / 5, 10, 40);
  return static_cast<uint32_t>(std::min<size_t>(width - kHeatMargins - key_width, 360));
}

std::string HeatMapText(const GetHeatMapResponse& map, const CollectionNames& names,
                        const HeatStyle& style) {
  return HeatDrawing(map, names, style).Text();
}

Json HeatMapJson(const GetHeatMapResponse& map, const CollectionNames& names,
                 const std::string& measure) {
  Json json = {{"measure", measure},       {"column_seconds", map.column_seconds()},
               {"columns", Json::array()}, {"rows", Json::array()},
               {"events", Json::array()},  {"events_omitted", map.events_omitted()}};
  for (const admin::v1::HeatColumn& column : map.columns()) {
    const auto& unknown = column.unknown_store_ids();
    Json one;
    one["start_ms"] = column.start_ms();
    one["unknown_store_ids"] = std::vector<uint64_t>(unknown.begin(), unknown.end());
    json["columns"].push_back(std::move(one));
  }
  for (const HeatRow& row : map.rows()) {
    const auto name = names.find(row.collection_id());
    Json one;
    one["collection_id"] = row.collection_id();
    one["collection"] = name == names.end() ? Json() : Json(name->second);
    SetBytes(&one, "start_key", row.start_key());
    SetBytes(&one, "end_key", row.end_key());
    one["range_id"] = row.range_id();
    one["ranges"] = row.ranges();
    one["per_second"] = std::vector<uint32_t>(row.per_second().begin(), row.per_second().end());
    json["rows"].push_back(std::move(one));
  }
  for (const HeatEvent& event : map.events()) json["events"].push_back(HeatEventJson(event));
  return json;
}

}  // namespace rasputin::client
