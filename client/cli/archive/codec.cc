// See codec.h.

#include "client/cli/archive/codec.h"

#include <glog/logging.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>
#include <zstd.h>

#include <algorithm>
#include <array>
#include <fstream>
#include <memory>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "api/wire/big_endian.h"
#include "client/cli/archive/record.h"
#include "client/cli/archive/resavings.h"
#include "client/cli/storage/file_error.h"

namespace rasputin::client::backup {
namespace {

constexpr size_t kSecretBytesMin = 32;
constexpr size_t kKeyFileBytesMax = 64 << 10;
constexpr size_t kSaltBytes = 32;
constexpr size_t kTagBytes = 16;
constexpr size_t kChecksumBytes = 4;
// Higher levels save little more, and would make the compression slower than the cluster.
constexpr int kCompressionLevel = 1;

const uint8_t* UnsignedBytes(absl::string_view text) {
  return reinterpret_cast<const uint8_t*>(text.data());
}

std::string Derive(absl::string_view key, absl::string_view purpose) {
  std::string derived(32, '\0');
  CHECK(HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), UnsignedBytes(purpose),
             purpose.size(), reinterpret_cast<uint8_t*>(derived.data()), nullptr) != nullptr);
  return derived;
}

// A key in text stays the same however an editor saves it. Any other file counts byte for byte.
std::string SecretOf(absl::string_view file) {
  absl::string_view rest = file;
  for (const char* byte_order_mark : {"\xef\xbb\xbf", "\xff\xfe", "\xfe\xff"})
    absl::ConsumePrefix(&rest, byte_order_mark);
  std::string text(rest);
  std::erase_if(text, [](char c) { return c == '\0' || absl::ascii_isspace(c); });
  if (std::all_of(text.begin(), text.end(), absl::ascii_isxdigit))
    return absl::AsciiStrToLower(text);
  return std::all_of(text.begin(), text.end(), absl::ascii_isgraph) ? text : std::string(file);
}

// Works in place on a salt, the content and a tag. The salt gives each file a key of its own, so
// the nonce can be constant.
bool Crypt(bool encrypts, const std::string& key, absl::string_view context, std::string* file) {
  const std::string file_key = Derive(key, file->substr(0, kSaltBytes));
  const std::array<uint8_t, 12> nonce = {};
  uint8_t* const content = reinterpret_cast<uint8_t*>(file->data()) + kSaltBytes;
  const int bytes = static_cast<int>(file->size() - kSaltBytes - kTagBytes);
  uint8_t* const tag = content + bytes;
  const std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> owner(EVP_CIPHER_CTX_new(),
                                                                              EVP_CIPHER_CTX_free);
  EVP_CIPHER_CTX* const cipher = owner.get();
  int done = 0;
  CHECK_EQ(EVP_CipherInit_ex(cipher, EVP_aes_256_gcm(), nullptr, UnsignedBytes(file_key),
                             nonce.data(), encrypts ? 1 : 0),
           1);
  CHECK_EQ(EVP_CipherUpdate(cipher, nullptr, &done, UnsignedBytes(context),
                            static_cast<int>(context.size())),
           1);
  CHECK_EQ(EVP_CipherUpdate(cipher, content, &done, content, bytes), 1);
  if (!encrypts && EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_SET_TAG, kTagBytes, tag) != 1)
    return false;
  if (EVP_CipherFinal_ex(cipher, tag, &done) != 1) return false;
  return !encrypts || EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_GET_TAG, kTagBytes, tag) == 1;
}

std::string ChecksumOfFrame(absl::string_view context, absl::string_view frame) {
  return api::BigEndian(Checksum(Checksum(0, context), frame), kChecksumBytes);
}

}  // namespace

absl::StatusOr<Codec> Codec::WithKey(absl::string_view file) {
  const std::string secret = SecretOf(file);
  if (secret.size() < kSecretBytesMin || file.size() > kKeyFileBytesMax) {
    return absl::InvalidArgumentError(
        "a key file must hold 32 to 65,536 random bytes; make one with `openssl rand -hex 32`");
  }
  Codec codec;
  codec.key_ = Derive("rasputin-backup", secret);
  codec.key_file_ = std::string(file);
  return codec;
}

absl::StatusOr<Codec> Codec::WithKeyFile(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  std::string content(kKeyFileBytesMax + 1, '\0');
  if (file.is_open()) file.read(content.data(), static_cast<std::streamsize>(content.size()));
  if (!file.is_open() || file.bad()) return storage::FileError("read the key file", path);
  content.resize(static_cast<size_t>(file.gcount()));
  return WithKey(content);
}

std::string Codec::Fingerprint() const {
  return encrypts() ? absl::BytesToHexString(Derive(key_, "fingerprint").substr(0, 8)) : "none";
}

absl::Status Codec::Adopt(const std::string& fingerprint) {
  if (fingerprint == Fingerprint()) return absl::OkStatus();
  if (!encrypts()) {
    return absl::FailedPreconditionError("the backup is encrypted; name its key with --key-file");
  }
  // Otherwise anybody could put a plain backup in the place of an encrypted one.
  if (fingerprint == Codec().Fingerprint()) {
    return absl::FailedPreconditionError(
        "the backup is not encrypted; leave out --key-file if you expected that, or name another "
        "place");
  }
  for (const std::string& file : ListResavings(key_file_)) {
    const absl::StatusOr<Codec> other = WithKey(file);
    if (!other.ok() || other->Fingerprint() != fingerprint) continue;
    key_ = other->key_;
    return absl::OkStatus();
  }
  const bool is_ascii = std::all_of(key_file_.begin(), key_file_.end(), absl::ascii_isascii);
  return absl::FailedPreconditionError(
      absl::StrCat("the key is wrong: the backup needs the key with the fingerprint ",
                   absl::CEscape(fingerprint), ", and this one has ", Fingerprint(),
                   is_ascii ? "" : "; an editor may have changed its bytes that are not ASCII",
                   "; name another --key-file"));
}

std::string Codec::Encode(absl::string_view context, absl::string_view content) const {
  CHECK_LE(content.size(), kContentBytesMax);
  std::string file = encrypts() ? RandomBytes(kSaltBytes) : "";
  const size_t start = file.size();
  const size_t room = ZSTD_compressBound(content.size());
  file.resize(start + room + kTagBytes);
  const size_t bytes =
      ZSTD_compress(&file[start], room, content.data(), content.size(), kCompressionLevel);
  CHECK(!ZSTD_isError(bytes)) << ZSTD_getErrorName(bytes);
  file.resize(start + bytes);
  if (encrypts()) {
    file.append(kTagBytes, '\0');
    CHECK(Crypt(/*encrypts=*/true, key_, context, &file));
  } else {
    file += ChecksumOfFrame(context, file);
  }
  return file;
}

std::optional<std::string> Codec::Decode(absl::string_view context, std::string bytes) const {
  const size_t start = encrypts() ? kSaltBytes : 0;
  const size_t overhead = start + (encrypts() ? kTagBytes : kChecksumBytes);
  if (bytes.size() <= overhead) return std::nullopt;
  const absl::string_view frame(&bytes[start], bytes.size() - overhead);
  const bool sound = encrypts() ? Crypt(/*encrypts=*/false, key_, context, &bytes)
                                : bytes.ends_with(ChecksumOfFrame(context, frame));
  if (!sound) return std::nullopt;
  const uint64_t size = ZSTD_getFrameContentSize(frame.data(), frame.size());
  if (size > kContentBytesMax) return std::nullopt;
  std::string content(size, '\0');
  if (ZSTD_decompress(content.data(), size, frame.data(), frame.size()) != size)
    return std::nullopt;
  return content;
}

std::string MakePatch(absl::string_view before, absl::string_view after) {
  const std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> zstd(ZSTD_createCCtx(), ZSTD_freeCCtx);
  ZSTD_CCtx_setParameter(zstd.get(), ZSTD_c_checksumFlag, 1);
  ZSTD_CCtx_setParameter(zstd.get(), ZSTD_c_enableLongDistanceMatching, 1);
  ZSTD_CCtx_refPrefix(zstd.get(), before.data(), before.size());
  std::string patch(ZSTD_compressBound(after.size()), '\0');
  const size_t bytes =
      ZSTD_compress2(zstd.get(), patch.data(), patch.size(), after.data(), after.size());
  CHECK(!ZSTD_isError(bytes)) << ZSTD_getErrorName(bytes);
  patch.resize(bytes);
  return patch;
}

std::optional<std::string> ApplyPatch(absl::string_view before, absl::string_view patch) {
  const uint64_t size = ZSTD_getFrameContentSize(patch.data(), patch.size());
  if (size > kContentBytesMax) return std::nullopt;
  const std::unique_ptr<ZSTD_DCtx, decltype(&ZSTD_freeDCtx)> zstd(ZSTD_createDCtx(), ZSTD_freeDCtx);
  ZSTD_DCtx_refPrefix(zstd.get(), before.data(), before.size());
  std::string after(size, '\0');
  if (ZSTD_decompressDCtx(zstd.get(), after.data(), size, patch.data(), patch.size()) != size)
    return std::nullopt;
  return after;
}

std::string RandomBytes(size_t count) {
  std::string bytes(count, '\0');
  CHECK_EQ(RAND_bytes(reinterpret_cast<uint8_t*>(bytes.data()), static_cast<int>(count)), 1);
  return bytes;
}

}  // namespace rasputin::client::backup
