// Builds permissions for tests.
//
// Each user has one role of the same name, and one token. Nothing here is thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ACCESS_TESTING_TEST_BOOK_H_
#define RASPUTIN_SERVER_FRONT_ACCESS_TESTING_TEST_BOOK_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "api/identity/identity.h"
#include "api/identity/token.h"
#include "rasputin/storage/v1/access.pb.h"
#include "rasputin/type/v1/rights.pb.h"
#include "server/front/access/permissions.h"
#include "server/front/access/principal.h"
#include "server/front/ports/ports.h"

namespace rasputin::server {

inline constexpr type::v1::Action kRead = type::v1::ACTION_READ;
inline constexpr type::v1::Action kWrite = type::v1::ACTION_WRITE;
// All credentials expire at this time.
inline constexpr int64_t kExpiry = 100'000'000'000;

inline type::v1::Grant Allow(type::v1::Action action, const std::string& collection = "",
                             const std::string& start = "", const std::string& end = "") {
  type::v1::Grant grant;
  grant.set_action(action);
  grant.set_collection(collection);
  grant.set_start(start);
  grant.set_end(end);
  return grant;
}

inline api::NewToken TokenOf(const std::string& user) {
  const std::string hash = api::HashSecret(user);
  return api::MakeToken((hash + hash).substr(0, api::kTokenRandomBytes));
}

inline api::Identity CertificateOf(const std::string& user) {
  api::Identity identity;
  identity.user = user;
  identity.key_id = user + std::string(64 - user.size(), '0');
  identity.expires_at_seconds = kExpiry;
  return identity;
}

inline storage::v1::AccessBook BookOf(const std::vector<type::v1::Grant>& grants,
                                      const std::string& name = "web") {
  storage::v1::AccessBook book;
  type::v1::Role* role = book.add_roles();
  role->set_name(name);
  for (const type::v1::Grant& grant : grants) *role->add_grants() = grant;
  storage::v1::UserRecord* user = book.add_users();
  user->mutable_user()->set_name(name);
  user->mutable_user()->add_roles(name);
  user->set_client_id_mask(0xff00);
  storage::v1::TokenRecord* token = book.add_tokens();
  token->mutable_token()->set_id(TokenOf(name).id);
  token->mutable_token()->set_user(name);
  token->mutable_token()->set_expires_at_seconds(kExpiry);
  token->set_secret_hash(TokenOf(name).secret_hash);
  return book;
}

// Returns the first user of the book.
inline std::unique_ptr<Principal> PrincipalOf(const storage::v1::AccessBook& book) {
  const Permissions permissions(book);
  Caller named;
  named.user = book.users(0).user().name();
  return std::make_unique<Principal>(Principal::Proof::kToken, named, &permissions);
}

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ACCESS_TESTING_TEST_BOOK_H_
