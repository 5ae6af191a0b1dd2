// Tests what the codec refuses, and which key files are the same key.

#include "client/cli/archive/codec.h"

#include <gtest/gtest.h>

#include <string>

#include "absl/strings/ascii.h"

namespace rasputin::client::backup {
namespace {

constexpr char kHexKey[] = "00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff";

TEST(Codec, RefusesEveryChangedByteEveryCutAndAnotherName) {
  const std::string content(5000, 'x');
  for (const Codec& codec : {Codec(), *Codec::WithKey(kHexKey)}) {
    const std::string file = codec.Encode("a", content);
    EXPECT_LT(file.size(), 100U);
    EXPECT_EQ(codec.Decode("a", file), content);
    EXPECT_EQ(codec.Decode("a", codec.Encode("a", "")), "");
    EXPECT_FALSE(codec.Decode("b", file));
    for (size_t i = 0; i < file.size(); ++i) {
      std::string changed = file;
      changed[i] ^= 1;
      EXPECT_FALSE(codec.Decode("a", changed)) << i;
      EXPECT_FALSE(codec.Decode("a", file.substr(0, i))) << i;
    }
  }
}

TEST(Codec, EncryptsEachFileDifferentlyAndOnlyForItsKey) {
  const Codec codec = *Codec::WithKey(kHexKey);
  EXPECT_NE(codec.Encode("a", "content").substr(32), codec.Encode("a", "content").substr(32));
  EXPECT_FALSE(Codec::WithKey(std::string(32, 'k'))->Decode("a", codec.Encode("a", "content")));
  EXPECT_FALSE(codec.Decode("a", Codec().Encode("a", RandomBytes(100))));
}

TEST(Codec, TakesAKeyHoweverAnEditorHasSavedIt) {
  const std::string key = kHexKey;
  std::string utf16 = "\xff\xfe";
  for (const char c : key + "\r\n") utf16 += {c, '\0'};
  for (const std::string& file :
       {key + "\n", "\xef\xbb\xbf" + key + "\r\n", utf16, absl::AsciiStrToUpper(key)}) {
    EXPECT_EQ(Codec::WithKey(file)->Fingerprint(), Codec::WithKey(key)->Fingerprint());
  }
  const std::string binary(31, '\x80');
  EXPECT_NE(Codec::WithKey(binary + "\n")->Fingerprint(),
            Codec::WithKey(binary + " ")->Fingerprint());
  EXPECT_FALSE(Codec::WithKey("password" + std::string(40, ' ')).ok());
}

}  // namespace

}  // namespace rasputin::client::backup
