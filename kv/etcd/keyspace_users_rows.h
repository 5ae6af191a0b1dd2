// Reads the rows of a keyspace's own users and roles [E-30].
//
// Errors stay in the rows of the keyspace. The class is deterministic and not thread-safe.

#ifndef RASPUTIN_KV_ETCD_KEYSPACE_USERS_ROWS_H_
#define RASPUTIN_KV_ETCD_KEYSPACE_USERS_ROWS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/strings/string_view.h"
#include "kv/etcd/keyspace_rows.h"
#include "rasputin/storage/v1/keyspace.pb.h"

namespace rasputin::kv {

// etcd gives this name both to a user and to a role.
inline constexpr char kKeyspaceRoot[] = "root";

// The values begin the names of the items.
enum class AccountKind : char { kUser = 'u', kRole = 'r' };

using KeyspaceIntervals = google::protobuf::RepeatedPtrField<storage::v1::KeyspaceInterval>;

// Sorts the intervals, joins those that touch, and drops the empty ones.
void JoinKeyspaceIntervals(KeyspaceIntervals* intervals);
// Returns the one of the joined intervals that holds the key, or null.
const storage::v1::KeyspaceInterval* FindKeyspaceInterval(const KeyspaceIntervals& joined,
                                                          const std::string& key);

class KeyspaceUserRows {
 public:
  using Account = storage::v1::KeyspaceAccount;

  explicit KeyspaceUserRows(KeyspaceRows* rows) : rows_(rows) {}

  // These return engine keys.
  std::string AccountKey(AccountKind kind, absl::string_view name) const;
  std::string SettingsKey() const;
  std::string TokenKey(uint64_t id) const;
  KeySpan TokenSpan() const;

  storage::v1::KeyspaceUserSettings Settings();
  std::optional<Account> Find(AccountKind kind, absl::string_view name);
  // Visits the accounts from the name `start` on, until `visit` returns false.
  void ForEach(AccountKind kind, absl::string_view start,
               absl::FunctionRef<bool(const std::string& name, Account account)> visit);
  // Leaves out the secret and the token. Also gives the newest change of the user or its roles.
  storage::v1::KeyspaceRights PermissionsOf(absl::string_view user, uint64_t* changed = nullptr);
  // Returns the version of the command that wrote a row.
  uint64_t VersionOf(absl::string_view row);

  template <typename Message>
  Message Decode(absl::string_view bytes) {
    Message message;
    if (!message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
      rows_->Fail(DamagedKeyspaceRow());
    }
    return message;
  }

 private:
  KeyspaceRows* const rows_;
};

// Fills the answer, or sets its refusal. Returns false if the read is malformed.
bool ReadKeyspaceUsers(const storage::v1::KeyspaceUsersRead& read, const KeyspaceStateRow& state,
                       KeyspaceRows* rows, storage::v1::KeyspaceAnswer* answer);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ETCD_KEYSPACE_USERS_ROWS_H_
