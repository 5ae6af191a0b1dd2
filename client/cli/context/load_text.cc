// See load_text.h.

#include "client/cli/context/load_text.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "api/text/amounts.h"
#include "client/cli/context/culprit_text.h"
#include "client/cli/context/records.h"

namespace rasputin::client {
namespace {

using admin::v1::DescribeRangeResponse;
using admin::v1::ListLoadsResponse;
using type::v1::Decision;
using type::v1::RangeLoad;

std::string KindName(type::v1::DecisionKind kind) {
  switch (kind) {
    case type::v1::DECISION_KIND_SPLIT:
      return "split";
    case type::v1::DECISION_KIND_MERGE:
      return "merge";
    case type::v1::DECISION_KIND_REPLICAS:
      return "replicas";
    case type::v1::DECISION_KIND_LEASE:
      return "lease";
    default:
      return absl::StrCat("kind ", int{kind});
  }
}

std::string OutcomeName(type::v1::DecisionOutcome outcome) {
  switch (outcome) {
    case type::v1::DECISION_OUTCOME_NOT_TAKEN:
      return "not done";
    case type::v1::DECISION_OUTCOME_BEGUN:
      return "begun";
    case type::v1::DECISION_OUTCOME_DONE:
      return "done";
    case type::v1::DECISION_OUTCOME_FAILED:
      return "failed";
    default:
      return absl::StrCat("outcome ", int{outcome});
  }
}

bool TellsSize(const admin::v1::DescribeRangeResponse& report) {
  return report.has_load() || report.approximate_bytes() != 0;
}

std::string ThresholdsText(const type::v1::SplitThresholds& thresholds) {
  std::string text = "above " + api::SizeText(thresholds.size_bytes());
  if (const uint64_t requests = thresholds.requests_per_second(); requests != 0) {
    absl::StrAppend(&text, ", ", api::CountText(requests), " requests/s");
  }
  if (const uint64_t millicores = thresholds.cpu_millicores(); millicores != 0) {
    absl::StrAppendFormat(&text, ", %.2f cores", static_cast<double>(millicores) / 1000);
  }
  if (const uint64_t bytes = thresholds.read_bytes_per_second(); bytes != 0) {
    absl::StrAppend(&text, ", ", api::SizeText(bytes), "/s read");
  }
  if (const uint64_t bytes = thresholds.written_bytes_per_second(); bytes != 0) {
    absl::StrAppend(&text, ", ", api::SizeText(bytes), "/s written");
  }
  if (thresholds.cpu_millicores() == 0) {
    absl::StrAppend(&text, ", or when its store is near its limit and another has room");
  }
  return text;
}

std::string LoadText(const RangeLoad& load) {
  return absl::StrCat(RateText(load.reads_per_second()), " reads/s (",
                      api::SizeText(load.read_bytes_per_second()), "/s), ",
                      RateText(load.writes_per_second()), " writes/s (",
                      api::SizeText(load.written_bytes_per_second()), "/s), ",
                      absl::StrFormat("%.3f", load.cpu_cores()), " cores; at most ",
                      RateText(load.peak_requests_per_second()), " requests/s in ",
                      TimeText(load.observed_seconds()));
}

std::string KeyText(const std::string& full_key, uint64_t collection, bool hex,
                    const std::string& none) {
  const std::string key = UserKeyIn(full_key, collection);
  return key.empty() ? none : absl::StrCat("'", Show(key, hex), "'");
}

Columns DecisionFields(const Decision& decision) {
  return Columns({{"at_ms", decision.at_ms()},
                  {"kind", KindName(decision.kind())},
                  {"outcome", OutcomeName(decision.outcome())},
                  {"range_id", decision.range_id()},
                  {"reason", decision.reason()},
                  {"store_id", decision.store_id()}});
}

std::string LocksText(const DescribeRangeResponse& report, uint64_t now_ms) {
  const uint64_t age_ms = now_ms - std::min(now_ms, report.oldest_lock_version() >> 16);
  return absl::StrCat(report.locks(), ", the oldest for ", age_ms,
                      " ms; waiting requests: ", report.waiting_requests());
}

std::string HistoryText(const DescribeRangeResponse& report) {
  return absl::StrCat("from version ", report.oldest_version(),
                      " on; retention: ", report.history_retention_ms(),
                      " ms; holds of nodes: ", report.history_holds());
}

int64_t LeaseLeftMs(const DescribeRangeResponse& report) {
  return report.lease_left().seconds() * 1000 + report.lease_left().nanos() / 1000000;
}

// The only voter of a range has a lease without an end, which the report gives as many years.
bool HasEndlessLease(const DescribeRangeResponse& report) {
  return report.lease_left().seconds() > 365 * 86400;
}

std::string ServingText(const DescribeRangeResponse& report) {
  if (!report.serving()) return "no";
  if (HasEndlessLease(report)) return "yes, as the only voter";
  return absl::StrCat("yes, lease for ", LeaseLeftMs(report), " ms");
}

Columns TopStoreColumns(const admin::v1::StoreStatus& one) {
  const type::v1::StoreLoad& load = one.load();
  Columns columns = StoreColumns(one.store()).Keep({"STORE"});
  const auto add = [&](const char* heading, const char* name, const Json& value,
                       const std::string& text) {
    one.reachable() ? columns.Add(heading, name, value, text) : columns.Cell(heading, "-");
  };
  columns.Add("REACHABLE", "reachable", one.reachable());
  add("LEADERS", "leaders", load.leaders(), absl::StrCat(load.leaders()));
  add("REPLICAS", "replicas", load.replicas(), absl::StrCat(load.replicas()));
  add("REQUESTS/S", "requests_per_second", load.requests_per_second(),
      RateText(load.requests_per_second()));
  add("CORES", "cpu_cores", load.cpu_cores(), absl::StrFormat("%.2f", load.cpu_cores()));
  add("DISK", "used_bytes", load.used_bytes(), api::SizeText(load.used_bytes()));
  return columns;
}

Columns TopRangeColumns(const admin::v1::RangeActivity& one) {
  const Decision& last = one.last_decision();
  return LoadColumns(one.load())
      .Add("RANGE", "range_id", one.load().range_id())
      .Field("requests_per_second", one.load().reads_per_second() + one.load().writes_per_second())
      .Add("LEADER", "leader_store_id", one.route().leader_store_id())
      .Add("LAST", "last_decision", one.has_last_decision() ? DecisionFields(last).json() : Json(),
           last.at_ms() == 0 ? "-" : KindName(last.kind()) + ", " + OutcomeName(last.outcome()))
      .Field("hot_keys", ListOf(one.hot_keys(), HotKeyFields).json)
      .Keep({"RANGE", "LEADER", "READS/S", "WRITES/S", "CORES", "SIZE", "AGE", "LAST"});
}

}  // namespace

std::string RateText(double per_second) {
  if (per_second < 0.05) return "0";
  if (per_second < 100) return absl::StrFormat("%.1f", per_second);
  return api::CountText(static_cast<uint64_t>(per_second + 0.5));
}

std::string TimeText(uint64_t seconds) {
  if (seconds < 120) return absl::StrCat(seconds, " s");
  if (seconds < 120 * 60) return absl::StrCat(seconds / 60, " min");
  if (seconds < 48 * 3600) return absl::StrCat(seconds / 3600, " h");
  return absl::StrCat(seconds / 86400, " d");
}

Columns LoadColumns(const RangeLoad& load) {
  return Columns()
      .Add("SIZE", "size_bytes", load.size_bytes(),
           load.size_unknown() ? "-" : api::SizeText(load.size_bytes()))
      .Add("READS/S", "reads_per_second", load.reads_per_second(),
           RateText(load.reads_per_second()))
      .Add("WRITES/S", "writes_per_second", load.writes_per_second(),
           RateText(load.writes_per_second()))
      .Field("read_bytes_per_second", load.read_bytes_per_second())
      .Field("written_bytes_per_second", load.written_bytes_per_second())
      .Add("CORES", "cpu_cores", load.cpu_cores(), absl::StrFormat("%.3f", load.cpu_cores()))
      .Field("peak_requests_per_second", load.peak_requests_per_second())
      .Field("peak_read_bytes_per_second", load.peak_read_bytes_per_second())
      .Field("peak_written_bytes_per_second", load.peak_written_bytes_per_second())
      .Field("peak_cpu_cores", load.peak_cpu_cores())
      .Field("observed_seconds", load.observed_seconds())
      .Add("AGE", "age_seconds", load.age_seconds(), TimeText(load.age_seconds()));
}

std::string DecisionText(const Decision& decision, uint64_t now_ms) {
  const uint64_t age = now_ms > decision.at_ms() ? (now_ms - decision.at_ms()) / 1000 : 0;
  return absl::StrCat(TimeText(age), " ago: ", KindName(decision.kind()), ", ",
                      OutcomeName(decision.outcome()), ": ", decision.reason());
}

Columns ReportColumns(const DescribeRangeResponse& report, bool hex, uint64_t now_ms) {
  const type::v1::RangeDescriptor& range = report.range();
  const RangeLoad& load = report.load();
  Columns columns = RangeColumns(range, hex);
  columns.Cell("range", absl::StrCat(range.range_id(), ", generation ", range.generation()))
      .Cell("collection", absl::StrCat(range.collection_id()))
      .Keep({"range", "collection", "START", "END", "STORES"})
      .Add("answered by store", "store_id", report.store_id())
      .Add("leader's store", "leader_store_id", report.leader_store_id(),
           OrDash(report.leader_store_id()))
      .Add("serving", "serving", report.serving(), ServingText(report))
      .Add("term", "term", report.term())
      .Cell("log", absl::StrCat("applied ", report.applied_index(), ", committed ",
                                report.committed_index(), ", last ", report.last_index()))
      .Field("committed_index", report.committed_index())
      .Field("applied_index", report.applied_index())
      .Field("last_index", report.last_index())
      .Field("lease_left_ms", LeaseLeftMs(report))
      .Add("size", "approximate_bytes", report.approximate_bytes(),
           TellsSize(report) ? absl::StrCat("about ", report.approximate_bytes(), " bytes")
                             : "not known")
      .Field("floor_version", absl::StrCat(report.floor_version()))
      .Add(report.locks() > 0 ? "locks" : "", "locks", report.locks(), LocksText(report, now_ms))
      .Field("oldest_lock_version", absl::StrCat(report.oldest_lock_version()))
      .Field("waiting_requests", report.waiting_requests())
      .Add(report.keeps_history() ? "history" : "", "keeps_history", report.keeps_history(),
           HistoryText(report))
      .Field("oldest_version", absl::StrCat(report.oldest_version()))
      .Field("history_retention_ms", report.history_retention_ms())
      .Field("history_holds", report.history_holds());
  if (report.has_load()) {
    columns
        .Cell("load", absl::StrCat(RateText(load.reads_per_second()), " reads/s, ",
                                   RateText(load.writes_per_second()), " writes/s"))
        .Nest("load", LoadColumns(load).Keep({"AGE"}));
  } else {
    columns.Field("load", Json());
  }
  Json& thresholds = columns.json()["split_thresholds"];
  if (report.has_thresholds()) {
    thresholds["size_bytes"] = report.thresholds().size_bytes();
    thresholds["requests_per_second"] = report.thresholds().requests_per_second();
    thresholds["cpu_millicores"] = report.thresholds().cpu_millicores();
    thresholds["read_bytes_per_second"] = report.thresholds().read_bytes_per_second();
    thresholds["written_bytes_per_second"] = report.thresholds().written_bytes_per_second();
  }
  for (const auto& hot : report.hot_keys()) columns.Cell("hot key", HotKeyText(hot, hex));
  columns.Field("hot_keys", ListOf(report.hot_keys(), HotKeyFields).json);
  for (const Decision& one : report.decisions()) columns.Cell("decided", DecisionText(one, now_ms));
  return columns.Field("decisions", ListOf(report.decisions(), DecisionFields).json);
}

std::string ExplainText(const std::string& shown_key, const std::string& collection,
                        const DescribeRangeResponse& report, bool hex, uint64_t now_ms) {
  const type::v1::RangeDescriptor& range = report.range();
  std::string text = absl::StrCat(
      "Key '", shown_key, "' of collection ", collection, " is in range ", range.range_id(),
      ", generation ", range.generation(), ",\nwhich holds the keys from ",
      KeyText(range.start_key(), range.collection_id(), hex, "the collection's first"), " up to ",
      KeyText(range.end_key(), range.collection_id(), hex, "the collection's last"), ".\n");
  absl::StrAppend(&text, "Its replicas are on the stores ", StoresOf(range), ". ");
  if (report.serving() && HasEndlessLease(report)) {
    absl::StrAppend(&text, "Store ", report.store_id(), " leads as the only voter, in term ",
                    report.term(), ".\n");
  } else if (report.serving()) {
    absl::StrAppend(&text, "Store ", report.store_id(), " leads, with a lease for ",
                    LeaseLeftMs(report), " ms more, in term ", report.term(), ".\n");
  } else if (report.leader_store_id() != 0) {
    absl::StrAppend(&text, "Store ", report.leader_store_id(), " is believed to lead; store ",
                    report.store_id(), " answered, but is not the leader.\n");
  } else {
    absl::StrAppend(&text, "No leader is known: a majority of these stores must be up.\n");
  }
  if (range.has_merge()) {
    absl::StrAppend(&text,
                    range.merge().abandoned() ? "The end of a merge with range "
                                              : "It is about to absorb range ",
                    range.merge().right_range_id(),
                    range.merge().abandoned() ? " that did not happen is under way.\n" : ".\n");
  }
  if (range.has_frozen_by()) {
    absl::StrAppend(&text, "It is frozen while range ", range.frozen_by().left_range_id(),
                    " absorbs it; requests wait.\n");
  }
  if (range.dropped()) {
    text += range.vacant() ? "It is kept for the next collection: it is empty.\n"
                           : "Its collection was dropped: it is empty.\n";
  }
  if (TellsSize(report)) {
    absl::StrAppend(&text, "Size: about ", api::SizeText(report.approximate_bytes()), ".\n");
  } else {
    absl::StrAppend(&text, "Size: not known, because only a leader measures it.\n");
  }
  if (report.locks() > 0) absl::StrAppend(&text, "Locks: ", LocksText(report, now_ms), ".\n");
  if (report.keeps_history()) absl::StrAppend(&text, "History: ", HistoryText(report), ".\n");
  if (report.has_load()) {
    absl::StrAppend(&text, "Load, the mean of 10 s: ", LoadText(report.load()),
                    ".\nAge, since its last split: ", TimeText(report.load().age_seconds()), ".\n");
  }
  if (!report.hot_keys().empty()) {
    text += "Hot keys:\n";
    for (const auto& hot : report.hot_keys())
      absl::StrAppend(&text, "  ", HotKeyText(hot, hex), "\n");
    text += HotKeyAdviceText(report.hot_keys(0), range.range_id());
  }
  if (report.has_thresholds()) {
    absl::StrAppend(&text, "It splits by itself ", ThresholdsText(report.thresholds()), ".\n");
  }
  absl::StrAppend(&text, report.decisions().empty() ? "Nothing was decided about it lately.\n"
                                                    : "Decisions, newest first:\n");
  for (const Decision& decision : report.decisions()) {
    absl::StrAppend(&text, "  ", DecisionText(decision, now_ms), "\n");
  }
  return text;
}

Printout TopOf(const ListLoadsResponse& loads, const Printout& callers, size_t rows, bool hex,
               uint64_t now_ms) {
  double requests = 0;
  for (const auto& one : loads.stores()) requests += one.load().requests_per_second();
  std::vector<Columns> busiest;
  for (const auto& one : loads.ranges()) busiest.push_back(TopRangeColumns(one));
  for (size_t i = rows; i < busiest.size(); ++i) busiest[i].Keep({});
  const Printout stores = ListOf(loads.stores(), TopStoreColumns);
  const Printout ranges = TableOf(std::move(busiest), TopRangeColumns({}));
  std::string text =
      absl::StrCat("rasputin: ", Counted(loads.stores_size(), "store"), ", ", RateText(requests),
                   " requests/s\n\n", stores.text, "\n", ranges.text);
  if (loads.ranges().empty()) absl::StrAppend(&text, "all ranges are idle\n");
  absl::StrAppend(&text, HotKeysText(loads, CulpritRows(rows), hex), callers.text, "\nDECISIONS\n");
  size_t shown = 0;
  for (const Decision& decision : loads.decisions()) {
    if (shown++ == rows) break;
    absl::StrAppend(&text, "range ", decision.range_id(), ", ", DecisionText(decision, now_ms),
                    "\n");
  }
  if (shown == 0) absl::StrAppend(&text, "none lately\n");
  const Json decisions = ListOf(loads.decisions(), DecisionFields).json;
  Json json = {{"stores", stores.json}, {"ranges", ranges.json}, {"decisions", decisions}};
  json.update(callers.json);
  return {json, text};
}

}  // namespace rasputin::client
