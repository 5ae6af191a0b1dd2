// Flags, words and order of the surgery; see recover_command.h.

#include "server/node/recovery/recover_command.h"

#include <fcntl.h>
#include <glog/logging.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <fstream>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "absl/time/time.h"
#include "api/wire/big_endian.h"
#include "google/protobuf/util/json_util.h"
#include "kv/engine/rocks_engine.h"
#include "kv/locks/lock_table.h"
#include "range/offline/lost_ranges.h"
#include "range/offline/offline_store.h"
#include "range/offline/plan_execution.h"
#include "range/offline/recovery_plan.h"
#include "range/startup/manifest.h"
#include "range/types/formats.h"
#include "server/node/recovery/audit_file.h"
#include "server/node/recovery/lost_keys.h"
#include "server/node/recovery/node_directories.h"
#include "server/node/recovery/report_choice.h"
#include "server/node/storage/owner_markers.h"
#include "server/node/storage/quarantine.h"
#include "server/node/storage/storage_dir.h"
#include "server/os/clock/clock.h"
#include "server/os/disk/disk_engine.h"
#include "server/os/disk/posix_directory.h"

namespace rasputin::server {
namespace {

using consensus::StoreId;
using range::RangeVerdict;
using range::RecoveryPlan;
using storage::v1::ReplicaReport;
using storage::v1::StoreReport;
using storage::v1::SurvivorReport;

constexpr int kDone = 0;
constexpr int kFailed = 1;
constexpr int kUsage = 2;
constexpr int kRefused = 4;

constexpr char kHelp[] =
    R"(rasputind recover COMMAND --storage-dir=DIR ...

For a cluster that has lost the majority or all replicas of some ranges FOR GOOD. The store's
rasputind must be stopped. Only the folders that you name are touched, so repeat --storage-dir for
each further disk of the node. One report covers them all. --lost-stores must name every store of
a lost node.

  inspect        Shows what the store holds, and its newest writes; changes nothing in any range.
      --report=FILE        also writes it to FILE, for `lost-majority` at other survivors
      --quick              does not read all rows, for keys with client leases and damaged values
      --lost-stores=2,3    also says which ranges have lost their majority or all replicas
  lost-majority  Makes each range that has lost its majority live again with ONE replica: that of
                 the survivor whose log holds most. WRITES THAT WERE ACKNOWLEDGED AND ARE ONLY ON
                 THE LOST STORES ARE LOST. A range without any replica is made anew, EMPTY, and
                 its collection is closed until `rasputin restore --lost`. Shows what it would do,
                 unless the loss is accepted.
      --lost-stores=2,3    the stores that are gone for good; they must never run again
      --reports=F1,F2      reports of all survivors (the same files at each of them)
      --repair-by-hand     goes on if a range cannot apply its log, and prints what you must do
      --accept-loss-of-acknowledged-writes    does it
)";

struct Options {
  std::string command;
  std::vector<std::string> storage_dirs;
  std::vector<StoreId> lost;
  std::vector<std::string> reports;
  std::string report;
  bool quick = false;
  bool repairs_by_hand = false;
  bool accepts_loss = false;
};

absl::StatusOr<std::vector<StoreId>> ParseStores(const std::string& text) {
  std::set<StoreId> stores;
  for (const absl::string_view part :
       absl::StrSplit(text, absl::ByAnyChar(", "), absl::SkipEmpty())) {
    uint64_t id = 0;
    if (!absl::SimpleAtoi(part, &id) || id == 0) {
      return absl::InvalidArgumentError(
          absl::StrCat("--lost-stores must be a list of store ids like 2,3, not '", text, "'"));
    }
    stores.insert(StoreId(id));
  }
  if (stores.empty()) return absl::InvalidArgumentError("--lost-stores names no store");
  return std::vector<StoreId>(stores.begin(), stores.end());
}

// --name=value for "--name value".
std::vector<std::string> Joined(const std::vector<std::string>& arguments) {
  std::vector<std::string> joined;
  for (size_t i = 0; i < arguments.size(); ++i) {
    joined.push_back(arguments[i]);
    for (const char* name : {"--storage-dir", "--lost-stores", "--reports", "--report"}) {
      if (arguments[i] != name || i + 1 == arguments.size()) continue;
      joined.back() = absl::StrCat(name, "=", arguments[++i]);
      break;
    }
  }
  return joined;
}

absl::StatusOr<Options> Parse(const std::vector<std::string>& arguments) {
  Options options;
  for (const std::string& argument : Joined(arguments)) {
    const std::pair<std::string, std::string> flag =
        absl::StrSplit(argument, absl::MaxSplits('=', 1));
    const auto& [name, value] = flag;
    if (name == "--storage-dir") {
      if (!value.empty()) options.storage_dirs.push_back(value);
    } else if (name == "--lost-stores") {
      absl::StatusOr<std::vector<StoreId>> lost = ParseStores(value);
      if (!lost.ok()) return lost.status();
      options.lost = *std::move(lost);
    } else if (name == "--reports") {
      options.reports = absl::StrSplit(value, ',', absl::SkipEmpty());
    } else if (name == "--report") {
      options.report = value;
    } else if (argument == "--quick") {
      options.quick = true;
    } else if (argument == "--repair-by-hand") {
      options.repairs_by_hand = true;
    } else if (argument == "--accept-loss-of-acknowledged-writes") {
      options.accepts_loss = true;
    } else if (options.command.empty() && (argument == "inspect" || argument == "lost-majority")) {
      options.command = argument;
    } else {
      return absl::InvalidArgumentError(absl::StrCat("'", argument, "' is not understood"));
    }
  }
  if (options.command.empty()) return absl::InvalidArgumentError("say inspect or lost-majority");
  if (options.storage_dirs.empty()) {
    return absl::InvalidArgumentError("--storage-dir=DIR is missing");
  }
  if (options.command == "lost-majority" && options.lost.empty()) {
    return absl::InvalidArgumentError("--lost-stores=LIST is missing");
  }
  return options;
}

// A file has one JSON object for each store of its node. Only those end at the start of a line.
absl::Status ReadReports(const std::string& path, std::vector<SurvivorReport>* reports) {
  std::ifstream file(path);
  const size_t before = reports->size();
  std::vector<std::string> texts(1);
  for (std::string line; std::getline(file, line);) {
    absl::StrAppend(&texts.back(), line, "\n");
    if (line == "}") texts.emplace_back();
  }
  bool is_valid = true;
  for (const std::string& text : texts) {
    if (absl::StripAsciiWhitespace(text).empty()) continue;
    SurvivorReport& report = reports->emplace_back();
    is_valid &=
        google::protobuf::util::JsonStringToMessage(text, &report).ok() && report.store_id() != 0;
  }
  if (is_valid && reports->size() > before) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("--reports: ", path, " is not a report of `rasputind recover inspect`"));
}

absl::Status WriteReports(const std::vector<SurvivorReport>& reports, const std::string& path) {
  google::protobuf::util::JsonPrintOptions options;
  options.add_whitespace = true;
  std::string all;
  for (const SurvivorReport& report : reports) {
    std::string text;
    if (!google::protobuf::util::MessageToJsonString(report, &text, options).ok()) {
      return absl::InternalError("the report cannot be written as JSON");
    }
    absl::StrAppend(&all, absl::StripTrailingAsciiWhitespace(text), "\n");
  }
  std::ofstream file(path, std::ios::trunc);
  file << all;
  file.close();
  if (file) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat("--report: ", path, " cannot be written"));
}

std::string Names(const std::vector<StoreId>& stores) {
  std::vector<uint64_t> ids;
  for (const StoreId store : stores) ids.push_back(store.value());
  return absl::StrJoin(ids, ",");
}

std::string KeyText(const std::string& full_key) {
  if (full_key.size() < 8) return "end of the keys";
  const uint64_t collection = api::ReadBigEndian(full_key.substr(0, 8));
  return absl::StrCat("collection ", collection, " '", absl::CHexEscape(full_key.substr(8)), "'");
}

// A stopped store, opened; what is opened later ends first.
struct Opened {
  std::string path;
  std::unique_ptr<StorageDir> directory;
  std::unique_ptr<PosixDirectory> log;
  std::unique_ptr<DiskEngine> disk;
  std::unique_ptr<range::OfflineStore> store;
  StoreReport report;
  storage::v1::StoreBook book;
};

absl::StatusOr<Opened> Open(const std::string& path) {
  // A wrong name must not become a directory.
  if (access((path + "/log/MANIFEST").c_str(), R_OK) != 0) {
    return absl::FailedPreconditionError(
        absl::StrCat("--storage-dir ", path, " is not the directory of a store that can be read"));
  }
  Opened opened;
  opened.path = path;
  absl::StatusOr<std::unique_ptr<StorageDir>> directory = StorageDir::Open(path);
  if (!directory.ok()) return directory.status();
  opened.directory = *std::move(directory);
  if (const std::optional<std::string> damage = Quarantine(path).Damage()) {
    return absl::FailedPreconditionError(absl::StrCat(
        "--storage-dir ", path, " is of a damaged store, whose word does not count: ", *damage,
        "; try `rasputind verify --clear`"));
  }
  absl::StatusOr<std::unique_ptr<PosixDirectory>> log =
      PosixDirectory::At(opened.directory->log_path());
  if (!log.ok()) return log.status();
  opened.log = *std::move(log);
  // Nothing is made in place of a disk that is not mounted.
  absl::Status there = opened.directory->CheckStateIsThere();
  const auto manifest = range::Store::ReadManifest(opened.log.get());
  there.Update(manifest.ok() ? CheckOwner(*opened.directory, *manifest) : manifest.status());
  there.Update(CheckMarkersAreThere(*opened.directory));
  // [R-35] Only a node can ask whether the rest of the cluster still runs the older program.
  if (there.ok() && range::IsOlderDirectory(*manifest)) {
    return absl::FailedPreconditionError(absl::StrCat(
        opened.path,
        " is from an older cluster: recover it with the release that wrote it, or "
        "stop all nodes, start this program on the directory once, stop it, and repeat"));
  }
  if (there.ok()) there = opened.directory->PrepareState();
  if (!there.ok()) return there;
  kv::RocksOptions rocks;
  rocks.path = opened.directory->state_path();
  rocks.blocking = true;
  kv::BlobOptions blob;
  // A tool begins no bulk files, and holds back no entry.
  blob.may_separate = false;
  blob.unsynced_bytes_max = ~uint64_t{0};
  blob.queue_bytes = 0;
  blob.store_id = StoreOfSegments(opened.directory->log_path());
  absl::StatusOr<std::unique_ptr<DiskEngine>> disk = OpenDiskEngine(rocks, blob);
  if (!disk.ok()) return disk.status();
  opened.disk = *std::move(disk);
  range::StoreOptions options;
  // Of leases that are never held: shorter than any that the directory knows.
  options.lease_duration = std::chrono::milliseconds(1);
  absl::StatusOr<std::unique_ptr<range::OfflineStore>> store =
      range::OfflineStore::Open(options, opened.log.get(), opened.disk->engine.get(), ReadClocks());
  if (!store.ok()) return store.status();
  opened.store = *std::move(store);
  absl::StatusOr<StoreReport> report = opened.store->Inspect();
  if (!report.ok()) return report.status();
  opened.report = *std::move(report);
  if (!opened.book.ParseFromString(opened.directory->ReadStores())) opened.book.Clear();
  return opened;
}

// A failed disk beside sound ones must not keep the operator from recovering those. The plan fails
// unless such a store is called lost, or does not matter.
absl::StatusOr<std::vector<Opened>> OpenNode(const std::vector<std::string>& given,
                                             std::ostream* out) {
  const absl::StatusOr<std::vector<std::string>> chosen = ChooseStoreDirectories(given);
  if (!chosen.ok()) return chosen.status();
  const std::vector<std::string>& paths = *chosen;
  std::vector<Opened> stores;
  absl::Status first_failure;
  size_t listed_stores = 1;
  for (const std::string& path : paths) {
    absl::StatusOr<Opened> opened = Open(path);
    if (opened.ok()) {
      listed_stores = std::max(listed_stores, CountListedStoresOfNode(*opened->directory));
      stores.push_back(*std::move(opened));
      continue;
    }
    const bool is_gone = access((path + "/log/MANIFEST").c_str(), F_OK) != 0 && errno != EACCES;
    if (paths.size() == 1 || !(is_gone || Quarantine(path).Damage().has_value())) {
      return opened.status();
    }
    first_failure.Update(opened.status());
    *out << "LEFT OUT, so call it lost: " << opened.status().message() << "\n";
  }
  if (stores.empty()) return first_failure;
  if (listed_stores > paths.size()) {
    *out << "LEFT OUT: the node has " << listed_stores << " stores, but the directories of only "
         << paths.size()
         << " were found. Mount and name the other disks, or call their stores lost.\n";
  }
  return stores;
}

// Rows that cannot be read must not keep the operator from reviving ranges. Without its time, the
// report then does not suffice to make any anew.
SurvivorReport SurveyStore(const Opened& opened, bool with_leased_keys, std::ostream* out) {
  const storage::v1::KnownCollections& known = opened.book.known_collections();
  absl::StatusOr<SurvivorReport> report =
      opened.store->Survey(with_leased_keys, range::FindLeaseCollection(known.collections()));
  if (!report.ok()) {
    *out << "lost ranges cannot be looked for: " << report.status().message() << "\n";
    SurvivorReport plain;
    CHECK(plain.ParseFromString(opened.report.SerializeAsString()));
    plain.set_lacks_values(true);
    return plain;
  }
  report->set_taken_at_ms(static_cast<uint64_t>(ReadClocks().wall_us / 1000));
  const auto& listed = opened.book.stores().empty() ? opened.store->manifest().bootstrap().stores()
                                                    : opened.book.stores();
  for (const auto& store : listed) report->add_listed_store_ids(store.store_id());
  *report->mutable_listed_stores() = listed;
  report->set_listed_change(known.change());
  *report->mutable_listed_collections() =
      known.change() != 0 ? known.collections() : opened.book.keyspaces();
  return *std::move(report);
}

// A mistyped id must not be forgotten in place of the store that is meant.
absl::Status CheckLostAreKnown(const Options& options, const Opened& opened,
                               const std::vector<SurvivorReport>& reports) {
  std::set<uint64_t> known;
  for (const auto& store : opened.book.stores()) known.insert(store.store_id());
  // The list is saved when it differs from that of the first stores.
  for (const auto& store : opened.store->manifest().bootstrap().stores()) {
    known.insert(store.store_id());
  }
  for (const SurvivorReport& report : reports) {
    known.insert(report.listed_store_ids().begin(), report.listed_store_ids().end());
    known.insert(report.directory().store_ids().begin(), report.directory().store_ids().end());
    for (const ReplicaReport& replica : report.replicas()) {
      for (const auto& member : replica.members()) known.insert(member.store_id());
    }
  }
  // A repetition may come after `rasputin store forget`.
  known.insert(opened.report.forgotten_store_ids().begin(),
               opened.report.forgotten_store_ids().end());
  for (const StoreId store : options.lost) {
    if (known.count(store.value()) != 0) continue;
    return absl::InvalidArgumentError(absl::StrCat(
        "--lost-stores: store ", store.value(), " is not a store of this cluster as store ",
        opened.report.store_id(), " knows it: ", absl::StrJoin(known, ",")));
  }
  return absl::OkStatus();
}

struct NodePlan : RecoveryPlan {
  bool lags = false;  // Another survivor has forgotten the lost stores, and one here has not.
};

bool LacksLeasedKeys(const RecoveryPlan& plan) {
  return std::any_of(plan.new_ranges.begin(), plan.new_ranges.end(),
                     [](const range::NewRange& made) { return made.lacks_leased_keys; });
}

// `own` has the present state of each of `stores`.
absl::StatusOr<NodePlan> Plan(const Options& options, const std::vector<Opened>& stores,
                              const std::vector<SurvivorReport>& own, std::ostream* out) {
  std::vector<SurvivorReport> files;
  for (const std::string& path : options.reports) {
    if (absl::Status status = ReadReports(path, &files); !status.ok()) return status;
  }
  absl::StatusOr<ChosenReports> chosen = ChooseReports(own, std::move(files), options.lost);
  if (!chosen.ok()) return chosen.status();
  std::vector<SurvivorReport>& reports = chosen->reports;
  if (absl::Status known = CheckLostAreKnown(options, stores[0], reports); !known.ok())
    return known;
  absl::StatusOr<RecoveryPlan> plan = range::PlanRecovery(reports, options.lost);
  if (plan.ok() && (chosen->is_alone || chosen->lacks_own) &&
      (LacksLeasedKeys(*plan) || (plan->leases.is_partial && !options.quick))) {
    for (const Opened& one : stores) {
      SurvivorReport full = SurveyStore(one, /*with_leased_keys=*/true, out);
      if (!full.lists_leased_keys()) continue;
      *std::ranges::find(reports, full.store_id(), &SurvivorReport::store_id) = std::move(full);
    }
    plan = range::PlanRecovery(reports, options.lost);
  }
  if (!plan.ok()) return plan.status();
  const auto has_begun = [&](const auto& report) { return HasForgottenAll(report, options.lost); };
  const bool repeats = std::all_of(own.begin(), own.end(), has_begun);
  const auto is_unfinished = [](const Opened& one) {
    return AuditFile(one.path).RecoveryUnfinished();
  };
  const bool may_have_run = repeats && std::none_of(stores.begin(), stores.end(), is_unfinished);
  if (plan->obstacle.empty() && plan->HasWork()) {
    plan->obstacle = chosen->obstacle;
    if (chosen->lacks_own && (may_have_run || !plan->new_ranges.empty())) {
      plan->obstacle = "--reports must name the report of this store too";
    } else if (plan->obstacle.empty() && LacksLeasedKeys(*plan)) {
      plan->obstacle = "client leases are lost: inspect all survivors again, without --quick";
    }
  }
  return NodePlan{*std::move(plan),
                  !repeats && std::any_of(reports.begin(), reports.end(), has_begun)};
}

void ShowVerdict(const RangeVerdict& verdict, uint64_t store, std::ostream* out) {
  if (verdict.fate == RangeVerdict::Fate::kKeepsMajority) {
    *out << "  keeps its majority: nothing may be done to it\n";
  } else if (verdict.fate == RangeVerdict::Fate::kSuperseded) {
    *out << "  IS OUT OF DATE: its keys belong to other ranges by now; the replica here goes\n";
  } else if (verdict.survivor.value() != store) {
    *out << "  HAS LOST ITS MAJORITY: goes on from the replica of store " << verdict.survivor
         << ", which holds more; the one here is removed\n";
  } else {
    *out << "  HAS LOST ITS MAJORITY: goes on from this store's replica alone\n";
    if (!verdict.is_cut()) return;
    *out << "  HAS MISSED A SPLIT: ends before " << KeyText(verdict.end_key)
         << "; its older rows from there on are deleted\n";
  }
}

// This is the form in which `rasputin` shows the restore points of a backup.
std::string VersionText(uint64_t version) {
  if (version == 0) return "none";
  const absl::Time time = absl::FromUnixMillis(static_cast<int64_t>(version >> 16));
  return absl::StrCat(version, " (",
                      absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", time, absl::UTCTimeZone()), ")");
}

void Show(const Opened& opened, const range::RangeVerdicts& verdicts, std::ostream* out) {
  const StoreReport& report = opened.report;
  uint64_t newest_of_all = 0;
  *out << "store " << report.store_id() << " of cluster " << report.cluster_id() << ", "
       << report.replicas_size() << (report.replicas_size() == 1 ? " range\n" : " ranges\n");
  for (const ReplicaReport& replica : report.replicas()) {
    const range::RangeDescriptor& descriptor = replica.range();
    std::vector<uint64_t> members;
    for (const auto& member : replica.members()) members.push_back(member.store_id());
    *out << "range " << descriptor.range_id() << (descriptor.range_id() == 1 ? " (meta)" : "")
         << ": from " << KeyText(descriptor.start_key()) << " to " << KeyText(descriptor.end_key())
         << ", generation " << descriptor.generation() << "\n  replica " << replica.replica_id()
         << ", members on the stores " << absl::StrJoin(members, ",") << ", term " << replica.term()
         << ", log ends at term " << replica.last_term() << " index " << replica.last_index()
         << ", applied up to " << replica.applied_index() << "\n";
    const absl::StatusOr<uint64_t> newest = opened.store->FindNewestVersion(replica);
    *out << "  newest write: " << (newest.ok() ? VersionText(*newest) : "unknown") << "\n";
    newest_of_all = std::max(newest_of_all, newest.value_or(0));
    const auto verdict = verdicts.find(descriptor.range_id());
    if (verdict != verdicts.end()) ShowVerdict(verdict->second, report.store_id(), out);
  }
  if (newest_of_all == 0) return;
  *out << "The newest write on store " << report.store_id() << " is " << VersionText(newest_of_all)
       << ".\nA backup whose last restore point is later may hold more; see `rasputin "
          "verify-backup`.\n";
}

void ShowMissedRows(const range::MissedRows& missed, std::ostream* out) {
  const char* const lead = "the meta range has missed ";
  for (const auto& [id, store] : missed.stores) {
    *out << lead << "store " << id << ", which is listed again\n";
  }
  for (const auto& [id, collection] : missed.collections) {
    *out << lead << "the collection " << collection.name() << ", which is listed again\n";
  }
  for (const auto& [id, collection] : missed.amended) {
    *out << lead << "a change of the collection " << collection.name()
         << ", which is made again: check its contents if it was being restored\n";
  }
  for (const auto& [id, collection] : missed.without_ranges) {
    *out << lead << "the collection " << collection.name()
         << ", and IT IS GONE: unless it was dropped, restore it from a backup\n";
  }
  for (const std::string& name : missed.replaced) {
    *out << lead << "the drop of an earlier collection " << name << ", whose rows are deleted\n";
  }
  for (const std::string& name : missed.seemingly_dropped) {
    *out << "the collection " << name << " seems to have been dropped: if so, run `rasputin "
         << "collection drop " << name << "` after the start, or backups wait for it\n";
  }
  for (const uint64_t id : missed.without_rows) {
    *out << lead << "collection " << id
         << ", whose name no survivor knows, so IT IS GONE: restore it from a backup\n";
  }
}

void ShowLeaseRepairs(const range::LeaseRepairs& repairs, std::ostream* out) {
  for (const auto& [range, keys] : repairs.ended_keys) {
    for (const storage::v1::LeasedKey& leased : keys) {
      *out << "range " << range << " has missed that " << KeyText(leased.key())
           << " has left its client lease, so that key is deleted\n";
    }
  }
  for (const std::string& key : repairs.keys_of_lost_leases) {
    *out << "the client lease of " << KeyText(key) << " is lost, so that key is deleted\n";
  }
  for (const std::string& key : repairs.unjudged_keys) {
    *out << KeyText(key) << " may have left its client lease, and then stays: check it later\n";
  }
  if (!repairs.is_partial) return;
  *out << "a report is from --quick, so a key with a client lease may stay for "
          "ever, and a lock taken: delete such keys after the start\n";
}

// A lock that cannot be read must not keep the operator from reviving the other ranges.
void ShowLocks(const Opened& opened, std::ostream* out) {
  bool any = false;
  for (const ReplicaReport& replica : opened.report.replicas()) {
    const range::RangeDescriptor& range = replica.range();
    const absl::StatusOr<std::vector<kv::Lock>> locks = opened.store->ListLocks(range);
    if (!locks.ok()) {
      *out << "the locks of range " << range.range_id()
           << " cannot be read: " << locks.status().message() << "\n";
      continue;
    }
    for (const kv::Lock& lock : *locks) {
      any = true;
      const char* kind = lock.kind == kv::LockKind::kOutcome ? "is committed at"
                         : lock.kind == kv::LockKind::kWrite ? "has a write lock on"
                         : lock.kind == kv::LockKind::kRead  ? "has a read lock on"
                                                             : "has a read lock from";
      *out << "transaction " << lock.attempt.client_id << "/" << lock.attempt.first_sequence << " "
           << kind << " collection " << range.collection_id() << " '" << absl::CHexEscape(lock.key)
           << "' in range " << range.range_id() << ", version " << lock.version << "\n";
    }
  }
  if (!any) return;
  *out << "These transactions were under way. If one of their ranges has lost replicas, they "
          "may stay half done:\ncheck their keys after the recovery.\n";
}

int Fail(const absl::Status& status, std::ostream* err) {
  *err << "rasputind recover: " << status.message() << "\n";
  if (absl::IsInvalidArgument(status)) return kUsage;
  const bool refused = absl::IsFailedPrecondition(status) || absl::IsUnavailable(status);
  return refused ? kRefused : kFailed;
}

// [R-37] An older program would let a lost range serve as empty.
void WarnOfUpgrade(const storage::v1::StoreManifest& manifest, std::ostream* out) {
  const uint32_t version =
      std::max(manifest.cluster_version(), manifest.bootstrap().cluster_version());
  if (version >= range::kFencesVersion) return;
  *out << "THIS RECOVERY UPGRADES THE CLUSTER, with no way back. Recover every survivor with this\n"
          "program, and start no node with an older one. Before you can restore the lost keys,\n"
          "replace and forget the lost stores, and run `rasputin cluster upgrade --finish`.\n";
}

std::string BegunText(const Options& options, bool loses_ranges) {
  return absl::StrCat(kRecoveryBegun, ": an operator called the stores ", Names(options.lost),
                      " lost for good and accepted the loss of acknowledged writes",
                      loses_ranges ? " and of whole ranges" : "");
}

// A later plan for the same lost stores may lack these ranges.
bool HasMadeRangesAnew(const Options& options, const AuditFile& audit) {
  return std::ranges::any_of(audit.Lines(), [&options](const std::string& line) {
    return line.ends_with(BegunText(options, /*loses_ranges=*/true));
  });
}

absl::Status Operate(const Options& options, const RecoveryPlan& plan, Opened* opened,
                     std::ostream* out) {
  const AuditFile audit(opened->path);
  const auto note = [&audit](const std::string& text) {
    return audit.Append(ReadClocks().wall_us, text);
  };
  absl::Status status = note(BegunText(options, !plan.new_ranges.empty()));
  if (!status.ok()) return status;
  // First, so that no lost store that comes back is heard by what is recovered.
  status = range::Store::ForgetStores(opened->log.get(), options.lost);
  if (status.ok()) status = MarkOwner(*opened->directory, opened->store->manifest());
  if (!status.ok()) return status;
  range::RecoveryPlan agreed = plan;
  agreed.may_omit_repairs = options.repairs_by_hand;
  status = range::ExecutePlan(agreed, opened->store.get(), [&](const std::string& text) {
    *out << text << "\n";
    return note(text);
  });
  if (status.ok()) status = note(kRecoveryFinished);
  return status;
}

int LostMajority(const Options& options, const NodePlan& plan, std::vector<Opened>* stores,
                 std::ostream* out, std::ostream* err) {
  if (!plan.obstacle.empty()) return Fail(absl::FailedPreconditionError(plan.obstacle), err);
  const Opened& first = stores->front();
  if (!plan.HasWork() && !plan.lags) {
    bool was_begun = false;
    for (const Opened& opened : *stores) {
      const AuditFile audit(opened.path);
      const bool is_known = audit.RecoveryUnfinished() || HasMadeRangesAnew(options, audit);
      if (!options.accepts_loss || !is_known) continue;
      const absl::Status status = audit.Append(ReadClocks().wall_us, kRecoveryFinished);
      if (!status.ok()) return Fail(status, err);
      was_begun = true;
    }
    if (was_begun) {
      *out << "the recovery that was begun here is complete\n";
      return kDone;
    }
    return Fail(
        absl::FailedPreconditionError(
            "no range has lost its majority, as far as the reports show: nothing was done; "
            "pass the reports of all survivors to find ranges without any replica, or "
            "start the survivors, and replace the lost stores with `rasputin store replace`"),
        err);
  }
  if (!options.accepts_loss) {
    *out
        << "\nNOTHING WAS CHANGED. If it is done, every write that was acknowledged and is only on "
           "the stores "
        << Names(options.lost)
        << " is LOST, and nobody can say which.\nThe lost stores must never run again: if a "
           "majority of them did, they would serve their own, other history.\nTo do it, repeat the "
           "command with --accept-loss-of-acknowledged-writes\n";
    return kDone;
  }
  for (Opened& opened : *stores) {
    if (stores->size() > 1)
      *out << "store " << opened.report.store_id() << " in " << opened.path << ":\n";
    const absl::Status done = Operate(options, plan, &opened, out);
    if (done.ok()) continue;
    *err << "rasputind recover: broken off, repeat the command"
         << (absl::IsResourceExhausted(done) ? " once its disk has 300 MiB free: " : ": ")
         << done.message() << "\n";
    return kFailed;
  }
  if (!plan.new_ranges.empty()) AdviseOnLostRanges(out);
  *out << "\nDone; noted in " << first.path << "/" << kAuditFileName
       << ". Writes that were only on the stores " << Names(options.lost)
       << " are lost.\nNext: the same command at every other survivor; start the survivors; add "
          "stores and replicas\n(`rasputin range replicas RANGE add STORE` for each range); then "
          "`rasputin store forget` for each of "
       << Names(options.lost) << ".\n";
  return kDone;
}

}  // namespace

int RunRecover(const std::vector<std::string>& arguments, std::ostream* out, std::ostream* err) {
  const bool help = arguments.empty() || arguments[0] == "help" ||
                    std::any_of(arguments.begin(), arguments.end(), [](const std::string& word) {
                      return word == "--help" || word == "-h";
                    });
  if (help) {
    *out << kHelp;
    return arguments.empty() ? kUsage : kDone;
  }
  const absl::StatusOr<Options> options = Parse(arguments);
  if (!options.ok()) return Fail(options.status(), err);
  absl::StatusOr<std::vector<Opened>> stores = OpenNode(options->storage_dirs, out);
  if (!stores.ok()) return Fail(stores.status(), err);
  std::vector<SurvivorReport> own;
  for (const Opened& opened : *stores) {
    own.push_back(SurveyStore(opened, !options->report.empty() && !options->quick, out));
  }
  const absl::StatusOr<NodePlan> plan =
      options->lost.empty() ? NodePlan() : Plan(*options, *stores, own, out);
  if (!plan.ok()) return Fail(plan.status(), err);
  for (const Opened& opened : *stores) Show(opened, plan->verdicts, out);
  if (plan->obstacle.empty()) {
    ShowMissedRows(plan->missed, out);
    ShowLeaseRepairs(plan->leases, out);
  }
  ShowLostRanges(plan->new_ranges, /*are_made=*/plan->obstacle.empty(), out);
  if (!plan->new_ranges.empty()) WarnOfUpgrade(stores->front().store->manifest(), out);
  for (const Opened& opened : *stores) ShowLocks(opened, out);
  if (options->command == "lost-majority") {
    return LostMajority(*options, *plan, &*stores, out, err);
  }
  if (!plan->obstacle.empty()) *out << plan->obstacle << "\n";
  if (options->report.empty()) return kDone;
  const absl::Status written = WriteReports(own, options->report);
  return written.ok() ? kDone : Fail(written, err);
}

}  // namespace rasputin::server
