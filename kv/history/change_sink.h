// The interface through which a range reports the changes of users' rows while it applies them.
//
// RowWriter calls it before the batch is written to the engine.

#ifndef RASPUTIN_KV_HISTORY_CHANGE_SINK_H_
#define RASPUTIN_KV_HISTORY_CHANGE_SINK_H_

#include "absl/strings/string_view.h"
#include "kv/format/key.h"

namespace rasputin::kv {

class ChangeSink {
 public:
  // Reports a write or a deletion. For a deletion, only the version and the transaction are set.
  // The views end with the call. A resolve reports a version below the floor, so versions need not
  // rise.
  //
  // While the window is open, each pair of version and key comes at most once, exactly as the data
  // and history rows show it afterwards. While it is closed, every single write is reported.
  //
  // `before` is the key's former row. It is empty if there was none. While the window is closed, it
  // is empty too, or the head of a row that has expired.
  virtual void OnChange(absl::string_view user_key, const RowView& row, bool deleted,
                        absl::string_view before) = 0;

 protected:
  ~ChangeSink() = default;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_HISTORY_CHANGE_SINK_H_
