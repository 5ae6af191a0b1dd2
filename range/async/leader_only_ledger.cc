// See leader_only_ledger.h. "Formats" in README.md describes the row and the file.

#include "range/async/leader_only_ledger.h"

#include <algorithm>
#include <chrono>
#include <initializer_list>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/text/reason.h"
#include "kv/format/key.h"
#include "kv/format/range_row_kind.h"
#include "kv/range_state/range_rows.h"
#include "range/types/file_checksum.h"

namespace rasputin::range {
namespace {

using consensus::Instant;
using consensus::Term;

constexpr char kFile[] = "ASYNC";
constexpr char kFormat = 1;
constexpr size_t kRowBytes = 1 + 3 * sizeof(uint64_t);
constexpr size_t kFileHeadBytes = 1 + 2 * sizeof(uint64_t);
constexpr size_t kDoubtBytes = 5 * sizeof(uint64_t);
constexpr consensus::Duration kSettlePeriod = std::chrono::milliseconds(100);

// The last leader-only command of one store that a range has applied.
struct Survivor {
  Term term;
  uint64_t writes = 0;
  uint64_t version = 0;
};

void AppendNumbers(std::initializer_list<uint64_t> numbers, std::string* out) {
  for (const uint64_t number : numbers) kv::AppendFixed64(number, out);
}

uint64_t TakeNumber(absl::string_view* in) {
  const uint64_t number = kv::ReadFixed64(*in);
  in->remove_prefix(sizeof(number));
  return number;
}

std::string SurvivorKey(RangeId range, StoreId store) {
  std::string key = kv::RangeRowKey(range.value(), kv::kLeaderOnlyWritesRow);
  kv::AppendFixed64(store.value(), &key);
  return key;
}

absl::StatusOr<Survivor> ReadSurvivor(RangeId range, StoreId store, const kv::IndexedBatch& rows) {
  const auto row = rows.Get(SurvivorKey(range, store));
  if (!row.ok()) return row.status();
  if (!row->has_value()) return Survivor();
  absl::string_view in = **row;
  if (in.size() != kRowBytes || in[0] != kFormat) {
    return absl::DataLossError("a row of early writes is damaged, or of a newer program");
  }
  in.remove_prefix(1);
  return Survivor{Term(TakeNumber(&in)), TakeNumber(&in), TakeNumber(&in)};
}

// Returns no term if the store has no rows of the range.
absl::StatusOr<Term> ReadAppliedTerm(RangeId range, const kv::IndexedBatch& rows) {
  const auto row = rows.Get(kv::RangeRowKey(range.value(), kv::kAppliedRow));
  if (!row.ok()) return row.status();
  if (!row->has_value()) return Term();
  const absl::StatusOr<kv::AppliedState> applied = kv::DecodeAppliedState(**row);
  if (!applied.ok()) return applied.status();
  return Term(applied->term);
}

}  // namespace

void RecordLeaderOnlyWrites(RangeId range, Term term, const kv::Command& command,
                            kv::IndexedBatch* batch) {
  std::string row(1, kFormat);
  AppendNumbers({term.value(), command.early_writes, command.version}, &row);
  batch->Put(SurvivorKey(range, StoreId(command.origin)), std::move(row));
}

absl::Status LeaderOnlyLedger::Recover(const consensus::log::Recovered& recovered) {
  if (absl::Status status = Load(); !status.ok()) return status;
  for (const auto& [range, known] : recovered.ranges) {
    if (absl::Status status = RecoverRange(range); !status.ok()) return status;
  }
  return absl::OkStatus();
}

// Only the last term matters, because a doubt is saved before an entry of a later term is logged.
absl::Status LeaderOnlyLedger::RecoverRange(RangeId range) {
  const consensus::LogPosition last = log_->Last(range);
  const consensus::Index start = log_->Start(range).index;
  for (consensus::Index index = last.index;
       index > start && log_->TermAt(range, index) == last.term; index = index.Previous()) {
    const auto entries = log_->ReadEntries(range, index, index, /*max_bytes=*/1);
    if (!entries.ok()) return entries.status();
    if (entries->front().type != consensus::EntryType::kCommand) continue;
    // A command that cannot be decoded stops the store when it is applied.
    const absl::StatusOr<kv::Command> command = kv::DecodeCommand(entries->front().payload);
    if (command.ok() && command->origin == store_.value()) {
      AddDoubt(range, {last.term, command->early_writes,
                       command->early_writes - command->early_writes_open, command->version});
    }
    break;
  }
  return absl::OkStatus();
}

// A doubt from the file stays. It counts the answers, while the log only knows what was marked.
void LeaderOnlyLedger::AddDoubt(RangeId range, const LeaderOnlyDoubt& doubt) {
  if (doubt.promised <= doubt.safe || !doubts_.emplace(range, doubt).second) return;
  counters_.in_doubt += doubt.promised - doubt.safe;
  saved_ = false;
  due_ = Instant::min();
}

absl::Status LeaderOnlyLedger::Settle(RangeId range) {
  const auto found = doubts_.find(range);
  if (found == doubts_.end()) return absl::OkStatus();
  const LeaderOnlyDoubt doubt = found->second;
  const absl::StatusOr<Survivor> survivor = ReadSurvivor(range, store_, *rows_);
  if (!survivor.ok()) return survivor.status();
  const uint64_t safe = std::max(doubt.safe, survivor->term == doubt.term ? survivor->writes : 0);
  if (safe < doubt.promised) {
    const absl::StatusOr<Term> applied = ReadAppliedTerm(range, *rows_);
    if (!applied.ok()) return applied.status();
    const bool certain = *applied > doubt.term;
    // A range with a log but without rows waits until its parent has replayed the split.
    const bool has_left = !applied->IsSet() && !log_->Last(range).index.IsSet();
    if (!certain && !has_left) return absl::OkStatus();
    const uint64_t writes = doubt.promised - safe;
    (certain ? counters_.lost : counters_.unknown) += writes;
    ports_->observer->OnLeaderOnlyLoss(
        {range, doubt.term, writes, survivor->version, doubt.last_version, certain});
  }
  counters_.in_doubt -= doubt.promised - doubt.safe;
  doubts_.erase(found);
  saved_ = false;
  return absl::OkStatus();
}

absl::Status LeaderOnlyLedger::Run(Instant now) {
  if (now < due_) return absl::OkStatus();
  for (auto next = doubts_.begin(); next != doubts_.end();) {
    if (absl::Status status = Settle((next++)->first); !status.ok()) return status;
  }
  if (!saved_) {
    absl::Status status = Save();
    if (!status.ok() && !absl::IsResourceExhausted(status)) return status;
    saved_ = status.ok();
  }
  due_ = doubts_.empty() && saved_ ? Instant::max() : now + kSettlePeriod;
  return absl::OkStatus();
}

// A new leader-only command would replace the row that a doubt in memory or in the file still
// needs.
bool LeaderOnlyLedger::Admits(RangeId range, uint64_t bytes) const {
  return !stopping_ && saved_ && doubts_.count(range) == 0 &&
         counters_.window_bytes + bytes <= limits_.bytes;
}

absl::Status LeaderOnlyLedger::Load() {
  const absl::StatusOr<std::string> file = ports_->directory->ReadFile(kFile);
  if (!file.ok()) return absl::IsNotFound(file.status()) ? absl::OkStatus() : file.status();
  absl::string_view in = absl::ClippedSubstr(*file, kFileChecksumBytes);
  if (in.size() % kDoubtBytes != kFileHeadBytes || in[0] != kFormat ||
      FileChecksum(in) != file->substr(0, kFileChecksumBytes)) {
    return absl::DataLossError(api::PhraseOf(api::Reason::kLedgerDamaged));
  }
  in.remove_prefix(1);
  counters_.lost = TakeNumber(&in);
  counters_.unknown = TakeNumber(&in);
  while (!in.empty()) {
    const RangeId range(TakeNumber(&in));
    AddDoubt(range, {Term(TakeNumber(&in)), TakeNumber(&in), TakeNumber(&in), TakeNumber(&in)});
  }
  saved_ = true;
  return absl::OkStatus();
}

absl::Status LeaderOnlyLedger::Save() {
  std::string bytes(1, kFormat);
  AppendNumbers({counters_.lost, counters_.unknown}, &bytes);
  for (const auto& [range, doubt] : doubts_) {
    AppendNumbers(
        {range.value(), doubt.term.value(), doubt.promised, doubt.safe, doubt.last_version},
        &bytes);
  }
  return ports_->directory->ReplaceFile(kFile, absl::StrCat(FileChecksum(bytes), bytes));
}

}  // namespace rasputin::range
