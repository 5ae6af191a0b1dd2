// See sliced_lease_ends.h.

#include "kv/etcd/sliced_lease_ends.h"

#include "absl/strings/string_view.h"
#include "kv/etcd/keyspace_rows.h"
#include "kv/etcd/transaction_rules.h"

namespace rasputin::kv {
namespace {

// Deletes the lease's keys from the attachment `resume` on. Returns where to go on, or "" if the
// lease has ended.
std::string EndSliceOfLease(uint64_t id, const std::string& resume, SliceAllowance* allowance,
                            KeyspaceWriter* writer) {
  KeyspaceRows& rows = writer->rows();
  const KeySpan span = rows.AttachedSpan(id, "");
  std::vector<std::string> attachments;
  std::string next;
  const auto take = [&](absl::string_view attachment, absl::string_view) {
    if (allowance->IsSpent()) {
      next = std::string(attachment);
      return false;
    }
    const absl::string_view key = attachment.substr(span.begin.size());
    KeyspaceKeyRow old = rows.Current(key, writer->state().revision);
    old.lease = 0;  // So the writer leaves the attachment.
    writer->Delete(key, old);
    allowance->Spend(SliceAllowance::kRowsOfChange, 2 * key.size());
    if (resume.empty()) attachments.emplace_back(attachment);
    return true;
  };
  rows.ForEachWhile({resume.empty() ? span.begin : resume, span.end}, take);
  allowance->Spend(kRowsOfSeek);
  if (!next.empty()) return next;
  // The deletion of a span slows the engine's reads, so it is kept for large leases.
  if (!resume.empty()) writer->EraseAll(span);
  for (std::string& attachment : attachments) writer->Erase(std::move(attachment));
  writer->EndRevision();
  writer->EraseLease(id);
  return "";
}

}  // namespace

std::optional<storage::v1::KeyspaceResult> SlicedLeaseEnds::Advance(SliceAllowance* allowance,
                                                                    KeyspaceWriter* writer) {
  size_t next = next_;
  std::string resume = resume_;
  while (next < ids_.size() && writer->rows().ok() && !allowance->IsSpent()) {
    resume = EndSliceOfLease(ids_[next], resume, allowance, writer);
    if (resume.empty()) ++next;
  }
  if (!writer->rows().ok()) return std::nullopt;
  next_ = next;
  resume_ = std::move(resume);
  if (next_ < ids_.size()) return std::nullopt;
  return storage::v1::KeyspaceResult();
}

}  // namespace rasputin::kv
