// Lists the spans of keys whose former values somebody may still need [C-4].
//
// Each iterator is such a *view*, and so are the engine's views and each arriving snapshot. Views
// are numbered in the order in which they were opened. The class is thread-safe.

#ifndef RASPUTIN_KV_BLOB_OPEN_VIEWS_H_
#define RASPUTIN_KV_BLOB_OPEN_VIEWS_H_

#include <algorithm>
#include <cstdint>
#include <map>
#include <mutex>
#include <utility>

#include "absl/strings/string_view.h"
#include "kv/engine/engine.h"

namespace rasputin::kv {

class OpenViews {
 public:
  // It must be made before the rows are read.
  class View {
   public:
    View(OpenViews* views, KeySpan span) : views_(views) {
      const std::lock_guard<std::mutex> lock(views_->mutex_);
      number_ = ++views_->last_;
      views_->spans_.emplace(number_, std::move(span));
    }
    ~View() {
      const std::lock_guard<std::mutex> lock(views_->mutex_);
      views_->spans_.erase(number_);
    }
    View(const View&) = delete;
    View& operator=(const View&) = delete;

   private:
    OpenViews* const views_;
    uint64_t number_ = 0;
  };

  // Returns the number of the newest view so far.
  uint64_t last() const {
    const std::lock_guard<std::mutex> lock(mutex_);
    return last_;
  }

  // Returns whether the key lies in an open view whose number is at most `last`.
  bool Covers(absl::string_view key, uint64_t last) const {
    const std::lock_guard<std::mutex> lock(mutex_);
    return std::any_of(spans_.begin(), spans_.upper_bound(last), [key](const auto& view) {
      return view.second.begin <= key && key < view.second.end;
    });
  }

 private:
  mutable std::mutex mutex_;
  uint64_t last_ = 0;
  std::map<uint64_t, KeySpan> spans_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_BLOB_OPEN_VIEWS_H_
