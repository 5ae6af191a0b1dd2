// See value_lookup.h.

#include "client/cli/commands/cluster/value_lookup.h"

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "client/admin.h"
#include "client/auth.h"
#include "client/cli/commands/collections/collection_flags.h"
#include "client/client.h"

namespace rasputin::client {
namespace {

template <typename Answer>
Answer AnswerOrEmpty(const absl::StatusOr<Answer>& answer) {
  return answer.value_or(Answer());
}

// A page may be empty although more follow.
std::vector<std::string> FirstLeaseIds(const ClientOptions& options) {
  constexpr size_t kEnough = 1000;
  std::vector<std::string> ids;
  Client client(options);
  lease::v1::ListRequest request;
  do {
    const auto page = AnswerOrEmpty(client.ListLeases(request));
    for (const auto& one : page.leases()) ids.push_back(absl::StrCat(one.lease_id()));
    request.set_after(page.next_after());
  } while (request.after() != 0 && ids.size() < kEnough);
  return ids;
}

}  // namespace

std::vector<std::string> LookUpValues(const ClientOptions& options, const ValueRow& row) {
  std::vector<std::string> values;
  switch (row.source) {
    case ValueSource::kWords:
      break;
    case ValueSource::kCollections: {
      const auto answer = AnswerOrEmpty(Admin(options).ListCollections());
      for (const auto& one : answer.collections()) {
        if (row.words.empty() || row.words == CollectionTypeName(one.type()))
          values.push_back(one.name());
      }
      break;
    }
    case ValueSource::kStores: {
      const auto answer = AnswerOrEmpty(Admin(options).ListStores());
      for (const auto& one : answer.stores()) values.push_back(absl::StrCat(one.store_id()));
      break;
    }
    case ValueSource::kRanges:
      for (const auto& one : AnswerOrEmpty(Admin(options).ListRanges("")))
        values.push_back(absl::StrCat(one.range().range_id()));
      break;
    case ValueSource::kUsers:
      for (const auto& one : AnswerOrEmpty(Auth(options).ListUsers())) values.push_back(one.name());
      break;
    case ValueSource::kRoles:
      for (const auto& one : AnswerOrEmpty(Auth(options).ListRoles())) values.push_back(one.name());
      break;
    case ValueSource::kTokens:
      for (const auto& one : AnswerOrEmpty(Auth(options).ListTokens())) values.push_back(one.id());
      break;
    case ValueSource::kLeases:
      return FirstLeaseIds(options);
  }
  return values;
}

}  // namespace rasputin::client
