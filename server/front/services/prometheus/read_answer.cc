// See read_answer.h.

#include "server/front/services/prometheus/read_answer.h"

#include <glog/logging.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "api/checksum/crc32c.h"
#include "api/timeseries/histogram.h"
#include "api/timeseries/packed_samples.h"
#include "kv/format/wire.h"
#include "prometheus/remote.pb.h"

namespace rasputin::server {
namespace {

// Fewer samples gain nothing by being packed.
constexpr size_t kPackedSamplesMin = 8;

// Both kinds of series have their labels in the same field.
std::string EncodeLabelFields(const LabelSet& labels) {
  prometheus::TimeSeries series;
  for (const auto& [name, value] : labels) {
    prometheus::Label* const label = series.add_labels();
    label->set_name(name);
    label->set_value(value);
  }
  return series.SerializeAsString();
}

std::string EncodeAsField(uint32_t field, const google::protobuf::MessageLite& message) {
  std::string bytes;
  kv::AppendBytesHeader(field, message.ByteSizeLong(), &bytes);
  CHECK(message.AppendToString(&bytes));
  return bytes;
}

size_t SampleFieldBytes(const api::Sample& sample) { return 12 + kv::VarintSize(sample.time_ms); }

// An answer has millions of samples, which are too many for a message each.
void AppendSample(const api::Sample& sample, std::string* out) {
  constexpr auto kValueTag = static_cast<char>(prometheus::Sample::kValueFieldNumber << 3 |
                                               static_cast<int>(kv::WireType::kFixed64));
  kv::AppendBytesHeader(prometheus::TimeSeries::kSamplesFieldNumber, SampleFieldBytes(sample) - 2,
                        out);
  out->push_back(kValueTag);
  for (int shift = 0; shift < 64; shift += 8)
    out->push_back(static_cast<char>(sample.bits >> shift));
  out->push_back(prometheus::Sample::kTimestampFieldNumber << 3);
  kv::AppendVarint(sample.time_ms, out);
}

}  // namespace

std::string EncodeSampleCell(absl::Span<const api::Sample> samples) {
  api::Histogram cell;
  std::vector<api::Sample> sorted(samples.begin(), samples.end());
  api::SortSamples(&sorted);
  cell.AddPacked(sorted);
  std::string bytes = cell.Encode();
  bytes.shrink_to_fit();
  return bytes;
}

void ChunksAnswer::BeginSeries(const LabelSet& labels) { series_ = EncodeLabelFields(labels); }

void ChunksAnswer::Add(absl::Span<const SeriesPoint> points) {
  for (const SeriesPoint& point : points) {
    if (chunk_.size() == XorChunk::kSamplesMax || (point.native != nullptr && chunk_.size() > 0))
      AddChunk(chunk_.Take());
    if (point.native == nullptr) {
      chunk_.Add(point.time_ms, point.bits);
    } else {
      AddChunk(ChunkOfHistogram(point.ToHistogram()));
    }
  }
}

void ChunksAnswer::AddChunk(const prometheus::Chunk& chunk) {
  series_.Append(EncodeAsField(prometheus::ChunkedSeries::kChunksFieldNumber, chunk));
}

void ChunksAnswer::EndSeries() {
  using Frame = prometheus::ChunkedReadResponse;
  if (chunk_.size() > 0) AddChunk(chunk_.Take());
  std::string fields;
  kv::AppendNumberField(Frame::kQueryIndexFieldNumber, query_, &fields);
  kv::AppendBytesHeader(Frame::kChunkedSeriesFieldNumber, series_.size(), &fields);
  series_.Prepend(fields);
  std::string head;
  kv::AppendVarint(series_.size(), &head);
  const uint32_t checksum = api::Crc32c(series_);
  for (int shift = 24; shift >= 0; shift -= 8) head.push_back(static_cast<char>(checksum >> shift));
  frames_.Append(head);
  frames_.Append(std::exchange(series_, {}));
}

std::string ChunksAnswer::Take() {
  std::string part(frames_.Subcord(0, 2 * kPartBytes));
  frames_.RemovePrefix(part.size());
  return part;
}

void SamplesAnswer::BeginSeries(const LabelSet& labels) {
  series_ = {pieces_.size(), response_bytes_};
  std::string bytes = EncodeLabelFields(labels);
  const size_t size = bytes.size();
  AddPiece({std::move(bytes)}, size);
}

void SamplesAnswer::Add(absl::Span<const SeriesPoint> points) {
  for (const SeriesPoint& point : points) {
    if (point.native == nullptr) {
      samples_.push_back({point.time_ms, point.bits});
      if (samples_.size() == api::kSamplesMax) AddSamples();
      continue;
    }
    std::string bytes =
        EncodeAsField(prometheus::TimeSeries::kHistogramsFieldNumber, point.ToHistogram());
    const size_t size = bytes.size();
    AddPiece({std::move(bytes)}, size);
  }
}

void SamplesAnswer::AddSamples() {
  size_t size = 0;
  for (const api::Sample& sample : samples_) size += SampleFieldBytes(sample);
  Piece piece;
  piece.is_cell = response_bytes_ > plain_bytes_ && samples_.size() >= kPackedSamplesMin;
  if (piece.is_cell) {
    piece.bytes = EncodeSampleCell(samples_);
  } else {
    piece.bytes.reserve(size);
    for (const api::Sample& sample : samples_) AppendSample(sample, &piece.bytes);
  }
  AddPiece(std::move(piece), size);
  samples_.clear();
}

void SamplesAnswer::AddPiece(Piece piece, uint64_t response_bytes) {
  response_bytes_ += response_bytes;
  memory_bytes_ += sizeof(Piece) + piece.bytes.size();
  pieces_.push_back(std::move(piece));
}

void SamplesAnswer::EndSeries() {
  if (!samples_.empty()) AddSamples();
  Close(series_);
}

void SamplesAnswer::EndQuery() {
  if (query_.piece == pieces_.size()) AddPiece({}, 0);
  Close(query_);
  query_ = {pieces_.size(), response_bytes_};
}

void SamplesAnswer::Close(Open open) {
  static_assert(int{prometheus::ReadResponse::kResultsFieldNumber} ==
                int{prometheus::QueryResult::kTimeseriesFieldNumber});
  std::string head;
  kv::AppendBytesHeader(prometheus::ReadResponse::kResultsFieldNumber,
                        response_bytes_ - open.response_bytes, &head);
  response_bytes_ += head.size();
  memory_bytes_ += head.size();
  std::string& bytes = pieces_[open.piece].bytes;
  bytes = head + bytes;
  bytes.shrink_to_fit();
}

std::string SamplesAnswer::Take() {
  std::string part;
  api::Histogram cell;
  for (; !pieces_.empty() && part.size() < kPartBytes; pieces_.pop_front()) {
    const Piece& piece = pieces_.front();
    memory_bytes_ -= sizeof(Piece) + piece.bytes.size();
    if (!piece.is_cell) {
      part += piece.bytes;
      continue;
    }
    cell.Clear();
    CHECK(cell.AddEncoded(piece.bytes));
    for (const api::Sample& sample : cell.samples()) AppendSample(sample, &part);
  }
  return part;
}

}  // namespace rasputin::server
