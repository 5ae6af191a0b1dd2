// See key.h.

#include "kv/format/key.h"

#include <endian.h>
#include <glog/logging.h>

#include <algorithm>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"

namespace rasputin::kv {
namespace {

constexpr char kRowFormat = 1;
constexpr uint8_t kExpiresFlag = 0x01;
constexpr uint8_t kLeaseFlag = 0x02;
constexpr uint8_t kFilledFlag = 0x04;
constexpr uint8_t kSharedFlag = 0x08;
constexpr uint8_t kTransactionFlag = 0x10;
constexpr uint8_t kDataFlags =
    kExpiresFlag | kLeaseFlag | kFilledFlag | kSharedFlag | kTransactionFlag;
constexpr uint8_t kDeletedByFlag = 0x40;
constexpr uint8_t kDeletedFlag = 0x80;

size_t HeaderBytes(uint8_t flags) {
  const auto size_of = [flags](uint8_t flag) -> size_t { return (flags & flag) != 0 ? 8 : 0; };
  return kRowHeaderBytes + size_of(kExpiresFlag) + size_of(kLeaseFlag) + size_of(kTransactionFlag) +
         size_of(kDeletedByFlag);
}

absl::Status CutShort(size_t bytes, size_t bytes_min) {
  return absl::DataLossError(absl::StrCat("a row has ", bytes, " bytes, fewer than ", bytes_min,
                                          ": the engine's data is damaged"));
}

absl::Status DecodeWithFlags(absl::string_view row, uint8_t allowed, RowView* view) {
  if (row.size() < kRowHeaderBytes) return CutShort(row.size(), kRowHeaderBytes);
  const auto flags = static_cast<uint8_t>(row[1]);
  if (row[0] != kRowFormat || (flags & ~allowed) != 0) {
    return absl::DataLossError(absl::StrCat(
        "a row has format ", static_cast<uint8_t>(row[0]), " and flags ", flags,
        "; this program knows format 1 with the flags in ", allowed, ": is it older?"));
  }
  const size_t header_bytes = HeaderBytes(flags);
  if (row.size() < header_bytes) return CutShort(row.size(), header_bytes);
  view->version = ReadFixed64(row.substr(2));
  size_t next = kRowHeaderBytes;
  const auto take = [&](uint8_t flag) -> uint64_t {
    return (flags & flag) != 0 ? ReadFixed64(row.substr(std::exchange(next, next + 8))) : 0;
  };
  view->expires = take(kExpiresFlag);
  view->lease_id = take(kLeaseFlag);
  view->transaction = take(kTransactionFlag);
  view->deleted_by = take(kDeletedByFlag);
  view->is_filled = (flags & kFilledFlag) != 0;
  view->is_shared = (flags & kSharedFlag) != 0;
  view->payload = row.substr(header_bytes);
  return absl::OkStatus();
}

}  // namespace

void AppendFixed64(uint64_t value, std::string* out) {
  const uint64_t big_endian = htobe64(value);
  out->append(reinterpret_cast<const char*>(&big_endian), sizeof(big_endian));
}

uint64_t ReadFixed64(absl::string_view bytes) {
  CHECK_GE(bytes.size(), 8u);
  uint64_t value = 0;
  std::memcpy(&value, bytes.data(), sizeof(value));
  return be64toh(value);
}

std::string DataKey(uint64_t collection_id, absl::string_view user_key) {
  std::string key;
  key.reserve(9 + user_key.size());
  key.push_back(kDataSpace);
  AppendFixed64(collection_id, &key);
  key.append(user_key.data(), user_key.size());
  return key;
}

std::string DataEnd(uint64_t collection_id) {
  if (collection_id == ~uint64_t{0}) return std::string(1, kDataSpace + 1);
  return DataKey(collection_id + 1, "");
}

absl::string_view UserKeyOf(absl::string_view data_key) { return data_key.substr(9); }

std::string FullKey(uint64_t collection_id, absl::string_view user_key) {
  std::string key;
  key.reserve(8 + user_key.size());
  AppendFixed64(collection_id, &key);
  key.append(user_key.data(), user_key.size());
  return key;
}

std::string DataKeyOfFull(absl::string_view full_key) {
  return absl::StrCat(absl::string_view(&kDataSpace, 1), full_key);
}

void AppendEscaped(absl::string_view user_key, std::string* out) {
  for (char c : user_key) {
    out->push_back(c);
    if (c == '\0') out->push_back('\xff');
  }
  out->append("\x00\x01", 2);
}

bool ConsumeEscaped(absl::string_view* in, std::string* user_key) {
  user_key->clear();
  for (size_t i = 0; i < in->size(); ++i) {
    if ((*in)[i] != '\0') {
      user_key->push_back((*in)[i]);
      continue;
    }
    if (++i == in->size()) return false;
    if ((*in)[i] == '\x01') {
      in->remove_prefix(i + 1);
      return true;
    }
    if ((*in)[i] != '\xff') return false;
    user_key->push_back('\0');
  }
  return false;
}

std::string RangeRowKey(uint64_t range_id, uint8_t kind) {
  std::string key(1, kRangeSpace);
  AppendFixed64(range_id, &key);
  key.push_back(static_cast<char>(kind));
  return key;
}

std::string RangeRowsEnd(uint64_t range_id) { return RangeRowKey(range_id, 0xff); }

std::string HistoryKey(uint64_t collection_id, absl::string_view user_key, uint64_t until) {
  std::string key;
  key.reserve(9 + user_key.size() + 2 + 8);
  key.push_back(kHistorySpace);
  AppendFixed64(collection_id, &key);
  AppendEscaped(user_key, &key);
  AppendFixed64(until, &key);
  return key;
}

std::string HistoryEnd(uint64_t collection_id, absl::string_view end) {
  if (!end.empty()) return HistoryKey(collection_id, end, 0);
  if (collection_id == ~uint64_t{0}) return std::string(1, kHistorySpace + 1);
  std::string key(1, kHistorySpace);
  AppendFixed64(collection_id + 1, &key);
  return key;
}

absl::Status DecodeHistoryKey(absl::string_view key, std::string* user_key, uint64_t* until) {
  absl::string_view rest = key.substr(std::min<size_t>(key.size(), 9));
  if (!ConsumeEscaped(&rest, user_key) || rest.size() != 8 || key[0] != kHistorySpace) {
    return absl::DataLossError("a history row has a malformed key: the engine's data is damaged");
  }
  *until = ReadFixed64(rest);
  return absl::OkStatus();
}

std::string EncodeRowHeader(const RowHeader& header, size_t payload_bytes) {
  const uint8_t flags =
      (header.expires != 0 ? kExpiresFlag : 0) | (header.lease_id != 0 ? kLeaseFlag : 0) |
      (header.is_filled ? kFilledFlag : 0) | (header.is_shared ? kSharedFlag : 0) |
      (header.transaction != 0 ? kTransactionFlag : 0);
  std::string row;
  row.reserve(HeaderBytes(flags) + payload_bytes);
  row.push_back(kRowFormat);
  row.push_back(static_cast<char>(flags));
  AppendFixed64(header.version, &row);
  if (header.expires != 0) AppendFixed64(header.expires, &row);
  if (header.lease_id != 0) AppendFixed64(header.lease_id, &row);
  if (header.transaction != 0) AppendFixed64(header.transaction, &row);
  return row;
}

absl::Status DecodeRow(absl::string_view row, RowView* view) {
  return DecodeWithFlags(row, kDataFlags, view);
}

void MarkDeleted(std::string* row, uint64_t transaction) {
  CHECK_GE(row->size(), kRowHeaderBytes);
  const auto flags = static_cast<uint8_t>((*row)[1]);
  (*row)[1] = static_cast<char>(flags | kDeletedFlag | (transaction != 0 ? kDeletedByFlag : 0));
  if (transaction == 0) return;
  std::string field;
  AppendFixed64(transaction, &field);
  row->insert(HeaderBytes(flags), field);
}

absl::Status DecodeHistoryRow(absl::string_view row, RowView* view, bool* deleted) {
  absl::Status status = DecodeWithFlags(row, kDataFlags | kDeletedFlag | kDeletedByFlag, view);
  *deleted = status.ok() && (row[1] & kDeletedFlag) != 0;
  return status;
}

}  // namespace rasputin::kv
