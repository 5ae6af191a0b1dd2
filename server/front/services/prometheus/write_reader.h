// Turns a remote write of Prometheus into cells of samples and of native histograms.
//
// This is a hot path, so it walks the message's bytes, and makes no object for a label. A series
// that is refused costs only its own samples. A cell knows a repeated sample by its time, so a
// write needs no session. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_WRITE_READER_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_WRITE_READER_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/cell_parts.h"
#include "api/timeseries/histogram.h"
#include "api/timeseries/series.h"
#include "api/wire/flat_fields.h"
#include "server/front/services/prometheus/native_cells.h"
#include "server/front/services/timeseries/cell_source.h"

namespace rasputin::server {

class WriteReader final : public CellSource {
 public:
  absl::Status Open(absl::Cord message, IngestTarget target) override;
  std::optional<uint64_t> Fingerprint() const override { return std::nullopt; }
  bool AtEnd() const override {
    return series_left_ == 0 && !next_.has_value() && natives_.AtEnd();
  }
  CellPortion Next() override;
  std::string KeyOf(absl::string_view spelling) override;
  // It is INVALID_ARGUMENT if a sample was refused, which Prometheus logs and does not repeat.
  CallResult Answer(const IngestResult& result) const override;

 private:
  // What a TimeSeries has besides its labels.
  struct Counts {
    size_t samples = 0;
    size_t exemplars = 0;
    size_t histograms = 0;
  };

  // Returns whether the series is known and has only samples for the journal, which it then adds.
  bool TakeKnown(absl::string_view series, CellPortion* portion, size_t* bytes);
  bool SharesCell(uint64_t first_ms, uint64_t time_ms) const;
  void BeginSeries(absl::string_view series, CellPortion* portion);
  absl::Status ReadSeries(absl::string_view series, Counts* counts);
  void TakeSample();
  void AddCell(CellPortion* portion);
  void Refuse(absl::string_view reason, size_t points, CellPortion* portion);

  absl::Cord message_;
  uint64_t interval_ms_ = 1;  // The samples of one such interval share a cell.
  uint64_t block_ms_ = 0;     // So do those of one block, if this is not 0.
  JournalGate gate_;
  api::FlatFields request_{""};
  size_t series_left_ = 0;
  KnownSeries::Cursor last_known_;
  Counts taken_;  // Its exemplars are refused.
  api::Histogram cell_;
  api::LabelViews spelled_labels_;

  // These describe the series that is being read.
  absl::string_view metric_;
  api::LabelViews labels_;
  std::string key_;
  std::optional<SeriesHash> hash_;  // It is set until the unknown series has given a cell.
  api::FlatFields samples_{""};
  std::optional<api::Sample> next_;
  NativeCells natives_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_WRITE_READER_H_
