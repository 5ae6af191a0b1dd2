// See bolt_reader.h.

#include "api/etcd_snapshot/bolt_reader.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "api/etcd_snapshot/bolt_format.h"

namespace rasputin::api::etcd {
namespace {

// etcd takes the size of its machine's pages, which is 4, 16 or 64 KiB.
constexpr uint64_t kBoltPageBytesMin = 512;
constexpr uint64_t kBoltPageBytesMax = 1 << 20;
constexpr uint64_t kBoltKeyBytesMax = 32 << 10;  // bbolt has this limit.
constexpr uint64_t kBoltValueBytesMax = 128 << 20;
// A branch has at least two children.
constexpr int kBoltLevelsMax = 32;
constexpr uint64_t kMetaEnd = bolt::kHeaderBytes + bolt::kMetaBytes;

uint64_t NumberAt(absl::string_view bytes, uint64_t offset, uint64_t size) {
  uint64_t number = 0;
  while (size-- > 0) number = number << 8 | static_cast<uint8_t>(bytes[offset + size]);
  return number;
}

struct BoltMeta {
  uint64_t page_bytes = 0;
  uint64_t root = 0;
  uint64_t pages = 0;
  uint64_t transaction = 0;
};

std::optional<BoltMeta> DecodeMeta(absl::string_view page) {
  if (page.size() < kMetaEnd) return std::nullopt;
  const absl::string_view meta = page.substr(bolt::kHeaderBytes);
  const uint64_t page_bytes = NumberAt(meta, 8, 4);
  if (NumberAt(meta, 0, 4) != bolt::kMagic || NumberAt(meta, 4, 4) != bolt::kFormat ||
      NumberAt(meta, 56, 8) != bolt::MetaChecksum(meta.substr(0, 56)) ||
      page_bytes < kBoltPageBytesMin || page_bytes > kBoltPageBytesMax ||
      (page_bytes & (page_bytes - 1)) != 0) {
    return std::nullopt;
  }
  return BoltMeta{page_bytes, NumberAt(meta, 16, 8), NumberAt(meta, 40, 8), NumberAt(meta, 48, 8)};
}

bool HasBytesAt(absl::string_view file, uint64_t offset, absl::string_view bytes) {
  return offset <= file.size() && file.substr(offset, bytes.size()) == bytes;
}

struct Packing {
  uint64_t offset;
  const char* signature;
  const char* name;
  const char* unpacker;
};

constexpr Packing kPackings[] = {
    {0, "\x1f\x8b", "compressed with gzip", "gunzip"},
    {0, "\x28\xb5\x2f\xfd", "compressed with zstd", "unzstd"},
    {0, "\xfd\x37\x7a\x58\x5a", "compressed with xz", "unxz"},
    {0, "BZh", "compressed with bzip2", "bunzip2"},
    {0, "\x04\x22\x4d\x18", "compressed with lz4", "unlz4"},
    {0, "PK\x03\x04", "a zip archive", "unzip"},
    {257, "ustar", "a tar archive", "tar -xf"},
};

}  // namespace

absl::Status BoltReader::RefuseBeginning(absl::string_view first_bytes) const {
  for (const Packing& packing : kPackings) {
    if (!HasBytesAt(first_bytes, packing.offset, packing.signature)) continue;
    return file_->Refusal(
        absl::StrCat("is ", packing.name, "; unpack it with `", packing.unpacker, "` first"));
  }
  if (HasBytesAt(first_bytes, bolt::kHeaderBytes, "\xed\x0c\xda\xed")) {
    return file_->Refusal(
        "was written on a big-endian machine; run etcd from it there, and import from that etcd");
  }
  constexpr char kMagicBytes[] = "\xed\xda\x0c\xed";
  bool is_bolt = HasBytesAt(first_bytes, bolt::kHeaderBytes, kMagicBytes);
  if (is_bolt && first_bytes.size() < kMetaEnd) {
    return file_->Truncation("it ends within its first page");
  }
  for (uint64_t second = kBoltPageBytesMin; second < first_bytes.size(); second *= 2) {
    is_bolt = is_bolt || HasBytesAt(first_bytes, second + bolt::kHeaderBytes, kMagicBytes);
  }
  if (is_bolt) return file_->Damage("its first meta page is invalid");
  return file_->Refusal(
      "is not a snapshot of etcd; name a file from `etcdctl snapshot save`, and decrypt it first "
      "if it is encrypted");
}

// bbolt would pass over an invalid meta page. That may drop the last transaction in silence, and
// only a running etcd could make up for that from its log.
absl::Status BoltReader::Open() {
  const uint64_t size = file_->size();
  if (size == 0) return file_->Refusal("is empty; check the job that has saved it");
  std::string bytes;
  absl::Status status = file_->Read(0, std::min(size, kMetaEnd), &bytes);
  if (!status.ok()) return status;
  const std::optional<BoltMeta> first = DecodeMeta(bytes);
  if (!first.has_value()) {
    status = file_->Read(0, std::min(size, kBoltPageBytesMax + kMetaEnd), &bytes);
    return status.ok() ? RefuseBeginning(bytes) : status;
  }
  page_bytes_ = first->page_bytes;
  if (size < 2 * page_bytes_) return file_->Truncation("it ends within its meta pages");
  if (status = file_->Read(page_bytes_, kMetaEnd, &bytes); !status.ok()) return status;
  const std::optional<BoltMeta> second = DecodeMeta(bytes);
  if (!second.has_value() || second->page_bytes != page_bytes_) {
    return file_->Damage("its second meta page is invalid");
  }
  const BoltMeta& last = second->transaction > first->transaction ? *second : *first;
  if (last.pages > size / page_bytes_) {
    return file_->Truncation(absl::StrCat("it has ", size, " bytes, but should have ", last.pages,
                                          " pages of ", page_bytes_));
  }
  if (last.root == 0) return file_->Damage("it has no root page");
  pages_ = last.pages;
  root_ = last.root;
  return absl::OkStatus();
}

// Walks the tree of one bucket. Each key of a branch must lie above all earlier keys of leaves, and
// not above the later ones. That finds most pages which belong to another transaction.
class BoltReader::Walk {
 public:
  Walk(const BoltReader* reader, Visit visit)
      : reader_(reader), file_(reader->file_), visit_(visit), pages_left_(reader->pages_) {}

  absl::Status Inline(uint64_t offset, uint64_t bytes) {
    Node node{offset, bytes, offset / reader_->page_bytes_, 0, ""};
    if (bytes < bolt::kHeaderBytes) return Damage(node, "has an incomplete bucket");
    const absl::Status status =
        file_->Read(offset, std::min(bytes, reader_->page_bytes_), &node.beginning);
    return status.ok() ? Elements(&node, /*levels_left=*/0) : status;
  }

  absl::Status Page(uint64_t page, int levels_left) {
    if (page < 2 || page >= reader_->pages_) {
      return file_->Damage(absl::StrCat("it refers to page ", page, " of ", reader_->pages_));
    }
    const uint64_t page_bytes = reader_->page_bytes_;
    Node node{page * page_bytes, 0, page, 0, ""};
    if (absl::Status status = file_->Read(node.offset, page_bytes, &node.beginning); !status.ok()) {
      return status;
    }
    if (NumberAt(node.beginning, 0, 8) != page) return Damage(node, "has a wrong number");
    const uint64_t pages = 1 + NumberAt(node.beginning, 12, 4);
    if (pages > reader_->pages_ - page) return Damage(node, "reaches beyond the last page");
    if (pages > pages_left_) return Damage(node, "is used more than once");
    pages_left_ -= pages;
    node.bytes = pages * page_bytes;
    return Elements(&node, levels_left);
  }

 private:
  struct Node {
    uint64_t offset;
    uint64_t bytes;
    uint64_t page;
    uint64_t used_bytes;    // The next key may not begin earlier, so no byte is read twice.
    std::string beginning;  // It has at least the header, and then also the table.
  };

  absl::Status Damage(const Node& node, absl::string_view fault) const {
    return file_->Damage(absl::StrCat("page ", node.page, " ", fault));
  }

  absl::Status Elements(Node* node, int levels_left) {
    const uint64_t kind = NumberAt(node->beginning, 8, 2);
    const uint64_t count = NumberAt(node->beginning, 10, 2);
    if (kind != bolt::kLeaf && (kind != bolt::kBranch || count == 0)) {
      return Damage(*node, "is neither a branch nor a leaf");
    }
    if (kind == bolt::kBranch && levels_left == 0) return Damage(*node, "has too many levels");
    const uint64_t table_end = bolt::kHeaderBytes + count * bolt::kElementBytes;
    if (table_end > node->bytes) return Damage(*node, "has more elements than fit into it");
    node->used_bytes = table_end;
    absl::Status status;
    if (table_end > node->beginning.size()) {
      status = file_->Read(node->offset, table_end, &node->beginning);
    }
    for (uint64_t at = bolt::kHeaderBytes; status.ok() && at < table_end;
         at += bolt::kElementBytes) {
      status = kind == bolt::kLeaf ? LeafElement(node, at) : BranchElement(node, at, levels_left);
    }
    return status;
  }

  // Points `*data` at a key with its value, which stay valid until the next call.
  absl::Status Fetch(Node* node, uint64_t at, uint64_t key_bytes, uint64_t value_bytes,
                     absl::string_view* data) {
    const uint64_t bytes = key_bytes + value_bytes;
    if (at < node->used_bytes || at + bytes > node->bytes || key_bytes == 0 ||
        key_bytes > kBoltKeyBytesMax) {
      return Damage(*node, "has an element with a wrong place or size");
    }
    if (value_bytes > kBoltValueBytesMax) {
      return file_->Refusal(absl::StrCat("has a value of ", value_bytes,
                                         " bytes, and the limit is ", kBoltValueBytesMax,
                                         "; delete it in etcd, compact, and save a new snapshot"));
    }
    node->used_bytes = at + bytes;
    if (node->used_bytes <= node->beginning.size()) {
      *data = absl::string_view(node->beginning).substr(at, bytes);
      return absl::OkStatus();
    }
    absl::Status status = file_->Read(node->offset + at, bytes, &overflow_);
    *data = overflow_;
    return status;
  }

  absl::Status BranchElement(Node* node, uint64_t at, int levels_left) {
    const absl::string_view element = absl::string_view(node->beginning).substr(at);
    absl::string_view key;
    absl::Status status =
        Fetch(node, at + NumberAt(element, 0, 4), NumberAt(element, 4, 4), 0, &key);
    if (!status.ok()) return status;
    if (key <= last_key_ || key < floor_) return Damage(*node, "has keys out of order");
    floor_.assign(key.data(), key.size());
    return Page(NumberAt(element, 8, 8), levels_left - 1);
  }

  absl::Status LeafElement(Node* node, uint64_t at) {
    const absl::string_view element = absl::string_view(node->beginning).substr(at);
    const uint64_t flags = NumberAt(element, 0, 4);
    const uint64_t key_at = at + NumberAt(element, 4, 4);
    const uint64_t key_bytes = NumberAt(element, 8, 4);
    absl::string_view data;
    absl::Status status = Fetch(node, key_at, key_bytes, NumberAt(element, 12, 4), &data);
    if (!status.ok()) return status;
    Entry entry{data.substr(0, key_bytes), data.substr(key_bytes),
                node->offset + key_at + key_bytes, std::nullopt};
    if (entry.key <= last_key_ || entry.key < floor_) return Damage(*node, "has keys out of order");
    last_key_.assign(entry.key.data(), entry.key.size());
    if (flags == bolt::kBucketFlag && entry.value.size() >= bolt::kBucketHeaderBytes) {
      entry.bucket = {NumberAt(entry.value, 0, 8), entry.value_offset + bolt::kBucketHeaderBytes,
                      entry.value.size() - bolt::kBucketHeaderBytes};
    } else if (flags != 0) {
      return Damage(*node, "has an element with wrong flags");
    }
    return visit_(entry);
  }

  const BoltReader* const reader_;
  const InputFile* const file_;
  const Visit visit_;
  uint64_t pages_left_;
  std::string last_key_;  // This is the last key of a leaf.
  std::string floor_;     // This is the last key of a branch.
  std::string overflow_;
};

absl::Status BoltReader::ForEach(const Bucket& bucket, Visit visit) const {
  Walk walk(this, visit);
  return bucket.page == 0 ? walk.Inline(bucket.offset, bucket.bytes)
                          : walk.Page(bucket.page, kBoltLevelsMax);
}

}  // namespace rasputin::api::etcd
