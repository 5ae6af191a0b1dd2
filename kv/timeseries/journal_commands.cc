// See journal_commands.h.

#include "kv/timeseries/journal_commands.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/sample_batch.h"
#include "kv/format/key.h"
#include "kv/history/row_writer.h"
#include "kv/history/window.h"
#include "kv/timeseries/journal_rows.h"
#include "kv/timeseries/levels.h"
#include "kv/timeseries/series_rows.h"
#include "rasputin/storage/v1/journal.pb.h"

namespace rasputin::kv {
namespace {

using storage::v1::JournalAppended;
using storage::v1::JournalLane;
using storage::v1::JournalRun;

static_assert(api::kSampleTimeMaxMs == kCellTimeMaxMs);

// In the size of a run, this stands for what a view needs for a series besides its key.
constexpr uint64_t kViewedSeriesBytes = 96;
// A lane takes no batch while this many of its runs wait for their handover.
constexpr int kWaitingRunsMax = 2;
constexpr uint64_t kRunBytesMax = uint64_t{1} << 30;
// Only a clock that was wrong, and has been rewound [T-60], gives a version so far ahead.
constexpr uint64_t kRewoundMs = uint64_t{24} * 3600 * 1000;

Outcome MalformedJournalCommand() {
  return {OutcomeCode::kInvalidArgument,
          {},
          "a command of a journal is malformed: check that all nodes run the same version"};
}

Outcome Responding(const google::protobuf::MessageLite& response) {
  return {OutcomeCode::kOk, absl::Cord(response.SerializeAsString()), {}};
}

bool HasLane(const RangeScope& scope, uint32_t lane) {
  return lane < kLanesMax && LaneKey(lane) >= scope.start &&
         (scope.end.empty() || LaneKey(lane) < scope.end);
}

absl::StatusOr<JournalLane> LoadLane(const RangeScope& scope, uint32_t number,
                                     const IndexedBatch& batch) {
  const auto row = batch.Get(DataKey(scope.collection_id, LaneKey(number)));
  if (!row.ok()) return row.status();
  JournalLane lane;
  lane.set_number(number);
  if (!row->has_value()) return lane;
  if (absl::Status status = DecodeLane(**row, &lane); !status.ok()) return status;
  return lane;
}

JournalRun* OpenRunOf(JournalLane* lane) {
  if (lane->runs().empty() || lane->runs().rbegin()->sealed()) return nullptr;
  return &*lane->mutable_runs()->rbegin();
}

JournalAppended::Fate JudgeAppend(const RangeScope& scope, uint64_t version, uint64_t epoch,
                                  JournalLane* lane) {
  if (IsBypassed(scope, version)) return JournalAppended::FATE_BYPASS;
  const auto is_waiting = [](const JournalRun& run) {
    return run.sealed() && run.handed_over() == 0;
  };
  const JournalRun* const open = OpenRunOf(lane);
  if (open == nullptr &&
      std::count_if(lane->runs().begin(), lane->runs().end(), is_waiting) >= kWaitingRunsMax) {
    return JournalAppended::FATE_FULL;
  }
  if (epoch != 0 && (open == nullptr || open->epoch() != epoch || open->term() != scope.term))
    return JournalAppended::FATE_STALE_IDS;
  return JournalAppended::FATE_UNSPECIFIED;
}

// [C-55] Returns false if the run keeps the samples. A scan has shown them in cells, and no change
// would tell its reader that those are gone. A backup notices the end of this range's history.
bool Erase(const RangeScope& scope, uint64_t version, const storage::v1::JournalUpkeep& upkeep,
           JournalRun* run, IndexedBatch* batch) {
  const bool is_held = KeepsHistory(scope, version);
  if (is_held && (!scope.frugal || IsBypassed(scope, version))) return false;
  if (upkeep.erased().empty()) return true;
  if (is_held) GiveUpHistory(scope, version, batch);
  api::SampleBatchWriter erasure;
  for (const std::string& series : upkeep.erased()) erasure.Spell(series);
  PutHiddenRow(scope, BatchKey(upkeep.lane(), run->id(), run->batches()), version,
               erasure.Finish() + api::kErasureByte, batch);
  run->set_batches(run->batches() + 1);
  run->set_last_version(version);
  return true;
}

bool IsBatchOf(const api::SampleBatch& samples, uint32_t known) {
  return std::all_of(samples.spelled.begin(), samples.spelled.end(), IsSeriesKey) &&
         samples.ForEachSample(known, [](uint32_t, uint64_t, absl::string_view) {});
}

}  // namespace

bool IsBypassed(const RangeScope& scope, uint64_t version) {
  return scope.window != nullptr && scope.window->HasPromptReader(version);
}

uint64_t JournalHorizon(const RangeScope& scope, uint64_t version) {
  return KeepsHistory(scope, version) ? HorizonOf(scope) : version;
}

bool IsGarbage(const JournalRun& run, uint64_t horizon, uint64_t version) {
  return run.handed_over() != 0 &&
         (run.handed_over() <= horizon || run.handed_over() > VersionAfter(version, kRewoundMs));
}

absl::StatusOr<Outcome> ApplyJournalAppend(const RangeScope& scope, const Command& command,
                                           IndexedBatch* batch) {
  storage::v1::JournalAppend append;
  absl::Cord body = command.body;
  if (!append.ParseFromArray(body.Flatten().data(), static_cast<int>(body.size())) ||
      !HasLane(scope, append.lane())) {
    return MalformedJournalCommand();
  }
  absl::StatusOr<JournalLane> lane = LoadLane(scope, append.lane(), *batch);
  if (!lane.ok()) return lane.status();
  JournalAppended result;
  result.set_lanes(lane->lanes());
  result.set_fate(JudgeAppend(scope, command.version, append.epoch(), &*lane));
  if (result.fate() != JournalAppended::FATE_UNSPECIFIED) return Responding(result);

  JournalRun* run = OpenRunOf(&*lane);
  const std::optional<api::SampleBatch> samples = api::SampleBatch::Open(append.batch());
  if (!samples.has_value() || !IsBatchOf(*samples, append.epoch() == 0 ? 0 : run->series()))
    return MalformedJournalCommand();
  if (run == nullptr) {
    run = lane->add_runs();
    run->set_id(std::max(command.version, lane->last_run() + 1));
    lane->set_last_run(run->id());
  }
  if (run->epoch() == 0 || run->term() != scope.term) {
    run->set_epoch(command.version);
    run->set_term(scope.term);
  }
  PutHiddenRow(scope, BatchKey(append.lane(), run->id(), run->batches()), command.version,
               append.batch(), batch);
  result.set_first_id(run->series());
  run->set_batches(run->batches() + 1);
  run->set_last_version(command.version);
  run->set_series(run->series() + static_cast<uint32_t>(samples->spelled.size()));
  run->set_bytes(run->bytes() + append.batch().size() +
                 kViewedSeriesBytes * samples->spelled.size());
  run->set_sealed(run->bytes() >= std::min(append.run_bytes_max(), kRunBytesMax));
  result.set_epoch(run->sealed() ? 0 : run->epoch());
  PutHiddenRow(scope, LaneKey(append.lane()), command.version, lane->SerializeAsString(), batch);
  return Responding(result);
}

absl::StatusOr<Outcome> ApplyJournalUpkeep(const RangeScope& scope, const Command& command,
                                           IndexedBatch* batch) {
  storage::v1::JournalUpkeep upkeep;
  if (!upkeep.ParseFromString(std::string(command.body)) || !HasLane(scope, upkeep.lane()) ||
      upkeep.lanes() > kLanesMax ||
      !std::all_of(upkeep.erased().begin(), upkeep.erased().end(), IsSeriesKey)) {
    return MalformedJournalCommand();
  }
  absl::StatusOr<JournalLane> lane = LoadLane(scope, upkeep.lane(), *batch);
  if (!lane.ok()) return lane.status();
  if (upkeep.lanes() != 0) lane->set_lanes(upkeep.lanes());
  bool refuses_erasure = false;
  for (auto run = lane->mutable_runs()->begin(); run != lane->mutable_runs()->end();) {
    if (run->id() == upkeep.finish() && run->sealed() && run->handed_over() == 0)
      run->set_handed_over(std::max(upkeep.handed_over(), command.version));
    if (run->id() == upkeep.seal()) run->set_sealed(true);
    if (run->id() == upkeep.erase_in() && run->sealed() && run->handed_over() == 0)
      refuses_erasure = !Erase(scope, command.version, upkeep, &*run, batch);
    if (!IsGarbage(*run, JournalHorizon(scope, command.version), command.version)) {
      ++run;
      continue;
    }
    batch->DeleteRange(DataKey(scope.collection_id, BatchKey(upkeep.lane(), run->id(), 0)),
                       DataKey(scope.collection_id, BatchKey(upkeep.lane(), run->id() + 1, 0)));
    run = lane->mutable_runs()->erase(run);
  }
  PutHiddenRow(scope, LaneKey(upkeep.lane()), command.version, lane->SerializeAsString(), batch);
  lane->set_refuses_erasure(refuses_erasure);
  return Responding(*lane);
}

bool HasLanes(const RangeScope& scope) {
  for (uint32_t number = 0; number < kLanesMax; ++number) {
    if (HasLane(scope, number)) return true;
  }
  return false;
}

absl::Status SealRuns(const RangeScope& scope, IndexedBatch* batch) {
  for (uint32_t number = 0; number < kLanesMax; ++number) {
    if (!HasLane(scope, number)) continue;
    absl::StatusOr<JournalLane> lane = LoadLane(scope, number, *batch);
    if (!lane.ok()) return lane.status();
    JournalRun* const run = OpenRunOf(&*lane);
    if (run == nullptr) continue;
    run->set_sealed(true);
    PutHiddenRow(scope, LaneKey(number), run->last_version(), lane->SerializeAsString(), batch);
  }
  return absl::OkStatus();
}

}  // namespace rasputin::kv
