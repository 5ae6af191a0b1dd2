// See store_problems.h.

#include "server/status/inspection/store_problems.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "api/text/amounts.h"
#include "api/text/reason.h"
#include "server/status/inspection/sickness_problems.h"

namespace rasputin::server {
namespace {

using inspection::v1::Health;
using inspection::v1::StoreHealth;

constexpr uint64_t kGibibyte = uint64_t{1} << 30;

// A store refuses large writes below 1 GiB or a tenth of its disk, so the warning must come sooner.
bool IsNearlyFull(const StoreHealth& store) {
  const uint64_t of_large_disk = std::min(store.disk_bytes() / 10, 100 * kGibibyte);
  const uint64_t of_small_disk = std::min(store.disk_bytes() / 5, 2 * kGibibyte);
  return store.disk_free_bytes() < std::max(of_large_disk, of_small_disk);
}

void FindDiskProblems(uint64_t id, const Health& health, Problems* problems) {
  if (health.shard_hung()) {
    problems->push_back(MakeProblem(
        "shard-hung", id,
        absl::StrCat("Store ", id, " is stuck in its event loop, and takes no calls.")));
  }
  if (health.disk_stalled()) {
    problems->push_back(MakeProblem(
        "disk-stalled", id,
        absl::StrCat("The disk of store ", id, " is stalled: a write of its log does not end.")));
  }
  const StoreHealth& store = health.store();
  if (store.disk_full()) {
    problems->push_back(
        MakeProblem("disk-full", id,
                    absl::StrCat("The disk of store ", id,
                                 " is full. Ranges that need it for a majority refuse writes.")));
  } else if (IsNearlyFull(store)) {
    problems->push_back(MakeProblem(
        "disk-nearly-full", id,
        absl::StrCat("The disk of store ", id, " has only ", api::SizeText(store.disk_free_bytes()),
                     " of ", api::SizeText(store.disk_bytes()), " free.")));
  }
}

void FindDamage(uint64_t id, const std::string& name, const Health& health, Problems* problems) {
  if (api::GivesReason(health.damage(), api::Reason::kRolledBack)) {
    problems->push_back(
        MakeProblem("replica-damaged/rollback", id,
                    absl::StrCat(name, " reports a rollback: ", health.damage(), ".")));
  } else if (!health.damage().empty()) {
    problems->push_back(MakeProblem("replica-damaged/corrupt", id,
                                    absl::StrCat(name, " is damaged and does not serve."),
                                    {{"damage", health.damage()}}));
  }
  if (!health.missing_files().empty()) {
    problems->push_back(MakeProblem(
        "replica-damaged/files-lost", id,
        absl::StrCat(name, " has lost files while it ran, such as ",
                     absl::StrJoin(health.missing_files(), " and "),
                     ". It may still serve, but its data would not survive a restart.")));
  }
  if (const uint64_t lost = health.store().lost_values(); lost > 0) {
    problems->push_back(
        MakeProblem("replica-damaged/values-lost", id,
                    absl::StrCat(name, " has large values that are damaged at every replica (",
                                 lost, "). Their readers get DATA_LOSS.")));
  } else if (const uint64_t damaged = health.store().damaged_values();
             damaged > 0 || health.store().lacks_values()) {
    problems->push_back(MakeProblem(
        "replica-damaged/values-damaged", id,
        absl::StrCat(name, " has damaged large values that no other store has sent yet (",
                     damaged > 0 ? absl::StrCat(damaged) : "it is still counting", ").")));
  }
  if (!health.quarantined_folders().empty()) {
    problems->push_back(
        MakeProblem("store-quarantined", id,
                    absl::StrCat(name, " has replaced a damaged store, which it keeps in ",
                                 absl::StrJoin(health.quarantined_folders(), " and "), ".")));
  }
}

void FindPortProblems(uint64_t id, const std::string& name, const Health& health, uint64_t now_ms,
                      Problems* problems) {
  for (const auto& certificate : health.expiring_certificates()) {
    const auto left = static_cast<int64_t>(certificate.expires_at_seconds() - now_ms / 1000);
    const std::string text = absl::StrCat(name, " uses a certificate in ", certificate.file(),
                                          " that ", ExpiryText(left), ".");
    // Only the files of keyspaces are named by their paths.
    const bool of_keyspace = certificate.file().find('/') != std::string::npos;
    problems->push_back(MakeProblem(
        of_keyspace ? "certificate-expires/keyspace" : "certificate-expires", id, text));
  }
  if (health.refuses_certificates()) {
    problems->push_back(MakeProblem(
        "tls-folder-refused", id,
        absl::StrCat(name, " refuses its new certificates. It goes on with the old ones, but may ",
                     "not start again.")));
  }
  if (!health.open_address().empty()) {
    problems->push_back(
        MakeProblem("open-to-network", id,
                    absl::StrCat(name, " takes plaintext at ", health.open_address(),
                                 ". Anybody who reaches it can read and change all data.")));
  }
  if (!health.too_few_files().empty()) {
    problems->push_back(MakeProblem("too-few-files", id,
                                    absl::StrCat(name, " has too little room for connections. ",
                                                 AsSentence(health.too_few_files()))));
  }
}

}  // namespace

void FindStoreProblems(const SurveyedStore& store, uint64_t now_ms, Problems* problems) {
  const Health& health = store.answer.health();
  const std::string name = store.id() == 0 ? "This node" : absl::StrCat("Store ", store.id());
  FindDiskProblems(store.id(), health, problems);
  FindSicknessProblems(store.id(), health.store(), problems);
  FindDamage(store.id(), name, health, problems);
  FindPortProblems(store.id(), name, health, now_ms, problems);
}

}  // namespace rasputin::server
