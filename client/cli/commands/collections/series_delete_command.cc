// The command `metrics delete`.
//
// label_flags.h reads the conditions that choose the series.

#include <cstdint>
#include <optional>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "client/cli/commands/collections/label_flags.h"
#include "client/cli/commands/commands.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/progress.h"
#include "client/cli/context/question.h"
#include "client/cli/output/output.h"
#include "client/timeseries.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"

namespace rasputin::client {
namespace {

using timeseries::v1::DeleteSeriesRequest;
using timeseries::v1::DeleteSeriesResponse;

// A page takes about a second.
constexpr int kIdlePagesNoted = 10;

// `total` is the number of series that are expected, or 0.
absl::StatusOr<DeleteSeriesResponse> DeleteWithProgress(const Context& context,
                                                        const DeleteSeriesRequest& request,
                                                        uint64_t total) {
  Progress progress(context, request.dry_run() ? "series counted" : "series deleted");
  uint64_t done = 0;
  int idle_pages = 0;
  auto response = Timeseries(context.options).DeleteSeries(request, [&](uint64_t series) {
    idle_pages = series == done ? idle_pages + 1 : 0;
    if (idle_pages == kIdlePagesNoted && !request.dry_run()) {
      context.Note(
          "the deletion may be waiting for recent samples to reach their series; on a full disk, "
          "end the collection's holds and --history, finish an upgrade, or make room");
    }
    done = series;
    progress.Show(done, total);
  });
  progress.End();
  if (!response.ok() && !request.dry_run() && done > 0)
    context.Note(
        absl::StrCat(done, " series were deleted so far; repeat the command for the rest"));
  return response;
}

int ReportDeletion(const Context& context, const DeleteSeriesResponse& response, bool dry_run) {
  Json json;
  json["series"] = response.series();
  if (!dry_run) json["cells"] = response.cells();
  context.Write(
      json, dry_run ? absl::StrCat(response.series(), " series would be deleted\n")
                    : absl::StrCat("deleted ", response.series(), " series with ", response.cells(),
                                   response.cells() == 1 ? " cell\n" : " cells\n"));
  if (response.series() > 0) return kDone;
  context.Note("no series has this name and these labels; see `rasputin metrics series`");
  return kNo;
}

}  // namespace

int MetricsDelete(const Context& context) {
  absl::StatusOr<Conditions> conditions = ConditionsFlag(context.line);
  if (!conditions.ok()) return context.FailUsage(conditions.status());
  DeleteSeriesRequest request;
  request.set_collection(context.line.Text("collection"));
  request.set_metric(context.line.Operand(0));
  *request.mutable_conditions() = *std::move(conditions);
  request.set_dry_run(true);
  if (context.line.Has("dry-run")) {
    const absl::StatusOr<DeleteSeriesResponse> found = DeleteWithProgress(context, request, 0);
    return found.ok() ? ReportDeletion(context, *found, /*dry_run=*/true)
                      : context.Fail(found.status(), false);
  }
  uint64_t total = 0;
  const std::optional<int> refused = Confirm(context, [&] {
    const absl::StatusOr<DeleteSeriesResponse> found = DeleteWithProgress(context, request, 0);
    if (found.ok()) total = found->series();
    return Loss{absl::StrCat("delete ", found.ok() ? absl::StrCat(total) : "the", " series of ",
                             Show(request.metric(), /*hex=*/false), " in collection ",
                             request.collection(), " with all their values, for good"),
                found.status()};
  });
  if (refused.has_value()) return *refused;
  request.set_dry_run(false);
  const absl::StatusOr<DeleteSeriesResponse> deleted = DeleteWithProgress(context, request, total);
  if (!deleted.ok()) return context.Fail(deleted.status(), true);
  return ReportDeletion(context, *deleted, /*dry_run=*/false);
}

}  // namespace rasputin::client
