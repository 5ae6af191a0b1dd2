// See culprit_text.h.

#include "client/cli/context/culprit_text.h"

#include <algorithm>
#include <map>
#include <set>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "api/text/amounts.h"
#include "api/text/hot_key_advice.h"
#include "client/cli/context/load_text.h"

namespace rasputin::client {
namespace {

constexpr char kWithheldKeyText[] = "a key that you may not read";
constexpr size_t kLibraryBytesShown = 40;

std::string PercentOfShare(double share) { return absl::StrFormat("%.0f%%", share * 100); }

std::string QuotedCulprit(const std::string& key, bool is_cut, bool hex) {
  return absl::StrCat("'", Show(key, hex), is_cut ? "'..." : "'");
}

std::string HotKeyName(const type::v1::HotKey& hot, bool hex) {
  if (hot.withheld()) return kWithheldKeyText;
  const std::string key = QuotedCulprit(hot.key(), hot.is_cut(), hex);
  return hot.has_partition() ? absl::StrCat(key, ", partition ", hot.partition()) : key;
}

// The clients that make one row.
struct ClientSum {
  admin::v1::ClientGroup group;
  std::set<std::string> addresses;
};

// Returns those with most operations first, and leaves idle ones out.
std::vector<ClientSum> SumUpClients(const admin::v1::GetOverviewResponse& overview) {
  std::map<std::tuple<bool, std::string, std::string, std::string, std::string>, ClientSum> sums;
  for (const admin::v1::StoreOverview& store : overview.stores()) {
    for (const admin::v1::ClientGroup& one : store.clients()) {
      if (one.operations_per_second() + one.bytes_per_second() + one.errors_per_second() +
              one.limited_per_second() ==
          0) {
        continue;
      }
      const bool tagged = !one.tag().empty();
      ClientSum& sum = sums[{one.others(), one.user(), one.tag(), tagged ? "" : one.address(),
                             tagged ? "" : one.user_agent()}];
      admin::v1::ClientGroup& all = sum.group;
      all.set_others(one.others());
      all.set_user(one.user());
      all.set_tag(one.tag());
      all.set_user_agent(one.user_agent());
      all.set_connections(all.connections() + one.connections());
      all.set_operations_per_second(all.operations_per_second() + one.operations_per_second());
      all.set_bytes_per_second(all.bytes_per_second() + one.bytes_per_second());
      all.set_errors_per_second(all.errors_per_second() + one.errors_per_second());
      all.set_limited_per_second(all.limited_per_second() + one.limited_per_second());
      if (!one.address().empty()) sum.addresses.insert(one.address());
    }
  }
  std::vector<ClientSum> busiest;
  for (auto& [name, sum] : sums) busiest.push_back(std::move(sum));
  std::stable_sort(busiest.begin(), busiest.end(), [](const ClientSum& a, const ClientSum& b) {
    return a.group.operations_per_second() > b.group.operations_per_second();
  });
  return busiest;
}

Columns ClientSumColumns(const ClientSum& sum) {
  const admin::v1::ClientGroup& all = sum.group;
  std::string addresses = absl::StrCat(sum.addresses.size(), " addresses");
  if (sum.addresses.size() < 2) addresses = OrDash(Show(absl::StrJoin(sum.addresses, ""), false));
  return Columns()
      .Add("USER", "user", all.user(), all.others() ? "(others)" : OrDash(Show(all.user(), false)))
      .Add("TAG", "tag", all.tag(), OrDash(Show(all.tag(), false)))
      .Add("OPERATIONS/S", "operations_per_second", all.operations_per_second(),
           RateText(all.operations_per_second()))
      .Add("BYTES/S", "bytes_per_second", all.bytes_per_second(),
           api::SizeText(all.bytes_per_second()))
      .Add("ERRORS/S", "errors_per_second", all.errors_per_second(),
           RateText(all.errors_per_second()))
      .Add("LIMITED/S", "limited_per_second", all.limited_per_second(),
           RateText(all.limited_per_second()))
      .Add("FROM", "addresses", sum.addresses, addresses)
      .Add("LIBRARY", "user_agent", all.user_agent(),
           OrDash(Show(
               all.user_agent().substr(0, std::min(all.user_agent().find(' '), kLibraryBytesShown)),
               false)))
      .Field("connections", all.connections())
      .Field("others", all.others());
}

std::string CallPhaseWord(admin::v1::CallPhase phase) {
  const std::string name = admin::v1::CallPhase_Name(phase);
  if (name.empty()) return absl::StrCat("phase ", int{phase});
  return absl::AsciiStrToLower(absl::StripPrefix(name, "CALL_PHASE_"));
}

std::string CallTimeText(uint64_t us) {
  if (us < 1'000'000) return absl::StrCat(us / 1000, " ms");
  return absl::StrFormat("%.1f s", static_cast<double>(us) / 1e6);
}

Columns SlowCallFields(const admin::v1::SlowCall& call) {
  Json phases = Json::array();
  for (const admin::v1::PhaseTime& one : call.phases()) {
    phases.push_back({{"phase", CallPhaseWord(one.phase())}, {"duration_us", one.duration_us()}});
  }
  const bool stuck = call.stuck_in() != admin::v1::CALL_PHASE_UNSPECIFIED;
  Json json = {{"at_ms", call.at_ms()},
               {"store_id", call.store_id()},
               {"method", call.method()},
               {"duration_us", call.duration_us()},
               {"code", call.code()},
               {"user", call.user()},
               {"tag", call.tag()},
               {"traceparent", call.traceparent()},
               {"phases", phases},
               {"stuck_in", stuck ? Json(CallPhaseWord(call.stuck_in())) : Json()},
               {"range_id", call.range_id()},
               {"leader_store_id", call.leader_store_id()},
               {"collection", call.collection()},
               {"key_is_cut", call.key_is_cut()},
               {"key_withheld", call.key_withheld()}};
  if (call.has_key()) SetBytes(&json, "key", call.key());
  return Columns(std::move(json));
}

std::string SlowCallLines(const admin::v1::SlowCall& call, bool hex, uint64_t now_ms) {
  std::string text =
      absl::StrCat(TimeText((now_ms - std::min(now_ms, call.at_ms())) / 1000),
                   " ago: ", Show(call.method(), false), " took ", CallTimeText(call.duration_us()),
                   " at store ", call.store_id(), ", ", Show(call.code(), false));
  if (!call.user().empty()) absl::StrAppend(&text, ", user ", Show(call.user(), false));
  if (!call.tag().empty()) absl::StrAppend(&text, ", tag ", Show(call.tag(), false));
  std::vector<std::string> phases;
  for (const admin::v1::PhaseTime& one : call.phases()) {
    if (one.duration_us() < 1000) continue;
    phases.push_back(
        absl::StrCat(CallPhaseWord(one.phase()), " ", CallTimeText(one.duration_us())));
  }
  if (call.stuck_in() != admin::v1::CALL_PHASE_UNSPECIFIED) {
    phases.push_back("ended in " + CallPhaseWord(call.stuck_in()));
  }
  std::vector<std::string> place;
  if (call.key_withheld()) place.emplace_back(kWithheldKeyText);
  if (call.has_key()) {
    place.push_back(absl::StrCat("key ", QuotedCulprit(call.key(), call.key_is_cut(), hex),
                                 " of collection ", Show(call.collection(), false)));
  }
  if (call.range_id() != 0) place.push_back(absl::StrCat("range ", call.range_id()));
  if (call.leader_store_id() != 0) {
    place.push_back(absl::StrCat("sent to store ", call.leader_store_id()));
  }
  for (const std::vector<std::string>* line : {&phases, &place}) {
    if (!line->empty()) absl::StrAppend(&text, "\n  ", absl::StrJoin(*line, ", "));
  }
  if (!call.traceparent().empty()) {
    absl::StrAppend(&text, "\n  traceparent ", Show(call.traceparent(), false));
  }
  return text + "\n";
}

}  // namespace

Columns HotKeyFields(const type::v1::HotKey& hot) {
  Json json = {{"collection", hot.collection()}};
  if (!hot.withheld()) SetBytes(&json, "key", hot.key());
  return Columns(std::move(json))
      .Field("is_cut", hot.is_cut())
      .Field("withheld", hot.withheld())
      .Field("share", hot.share())
      .Field("write_share", hot.write_share())
      .Field("is_item", hot.is_item())
      .Field("partition", hot.has_partition() ? Json(hot.partition()) : Json());
}

std::string HotKeyText(const type::v1::HotKey& hot, bool hex) {
  return absl::StrCat(HotKeyName(hot, hex), ": ", PercentOfShare(hot.share()), " of the requests, ",
                      PercentOfShare(hot.write_share()), " of them writes");
}

std::string HotKeyAdviceText(const type::v1::HotKey& hot, uint64_t range_id) {
  if (hot.share() <= 0.5) return "";
  return absl::StrCat("No split divides the hot key of range ", range_id, ". If it is too slow, ",
                      api::HotKeyAdvice(hot), ".\n");
}

std::string HotKeysText(const admin::v1::ListLoadsResponse& loads, size_t rows, bool hex) {
  struct Listed {
    uint64_t range_id;
    double per_second;
    const type::v1::HotKey* hot;
  };
  std::vector<Listed> listed;
  for (const admin::v1::RangeActivity& range : loads.ranges()) {
    const double requests = range.load().reads_per_second() + range.load().writes_per_second();
    for (const type::v1::HotKey& hot : range.hot_keys()) {
      if (absl::StartsWith(hot.collection(), "@"))
        continue;  // The cluster keeps these rows itself.
      listed.push_back({range.load().range_id(), requests * hot.share(), &hot});
    }
  }
  if (listed.empty()) return "";
  std::stable_sort(listed.begin(), listed.end(),
                   [](const Listed& a, const Listed& b) { return a.per_second > b.per_second; });
  listed.resize(std::min(listed.size(), rows));
  std::vector<std::vector<std::string>> table = {
      {"RANGE", "SHARE", "REQUESTS/S", "WRITES", "COLLECTION", "HOT KEY"}};
  std::string advice;
  std::set<uint64_t> advised;
  for (const auto& [range_id, per_second, hot] : listed) {
    table.push_back({absl::StrCat(range_id), PercentOfShare(hot->share()), RateText(per_second),
                     PercentOfShare(hot->write_share()), OrDash(Show(hot->collection(), false)),
                     HotKeyName(*hot, hex)});
    if (advised.insert(range_id).second) advice += HotKeyAdviceText(*hot, range_id);
  }
  return absl::StrCat("\n", AlignedTable(table), advice);
}

Printout CallersOf(const absl::StatusOr<admin::v1::GetOverviewResponse>& overview, size_t rows,
                   bool hex) {
  if (!overview.ok()) {
    return {{{"clients", Json()}, {"slow_calls", Json()}},
            absl::StrCat("\nclients and slow calls are not known: ", overview.status().message(),
                         "\n")};
  }
  std::vector<Columns> clients;
  for (const ClientSum& sum : SumUpClients(*overview)) clients.push_back(ClientSumColumns(sum));
  for (size_t i = rows; i < clients.size(); ++i) clients[i].Keep({});
  const Printout table = TableOf(std::move(clients));
  std::string text = table.text.empty() ? "" : "\n" + table.text;
  size_t shown = 0;
  for (const admin::v1::SlowCall& call : overview->slow_calls()) {
    if (shown == rows) break;
    if (shown++ == 0) text += "\nSLOW CALLS\n";
    text += SlowCallLines(call, hex, overview->now_ms());
  }
  const Json slow_calls = ListOf(overview->slow_calls(), SlowCallFields).json;
  return {{{"clients", table.json}, {"slow_calls", slow_calls}}, text};
}

}  // namespace rasputin::client
