// See forgotten_spans.h.

#include "kv/engine/forgotten_spans.h"

#include <glog/logging.h>

namespace rasputin::kv {

std::shared_ptr<const ForgottenSpans> ForgottenSpans::With(const DeletedSpans& added,
                                                           uint64_t bytes_max) const {
  auto next = std::make_shared<ForgottenSpans>();
  next->epoch_ = epoch_ + 1;
  CHECK_GT(next->epoch_, epoch_);
  DeletedSpans all = spans_;
  for (const DeletedSpans::Span& span : added.spans())
    all.Add({span.begin, span.end, next->epoch_});
  const auto bytes_after = [&all](uint32_t epoch) {
    uint64_t bytes = 0;
    for (const DeletedSpans::Span& span : all.spans()) {
      if (span.sequence > epoch) bytes += sizeof(span) + span.begin.size() + span.end.size();
    }
    return bytes;
  };
  next->dropped_ = dropped_;
  while (bytes_after(next->dropped_) > bytes_max) {
    next->dropped_ += (next->epoch_ - next->dropped_ + 1) / 2;
  }
  next->keys_.reserve(bytes_after(next->dropped_));  // The bytes must not move afterwards.
  const auto keep = [keys = &next->keys_](absl::string_view key) {
    keys->append(key.data(), key.size());
    return absl::string_view(*keys).substr(keys->size() - key.size());
  };
  for (const DeletedSpans::Span& span : all.spans()) {
    if (span.sequence <= next->dropped_) continue;
    next->spans_.Add({keep(span.begin), keep(span.end), span.sequence});
  }
  return next;
}

bool ForgottenSpans::Covers(absl::string_view key, uint32_t known_in) const {
  if (known_in == epoch_) return false;
  if (known_in < dropped_) return true;
  const DeletedSpans::Span* const span = spans_.Find(key);
  return span != nullptr && span->sequence > known_in;
}

}  // namespace rasputin::kv
