// Checks bcrypt against a hash of the library that etcd uses.

#include "server/loop/passwords/bcrypt_hasher.h"

#include <gtest/gtest.h>

#include <string>

namespace rasputin::server {
namespace {

// Go's library gives this for the password "allmine".
constexpr char kHashOfGo[] = "$2a$10$XajjQvNhvvRt5GSeFk1xFeyqRrsxkhBkUiQeg0dt.wU1qD4aFDcga";

TEST(BcryptHasher, ChecksTheHashesOfEtcd) {
  EXPECT_TRUE(BcryptHasher().Matches("allmine", kHashOfGo));
  EXPECT_FALSE(BcryptHasher().Matches("allmin", kHashOfGo));
  EXPECT_FALSE(BcryptHasher().Matches(std::string("allmine\0more", 12), kHashOfGo));
}

TEST(BcryptHasher, MakesSaltedHashesInTheFormOfEtcd) {
  const std::string password(kPasswordBytesMax, 'p');
  const std::string hash = BcryptHasher().Hash(password);
  EXPECT_EQ(hash.substr(0, 7), "$2a$10$");
  EXPECT_NE(hash, BcryptHasher().Hash(password));
  EXPECT_TRUE(BcryptHasher().Matches(password + std::string(1000, 'x'), hash));
}

TEST(BcryptHasher, MatchesNothingToOtherOrEndlessHashes) {
  const std::string endless = std::string(kHashOfGo).replace(4, 2, "31");
  // The second is the hash of the empty password by DES.
  for (const std::string& hash :
       {std::string(), std::string("abmF1QH4PEr.E"), endless, std::string(60, '$')}) {
    EXPECT_FALSE(BcryptHasher().Matches("", hash)) << hash;
  }
}

}  // namespace
}  // namespace rasputin::server
