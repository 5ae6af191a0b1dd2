// See meta_listing.h.

#include "range/meta/meta_listing.h"

#include "absl/strings/string_view.h"
#include "range/meta/meta_directory.h"
#include "range/meta/meta_rows.h"

namespace rasputin::range::meta {

absl::Status ListDirectory(const kv::IndexedBatch& rows, storage::v1::DirectoryReport* report) {
  absl::Status status;
  const auto each = [&](char kind, const auto& visit) {
    status.Update(rows.ForEach(Row({&kind, 1}), EndOfKind(kind), visit));
  };
  each('r', [&](absl::string_view, absl::string_view value) {
    status.Update(Parse(value, report->add_ranges()));
  });
  each('c', [&](absl::string_view, absl::string_view value) {
    status.Update(Parse(value, report->add_collections()));
  });
  each('s', [&](absl::string_view key, absl::string_view) {
    report->add_store_ids(DecodeNumber(key.substr(key.size() - 8)));
  });
  each('i', [&](absl::string_view, absl::string_view value) {
    report->set_next_range_id(DecodeNumber(value.substr(0, 8)));
    report->set_next_collection_id(DecodeNumber(value.substr(8, 8)));
    report->set_next_store_id(DecodeNumber(value.substr(16, 8)));
  });
  for (const type::v1::Collection& collection : report->collections()) {
    const absl::StatusOr<uint64_t> change = LoadChangeOfCollection(collection.id(), rows);
    if (!change.ok()) return change.status();
    (*report->mutable_collection_changes())[collection.id()] = *change;
  }
  return status;
}

}  // namespace rasputin::range::meta
