// Encodes the series of a remote read in one of the two types of response.
//
// Chunks can be sent as soon as their series is complete. A response of samples begins with its
// size, so it is held until its end. It is held packed, and expanded while it is sent. The classes
// are not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_READ_ANSWER_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_READ_ANSWER_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/types/span.h"
#include "api/timeseries/cell_parts.h"
#include "server/front/services/prometheus/chunk_formats.h"
#include "server/front/services/prometheus/metric_names.h"
#include "server/front/services/prometheus/series_points.h"

namespace rasputin::server {

class ReadAnswer {
 public:
  // Take returns about this many bytes.
  static constexpr size_t kPartBytes = 256 << 10;

  virtual ~ReadAnswer() = default;

  virtual void BeginSeries(const LabelSet& labels) = 0;
  virtual void Add(absl::Span<const SeriesPoint> points) = 0;
  virtual void EndSeries() = 0;
  virtual void EndQuery() = 0;

  // Returns the size of a response of samples so far, and nullopt for chunks.
  virtual std::optional<uint64_t> ResponseBytes() const = 0;
  // Returns whether Take may be called before the last query has ended.
  virtual bool HasFullPart() const = 0;
  virtual bool IsEmpty() const = 0;
  // Removes the next bytes of the response.
  virtual std::string Take() = 0;
  virtual uint64_t MemoryBytes() const = 0;
};

// Each series is one frame, because Prometheus takes two frames for two series.
class ChunksAnswer final : public ReadAnswer {
 public:
  void BeginSeries(const LabelSet& labels) override;
  void Add(absl::Span<const SeriesPoint> points) override;
  void EndSeries() override;
  void EndQuery() override { ++query_; }
  std::optional<uint64_t> ResponseBytes() const override { return std::nullopt; }
  bool HasFullPart() const override { return frames_.size() >= kPartBytes; }
  bool IsEmpty() const override { return frames_.empty(); }
  std::string Take() override;
  uint64_t MemoryBytes() const override { return series_.size() + frames_.size(); }

 private:
  void AddChunk(const prometheus::Chunk& chunk);

  uint64_t query_ = 0;
  XorChunk chunk_;
  absl::Cord series_;
  absl::Cord frames_;
};

class SamplesAnswer final : public ReadAnswer {
 public:
  // Samples are packed once the response has more than `plain_bytes`.
  explicit SamplesAnswer(uint64_t plain_bytes) : plain_bytes_(plain_bytes) {}

  void BeginSeries(const LabelSet& labels) override;
  void Add(absl::Span<const SeriesPoint> points) override;
  void EndSeries() override;
  void EndQuery() override;
  std::optional<uint64_t> ResponseBytes() const override { return response_bytes_; }
  bool HasFullPart() const override { return false; }
  bool IsEmpty() const override { return pieces_.empty(); }
  std::string Take() override;
  uint64_t MemoryBytes() const override { return memory_bytes_; }

 private:
  struct Piece {
    std::string bytes;
    bool is_cell = false;  // The bytes are an encoded cell of samples.
  };
  // A message that began in this piece, when the response had this many bytes.
  struct Open {
    size_t piece = 0;
    uint64_t response_bytes = 0;
  };

  void AddPiece(Piece piece, uint64_t response_bytes);
  void AddSamples();
  void Close(Open open);

  const uint64_t plain_bytes_;
  std::deque<Piece> pieces_;
  std::vector<api::Sample> samples_;  // They are in no piece yet.
  Open query_;
  Open series_;
  uint64_t response_bytes_ = 0;
  uint64_t memory_bytes_ = 0;
};

// Returns a cell with at most api::kSamplesMax samples, whose times must ascend.
std::string EncodeSampleCell(absl::Span<const api::Sample> samples);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_READ_ANSWER_H_
