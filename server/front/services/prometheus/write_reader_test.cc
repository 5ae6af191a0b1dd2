// Reads remote writes that protobuf's own code has encoded.

#include "server/front/services/prometheus/write_reader.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/casts.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "google/protobuf/text_format.h"
#include "kv/timeseries/running_total.h"
#include "prometheus/remote.pb.h"

namespace rasputin::server {
namespace {

class WriteReaderTest : public testing::Test {
 protected:
  prometheus::TimeSeries* AddSeries(const std::vector<std::pair<std::string, std::string>>& labels,
                                    const std::vector<int64_t>& times, double value = 1) {
    prometheus::TimeSeries* const series = request_.add_timeseries();
    for (const auto& [name, text] : labels) {
      prometheus::Label* const label = series->add_labels();
      label->set_name(name);
      label->set_value(text);
    }
    for (const int64_t time : times) {
      prometheus::Sample* const sample = series->add_samples();
      sample->set_timestamp(time);
      sample->set_value(value);
    }
    return series;
  }

  void Read(const std::string& more = "") {
    IngestTarget target;
    target.options.add_levels()->set_interval_ms(10'000);
    ASSERT_TRUE(reader_.Open(absl::Cord(request_.SerializeAsString() + more), target).ok());
    while (!reader_.AtEnd()) {
      const CellPortion portion = reader_.Next();
      ASSERT_LE(portion.cells.size(), api::kRecordCellsMax);
      cells_.insert(cells_.end(), portion.cells.begin(), portion.cells.end());
      refused_.insert(refused_.end(), portion.refused.begin(), portion.refused.end());
    }
  }

  std::vector<api::Sample> SamplesOf(size_t cell) const {
    api::Histogram histogram;
    EXPECT_TRUE(histogram.AddEncoded(cells_.at(cell).histogram()));
    EXPECT_EQ(histogram.kind(), api::MetricKind::kSample);
    return histogram.samples();
  }

  prometheus::WriteRequest request_;
  WriteReader reader_;
  std::vector<storage::v1::RecordedCell> cells_;
  std::vector<RefusedPoints> refused_;
};

TEST_F(WriteReaderTest, TheOrderOfLabelsAndEmptyOnesDoNotChangeTheSeries) {
  AddSeries({{"__name__", "up"}, {"a", "1"}, {"b", "2"}}, {1000});
  AddSeries({{"b", "2"}, {"c", ""}, {"a", "1"}, {"__name__", "up"}}, {2000});
  Read();
  ASSERT_EQ(cells_.size(), 2u);
  api::LabelViews labels = {{"a", "1"}, {"b", "2"}};
  EXPECT_EQ(cells_[0].series(), *api::SeriesKey("up", &labels));
  EXPECT_EQ(cells_[1].series(), cells_[0].series());
}

TEST_F(WriteReaderTest, ASampleKeepsEachBit) {
  const std::vector<uint64_t> all_bits = {0, uint64_t{1} << 63, api::kStaleSampleBits,
                                          0x7ff0000000000000, 0x7fefffffffffffff};
  for (const uint64_t bits : all_bits)
    AddSeries({{"__name__", "x"}}, {1000}, absl::bit_cast<double>(bits));
  Read();
  for (size_t i = 0; i < all_bits.size(); ++i) EXPECT_EQ(SamplesOf(i).at(0).bits, all_bits[i]);
}

TEST_F(WriteReaderTest, ALongSeriesGoesOnInTheNextPortionWithOneCellForEachInterval) {
  std::vector<int64_t> times;
  for (int64_t i = 0; i < 5000; ++i) times.push_back(10'000 + 5000 * i);
  AddSeries({{"__name__", "x"}}, times);
  Read();
  ASSERT_EQ(cells_.size(), 2500u);
  EXPECT_EQ(cells_.back().series(), cells_.front().series());
  EXPECT_EQ(SamplesOf(2499).size(), 2u);
  EXPECT_EQ(SamplesOf(2499).back().time_ms, static_cast<uint64_t>(times.back()));
}

TEST_F(WriteReaderTest, ABadSeriesCostsOnlyItselfAndIsNamed) {
  AddSeries({{"job", "shop"}}, {1000, 2000});
  AddSeries({{"__name__", "twice"}, {"a", "1"}, {"a", "2"}}, {1000});
  AddSeries({{"__name__", "bytes"}, {"a", "\xff"}}, {1000});
  AddSeries({{"__name__", "timeless"}}, {0});
  AddSeries({{"__name__", "native"}, {"instance", "a:1"}, {"job", "shop"}}, {})->add_histograms();
  AddSeries({{"__name__", "good"}}, {1000});
  Read();
  EXPECT_EQ(cells_.size(), 1u);
  const std::vector<std::string> words = {"__name__", "only once", "UTF-8", "1970", "1970"};
  ASSERT_EQ(refused_.size(), words.size());
  for (size_t i = 0; i < words.size(); ++i)
    EXPECT_TRUE(absl::StrContains(refused_[i].reason, words[i])) << refused_[i].reason;
  EXPECT_EQ(refused_.front().points, 2u);
  EXPECT_EQ(refused_.back().sender + " " + refused_.back().metric, "shop (a:1) native");
  EXPECT_EQ(reader_.Answer({1, 6, ""}).code, absl::StatusCode::kInvalidArgument);
}

TEST_F(WriteReaderTest, MetadataAndExemplarsFailNoWrite) {
  AddSeries({{"__name__", "x"}}, {})->add_exemplars("");
  Read("\x1a\x02\x08\x01");
  EXPECT_TRUE(cells_.empty());
  EXPECT_EQ(refused_.size(), 1u);
  EXPECT_EQ(reader_.Answer({0, 1, ""}).code, absl::StatusCode::kOk);
}

class WriteV2Test : public WriteReaderTest {
 protected:
  WriteV2Test() {
    for (const char* symbol : {"", "__name__", "up", "job"}) v2_.add_symbols(symbol);
    series_ = v2_.add_timeseries();
    for (const uint32_t reference : {1, 2, 3, 2}) series_->add_labels_refs(reference);
  }

  absl::Status Open() { return reader_.Open(absl::Cord(v2_.SerializeAsString()), {}); }

  prometheus::WriteRequestV2 v2_;
  prometheus::WriteRequestV2::Series* series_;
};

TEST_F(WriteV2Test, GivesTheCellsOfVersion1AndCountsThem) {
  series_->add_samples()->set_timestamp(1000);
  series_->add_histograms()->set_timestamp(2000);
  series_->add_exemplars("\x08\x01");
  Read(v2_.SerializeAsString());
  api::LabelViews labels = {{"job", "up"}};
  ASSERT_EQ(cells_.size(), 2u);
  EXPECT_EQ(cells_[0].series(), *api::SeriesKey("up", &labels));
  EXPECT_EQ(cells_[1].series(), cells_[0].series());
  EXPECT_EQ(reader_.Answer({2, 1, ""}).body, "\x08\x01\x10\x01");
  EXPECT_TRUE(absl::StartsWith(reader_.Answer({1, 2, "", /*samples_left_out=*/1}).message,
                               "stored 0 samples and 1 h"));
}

TEST_F(WriteV2Test, AnOddOrUnknownReferenceIsRefused) {
  series_->add_labels_refs(1);
  EXPECT_TRUE(absl::IsInvalidArgument(Open()));
  series_->add_labels_refs(4);
  EXPECT_TRUE(absl::IsInvalidArgument(Open()));
}

TEST_F(WriteV2Test, ASmallMessageCannotFillTheMemory) {
  v2_.add_symbols(std::string(1 << 20, 'x'));
  for (int i = 0; i < 100'000; ++i) series_->add_labels_refs(4);
  EXPECT_TRUE(absl::StrContains(Open().message(), "max_samples_per_send"));
}

class NativeWriteTest : public WriteReaderTest {
 protected:
  // Returns the total that a histogram in the text format gets, or the reason for its refusal.
  std::string TotalOf(const std::string& text) {
    request_.Clear();
    cells_.clear();
    refused_.clear();
    prometheus::Histogram* const sent = AddSeries({{"__name__", "x"}}, {})->add_histograms();
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString("timestamp: 5 " + text, sent));
    Read();
    if (cells_.empty()) return refused_.at(0).reason;
    storage::v1::RunningTotal total;
    EXPECT_TRUE(kv::DecodeTotal(cells_[0].total(), &total));
    sent->clear_timestamp();
    EXPECT_EQ(NativeOfTotal(total).value().SerializeAsString(), sent->SerializeAsString());
    return absl::StrCat(total.count(), " at ", total.scale(), " from ", total.positive().offset(),
                        ": ", absl::StrJoin(total.positive().counts(), " "),
                        absl::StrJoin(total.counts(), " "));
  }
};

TEST_F(NativeWriteTest, EachKindKeepsItsBytesAndCountsItsWholeValues) {
  const std::string spans =
      " positive_spans { offset: 1 length: 1 } positive_spans { offset: 1 length: 1 } ";
  EXPECT_EQ(TotalOf("count_int: 6 schema: 3 zero_count_int: 1 positive_deltas: [3, -1]" + spans),
            "6 at 3 from 0: 3 0 2");
  EXPECT_EQ(TotalOf("count_int: 9 sum: nan positive_deltas: [3, -1]" + spans),
            "5 at 0 from 0: 3 0 2");
  EXPECT_EQ(TotalOf("count_float: 4 positive_counts: [1.5, 2.5]" + spans), "3 at 0 from 0: 1 0 2");
  EXPECT_EQ(
      TotalOf("count_int: 2 schema: -53 custom_values: [1, 2, 3] positive_deltas: [1, 0]" + spans),
      "2 at 0 from 0: 0 1 0 1");
  EXPECT_EQ(TotalOf("count_int: 2 reset_hint: GAUGE positive_deltas: [1, 0]" + spans),
            "2 at 0 from 0: 1 0 1");
}

TEST_F(NativeWriteTest, WhatPrometheusCouldNotReadIsRefused) {
  for (const char* text :
       {"schema: 9", "count_int: 1", "positive_spans { length: 1 }", "custom_values: 1",
        "count_float: 1 positive_counts: 1", "schema: -53 custom_values: [2, 1]",
        "schema: -53 count_int: 1 positive_spans { offset: 1 length: 1 } positive_deltas: 1",
        "positive_spans { length: 2 } positive_deltas: [1, -2]",
        "count_float: 0 positive_spans { length: 1 } positive_counts: -1"}) {
    EXPECT_TRUE(absl::StrContains(TotalOf(text), "is invalid")) << text;
  }
}

TEST_F(NativeWriteTest, AStaleMarkerIsNoPointOfTheStream) {
  prometheus::Histogram* const stale = AddSeries({{"__name__", "x"}}, {})->add_histograms();
  stale->set_timestamp(5);
  stale->set_sum(absl::bit_cast<double>(api::kStaleSampleBits));
  Read();
  EXPECT_EQ(SamplesOf(0).at(0).bits, api::kStaleSampleBits);
}

}  // namespace
}  // namespace rasputin::server
