// See session_client.h.

#include "kv/range_state/session_client.h"

#include <glog/logging.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "api/wire/big_endian.h"
#include "kv/format/key.h"
#include "kv/format/wire.h"

namespace rasputin::kv {
namespace {

constexpr char kTimesFormat = 1;
constexpr char kListFormat = 2;
constexpr char kFingerprintsFormat = 3;
constexpr size_t kTimesBytes = 1 + 2 * 8;
// A run with the outcome of a set takes about this much.
constexpr size_t kUsualRunBytes = 16;

}  // namespace

absl::Status SessionClient::Decode(absl::string_view row) {
  acked_below_ = 0;
  has_unlisted = true;
  runs_.clear();
  fingerprints_.clear();
  if (row.size() < kTimesBytes || row[0] < kTimesFormat || row[0] > kFingerprintsFormat ||
      (row[0] != kTimesFormat &&
       !DecodeRuns(row.substr(kTimesBytes), row[0] == kFingerprintsFormat))) {
    return absl::DataLossError(
        absl::StrCat("a session client row has ", row.size(), " bytes and format ",
                     row.empty() ? 0 : static_cast<uint8_t>(row[0]),
                     "; this program knows formats 1 to 3: it is older, or the data is damaged"));
  }
  remembered_since_ms = ReadFixed64(row.substr(1));
  last_used_ms = ReadFixed64(row.substr(9));
  return absl::OkStatus();
}

bool SessionClient::DecodeRuns(absl::string_view in, bool has_fingerprints) {
  uint64_t unlisted = 0;
  if (!TakeVarint(&in, &unlisted) || !TakeVarint(&in, &acked_below_)) return false;
  if (unlisted > 1 || acked_below_ == 0 || acked_below_ > ~kSessionSlots) return false;
  has_unlisted = unlisted == 1;
  if (has_fingerprints) {
    uint64_t count = 0;
    if (!TakeVarint(&in, &count) || count > in.size() / kFingerprintBytes) return false;
    fingerprints_.assign(in.data(), count * kFingerprintBytes);
    in.remove_prefix(fingerprints_.size());
  }
  absl::string_view outcome;
  for (uint64_t next = acked_below_; !in.empty(); next = runs_.back().end) {
    uint64_t gap = 0;
    uint64_t count = 0;
    uint64_t kind = 0;
    if (!TakeVarint(&in, &gap) || !TakeVarint(&in, &count) || !TakeVarint(&in, &kind)) return false;
    if (std::max(gap, count - 1) >= kSessionSlots || !CanList(next + gap + count - 1)) return false;
    runs_.push_back({next + gap, next + gap + count, static_cast<Operation>(kind)});
    if (runs_.back().in_slots()) continue;
    uint64_t length = 0;
    if (!TakeVarint(&in, &length) || length > in.size() + 1) return false;
    if (length != 0) {
      outcome = in.substr(0, length - 1);
      in.remove_prefix(outcome.size());
    }
    runs_.back().outcome.assign(outcome.data(), outcome.size());
  }
  return !has_fingerprints || fingerprints_.size() == CountBelow(~uint64_t{0}) * kFingerprintBytes;
}

std::string SessionClient::Encode() const {
  std::string row;
  row.reserve(kTimesBytes + 8 + fingerprints_.size() + runs_.size() * kUsualRunBytes);
  const char list_format = fingerprints_.empty() ? kListFormat : kFingerprintsFormat;
  row.push_back(acked_below_ == 0 ? kTimesFormat : list_format);
  AppendFixed64(remembered_since_ms, &row);
  AppendFixed64(last_used_ms, &row);
  if (acked_below_ == 0) return row;
  row.push_back(has_unlisted ? 1 : 0);
  AppendVarint(acked_below_, &row);
  if (!fingerprints_.empty()) {
    AppendVarint(fingerprints_.size() / kFingerprintBytes, &row);
    row += fingerprints_;
  }
  uint64_t next = acked_below_;
  absl::string_view outcome;
  for (const Run& run : runs_) {
    AppendVarint(run.first - next, &row);
    AppendVarint(run.end - run.first, &row);
    AppendVarint(static_cast<uint8_t>(run.kind), &row);
    next = run.end;
    if (run.in_slots()) continue;
    const bool is_same = run.outcome == outcome;
    AppendVarint(is_same ? 0 : run.outcome.size() + 1, &row);
    if (!is_same) row += run.outcome;
    outcome = run.outcome;
  }
  return row;
}

size_t SessionClient::OutcomeBytes() const {
  size_t bytes = 0;
  absl::string_view outcome;
  for (const Run& run : runs_) {
    if (run.in_slots() || run.outcome == outcome) continue;
    outcome = run.outcome;
    bytes += outcome.size();
  }
  return bytes;
}

size_t SessionClient::PlaceOf(uint64_t sequence) const {
  return std::partition_point(runs_.begin(), runs_.end(),
                              [sequence](const Run& run) { return run.end <= sequence; }) -
         runs_.begin();
}

size_t SessionClient::CountBelow(uint64_t sequence) const {
  size_t count = 0;
  for (const Run& run : runs_) {
    if (run.first >= sequence) break;
    count += std::min(run.end, sequence) - run.first;
  }
  return count;
}

uint32_t SessionClient::FingerprintOf(uint64_t sequence) const {
  if (fingerprints_.empty() || Find(sequence) == nullptr) return 0;
  const size_t offset = CountBelow(sequence) * kFingerprintBytes;
  return static_cast<uint32_t>(
      api::ReadBigEndian(absl::string_view(fingerprints_).substr(offset, kFingerprintBytes)));
}

const SessionClient::Run* SessionClient::Find(uint64_t sequence) const {
  const size_t place = PlaceOf(sequence);
  return place < runs_.size() && runs_[place].first <= sequence ? &runs_[place] : nullptr;
}

void SessionClient::Acknowledge(uint64_t below, absl::FunctionRef<void(uint64_t)> on_slot) {
  if (below <= acked_below_) return;
  acked_below_ = below;
  if (!fingerprints_.empty()) fingerprints_.erase(0, CountBelow(below) * kFingerprintBytes);
  for (Run& run : runs_) {
    if (run.first >= below) break;
    const uint64_t kept = std::min(run.end, below);
    for (; run.in_slots() && run.first < kept; ++run.first) on_slot(run.first);
    run.first = kept;
  }
  runs_.erase(runs_.begin(), runs_.begin() + PlaceOf(below));
}

void SessionClient::Insert(uint64_t sequence, Operation kind, absl::string_view outcome,
                           uint32_t fingerprint) {
  const size_t place = PlaceOf(sequence);
  CHECK(CanList(sequence) && (place == runs_.size() || sequence < runs_[place].first))
      << "[H-21] a sequence is listed once, and only until it is acknowledged";
  if (fingerprint != 0 && fingerprints_.empty()) {
    fingerprints_.resize(CountBelow(~uint64_t{0}) * kFingerprintBytes);
  }
  if (fingerprint != 0 || !fingerprints_.empty()) {
    fingerprints_.insert(
        place == runs_.size() ? fingerprints_.size() : CountBelow(sequence) * kFingerprintBytes,
        api::BigEndian(fingerprint, kFingerprintBytes));
  }
  Run* const before = place == 0 ? nullptr : &runs_[place - 1];
  if (before != nullptr && before->end == sequence && before->kind == kind &&
      before->outcome == outcome) {
    ++before->end;
  } else {
    runs_.insert(runs_.begin() + place, Run{sequence, sequence + 1, kind, std::string(outcome)});
  }
}

bool SessionClient::Hold(uint64_t sequence, Operation kind, absl::string_view outcome,
                         uint32_t fingerprint) {
  const size_t place = PlaceOf(sequence);
  const bool is_shared =
      place > 0 && !runs_[place - 1].in_slots() && runs_[place - 1].outcome == outcome;
  if (!is_shared && (outcome.size() > kOutcomeBytesMax / 2 ||
                     OutcomeBytes() + outcome.size() > kOutcomeBytesMax)) {
    return false;
  }
  Insert(sequence, kind, outcome, fingerprint);
  return true;
}

void SessionClient::ListInSlot(uint64_t sequence) {
  if (Find(sequence) == nullptr) Insert(sequence, Operation::kNone, "", 0);
}

bool SessionClient::UsesSlots() const {
  return has_unlisted ||
         std::any_of(runs_.begin(), runs_.end(), [](const Run& run) { return run.in_slots(); });
}

// [H-21] The higher bound stays, since its range has dropped the outcomes below it. The slots of
// both ranges are joined too, so those that drop out of the list are left to a sweep.
void SessionClient::Join(const SessionClient& other) {
  remembered_since_ms = std::max(remembered_since_ms, other.remembered_since_ms);
  last_used_ms = std::max(last_used_ms, other.last_used_ms);
  has_unlisted |= other.has_unlisted;
  Acknowledge(other.acked_below_, [this](uint64_t) { has_unlisted = true; });
  for (const Run& run : other.runs_) {
    for (uint64_t sequence = run.first; sequence < run.end; ++sequence) {
      const Run* const own = Find(sequence);
      if (own == nullptr && CanList(sequence)) {
        Insert(sequence, run.kind, run.outcome, other.FingerprintOf(sequence));
      } else if (run.in_slots() && (own == nullptr || !own->in_slots())) {
        has_unlisted = true;
      }
    }
  }
}

}  // namespace rasputin::kv
