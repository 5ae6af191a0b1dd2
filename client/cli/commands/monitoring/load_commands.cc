// The commands `top` and `explain`.
//
// They say what ranges have to do, who causes that, and why they are as they are.

#include <chrono>
#include <string>
#include <thread>

#include "absl/status/statusor.h"
#include "client/admin.h"
#include "client/cli/commands/commands.h"
#include "client/cli/context/culprit_text.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/load_text.h"
#include "client/cli/context/placement_labels.h"

namespace rasputin::client {
namespace {

constexpr std::chrono::seconds kRefresh(1);
constexpr uint64_t kRowsMax = 1000;

}  // namespace

int Explain(const Context& context) {
  const absl::StatusOr<std::string> key = BytesOf(context.line.Operand(0), context.hex(), "KEY");
  if (!key.ok()) return context.FailUsage(key.status());
  Admin admin(context.options);
  admin::v1::LookupRangeRequest lookup;
  lookup.set_collection(context.line.Text("collection"));
  lookup.set_key(*key);
  const auto route = admin.LookupRange(lookup);
  if (!route.ok()) return context.Fail(route.status(), false);
  const auto report = admin.DescribeRange(route->route().range().range_id());
  if (!report.ok()) return context.Fail(report.status(), false);
  Json json = ReportColumns(*report, context.hex(), Context::NowMs()).json();
  SetBytes(&json, "key", *key);
  json["collection"] = context.line.Text("collection");
  const std::string preference =
      context.json ? ""
                   : ExplainPreference(context, lookup.collection(), report->leader_store_id());
  context.Write(json, ExplainText(Show(*key, context.hex()), context.line.Text("collection"),
                                  *report, context.hex(), Context::NowMs()) +
                          preference);
  return kDone;
}

int Top(const Context& context) {
  if (context.line.Has("heatmap")) return TopHeatMap(context);
  for (const char* flag : {"span", "measure", "collection"}) {
    if (!context.line.Has(flag)) continue;
    return context.FailUsage(
        absl::InvalidArgumentError(std::string("add --heatmap, or leave out --") + flag));
  }
  const absl::StatusOr<uint64_t> rows = context.line.Number("rows", 1, kRowsMax);
  if (!rows.ok()) return context.FailUsage(rows.status());
  Admin admin(context.options);
  const bool live = context.streams.out_escapes && !context.json && !context.line.Has("once");
  while (true) {
    const auto loads = admin.ListLoads(static_cast<uint32_t>(*rows));
    if (!loads.ok()) return context.Fail(loads.status(), false);
    const Printout callers = CallersOf(admin.GetOverview(), CulpritRows(*rows), context.hex());
    const Printout top = TopOf(*loads, callers, *rows, context.hex(), Context::NowMs());
    if (live) *context.streams.raw_out << kClearScreen;
    context.Write(top.json, top.text);
    if (!live || !context.streams.out->good()) return kDone;
    context.status_line->ExpectSilence();
    std::this_thread::sleep_for(kRefresh);
  }
}

}  // namespace rasputin::client
