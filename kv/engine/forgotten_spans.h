// The spans of keys that the row cache has been told to forget, so that it need not visit its rows.
//
// Each call of With begins an *epoch*. A cached row notes the epoch in which it was last known to
// be right, and is checked against the later ones when it is used. A list that grows too long drops
// its older epochs, and then covers all rows that were not used since. Objects never change.

#ifndef RASPUTIN_KV_ENGINE_FORGOTTEN_SPANS_H_
#define RASPUTIN_KV_ENGINE_FORGOTTEN_SPANS_H_

#include <cstdint>
#include <memory>
#include <string>

#include "absl/strings/string_view.h"
#include "kv/engine/deleted_spans.h"

namespace rasputin::kv {

class ForgottenSpans {
 public:
  ForgottenSpans() = default;
  ForgottenSpans(const ForgottenSpans&) = delete;
  ForgottenSpans& operator=(const ForgottenSpans&) = delete;

  // Returns the list of the next epoch, whose spans take at most `bytes_max`.
  std::shared_ptr<const ForgottenSpans> With(const DeletedSpans& added, uint64_t bytes_max) const;

  uint32_t epoch() const { return epoch_; }
  // Returns whether the key may have been forgotten after the epoch `known_in`.
  bool Covers(absl::string_view key, uint32_t known_in) const;

 private:
  uint32_t epoch_ = 0;
  uint32_t dropped_ = 0;  // The spans of the epochs up to this one are not listed.
  std::string keys_;      // It owns the bytes of `spans_`.
  DeletedSpans spans_;    // Their sequences are epochs.
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_FORGOTTEN_SPANS_H_
