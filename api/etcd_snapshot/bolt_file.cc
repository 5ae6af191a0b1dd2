// See bolt_file.h.

#include "api/etcd_snapshot/bolt_file.h"

#include <glog/logging.h>

#include <utility>

#include "api/etcd_snapshot/bolt_format.h"

namespace rasputin::api::etcd {
namespace {

constexpr uint64_t kFreeListPage = 2;

void AppendNumber(uint64_t number, int bytes, std::string* out) {
  for (int i = 0; i < bytes; ++i) out->push_back(static_cast<char>(number >> (8 * i)));
}

std::string PageHeader(uint64_t page, bolt::PageKind kind, uint64_t count = 0,
                       uint64_t further = 0) {
  std::string header;
  AppendNumber(page, 8, &header);
  AppendNumber(kind, 2, &header);
  AppendNumber(count, 2, &header);
  AppendNumber(further, 4, &header);
  return header;
}

}  // namespace

BoltFile::BoltFile(std::string* out, uint64_t page_bytes)
    : out_(out), page_bytes_(page_bytes), pages_(kFreeListPage + 1) {
  buckets_.holds_buckets = true;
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
  const uint64_t bytes = bolt::kElementBytes + element.key.size() + element.value.size();
  Node* node = &tree->levels[level];
  if (bolt::kHeaderBytes + node->bytes + bytes > page_bytes_ &&
      node->elements.size() >= (level == 0 ? 1 : 3)) {
    // bbolt cannot rebalance below a branch with one child. So the next branch gets two at once.
    Node next;
    if (level > 0) {
      next.elements.push_back(std::move(node->elements.back()));
      node->elements.pop_back();
      next.bytes = bolt::kElementBytes + next.elements[0].key.size();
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
  const uint64_t pages = (bolt::kHeaderBytes + node.bytes + page_bytes_ - 1) / page_bytes_;
  std::string out =
      PageHeader(pages_, level == 0 ? bolt::kLeaf : bolt::kBranch, node.elements.size(), pages - 1);
  uint64_t data_at = bolt::kHeaderBytes + bolt::kElementBytes * node.elements.size();
  for (const Element& element : node.elements) {
    const uint64_t distance = data_at - out.size();
    if (level == 0) AppendNumber(tree->holds_buckets ? bolt::kBucketFlag : 0, 4, &out);
    AppendNumber(distance, 4, &out);
    AppendNumber(element.key.size(), 4, &out);
    if (level == 0) AppendNumber(element.value.size(), 4, &out);
    if (level > 0) AppendNumber(element.child, 8, &out);
    data_at += element.key.size() + element.value.size();
  }
  for (const Element& element : node.elements) out.append(element.key).append(element.value);
  CHECK_EQ(out.size(), bolt::kHeaderBytes + node.bytes);
  out.resize(pages * page_bytes_);
  Element pointer{node.elements.empty() ? "" : node.elements[0].key, "", pages_};
  pages_ += pages;
  out_->append(out);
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

// The page number is also the number of the transaction.
std::string BoltFile::MetaPage(uint64_t page, uint64_t root) const {
  std::string meta;
  for (const uint64_t field : {bolt::kMagic, bolt::kFormat, page_bytes_, /*flags*/ uint64_t{0}}) {
    AppendNumber(field, 4, &meta);
  }
  for (const uint64_t field : {root, /*sequence*/ uint64_t{0}, kFreeListPage, pages_, page}) {
    AppendNumber(field, 8, &meta);
  }
  AppendNumber(bolt::MetaChecksum(meta), 8, &meta);
  meta.insert(0, PageHeader(page, bolt::kMeta));
  meta.resize(page_bytes_);
  return meta;
}

std::string BoltFile::Finish() {
  EndBucket();
  const uint64_t root = CloseTree(&buckets_);
  std::string first =
      MetaPage(0, root) + MetaPage(1, root) + PageHeader(kFreeListPage, bolt::kFreeList);
  first.resize((kFreeListPage + 1) * page_bytes_);
  return first;
}

}  // namespace rasputin::api::etcd
