// Says which series form a group. Operators read docs/operate/monitoring.md.

#include "server/telemetry/metrics/used_series.h"

#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"

namespace rasputin::server {
namespace {

// The tables hold the beginnings of series without "rasputin_".

// These belong to no group although a later table covers them, because alerts watch them.
constexpr absl::string_view kWatchedSeries[] = {
    "async_lost_total",
    "async_unknown_total",
    "bulk_refusing",
    "protocol_events_total{type=\"became-leader\"",
    "protocol_events_total{type=\"value-damaged\"",
    "protocol_events_total{type=\"value-lost\"",
};

// Each value of their first label is a group.
constexpr absl::string_view kGroupsByLabel[] = {
    "connections_limited_total", "protocol_events_total", "request_seconds_", "requests_total",
    "tls_refusals_total",
};

// The first row that fits names the group.
constexpr struct {
  absl::string_view beginning;
  const char* group;
} kFeatureGroups[] = {
    {"async_", "early answers"},
    {"bulk_reserve_bytes", "reserve"},  // A store has one before it has a large value.
    {"bulk_", "bulk files"},
    {"change_", "changes at the store"},
    {"client_lease", "client leases"},
    {"closes_on_demand_total", "reads of the past"},
    {"follower_reads_total", "reads of the past"},
    {"direct_gets_total", "direct gets"},
    {"direct_scans_total", "direct scans"},
    {"history_bytes", "history"},
    {"load_jobs_total", "cold data"},
    {"read_jobs_total", "cold data"},
    {"turn_disk_waits_total", "cold data"},
    {"lock_waits_total", "locks"},
    {"object_", "objects"},
    {"peer_messages_damaged_total", "damaged messages"},
    {"comparisons_total", "comparisons"},
    {"replica_halts_total", "halts"},
    {"placement_moves_total", "moves"},
    {"ranges_replaced_total", "replacement"},
    {"records_", "logs"},
    {"scrubbed_bytes_total", "scrubbing"},
    {"sick", "sickness"},
    {"debt_tables", "level 0"},
    {"debt_", "compactions"},
    {"snapshots_installed_total", "snapshots"},
    {"stranger", "strangers"},
    {"subscription", "subscriptions"},
    {"watches", "subscriptions"},
    {"timeseries_", "time series"},
    {"txn_", "transactions"},
};

// Returns "" if the line is always shown.
std::string GroupOfSeries(absl::string_view line) {
  if (!absl::ConsumePrefix(&line, "rasputin_")) return "";
  for (const absl::string_view beginning : kWatchedSeries) {
    if (absl::StartsWith(line, beginning)) return "";
  }
  for (const absl::string_view beginning : kGroupsByLabel) {
    if (!absl::StartsWith(line, beginning)) continue;
    const absl::string_view head = line.substr(0, line.find_first_of(",}"));
    return absl::StrCat(beginning, head.substr(head.find('{') + 1));
  }
  for (const auto& feature : kFeatureGroups) {
    if (absl::StartsWith(line, feature.beginning)) return feature.group;
  }
  return "";
}

bool EndsWithZeroValue(absl::string_view line) {
  return line.find_first_not_of("0.", line.rfind(' ') + 1) == absl::string_view::npos;
}

}  // namespace

std::string UsedSeries::Filter(absl::string_view page) {
  const std::vector<absl::string_view> lines = absl::StrSplit(page, '\n', absl::SkipEmpty());
  std::vector<std::string> groups;
  groups.reserve(lines.size());
  const std::lock_guard<std::mutex> lock(mutex_);
  for (const absl::string_view line : lines) {
    groups.push_back(GroupOfSeries(line));
    if (!groups.back().empty() && !EndsWithZeroValue(line)) used_groups_.insert(groups.back());
  }
  std::string shown;
  std::string comments;  // They wait for the first shown series of their family.
  for (size_t i = 0; i < lines.size(); ++i) {
    if (absl::StartsWith(lines[i], "# HELP ")) comments.clear();
    if (lines[i].front() == '#') {
      absl::StrAppend(&comments, lines[i], "\n");
    } else if (groups[i].empty() || used_groups_.count(groups[i]) != 0) {
      absl::StrAppend(&shown, comments, lines[i], "\n");
      comments.clear();
    }
  }
  return shown;
}

}  // namespace rasputin::server
