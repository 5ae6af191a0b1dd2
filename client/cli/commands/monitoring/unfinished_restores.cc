// See unfinished_restores.h.

#include "client/cli/commands/monitoring/unfinished_restores.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "api/restores/restore_note.h"
#include "client/admin.h"
#include "client/auth.h"
#include "client/cli/archive/threads.h"
#include "client/cli/backup/restore.h"
#include "client/cli/output/output.h"
#include "client/client.h"

namespace rasputin::client {
namespace {

constexpr std::chrono::seconds kRestoreSearchTime{5};
constexpr size_t kRestoreKeysPerThread = 32;
constexpr size_t kRestoreKeyThreadsMax = 16;
constexpr int kRestoresNamedMax = 10;
constexpr size_t kRestoreNoteBytesMax = 200;

bool AllowsUnfinishedKey(const type::v1::Grant& grant, const std::string& collection) {
  absl::string_view pattern = grant.collection();
  const bool fits = absl::ConsumeSuffix(&pattern, "*") ? absl::StartsWith(collection, pattern)
                                                       : collection == pattern;
  return grant.action() == type::v1::ACTION_READ && fits &&
         grant.start() <= backup::kUnfinishedKey &&
         (grant.end().empty() || backup::kUnfinishedKey < grant.end());
}

// A collection whose restore has not ended, or may not have.
struct RestoreFinding {
  std::string collection;
  std::optional<std::string> note;  // Without one, only kUnfinishedKey can tell.
};

// Asks for the permissions first, because each refused read would be an entry of the audit log.
absl::StatusOr<std::vector<RestoreFinding>> ListRestoreFindings(const Context& context,
                                                                const ClientOptions& options) {
  const auto listed = Admin(options).ListCollections();
  if (!listed.ok()) return listed.status();
  std::optional<auth::v1::WhoAmIResponse> me;
  if (options.uses_tls()) {
    const auto answer = Auth(options).WhoAmI();
    if (!answer.ok()) return answer.status();
    me = *answer;
  }
  std::vector<RestoreFinding> findings;
  size_t unreadable = 0;
  for (const type::v1::Collection& one : listed->collections()) {
    const auto allows = [&](const auto& grant) { return AllowsUnfinishedKey(grant, one.name()); };
    if (one.dropping() || one.has_loss()) continue;
    if (one.closed_by() != 0 || one.sealed()) {
      findings.push_back({one.name(), one.sealed() ? "restoring has stopped its writes"
                                                   : "restoring has closed it"});
    } else if (api::RestoreNote::Parse(one.options().restore_note()).is_restoring()) {
      findings.push_back({one.name(), one.options().restore_note()});
    } else if (one.type() != type::v1::COLLECTION_TYPE_KV || !one.ready()) {
      continue;
    } else if (!me.has_value() || std::any_of(me->grants().begin(), me->grants().end(), allows)) {
      findings.push_back({one.name(), std::nullopt});
    } else {
      ++unreadable;
    }
  }
  if (unreadable > 0) {
    context.Note(absl::StrCat("an unfinished restore would not be noticed in ",
                              Counted(unreadable, "collection"), " that you may not read"));
  }
  return findings;
}

absl::Status ReadUnfinishedKeys(const ClientOptions& options,
                                std::vector<RestoreFinding>* findings) {
  Client client(options);
  const size_t threads =
      std::min(1 + findings->size() / kRestoreKeysPerThread, kRestoreKeyThreadsMax);
  return backup::InParallel(findings->size(), threads, [&](size_t index) {
    RestoreFinding& finding = (*findings)[index];
    if (finding.note.has_value()) return absl::OkStatus();
    kv::v1::GetRequest get;
    get.set_collection(finding.collection);
    get.set_key(backup::kUnfinishedKey);
    const auto found = client.Get(get);
    if (found.ok() && api::RestoreNote::Parse(found->value()).is_restoring())
      finding.note = found->value().substr(0, kRestoreNoteBytesMax);
    // The collection may have been dropped meanwhile.
    return absl::IsNotFound(found.status()) ? absl::OkStatus() : found.status();
  });
}

}  // namespace

void AddUnfinishedRestores(const Context& context, const std::string& endpoint,
                           admin::v1::ListProblemsResponse* problems) {
  for (const admin::v1::Problem& problem : problems->problems()) {
    if (problem.severity() == admin::v1::SEVERITY_CRITICAL && problem.id() != "collection-damaged")
      return;
  }
  ClientOptions options = context.options;
  options.endpoints = {endpoint};
  options.look_up_leaders = false;
  options.ends_at =
      std::min(options.ends_at, std::chrono::steady_clock::now() + kRestoreSearchTime);
  absl::StatusOr<std::vector<RestoreFinding>> findings = ListRestoreFindings(context, options);
  const absl::Status status =
      findings.ok() ? ReadUnfinishedKeys(options, &*findings) : findings.status();
  if (!status.ok()) {
    context.Note(absl::StrCat("not all collections were checked for unfinished restores (",
                              status.message(), "); repeat the command"));
  }
  if (!findings.ok()) return;
  admin::v1::Problem problem;
  size_t count = 0;
  for (const RestoreFinding& finding : *findings) {
    if (!finding.note.has_value()) continue;
    ++count;
    if (problem.details_size() == kRestoresNamedMax) continue;
    problem.add_details(absl::StrCat(finding.collection, ": ", *finding.note));
  }
  if (count == 0) return;
  problem.set_id("restore-unfinished");
  problem.set_severity(admin::v1::SEVERITY_WARNING);
  problem.set_text(absl::StrCat("A restore has not ended, so data may be missing in ",
                                Counted(count, "collection"), "."));
  problem.set_advice(
      "If `rasputin restore` still runs, wait for it. Otherwise repeat the same command. To give "
      "the restore up and keep what is there, use `rasputin collection open`.");
  *problems->add_problems() = std::move(problem);
}

}  // namespace rasputin::client
