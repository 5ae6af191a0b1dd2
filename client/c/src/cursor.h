// Hands out the items of pages one by one. Every iterator of the C interface is such a cursor.
//
// It holds one page. Not thread-safe.

#ifndef RASPUTIN_CLIENT_C_SRC_CURSOR_H_
#define RASPUTIN_CLIENT_C_SRC_CURSOR_H_

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "client/c/src/call.h"
#include "client/c/src/views.h"
#include "client/reader.h"

namespace rasputin::client::c {

template <typename Page, typename Item>
class Cursor {
 public:
  // Replaces the page by the next one, or returns false at the end.
  using Fetch = std::function<absl::StatusOr<bool>(Page*)>;
  // Appends the views of a page's items.
  using Unpack = std::function<void(const Page&, Lists*, std::vector<Item>*)>;

  template <typename Options>
  Cursor(const rasputin_client* client, const Options* options) : call(client, options) {}

  void Start(Fetch fetch, Unpack unpack) {
    fetch_ = std::move(fetch);
    unpack_ = std::move(unpack);
  }
  void Start(std::shared_ptr<Reader<Page>> reader, Unpack unpack) {
    Start([reader = std::move(reader)](Page* page) { return reader->Next(page); },
          std::move(unpack));
  }

  // Fetches a page. The items of the one before must have been handed out.
  rasputin_error* Turn() {
    items_.clear();
    lists_ = {};
    next_ = 0;
    const absl::StatusOr<bool> found = fetch_(&page_);
    if (found.value_or(false)) {
      unpack_(page_, &lists_, &items_);
      return nullptr;
    }
    end_ = found.status();
    return call.End(*end_);
  }

  static rasputin_error* Next(Cursor* cursor, const Item** item) {
    Arguments arguments;
    arguments.NotNull(cursor, "the iterator");
    arguments.Out(item, "the place for the item");
    if (!arguments.status().ok()) return NewError(arguments.status());
    while (!cursor->end_.has_value()) {
      if (rasputin_error* error = cursor->call.Interruption()) return error;
      if (cursor->next_ < cursor->items_.size()) {
        *item = &cursor->items_[cursor->next_++];
        return nullptr;
      }
      if (rasputin_error* error = cursor->Turn()) return error;
    }
    return cursor->call.End(*cursor->end_);
  }

  const Page& page() const { return page_; }
  // Returns the item of the page that was handed out last, or null.
  const Item* last() const { return next_ == 0 ? nullptr : &items_[next_ - 1]; }

  // It comes first, because the reader must end before its cancellation.
  Call call;

 private:
  Fetch fetch_;
  Unpack unpack_;
  Page page_;
  Lists lists_;
  std::vector<Item> items_;
  size_t next_ = 0;
  std::optional<absl::Status> end_;
};

}  // namespace rasputin::client::c

#endif  // RASPUTIN_CLIENT_C_SRC_CURSOR_H_
