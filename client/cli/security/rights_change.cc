// See rights_change.h.

#include "client/cli/security/rights_change.h"

#include <cstdint>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/cli/context/exit_code.h"

namespace rasputin::client {

int ReportChange(const Context& context, const auth::v1::Change& change, const std::string& line,
                 Json json) {
  const auto& stores = change.unconfirmed_store_ids();
  json["revision"] = change.revision();
  json["unconfirmed_store_ids"] = std::vector<uint64_t>(stores.begin(), stores.end());
  context.Write(json, line + "\n");
  if (stores.empty()) return kDone;
  context.Note(
      absl::StrCat("the change is saved, but not confirmed by store",
                   stores.size() == 1 ? " " : "s ", absl::StrJoin(stores, ", "),
                   "; a store enforces it once it reaches the others; see `rasputin store ls`"));
  return context.line.Has("wait") ? kNo : kDone;
}

}  // namespace rasputin::client
