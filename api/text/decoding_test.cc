// Texts in the encodings that a mark or a name tells, and bytes that are none.

#include "api/text/decoding.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

namespace rasputin::api {
namespace {

using std::string_literals::operator""s;
using testing::HasSubstr;

std::string TextOrError(const std::string& bytes) {
  const absl::StatusOr<std::string> text = DecodeText(bytes);
  return text.ok() ? *text : std::string(text.status().message());
}

std::string DecodedByteByByte(const std::string& bytes, const std::string& encoding) {
  std::string rest;
  absl::StatusOr<TextDecoder> decoder = TextDecoder::Open(&rest, encoding);
  if (!decoder.ok()) return std::string(decoder.status().message());
  std::string text;
  for (const char byte : bytes) decoder->Decode(&(rest += byte), /*last=*/false, &text);
  decoder->Decode(&rest, /*last=*/true, &text);
  return text;
}

TEST(DecodeText, ReadsTheEncodingThatTheMarkNames) {
  for (const std::string& bytes :
       {"\u00FC\U0001F468"s, "\uFEFF\u00FC\U0001F468"s, "\xFF\xFE\xFC\0\x3D\xD8\x68\xDC"s,
        "\xFE\xFF\0\xFC\xD8\x3D\xDC\x68"s, "\xFF\xFE\0\0\xFC\0\0\0\x68\xF4\1\0"s,
        "\0\0\xFE\xFF\0\0\0\xFC\0\1\xF4\x68"s}) {
    EXPECT_EQ(TextOrError(bytes), "\u00FC\U0001F468");
  }
}

TEST(DecodeText, ChangesOnlyLineEndsAndMarksOfATextWithoutAMark) {
  EXPECT_EQ(TextOrError("x\r\n\uFEFFy\r\rK\xF6ln\n"), "x\ny\n\nK\xF6ln\n");
  EXPECT_EQ(TextOrError(""), "");
}

TEST(DecodeText, NamesWhatItCannotRead) {
  EXPECT_THAT(TextOrError("x\0y\0"s), HasSubstr("UTF-16 without a byte order mark"));
  EXPECT_THAT(TextOrError("\xFF\xFEx\0y"s), HasSubstr("does not fit the encoding"));
}

TEST(TextDecoder, GoesOnBehindACharacterThatIsNone) {
  EXPECT_EQ(DecodedByteByByte("x\x81y", "windows-1252"), "x\xFFy");
  EXPECT_EQ(DecodedByteByByte("x\0\0\xDCy\0"s, "UTF-16LE"), "x\xFFy");
  EXPECT_EQ(DecodedByteByByte("\0\0\0x\1\0\0\0\0\0\0y"s, "UTF-32BE"), "x\xFFy");
  EXPECT_THAT(DecodedByteByByte("x", "klingon"), HasSubstr("iconv --list"));
}

}  // namespace
}  // namespace rasputin::api
