// See client_monitor.h.

#include "server/status/inspection/client_monitor.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "server/os/flags/text.h"
#include "server/status/inspection/client_problems.h"
#include "server/status/inspection/problem_kinds.h"

namespace rasputin::server {
namespace {

constexpr int kLoggedTroublesMax = 5;
constexpr std::chrono::seconds kTroubleLogPeriod(20);
constexpr std::chrono::seconds kTokenReviewPeriod(5);
constexpr size_t kReportedTokensMax = 50;

constexpr struct {
  const char* name;
  const char* help;
} kTroubleGauge = {"rasputin_client_trouble",
                   "1 while this node's clients keep having trouble with a collection. The labels "
                   "say where and why."};

// The counters of connections that were lost for lack of room, and not for their conduct.
constexpr struct {
  const char* counter;
  const char* labels;
  const char* text;
} kConnectionLosses[] = {
    {"connections_refused_total", R"(port="clients")",
     "the port has no room for new connections, of which one address may have half: let clients "
     "share connections, or raise --connections-max and the limit of descriptors"},
    {"connections_ended_total", R"(port="clients")",
     "connections without a call were ended to make room: raise --connections-max, or block the "
     "address that the log names"},
    {"connections_limited_total", R"(port="clients",limit="stranger_memory")",
     "connections without a call were ended to free memory: raise --client-memory-bytes, or block "
     "the address that the log names"},
    {"tls_refusals_total", R"(port="clients",reason="busy")",
     "too many TLS handshakes wait: let clients keep their connections, or add nodes"},
    {"connections_refused_total", R"(port="peers")",
     "the port for nodes has no room for new connections: let only nodes reach --peer-port, or "
     "raise the limit of descriptors"},
};

void DescribeEntry(const TroubleTally::Entry& entry, const ClientMonitor::Clue& clue,
                   consensus::Instant now, inspection::v1::ClientTrouble* shown) {
  const Trouble& trouble = entry.last;
  shown->set_reason(trouble.reason);
  shown->set_text(Visible(trouble.text));
  shown->set_method(Visible(trouble.method));
  shown->set_collection(Visible(trouble.collection));
  shown->set_collection_id(trouble.collection.empty() ? trouble.collection_id : clue.collection_id);
  shown->set_range_id(trouble.range_id);
  shown->set_leader_store_id(trouble.leader_store_id);
  shown->set_count(entry.count);
  shown->set_span_seconds((entry.last_at - entry.first_at) / std::chrono::seconds(1));
  shown->set_age_seconds((now - std::min(now, entry.last_at)) / std::chrono::seconds(1));
  const bool has_waited = shown->reason() == "waiting" || shown->reason() == "timeout";
  if (!has_waited || clue.waits_for.empty()) return;
  if (trouble.range_id != 0 && trouble.range_id != clue.range_id) return;
  absl::StrAppend(shown->mutable_text(), "; calls wait for ", clue.waits_for);
  shown->set_collection_id(clue.collection_id);
  shown->set_range_id(clue.range_id);
  if (trouble.leader_store_id == 0) shown->set_leader_store_id(clue.leader_store_id);
}

std::string IdOrNothing(uint64_t id) { return id == 0 ? "" : absl::StrCat(id); }

}  // namespace

void ClientMonitor::Review(const consensus::ClockReading& now, const FindClues& find_clues) {
  CountLostConnections(now.boot);
  UpdateClues(now.boot, find_clues);
  LogTroubles(now.boot);
  ReviewTokens(now);
}

void ClientMonitor::CountLostConnections(consensus::Instant now) {
  for (const auto& loss : kConnectionLosses) {
    const auto counters = registry_->ListCounters(absl::StrCat("rasputin_", loss.counter));
    const auto found = counters.find(loss.labels);
    if (found == counters.end()) continue;
    const uint64_t total = found->second->value();
    const uint64_t added = total - std::exchange(counted_[found->second], total);
    if (added > 0) troubles_.Note(now, {"connections", loss.text}, added);
  }
}

void ClientMonitor::UpdateClues(consensus::Instant now, const FindClues& find_clues) {
  Clues clues;
  for (const TroubleTally::Entry& entry : troubles_.Summarize(now).entries) {
    // A wait that was seen before is kept, since a client may pause between its attempts.
    const auto known = clues_.find(entry.last.collection);
    clues[entry.last.collection] = known == clues_.end() ? Clue() : known->second;
  }
  if (!clues.empty()) find_clues(&clues);
  const std::lock_guard<std::mutex> lock(mutex_);
  clues_.swap(clues);
}

void ClientMonitor::LogTroubles(consensus::Instant now) {
  inspection::v1::Health health;
  Report(now, &health);
  const bool suffered = std::exchange(suffering_, TroublesLast(health.troubled_seconds()));
  LOG_IF(INFO, suffered && !suffering_)
      << "The clients of this node have no trouble any more. event=clients-recovered";
  if (!suffering_ || (suffered && now < logs_troubles_at_)) return;
  logs_troubles_at_ = now + kTroubleLogPeriod;
  for (int i = 0; i < std::min(health.troubles_size(), kLoggedTroublesMax); ++i) {
    LOG(WARNING) << "Clients keep having trouble here. " << DescribeTrouble(health.troubles(i))
                 << ". Run `rasputin doctor`. event=clients-suffer";
  }
}

void ClientMonitor::ReviewTokens(const consensus::ClockReading& now) {
  const std::shared_ptr<const Permissions> permissions = permissions_->Get();
  if (permissions == nullptr || now.boot < reviews_tokens_at_) return;
  reviews_tokens_at_ = now.boot + kTokenReviewPeriod;
  const auto now_seconds = static_cast<int64_t>(now.wall_us / 1'000'000);
  std::vector<type::v1::Token> tokens = token_uses_.ListExpiring(*permissions, now_seconds);
  tokens.resize(std::min(tokens.size(), kReportedTokensMax));
  // The text changes each day, and each hour towards the end.
  auto logged = std::exchange(logged_expiries_, {});
  for (const type::v1::Token& token : tokens) {
    const std::string& text = logged_expiries_[token.id()] = DescribeExpiry(token, now_seconds);
    LOG_IF(WARNING, text != logged[token.id()])
        << AsSentence(text)
        << " Give its clients a new one from `rasputin token create`. event=token-expires";
  }
  const std::lock_guard<std::mutex> lock(mutex_);
  expiring_tokens_.swap(tokens);
}

void ClientMonitor::Report(consensus::Instant now, inspection::v1::Health* health) {
  const TroubleTally::Summary summary = troubles_.Summarize(now);
  health->set_troubled_seconds(summary.troubled_seconds);
  const std::lock_guard<std::mutex> lock(mutex_);
  for (const TroubleTally::Entry& entry : summary.entries) {
    const auto clue = clues_.find(entry.last.collection);
    DescribeEntry(entry, clue == clues_.end() ? Clue() : clue->second, now, health->add_troubles());
  }
  for (const type::v1::Token& token : expiring_tokens_) *health->add_expiring_tokens() = token;
}

std::string ClientMonitor::RenderMetrics(consensus::Instant now) {
  inspection::v1::Health health;
  Report(now, &health);
  if (!TroublesLast(health.troubled_seconds())) health.clear_troubles();
  const auto& [name, help] = kTroubleGauge;
  std::set<std::string> series;
  for (const inspection::v1::ClientTrouble& trouble : health.troubles()) {
    series.insert(absl::StrCat(name, "{collection=\"", IdOrNothing(trouble.collection_id()),
                               "\",store=\"", IdOrNothing(trouble.leader_store_id()),
                               "\",reason=\"", trouble.reason(), "\",flag=\"",
                               FlagIn(trouble.text()), "\"} 1\n"));
  }
  if (series.empty()) series.insert(absl::StrCat(name, " 0\n"));
  return absl::StrCat("# HELP ", name, " ", help, "\n# TYPE ", name, " gauge\n",
                      absl::StrJoin(series, ""));
}

}  // namespace rasputin::server
