// See bolt_file.h. All numbers are little-endian.
//
// A node begins with its page number (8 bytes), kind (2), count of elements (2) and count of
// further pages (4). A table with 16 bytes for each element follows, and then their keys and
// values.

#include "client/etcd/bolt_file.h"

#include <glog/logging.h>
#include <openssl/evp.h>
#include <unistd.h>

#include <memory>
#include <utility>

namespace rasputin::client::etcd {
namespace {

constexpr uint64_t kPageBytes = 4096;
constexpr uint64_t kHeaderBytes = 16;
constexpr uint64_t kElementBytes = 16;
constexpr uint64_t kFreeListPage = 2;
enum PageKind : uint16_t { kBranch = 0x01, kLeaf = 0x02, kMeta = 0x04, kFreeList = 0x10 };

void AppendNumber(uint64_t number, int bytes, std::string* out) {
  for (int i = 0; i < bytes; ++i) out->push_back(static_cast<char>(number >> (8 * i)));
}

std::string PageHeader(uint64_t page, PageKind kind, uint64_t count = 0, uint64_t further = 0) {
  std::string header;
  AppendNumber(page, 8, &header);
  AppendNumber(kind, 2, &header);
  AppendNumber(count, 2, &header);
  AppendNumber(further, 4, &header);
  return header;
}

// The page number is also the number of the transaction.
std::string MetaPage(uint64_t page, uint64_t root, uint64_t pages) {
  std::string meta;
  for (const uint64_t field : {/*magic*/ uint64_t{0xed0cdaed}, /*format*/ uint64_t{2}, kPageBytes,
                               /*flags*/ uint64_t{0}}) {
    AppendNumber(field, 4, &meta);
  }
  for (const uint64_t field : {root, /*sequence*/ uint64_t{0}, kFreeListPage, pages, page}) {
    AppendNumber(field, 8, &meta);
  }
  uint64_t fnv = 0xcbf29ce484222325;  // The checksum is FNV-1a.
  for (const char byte : meta) fnv = (fnv ^ static_cast<uint8_t>(byte)) * 0x100000001b3;
  AppendNumber(fnv, 8, &meta);
  meta.insert(0, PageHeader(page, kMeta));
  meta.resize(kPageBytes);
  return meta;
}

}  // namespace

BoltFile::BoltFile(backup::File* file) : file_(file) {
  buckets_.holds_buckets = true;
  std::string first = std::string(kFreeListPage * kPageBytes, '\0');
  first += PageHeader(kFreeListPage, kFreeList);
  first.resize((kFreeListPage + 1) * kPageBytes);
  WritePages(first);
}

void BoltFile::BeginBucket(std::string name) {
  EndBucket();
  CHECK(name > buckets_.last_key);
  buckets_.last_key = name;
  bucket_name_ = std::move(name);
}

void BoltFile::Put(std::string key, std::string value) {
  CHECK(!bucket_name_.empty() && key > bucket_.last_key);
  bucket_.last_key = key;
  Insert(&bucket_, 0, {std::move(key), std::move(value)});
}

void BoltFile::Insert(Tree* tree, size_t level, Element element) {
  if (level == tree->levels.size()) tree->levels.emplace_back();
  const uint64_t bytes = kElementBytes + element.key.size() + element.value.size();
  Node* node = &tree->levels[level];
  if (kHeaderBytes + node->bytes + bytes > kPageBytes &&
      node->elements.size() >= (level == 0 ? 1 : 3)) {
    // bbolt cannot rebalance below a branch with one child. So the next branch gets two at once.
    Node next;
    if (level > 0) {
      next.elements.push_back(std::move(node->elements.back()));
      node->elements.pop_back();
      next.bytes = kElementBytes + next.elements[0].key.size();
      node->bytes -= next.bytes;
    }
    Insert(tree, level + 1, WriteNode(tree, level));
    node = &tree->levels[level];
    *node = std::move(next);
  }
  node->bytes += bytes;
  node->elements.push_back(std::move(element));
}

BoltFile::Element BoltFile::WriteNode(Tree* tree, size_t level) {
  const Node node = std::exchange(tree->levels[level], {});
  const uint64_t pages = (kHeaderBytes + node.bytes + kPageBytes - 1) / kPageBytes;
  std::string out =
      PageHeader(pages_, level == 0 ? kLeaf : kBranch, node.elements.size(), pages - 1);
  uint64_t data_at = kHeaderBytes + kElementBytes * node.elements.size();
  for (const Element& element : node.elements) {
    const uint64_t distance = data_at - out.size();
    if (level == 0) AppendNumber(tree->holds_buckets ? 1 : 0, 4, &out);
    AppendNumber(distance, 4, &out);
    AppendNumber(element.key.size(), 4, &out);
    if (level == 0) AppendNumber(element.value.size(), 4, &out);
    if (level > 0) AppendNumber(element.child, 8, &out);
    data_at += element.key.size() + element.value.size();
  }
  for (const Element& element : node.elements) out.append(element.key).append(element.value);
  CHECK_EQ(out.size(), kHeaderBytes + node.bytes);
  out.resize(pages * kPageBytes);
  Element pointer{node.elements.empty() ? "" : node.elements[0].key, "", pages_};
  WritePages(out);
  return pointer;
}

uint64_t BoltFile::CloseTree(Tree* tree) {
  for (size_t level = 0;; ++level) {
    Element pointer = WriteNode(tree, level);
    if (level + 1 == tree->levels.size()) return pointer.child;
    Insert(tree, level + 1, std::move(pointer));
  }
}

void BoltFile::EndBucket() {
  if (bucket_name_.empty()) return;
  std::string header;
  AppendNumber(CloseTree(&bucket_), 8, &header);
  AppendNumber(/*sequence*/ 0, 8, &header);
  bucket_ = Tree();
  Insert(&buckets_, 0, {std::exchange(bucket_name_, {}), std::move(header)});
}

void BoltFile::WritePages(const std::string& bytes) {
  pages_ += bytes.size() / kPageBytes;
  if (status_.ok()) status_ = file_->Write(bytes);
}

absl::Status BoltFile::Finish() {
  EndBucket();
  const uint64_t root = CloseTree(&buckets_);
  if (!status_.ok()) return status_;
  if (lseek(file_->descriptor(), 0, SEEK_SET) != 0)
    return backup::FileError("write", file_->path());
  status_ = file_->Write(MetaPage(0, root, pages_) + MetaPage(1, root, pages_));
  return status_.ok() ? AppendDigest() : status_;
}

absl::Status BoltFile::AppendDigest() {
  if (lseek(file_->descriptor(), 0, SEEK_SET) != 0) return backup::FileError("read", file_->path());
  const std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> hash(EVP_MD_CTX_new(),
                                                                     EVP_MD_CTX_free);
  CHECK(EVP_DigestInit_ex(hash.get(), EVP_sha256(), nullptr) == 1);
  while (true) {
    const absl::StatusOr<std::string> piece = file_->Read(1 << 20);
    if (!piece.ok()) return piece.status();
    if (piece->empty()) break;
    CHECK(EVP_DigestUpdate(hash.get(), piece->data(), piece->size()) == 1);
  }
  std::string digest(32, '\0');
  CHECK(EVP_DigestFinal_ex(hash.get(), reinterpret_cast<uint8_t*>(digest.data()), nullptr) == 1);
  return file_->Write(digest);
}

}  // namespace rasputin::client::etcd
