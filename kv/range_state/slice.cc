// See slice.h.

#include "kv/range_state/slice.h"

#include <glog/logging.h>

#include "kv/engine/empty_spans.h"
#include "kv/format/key.h"
#include "kv/format/range_row_kind.h"

namespace rasputin::kv {
namespace {

constexpr char kProgressFormat = 1;
constexpr size_t kProgressHeadBytes = 1 + 3 * 8;

}  // namespace

absl::Status Slice::Run(const SlicedWork& work, const IndexedBatch& rows) {
  CHECK_GT(rows_left_, 0u) << "[H-23] each slice advances";
  for (; !Completes(work); ++cursor.phase) {
    absl::Status status = work.phases[cursor.phase](rows, this);
    if (!status.ok() || !cursor.key.empty()) return status;
  }
  return absl::OkStatus();
}

void Slice::WriteTo(IndexedBatch* batch) const {
  using Kind = EngineBatch::Edit::Kind;
  for (const EngineBatch::Edit& edit : edits.edits()) {
    if (edit.kind == Kind::kPut) batch->Put(edit.key, edit.value);
    if (edit.kind == Kind::kDelete) batch->Delete(edit.key);
    if (edit.kind == Kind::kDeleteRange) batch->DeleteRange(edit.key, edit.value);
  }
  for (const KeySpan& span : dead_spans) {
    batch->empty_spans()->Add(DeadSpanKey(span.begin), DeadSpanKey(span.end));
  }
}

std::string Slice::Resume(const KeySpan& span) {
  return cursor.key.empty() ? span.begin : std::exchange(cursor.key, {});
}

bool Slice::Add(absl::string_view key, absl::string_view value, uint64_t size, Rows* taken) {
  if (rows_left_ == 0 || bytes_ >= kSliceBytes) {
    cursor.key = std::string(key);
    return false;
  }
  --rows_left_;
  bytes_ += key.size() + size;
  taken->emplace_back(key, value);
  return true;
}

absl::StatusOr<Slice::Rows> Slice::Take(const IndexedBatch& rows, const KeySpan& span) {
  Rows taken;
  const absl::Status status =
      rows.ForEachWhile(Resume(span), span.end, [&](absl::string_view key, absl::string_view row) {
        return Add(key, row, row.size(), &taken);
      });
  if (!status.ok()) return status;
  return taken;
}

absl::StatusOr<Slice::Rows> Slice::TakeHeads(const IndexedBatch& rows, const KeySpan& span) {
  Rows taken;
  const absl::Status status = rows.ForEachHeadWhile(
      Resume(span), span.end, [&](absl::string_view key, absl::string_view head, uint64_t size) {
        return Add(key, head, size, &taken);
      });
  if (!status.ok()) return status;
  return taken;
}

absl::StatusOr<uint64_t> RunAtOnce(const SlicedWork& work, IndexedBatch* batch) {
  for (SliceCursor cursor;;) {
    Slice slice(cursor, kSliceRows);
    if (absl::Status status = slice.Run(work, *batch); !status.ok()) return status;
    slice.WriteTo(batch);
    if (slice.Completes(work)) return slice.cursor.carried;
    cursor = slice.cursor;
  }
}

absl::StatusOr<SliceProgress> ReadSliceProgress(uint64_t range_id, const Engine& engine) {
  const auto found = engine.Get(RangeRowKey(range_id, kSliceProgressRow));
  if (!found.ok()) return found.status();
  if (!found->has_value()) return SliceProgress();
  const absl::string_view row = **found;
  if (row.size() < kProgressHeadBytes || row[0] != kProgressFormat) {
    return absl::DataLossError(
        "the row of a partly applied command is damaged, or of a newer program");
  }
  return SliceProgress{ReadFixed64(row.substr(1)),
                       {ReadFixed64(row.substr(9)), std::string(row.substr(kProgressHeadBytes)),
                        ReadFixed64(row.substr(17))}};
}

void WriteSliceProgress(uint64_t range_id, const SliceProgress& progress, IndexedBatch* batch) {
  std::string row(1, kProgressFormat);
  AppendFixed64(progress.index, &row);
  AppendFixed64(progress.cursor.phase, &row);
  AppendFixed64(progress.cursor.carried, &row);
  batch->Put(RangeRowKey(range_id, kSliceProgressRow), row + progress.cursor.key);
}

void DeleteSliceProgress(uint64_t range_id, IndexedBatch* batch) {
  batch->Delete(RangeRowKey(range_id, kSliceProgressRow));
}

}  // namespace rasputin::kv
