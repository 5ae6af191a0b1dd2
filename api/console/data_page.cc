// Implements data_page.h.

#include "api/console/data_page.h"

#include <array>
#include <charconv>
#include <cmath>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "api/console/answer.h"
#include "rasputin/keyspace/v1/keyspace.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/log/v1/log.pb.h"
#include "rasputin/object/v1/object.pb.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"

namespace rasputin::api {
namespace {

constexpr size_t kDataFactsBytesMax = 1 << 10;
// Only names of keyspaces and records can be longer, and those are cut.
constexpr size_t kDataNameBytesMax = 8 << 10;

struct DataRow {
  absl::string_view name;
  absl::string_view value;
  uint64_t size_bytes = 0;  // This is the size of the whole value.
  uint64_t time_ms = 0;     // It is 0 if it is not known.
  std::string facts;
  uint64_t number = 0;      // This is a record's offset or a partition.
  uint64_t expires_ms = 0;  // It is 0 for what does not expire.
};

uint64_t TimeOfVersion(uint64_t version) { return version >> 16; }

// Returns the fewest digits that give the same double when they are read.
std::string ExactNumberText(double value) {
  const bool plain = value == 0 || (std::abs(value) >= 1e-6 && std::abs(value) < 1e21);
  std::array<char, 64> text{};
  const auto format = plain ? std::chars_format::fixed : std::chars_format::scientific;
  return {text.data(), std::to_chars(text.data(), text.data() + text.size(), value, format).ptr};
}

template <typename Map>
std::string JoinSorted(const Map& pairs) {
  return absl::StrJoin(std::map<std::string, std::string>(pairs.begin(), pairs.end()), ", ",
                       absl::PairFormatter("="));
}

class DataPage {
 public:
  explicit DataPage(const DataQuestion& question) : question_(question) {}

  template <typename Answer>
  std::optional<std::string> Write(const std::string& encoded) && {
    Answer answer;
    if (!answer.ParseFromString(encoded)) return std::nullopt;
    stream_is_cut_ = encoded.size() >= kDataStreamBytesMax;
    Fill(answer);
    return absl::StrCat(R"({"rows":[)", absl::StrJoin(rows_, ","), R"(],"incomplete":)",
                        incomplete_ ? "true" : "false", end_offset_, question_.single ? "" : next_,
                        "}");
  }

 private:
  void Fill(const kv::v1::ScanResponse& answer);
  void Fill(const keyspace::v1::DumpResponse& answer);
  void Fill(const log::v1::ListResponse& answer);
  void Fill(const log::v1::DescribeResponse& answer);
  void Fill(const log::v1::ReadResponse& answer);
  void Fill(const object::v1::ListResponse& answer);
  void Fill(const object::v1::GetResponse& answer);
  void Fill(const timeseries::v1::ListMetricsResponse& answer);
  void Fill(const timeseries::v1::ScanResponse& answer);

  void Add(const DataRow& row);
  void AddObject(const object::v1::ObjectInfo& info, absl::string_view data);
  // Adds one page of a list that the call cannot page. Returns whether that has reached its end.
  template <typename List, typename AddOne>
  bool AddSlice(const List& list, const AddOne& add_one) {
    for (uint64_t i = question_.offset; i < static_cast<uint64_t>(list.size()); ++i) {
      if (full()) {
        GoOnAt(question_.start, i);
        return false;
      }
      add_one(list[static_cast<int>(i)]);
    }
    return true;
  }
  void GoOnAt(absl::string_view start, uint64_t offset = 0) {
    next_ = absl::StrCat(R"(,"next":{"start":")", absl::BytesToHexString(start), R"(","offset":")",
                         offset, R"("})");
  }
  bool full() const { return rows_.size() >= (question_.single ? 1 : kDataRowsMax); }

  const DataQuestion& question_;
  bool stream_is_cut_ = false;
  std::vector<std::string> rows_;
  // These two are members of the JSON object, or empty.
  std::string next_;
  std::string end_offset_;
  bool incomplete_ = false;
};

void DataPage::Add(const DataRow& row) {
  const size_t value_bytes = question_.single ? kDataValueBytesMax : kDataPreviewBytesMax;
  const std::string facts = row.facts.size() <= kDataFactsBytesMax
                                ? row.facts
                                : row.facts.substr(0, kDataFactsBytesMax) + "...";
  rows_.push_back(absl::StrCat(
      R"({"name":")", absl::Base64Escape(row.name.substr(0, kDataNameBytesMax)), R"(","value":")",
      absl::Base64Escape(row.value.substr(0, value_bytes)), R"(","facts":")",
      absl::Base64Escape(facts), R"(","size_bytes":")", row.size_bytes, R"(","time_ms":")",
      row.time_ms, R"(","number":")", row.number, R"(","expires_ms":")", row.expires_ms, R"("})"));
}

void DataPage::Fill(const kv::v1::ScanResponse& answer) {
  for (const kv::v1::KeyValue& row : answer.rows()) {
    if (full()) return GoOnAt(row.key());
    std::string facts = absl::StrCat("version ", row.version());
    if (row.lease_id() != 0) absl::StrAppend(&facts, ", lease ", row.lease_id());
    Add({row.key(), row.value(), row.value().size(), TimeOfVersion(row.version()), facts, 0,
         TimeOfVersion(row.expires())});
  }
  if (!stream_is_cut_ || answer.rows().empty()) return;
  const std::string after = LeastKeyAbove(answer.rows().rbegin()->key());
  if (!after.empty()) GoOnAt(after);
}

void DataPage::Fill(const keyspace::v1::DumpResponse& answer) {
  for (const keyspace::v1::Key& key : answer.keys()) {
    if (!absl::StartsWith(key.key(), question_.name)) return;
    if (question_.single && key.key() != question_.name) return;
    if (full()) return GoOnAt(key.key());
    std::string facts = absl::StrCat("revision ", key.mod_revision());
    if (key.lease() != 0) absl::StrAppend(&facts, ", lease ", key.lease());
    Add({key.key(), key.value(), key.value().size(), 0, facts});
  }
  if (!answer.resume_key().empty() && absl::StartsWith(answer.resume_key(), question_.name)) {
    GoOnAt(answer.resume_key());
  }
}

void DataPage::Fill(const log::v1::ListResponse& answer) {
  for (const std::string& stream : answer.streams()) Add({stream, "", 0, 0, ""});
  if (answer.more() && !answer.streams().empty()) GoOnAt(*answer.streams().rbegin());
}

void DataPage::Fill(const log::v1::DescribeResponse& answer) {
  const bool at_end = AddSlice(answer.partitions(), [this](const log::v1::Partition& one) {
    const std::string facts =
        one.oldest_offset() == one.end_offset()
            ? "no records"
            : absl::StrCat("offsets ", one.oldest_offset(), " to ", one.end_offset() - 1);
    Add({"", "", one.size_bytes(), 0, facts, one.partition()});
  });
  if (at_end && !rows_.empty() && !answer.next_page_token().empty()) {
    GoOnAt(answer.next_page_token());
  }
}

void DataPage::Fill(const log::v1::ReadResponse& answer) {
  end_offset_ = absl::StrCat(R"(,"end_offset":")", answer.end_offset(), "\"");
  for (const log::v1::Batch& batch : answer.batches()) {
    uint64_t offset = batch.first_offset();
    for (const log::v1::Record& record : batch.records()) {
      if (full()) return GoOnAt("", offset);
      const std::string headers =
          absl::StrJoin(record.headers(), ", ", [](std::string* out, const log::v1::Header& one) {
            absl::StrAppend(out, one.name(), "=", one.value());
          });
      Add({record.key(), record.value(), record.value().size(), batch.time_ms(), headers,
           offset++});
    }
  }
  if (answer.next_offset() < answer.end_offset()) GoOnAt("", answer.next_offset());
}

void DataPage::AddObject(const object::v1::ObjectInfo& info, absl::string_view data) {
  std::string facts = absl::StrCat("version ", info.version());
  for (const std::string& fact :
       {info.attributes().content_type(), JoinSorted(info.attributes().metadata())}) {
    if (!fact.empty()) absl::StrAppend(&facts, ", ", fact);
  }
  Add({info.name(), data, info.size(), TimeOfVersion(info.version()), facts});
}

void DataPage::Fill(const object::v1::ListResponse& answer) {
  for (const object::v1::ObjectInfo& info : answer.objects()) AddObject(info, "");
  if (!answer.next_start().empty()) GoOnAt(answer.next_start());
}

void DataPage::Fill(const object::v1::GetResponse& answer) {
  if (answer.has_info()) AddObject(answer.info(), answer.data());
}

void DataPage::Fill(const timeseries::v1::ListMetricsResponse& answer) {
  incomplete_ = answer.incomplete();
  AddSlice(answer.metrics(), [this](const timeseries::v1::MetricSummary& one) {
    std::string facts = absl::StrCat(one.series(), " series");
    for (const auto& label : one.labels()) {
      absl::StrAppend(&facts, ", ", label.values(), label.values() == 1 ? " value" : " values",
                      " of ", label.label());
    }
    Add({one.metric(), "", 0, 0, facts});
  });
}

void DataPage::Fill(const timeseries::v1::ScanResponse& answer) {
  // The scan takes the name as a prefix. The cells of the metric itself come before all others.
  std::vector<const timeseries::v1::Cell*> own;
  for (const timeseries::v1::Cell& cell : answer.cells()) {
    if (cell.metric() == question_.name) own.push_back(&cell);
  }
  const bool at_end = AddSlice(own, [this](const timeseries::v1::Cell* cell) {
    const timeseries::v1::Histogram& values = cell->histogram();
    const std::string series = absl::StrCat(cell->metric(), "{", JoinSorted(cell->labels()), "}");
    Add({series, "", 0, cell->time_ms(),
         absl::StrCat("count ", values.count(), ", sum ", ExactNumberText(values.sum()), ", min ",
                      ExactNumberText(values.min()), ", max ", ExactNumberText(values.max()),
                      ", last ", ExactNumberText(values.last()))});
  });
  if (own.size() < static_cast<size_t>(answer.cells_size())) return;
  if (at_end && !answer.next_page_token().empty()) GoOnAt(answer.next_page_token());
}

std::optional<std::string> WriteDataPage(const DataQuestion& question, const std::string& encoded) {
  switch (question.view) {
    case DataView::kKeys:
      return DataPage(question).Write<kv::v1::ScanResponse>(encoded);
    case DataView::kKeyspace:
      return DataPage(question).Write<keyspace::v1::DumpResponse>(encoded);
    case DataView::kStreams:
      return DataPage(question).Write<log::v1::ListResponse>(encoded);
    case DataView::kPartitions:
      return DataPage(question).Write<log::v1::DescribeResponse>(encoded);
    case DataView::kRecords:
      return DataPage(question).Write<log::v1::ReadResponse>(encoded);
    case DataView::kObjects:
      return DataPage(question).Write<object::v1::ListResponse>(encoded);
    case DataView::kObject:
      return DataPage(question).Write<object::v1::GetResponse>(encoded);
    case DataView::kMetrics:
      return DataPage(question).Write<timeseries::v1::ListMetricsResponse>(encoded);
    case DataView::kCells:
      break;
  }
  return DataPage(question).Write<timeseries::v1::ScanResponse>(encoded);
}

}  // namespace

HttpResponse RenderDataPage(const DataQuestion& question,
                            const absl::StatusOr<std::string>& result) {
  if (!result.ok()) {
    return RenderConsoleError(result.status().code(), result.status().message(),
                              ConsoleKeys::kShown);
  }
  std::optional<std::string> json = WriteDataPage(question, *result);
  if (json.has_value()) return {200, "application/json", *std::move(json)};
  return RenderConsoleError(absl::StatusCode::kInternal,
                            "The answer cannot be read. Ask another node.", ConsoleKeys::kShown);
}

}  // namespace rasputin::api
