// See access_rows.h.

#include "range/meta/access_rows.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "range/meta/access_keys.h"
#include "range/meta/meta_rows.h"
#include "range/types/descriptor.h"

namespace rasputin::range::meta {
namespace {

using storage::v1::AccessEntry;
using storage::v1::AccessPage;
using storage::v1::AccessReceipt;

// This byte is above all that occur in names.
constexpr char kBeyondNames[] = "\xff";

std::string HeadRow() { return Row("ah"); }
std::string EntryRow(absl::string_view key) { return Row(absl::StrCat("ae", key)); }
std::string FeedRow(uint64_t revision, absl::string_view key = "") {
  return Row(absl::StrCat("af", CollectionPrefix(revision), key));
}
std::string ExpiryRow(uint64_t seconds, absl::string_view key = "") {
  return Row(absl::StrCat("ax", CollectionPrefix(seconds), key));
}
std::string IndexRow(AccessRows::Index index, absl::string_view name, absl::string_view key) {
  return Row(absl::StrCat("a", std::string(1, static_cast<char>(index)), name, "/", key));
}
std::string ReceiptRow(uint64_t id) { return Row(absl::StrCat("ac", CollectionPrefix(id))); }
std::string SlotRow(uint64_t command) {
  return Row(absl::StrCat("aq", CollectionPrefix(command % kAccessChangesKept)));
}

// Returns the rows whose value is the key of this entry.
std::vector<std::string> RowsThatName(const AccessEntry& entry) {
  if (entry.revision() == 0) return {};
  std::vector<std::string> rows = {FeedRow(entry.revision(), entry.key())};
  for (const std::string& role : entry.user().user().roles()) {
    rows.push_back(IndexRow(AccessRows::Index::kUsersOfRole, role, entry.key()));
  }
  if (!entry.has_token()) return rows;
  const storage::v1::TokenRecord& record = entry.token();
  rows.push_back(IndexRow(AccessRows::Index::kTokensOfUser, record.token().user(), entry.key()));
  rows.push_back(ExpiryRow(record.token().expires_at_seconds(), entry.key()));
  if (!record.parent_id().empty()) {
    rows.push_back(IndexRow(AccessRows::Index::kTokensOfParent, record.parent_id(), entry.key()));
  }
  return rows;
}

uint64_t CountedBytes(const AccessEntry& entry) {
  return HasRecord(entry) ? entry.ByteSizeLong() : 0;
}

// The rows from which a page takes its entries.
struct PageSource {
  std::string begin;
  std::string end;
  bool is_index = false;  // The values are keys of entries.
  bool is_feed = false;
};

PageSource SourceOfList(const storage::v1::AccessListQuery& list) {
  const std::string kind = list.after_key().substr(0, 1);
  const std::string first = list.after_key() + '\0';
  if (list.name().empty()) return {EntryRow(first), EntryRow(kind + kBeyondNames)};
  if (kind == AccessKey(AccessKind::kToken, "")) {
    return {IndexRow(AccessRows::Index::kTokensOfUser, list.name(), first),
            IndexRow(AccessRows::Index::kTokensOfUser, list.name(), kBeyondNames),
            /*is_index=*/true};
  }
  const std::string key = kind + list.name();
  return {EntryRow(std::max(first, key)), EntryRow(key + '\0')};
}

bool MustStartAgain(const storage::v1::AccessChangesQuery& reader,
                    const storage::v1::AccessHead& head) {
  const uint64_t revision = reader.after().revision();
  return revision == 0 || !Includes(head.position(), reader.after()) ||
         std::max(revision, reader.began_at_revision()) < head.forgotten_revision();
}

absl::Status LoadEntry(absl::string_view key, const kv::Engine& engine, AccessEntry* entry) {
  const absl::StatusOr<std::optional<std::string>> value = engine.Get(EntryRow(key));
  if (!value.ok()) return value.status();
  if (!value->has_value()) return absl::DataLossError("meta range: an entry of the rights is lost");
  return Parse(**value, entry);
}

absl::Status FillPage(const PageSource& source, uint32_t limit, const kv::Engine& engine,
                      AccessPage* page) {
  if (source.begin >= source.end) return absl::OkStatus();
  size_t bytes = 0;
  uint64_t last_revision = 0;
  const std::unique_ptr<kv::EngineIterator> it = engine.NewIterator(source.begin, source.end);
  for (it->Seek(source.begin); it->Valid(); it->Next()) {
    AccessEntry entry;
    absl::Status status =
        source.is_index ? LoadEntry(it->value(), engine, &entry) : Parse(it->value(), &entry);
    if (!status.ok()) return status;
    if (!source.is_feed && !HasRecord(entry)) continue;
    const bool full =
        bytes >= kAccessPageBytes || static_cast<uint32_t>(page->entries_size()) >= limit;
    if (full && !(source.is_feed && entry.revision() == last_revision)) {
      page->set_more(true);
      break;
    }
    bytes += entry.ByteSizeLong();
    last_revision = entry.revision();
    *page->add_entries() = std::move(entry);
  }
  return it->status();
}

}  // namespace

AccessRows::AccessRows(kv::IndexedBatch* batch) : batch_(batch) { ReadMessage(HeadRow(), &head_); }

std::optional<std::string> AccessRows::Read(const std::string& row) {
  absl::StatusOr<std::optional<std::string>> value = batch_->Get(row);
  status_.Update(value.status());
  if (!status_.ok()) return std::nullopt;
  return *std::move(value);
}

bool AccessRows::ReadMessage(const std::string& row, google::protobuf::Message* message) {
  const std::optional<std::string> value = Read(row);
  if (value.has_value()) status_.Update(Parse(*value, message));
  return value.has_value();
}

std::vector<std::string> AccessRows::Values(const std::string& begin, const std::string& end,
                                            size_t limit) {
  std::vector<std::string> values;
  if (!status_.ok() || begin >= end) return values;
  status_ = batch_->ForEachWhile(begin, end, [&](absl::string_view, absl::string_view value) {
    values.emplace_back(value);
    return values.size() < limit;
  });
  return values;
}

AccessEntry AccessRows::Get(absl::string_view key) {
  AccessEntry entry;
  ReadMessage(EntryRow(key), &entry);
  return entry;
}

std::vector<std::string> AccessRows::Find(AccessRows::Index index, absl::string_view name,
                                          size_t limit) {
  return Values(IndexRow(index, name, ""), IndexRow(index, name, kBeyondNames), limit);
}

std::vector<std::string> AccessRows::FindExpired(uint64_t before_seconds, size_t limit) {
  return Values(ExpiryRow(0), ExpiryRow(before_seconds), limit);
}

std::optional<AccessReceipt> AccessRows::FindReceipt(uint64_t command_id) {
  AccessReceipt receipt;
  if (!ReadMessage(ReceiptRow(command_id), &receipt)) return std::nullopt;
  return receipt;
}

std::vector<uint64_t> AccessRows::StoreIds() {
  std::vector<uint64_t> ids;
  const std::string prefix = Row("s");
  status_.Update(
      batch_->ForEach(prefix, EndOfKind('s'), [&](absl::string_view row, absl::string_view) {
        ids.push_back(DecodeNumber(row.substr(prefix.size())));
      }));
  return ids;
}

void AccessRows::BeginRevision(uint64_t command_id) {
  storage::v1::AccessPosition* position = head_.mutable_position();
  if (position->history() == 0) position->set_history(command_id);
  position->set_revision(position->revision() + 1);
  if (position->revision() > kAccessChangesKept) {
    ForgetDeletionsUpTo(position->revision() - kAccessChangesKept);
  }
}

void AccessRows::ForgetDeletionsUpTo(uint64_t revision) {
  for (const std::string& key :
       Values(FeedRow(head_.forgotten_revision() + 1), FeedRow(revision + 1), SIZE_MAX)) {
    const AccessEntry entry = Get(key);
    if (HasRecord(entry)) continue;
    batch_->Delete(EntryRow(key));
    batch_->Delete(FeedRow(entry.revision(), key));
  }
  head_.set_forgotten_revision(revision);
}

void AccessRows::Write(AccessEntry entry) {
  const uint64_t revision = head_.position().revision();
  entry.set_revision(revision);
  if (entry.has_role()) entry.mutable_role()->set_revision(revision);
  if (entry.has_user()) entry.mutable_user()->mutable_user()->set_revision(revision);
  const AccessEntry old = Get(entry.key());
  for (std::string& row : RowsThatName(old)) batch_->Delete(std::move(row));
  for (std::string& row : RowsThatName(entry)) batch_->Put(std::move(row), entry.key());
  batch_->Put(EntryRow(entry.key()), Serialize(entry));
  head_.set_size_bytes(head_.size_bytes() + CountedBytes(entry) - CountedBytes(old));
}

void AccessRows::AddReceipt(uint64_t command_id, const AccessReceipt& receipt) {
  const std::string slot = SlotRow(head_.commands());
  if (const auto oldest = Read(slot)) batch_->Delete(ReceiptRow(DecodeNumber(*oldest)));
  batch_->Put(slot, CollectionPrefix(command_id));
  batch_->Put(ReceiptRow(command_id), Serialize(receipt));
  head_.set_commands(head_.commands() + 1);
}

void AccessRows::Skip(uint64_t count) {
  if (head_.commands() == 0) return;
  head_.set_commands(head_.commands() + count);
  head_.mutable_position()->set_history(0);
  head_.mutable_position()->set_revision(head_.position().revision() + count);
}

absl::Status AccessRows::Finish() {
  if (status_.ok() && head_.commands() > 0) batch_->Put(HeadRow(), Serialize(head_));
  return status_;
}

absl::Status ReadAccess(const storage::v1::AccessQuery& query, uint32_t limit,
                        const kv::Engine& engine, AccessPage* page) {
  const absl::StatusOr<std::optional<std::string>> head = engine.Get(HeadRow());
  if (!head.ok()) return head.status();
  if (absl::Status status = Parse(head->value_or(""), page->mutable_head()); !status.ok()) {
    return status;
  }
  if (query.has_list()) return FillPage(SourceOfList(query.list()), limit, engine, page);
  if (!query.has_changes()) return absl::OkStatus();
  page->set_from_start(MustStartAgain(query.changes(), page->head()));
  const uint64_t after = page->from_start() ? 0 : query.changes().after().revision();
  const PageSource feed = {FeedRow(after + 1), FeedRow(page->head().position().revision() + 1),
                           /*is_index=*/true, /*is_feed=*/true};
  return FillPage(feed, limit, engine, page);
}

}  // namespace rasputin::range::meta
