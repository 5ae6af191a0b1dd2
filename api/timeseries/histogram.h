// Builds, adds up and encodes the cells of time series. Clients and servers share this class.
//
// Only Estimate, Quantile, Error and ToPoint use the mathematical library. All else needs just the
// basic operations of IEEE 754, so replicas agree on any platform. No summary has NaN or an
// infinity, and counts saturate. kv/timeseries/README.md gives the encoding. The class is
// thread-compatible.

#ifndef RASPUTIN_API_TIMESERIES_HISTOGRAM_H_
#define RASPUTIN_API_TIMESERIES_HISTOGRAM_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "api/timeseries/cell_contents.h"
#include "api/timeseries/cell_parts.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"

namespace rasputin::api {

struct EncodedCell;

class Histogram {
 public:
  using Summary = CellSummary;

  // Says what an encoded cell has. The unit points into its bytes.
  struct Outline : Summary {
    CellFormat format = CellFormat::kShifted;
    MetricKind kind = MetricKind::kUnknown;
    absl::string_view unit;
    bool has_samples = false;
  };

  // Returns nullopt unless the bytes are an encoded cell.
  static std::optional<Outline> Inspect(absl::string_view encoded);

  Histogram() = default;
  // With kShifted, all that is added goes to shifted buckets, those of a sender by their middles.
  // Kind, unit and last points are dropped, Assign does not read `exact`, and only cells of that
  // format can be added. With kPacked, or once a packed cell was added, samples are never thinned,
  // and the caller must keep their number within kPackedSamplesMax.
  explicit Histogram(CellFormat format) : format_(format) { Clear(); }

  // The samples that are recordable count as values.
  Summary summary() const;
  // There is no value, last point, sample or point. A cell that is not empty can still have the
  // count 0.
  bool empty() const {
    return cell_.counted.count == 0 && cell_.last_points.empty() && cell_.samples.empty() &&
           cell_.points.empty();
  }
  MetricKind kind() const { return cell_.kind; }
  bool is_packed() const { return cell_.packs && !cell_.samples.empty(); }
  const std::string& unit() const { return cell_.unit; }
  // The explicit buckets of senders, with the empty ones, by low and then by high end. They overlap
  // if the senders' bounds differ.
  const std::vector<Span>& spans() const { return cell_.spans; }
  const ExponentialBuckets& exponential() const { return cell_.exponential; }
  // These ascend by stream and by time.
  const std::vector<LastPoint>& last_points() const { return cell_.last_points; }
  const std::vector<Sample>& samples() const { return cell_.samples; }
  // The encoded points of cumulative streams, which kv/timeseries/point_chain.h reads. This class
  // only carries them, and their growth is in none of its numbers.
  const std::string& points() const { return cell_.points; }
  void set_points(std::string points) { cell_.points = std::move(points); }
  // These say why an error can be wide: some values are in shifted buckets, or in a sender's.
  bool has_shifted() const { return !cell_.shifted.empty(); }
  bool has_spans() const { return cell_.has_spans(); }
  // Returns all buckets and spans that have values, cut to min and max, by low and then high end.
  std::vector<Span> Intervals() const;
  size_t MemoryBytes() const;

  // Keeps the format, and the memory for the next use.
  void Clear();
  // Replaces the contents. INVALID_ARGUMENT says what is wrong with the message. A cell with points
  // gives their values, and sets any `stored` to its own bytes, unless the message was changed.
  absl::Status Assign(const timeseries::v1::Histogram& message,
                      absl::string_view* stored = nullptr);
  // In a sum, the last kind and the last unit that were given hold.
  void Describe(MetricKind kind, absl::string_view unit);
  // The value must be recordable.
  void Add(double value, uint64_t time_ms, uint64_t times = 1);
  // Its greatest value counts as its last. Returns false, and adds nothing, if its numbers are
  // impossible. The scale may be from -10 to 20.
  [[nodiscard]] bool Add(const Distribution& distribution, uint64_t time_ms);
  // Keeps the newest last point of each stream, and of two with one time the first. Returns false
  // if the state exceeds kLastPointStateBytesMax.
  [[nodiscard]] bool AddLastPoint(LastPoint last_point);
  // Returns false, and adds nothing, if there is a sample of that time.
  bool AddSample(Sample sample);
  // Does the same for many whose times ascend, and makes the cell a packed one.
  void AddPacked(absl::Span<const Sample> samples);
  std::vector<Sample> TakeSamples();
  // Adds a cell of the same series, with its last points, samples and points. The sum has the wider
  // buckets of the two. Returns false if the bytes are malformed, if neither width divides the
  // other, or if both have points. The contents are then unspecified, until Clear.
  [[nodiscard]] bool AddEncoded(absl::string_view encoded);
  // Does the same for a cell of any series: it leaves out last points and points, and samples
  // become plain values. It sets any `outline` to what Inspect would return.
  [[nodiscard]] bool AddValues(absl::string_view encoded, Outline* outline = nullptr);
  // Drops the last points, and turns the samples into plain values.
  void KeepOnlyValues();
  // Turns samples into plain values, except for those that sample_thinning.h chooses.
  void Thin(size_t even = kSamplesThinned);
  // Widens the buckets. Returns false unless the present width divides the new one.
  [[nodiscard]] bool Join(uint32_t buckets_joined);
  // Samples keep their times.
  void set_last_time_ms(uint64_t time_ms) { cell_.counted.last_time_ms = time_ms; }

  // An empty histogram gives no bytes. One that has only shifted buckets has the format kShifted.
  std::string Encode() const;
  // Describes the values for a reader. `with_buckets` adds `buckets`, `counts` and `intervals`.
  void ToMessage(bool with_buckets, timeseries::v1::Histogram* message) const;
  // Writes what Assign reads back without loss: `buckets`, `counts` and, if needed, `exact`.
  void ToExactMessage(timeseries::v1::Histogram* message) const;
  // Sets the histogram of a point, and its quantiles with their bounds and their error.
  void ToPoint(absl::Span<const double> quantiles, bool with_buckets,
               timeseries::v1::Point* point) const;
  // Estimates for each quantile, from 0 to 1, the least value that this share of all values do not
  // exceed.
  std::vector<QuantileEstimate> Estimate(absl::Span<const double> quantiles) const;
  double Quantile(double quantile) const { return Estimate({quantile})[0].value; }
  // Returns the error of relative buckets of this width. A point never states less.
  double Error() const;

 private:
  void AddToBucket(double value, uint64_t count);
  void CountSample(Sample sample);
  bool AddCounted(const EncodedCell& other);
  // Returns the contents with the samples counted, perhaps in `spare`.
  const CellContents& Counted(Histogram* spare) const;
  absl::Status AssignBuckets(const timeseries::v1::Histogram& message);

  CellFormat format_ = CellFormat::kRelative;
  CellContents cell_;
};

}  // namespace rasputin::api

#endif  // RASPUTIN_API_TIMESERIES_HISTOGRAM_H_
