// Turns the cells of one query of a remote read into series, in the order of Prometheus.
//
// That is not the order of the stored series, and the labels of one depend on its cells. So the
// object first sees all cells, and holds as many as it has room for. It asks for the others again
// when their turn comes. It does the same for a series with several tracks (stream_tracks.h), which
// only its last cell reveals. No two series of the result have the same labels. The object sends
// nothing, and is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_QUERY_RESULT_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_QUERY_RESULT_H_

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "api/timeseries/cell_parts.h"
#include "api/timeseries/histogram.h"
#include "kv/timeseries/levels.h"
#include "rasputin/storage/v1/timeseries.pb.h"
#include "server/front/services/prometheus/read_answer.h"
#include "server/front/services/prometheus/reader_labels.h"
#include "server/front/services/prometheus/sample_times.h"
#include "server/front/services/prometheus/selector.h"
#include "server/front/services/prometheus/series_family.h"
#include "server/front/services/prometheus/series_points.h"
#include "server/front/services/prometheus/step_filter.h"
#include "server/front/services/prometheus/stream_tracks.h"

namespace rasputin::server {

class QueryResult {
 public:
  enum class Progress : uint8_t { kGoesOn, kWantsCells, kDone, kDamaged };

  struct Question {
    Selector selector;
    ReaderLabels reader = {};
    std::optional<StepFilter> steps = std::nullopt;
  };

  // Once Bytes() exceeds `bytes_max`, the result is incomplete and must be given up. The answer
  // must outlive the object.
  QueryResult(Question question, uint64_t now_ms, uint64_t bytes_max, ReadAnswer* answer)
      : question_(std::move(question)), now_ms_(now_ms), bytes_max_(bytes_max), answer_(answer) {}
  QueryResult(const QueryResult&) = delete;
  QueryResult& operator=(const QueryResult&) = delete;

  Selector& selector() { return question_.selector; }
  // Cells whose turn has not come are held only while Bytes() stays below this.
  void set_room(uint64_t bytes) { room_ = bytes; }
  // Takes a row of KIND_SERIES_CELLS. Those of one series must follow each other. Returns false if
  // the row is malformed.
  [[nodiscard]] bool Add(const storage::v1::TimeseriesRow& row, const kv::CellLevels& levels);
  // Follows the last row, and gives a part of the series to the answer. After kWantsCells, Add must
  // get the rows of wanted() again before the next call.
  Progress Continue();
  // Returns the first and the last key of some series of one metric.
  const std::pair<std::string, std::string>& wanted() const { return wanted_; }
  // Estimates the memory that the object holds.
  uint64_t Bytes() const;

 private:
  // What one stored series gives to the result.
  struct Source {
    enum class State : uint8_t { kHeld, kDropped, kWanted, kUsed };

    State state = State::kHeld;
    uint64_t bytes = 0;           // It takes this much while it is held.
    std::vector<HeldCell> cells;  // They have samples or native histograms.
    std::list<SeriesFamily> families;
    std::map<std::string, std::vector<HeldCell>> totals;  // For total_points.h, by their key.
    TracksOfStreams tracks;                               // The first reading finds them.
  };
  using Sources = std::map<std::string, Source>;

  // Where the cells of one kind, unit and track go.
  struct Derived {
    SeriesFamily* family = nullptr;
    std::vector<HeldCell>* totals = nullptr;
    StreamTracks streams;  // The first reading notes all streams here, on track 0.
  };
  using DerivedKey = std::tuple<api::MetricKind, std::string, uint32_t>;

  // The cells of one series of the result, by the rank of their copy.
  struct Ready {
    std::map<std::string, std::vector<HeldCell>> copies;
    uint64_t bytes = 0;
    bool has_points = false;  // Its family has said so.
  };

  // The series that is being given to the answer.
  struct Output {
    uint64_t bytes = 0;
    CellPoints::Report report;
    std::unique_ptr<PointSource> points;
    std::optional<StepFilter> steps;
    bool is_begun = false;
  };

  void Open(const std::string& series);
  void Close();
  // Returns the greatest number of tracks that a family of the open series has.
  uint32_t AssignTracks();
  bool AddCell(const storage::v1::SeriesCell& stored, const kv::CellLevels& levels);
  // This works on `cell_`.
  bool AddDerived(const CellTimes& of_cell, uint64_t first_interval_ms);
  Derived& DerivedOf(const DerivedKey& of);
  void Hold(HeldCell cell, std::vector<HeldCell>* cells);
  void Grow(uint64_t bytes);
  void NoteKey(std::string key);
  // Returns the key under which the samples of a stored series are selected, or no key.
  std::string SampleKey(const std::string& series, std::string* rank);
  void Want(Sources::iterator first);

  // These three return their work, counted in points.
  size_t Render(Sources::iterator source);
  size_t BeginOutput();
  size_t ContinueOutput();
  void Keep(const std::string& key, const std::string& rank, std::vector<HeldCell> cells,
            bool has_points);

  Question question_;
  const uint64_t now_ms_;
  const uint64_t bytes_max_;
  ReadAnswer* const answer_;
  uint64_t room_ = UINT64_MAX;
  uint64_t bytes_ = 0;
  bool has_seen_all_ = false;
  api::Histogram cell_;

  // These describe the series of the last row.
  std::string series_;
  Sources::iterator open_;
  bool is_open_ = false;
  std::string sample_key_;
  std::string least_key_;
  std::map<DerivedKey, Derived> open_derived_;

  std::map<std::string, BucketBounds> bounds_;  // By name.
  Sources sources_;
  // No series of a source sorts before its key here. All such keys are results of LabelSetKey.
  std::multimap<std::string, Sources::iterator> waiting_;
  std::pair<std::string, std::string> wanted_;
  std::map<std::string, Ready> ready_;
  std::optional<Output> output_;
  std::string last_key_;  // That of the last output.
  std::vector<SeriesPoint> batch_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_QUERY_RESULT_H_
