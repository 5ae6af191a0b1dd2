// See keyspace_changes.h.

#include "kv/etcd/keyspace_changes.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/string_view.h"
#include "etcd/mvcc.pb.h"
#include "kv/format/key.h"
#include "kv/format/wire.h"

namespace rasputin::kv {
namespace {

constexpr uint64_t kChangesBytesMax = 1 << 20;
// Each row, and each wanted change, is a step. So are 256 bytes of a row.
constexpr uint64_t kChangesStepsMax = 4000;

// A place in a revision is the number of changes before it. In the parts of an unlimited command it
// has this bit, and names a part and a change there instead.
constexpr uint64_t kPlaceNamesPart = uint64_t{1} << 48;
constexpr int kPlaceChangeBits = 16;

uint64_t PlaceOfPart(uint64_t number) { return kPlaceNamesPart + (number << kPlaceChangeBits); }

// The first revision and the target of a jump have no changes. Neither lies above this one.
uint64_t OldestRevision(const KeyspaceStateRow& state) {
  return std::max<uint64_t>(state.swept, 1);
}

class ChangesPage {
 public:
  ChangesPage(const storage::v1::KeyspaceChangesRead& read, const KeyspaceStateRow& state,
              KeyspaceRows* rows, storage::v1::KeyspaceAnswer* answer)
      : read_(read),
        state_(state),
        bytes_wanted_(read.bytes_wanted() == 0 ? kChangesBytesMax
                                               : std::min(read.bytes_wanted(), kChangesBytesMax)),
        rows_(rows),
        answer_(answer) {}

  void Read() {
    const uint64_t last =
        read_.until() == 0 ? state_.revision : std::min(read_.until(), state_.revision);
    uint64_t revision = read_.from();
    // A replica that lacks the revision passes the place within it on.
    if (revision > last) answer_->set_skipped(read_.skipped());
    for (; revision <= last && rows_->ok() && !IsFull(whole_); ++revision) {
      if (!ReadRevision(revision, revision == read_.from() ? read_.skipped() : 0)) break;
    }
    answer_->set_revision(revision);
  }

 private:
  struct Size {
    uint64_t bytes = 0;
    uint64_t steps = 0;
  };

  bool IsFull(const Size& size) const {
    return size.bytes >= bytes_wanted_ || size.steps >= kChangesStepsMax;
  }

  bool IsWanted(absl::string_view key) const {
    return key >= read_.keys().start() && (read_.keys().end().empty() || key < read_.keys().end());
  }

  std::string ReadKeyValue(absl::string_view key, uint64_t revision) {
    KeyspaceKeyRow row;
    const std::string value = rows_->Value(key, revision, &row);
    return EncodeKeyValue(key, row, value);
  }

  // A value is swept with the change that replaces it, or earlier if that is the oldest [E-11].
  std::string EncodeEvent(uint64_t revision, const KeyspaceChange& change) {
    using mvccpb::Event;
    std::string event;
    if (change.count == 0) {
      KeyspaceKeyRow mark;
      mark.mod = revision;
      AppendNumberField(Event::kTypeFieldNumber, Event::DELETE, &event);
      AppendBytesField(Event::kKvFieldNumber, EncodeKeyValue(change.key, mark, ""), &event);
    } else {
      AppendBytesField(Event::kKvFieldNumber, ReadKeyValue(change.key, revision), &event);
    }
    if (read_.with_previous() && change.replaced != 0 &&
        (revision > state_.swept || rows_->HasValue(change.key, change.replaced))) {
      AppendBytesField(Event::kPrevKvFieldNumber, ReadKeyValue(change.key, change.replaced),
                       &event);
    }
    return event;
  }

  // Returns false if the revision is left incomplete.
  bool ReadRevision(uint64_t revision, uint64_t skipped) {
    storage::v1::KeyspaceRevision* out = nullptr;
    Size own;
    uint64_t place = 0;
    bool names_parts = skipped >= kPlaceNamesPart;
    const auto first = static_cast<uint32_t>(names_parts ? skipped >> kPlaceChangeBits : 0);
    for (uint32_t number = first;; ++number) {
      if (names_parts && IsFull(own)) {
        answer_->set_skipped(PlaceOfPart(number));
        return false;
      }
      const std::optional<std::string> bytes = rows_->Get(rows_->ChangesKey(revision, number));
      // A client may name any place, even one behind the last part.
      const bool may_lack = number == first && (first != 0 || revision <= OldestRevision(state_));
      if (!bytes.has_value() && may_lack) return true;
      RowView row;
      if (bytes.has_value()) rows_->Fail(DecodeRow(*bytes, &row));
      const std::optional<KeyspacePart> part = KeyspacePart::Decode(row.payload);
      if (!part.has_value()) {
        rows_->Fail(DamagedKeyspaceRow());
        return false;
      }
      const uint64_t steps = 1 + (row.payload.size() >> 8);
      whole_.steps += steps;
      names_parts |= part->is_unlimited;
      if (names_parts) place = PlaceOfPart(number);
      for (const KeyspaceChange& change : part->changes) {
        if (place++ < skipped || !IsWanted(change.key)) continue;
        if (IsFull(own)) {
          answer_->set_skipped(place - 1);
          return false;
        }
        if (out == nullptr) out = answer_->add_revisions();
        out->set_revision(revision);
        out->set_version(row.version);
        std::string event = EncodeEvent(revision, change);
        for (Size* size : {&own, &whole_}) *size = {size->bytes + event.size(), size->steps + 1};
        out->add_events(std::move(event));
      }
      if (!part->goes_on) return true;
      if (names_parts) own.steps += steps;
    }
  }

  const storage::v1::KeyspaceChangesRead& read_;
  const KeyspaceStateRow& state_;
  const uint64_t bytes_wanted_;
  KeyspaceRows* const rows_;
  storage::v1::KeyspaceAnswer* const answer_;
  Size whole_;
};

}  // namespace

void ReadKeyspaceChanges(const storage::v1::KeyspaceChangesRead& read,
                         const KeyspaceStateRow& state, KeyspaceRows* rows,
                         storage::v1::KeyspaceAnswer* answer) {
  if (read.from() < state.swept) {
    return answer->set_refusal(storage::v1::KEYSPACE_REFUSAL_COMPACTED);
  }
  ChangesPage(read, state, rows, answer).Read();
}

void FindKeyspaceRevision(uint64_t version, const KeyspaceStateRow& state, KeyspaceRows* rows,
                          storage::v1::KeyspaceAnswer* answer) {
  uint64_t low = OldestRevision(state);
  if (rows->VersionOf(low).value_or(0) > version) {
    return answer->set_refusal(storage::v1::KEYSPACE_REFUSAL_COMPACTED);
  }
  for (uint64_t high = state.revision; low < high;) {
    const uint64_t middle = high - (high - low) / 2;
    const std::optional<uint64_t> made = rows->VersionOf(middle);
    if (!made.has_value()) {
      rows->Fail(DamagedKeyspaceRow());
      break;
    }
    if (*made <= version) {
      low = middle;
    } else {
      high = middle - 1;
    }
  }
  answer->set_revision(low);
}

}  // namespace rasputin::kv
