// See permissions_change.h.

#include "client/cli/commands/security/permissions_change.h"

#include <chrono>
#include <cstdint>
#include <map>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/admin.h"
#include "client/cli/context/exit_code.h"
#include "rasputin/type/v1/range.pb.h"

namespace rasputin::client {
namespace {

// A node waits so long for the stores if the request says `wait`; see auth.v1.Change.
constexpr std::chrono::seconds kLongConfirmationWait(10);

bool NeedsConfirmation(const Context& context, Confirmation confirmation) {
  return confirmation == Confirmation::kRequired || context.line.Has("wait");
}

// The result is empty for a caller who lacks `inspect`, or has just revoked his own credential.
std::map<uint64_t, std::string> ReadNodeAddresses(const ClientOptions& options) {
  const auto list = Admin(options).ListStores();
  std::map<uint64_t, std::string> addresses;
  if (!list.ok()) return addresses;
  for (const type::v1::StoreDescriptor& store : list->stores()) {
    addresses[store.store_id()] = store.client_address();
  }
  return addresses;
}

}  // namespace

ClientOptions OptionsOfChange(const Context& context, Confirmation confirmation) {
  ClientOptions options = context.options;
  if (NeedsConfirmation(context, confirmation) && !context.line.Has("timeout")) {
    options.deadline = 2 * kLongConfirmationWait;
  }
  return options;
}

bool WaitsLong(const Context& context, Confirmation confirmation) {
  return context.line.Has("wait") ||
         (confirmation == Confirmation::kRequired &&
          OptionsOfChange(context, confirmation).deadline > kLongConfirmationWait);
}

bool ReportUnconfirmed(const Context& context, const auth::v1::Change& change) {
  if (change.unconfirmed_store_ids().empty()) return false;
  const std::map<uint64_t, std::string> addresses = ReadNodeAddresses(context.options);
  std::vector<std::string> names;
  for (const uint64_t store : change.unconfirmed_store_ids()) {
    const auto found = addresses.find(store);
    names.push_back(found == addresses.end()
                        ? absl::StrCat(store)
                        : absl::StrCat(store, " (node ", Show(found->second, /*hex=*/false), ")"));
  }
  context.Note(absl::StrCat("the change is saved, but not confirmed by store",
                            names.size() == 1 ? " " : "s ", absl::StrJoin(names, ", "),
                            "; a store keeps the old rights until it reaches the others, so repair "
                            "or stop its node; see `rasputin store ls`"));
  return true;
}

int ReportChange(const Context& context, Confirmation confirmation, const auth::v1::Change& change,
                 const std::string& line, Json json) {
  const auto& stores = change.unconfirmed_store_ids();
  json["revision"] = change.revision();
  json["unconfirmed_store_ids"] = std::vector<uint64_t>(stores.begin(), stores.end());
  context.Write(json, line + "\n");
  const bool is_missing = ReportUnconfirmed(context, change);
  return is_missing && NeedsConfirmation(context, confirmation) ? kNo : kDone;
}

int TakeTokenBack(const Context& context, Auth* auth, const std::string& id) {
  auth::v1::DeleteTokenRequest request;
  request.set_id(id);
  context.Note(auth->DeleteToken(request).ok()
                   ? "the new token is lost, and was revoked"
                   : absl::StrCat("the new token is lost; run `rasputin token revoke ", id, "`"));
  return kRefused;
}

}  // namespace rasputin::client
