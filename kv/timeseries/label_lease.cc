// See label_lease.h.

#include "kv/timeseries/label_lease.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/series.h"
#include "kv/format/item_key.h"
#include "kv/format/key.h"
#include "kv/timeseries/series_rows.h"
#include "rasputin/storage/v1/timeseries.pb.h"

namespace rasputin::kv {
namespace {

using storage::v1::ClaimLabelsCommand;
using storage::v1::LabelClaim;
using storage::v1::LabelLease;

// These rows lie behind the lanes of the journal.
constexpr absl::string_view kLabelLeasesStart = "\xfe\x7f";
constexpr absl::string_view kLabelLeasesEnd = "\xfe\x80";
constexpr uint64_t kLabelLeaseKeptMs = uint64_t{24} * 3600 * 1000;
constexpr size_t kClaimedBytesMax = 1 << 20;
// A lease forgets its older terms.
constexpr int kLabelTermsMax = 64;

size_t CountLabelsOf(absl::string_view series) {
  size_t count = 0;
  api::TakeEscaped(&series);
  api::ForEachLabel(series, [&count](absl::string_view, absl::string_view) { ++count; });
  return count;
}

// Gateways that give as many labels, or fewer, must not pull a stream to and fro.
bool HasBetterLabels(const LabelClaim& claim, const LabelLease& lease) {
  const std::string& series = lease.terms().rbegin()->series();
  if (claim.choice() != lease.choice())
    return claim.choice() > lease.choice() && claim.series() != series;
  return CountLabelsOf(claim.series()) > CountLabelsOf(series);
}

// These return whether the lease has changed.
bool GrantLabels(const LabelClaim& claim, LabelLease* lease) {
  const bool is_new = lease->terms().empty();
  if (!is_new && claim.time_ns() <= lease->until_ns()) return false;
  if (is_new || HasBetterLabels(claim, *lease)) {
    LabelLease::Term* const term = lease->add_terms();
    term->set_series(claim.series());
    term->set_has_own_chain(!is_new);
    if (!is_new || claim.may_have_past()) term->set_from_ns(claim.time_ns());
  }
  lease->set_until_ns(claim.until_ns());
  lease->set_choice(std::max(lease->choice(), claim.choice()));
  return true;
}

// Of two terms with one beginning, that of the newest point holds.
bool RestoreTerm(const LabelClaim& claim, LabelLease* lease) {
  if (!MayRestoreTerm(*lease, claim)) return false;
  auto& terms = *lease->mutable_terms();
  const uint64_t from_ns = claim.restored().from_ns();
  const auto found = std::ranges::find(terms, from_ns, &LabelLease::Term::from_ns);
  if (found != terms.end() && claim.until_ns() <= lease->until_ns()) return false;
  (found != terms.end() ? *found : *terms.Add()) = claim.restored();
  std::sort(terms.pointer_begin(), terms.pointer_end(),
            [](const auto* a, const auto* b) { return a->from_ns() < b->from_ns(); });
  lease->set_until_ns(std::max({lease->until_ns(), claim.until_ns(), from_ns}));
  return true;
}

absl::Status LoadLabelLease(const RangeScope& scope, absl::string_view key,
                            const IndexedBatch& batch, LabelLease* lease) {
  const auto row = batch.Get(DataKey(scope.collection_id, key));
  if (!row.ok() || !row->has_value()) return row.status();
  RowView view;
  if (absl::Status status = DecodeRow(**row, &view); !status.ok()) return status;
  return lease->ParseFromArray(view.payload.data(), static_cast<int>(view.payload.size()))
             ? absl::OkStatus()
             : DamagedSeriesRow();
}

// Looks at some rows from `key` on. Keys are hashes, so these are a random sample.
absl::Status DropIdleLeases(const RangeScope& scope, absl::string_view key, size_t rows,
                            uint64_t now_ms, IndexedBatch* batch) {
  const absl::string_view end =
      scope.end.empty() ? kLabelLeasesEnd : std::min(scope.end, kLabelLeasesEnd);
  std::vector<std::string> idle;
  absl::Status damage;
  const absl::Status status =
      batch->ForEachWhile(DataKey(scope.collection_id, key), DataKey(scope.collection_id, end),
                          [&](absl::string_view found, absl::string_view row) {
                            RowView view;
                            damage = DecodeRow(row, &view);
                            if (damage.ok() && (view.version >> 16) + kLabelLeaseKeptMs < now_ms)
                              idle.emplace_back(found);
                            return damage.ok() && --rows > 0;
                          });
  for (std::string& one : idle) batch->Delete(std::move(one));
  return status.ok() ? damage : status;
}

bool IsSound(const ClaimLabelsCommand& command) {
  return std::ranges::all_of(command.claims(), [](const LabelClaim& claim) {
    return claim.time_ns() <= claim.until_ns();
  });
}

}  // namespace

// Like a lane, the row looks like a stream of a series without labels, so it is hidden.
std::string LabelLeaseKey(uint64_t lease) {
  std::string name(kLabelLeasesStart);
  AppendFixed64(lease, &name);
  return CellsEnd(ItemKey(name) + ItemKey(""));
}

bool MayRestoreTerm(const LabelLease& lease, const LabelClaim& claim) {
  if (lease.choice() == 0) return true;
  const LabelLease::Term& restored = claim.restored();
  bool is_found = false;
  for (const LabelLease::Term& term : lease.terms()) {
    const bool is_its_chain = term.series() == restored.series() &&
                              term.has_own_chain() == restored.has_own_chain() &&
                              (!term.has_own_chain() || term.from_ns() == restored.from_ns());
    if (is_found && !is_its_chain) return claim.until_ns() <= term.from_ns();
    is_found = is_its_chain;
  }
  return is_found;
}

absl::StatusOr<Outcome> ApplyClaimLabels(const RangeScope& scope, const Command& command,
                                         IndexedBatch* batch) {
  ClaimLabelsCommand asked;
  if (!asked.ParseFromString(std::string(command.body)) || !IsSound(asked)) {
    return Outcome{OutcomeCode::kInvalidArgument,
                   {},
                   "a claim of labels is malformed: check that all nodes run the same version"};
  }
  storage::v1::ClaimLabelsResult result;
  std::vector<std::string> created;
  size_t bytes = 0;
  for (const LabelClaim& claim : asked.claims()) {
    std::string key = LabelLeaseKey(claim.lease());
    if (key < scope.start || (!scope.end.empty() && key >= scope.end) || bytes > kClaimedBytesMax)
      break;
    LabelLease& lease = *result.add_leases();
    if (absl::Status status = LoadLabelLease(scope, key, *batch, &lease); !status.ok())
      return status;
    const bool is_new = lease.terms().empty();
    if (claim.has_restored() ? RestoreTerm(claim, &lease) : GrantLabels(claim, &lease)) {
      if (lease.terms_size() > kLabelTermsMax) lease.mutable_terms()->DeleteSubrange(0, 1);
      PutHiddenRow(scope, key, command.version, lease.SerializeAsString(), batch);
    }
    if (is_new) created.push_back(std::move(key));
    LabelLease::Term& first = *lease.mutable_terms(0);
    if (lease.terms_size() == 1 && !first.has_own_chain() && first.series() == claim.series())
      first.clear_series();
    bytes += lease.ByteSizeLong();
  }
  // For each new row two others are looked at, so at most about half of all rows are idle.
  if (!created.empty()) {
    const uint64_t now_ms = command.version >> 16;
    const absl::Status status =
        DropIdleLeases(scope, created[now_ms % created.size()], 3 * created.size(), now_ms, batch);
    if (!status.ok()) return status;
  }
  return Outcome{OutcomeCode::kOk, absl::Cord(result.SerializeAsString()), {}};
}

}  // namespace rasputin::kv
