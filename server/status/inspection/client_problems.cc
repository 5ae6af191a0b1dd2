// See client_problems.h.

#include "server/status/inspection/client_problems.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "server/telemetry/troubles/trouble_tally.h"

namespace rasputin::server {
namespace {

using inspection::v1::ClientTrouble;

constexpr int kClientDetailsMax = 20;

void AddClientDetails(const std::vector<std::string>& lines, admin::v1::Problem* problem) {
  for (const std::string& line : lines) {
    if (problem->details_size() == kClientDetailsMax) {
      return problem->add_details(absl::StrCat("and ", lines.size() - kClientDetailsMax, " more"));
    }
    problem->add_details(line);
  }
}

const char* PhraseOfReason(absl::string_view reason) {
  if (reason == "limit") return "meet a limit";
  if (reason == "waiting") return "wait for answers";
  if (reason == "timeout") return "run out of time";
  if (reason == "connections") return "lose their connections";
  return "get errors";
}

// The seconds of all stores count together, because a client may try one node after the other.
void FindLastingTroubles(const Survey& survey, Problems* problems) {
  uint64_t troubled_seconds = 0;
  std::vector<std::pair<uint64_t, const ClientTrouble*>> troubles;
  for (const SurveyedStore& store : survey.stores) {
    troubled_seconds |= store.answer.health().troubled_seconds();
    for (const auto& one : store.answer.health().troubles())
      troubles.emplace_back(store.id(), &one);
  }
  if (troubles.empty() || !TroublesLast(troubled_seconds)) return;
  std::stable_sort(troubles.begin(), troubles.end(), [](const auto& one, const auto& other) {
    return one.second->span_seconds() > other.second->span_seconds();
  });
  std::set<uint64_t> stores, collections, ranges;
  std::set<absl::string_view> phrases, flags;
  std::vector<std::string> lines;
  for (const auto& [store, trouble] : troubles) {
    stores.insert(store);
    if (trouble->collection_id() != 0) collections.insert(trouble->collection_id());
    if (trouble->range_id() != 0) ranges.insert(trouble->range_id());
    phrases.insert(PhraseOfReason(trouble->reason()));
    flags.insert(FlagIn(trouble->text()));
    lines.push_back(absl::StrCat("at store ", store, ", ", DescribeTrouble(*trouble)));
  }
  flags.erase("");
  problems->push_back(MakeProblem(
      "clients-suffer", stores.size() == 1 ? *stores.begin() : 0,
      absl::StrCat(
          "Clients", collections.empty() ? "" : " of " + NameIds("collection", collections), " at ",
          NameIds("store", stores), " ", absl::StrJoin(phrases, " or "), " again and again."),
      {{"flags", absl::StrJoin(flags, ", ")}}));
  ListRangeIds(ranges, &problems->back());
  AddClientDetails(lines, &problems->back());
}

void FindExpiringTokens(const Survey& survey, Problems* problems) {
  std::map<std::pair<int64_t, std::string>, const type::v1::Token*> tokens;
  for (const SurveyedStore& store : survey.stores) {
    for (const type::v1::Token& token : store.answer.health().expiring_tokens()) {
      tokens[{token.expires_at_seconds(), token.id()}] = &token;
    }
  }
  if (tokens.empty()) return;
  const auto now_seconds = static_cast<int64_t>(survey.now_ms / 1000);
  problems->push_back(
      MakeProblem("token-expires", 0,
                  absl::StrCat("Clients use a token that ",
                               ExpiryText(tokens.begin()->first.first - now_seconds), ".")));
  std::vector<std::string> lines;
  lines.reserve(tokens.size());
  for (const auto& [order, token] : tokens) lines.push_back(DescribeExpiry(*token, now_seconds));
  AddClientDetails(lines, &problems->back());
}

}  // namespace

void FindClientProblems(const Survey& survey, Problems* problems) {
  FindLastingTroubles(survey, problems);
  FindExpiringTokens(survey, problems);
}

std::string DescribeTrouble(const ClientTrouble& trouble) {
  std::string text =
      absl::StrCat(trouble.count(), trouble.method().empty() ? " connection" : " call",
                   trouble.count() == 1 ? "" : "s");
  if (!trouble.method().empty()) absl::StrAppend(&text, " of ", trouble.method());
  if (!trouble.collection().empty())
    absl::StrAppend(&text, " for collection ", trouble.collection());
  if (trouble.range_id() != 0) absl::StrAppend(&text, " in range ", trouble.range_id());
  if (trouble.leader_store_id() != 0) {
    absl::StrAppend(&text, ", led by store ", trouble.leader_store_id());
  }
  return absl::StrCat(text, " (over ", std::max<uint64_t>(trouble.span_seconds(), 1), " s, last ",
                      trouble.age_seconds(), " s ago): ", trouble.text());
}

std::string DescribeExpiry(const type::v1::Token& token, int64_t now_seconds) {
  return absl::StrCat("the token ", token.id(), " of user ", token.user(), " ",
                      ExpiryText(static_cast<int64_t>(token.expires_at_seconds()) - now_seconds));
}

absl::string_view FlagIn(absl::string_view text) {
  // The name of a collection may hold two dashes too, but does not begin with them.
  const size_t before = std::min(text.find(" --"), text.find("(--"));
  if (before == absl::string_view::npos) return "";
  text.remove_prefix(before + 1);
  return text.substr(0, text.find_first_not_of("-abcdefghijklmnopqrstuvwxyz"));
}

}  // namespace rasputin::server
