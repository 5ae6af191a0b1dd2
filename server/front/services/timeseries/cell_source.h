// What a protocol of metrics gives to the ingestion: the cells of one message, in portions.
//
// A source only reads its message and words its answer. ingestion.h finds the collection, delivers
// the cells and tallies the refusals. A source serves one call, and is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_CELL_SOURCE_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_CELL_SOURCE_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/cell_parts.h"
#include "rasputin/storage/v1/timeseries.pb.h"
#include "rasputin/type/v1/collection.pb.h"
#include "server/front/ports/ports.h"
#include "server/front/services/timeseries/known_series.h"

namespace rasputin::server {

// Points that were left out. The texts may be any bytes, and sender and metric may be empty.
struct RefusedPoints {
  std::string sender;
  std::string metric;
  std::string reason;  // It says what to do.
  size_t points = 1;
};

// A cumulative point whose start is its own time. That is right only for the first of a stream.
struct StartlessPoint {
  uint64_t identity = 0;  // A hash of all that makes its stream, except for the start.
  uint64_t time_ms = 0;
  std::string sender;
  std::string metric;
};

// A stream that is older at its first point may have been counted under other labels.
inline constexpr uint64_t kYoungStreamMs = 5 * 60 * 1000;

// A cumulative point that names a start, and that no receiver of the Collector has scraped.
struct StartedPoint {
  // What a node must have seen to take the stream for new, although its start is old.
  enum class Proof : uint8_t {
    kFamily,    // The last export of its family lacked only such streams.
    kResource,  // An earlier export of its resource lacked it.
    kNone,      // Nothing will do, because its past is a host's.
  };

  size_t cell = 0;
  uint64_t family = 0;    // A hash of its resource, its metric and that start.
  uint64_t resource = 0;  // A hash of all attributes.
  Proof proof = Proof::kFamily;
  uint64_t lease = 0;   // It has a lease of labels if its sender has an instance id.
  uint64_t labels = 0;  // A hash of the resource's labels.
  uint64_t age_ms = 0;
};

// What a portion has from one resource of an SDK. The views are valid as long as their source.
struct SdkExport {
  uint64_t resource = 0;  // A hash of all attributes.
  uint64_t time_ms = 0;   // That of its first point, or 0 if the export is empty.
  uint64_t declared = 0;  // See OtlpResource::declared_hash.
  uint64_t parting = 0;   // A hash of the attributes that part its totals from those of others.
  absl::string_view bytes{};
  uint64_t start_ns = 0;       // The earliest of the streams that gateways could double, or 0.
  absl::string_view metric{};  // It has that start.
};

// A sample that needs no cell, because its series is known.
struct KnownSample {
  SeriesHash hash;
  KnownSeries::Entry entry;    // It may be out of date by the time that the sample is sent.
  absl::string_view spelling;  // It is valid as long as its source.
  api::Sample sample;
};

// Says which samples may go to the journal.
struct JournalGate {
  bool Admits(uint64_t time_ms) const { return time_ms >= first_ms && time_ms <= last_ms; }

  const KnownSeries* known = nullptr;  // If this is null, none may.
  uint64_t seed = 0;                   // It is for SeriesHash.
  uint64_t first_ms = 0;
  uint64_t last_ms = 0;
};

struct CellPortion {
  // A portion has at most api::kRecordCellsMax cells, and about this many bytes.
  static constexpr size_t kBytes = 1 << 20;

  struct Sender {
    size_t first_cell;
    std::string name;
  };

  // What a sender would call the contents of a cell.
  struct Points {
    uint32_t count = 1;
    bool is_native = false;
    bool continues = false;  // The cell belongs to the point of the one before.
  };

  // The ingestion sets their places.
  std::vector<storage::v1::RecordedCell> cells;
  // They are in the order of the cells, and may end before those that have just one point.
  std::vector<Points> points;
  // This many of the last cells stand for no point, and so are neither counted nor reported.
  size_t implied = 0;
  std::vector<KnownSample> samples;
  // Each series becomes known if the cell at that place is accepted.
  std::vector<std::pair<size_t, SeriesHash>> unknown;
  std::vector<RefusedPoints> refused;
  std::vector<StartlessPoint> startless;  // These have cells too.
  std::vector<StartedPoint> started;
  // Each begins a stream in another series, if the cell at its place is accepted [C-66].
  std::vector<storage::v1::RecordedCell> successors;
  std::vector<SdkExport> exports;
  // Each has sent the cells up to the next one's. Without these, the labels of a refused cell name
  // its sender.
  std::vector<Sender> senders;
};

struct IngestTarget {
  type::v1::CollectionOptions options;
  JournalGate gate{};
};

struct IngestResult {
  size_t recorded = 0;  // Cells, including repeats.
  size_t refused = 0;   // Points, samples and exemplars.
  std::string reasons;  // The first few different ones.
  // Ranges have refused this many of them.
  size_t samples_left_out = 0;
  size_t natives_left_out = 0;
};

class CellSource {
 public:
  virtual ~CellSource() = default;

  // This is called once, before the functions below. The error is INVALID_ARGUMENT. If the call
  // fails early, or here, one portion is still read unless AtEnd, to learn who sent what.
  virtual absl::Status Open(absl::Cord message, IngestTarget target) = 0;
  // Returns a hash of the message, by which a repeat counts once if it gives the same portions.
  // Cells that never count twice, such as samples, need none.
  virtual std::optional<uint64_t> Fingerprint() const = 0;
  virtual bool AtEnd() const = 0;
  // Its work must be bounded, also if it finds no cell.
  virtual CellPortion Next() = 0;
  // Returns the key of the series of a KnownSample.
  virtual std::string KeyOf(absl::string_view /*spelling*/) { return ""; }
  // This is called once all portions are delivered. A failed delivery is UNAVAILABLE instead.
  virtual CallResult Answer(const IngestResult& result) const = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_CELL_SOURCE_H_
